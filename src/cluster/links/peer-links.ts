/**
 * The links between this broker and the others of its cluster.
 *
 * Liveness belongs to pairs of brokers, not to partitions: a broker counts as alive while a connection is
 * open in each direction, and any byte has arrived from it within the timeout. Brokers that have nothing to
 * say send a heartbeat.
 *
 * That would be too many frames in a large cluster. So only a watched link has heartbeats and a timeout. The
 * others stay open, but silent. A broker answers the heartbeats of one that it does not watch itself.
 *
 * This broker dials every node of which it has heard: from the settings, a seed, the metadata, another
 * broker, or the node itself when it connects.
 *
 * Invariants:
 * - A frame reaches `received` only if its sender has proved the cluster's secret, or has a certificate of a
 *   trusted authority. With neither, only brokers on this machine are accepted.
 * - `connected` is called whenever frames that were sent to the broker before may have been lost.
 * - What `connected` sends first is the first frame that `received` gets from that connection.
 * - No frame of an older connection reaches `received` after one of a newer connection.
 */
import { InvariantError } from '../../base/assert.ts'
import type { BufferPool, BufferRef } from '../../base/buffer-pool.ts'
import type { Timer } from '../../base/clock.ts'
import { logListenerError } from '../../base/connection-fault.ts'
import { FrameMemory } from '../../base/frame-memory.ts'
import { listenOnAll } from '../../base/listen-on-all.ts'
import type { Logger } from '../../base/logger.ts'
import type { Histogram } from '../../base/metrics.ts'
import type { Address, Connection, ConnectionEvents, Listener } from '../../base/network.ts'
import { ReceivedBytes } from '../../base/received-bytes.ts'
import { FrameAssembler } from '../../protocol/frame.ts'
import { Reassembly } from './fragments.ts'
import type { LinkLoad } from './outbox.ts'
import { PeerEventLog } from './peer-event-log.ts'
import { encodeFrame, FrameKind, openFrame, type PeerFrame } from './peer-frame.ts'
import { PeerHandshake } from './peer-handshake.ts'
import {
  type AddressSource,
  HANDSHAKE_BYTES_MAX,
  HANDSHAKE_TIMEOUTS,
  PeerLink,
  type PeerLinkOptions,
} from './peer-link.ts'
import { PreAuthLimiter } from './pre-auth-limiter.ts'
import { nodeAt, type Seed, Seeds } from './seeds.ts'

/**
 * Largest frame that another broker may send, whole or in fragments. It must have room for the largest record
 * batch.
 */
const FRAME_BYTES_MAX = 512 << 20
/** Number of heartbeats in the time after which a silent broker counts as lost. */
const HEARTBEATS = 5
/** Number of failures after which a node that nothing lists is forgotten. They take about ten seconds. */
const STRANGER_FAILURES = 25
/** A timer that is late by this share of the timeout shows that heartbeats may still wait to be read. */
const LATE_SHARE = 0.02
const PONG = encodeFrame(FrameKind.PONG, () => {})

export interface PeerLinksOptions extends Pick<PeerLinkOptions, 'own' | 'network' | 'clock' | 'random'> {
  /** The nodes that the settings list, perhaps with this one. One without an id is a seed; see `seeds`. */
  servers: readonly { readonly nodeId: number | null; readonly host: string; readonly port: number }[]
  /** More seeds, which found no cluster. */
  seeds?: readonly Address[]
  hasController: () => boolean
  /**
   * Returns whether the metadata lists a node. Others are not dialled for ever, unless the settings list
   * them.
   */
  isRegistered: (nodeId: number) => boolean
  /** Where this broker accepts connections of the others. */
  listener: { readonly bindHosts: readonly string[]; readonly port: number }
  logger: Logger
  pool: BufferPool
  /** A broker that is silent for this time counts as lost. */
  timeoutMs: number
  /** Returns whether this broker must notice within the timeout that another one is silent. */
  isWatched: (nodeId: number) => boolean
  /** Called if an assertion fails while a frame is processed. This broker must not continue then. */
  onBroken: (error: InvariantError) => void
  /** Called if the build of this broker does not fit its cluster. This broker must not continue then. */
  onMisfit: (reason: string) => void
}

export interface PeerEvents {
  connected(nodeId: number): void
  /** `isGone` tells that its machine has refused a connection, so that no process listens there. */
  lost(nodeId: number, isGone: boolean): void
  /** Called after each attempt to reach a seed. */
  seedAsked(): void
  /**
   * Takes in a frame. `ref` is the reference to its memory, which ends after the call unless it is retained.
   */
  received(nodeId: number, frame: PeerFrame, ref: BufferRef | null): void
}

