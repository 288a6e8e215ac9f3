import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import type { Duplex } from 'node:stream'
import { connect as connectTls, createServer } from 'node:tls'
import { afterEach, expect, test, vi } from 'vitest'
import { BufferPool } from '../../base/buffer-pool.ts'
import type { IssuedCertificate } from '../../base/certificates/certificate.ts'
import { silentLogger } from '../../base/logger.ts'
import type { Connection, Network } from '../../base/network.ts'
import { newCertificate } from '../../base/node/authority.ts'
import { NodeClock } from '../../base/node/node-clock.ts'
import { NodeNetwork } from '../../base/node/node-network.ts'
import { NodeRandom } from '../../base/node/node-random.ts'
import { decodeFrom } from '../../protocol/codec.ts'
import { ClusterId } from './cluster-id.ts'
import { PeerAdmission } from './peer-admission.ts'
import { encodeFrame, encodePeerMessage, FrameKind, openFrame } from './peer-frame.ts'
import { type OwnIdentity, PeerLink, type PeerLinkOptions } from './peer-link.ts'
import { PeerLinks } from './peer-links.ts'
import { Hello, Welcome } from './peer-messages.ts'
import { type PeerTls, UNBOUND_PROOF } from './peer-tls.ts'

const ours = newCertificate([])
const foreign = newCertificate([])
const [random, clock, network] = [new NodeRandom(), new NodeClock(), new NodeNetwork()]
const opened: { close(): unknown }[] = []
afterEach(async () => {
  for (const one of opened.splice(0)) await one.close()
})

/** How a broker proves who it is. */
interface Side extends Pick<OwnIdentity, 'secret' | 'tls'> {
  /** Whether it knows no channel bindings, as Deno does. */
  lacksBinding?: boolean
}

const seenBy = ({ lacksBinding }: Side, connection: Connection) =>
  lacksBinding ? Object.assign(connection, { channelBinding: () => Buffer.alloc(0) }) : connection

/** Returns how a broker with this certificate encrypts its links. It trusts our authority. */
function tlsWith({ key, certificate }: IssuedCertificate, { isOptional = false } = {}): PeerTls {
  const versions = { oldest: 'TLSv1.2', newest: 'TLSv1.3' } as const
  const context = () => ({ key, certificate, authorities: ours.authority, versions })
  return {
    server: { context, clientCertificates: 'required', handshakeMs: 5_000, acceptsPlain: isOptional },
    client: { context, checksName: true },
    isOptional,
  }
}

/** Returns how a broker with the source `cluster` encrypts its links. */
function clusterTls(shown = foreign, options = {}): PeerTls {
  const { server, client, isOptional } = tlsWith(shown, options)
  return {
    server: { ...server, clientCertificates: 'none' },
    client: { ...client, acceptsAnyCertificate: true },
    isOptional,
  }
}

const identityOf = (nodeId: number, side: Side): OwnIdentity => {
  const levels = () => ({ oldestLevel: 20, newestLevel: 20, clusterLevel: 0 })
  const clusterId = new ClusterId('c', { clusterUuid: 'u' })
  const admission = new PeerAdmission({
    clusterId,
    roots: ['/data'],
    brokers: () => 2,
    onOutvoted() {},
  })
  return {
    clusterId,
    admission,
    nodeId,
    processId: random.bytes(16).toString('base64url'),
    address: { host: '127.0.0.1', port: 1 },
    levels,
    ...side,
  }
}

/** Starts a broker that believes that all others are on other machines. */
async function listen(side: Side, received: () => void): Promise<{ links: PeerLinks; port: number }> {
  let port = 0
  const far: Network = {
    lookUp: host => network.lookUp(host),
    connect: () => Promise.reject(new Error('it only listens')),
    listen: async (address, accept, failed, tls) => {
      const isFar = { remote: { host: '10.0.0.1', port: 1 } }
      const listener = await network.listen(
        address,
        one => accept(Object.assign(seenBy(side, one), isFar)),
        failed,
        tls,
      )
      port = listener.address.port
      return listener
    },
  }
  const links = new PeerLinks(
    {
      own: identityOf(2, side),
      servers: [1, 2].map(nodeId => ({ nodeId, host: '127.0.0.1', port: 1 })),
      listener: { bindHosts: ['127.0.0.1'], port: 0 },
      network: far,
      clock,
      random,
      logger: silentLogger,
      pool: new BufferPool(),
      timeoutMs: 5_000,
      isWatched: () => true,
      hasController: () => true,
      isRegistered: () => true,
      onBroken: error => expect.unreachable(String(error)),
      onMisfit: reason => expect.unreachable(reason),
    },
    { connected() {}, lost() {}, seedAsked() {}, received },
  )
  opened.push(links)
  await links.open()
  return { links, port }
}

type LinkEvents = Pick<PeerLinkOptions, 'onReady' | 'onUnreachable' | 'onMisfit'>

