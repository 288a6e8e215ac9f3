import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { connect as dialPlain } from 'node:net'
import { Duplex, Writable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { type ConnectionOptions, connect, type TLSSocket } from 'node:tls'
import { afterEach, expect, test } from 'vitest'
import { certificateText } from '../../../test/support/fixtures/certificates.ts'
import { CASE_STEP } from '../../../test/support/harness/effort.ts'
import { describeNetwork } from '../network.contract.ts'
import type { Connection, Listener, Network } from '../network.ts'
import type { KeyAndCertificate, TlsContext, TlsServer } from '../tls.ts'
import { NodeNetwork } from './node-network.ts'

const versions = { oldest: 'TLSv1.2', newest: 'TLSv1.3' } as const
const authorities = certificateText('authority.pem')
const contextOf = (name: string, rest: Partial<TlsContext> = {}): TlsContext => {
  const pem = certificateText(`${name}.pem`)
  return { key: pem, certificate: pem, authorities, versions, ...rest }
}

let listener: Listener | undefined
const sockets: { destroy(): void }[] = []

afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy()
  await listener?.close()
})

/** Listens with TLS. The server answers each chunk with its own bytes. */
async function serve(options: Partial<TlsServer> = {}, accepted = (_: Connection) => {}) {
  const context = contextOf('server')
  const reasons: string[] = []
  const connections: Connection[] = []
  let closes = 0
  listener = await new NodeNetwork().listen(
    { host: '127.0.0.1', port: 0 },
    connection => {
      connections.push(connection)
      accepted(connection)
      return {
        data: bytes => connection.send([Buffer.from(bytes)]),
        drain: () => {},
        close: () => void closes++,
      }
    },
    undefined,
    {
      context: () => context,
      clientCertificates: 'none',
      handshakeMs: 10_000,
      failed: (_, reason) => reasons.push(reason),
      ...options,
    },
  )
  return { port: listener.address.port, reasons, connections, closes: () => closes }
}

function dial(port: number, options: ConnectionOptions = {}): TLSSocket {
  const socket = connect({ host: '127.0.0.1', port, ca: authorities, ...options })
  sockets.push(socket)
  socket.on('error', () => {})
  return socket
}

/** Returns what the server answers, or undefined if it closes the connection. */
function ask(port: number, options: ConnectionOptions = {}): Promise<string | undefined> {
  const socket = dial(port, options)
  socket.write('hello')
  return new Promise(resolve => {
    socket.once('data', bytes => resolve(String(bytes))).once('close', () => resolve(undefined))
  })
}

const until = (condition: () => boolean) =>
  expect.poll(condition, { timeout: 10_000, interval: 5 }).toBe(true)

// The contract moves much data, which takes long with TLS. So the effort `quick` leaves it out.
if (CASE_STEP === 1) {
  describeNetwork('NodeNetwork with TLS', () => {
    const network = new NodeNetwork()
    const [own, trust] = [contextOf('server'), { authorities, versions }]
    const server = { context: () => own, clientCertificates: 'none', handshakeMs: 10_000 } as const
    const client = { context: () => trust, checksName: true }
    const secured: Network = {
      lookUp: host => network.lookUp(host),
      listen: (address, accept, failed) => network.listen(address, accept, failed, server),
      connect: (address, begin, signal) => network.connect(address, begin, signal, client),
    }
    return { server: secured, client: secured, address: { host: '127.0.0.1', port: 0 } }
  })
}

test('a client that pauses the server with every chunk loses nothing, even when it closes', async () => {
  const received: Buffer[] = []
  let closes = 0
  listener = await new NodeNetwork().listen(
    { host: '127.0.0.1', port: 0 },
    connection => ({
      data(bytes) {
        received.push(Buffer.from(bytes))
        connection.pause()
        setImmediate(() => connection.resume())
      },
      drain: () => {},
      close: () => void closes++,
    }),
    undefined,
    { context: () => contextOf('server'), clientCertificates: 'none', handshakeMs: 10_000 },
  )
  const sent = Buffer.from(Array.from({ length: 200_000 }, (_, index) => (index * 31) >>> 8))
  dial(listener.address.port).end(sent)
  await until(() => closes === 1)
  expect(Buffer.concat(received).equals(sent)).toBe(true)
})

test('a client with a certificate has its name, and one without has none', async () => {
  const { port, connections } = await serve({ clientCertificates: 'requested' })
  const alice = certificateText('alice.pem')
  expect(await ask(port, { key: alice, cert: alice })).toBe('hello')
  expect(await ask(port)).toBe('hello')
  expect(connections.map(one => one.certificateSubject)).toEqual([
    '1.2.840.113549.1.9.1=#1611616c696365406578616d706c652e636f6d,OU=Sales \\+ More,O=Example\\, Inc.,C=DE,CN=alice',
    undefined,
  ])
})

