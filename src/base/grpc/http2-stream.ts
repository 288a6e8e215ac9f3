/**
 * One request and its response in a connection with HTTP/2, and the memory that they hold.
 *
 * The client decides how many bytes of a response may be on their way. The rest waits here. In the same way,
 * the client can send only the beginning of a large request until there is room for all of it. So every
 * request that has got room can be finished, whatever the others do.
 */
import type { MemoryAccount } from '../memory-pool.ts'
import { STREAMING_BYTES } from '../rpc.ts'
import { StallMonitor } from '../stall-monitor.ts'
import type { Headers } from './header-decoder.ts'
import type { HeaderList } from './header-encoder.ts'
import {
  ConnectionError,
  FIRST_WINDOW,
  Flag,
  FRAME_BYTES_MAX,
  FrameType,
  frameHeader,
  Http2Error,
  numberFrame,
  WINDOW_MAX,
} from './http2-frames.ts'
import type { Memory } from './http2-memory.ts'
import type { Http2Output } from './http2-output.ts'

const READY = Promise.resolve()
/** Without a reason, each aborted signal would make one, with a stack trace. */
const GONE = new Error('the client has gone')
/** Number of bytes that a client can send before the server knows how large its request is. */
export const REQUEST_WINDOW = 16 << 10
/** Largest request that does not wait for room. */
export const SMALL_REQUEST_BYTES = 64 << 10
/** Memory for the objects of a call. */
const CALL_BYTES = 4 << 10
/** Number of bytes that a call may hold without room, so that a small message never ends a stream. */
const SPARE_BYTES = 4 << 10
/** Room for an answer that is made as a whole. Larger ones should be streamed. */
const ANSWER_BYTES = 64 << 10
/** Factor by which answers may exceed their pool, because many calls have begun while it had room. */
const OVERDRAFT = 8

/** Callbacks that the owner of a stream provides. */
export interface StreamEvents {
  /** Whether the request may have had an effect. If not, the client can repeat it. */
  readonly hasBegun: boolean
  /** Whether a handler waits for more of the request. Then the client must not stall. */
  readonly awaitsRequest?: boolean
  /** Receives a part of the request. The bytes are valid only during the call. */
  data(bytes: Buffer): void
  /** Called when the request is complete. */
  end(): void
  /** Called when the stream is reset, or the client has gone. */
  cancel(): void
}

/** The connection of a stream, as the stream uses it. */
export interface StreamConnection {
  readonly memory: Memory<MemoryAccount>
  readonly output: Http2Output
  /** Tells the client that a stream has ended, and cancels it. */
  reset(stream: number, code: number): void
  /** Resets a stream for which there is no memory, and lets the client wait with new ones. */
  refuse(stream: number, code: number): void
  /** Forgets a stream, because its work has ended. */
  remove(stream: Http2Stream): void
  fail(error: unknown): void
}

export class Http2Stream {
  readonly id: number
  events!: StreamEvents
  /** Length of the request's content, if the client has announced it. */
  readonly contentLength: number | undefined
  /** Whether the stream is reset, or the client has gone. */
  isCancelled = false
  hasWholeRequest = false
  readonly #connection: StreamConnection
  /** Number of bytes that the client has allowed for this stream, without those that were sent. */
  #window = 0
  readonly #unsent: { readonly bytes: Buffer; readonly account: MemoryAccount }[] = []
  /** Number of bytes of the first of these buffers that are sent already. */
  #position = 0
  /** The headers that end the response. */
  #trailers: HeaderList | undefined
  #ready: PromiseWithResolvers<void> | undefined
  #gone: AbortController | undefined
  #stall: StallMonitor | undefined
  #receivedBytes = 0
  #sentBytes = 0
  /** Number of bytes that the client may send. */
  #requestWindow = REQUEST_WINDOW
  /** Size of the request that the client may finish, although it is larger than the first window. */
  #allowedBytes = 0
  /** Received bytes that are not used yet. */
  #unused = 0
  readonly #openingBytes: number
  /** Memory that the owner has reported. */
  #kept = 0
  /** Bytes in the accounts for calls, for uploads, and for an answer that is not made yet. */
  #callBytes = 0
  #uploadBytes = 0
  #reservedBytes = 0
  #isExpecting = false
  #isStreaming = false
  /** The account in which a streamed response has room. */
  #room: MemoryAccount | undefined
  #isFinished = false
  #isReleased = false

