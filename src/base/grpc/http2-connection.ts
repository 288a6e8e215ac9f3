/**
 * The server's side of a connection with HTTP/2 (RFC 9113), without pushes and priorities.
 *
 * Node's own HTTP/2 takes longer for a small request than the whole rest of the broker, because each request
 * gets a stream object with many events. Here, a request costs a few frames.
 *
 * Limits:
 * - A client can have a limited number of requests at the same time. A request that the client has cancelled
 *   counts until its work has ended, so that cancelling does not help to get around the limit.
 * - A client that does not read its responses is not read either. Nor is one that cancels requests faster
 *   than their work ends: it would take the places of other clients in the store.
 * - After half a megabyte, 2,000 frames or 200 new requests, the client waits for the next turn of the event
 *   loop. When it has gone, its requests are cancelled in slices, too.
 * - Received bytes wait while the port's other clients have used up the turn (`TurnQueue`).
 * - The window of a stream grows only when there is room for its bytes. The window of the connection grows
 *   when bytes arrive. Otherwise, unfinished requests could block each other.
 * - A lack of memory never stops the reading, because the frames that free memory would wait too. The client
 *   is told to make fewer calls at once. Calls that are under way already are refused, and it repeats them.
 */
import type { Clock } from '../clock.ts'
import { failConnection } from '../connection-fault.ts'
import type { MemoryAccount } from '../memory-pool.ts'
import type { Connection, ConnectionEvents } from '../network.ts'
import type { RpcLimits } from '../rpc.ts'
import { StallMonitor } from '../stall-monitor.ts'
import type { TurnQueue } from '../turn-queue.ts'
import { GrowingBuffer } from './grpc-messages.ts'
import { HEADERS_BYTES_MAX, HeaderDecoder, type Headers } from './header-decoder.ts'
import {
  ConnectionError,
  FIRST_WINDOW,
  Flag,
  FRAME_BYTES_MAX,
  FrameReader,
  FrameType,
  frameHeader,
  frameOf,
  Http2Error,
  numberFrame,
  Setting,
  settingsFrame,
  WINDOW_MAX,
} from './http2-frames.ts'
import type { Memory } from './http2-memory.ts'
import { Http2Output, PENDING_BYTES_MAX } from './http2-output.ts'
import {
  Http2Stream,
  REQUEST_WINDOW,
  SMALL_REQUEST_BYTES,
  type StreamConnection,
  type StreamEvents,
} from './http2-stream.ts'

export type OpenStream = (stream: Http2Stream, headers: Headers) => StreamEvents

const CONNECTION_WINDOW = 8 << 20
/** Largest number of cancelled requests with unfinished work before the client is no longer read. */
const CANCELLED_MAX = 500
/** Work after which others are served. A frame counts as one, and so do `WORK_BYTES`. */
const WORK_MAX = 2_000
const WORK_BYTES = 256
/** Work for beginning a request, or for cancelling it. */
const REQUEST_WORK = 9
/** Largest number of parts in which the headers of a request may arrive. */
const HEADER_FRAMES_MAX = 16

/** A block of headers whose end has not arrived yet. */
interface UnfinishedHeaders {
  readonly stream: number
  readonly flags: number
  readonly block: GrowingBuffer
  frames: number
}