function connect(from: Side, port: number, events: LinkEvents & Partial<PeerLinkOptions>): void {
  const link = new PeerLink({
    own: identityOf(1, from),
    address: { host: '127.0.0.1', port },
    source: 'settings',
    nodeId: 2,
    network: {
      lookUp: host => network.lookUp(host),
      listen: () => expect.unreachable(),
      connect: (address, begin, ...rest) =>
        network.connect(address, one => begin(seenBy(from, one)), ...rest),
    },
    clock,
    random,
    timeoutMs: 5_000,
    ...events,
  })
  opened.push(link)
  link.dial()
}

/**
 * Lets one broker connect to another. Returns `connected` when a frame has arrived, or why the last of the
 * given number of attempts has failed.
 */
async function dial(from: Side, to: Side, attempts = 1, via = async (port: number) => port): Promise<string> {
  const { promise, resolve } = Promise.withResolvers<string>()
  const { port } = await listen(to, () => resolve('connected'))
  let failures = 0
  connect(from, await via(port), {
    onReady: ready => void ready.send(encodeFrame(FrameKind.LEADERS, () => {})),
    onUnreachable: (_, reason) => {
      if (++failures === attempts) resolve(reason)
    },
    onMisfit: reason => resolve(reason),
  })
  return promise
}

test('brokers with certificates of the same authority need no secret', async () => {
  const side = { secret: null, tls: tlsWith(ours) }
  expect(await dial(side, side)).toBe('connected')
  const plain = { secret: null, tls: null }
  expect(await dial(plain, plain)).toMatch(
    /^brokers on different machines require the same loggerhead.cluster.secret/,
  )
})

test('a broker with a certificate of another authority is refused, and so is one without', async () => {
  const side = { secret: 's', tls: tlsWith(ours) }
  expect(await dial({ secret: 's', tls: tlsWith(foreign) }, side)).toBe(
    "it rejected this client's certificate",
  )
  expect(await dial(side, { secret: 's', tls: tlsWith(foreign) })).toMatch(/certificate/)
  expect(await dial({ secret: 's', tls: null }, side)).toBe('the connection was closed')
})

test('brokers that have a secret besides their certificates need both', async () => {
  const tls = tlsWith(ours)
  expect(await dial({ secret: 's', tls }, { secret: 's', tls })).toBe('connected')
  expect(await dial({ secret: null, tls }, { secret: 's', tls })).toMatch(
    /^it has a certificate, but no logg/,
  )
  expect(await dial({ secret: 's', tls }, { secret: null, tls })).toBe(
    'it has a different loggerhead.cluster.secret',
  )
})

test('where the settings promise a login, a certificate never replaces the secret', async () => {
  const tls = { ...tlsWith(ours, { isOptional: true }), needsSecret: true }
  const intruder = { secret: null, tls: tlsWith(ours, { isOptional: true }) }
  expect(await dial({ secret: 's', tls }, { secret: 's', tls })).toBe('connected')
  expect(await dial(intruder, { secret: 's', tls })).toMatch(/^it has a certificate, but no logg/)
  expect(await dial({ secret: 's', tls }, intruder)).toBe('it has a different loggerhead.cluster.secret')
})

test('a certificate that could be that of a client never replaces the secret', async () => {
  const tls = { ...tlsWith(ours, { isOptional: true }), isBroker: () => false }
  expect(await dial({ secret: null, tls }, { secret: null, tls })).toMatch(/could belong to a client/)
  expect(await dial({ secret: null, tls }, { secret: 's', tls })).toMatch(
    /^it has a certificate, but no logg/,
  )
  expect(await dial({ secret: 's', tls }, { secret: 's', tls })).toBe('connected')
})

test('a stranger does not choose the address of a broker that has none yet', async () => {
  const side = { secret: 's', tls: null, address: { host: '', port: 1 } }
  expect(await dial({ secret: 'x', tls: null }, side)).toBe('it has a different loggerhead.cluster.secret')
  expect(side.address.host).toBe('')
  expect(await dial({ secret: 's', tls: null }, side)).toBe('connected')
  expect(side.address.host).toBe('127.0.0.1')
})

test('while a cluster changes over, brokers with and without TLS reach each other', async () => {
  const changing = { secret: 's', tls: tlsWith(ours, { isOptional: true }) }
  const before = { secret: 's', tls: null }
  const after = { secret: null, tls: tlsWith(ours) }
  expect(await dial(before, changing)).toBe('connected')
  expect(await dial(changing, before, 2)).toBe('connected')
  expect(await dial(changing, changing)).toBe('connected')
  expect(await dial(changing, after)).toBe('connected')
  expect(await dial(after, changing)).toBe('connected')
  expect(await dial({ secret: 'x', tls: null }, changing)).toBe(
    'it has a different loggerhead.cluster.secret',
  )
})

