import { afterEach, expect, test, vi } from 'vitest'
import { BufferPool } from '../../base/buffer-pool.ts'
import type { IssuedCertificate } from '../../base/certificates/certificate.ts'
import { silentLogger } from '../../base/logger.ts'
import type { Network } from '../../base/network.ts'
import { newCertificate } from '../../base/node/authority.ts'
import { NodeClock } from '../../base/node/node-clock.ts'
import { NodeNetwork } from '../../base/node/node-network.ts'
import { NodeRandom } from '../../base/node/node-random.ts'
import { ClusterId } from './cluster-id.ts'
import { PeerAdmission } from './peer-admission.ts'
import { encodeFrame, FrameKind } from './peer-frame.ts'
import { type OwnIdentity, PeerLink, type PeerLinkOptions } from './peer-link.ts'
import { PeerLinks } from './peer-links.ts'
import type { PeerTls } from './peer-tls.ts'

const ours = newCertificate([])
const foreign = newCertificate([])
const [random, clock, network] = [new NodeRandom(), new NodeClock(), new NodeNetwork()]
const opened: { close(): unknown }[] = []
afterEach(async () => {
  for (const one of opened.splice(0)) await one.close()
})

/** How a broker proves who it is. */
type Side = Pick<OwnIdentity, 'secret' | 'tls'>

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

const identityOf = (nodeId: number, side: Side): OwnIdentity => {
  const levels = () => ({ oldestLevel: 1, newestLevel: 1, clusterLevel: 1 })
  const clusterId = new ClusterId('c')
  const metadata = () => ({ id: `${nodeId}.disk`, voters: { version: 0, members: [], learners: [] } })
  const admission = new PeerAdmission({
    clusterId,
    roots: ['/data'],
    brokers: () => 2,
    metadata,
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
      const listener = await network.listen(address, one => accept(Object.assign(one, isFar)), failed, tls)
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
      hasFlowControl: () => true,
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

function connect(from: Side, port: number, events: LinkEvents, hasFlowControl = true): void {
  const link = new PeerLink({
    own: identityOf(1, from),
    address: { host: '127.0.0.1', port },
    source: 'settings',
    nodeId: 2,
    network,
    clock,
    random,
    timeoutMs: 5_000,
    hasFlowControl: () => hasFlowControl,
    ...events,
  })
  opened.push(link)
  link.dial()
}

/**
 * Lets one broker connect to another. Returns `connected` when a frame has arrived, or why the last of the
 * given number of attempts has failed.
 */
async function dial(from: Side, to: Side, attempts = 1): Promise<string> {
  const { promise, resolve } = Promise.withResolvers<string>()
  const { port } = await listen(to, () => resolve('connected'))
  let failures = 0
  connect(from, port, {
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
    /^brokers on other machines need the same loggerhead.cluster.secret/,
  )
})

test('a broker with a certificate of another authority is refused, and so is one without', async () => {
  const side = { secret: 's', tls: tlsWith(ours) }
  expect(await dial({ secret: 's', tls: tlsWith(foreign) }, side)).toBe(
    'it does not accept the certificate of this client',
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
    'it has another loggerhead.cluster.secret',
  )
})

test('where the settings promise a login, a certificate never replaces the secret', async () => {
  const tls = { ...tlsWith(ours, { isOptional: true }), needsSecret: true }
  const intruder = { secret: null, tls: tlsWith(ours, { isOptional: true }) }
  expect(await dial({ secret: 's', tls }, { secret: 's', tls })).toBe('connected')
  expect(await dial(intruder, { secret: 's', tls })).toMatch(/^it has a certificate, but no logg/)
  expect(await dial({ secret: 's', tls }, intruder)).toBe('it has another loggerhead.cluster.secret')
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
  expect(await dial({ secret: 'x', tls: null }, changing)).toBe('it has another loggerhead.cluster.secret')
})

test('with TLS, the beginning of a frame is a sign of life', async () => {
  const side = { secret: null, tls: tlsWith(ours) }
  const { links, port } = await listen(side, () => expect.unreachable())
  const { promise, resolve, reject } = Promise.withResolvers<PeerLink>()
  connect(side, port, { onReady: resolve, onUnreachable: reject, onMisfit: reject }, false)
  const link = await promise
  const [header] = encodeFrame(FrameKind.LEADERS, () => {}, [Buffer.alloc(1_000_000)])
  link.send([header!, Buffer.alloc(500_000)])
  await vi.waitUntil(() => links.heardAt(1), { timeout: 5_000, interval: 5 })
})
