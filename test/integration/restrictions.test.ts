/** Tests that placeholders and restrictions have the same effect in every way in which they can be set. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: placeholders have this syntax
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { alterConfigs } from '../../src/client/admin/configs.ts'
import { runCommand } from '../support/clients/command-line.ts'
import { startLiveBroker, temporaryFolder } from '../support/fixtures/live-broker.ts'
import { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'

const SECRET = 'hunter2'

function provideSecret(): void {
  vi.stubEnv('ADMIN_PASSWORD', SECRET)
  onTestFinished(() => void vi.unstubAllEnvs())
}

test('an embedded broker and the command line take a password from a variable', async () => {
  provideSecret()
  const { broker } = await startLiveBroker({
    config: {
      'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT',
      'connection.failed.authentication.delay.ms': 0,
      'sasl.enabled.mechanisms': 'PLAIN',
      'config.providers': 'env',
      'sasl.jaas.config': 'PlainLoginModule required user_admin="${env:ADMIN_PASSWORD}";',
    },
  })
  const folder = await temporaryFolder()
  const file = join(folder, 'client.properties')
  const login = 'PlainLoginModule required username="admin" password="${env:ADMIN_PASSWORD}";'
  writeFileSync(file, `bootstrap.servers=${broker.address}\nconfig.providers=env\nsasl.jaas.config=${login}`)
  const list = ['topic', 'list', '--command-config', file]
  expect(await runCommand(list)).toMatchObject({ code: 0 })
  const literal = await runCommand(list, { env: { LOGGERHEAD_PASSWORD: '${env:ADMIN_PASSWORD}' } })
  expect(literal).toMatchObject({ notes: [expect.stringMatching(/password/)] })
  expect(await runCommand([...list, '-X', 'config.providers='])).toMatchObject({
    code: 2,
    notes: [expect.stringContaining('config.providers does not declare')],
  })
  const env = { XDG_CONFIG_HOME: folder, HOME: folder }
  expect(await runCommand(['profile', 'create', 'a', '--command-config', file], { env })).toMatchObject({
    code: 2,
    notes: [expect.stringContaining('whose value the profile would store')],
  })
})

test('loggerhead config shows a placeholder, and not its value', async () => {
  provideSecret()
  const settings = ['config.providers=env', 'broker.rack=${env:ADMIN_PASSWORD}']
  const { lines } = await runCommand(['config', ...settings.flatMap(one => ['--set', one])])
  expect(lines).toContainEqual(expect.stringContaining(settings[1]!))
})

test('a running broker resolves no placeholder, and refuses what it would not enforce', () =>
  SimulatedCluster.playOn({ brokers: 1 }, async ({ client }) => {
    const set = async (name: string, value: string) =>
      (await alterConfigs(client, { type: 'broker', name: '1' }, [{ operation: 'set', name, value }]))
        ?.message
    const own = 'listener.name.plaintext'
    for (const [name, value, problem] of [
      ['config.providers', 'env', 'is read only at startup'],
      ['config.providers.env.param.allowlist.pattern', 'A', 'is read only at startup'],
      [`${own}.ssl.key.password`, '${env:HOME}', 'has a placeholder'],
      ['principal.builder.class', 'com.example.Builder', 'cannot be enforced'],
      [`${own}.plain.sasl.server.callback.handler.class`, 'com.example.Ldap', 'cannot be enforced'],
      ['replica.alter.log.dirs.io.max.bytes.per.second', '1000', 'cannot be enforced'],
      [`${own}.sasl.oauthbearer.expected.audience`, 'kafka', 'is read only at startup'],
      [`${own}.plain.connections.max.reauth.ms`, '1000', 'is read only at startup'],
      [`${own}.ssl.client.auht`, 'required', 'is not a setting'],
    ] as const)
      expect(await set(name, value), name).toContain(`${name} ${problem}`)
    expect(await set(`${own}.max.connections`, '100')).toBeUndefined()
    expect(await set('ssl.provider', 'SunJSSE')).toBeUndefined()
  }))