test.each(['requested', 'required'] as const)(
  'where a certificate is %s, one from a stranger is refused',
  async clientCertificates => {
    const { port, reasons } = await serve({ clientCertificates })
    const stranger = certificateText('stranger.pem')
    expect(await ask(port, { key: stranger, cert: stranger })).toBeUndefined()
    await until(() => reasons.length > 0)
    expect(reasons).toEqual([expect.stringContaining("the client's certificate was rejected")])
  },
)

test("a server without a trust store does not ask the machine's authorities about a client", async () => {
  const bare = { ...contextOf('server'), authorities: undefined }
  const { port, reasons } = await serve({ context: () => bare, clientCertificates: 'required' })
  const alice = certificateText('alice.pem')
  expect(await ask(port, { key: alice, cert: alice })).toBeUndefined()
  await until(() => reasons.length > 0)
  expect(reasons).toEqual([expect.stringContaining('the listener has no trust store')])
})

test('where a certificate is required, a client without one is refused', async () => {
  const { port, reasons, closes } = await serve({ clientCertificates: 'required' })
  expect(await ask(port)).toBeUndefined()
  await until(() => closes() === 1)
  expect(reasons).toEqual(['the client sent no certificate'])
})

test.each([
  ['HTTP', 'GET / HTTP/1.1\r\n\r\n', 'the client sent plain HTTP to a TLS port'],
  ['Kafka', '\0\0\0\x0a\0\x12\0\0\0\0\0\x01\xff\xff', 'the client is not using TLS'],
])('a client that speaks plain %s is disconnected, and the reason is reported', async (_, bytes, reason) => {
  const { port, reasons, closes } = await serve()
  const socket = dialPlain({ port, host: '127.0.0.1' })
  sockets.push(socket)
  socket.on('error', () => {}).resume()
  socket.write(Buffer.from(bytes, 'latin1'))
  await until(() => closes() === 1)
  expect(reasons).toEqual([reason])
})

test('a client that does not finish its handshake is disconnected', async () => {
  const { port, reasons, closes } = await serve({ handshakeMs: 10 })
  sockets.push(dialPlain({ port, host: '127.0.0.1' }).on('error', () => {}))
  await until(() => closes() === 1)
  expect(reasons).toEqual(['the handshake timed out'])
})

test('a connection that is refused or paused at once costs no handshake', async () => {
  const refused = await serve({}, connection => connection.destroy())
  expect(await ask(refused.port)).toBeUndefined()
  await until(() => refused.closes() === 1)
  expect(refused.reasons).toEqual([])
  await listener!.close()
  const paused = await serve({}, connection => connection.pause())
  const answer = ask(paused.port)
  await until(() => paused.connections.length === 1)
  // This happens to a client that has waited for its admission, and then exceeds a quota.
  paused.connections[0]!.resume()
  paused.connections[0]!.pause()
  await sleep(200)
  expect(paused.connections[0]!.sendProgress).toBe(0)
  paused.connections[0]!.resume()
  expect(await answer).toBe('hello')
})

test('new connections use new certificates, unless these are broken', async () => {
  let context = contextOf('server')
  const { port, reasons } = await serve({ context: () => context })
  const serialOf = async () => {
    const socket = dial(port)
    await once(socket, 'secureConnect')
    return socket.getPeerCertificate().serialNumber
  }
  const first = await serialOf()
  context = contextOf('next-server')
  const second = await serialOf()
  expect(second).not.toBe(first)
  context = contextOf('server', { key: certificateText('next-server.pem') })
  expect(await serialOf()).toBe(second)
  expect(reasons).toEqual([expect.stringContaining('the new certificates cannot be used')])
})

test('refuses to listen with a key that does not belong to the certificate', async () => {
  const context = contextOf('server', { key: certificateText('next-server.pem') })
  await expect(serve({ context: () => context })).rejects.toThrow('key values mismatch')
})

test('clients with old versions of TLS or other ciphers are refused with a reason', async () => {
  const context = contextOf('server', {
    versions: { oldest: 'TLSv1.2', newest: 'TLSv1.2' },
    ciphers: 'ECDHE-ECDSA-AES256-GCM-SHA384',
  })
  const { port, reasons } = await serve({ context: () => context })
  expect(await ask(port, { minVersion: 'TLSv1.3' })).toBeUndefined()
  expect(await ask(port, { maxVersion: 'TLSv1.2', ciphers: 'ECDHE-ECDSA-AES128-GCM-SHA256' })).toBeUndefined()
  await until(() => reasons.length === 2)
  expect(reasons).toEqual([
    'the client supports none of the allowed TLS versions',
    'the client supports none of the allowed ciphers',
  ])
})

