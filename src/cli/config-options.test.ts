import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { temporaryFolder } from '../../test/support/fixtures/live-broker.ts'
import { type ConfigOptions, collectSetting, configFrom, requirePlainListeners } from './config-options.ts'

test('refuses to replace listeners that ask for a login or for TLS', () => {
  const check =
    (listeners: string, map = '') =>
    () =>
      requirePlainListeners(
        { overrides: { listeners, 'listener.security.protocol.map': map } },
        '--nodes',
        '',
      )
  expect(check('PLAINTEXT://:1, SASL_SSL://:2')).toThrow('asks for SASL_SSL')
  expect(check('outer://:1', 'OUTER:SSL')).toThrow('asks for SSL')
  expect(check('PLAINTEXT://:1', 'PLAINTEXT:PLAINTEXT,SSL:SSL')).not.toThrow()
})

async function withLogin(options: Partial<ConfigOptions>) {
  const file = join(await temporaryFolder(), 'server.properties')
  await writeFile(file, 'listeners=SASL_PLAINTEXT://localhost:9192\n')
  return configFrom({ config: [file], set: [], ...options })
}

test.each([
  ['--port', { port: '9193' }],
  ['--host', { host: '0.0.0.0' }],
])('%s does not take the login away from the listener of a file', async (flag, options) => {
  await expect(withLogin(options)).rejects.toThrow(`asks for SASL_PLAINTEXT, but ${flag} replaces`)
})

test('--set may replace such a listener, because it names the protocol', async () => {
  const set = collectSetting('listeners=PLAINTEXT://localhost:9194', [])
  expect((await withLogin({ port: '9193', set })).listeners).toMatchObject([{ port: 9194 }])
})
