import { once } from 'node:events'
import { type ConnectionOptions, connect } from 'node:tls'
import { expect, onTestFinished, test } from 'vitest'
import { newAuthority, newCertificate } from './authority.ts'
import { NodeNetwork } from './node-network.ts'

const DAY_MS = 86_400_000
const authority = newAuthority(Date.now() - 10 * DAY_MS)
const own = authority.issue(['127.0.0.1'], 1, Date.now())
const expired = authority.issue(['client'], 1, Date.now() - 5 * DAY_MS)
const foreign = newCertificate([])

/** Connects with a certificate. Returns the code of the error that OpenSSL reports to the client. */
async function errorOf({ key, certificate }: typeof own, options: ConnectionOptions): Promise<string> {
  const context = {
    ...own,
    authorities: own.authority,
    versions: { oldest: 'TLSv1.2', newest: 'TLSv1.3' },
  } as const
  const listener = await new NodeNetwork().listen(
    { host: '127.0.0.1', port: 0 },
    () => ({ data: () => expect.unreachable('the client was let in'), drain() {}, close() {} }),
    undefined,
    { context: () => context, clientCertificates: 'required', handshakeMs: 10_000 },
  )
  onTestFinished(() => listener.close())
  const socket = connect({ ...listener.address, ca: own.authority, key, cert: certificate, ...options })
  socket.resume().once('secureConnect', () => socket.write('a request'))
  const code = await once(socket, 'close').then(
    () => 'closed without an alert',
    error => error.code,
  )
  socket.destroy()
  return code
}

const protocols: ConnectionOptions[] = [
  { maxVersion: 'TLSv1.2' },
  { ciphers: 'TLS_AES_128_GCM_SHA256' },
  { ciphers: 'TLS_AES_256_GCM_SHA384' },
  { ciphers: 'TLS_CHACHA20_POLY1305_SHA256' },
]

test.each(protocols)('with %j, an alert tells a client why its certificate is refused', async options => {
  expect(await errorOf(expired, options)).toMatch(/ALERT_CERTIFICATE_EXPIRED$/)
  expect(await errorOf(foreign, options)).toMatch(/ALERT_UNKNOWN_CA$/)
})