/** Another broker, as far as this one knows it. */
interface Peer {
  readonly nodeId: number
  link: PeerLink | undefined
  /** Whether `connected` was called since the link has opened its present connection. */
  isMet: boolean
  incoming: Connection | undefined
  /** Number of its newest connection, in the order in which this broker has accepted them. */
  incomingNumber: number
  heardAt: number
  /** Since when its silence counts; Infinity while the link is not watched. */
  watchedSince: number
  /** Whether the link is watched until the next sign of life; see `check`. */
  isChecked: boolean
  /** Whether it has sent a PING since the last heartbeat was due. */
  hasPinged: boolean
  isAlive: boolean
  receivedFrames: number
  receivedBytes: number
  timesLost: number
}

const silentSince = ({ heardAt, watchedSince }: Peer) => Math.max(heardAt, watchedSince)

/** The connection with another broker, for metrics. The numbers count since the start. */
export interface PeerTraffic {
  readonly nodeId: number
  readonly isAlive: boolean
  readonly sentFrames: number
  readonly sentBytes: number
  readonly receivedFrames: number
  readonly receivedBytes: number
  /** Bytes that wait to be sent. */
  readonly pendingBytes: number
  readonly timesLost: number
  readonly droppedFrames: number
  /** Undefined until the address of the broker is known. */
  readonly roundTripSeconds: Histogram | undefined
}

export class PeerLinks {
  readonly #options: PeerLinksOptions
  readonly #events: PeerEvents
  readonly #received: ReceivedBytes
  readonly #links = new Map<number, PeerLink>()
  readonly #seeds: Seeds
  /** Resolves when each seed was asked once. Undefined until this broker accepts connections. */
  #asked: Promise<void> | undefined
  readonly #peers = new Map<number, Peer>()
  readonly #listeners: Listener[] = []
  readonly #strangers = new PreAuthLimiter()
  readonly #eventLog: PeerEventLog
  #acceptedCount = 0
  #timer: Timer | undefined
  #silenceTimer: Timer | undefined
  #isClosed = false