test('with TLS, the beginning of a frame is a sign of life', async () => {
  const side = { secret: null, tls: tlsWith(ours) }
  const { links, port } = await listen(side, () => expect.unreachable())
  const { promise, resolve, reject } = Promise.withResolvers<PeerLink>()
  connect(side, port, { onReady: resolve, onUnreachable: reject, onMisfit: reject })
  const link = await promise
  const [header] = encodeFrame(FrameKind.LEADERS, () => {}, [Buffer.alloc(1_000_000)])
  link.send([header!, Buffer.alloc(500_000)])
  await vi.waitUntil(() => links.heardAt(1), { timeout: 5_000, interval: 5 })
})

/** Starts a third party that ends TLS with a certificate of our authority. Returns its port. */
async function intrude(serve: (socket: Duplex) => void): Promise<number> {
  const server = createServer({ key: ours.key, cert: ours.certificate }, socket => {
    opened.push({ close: () => socket.destroy() })
    serve(socket.on('error', () => {}))
  })
  opened.push(server)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}

/** Passes all bytes on. With `strips`, it turns off `bindsProof` in both greetings. */
const relay = (strips: boolean) => (port: number) =>
  intrude(near => {
    const own = { key: ours.key, cert: ours.certificate, rejectUnauthorized: false }
    const far = connectTls({ port, host: '127.0.0.1', ...own }).on('error', () => {})
    const pass = (from: Duplex, to: Duplex, schema: typeof Hello) =>
      from.once('data', (bytes: Buffer) => {
        const { kind, reader } = openFrame(bytes.subarray(4))
        const stripped = encodePeerMessage(kind, schema, {
          ...decodeFrom(reader, schema, 0),
          bindsProof: false,
        })
        to.write(strips ? Buffer.concat(stripped) : bytes)
        from.pipe(to)
      })
    pass(near, far, Hello)
    pass(far, near, Welcome as never)
  })

const managed: Side = { secret: 's', tls: clusterTls() }
const files: Side = { secret: 's', tls: tlsWith(ours) }
const RELAYED = 'it has a different loggerhead.cluster.secret, or a proxy between the nodes terminates TLS'

test.each([
  ['the source cluster', managed, false, RELAYED],
  ['the source cluster', managed, true, UNBOUND_PROOF],
  ['files', files, false, RELAYED],
  ['files', files, true, UNBOUND_PROOF],
])(
  'a relay is refused, even if it claims that it cannot bind proofs: %s (%#)',
  async (_, side, strips, result) => {
    expect(await dial(side, side)).toBe('connected')
    expect(await dial(side, side, 1, relay(strips))).toBe(result)
  },
)

test('a runtime without channel bindings connects only to its like', async () => {
  const unable = { ...files, lacksBinding: true }
  expect(await dial(unable, unable)).toBe('connected')
  for (const side of [files, { secret: 's', tls: clusterTls(ours) }])
    expect([await dial(unable, side), await dial(side, unable)]).toEqual([UNBOUND_PROOF, UNBOUND_PROOF])
})

test('a runtime without channel bindings refuses links with the source cluster', async () => {
  const unable = { ...managed, lacksBinding: true }
  expect(await dial(unable, unable)).toBe('the connection was closed')
  expect(await dial(unable, managed)).toMatch(/^this runtime cannot bind/)
})

test('with the source cluster, only the secret counts, even while TLS is optional', async () => {
  const changing = { secret: 's', tls: clusterTls(ours, { isOptional: true }) }
  expect(await dial(changing, { ...changing, secret: 'x' })).toBe(RELAYED)
  expect(await dial({ ...files, secret: null }, changing)).not.toBe('connected')
  expect(await dial(changing, { ...files, secret: null })).toBe(
    'it has a different loggerhead.cluster.secret',
  )
})

test('a node that has changed its links too early names the remedy', async () => {
  expect(await dial(managed, { secret: 's', tls: null })).toMatch(
    /not use TLS yet, set loggerhead.cluster.tls.optional/,
  )
  expect(await dial(managed, files)).toMatch(/keep the key store, and set loggerhead.cluster.tls.optional/)
})

test('a seed cannot pass for the asking broker by repeating its greeting', async () => {
  const port = await intrude(socket =>
    socket.once('data', (bytes: Buffer) => {
      const hello = decodeFrom(openFrame(bytes.subarray(4)).reader, Hello, 0)
      const welcome = { ...hello, findsForeign: false, refusal: null, proof: Buffer.alloc(32) }
      socket.write(Buffer.concat(encodePeerMessage(FrameKind.WELCOME, Welcome, welcome)))
    }),
  )
  const result = await new Promise(resolve => {
    const onUnreachable = (_: PeerLink, reason: string) => resolve(reason)
    connect(managed, port, {
      nodeId: null,
      onReady: () => resolve('found'),
      onUnreachable,
      onMisfit: resolve,
    })
  })
  expect(result).toBe('the address belongs to this broker')
})