export class Http2Connection implements ConnectionEvents, StreamConnection {
  readonly memory: Memory<MemoryAccount>
  readonly output: Http2Output
  readonly #connection: Connection
  readonly #clock: Clock
  readonly #limits: RpcLimits
  readonly #open: OpenStream
  readonly #turns: TurnQueue
  readonly #decoder = new HeaderDecoder()
  readonly #reader = new FrameReader((type, flags, stream, payload) =>
    this.#receive(type, flags, stream, payload),
  )
  readonly #streams = new Map<number, Http2Stream>()
  readonly #stall = new StallMonitor()
  #lastStream = 0
  /** The highest stream that the server has reset. Frames for such streams may still be on their way. */
  #lastReset = 0
  /** The number of calls at once that the client was told. */
  #callsMax: number
  /** Memory that is counted for the buffers of the connection itself. */
  #bufferBytes = 0
  #unfinished: UnfinishedHeaders | undefined
  /** Bytes that have arrived since the connection's window was last enlarged. */
  #received = 0
  /** Whether streams wait for the next turn of the event loop to go on. */
  #isContinuing = false
  /** Number of requests that the client has cancelled, and whose work has not ended. */
  #cancelled = 0
  /** Work for the client since others were last served on purpose. */
  #work = 0
  /** Received bytes that wait for the next turn of the event loop. */
  #unread: Buffer | undefined
  #isPaused = false

  constructor(
    connection: Connection,
    clock: Clock,
    limits: RpcLimits,
    memory: Memory<MemoryAccount>,
    open: OpenStream,
    turns: TurnQueue,
  ) {
    this.#turns = turns
    this.#connection = connection
    this.#clock = clock
    this.#limits = limits
    this.memory = memory
    this.output = new Http2Output(connection, clock, () => this.#countBuffers())
    this.#open = open
    this.#callsMax = limits.calls
    const settings = settingsFrame([
      [Setting.MAX_CONCURRENT_STREAMS, limits.calls],
      [Setting.INITIAL_WINDOW_SIZE, REQUEST_WINDOW],
      [Setting.MAX_HEADER_LIST_SIZE, HEADERS_BYTES_MAX],
    ])
    this.output.send(settings)
    this.output.send(numberFrame(FrameType.WINDOW_UPDATE, 0, CONNECTION_WINDOW - FIRST_WINDOW))
  }

  /**
   * A number that grows with each request, while there are no unfinished ones. Otherwise undefined. If it is
   * the same as some time ago, the client has not used the connection since.
   */
  get idleUsage(): number | undefined {
    return this.#streams.size === 0 ? this.#lastStream : undefined
  }

  #countBuffers(): void {
    const input = (this.#unread?.length ?? 0) + (this.#unfinished?.block.bytes.length ?? 0)
    const bytes = this.output.isClosed ? 0 : this.#connection.pendingBytes + input
    this.memory.parts.add(bytes - this.#bufferBytes)
    this.#bufferBytes = bytes
  }

  /** Ends what holds memory for a client that has stalled. Called at regular intervals. */
  checkStalls(): void {
    if (this.output.isClosed) return
    this.#countBuffers()
    const { pendingBytes, sendProgress } = this.#connection
    this.#stall.check(
      pendingBytes > 0 || this.output.blocked.size > 0 || this.#unfinished !== undefined,
      sendProgress,
    )
    const { answers, parts, long } = this.memory
    if (this.#stall.isStalled && (answers.isInTheWay || parts.isInTheWay || long.isInTheWay)) {
      this.#limits.onFullMemory()
      this.end(Http2Error.ENHANCE_YOUR_CALM)
      return
    }
    for (const stream of this.#streams.values()) {
      if (!stream.checkStall(this.#stall)) continue
      this.#limits.onFullMemory()
      // After this code, clients of etcd resume their watches.
      stream.reset(Http2Error.INTERNAL_ERROR)
    }
    if (this.#callsMax < this.#limits.calls) this.#limitCalls(this.#streams.size <= this.#callsMax / 2)
  }

  /** Tells the client how many calls fit into the memory, or that it may make as many as it likes again. */
  #limitCalls(isOver: boolean): void {
    const { roomBytes, heldBytes } = this.memory.calls
    // A margin, because clients repeat a refused call only once.
    const more = Math.floor((Math.max(0, roomBytes) - heldBytes / 4) / SMALL_REQUEST_BYTES)
    const { calls } = this.#limits
    const callsMax = isOver ? calls : Math.min(calls, Math.max(1, this.#streams.size + more))
    if (callsMax !== this.#callsMax)
      this.output.send(settingsFrame([[Setting.MAX_CONCURRENT_STREAMS, callsMax]]))
    this.#callsMax = callsMax
  }

  refuse(id: number, code: number): void {
    this.#limits.onFullMemory()
    // The client must know the limit before it repeats the call.
    this.#limitCalls(false)
    this.reset(id, code)
  }

  reset(id: number, code: number): void {
    this.#lastReset = Math.max(this.#lastReset, id)
    this.output.send(numberFrame(FrameType.RST_STREAM, id, code))
    this.#cancel(this.#streams.get(id))
  }

  /** Lets all streams go on, once for everything that the client sends in this turn of the event loop. */
  #continueSoon(): void {
    if (this.#isContinuing || this.output.isClosed) return
    this.#isContinuing = true
    this.#clock.soon(() => {
      this.#isContinuing = false
      for (const stream of this.#streams.values()) stream.continue()
    })
  }

  data(bytes: Buffer): void {
    if (this.output.isClosed) return
    const turn = this.#unread ? undefined : this.#turns.wait()
    if (turn || this.#unread) {
      this.#unread = Buffer.concat([this.#unread ?? NOTHING, bytes])
      void turn?.then(() => this.#goOn())
      this.#pauseOrResume()
    } else this.#read(bytes)
  }

  #read(bytes: Buffer): void {
    if (this.output.isClosed) return
    const workMax = this.#work + WORK_MAX
    try {
      const taken = this.#reader.read(bytes, () => this.#work <= workMax)
      // The bytes are valid only during this call.
      if (taken < bytes.length) this.#unread = Buffer.from(bytes.subarray(taken))
      this.#work += taken / WORK_BYTES
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error
      this.end(error.code)
    }
    this.output.giveTurns()
    if (this.#work > WORK_MAX) {
      this.#unread ??= NOTHING
      this.#clock.soon(() => this.#turns.run(() => this.#goOn()))
    }
    this.#pauseOrResume()
  }

  /** Reads on after other clients have had their turn. */
  #goOn(): void {
    const unread = this.#unread ?? NOTHING
    this.#unread = undefined
    this.#work = 0
    try {
      this.#read(unread)
    } catch (error) {
      this.fail(error)
    }
  }

  fail(error: unknown): void {
    failConnection(this.#connection, error)
  }

  #pauseOrResume(): void {
    const mustWait =
      this.#connection.pendingBytes >= PENDING_BYTES_MAX ||
      this.#cancelled > CANCELLED_MAX ||
      this.#work > WORK_MAX ||
      (this.#unread?.length ?? 0) >= REQUEST_WINDOW
    if (this.output.isClosed || mustWait === this.#isPaused) return
    this.#isPaused = mustWait
    if (mustWait) this.#connection.pause()
    else this.#connection.resume()
  }

  drain(): void {
    this.#pauseOrResume()
    this.output.giveTurns()
  }

  close(): void {
    if (this.output.isClosed) return
    this.output.isClosed = true
    this.#countBuffers()
    this.#cancelInSlices([...this.#streams.values()])
  }

  #cancelInSlices(streams: Http2Stream[]): void {
    for (const stream of streams.splice(0, WORK_MAX / REQUEST_WORK)) this.#cancel(stream)
    if (streams.length > 0) this.#clock.soon(() => this.#cancelInSlices(streams))
  }

  /** Closes the connection. Tells the client which requests were not begun. */
  end(code: number = Http2Error.NO_ERROR): void {
    if (this.output.isClosed) return
    const payload = Buffer.allocUnsafe(8)
    payload.writeUInt32BE(this.#lastStream)
    payload.writeUInt32BE(code, 4)
    this.output.send(frameOf(FrameType.GOAWAY, 0, 0, payload))
    this.output.flush()
    this.#connection.end()
    this.close()
    // A client that does not close its side must not keep the connection open.
    this.#clock.soon(() => this.#connection.destroy())
  }

  remove(stream: Http2Stream): void {
    this.output.blocked.delete(stream)
    if (!this.#streams.delete(stream.id) || !stream.isCancelled) return
    this.#cancelled--
    this.#pauseOrResume()
  }

  /** Cancels a request for which the client no longer waits. Its work may go on for a while. */
  #cancel(stream: Http2Stream | undefined): void {
    if (!stream || stream.isCancelled) return
    this.#cancelled++
    this.output.blocked.delete(stream)
    stream.cancel()
  }

  #receive(type: number, flags: number, id: number, payload: Buffer): void {
    if (this.output.isClosed) return
    this.#work++
    if (this.#unfinished && (type !== FrameType.CONTINUATION || id !== this.#unfinished.stream))
      throw new ConnectionError(Http2Error.PROTOCOL_ERROR)
    if (type === FrameType.DATA) this.#receiveData(flags, id, payload)
    else if (type === FrameType.HEADERS) this.#receiveHeaders(flags, id, payload)
    else if (type === FrameType.CONTINUATION) this.#continueHeaders(flags, payload)
    else if (type === FrameType.RST_STREAM) this.#cancel(this.#find(id))
    else if (type === FrameType.SETTINGS) this.#receiveSettings(flags, payload)
    else if (type === FrameType.PING && (flags & Flag.ACK) === 0) this.output.answerPing(payload)
    else if (type === FrameType.WINDOW_UPDATE) this.#enlargeWindow(id, payload)
    else if (type === FrameType.PUSH_PROMISE) throw new ConnectionError(Http2Error.PROTOCOL_ERROR)
    else if (type === FrameType.PRIORITY && isOwnParent(id, payload))
      throw new ConnectionError(Http2Error.PROTOCOL_ERROR)
    // The others are only information.
  }

  /** Returns a stream, or undefined if it has ended. Throws if it has not begun. */
  #find(id: number): Http2Stream | undefined {
    if (id > this.#lastStream) throw new ConnectionError(Http2Error.PROTOCOL_ERROR)
    return this.#streams.get(id)
  }

  /** Returns a stream on which the client may still send. */
  #findOpen(id: number): Http2Stream | undefined {
    const stream = this.#find(id)
    return stream?.hasWholeRequest || stream?.isCancelled ? undefined : stream
  }

  #receiveData(flags: number, id: number, payload: Buffer): void {
    const stream = this.#findOpen(id)
    this.#received += payload.length
    if (this.#received >= CONNECTION_WINDOW / 2) {
      this.output.send(numberFrame(FrameType.WINDOW_UPDATE, 0, this.#received))
      this.#received = 0
    }
    const content = withoutPadding(flags, payload)
    if (stream) stream.receive(content, payload.length, (flags & Flag.END_STREAM) !== 0)
    else if (id > this.#lastReset) this.reset(id, Http2Error.STREAM_CLOSED)
  }

  #receiveHeaders(flags: number, id: number, payload: Buffer): void {
    const content = withoutPadding(flags, payload)
    const hasPriority = (flags & Flag.PRIORITY) !== 0
    if (id % 2 === 0 || (hasPriority && (content.length < 5 || isOwnParent(id, content))))
      throw new ConnectionError(Http2Error.PROTOCOL_ERROR)
    const block = hasPriority ? content.subarray(5) : content
    if (flags & Flag.END_HEADERS) this.#begin(id, flags, block)
    else {
      this.#unfinished = { stream: id, flags, block: new GrowingBuffer(), frames: 0 }
      this.#continueHeaders(flags, block)
    }
  }

  #continueHeaders(flags: number, payload: Buffer): void {
    const unfinished = this.#unfinished
    if (!unfinished) throw new ConnectionError(Http2Error.PROTOCOL_ERROR)
    if (
      ++unfinished.frames > HEADER_FRAMES_MAX ||
      unfinished.block.bytes.length + payload.length > HEADERS_BYTES_MAX
    )
      throw new ConnectionError(Http2Error.ENHANCE_YOUR_CALM)
    const block = unfinished.block.append(payload)
    if ((flags & Flag.END_HEADERS) === 0) return
    this.#unfinished = undefined
    this.#begin(unfinished.stream, unfinished.flags, block)
  }

  #begin(id: number, flags: number, block: Buffer): void {
    const headers = this.#decoder.decode(block)
    // A few bytes can stand for thousands of headers.
    this.#work += REQUEST_WORK + (headers.bytes >> 10) * 4
    const hasEnded = (flags & Flag.END_STREAM) !== 0
    if (id <= this.#lastStream) {
      this.#receiveTrailers(id, hasEnded && !headers.isMalformed && !headers.hasPseudoHeader)
      return
    }
    this.#lastStream = id
    if (!headers.isRequest) this.reset(id, Http2Error.PROTOCOL_ERROR)
    else if (this.#streams.size >= this.#limits.calls) {
      this.#limits.onRefusedCall()
      this.reset(id, Http2Error.REFUSED_STREAM)
    } else if (this.memory.calls.roomBytes <= 0) this.refuse(id, Http2Error.REFUSED_STREAM)
    else {
      const stream = new Http2Stream(id, this, headers)
      this.#streams.set(id, stream)
      stream.hasWholeRequest = hasEnded
      stream.events = this.#open(stream, headers)
      if (hasEnded) stream.receive(NOTHING, 0, true)
    }
  }

  /** Receives headers for a request that has begun already. They can only end it. */
  #receiveTrailers(id: number, isValid: boolean): void {
    const stream = this.#findOpen(id)
    if (stream && isValid) stream.receive(NOTHING, 0, true)
    else if (stream) stream.reset(Http2Error.PROTOCOL_ERROR)
    else if (id > this.#lastReset) throw new ConnectionError(Http2Error.STREAM_CLOSED)
  }

  #receiveSettings(flags: number, payload: Buffer): void {
    const isAck = (flags & Flag.ACK) !== 0
    if (isAck ? payload.length > 0 : payload.length % 6 !== 0)
      throw new ConnectionError(Http2Error.FRAME_SIZE_ERROR)
    if (isAck) return
    for (let at = 0; at < payload.length; at += 6) {
      const value = payload.readUInt32BE(at + 2)
      const setting = payload.readUInt16BE(at)
      const isInvalid =
        (setting === Setting.ENABLE_PUSH && value > 1) ||
        (setting === Setting.MAX_FRAME_SIZE && (value < FRAME_BYTES_MAX || value >= 2 ** 24))
      if (isInvalid) throw new ConnectionError(Http2Error.PROTOCOL_ERROR)
      if (setting === Setting.HEADER_TABLE_SIZE) this.output.encoder.limitTable(value)
      if (setting !== Setting.INITIAL_WINDOW_SIZE) continue
      if (value > WINDOW_MAX) throw new ConnectionError(Http2Error.FLOW_CONTROL_ERROR)
      this.output.streamWindow = value
      this.#continueSoon()
    }
    this.output.send(frameHeader(FrameType.SETTINGS, Flag.ACK, 0, 0))
  }

  #enlargeWindow(id: number, payload: Buffer): void {
    const bytes = payload.readUInt32BE() & WINDOW_MAX
    if (id !== 0) {
      this.#find(id)?.enlargeWindow(bytes)
      return
    }
    if (bytes === 0) throw new ConnectionError(Http2Error.PROTOCOL_ERROR)
    this.output.window += bytes
    if (this.output.window > WINDOW_MAX) throw new ConnectionError(Http2Error.FLOW_CONTROL_ERROR)
  }
}

const NOTHING = Buffer.alloc(0)

/** Returns whether the priority of a stream depends on that stream. Priorities have no other effect here. */
function isOwnParent(id: number, priority: Buffer): boolean {
  return (priority.readUInt32BE() & WINDOW_MAX) === id
}

function withoutPadding(flags: number, payload: Buffer): Buffer {
  if ((flags & Flag.PADDED) === 0) return payload
  const end = payload.length - (payload[0] ?? payload.length)
  if (end < 1) throw new ConnectionError(Http2Error.PROTOCOL_ERROR)
  return payload.subarray(1, end)
}