  constructor(options: PeerLinksOptions, events: PeerEvents) {
    this.#options = options
    this.#events = events
    this.#received = new ReceivedBytes(options.pool)
    this.#eventLog = new PeerEventLog(options.clock, options.logger)
    const { servers, seeds = [] } = options
    for (const server of servers) if (server.nodeId !== null) this.learn(server.nodeId, 'settings', server)
    this.#seeds = new Seeds({
      ...options,
      addresses: [...servers.filter(({ nodeId }) => nodeId === null), ...seeds],
      isAlive: nodeId => this.isAlive(nodeId),
      onAsked: (seed, problem) => this.#seedAsked(seed, problem),
    })
  }

  /** Begins to accept connections, and to connect to the other brokers. */
  async open(): Promise<void> {
    const { listener, network } = this.#options
    const tls = this.#options.own.tls?.server
    const accept = (connection: Connection) => this.#accept(connection)
    const listen = (address: Address) =>
      network.listen(address, accept, error => logListenerError(this.#options.logger, error), tls)
    this.#listeners.push(...(await listenOnAll(listener.bindHosts, listener.port, listen)))
    this.#options.own.address.port ||= this.#listeners[0]!.address.port
    this.#asked = this.#seeds.open()
    for (const link of this.#links.values()) link.dial()
    this.#watch()
  }

  /** Resolves when each of the other brokers has answered, or has failed to. */
  async whenTried(): Promise<void> {
    await this.#asked
    await Promise.all(Array.from(this.#links.values(), link => link.tried))
  }

  /** Notes an address of a node, and connects to that node if it is a new one. */
  learn(nodeId: number, source: AddressSource, { host, port }: Address): void {
    const { own } = this.#options
    if (nodeId === own.nodeId || this.#isClosed) return
    const known = this.#links.get(nodeId)
    known?.learn(source, { host, port })
    if (known) return
    const link = new PeerLink({
      ...this.#options,
      address: { host, port },
      source,
      nodeId,
      onReady: link => this.#linked(link),
      onUnreachable: (link, reason, isRefusal) => this.#unreachable(link, reason, isRefusal),
    })
    this.#links.set(nodeId, link)
    if (this.#asked) link.dial()
  }

  /** The seeds that the settings list instead of nodes, and then the other seeds. */
  get seeds(): readonly Seed[] {
    return this.#seeds.all
  }

  /** Number of other nodes that this broker dials. */
  get size(): number {
    return this.#links.size
  }

  /** The other nodes that can be reached, with the addresses under which a stranger should try them. */
  get members(): (Address & { readonly nodeId: number })[] {
    return this.alive.map(nodeId => {
      const { addresses, address } = this.#links.get(nodeId)!
      return { nodeId, ...(addresses.itself ?? address) }
    })
  }

  /** Returns whether this broker has reached a node, which has not connected in the other direction. */
  isOneWay(nodeId: number): boolean {
    return this.#links.get(nodeId)?.isReady === true && !this.#peers.get(nodeId)?.incoming
  }

  /** Closes the connections with a broker, so that the next handshake decides about it again. */
  disconnect(nodeId: number): void {
    const peer = this.#peers.get(nodeId)
    peer?.incoming?.destroy()
    peer?.link?.reset()
  }

  /** Reports no more brokers as lost. Called before this broker stops, because others may stop as well. */
  expectEnd(): void {
    this.#eventLog.end()
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#timer?.cancel()
    this.#silenceTimer?.cancel()
    this.#seeds.close()
    for (const link of this.#links.values()) link.close()
    for (const { incoming } of this.#peers.values()) incoming?.destroy()
    await Promise.all(this.#listeners.map(listener => listener.close()))
  }

  /** The other brokers of the cluster, as far as their ids are known. */
  get traffic(): PeerTraffic[] {
    const ids = new Set([...this.#links.keys(), ...this.#peers.keys()])
    return [...ids].map(nodeId => {
      const peer = this.#peers.get(nodeId)
      const link = this.#links.get(nodeId)
      const {
        sentFrames = 0,
        sentBytes = 0,
        pendingBytes = 0,
        droppedFrames = 0,
        roundTripSeconds,
      } = link ?? {}
      const { isAlive = false, receivedFrames = 0, receivedBytes = 0, timesLost = 0 } = peer ?? {}
      const received = { receivedFrames, receivedBytes }
      const sent = { sentFrames, sentBytes, pendingBytes, droppedFrames }
      return { nodeId, isAlive, ...sent, ...received, timesLost, roundTripSeconds }
    })
  }

  /** Ids of the other brokers that can be reached. */
  get alive(): number[] {
    return [...this.#peers.values()].filter(peer => peer.isAlive).map(({ nodeId }) => nodeId)
  }

  isAlive(nodeId: number): boolean {
    return nodeId === this.#options.own.nodeId || (this.#peers.get(nodeId)?.isAlive ?? false)
  }

  /** Returns when a broker was last heard, on the monotonic clock. Returns undefined if it never was. */
  heardAt(nodeId: number): number | undefined {
    return this.#peers.get(nodeId)?.heardAt || undefined
  }

  /** Returns the address under which brokers connect to a broker, or undefined if it is not known yet. */
  addressOf(nodeId: number): Address | undefined {
    const { own } = this.#options
    return nodeId === own.nodeId ? own.address : this.#links.get(nodeId)?.address
  }

  /** Returns how busy the link to a broker is, or undefined while there is none. */
  loadOf(nodeId: number): LinkLoad | undefined {
    return this.#peers.get(nodeId)?.link?.load
  }

  /**
   * The longest round trip on a watched link that works, but at most the timeout. A caller that waits for
   * other brokers adds it to its time limit, once for each round trip that it needs.
   */
  get roundTripMs(): number {
    let longestMs = 0
    for (const { isAlive, watchedSince, link } of this.#peers.values())
      if (isAlive && watchedSince < Infinity) longestMs = Math.max(longestMs, link?.load?.roundTripMs ?? 0)
    return Math.min(longestMs, this.#options.timeoutMs)
  }

  /**
   * Sends a frame to a broker. Returns false if it was dropped. Bulk data must name a `stream`: it then waits
   * until the link has room, and frames of other streams or of none may overtake it (`outbox`).
   */
  send(nodeId: number, parts: readonly Buffer[], onSent?: () => void, stream?: string): boolean {
    const peer = this.#peers.get(nodeId)
    // Somebody waits for the answer to a call or an append, even on a link that is silent otherwise.
    if (peer && stream !== undefined) peer.isChecked = true
    if (peer?.isMet) return peer.link!.send(parts, onSent, stream)
    onSent?.()
    return false
  }

  /** Watches a link until the other broker shows that it is alive, or is lost. */
  check(nodeId: number): void {
    const peer = this.#peers.get(nodeId)
    if (peer) peer.isChecked = true
  }

  /**
   * Finds brokers that have been silent for too long. Called by a timer, and before this broker answers
   * clients after it may have been paused.
   */
  findSilent(): void {
    const { clock, timeoutMs } = this.#options
    const now = clock.mono()
    for (const peer of this.#peers.values()) {
      // `#findSilentUntil` has the same sum. One that is rounded otherwise would set its timer without end.
      if (!peer.isAlive || silentSince(peer) + timeoutMs > now) continue
      this.#lose(peer, `no message from it for ${timeoutMs} ms`)
      // A new connection works as soon as the network does. An old one would first wait for a retransmission.
      this.disconnect(peer.nodeId)
    }
  }

  #watch(wasLate = false): void {
    const { clock, timeoutMs } = this.#options
    const intervalMs = timeoutMs / HEARTBEATS
    const dueAt = clock.mono() + intervalMs
    this.#timer = clock.after(
      intervalMs,
      () => {
        // If this broker was busy, the heartbeats of the others may still wait to be read.
        const isLate = clock.mono() - dueAt > intervalMs && !wasLate
        if (!isLate) this.#findSilentUntil(clock.mono() + intervalMs)
        for (const link of this.#links.values()) {
          this.#beat(link)
          if (link.failures > STRANGER_FAILURES) this.#forgetUnregistered(link)
        }
        if (!this.#isClosed) this.#watch(isLate)
      },
      'peer-heartbeat',
    )
  }

  /**
   * Finds silent brokers now, and at each moment before `endAt` at which one has been silent for the timeout.
   * So all partners of a broker miss it together, and none refuses the first campaign of another.
   */
  #findSilentUntil(endAt: number): void {
    const { clock, timeoutMs } = this.#options
    this.findSilent()
    let dueAt = endAt
    for (const peer of this.#peers.values())
      if (peer.isAlive) dueAt = Math.min(dueAt, silentSince(peer) + timeoutMs)
    this.#silenceTimer?.cancel()
    if (dueAt === endAt || this.#isClosed) return
    const look = () => {
      if (clock.mono() - dueAt < timeoutMs * LATE_SHARE) this.#findSilentUntil(endAt)
    }
    this.#silenceTimer = clock.after(Math.ceil(dueAt - clock.mono()), look, 'peer-silence')
  }

  #beat(link: PeerLink): void {
    const { clock, isWatched } = this.#options
    const peer = this.#peers.get(link.nodeId!)
    if (!peer?.isAlive || peer.isChecked || !link.isReady || isWatched(peer.nodeId)) {
      if (peer?.watchedSince === Infinity) peer.watchedSince = clock.mono()
      link.beat()
      return
    }
    peer.watchedSince = Infinity
    if (peer.hasPinged) link.answerBeat()
    peer.hasPinged = false
  }

  #forgetUnregistered(link: PeerLink): void {
    const nodeId = link.nodeId!
    if (link.addresses.settings || this.#options.isRegistered(nodeId)) return
    link.close()
    this.#peers.get(nodeId)?.incoming?.destroy()
    this.#links.delete(nodeId)
    this.#peers.delete(nodeId)
  }

  #seedAsked(seed: Seed, problem?: { readonly reason: string; readonly isRefusal: boolean }): void {
    if (problem) this.#eventLog.unreachable(null, seed.address, problem.reason, problem.isRefusal)
    const only = nodeAt(seed)
    if (only !== undefined) this.learn(only, 'settings', seed.address)
    for (const { nodeId, address } of seed.found.values()) this.learn(nodeId, 'itself', address)
    this.#events.seedAsked()
  }

  #peerOf(nodeId: number): Peer {
    return this.#peers.getOrInsertComputed(nodeId, () => ({
      nodeId,
      link: undefined,
      isMet: false,
      incoming: undefined,
      incomingNumber: 0,
      heardAt: 0,
      watchedSince: 0,
      isChecked: false,
      hasPinged: false,
      isAlive: false,
      receivedFrames: 0,
      receivedBytes: 0,
      timesLost: 0,
    }))
  }

  #linked(link: PeerLink): void {
    const peer = this.#peerOf(link.nodeId!)
    peer.link = link
    peer.isMet = false
    this.#meet(peer)
  }

  /** Called after each handshake, in either direction. */
  #meet(peer: Peer): void {
    if (this.#isClosed || !peer.link?.isReady || !peer.incoming) return
    peer.heardAt = this.#options.clock.mono()
    if (!peer.isAlive) this.#eventLog.connected(peer.nodeId, peer.link.address)
    peer.isAlive = true
    peer.isMet = true
    this.#events.connected(peer.nodeId)
  }

  #unreachable(link: PeerLink, reason: string, isRefusal: boolean): void {
    if (this.#isClosed) return
    const peer = this.#peers.get(link.nodeId!)
    if (peer?.isAlive) this.#lose(peer, reason)
    else this.#eventLog.unreachable(link.nodeId, link.address, reason, isRefusal)
  }

  #lose(peer: Peer, reason: string): void {
    peer.isAlive = false
    peer.timesLost++
    this.#eventLog.lost(peer.nodeId, peer.link!.address, reason)
    this.#events.lost(peer.nodeId, reason === 'ECONNREFUSED')
  }

  // --- Connections of other brokers

  #accept(connection: Connection): ConnectionEvents {
    const { clock, timeoutMs, pool } = this.#options
    const memory = new FrameMemory(pool, this.#received)
    const fragments = new Reassembly(pool, 2 * FRAME_BYTES_MAX)
    const number = ++this.#acceptedCount
    const timer = clock.after(timeoutMs * HANDSHAKE_TIMEOUTS, () => connection.destroy(), 'peer-handshake')
    const processAt = (nodeId: number) => this.#links.get(nodeId)?.processId
    const handshake = new PeerHandshake(this.#options, connection, processAt)
    this.#strangers.add(connection)
    let peer: Peer | undefined
    const assembler = new FrameAssembler({
      frameBytesMax: HANDSHAKE_BYTES_MAX, // until the other side has proved the secret
      allocate: bytes => memory.allocate(bytes),
      keep: (chunk, start) => this.#received.keep(chunk, start),
      deliver: bytes => {
        const ref = memory.refOf(bytes)
        if (peer) this.#take(peer, connection, fragments, openFrame(bytes), ref)
        else {
          const hello = handshake.take(bytes)
          if (hello) {
            timer.cancel()
            this.#strangers.delete(connection)
            assembler.frameBytesMax = FRAME_BYTES_MAX
            this.learn(hello.nodeId, 'itself', hello.address)
            peer = this.#welcome(hello.nodeId, connection, number)
          }
        }
        ref?.release()
      },
    })
    return {
      data: bytes => {
        if (peer) {
          peer.receivedBytes += bytes.length
          peer.heardAt = clock.mono()
          peer.isChecked = false
        }
        this.#receive(connection, assembler, bytes)
      },
      drain: () => {},
      close: () => {
        timer.cancel()
        this.#strangers.delete(connection)
        assembler.clear()
        fragments.clear()
        memory.close()
        if (peer?.incoming === connection) peer.incoming = undefined
      },
    }
  }

  #receive(connection: Connection, assembler: FrameAssembler, bytes: Buffer): void {
    if (this.#isClosed) return
    try {
      assembler.push(bytes)
    } catch (error) {
      if (error instanceof InvariantError) {
        this.#options.onBroken(error)
        return
      }
      const { host } = connection.remote
      const fields = { event: 'peer-refused', host, error: String(error) }
      this.#options.logger.limited(`peer from ${host}`, fields, `closing a connection from ${host}: ${error}`)
      connection.destroy()
    }
  }

  #welcome(nodeId: number, connection: Connection, number: number): Peer {
    const peer = this.#peerOf(nodeId)
    if (number < peer.incomingNumber) throw new Error(`node ${nodeId} has since opened a newer connection`)
    peer.incoming?.destroy()
    peer.incoming = connection
    peer.incomingNumber = number
    this.#links.get(nodeId)?.hurry()
    this.#meet(peer)
    return peer
  }

  #take(
    peer: Peer,
    connection: Connection,
    fragments: Reassembly,
    frame: PeerFrame,
    ref: BufferRef | null,
  ): void {
    if (peer.incoming !== connection || this.#isClosed) return
    if (frame.kind === FrameKind.FRAGMENT) {
      fragments.add(frame, (whole, itsRef) => this.#take(peer, connection, fragments, whole, itsRef))
      return
    }
    peer.receivedFrames++
    if (frame.kind === FrameKind.PING) {
      peer.hasPinged = true
      connection.send(PONG)
    } else if (frame.kind !== FrameKind.HEARTBEAT) this.#events.received(peer.nodeId, frame, ref)
  }
}
