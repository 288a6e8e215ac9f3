/**
 * The server's side of a connection with HTTP/2. `node:http2` speaks the protocol, and this class limits what
 * the client can take (docs/decisions/dependencies.md).
 *
 * Invariants:
 * - A request that the client has cancelled counts towards its limit until the work has ended. A client that
 *   cancels faster than that is not read: it would take the places of other clients in the store.
 * - A lack of memory never stops the reading, because the frames that free memory would wait too. The client
 *   is told to make fewer calls at once. Calls that are under way already are refused, and it repeats them.
 * - Node has one window size for all streams. It is wide only while a large request has room, and no other
 *   request is held back.
 */

import {
  constants,
  performServerHandshake,
  type ServerHttp2Session,
  type ServerHttp2Stream,
  type Settings,
} from 'node:http2'
import { type Clock, nextTurn } from '../clock.ts'
import { LinkedList } from '../collections/linked-list.ts'
import { failConnection, runGuarded } from '../connection-fault.ts'
import type { MemoryAccount } from '../memory-pool.ts'
import type { Connection } from '../network.ts'
import type { RpcLimits } from '../rpc.ts'
import type { SchedulingGroup } from '../scheduling/scheduling-group.ts'
import { StallMonitor } from '../stall-monitor.ts'
import type { Memory } from './http2-memory.ts'
import {
  Http2Stream,
  type Inflow,
  REQUEST_WINDOW,
  RequestHeaders,
  SMALL_REQUEST_BYTES,
  type StreamConnection,
  type StreamEvents,
} from './http2-stream.ts'
import { type PacedReader, PacedStream } from './paced-stream.ts'

export type OpenStream = (stream: Http2Stream, headers: RequestHeaders) => StreamEvents

/** This also bounds what a client sends before it learns that the windows of its streams are narrow again. */
const CONNECTION_WINDOW = 1 << 20
const UPLOAD_WINDOW = 512 << 10
const HEADERS_BYTES_MAX = 64 << 10
/** Largest number of cancelled requests with unfinished work before the client is no longer read. */
const CANCELLED_MAX = 500
/** Number of requests that are cancelled in one turn of the event loop when their client has gone. */
const TURN_CANCELS_MAX = 200
/** Node ends a session with ten unacknowledged SETTINGS frames. */
const PENDING_SETTINGS_MAX = 8
/** Turns of the event loop that Node needs to send a finished response with its trailers. */
const FLUSH_TURNS = 4
const UNLIMITED = 2 ** 31 - 1

const SESSION_OPTIONS = {
  // Node's defaults disconnect well-behaved clients, such as one that cancels 2,000 watches. The pools and
  // `PacedStream` bound the memory and the time instead.
  streamResetBurst: UNLIMITED,
  streamResetRate: UNLIMITED,
  maxSessionInvalidFrames: UNLIMITED,
  // Node never subtracts the unsent bytes of a cancelled stream. At any limit, it would in time refuse every
  // call of a long-lived connection.
  maxSessionMemory: UNLIMITED,
  maxHeaderListPairs: 2_000,
  // Otherwise Node silently drops a header with a space around its value.
  strictFieldWhitespaceValidation: false,
}

export class Http2Connection implements StreamConnection, PacedReader {
  readonly memory: Memory<MemoryAccount>
  readonly clock: Clock
  readonly session: ServerHttp2Session
  writingBytes = 0
  blocked = new Set<Http2Stream>()
  readonly #connection: Connection
  readonly #socket: PacedStream
  readonly #limits: RpcLimits
  readonly #open: OpenStream
  readonly #streams = new LinkedList<Http2Stream>()
  /** The streams that are cancelled, and whose work has not ended. */
  readonly #cancelled = new Set<Http2Stream>()
  readonly #uploading = new Set<Http2Stream>()
  readonly #heldBack = new Set<Http2Stream>()
  readonly #stall = new StallMonitor()
  /** The number of calls at once that the client may make. */
  #callsMax: number
  readonly #announced: Settings
  #pendingSettings = 0
  /** Memory that is counted for the buffers of the connection itself. */
  #bufferBytes = 0
  /** The progress of sending at the last check, if Node neither read nor wrote then. */
  #silentAt: number | undefined
  #state: 'open' | 'ending' | 'closed' = 'open'