test('a client that is disconnected at once still gets the closing message of TLS', async () => {
  const { port, connections } = await serve()
  const raw = dialPlain(port, '127.0.0.1')
  sockets.push(raw)
  await ask(port, { socket: raw })
  const before = raw.bytesRead
  connections[0]!.destroy()
  await once(raw, 'close')
  // A message of TLS 1.3 has a header of 5 bytes. The alert in it has 2 bytes, and 17 more protect it.
  expect(raw.bytesRead - before).toBe(24)
})

test('a client gets no second handshake on a connection', async () => {
  const { port } = await serve()
  const socket = dial(port, { maxVersion: 'TLSv1.2' })
  await once(socket, 'secureConnect')
  const error = await new Promise<Error | null>(resolve => {
    socket.once('error', resolve).renegotiate({}, resolve)
  })
  expect(String(error)).toMatch(/no renegotiation/i)
})

const answerChallenge = (name: string) =>
  name === 'example.test' ? (contextOf('stranger') as KeyAndCertificate) : undefined
const challenge = { servername: 'example.test', ALPNProtocols: ['acme-tls/1'], rejectUnauthorized: false }

test.each([
  ['TLSv1.2', contextOf('server')],
  ['TLSv1.3', contextOf('server')],
  ['TLSv1.2', { versions, authorities }],
  ['TLSv1.3', { versions, authorities }],
] as const)('a challenge with %s gets its answer, and never a way in (%#)', async (maxVersion, context) => {
  const options = { context: () => context, clientCertificates: 'required', answerChallenge } as const
  const { port, reasons, closes } = await serve(options)
  const socket = dial(port, { ...challenge, maxVersion })
  let [session, heard] = [undefined as Buffer | undefined, '']
  socket.on('session', bytes => (session = bytes)).on('data', bytes => (heard += bytes))
  await once(socket, 'secureConnect')
  expect(socket.alpnProtocol).toBe('acme-tls/1')
  expect(socket.getPeerX509Certificate()!.raw).toEqual(
    new X509Certificate(certificateText('stranger.pem')).raw,
  )
  socket.write('hello')
  await until(() => closes() === 1 && socket.closed)
  expect({ heard, reasons }).toEqual({ heard: '', reasons: [] })
  expect(session).toBeDefined()
  expect(await ask(port, { session, maxVersion, rejectUnauthorized: false })).toBeUndefined()
})

test('a listener that answers challenges treats all other clients as usual', async () => {
  const { port, reasons } = await serve({ answerChallenge })
  for (const ALPNProtocols of [undefined, ['kafka'], ['h2', 'acme-tls/1']])
    expect(await ask(port, { ALPNProtocols })).toBe('hello')
  expect(await ask(port, { ...challenge, servername: 'other.test' })).toBeUndefined()
  await until(() => reasons.length === 1)
  for (const bytes of ['GET / HTTP/1.1\r\n\r\n', '\x16\x03\x01\x01\x00']) {
    const before = reasons.length
    sockets.push(
      dialPlain(port, '127.0.0.1')
        .on('error', () => {})
        .end(bytes),
    )
    await until(() => reasons.length > before)
  }
  expect(reasons).toEqual([
    'the client requested an ACME challenge that is not pending',
    'the client sent plain HTTP to a TLS port',
    'the client closed the connection during the handshake',
  ])
})

test('a greeting of a challenge may arrive in pieces, but half of one runs out of time', async () => {
  const { port, reasons } = await serve({ answerChallenge, handshakeMs: 300 })
  const [slow, stuck] = [dialPlain({ port, host: '127.0.0.1', noDelay: true }), dialPlain(port, '127.0.0.1')]
  sockets.push(slow, stuck)
  stuck.write('\x16\x03\x01\x01\x00')
  const writable = new Writable({
    write: (bytes, _, done) =>
      slow.write(bytes.subarray(0, 9), () => setTimeout(() => slow.write(bytes.subarray(9), done), 5)),
  })
  const socket = dial(port, { ...challenge, socket: Duplex.from({ readable: slow, writable } as never) })
  await once(socket, 'secureConnect')
  expect(socket.alpnProtocol).toBe('acme-tls/1')
  await until(() => reasons.length > 0)
  expect(reasons).toEqual(['the handshake timed out'])
})
