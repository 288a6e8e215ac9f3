/**
 * The connection on which this broker sends to another one.
 *
 * Each broker opens a connection to each other broker, and sends only on its own one. So no connection has to
 * be chosen when both sides dial at the same time, and a broker that restarts is noticed from both sides.
 *
 *     dial ─► HELLO ─► WELCOME ─► PROOF ─► ready ─► closed ─► dial …
 *
 * When the connection closes, the link dials again at once. If the other process has died, its machine
 * refuses the connection, so the link knows within milliseconds.
 *
 * A broker may have several addresses, because the settings, the metadata and the broker itself may each name
 * one. The link tries them in turn, beginning with the one that worked last.
 */
import { backoffMs } from '../../base/backoff.ts'
import type { Clock, Timer } from '../../base/clock.ts'
import { Histogram, SECONDS_BOUNDS } from '../../base/metrics.ts'
import type { Address, Connection, ConnectionEvents, Network } from '../../base/network.ts'
import type { Random } from '../../base/random.ts'
import { TlsError } from '../../base/tls.ts'
import { decodeFrom } from '../../protocol/codec.ts'
import { FrameAssembler } from '../../protocol/frame.ts'
import type { DecodedOf } from '../../protocol/schema.ts'
import { newUuid } from '../../protocol/uuid.ts'
import type { ClusterId } from './cluster-id.ts'
import { type LinkLoad, Outbox, PING } from './outbox.ts'
import type { PeerAdmission } from './peer-admission.ts'
import { encodeFrame, encodePeerMessage, FrameKind, openFrame, peerFrameBytes } from './peer-frame.ts'
import { type PeerLevels, validatePeerLevels } from './peer-levels.ts'
import { Hello, Proof, Welcome } from './peer-messages.ts'
import { isSameProof, proofOf } from './peer-proof.ts'
import { bindingFor, explainFailure, needsProof, type PeerTls, UNBOUND_PROOF } from './peer-tls.ts'

/**
 * Version of the handshake. It must be the same on both sides, so old and new brokers cannot work together
 * after it has changed. Add tagged fields instead. All later frames depend on the cluster's feature level.
 */
export const PROTOCOL_VERSION = 4
/** Largest frame of a handshake. */
export const HANDSHAKE_BYTES_MAX = 4 << 10
/** While a broker cannot be reached, it is dialled after this time, which doubles up to the maximum. */
const REDIAL_MS = 20
export const REDIAL_MS_MAX = 500
/**
 * Number of timeouts that opening a connection may take, and as many for the handshake. With TLS, each of
 * them needs up to three round trips.
 */
export const HANDSHAKE_TIMEOUTS = 4
const NO_ANSWER = 'it does not respond'
const HEARTBEAT = encodeFrame(FrameKind.HEARTBEAT, () => {})

/** This broker, as it presents itself to others. */
export interface OwnIdentity {
  readonly clusterId: ClusterId
  readonly admission: PeerAdmission
  readonly nodeId: number
  readonly processId: string
  /** Where others connect to this broker. The first connection fills in an empty host. */
  readonly address: Address
  readonly secret: string | null
  /** Null if the links are not encrypted. */
  readonly tls: PeerTls | null
  /** Returns the feature levels of this broker and its cluster. */
  readonly levels: () => PeerLevels
}

/** The sources of a broker's addresses, in the order in which these are tried. */
const SOURCES = ['settings', 'itself', 'cluster', 'others'] as const
export type AddressSource = (typeof SOURCES)[number]

/** Returns the time until the next attempt to reach a broker, after this number of failures. */
export function redialMs(failures: number): number {
  return backoffMs(failures, { minMs: REDIAL_MS, maxMs: REDIAL_MS_MAX })
}

export interface PeerLinkOptions {
  own: OwnIdentity
  address: Address & { readonly ip?: string }
  source: AddressSource
  /** The id that the other broker must have. If it is null, the link only finds out who answers. */
  nodeId: number | null
  network: Network
  clock: Clock
  random: Random
  timeoutMs: number
  /**
   * Called when the other broker accepts frames, or when a link without an id has found it. It may be this
   * one.
   */
  onReady: (link: PeerLink, welcome: DecodedOf<typeof Welcome>) => void
  /**
   * Called after each failed attempt to reach the other broker. `reason` is a text for the log, and
   * `isRefusal` tells whether a broker has answered.
   */
  onUnreachable: (link: PeerLink, reason: string, isRefusal: boolean) => void
  /** Called if this broker cannot work with its cluster, because its build is too old or too new. */
  onMisfit: (reason: string) => void
}