  constructor(id: number, connection: StreamConnection, headers: Headers) {
    this.id = id
    this.#connection = connection
    const length = headers.get('content-length')
    this.contentLength = length === undefined ? undefined : Number(length)
    // Strings and the entries of a map take about twice as much as HPACK says.
    this.#openingBytes = CALL_BYTES + 2 * headers.bytes
    this.#count()
  }

  /** Aborted when the response is finished, or the client no longer waits for it. */
  get signal(): AbortSignal {
    this.#gone ??= new AbortController()
    if (this.#isOver) this.#gone.abort(GONE)
    return this.#gone.signal
  }

  get #isOver(): boolean {
    return this.isCancelled || this.#isFinished
  }

  /** Receives a part of the request. With its padding, it had `length` bytes. */
  receive(content: Buffer, length: number, isLast: boolean): void {
    this.hasWholeRequest = isLast
    if (this.#isFinished) return
    this.#requestWindow -= length
    // A new client may not know our window yet.
    if (this.#requestWindow < REQUEST_WINDOW - FIRST_WINDOW)
      throw new ConnectionError(Http2Error.FLOW_CONTROL_ERROR)
    this.#receivedBytes += content.length
    const missing = this.contentLength === undefined ? 0 : this.contentLength - this.#receivedBytes
    if (isLast ? missing !== 0 : missing < 0) this.reset(Http2Error.PROTOCOL_ERROR)
    this.#unused += content.length
    this.#count()
    if (content.length > 0 && !this.#isOver) this.events.data(content)
    if (isLast && !this.#isOver) this.events.end()
    this.#allowMore()
  }

  /** Lets the client send a request of this size, as soon as there is room for it. */
  expect(bytes: number): void {
    if (bytes <= REQUEST_WINDOW || this.#isExpecting) return
    if (bytes <= SMALL_REQUEST_BYTES) {
      this.#allowedBytes = bytes
      this.#allowMore()
      return
    }
    this.#isExpecting = true
    const { uploads } = this.#connection.memory
    uploads
      .take(bytes, this.signal)
      .then(isGranted => {
        if (!isGranted) return
        // A request without a length can end while it waits.
        if (this.#isOver || !this.#isExpecting) return uploads.add(-bytes)
        this.#uploadBytes = bytes
        this.#allowedBytes = bytes
        this.#count()
        this.#allowMore()
      })
      .catch(error => this.failConnection(error))
  }

  /** Closes the whole connection, because an exception may have left its state half changed. */
  failConnection(error: unknown): void {
    this.#connection.fail(error)
  }

  /** Notes that the owner has taken a request, and that it now needs `moreBytes` of memory more. */
  use(bytes: number, moreBytes: number): void {
    this.#unused -= bytes
    this.#endUpload()
    this.keep(moreBytes)
    this.#allowMore()
  }

  /** Notes that the owner has taken a part of a request, and keeps the room for the next one. */
  usePart(bytes: number): void {
    this.#unused -= bytes
    this.#count()
    this.#allowMore()
  }

  /** Notes that the owner needs more memory. The stream is reset if there is no room. */
  keep(bytes: number): void {
    this.#kept += bytes
    this.#count()
  }

  #count(): void {
    if (this.#isReleased) return
    const { calls } = this.#connection.memory
    const content = this.#kept + Math.max(0, this.#unused - this.#uploadBytes)
    const more = this.#openingBytes + content - this.#callBytes
    const isRefused = more > 0 && content > SPARE_BYTES && calls.roomBytes <= 0 && !this.#isOver
    this.#callBytes += more
    calls.add(more)
    if (!isRefused) return
    const code = this.events.hasBegun ? Http2Error.ENHANCE_YOUR_CALM : Http2Error.REFUSED_STREAM
    this.#connection.refuse(this.id, code)
  }

  #endUpload(): void {
    this.#connection.memory.uploads.add(-this.#uploadBytes)
    this.#uploadBytes = 0
    this.#allowedBytes = 0
    this.#isExpecting = false
  }

  /** Enlarges the client's window, if that at least doubles it. */
  #allowMore(): void {
    if (this.hasWholeRequest || this.#isOver) return
    const more = REQUEST_WINDOW + this.#allowedBytes - this.#unused - this.#requestWindow
    if (more <= 0 || more < this.#requestWindow) return
    this.#requestWindow += more
    this.#connection.output.send(numberFrame(FrameType.WINDOW_UPDATE, this.id, more))
  }

  /** Whether a procedure must wait with `reserve`, because the client has many answers to read. */
  get mustReserve(): boolean {
    return this.#connection.memory.answers.roomBytes <= 0
  }

  /** Resolves when there is room for an answer, or with false if the client no longer waits. */
  async reserve(): Promise<boolean> {
    if (await this.#connection.memory.answers.take(ANSWER_BYTES, this.signal))
      this.#reservedBytes = ANSWER_BYTES
    return !this.#isOver
  }

  #endReservation(): void {
    this.#connection.memory.answers.add(-this.#reservedBytes)
    this.#reservedBytes = 0
  }

  /** Returns whether an answer that is already made may wait for the client. */
  mayHold(bytes: number): boolean {
    if (bytes <= SPARE_BYTES || !this.mustReserve) return true
    const { usedBytes, commonBytes } = this.#connection.memory.answers.pool
    return usedBytes < OVERDRAFT * commonBytes
  }

  sendHeaders(headers: HeaderList): void {
    if (!this.#isOver) this.#connection.output.sendHeaders(this.id, 0, headers)
  }

  /** Sends a part of the response. */
  send(bytes: Buffer): void {
    if (this.#isOver || bytes.length === 0) return
    const account = this.#room ?? this.#connection.memory.answers
    this.#endReservation()
    account.addBuffer(bytes, 1)
    this.#unsent.push({ bytes, account })
    this.continue()
  }

  /**
   * Makes and sends a streamed response when the client takes more and there is room. The room is kept until
   * `work` ends. Does nothing if the client no longer waits.
   */
  async withRoom(pool: 'parts' | 'long', work: () => Promise<void>): Promise<void> {
    const account = this.#connection.memory[pool]
    this.#endReservation()
    this.#isStreaming = true
    await this.whenReady()
    if (!(await account.take(STREAMING_BYTES, this.signal))) return
    this.#room = account
    try {
      if (!this.#isOver) await work()
    } finally {
      account.add(-STREAMING_BYTES)
      this.#room = undefined
      this.#isStreaming = false
    }
  }

  /** Whether a long response would not have to wait. */
  get hasRoomForLong(): boolean {
    const { long } = this.#connection.memory
    return long.pool.waiting.size === 0 && long.roomBytes > 0
  }

  /** Counts what the present `work` sends as a long response, so that it is not in the way of short ones. */
  countAsLong(): void {
    this.#room = this.#connection.memory.long
  }

  /** Resolves when the client is ready for more, or no longer waits. */
  whenReady(): Promise<void> {
    const isReady = this.#unsent.length === 0 && this.#sendWindow > 0 && this.#connection.output.isFree
    if (isReady || this.#isOver) return READY
    this.#ready ??= Promise.withResolvers()
    const { promise } = this.#ready
    this.continue()
    return promise
  }

  /** Ends the response with headers, of which there may be none. */
  finish(trailers: HeaderList): void {
    if (this.#isOver) return
    this.#isFinished = true
    this.#trailers = trailers
    this.#stop()
  }

  reset(code: number): void {
    if (!this.isCancelled) this.#connection.reset(this.id, code)
  }

  /** Notes that the work for the request has ended. Until then, it counts towards the client's limit. */
  release(): void {
    this.#isReleased = true
    this.#endReservation()
    this.#endUpload()
    this.#removeIfDone()
  }

  cancel(): void {
    this.isCancelled = true
    this.#trailers = undefined
    for (const { bytes, account } of this.#unsent.splice(0)) account.addBuffer(bytes, -1)
    if (!this.#isFinished) this.events.cancel()
    this.#stop()
  }

  #stop(): void {
    this.#gone?.abort(GONE)
    this.#wake()
    this.continue()
  }

  #wake(): void {
    this.#ready?.resolve()
    this.#ready = undefined
  }

  enlargeWindow(bytes: number): void {
    this.#window += bytes
    if (bytes === 0) this.reset(Http2Error.PROTOCOL_ERROR)
    else if (this.#sendWindow > WINDOW_MAX) this.reset(Http2Error.FLOW_CONTROL_ERROR)
    else this.continue()
  }

  get #sendWindow(): number {
    return this.#window + this.#connection.output.streamWindow
  }

  /** Sends as much as the client allows. While other streams wait, a turn is one frame. */
  continue(hasTurn = false): void {
    const { output } = this.#connection
    for (let maySend = hasTurn; this.#unsent.length > 0 || this.#ready; maySend = false) {
      if (this.#sendWindow <= 0) return
      if (!maySend && !output.isFree) {
        output.blocked.add(this)
        return
      }
      if (this.#unsent.length > 0) this.#sendFrame()
      else this.#wake()
    }
    if (this.#trailers) this.#end(this.#trailers)
    this.#removeIfDone()
  }

  #sendFrame(): void {
    const { bytes, account } = this.#unsent[0]!
    const from = this.#position
    const length = Math.min(
      bytes.length - from,
      this.#sendWindow,
      this.#connection.output.window,
      FRAME_BYTES_MAX,
    )
    this.#window -= length
    this.#sentBytes += length
    this.#position += length
    this.#connection.output.sendData(
      this.id,
      length === bytes.length ? bytes : bytes.subarray(from, from + length),
    )
    if (this.#position < bytes.length) return
    this.#position = 0
    this.#unsent.shift()
    account.addBuffer(bytes, -1)
  }

  #end(trailers: HeaderList): void {
    this.#trailers = undefined
    if (trailers.length > 0) this.#connection.output.sendHeaders(this.id, Flag.END_STREAM, trailers)
    else this.#connection.output.send(frameHeader(FrameType.DATA, Flag.END_STREAM, this.id, 0))
    // The rest of the request is not needed.
    if (!this.hasWholeRequest) this.reset(Http2Error.NO_ERROR)
  }

  #removeIfDone(): void {
    if (!this.#isReleased || !this.#isOver || this.#trailers) return
    this.#connection.memory.calls.add(-this.#callBytes)
    this.#callBytes = 0
    this.#connection.remove(this)
  }

  /** Returns whether the stream must end, because its client has stalled. Called at regular intervals. */
  checkStall(ofConnection: StallMonitor): boolean {
    // An answer that takes this long, such as a lock, may wait for one of the calls that need the room.
    this.#endReservation()
    const isUnread = this.#sendWindow <= 0 && (this.#unsent.length > 0 || this.#ready !== undefined)
    const { awaitsRequest = false } = this.events
    // A client that may not send, and has nothing to read, waits for the server.
    const isHeldBack = this.#requestWindow <= 0 && this.#unsent.length === 0 && !this.#ready
    const isUnsent = (this.#uploadBytes > 0 || awaitsRequest) && !this.hasWholeRequest && !isHeldBack
    if (isUnread || isUnsent) this.#stall ??= new StallMonitor()
    this.#stall?.check(isUnread || isUnsent, isUnsent ? this.#receivedBytes : this.#sentBytes)
    if (this.isCancelled) return false
    if (this.#isStreaming && (ofConnection.isDead || this.#stall?.isDead)) return true
    if (awaitsRequest && this.#stall?.isDead) return true
    if (!this.#stall?.isStalled) return false
    if (this.#uploadBytes > 0 && this.#connection.memory.uploads.isInTheWay) return true
    return this.#room?.isInTheWay || this.#unsent.some(({ account }) => account.isInTheWay)
  }
}
