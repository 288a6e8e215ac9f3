/**
 * @module-tag system
 */
import { createServer } from 'node:net'
import { afterEach, describe, expect, test } from 'vitest'
import { certificateText } from '../../../test/support/fixtures/certificates.ts'
import { describeNetwork } from '../network.contract.ts'
import type { ConnectionEvents, Listener } from '../network.ts'
import type { TlsClient, TlsContext, TlsServer } from '../tls.ts'
import { newAuthority } from './authority.ts'
import { NodeNetwork } from './node-network.ts'

const versions = { oldest: 'TLSv1.2', newest: 'TLSv1.3' } as const
const authorities = certificateText('authority.pem')
const network = new NodeNetwork()

function contextOf(name: string, more: Partial<TlsContext> = {}): TlsContext {
  const pem = certificateText(`${name}.pem`)
  return { key: pem, certificate: pem, authorities, versions, ...more }
}

const authority = newAuthority(Date.now())
/** A server for another host, whose authority is known. */
const otherHost: TlsContext = {
  ...authority.issue(['other.example'], 1, Date.now()),
  authorities: authority.certificate.toString(),
  versions,
}

const serverWith = (more: Partial<TlsServer> = {}): TlsServer => ({
  context: () => contextOf('server'),
  clientCertificates: 'none',
  handshakeMs: 10_000,
  ...more,
})
const clientWith = (context: Partial<TlsContext> = {}, more: Partial<TlsClient> = {}): TlsClient => ({
  context: () => ({ authorities, versions, ...context }),
  checksName: true,
  ...more,
})

describeNetwork('NodeNetwork with TLS', () => ({
  server: {
    listen: (at, accept, failed) => network.listen(at, accept, failed, serverWith()),
    connect: fail,
    lookUp: fail,
  },
  client: {
    listen: fail,
    lookUp: fail,
    connect: (at, begin, signal) => network.connect(at, begin, signal, clientWith()),
  },
  address: { host: '127.0.0.1', port: 0 },
}))

function fail(): never {
  throw new Error('not used')
}

const open: { close(): unknown }[] = []
afterEach(async () => {
  for (const one of open.splice(0)) await one.close()
})

const silent: ConnectionEvents = { data() {}, drain() {}, close() {} }

async function listen(more: Partial<TlsServer> = {}): Promise<Listener> {
  const listener = await network.listen(
    { host: '127.0.0.1', port: 0 },
    () => silent,
    undefined,
    serverWith(more),
  )
  open.push(listener)
  return listener
}

/** Connects. Returns when the connection has closed, with the reason. */
async function refusal(port: number, client: TlsClient): Promise<unknown> {
  const closed = Promise.withResolvers<Error | undefined>()
  const events = { ...silent, close: closed.resolve }
  try {
    await network.connect({ host: 'localhost', port }, () => events, undefined, client)
  } catch (error) {
    return error
  }
  return closed.promise
}

describe('a client learns', () => {
  test.each([
    [
      'of an unknown authority',
      {},
      clientWith({ authorities: certificateText('stranger.pem') }),
      'unknown-authority',
    ],
    [
      'of a wrong name',
      { context: () => otherHost },
      clientWith({ authorities: otherHost.authorities }),
      'wrong-name',
    ],
    [
      'that it must show a certificate',
      { clientCertificates: 'required' },
      clientWith(),
      'refused-certificate',
    ],
    [
      'that the server speaks only another version',
      { context: () => contextOf('server', { versions: { oldest: 'TLSv1.3', newest: 'TLSv1.3' } }) },
      clientWith({ versions: { oldest: 'TLSv1.2', newest: 'TLSv1.2' } }),
      'nothing-in-common',
    ],
    [
      'that its key belongs to another certificate',
      {},
      clientWith({ key: certificateText('server.pem'), certificate: certificateText('alice.pem') }),
      'bad-certificate',
    ],
  ] as [string, Partial<TlsServer>, TlsClient, string][])('%s', async (_, server, client, problem) => {
    const { address } = await listen(server)
    expect(await refusal(address.port, client)).toMatchObject({ name: 'TlsError', problem })
  })

  test.each([
    ['closes the connection', ''],
    ['answers in plain text', 'HTTP/1.1 400 Bad Request\r\n\r\n'],
  ])('that a server without TLS %s', async (_, answer) => {
    const server = createServer(socket => {
      socket.on('error', () => {})
      socket.once('data', () => socket.end(answer))
    })
    await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
    open.push(server)
    const { port } = server.address() as { port: number }
    expect(await refusal(port, clientWith())).toMatchObject({ problem: 'no-tls' })
  })
})

test('a client can do without the check of the name, or of the whole certificate', async () => {
  const { address } = await listen({ context: () => otherHost })
  const at = { host: 'localhost', port: address.port }
  const { authorities } = otherHost
  for (const client of [
    clientWith({ authorities }, { checksName: false }),
    clientWith({}, { checksName: false, acceptsAnyCertificate: true }),
  ]) {
    const connection = await network.connect(at, () => silent, undefined, client)
    expect(connection.remote.port).toBe(at.port)
    connection.destroy()
  }
})