/** How this broker has greeted the other one. */
interface Greeting {
  readonly nonce: string
  /** The channel binding of the session. Undefined without TLS. */
  readonly binding: Buffer | undefined
}

export class PeerLink {
  /** The address that has worked last, or else the first one that was known. */
  address: Address
  readonly nodeId: number | null
  readonly addresses: Partial<Record<AddressSource, Address>>
  /** Number and total size of the frames that were sent. */
  sentFrames = 0
  sentBytes = 0
  /** Number of frames that could not be sent. Heartbeats count, so it grows while the broker is away. */
  droppedFrames = 0
  readonly roundTripSeconds = new Histogram(SECONDS_BOUNDS)
  readonly #options: PeerLinkOptions
  #connection: Connection | undefined
  /** Undefined until the other broker accepts frames. */
  #outbox: Outbox | undefined
  /** Ends the attempt to open a connection. Undefined while there is none. */
  #dialing: AbortController | undefined
  /** When the present attempt began, or its greeting was sent. */
  #askedAt = 0
  #processId: string | undefined
  readonly #tried = Promise.withResolvers<void>()
  /** Number of times in a row that all addresses have failed. */
  failures = 0
  /** The address of the present attempt, and those that follow it without a pause. */
  #dialled: Address
  #untried: Address[] = []
  /** Whether the next attempt does without TLS, because the other broker did not understand it. */
  #isPlainNext = false
  #timer: Timer | undefined
  #isClosed = false

  constructor(options: PeerLinkOptions) {
    this.#options = options
    this.address = options.address
    this.#dialled = options.address
    this.addresses = { [options.source]: options.address }
    this.nodeId = options.nodeId
  }

  get isReady(): boolean {
    return this.#outbox !== undefined
  }

  /** Whether the next attempt does without TLS. */
  get triesPlain(): boolean {
    return this.#isPlainNext
  }

  /** Undefined while there is no connection. */
  get load(): LinkLoad | undefined {
    return this.#outbox
  }

  /** Resolves when the first attempt to reach the other broker has succeeded or failed. */
  get tried(): Promise<void> {
    return this.#tried.promise
  }

  /** Id of the process that has answered at the address; undefined while there is no connection. */
  get processId(): string | undefined {
    return this.isReady ? this.#processId : undefined
  }

  /** Number of bytes that wait to be sent. */
  get pendingBytes(): number {
    return (this.#connection?.pendingBytes ?? 0) + (this.#outbox?.waitingBytes ?? 0)
  }

  /**
   * Sends a frame; see `Outbox`. Returns false if it was dropped, because the other broker cannot be reached
   * or is slow.
   */
  send(parts: readonly Buffer[], onSent?: () => void, stream?: string): boolean {
    if (!this.#outbox) onSent?.()
    if (!this.#outbox?.send(parts, onSent, stream)) {
      this.droppedFrames++
      return false
    }
    this.#count(parts)
    return true
  }

  /** Shows the other broker that this one is alive, and measures the link. Called at regular intervals. */
  beat(): void {
    if (this.#outbox) {
      this.#outbox.ping()
      this.#count(PING)
    } else this.droppedFrames++
  }

  /** Shows that this broker is alive, but sends no PING, which would ask for the same in return. */
  answerBeat(): void {
    this.send(HEARTBEAT)
  }

  #ponged(outbox: Outbox): void {
    outbox.ponged()
    this.roundTripSeconds.observe(outbox.roundTripMs / 1_000)
  }

  #count(parts: readonly Buffer[]): void {
    this.sentFrames++
    this.sentBytes += peerFrameBytes(parts)
  }

  /** Notes an address of the other broker. An open connection stays. */
  learn(source: AddressSource, address: Address): void {
    const isNew = !Object.values(this.addresses).some(one => isSame(one, address))
    this.addresses[source] = address
    if (isNew && !this.isReady) this.#untried.unshift(address)
  }

