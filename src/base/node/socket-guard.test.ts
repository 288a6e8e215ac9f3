import { connect, Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { certificateText } from '../../../test/support/fixtures/certificates.ts'
import { invariant } from '../assert.ts'
import type { Connection, ConnectionEvents } from '../network.ts'
import type { TlsServer } from '../tls.ts'
import { NodeNetwork } from './node-network.ts'
import { guardSocket } from './socket-guard.ts'

const certificate = certificateText('server.pem')
const context = { key: certificate, certificate, versions: { oldest: 'TLSv1.2', newest: 'TLSv1.3' } } as const
const TLS: TlsServer = { context: () => context, clientCertificates: 'none', handshakeMs: 5_000 }
const bug = (): never => {
  throw new TypeError('injected')
}
type Owner = (connection: Connection) => Partial<ConnectionEvents>

/** Connects a client, and expects that the listener disconnects it and reports the injected exception. */
async function expectFault(owner: Owner, tls?: TlsServer, speaksTls = tls !== undefined) {
  const fault = Promise.withResolvers<Error>()
  const accept = (connection: Connection) => ({ data() {}, drain() {}, close() {}, ...owner(connection) })
  const listener = await new NodeNetwork().listen({ host: '127.0.0.1', port: 0 }, accept, fault.resolve, tls)
  onTestFinished(() => listener.close())
  const socket: Socket = speaksTls
    ? connectTls({ ...listener.address, rejectUnauthorized: false })
    : connect(listener.address)
  await new Promise(closed =>
    socket
      .on('error', () => {})
      .on('close', closed)
      .resume()
      .write('a request'),
  )
  expect((await fault.promise).cause).toEqual(new TypeError('injected'))
}

describe.each([
  ['without TLS', undefined, false],
  ['with TLS', TLS, true],
  ['with optional TLS', { ...TLS, acceptsPlain: true }, false],
])('%s,', (_, tls, speaksTls) => {
  test.each<[string, Owner]>([
    ['accept', bug],
    ['data', () => ({ data: bug })],
    ['close', connection => ({ data: () => connection.destroy(), close: bug })],
    [
      'the callback of a small write',
      connection => ({ data: () => connection.send([Buffer.alloc(1)], bug) }),
    ],
    [
      'the callback of a large write',
      connection => ({ data: () => connection.send([Buffer.alloc(1e5)], bug) }),
    ],
  ])('an exception in %s closes the connection', (_, owner) => expectFault(owner, tls, speaksTls))
})

test('after an exception in naming the user, the owner gets no request, and hears of the close', async () => {
  const events = { secured: bug, data: vi.fn(), close: vi.fn() }
  await expectFault(() => events, TLS)
  await vi.waitFor(() => expect(events.close).toHaveBeenCalledOnce())
  expect(events.data).not.toHaveBeenCalled()
})

test('an exception during a handshake closes the connection', async () => {
  await expectFault(() => ({}), { ...TLS, failed: bug }, false)
  const failsLater = vi.fn<TlsServer['context']>(bug).mockReturnValueOnce(context)
  await expectFault(() => ({}), { ...TLS, context: failsLater, answerChallenge: () => undefined })
})

test('a broken invariant passes the guard', () => {
  const socket = guardSocket(new Socket(), undefined).on('timeout', () => invariant(false, 'two leaders'))
  expect(() => socket.emit('timeout')).toThrow('two leaders')
})
