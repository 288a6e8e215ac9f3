import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { createServer } from 'node:tls'
import { expect, onTestFinished, test } from 'vitest'
import { runCommand } from '../../../test/support/clients/command-line.ts'
import { certificatePath, certificateText } from '../../../test/support/fixtures/certificates.ts'
import { startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'
import { freePort } from '../../../test/support/harness/process.ts'

test.each([
  [['--user', 'root'], 128, 'the password for root is missing: enter it on a terminal'],
  [['--cert', 'x'], 128, '--cert and --key must be used together'],
  [['--cacert', '/none'], 1, '/none cannot be read (ENOENT)'],
  [
    ['--cacert', import.meta.filename],
    1,
    `${import.meta.filename} (--tls-ca): it is not in PEM, PKCS12 or JKS format`,
  ],
  [
    ['--cert', certificatePath('server.p12'), '--key', certificatePath('server.p12')],
    1,
    'it contains no private key',
  ],
])('%j is refused with advice', async (args, code, text) => {
  const result = await runCommand(['kv', 'get', 'a', '--endpoints', 'localhost:1', ...args])
  expect(result.code).toBe(code)
  expect(result.notes.join('\n')).toContain(text)
})

test('says that a port may require TLS, if it closes a connection without it', async () => {
  const pem = certificateText('server.pem')
  const server = createServer({ key: pem, cert: pem }).listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const { notes } = await runCommand(['kv', 'get', 'a', '--endpoints', `127.0.0.1:${port}`])
  expect(notes).toEqual([expect.stringContaining('does this port require TLS? If so, use https://')])
})

test('waits for a server that starts, if the user has chosen how long', async () => {
  const kvPort = await freePort()
  const args = ['kv', 'get', 'a', '--endpoints', `127.0.0.1:${kvPort}`, '--command-timeout', '60s']
  const getting = runCommand([...args, '--dial-timeout', '60s'])
  expect((await runCommand(args)).notes).toEqual([expect.stringContaining('start a broker with')])
  await startLiveBroker({ kv: kvPort })
  expect(await getting).toMatchObject({ code: 0, notes: [] })
})

test('also waits for the broker that it asks for the store', async () => {
  const port = await freePort()
  const timeouts = ['--dial-timeout', '60s', '--command-timeout', '60s']
  const getting = runCommand(['kv', 'get', 'a', '-b', `127.0.0.1:${port}`, ...timeouts])
  expect((await runCommand(['kv', 'get', 'a', '-b', `127.0.0.1:${port}`])).code).toBe(1)
  await startLiveBroker({ port, kv: true })
  expect(await getting).toMatchObject({ code: 0, notes: [] })
})