  /** Opens the connection, and keeps it open until `close`. */
  dial(): void {
    if (this.#isClosed) return
    if (this.#untried.length === 0) this.#untried = this.#candidates()
    this.#dialled = this.#untried.shift()!
    const { own, network, clock, timeoutMs } = this.#options
    const tls = this.#isPlainNext ? null : own.tls
    this.#isPlainNext = false
    const controller = new AbortController()
    this.#dialing = controller
    this.#askedAt = clock.mono()
    this.#timer = clock.after(timeoutMs * HANDSHAKE_TIMEOUTS, () => this.#abortDial(), 'peer-dial')
    network
      .connect(this.#dialled, connection => this.#begin(connection), controller.signal, tls?.client)
      .catch(error => {
        this.#timer?.cancel()
        this.#dialing = undefined
        const isPlain = error instanceof TlsError && error.problem === 'no-tls'
        this.#isPlainNext = isPlain && own.tls?.isOptional === true
        this.#retry(String(error.code ?? explainFailure(error, own.tls)))
      })
  }

  #candidates(): Address[] {
    const all = SOURCES.flatMap(source => this.addresses[source] ?? [])
    this.address = all.find(one => isSame(one, this.address)) ?? all[0]!
    return [this.address, ...all].filter(
      (one, at, list) => list.findIndex(other => isSame(one, other)) === at,
    )
  }

  /**
   * Gives up an attempt as soon as it has hung for one timeout, so that the next one follows. Called when the
   * other broker has connected to this one. It is back then, perhaps with another address.
   */
  hurry(): void {
    const { clock, timeoutMs } = this.#options
    if (!this.#dialing) return
    this.#timer?.cancel()
    const leftMs = Math.max(0, this.#askedAt + timeoutMs - clock.mono())
    this.#timer = clock.after(leftMs, () => this.#abortDial(), 'peer-dial')
  }

  #abortDial(): void {
    this.#dialing?.abort(new Error(NO_ANSWER))
  }

  /** Closes the connection, and dials again. Called if the other broker is silent. */
  reset(): void {
    this.#connection?.destroy()
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
    this.#abortDial()
    this.#connection?.destroy()
  }

  #begin(connection: Connection): ConnectionEvents {
    const { own, clock, random, timeoutMs } = this.#options
    this.#timer?.cancel()
    this.#connection = connection
    this.#dialing = undefined
    this.#askedAt = clock.mono()
    let reason = 'the connection was closed'
    const giveUp = () => {
      reason = NO_ANSWER
      connection.destroy()
    }
    this.#timer = clock.after(timeoutMs * HANDSHAKE_TIMEOUTS, giveUp, 'peer-handshake')
    own.address.host ||= connection.local.host
    const nonce = newUuid(random)
    const binding = connection.channelBinding?.()
    let refusal: string | undefined
    const assembler = new FrameAssembler({
      frameBytesMax: HANDSHAKE_BYTES_MAX,
      deliver: frame => {
        if (!this.#outbox) refusal ??= this.#welcome(connection, frame, { nonce, binding })
        else if (openFrame(frame).kind === FrameKind.PONG) this.#ponged(this.#outbox)
      },
      keep: (chunk, start) => Buffer.from(chunk.subarray(start)),
    })
    const hasSecret = own.secret !== null || !binding
    const { value: clusterId, isProvisional } = own.clusterId
    const identity = { ...own, ...own.levels(), clusterId, isProvisional, folder: own.admission.claim }
    const hello = {
      protocolVersion: PROTOCOL_VERSION,
      hasSecret,
      bindsProof: !!binding?.length,
      ...identity,
      nonce,
    }
    connection.send(encodePeerMessage(FrameKind.HELLO, Hello, hello))
    return {
      data: bytes => {
        try {
          assembler.push(bytes)
        } catch (error) {
          reason = (error as Error).message
          connection.destroy()
        }
      },
      drain: () => {},
      close: error =>
        this.#closed(
          connection,
          refusal ?? (error ? explainFailure(error, own.tls) : reason),
          refusal !== undefined,
        ),
    }
  }

  /** Takes in the answer to HELLO. Returns the reason if the connection cannot be used. */
  #welcome(connection: Connection, bytes: Buffer, greeting: Greeting): string | undefined {
    const { own, clock, timeoutMs } = this.#options
    const frame = openFrame(bytes)
    if (frame.kind !== FrameKind.WELCOME) return undefined
    const welcome = decodeFrom(frame.reader, Welcome, 0)
    // Anybody can repeat the id of this process from the greeting, so this broker too must prove the secret.
    if (this.nodeId === null && welcome.processId === own.processId && !validateProof(own, greeting, welcome))
      return void this.#options.onReady(this, welcome)
    const levels = own.levels()
    const misfit = validatePeerLevels(levels, welcome)
    const unproven = this.#problemWith(welcome, greeting)
    const note = () =>
      this.nodeId === null ? own.admission.recordSeed(welcome) : own.admission.record(welcome)
    const foreign = unproven === null ? note() : null
    if (misfit !== null && (unproven ?? foreign) === null) this.#options.onMisfit(misfit)
    const problem = foreign ?? welcome.refusal ?? unproven ?? validatePeerLevels(welcome, levels)
    const prove = () => {
      const proof = proofOf(own.secret, { ...textOf(own, greeting, welcome), role: 'dialer' })
      connection.send(encodePeerMessage(FrameKind.PROOF, Proof, { proof }))
    }
    if (problem !== null) {
      // The other cluster may know no address of this one. It reports the conflict, and ends the connection.
      if (foreign !== null && welcome.findsForeign) prove()
      else connection.destroy()
      return problem
    }
    if (this.nodeId === null) return void this.#options.onReady(this, welcome)
    prove()
    this.#timer?.cancel()
    this.address = this.#dialled
    this.#untried = []
    this.#processId = welcome.processId
    this.#outbox = new Outbox({ connection, clock, timeoutMs, roundTripMs: clock.mono() - this.#askedAt })
    this.beat()
    this.failures = 0
    this.#tried.resolve()
    this.#options.onReady(this, welcome)
    return undefined
  }

  #problemWith(welcome: Welcomed, greeting: Greeting): string | null {
    const { own, nodeId } = this.#options
    // The name of another broker may lead here for a while, if this one has taken over its IP address.
    if (welcome.processId === own.processId) return 'the address belongs to this broker'
    if (nodeId !== null && welcome.nodeId !== nodeId) return `the address belongs to node ${welcome.nodeId}`
    return validateProof(own, greeting, welcome)
  }

