import { symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { temporaryFolder } from '../../test/support/fixtures/live-broker.ts'
import { type ConfigOptions, collectSetting, configFrom } from './config-options.ts'

async function withLogin(
  options: Partial<ConfigOptions>,
  text = 'listeners=SASL_PLAINTEXT://localhost:9192',
) {
  const file = join(await temporaryFolder(), 'server.properties')
  await writeFile(file, text)
  return configFrom({ config: [file], set: [], ...options })
}

test.each([
  ['--port', { port: '9193' }],
  ['--host', { host: '0.0.0.0' }],
])('%s does not take the login away from the listener of a file', async (flag, options) => {
  await expect(withLogin(options)).rejects.toThrow(`specifies SASL_PLAINTEXT, but ${flag} would replace`)
})

test('--set may replace such a listener, because it names the protocol', async () => {
  const set = collectSetting('listeners=PLAINTEXT://localhost:9194', [])
  expect((await withLogin({ port: '9193', set })).listeners).toMatchObject([{ port: 9194 }])
})

test('--port moves a listener whose name keeps its login', async () => {
  const text = 'listeners=PLAINTEXT://:9192\nlistener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT'
  const { listeners } = await withLogin({ port: '9193' }, text)
  expect(listeners).toMatchObject([{ port: 9193, protocol: 'SASL_PLAINTEXT' }])
})

test.each(['/dev/stdin', '/dev/fd/3', '/proc/self/fd/0'])(
  'refuses the settings file %s, which a child process would not get',
  async path => {
    await expect(configFrom({ config: [path], set: [] })).rejects.toThrow('exists only for this process')
  },
)

test('refuses a link to such a file too', async () => {
  const link = join(await temporaryFolder(), 'server.properties')
  await symlink('/dev/stdin', link)
  await expect(configFrom({ config: [link], set: [] })).rejects.toThrow('exists only for this process')
})