  constructor(
    connection: Connection,
    clock: Clock,
    limits: RpcLimits,
    memory: Memory<MemoryAccount>,
    open: OpenStream,
    turns: () => SchedulingGroup,
  ) {
    this.#connection = connection
    this.clock = clock
    this.#limits = limits
    this.memory = memory
    this.#open = open
    this.#callsMax = limits.calls
    this.#announced = { maxConcurrentStreams: limits.calls, initialWindowSize: REQUEST_WINDOW }
    this.#socket = new PacedStream(connection, turns, this)
    this.session = performServerHandshake(this.#socket, {
      ...SESSION_OPTIONS,
      settings: { ...this.#announced, maxHeaderListSize: HEADERS_BYTES_MAX },
    })
    this.session.setLocalWindowSize(CONNECTION_WINDOW)
    // An error means that the client has broken the protocol. Node tells it so, and closes the session.
    this.session.on('error', ignore).on('close', () => this.end())
    this.#socket.on('error', ignore).on('finish', () => this.end())
    // Node has no event for a window that grows. It parses input when it arrives, or after a write.
    const unblock = () => runGuarded(() => this.#unblock(), this.fail)
    this.#socket.on('data', unblock).on('resume', unblock)
    this.session.on('stream', (stream, _headers, _flags, rawHeaders) =>
      runGuarded(() => this.#begin(stream, new RequestHeaders(rawHeaders)), this.fail),
    )
  }

  get requestCount(): number {
    return Math.ceil((this.session.state?.lastProcStreamID ?? 0) / 2)
  }

  /**
   * A number that grows with each request, while there are no unfinished ones. Otherwise undefined. If it is
   * the same as some time ago, the client has not used the connection since.
   */
  get idleUsage(): number | undefined {
    return this.#streams.length === 0 ? this.requestCount : undefined
  }

  /** Notes that a heartbeat may wait behind the client's other requests from now on. */
  expectHeartbeats(): void {
    if (this.#state === 'open') this.clock.scheduler.heartbeatQueues.add(this.#socket)
  }

  expectTrailers(): void {
    this.#socket.joinNextWrites()
  }

  get isOverloaded(): boolean {
    return this.#cancelled.size > CANCELLED_MAX
  }

  readonly fail = (error: unknown): void => failConnection(this.#connection, error)

  data(bytes: Buffer): void {
    if (this.#state === 'open') this.#socket.receive(bytes)
  }

  #begin(raw: ServerHttp2Stream, headers: RequestHeaders): void {
    raw.on('error', ignore) // a reset
    if (raw.closed || raw.destroyed) {
      raw.destroy()
      return
    }
    const refusal = this.#resetCodeFor(headers)
    if (refusal !== undefined) {
      raw.close(refusal)
      return
    }
    const stream = new Http2Stream(raw, this, headers)
    stream.place = this.#streams.push(stream)
    stream.events = this.#open(stream, headers)
  }

  /** Returns the error code with which a new request is refused, if it is. */
  #resetCodeFor(headers: RequestHeaders): number | undefined {
    if (!headers.has(':path')) return constants.NGHTTP2_PROTOCOL_ERROR // CONNECT
    const places = this.#limits.calls - this.#streams.length
    if (this.memory.calls.roomBytes <= 0) this.throttle()
    else if (places > 0 && this.#state === 'open') return undefined
    return constants.NGHTTP2_REFUSED_STREAM
  }

  #unblock(): void {
    const { blocked } = this
    if (blocked.size === 0 || this.session.state?.remoteWindowSize === 0) return
    this.blocked = new Set()
    for (const stream of blocked) stream.write()
  }

  countBuffers(): void {
    const bytes = this.#socket.bufferedBytes
    this.memory.parts.add(bytes - this.#bufferBytes)
    this.#bufferBytes = bytes
  }

  /** Ends what holds memory for a client that has stalled. Called at regular intervals. */
  checkStalls(): void {
    if (this.session.destroyed || this.#hasFallenSilent()) void this.end()
    if (this.#state !== 'open') return
    this.countBuffers()
    const { pendingBytes, sendProgress } = this.#connection
    const hasUnsent = this.writingBytes > 0 || this.blocked.size > 0
    const isBlocked = pendingBytes > 0 || (hasUnsent && this.session.state.remoteWindowSize === 0)
    this.#stall.check(isBlocked, sendProgress)
    const { answers, parts, long } = this.memory
    if (this.#stall.isStalled && (answers.isInTheWay || parts.isInTheWay || long.isInTheWay)) {
      this.#limits.onFullMemory()
      void this.end(constants.NGHTTP2_ENHANCE_YOUR_CALM)
      return
    }
    for (const { item: stream } of this.#streams.nodes()) {
      if (!stream.checkStall(this.#stall, isBlocked)) continue
      this.#limits.onFullMemory()
      // After this code, clients of etcd resume their watches.
      stream.reset(constants.NGHTTP2_INTERNAL_ERROR)
    }
    if (this.#callsMax < this.#limits.calls) this.#limitCalls(this.#streams.length <= this.#callsMax / 2)
  }

  /** After some protocol errors, Node sends GOAWAY and stops reading for good, but emits no event. */
  #hasFallenSilent(): boolean {
    const { pendingBytes, sendProgress } = this.#connection
    const before = this.#silentAt
    this.#silentAt = this.#socket.isPaused() && pendingBytes === 0 ? sendProgress : undefined
    return before !== undefined && before === this.#silentAt
  }

  throttle(): void {
    this.#limits.onFullMemory()
    this.#limitCalls(false)
  }

  /** Tells the client how many calls fit into the memory, or that it may make as many as it likes again. */
  #limitCalls(isOver: boolean): void {
    const { roomBytes, heldBytes } = this.memory.calls
    // A margin, because clients repeat a refused call only once.
    const more = Math.floor((Math.max(0, roomBytes) - heldBytes / 4) / SMALL_REQUEST_BYTES)
    const { calls } = this.#limits
    this.#callsMax = isOver ? calls : Math.min(calls, Math.max(1, this.#streams.length + more))
    this.#announceSettings()
  }

  setInflow(stream: Http2Stream, inflow: Inflow): void {
    this.#uploading.delete(stream)
    this.#heldBack.delete(stream)
    if (inflow === 'uploading') this.#uploading.add(stream)
    if (inflow === 'held-back') this.#heldBack.add(stream)
    this.#announceSettings()
  }

  #announceSettings(): void {
    const isWide = this.#uploading.size > 0 && this.#heldBack.size === 0
    this.#announce('maxConcurrentStreams', this.#callsMax)
    this.#announce('initialWindowSize', isWide ? UPLOAD_WINDOW : REQUEST_WINDOW)
  }

  #announce(name: 'maxConcurrentStreams' | 'initialWindowSize', value: number): void {
    if (this.#announced[name] === value || this.session.destroyed) return
    if (this.#pendingSettings >= PENDING_SETTINGS_MAX) return
    this.#announced[name] = value
    this.#pendingSettings++
    this.session.settings({ [name]: value }, () => {
      this.#pendingSettings--
      runGuarded(() => this.#announceSettings(), this.fail)
    })
  }

  /** Closes the connection. Tells the client which requests were not begun. */
  async end(code: number = constants.NGHTTP2_NO_ERROR): Promise<void> {
    if (this.#state !== 'open') return
    this.#state = 'ending'
    try {
      if (!this.session.destroyed) this.session.goaway(code)
      for (let turn = 0; turn < FLUSH_TURNS; turn++) await nextTurn(this.clock)
      this.#socket.flush()
      this.#connection.end()
      this.close()
    } catch (error) {
      this.fail(error)
    }
  }

  close(): void {
    if (this.#state === 'closed') return
    this.#state = 'closed'
    this.#socket.detach()
    this.clock.scheduler.heartbeatQueues.delete(this.#socket)
    this.countBuffers()
    this.#cancelInSlices(this.#streams.nodes().map(({ item }) => item))
  }

  #cancelInSlices(streams: Http2Stream[]): void {
    // The session ends with its socket, even if the client does not close its side.
    this.clock.soon(() => (streams.length > 0 ? this.#cancelInSlices(streams) : this.#socket.destroy()))
    for (const stream of streams.splice(0, TURN_CANCELS_MAX)) stream.reset(constants.NGHTTP2_CANCEL)
  }

  countCancelled(stream: Http2Stream): void {
    this.blocked.delete(stream)
    if (this.#streams.has(stream.place)) this.#cancelled.add(stream)
  }

  remove(stream: Http2Stream): void {
    this.#streams.delete(stream.place)
    if (this.#cancelled.delete(stream) && this.#cancelled.size === CANCELLED_MAX)
      this.clock.soon(() => this.#socket.feed())
  }
}

function ignore(): void {}