  #closed(connection: Connection, reason: string, isRefusal: boolean): void {
    if (this.#connection !== connection) return
    const wasReady = this.isReady
    this.#timer?.cancel()
    this.#connection = undefined
    this.#outbox?.close()
    this.#outbox = undefined
    if (wasReady) this.dial()
    else this.#retry(reason, isRefusal)
  }

  #retry(reason: string, isRefusal = false): void {
    const isLast = this.#untried.length === 0
    if (isLast) this.#tried.resolve()
    // Only the address that counts says something about the broker. Another one may never have been right.
    const counts = isSame(this.#dialled, this.address)
    if (counts && !isRefusal && this.nodeId !== null) this.#options.own.admission.missed(this.nodeId)
    if (this.#isClosed) return
    const delayMs = isLast ? redialMs(this.failures++) : 0
    this.#timer = this.#options.clock.after(delayMs, () => this.dial(), 'peer-redial')
    if (counts) this.#options.onUnreachable(this, reason, isRefusal)
  }
}

function isSame(one: Address, other: Address): boolean {
  return one.host === other.host && one.port === other.port
}

type Welcomed = DecodedOf<typeof Welcome>

function textOf(own: OwnIdentity, { nonce, binding }: Greeting, acceptor: Welcomed) {
  const dialer = { nodeId: own.nodeId, nonce }
  return { clusterId: acceptor.clusterId, dialer, acceptor, binding: bindingFor(own.tls, binding) }
}

function validateProof(own: OwnIdentity, greeting: Greeting, welcome: Welcomed): string | null {
  if (!needsProof(own, greeting.binding !== undefined)) return null
  const text = textOf(own, greeting, welcome)
  if (isSameProof(welcome.proof, proofOf(own.secret, { ...text, role: 'acceptor' }))) return null
  const reason = 'it has a different loggerhead.cluster.secret'
  if (!text.binding || welcome.proof.length === 0) return reason
  return welcome.bindsProof ? `${reason}, or a proxy between the nodes terminates TLS` : UNBOUND_PROOF
}
