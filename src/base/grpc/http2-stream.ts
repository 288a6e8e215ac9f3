/**
 * One request and its response in a connection with HTTP/2, and the memory that they hold.
 *
 * The client decides how many bytes of a response may be on their way. The rest waits here. In the same way,
 * the client can send only the beginning of a large request until there is room for all of it. So every
 * request that has got room can be finished, whatever the others do.
 */

import { constants, type Http2Session, type OutgoingHttpHeaders, type ServerHttp2Stream } from 'node:http2'
import type { Clock } from '../clock.ts'
import type { ListNode } from '../collections/linked-list.ts'
import { type OnFault, runGuarded } from '../connection-fault.ts'
import type { MemoryAccount } from '../memory-pool.ts'
import { STREAMING_BYTES } from '../rpc.ts'
import { StallMonitor } from '../stall-monitor.ts'
import type { Memory } from './http2-memory.ts'

const READY = Promise.resolve()
/** Without a reason, each aborted signal would make one, with a stack trace. */
const GONE = new Error('the client disconnected')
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
/**
 * Sizes of one write. Node copies what it sends, also bytes that thousands of streams share. So the writes
 * become small when those of a connection exceed `WRITING_BYTES_MAX`. They never wait for each other, because
 * Node does not tell which stream has a closed window.
 */
const WRITE_BYTES_MAX = 64 << 10
const WRITE_BYTES_MIN = 4 << 10
const WRITING_BYTES_MAX = 256 << 10
const FRAME_BYTES = 16 << 10
/**
 * Most trailers of a request. Nothing reads them, but Node keeps about 100 bytes for each until the stream
 * closes, and a client can send one in a single byte.
 */
const TRAILERS_MAX = 16

/**
 * Hot path: V8 allocates a function literal that is assigned to a property in the old generation. Its context
 * would keep each stream alive until the next full collection, and make every minor one three times as long.
 */
function readNothing(): void {}

const OWNER = Symbol('owner')
type OwnedStream = ServerHttp2Stream & { [OWNER]?: Http2Stream | undefined }

/** Returns a listener for Node's streams that passes each event to the owner of the stream. */
function listenerOf<Event extends unknown[]>(handle: (stream: Http2Stream, ...event: Event) => void) {
  return function (this: OwnedStream, ...event: Event): void {
    const stream = this[OWNER]
    if (!stream) return
    try {
      handle(stream, ...event)
    } catch (error) {
      stream.failConnection(error)
    }
  }
}

const NO_PROPERTIES: object = Object.create(null)
/** V8 hashes very long strings by their length alone, so a client could make them collide. */
const INTERNED_LENGTH_MAX = 256

/**
 * Hot path: Node keeps each header's value outside the heap, and only a full collection frees these, during
 * its pause. V8 frees one at once if it is used as a property name, and an equal name exists.
 */
function intern(value: string): void {
  if (value.length <= INTERNED_LENGTH_MAX) void (value in NO_PROPERTIES)
}

/** The headers of a request by name. Only the first of several headers with the same name is kept. */
export class RequestHeaders extends Map<string, string> {
  /** Size of all headers, as RFC 9113 §6.5.2 counts it. */
  readonly bytes: number = 0

  constructor(namesAndValues: readonly string[]) {
    super()
    for (let i = 0; i < namesAndValues.length; i += 2) {
      const name = namesAndValues[i]!
      const value = namesAndValues[i + 1]!
      intern(value)
      if (!this.has(name)) this.set(name, value)
      this.bytes += name.length + value.length + 32
    }
  }
}

/** Whether the client may send more of a request: a little, all of a large one, or nothing. */
export type Inflow = 'open' | 'uploading' | 'held-back'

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
  readonly clock: Clock
  readonly session: Http2Session
  /** Bytes of all streams that Node has got, and has not sent yet. */
  writingBytes: number
  /** The streams that wait until the window of the connection has more room than Node's writes need. */
  readonly blocked: Set<Http2Stream>
  /** Tells the client to make fewer calls at once, because there is no memory. */
  throttle(): void
  setInflow(stream: Http2Stream, inflow: Inflow): void
  /** Notes that Node gets the last bytes of a response, so that its trailers will follow. */
  expectTrailers(): void
  countCancelled(stream: Http2Stream): void
  /** Forgets a stream, because its work has ended. */
  remove(stream: Http2Stream): void
  end(): Promise<void>
  readonly fail: OnFault
}

export class Http2Stream {
  events!: StreamEvents
  /** The stream's node in the list of its connection. */
  place!: ListNode<Http2Stream>
  /** Length of the request's content, if the client has announced it. */
  readonly contentLength: number | undefined
  /** Whether the stream is reset, or the client has gone. */
  isCancelled = false
  /** See `HttpResponse.stallMs`. */
  stallMs: number | undefined
  #hasWholeRequest = false
  readonly #raw: OwnedStream
  /** Lets Node grow the client's window, for what has arrived and for what follows. */
  readonly #openWindow: (size: number) => void
  #inflow: Inflow = 'open'
  readonly #connection: StreamConnection
  readonly #unsent: { readonly bytes: Buffer; readonly account: MemoryAccount }[] = []
  /** Number of bytes of the first of these buffers that are sent already. */
  #position = 0
  #unsentBytes = 0
  /** Size of the write that Node has not finished, if there is one. */
  #writingBytes: number | undefined
  /** The headers that end the response. */
  #trailers: OutgoingHttpHeaders | undefined
  #ready: PromiseWithResolvers<void> | undefined
  #gone: AbortController | undefined
  #stall: StallMonitor | undefined
  #receivedBytes = 0
  #sentBytes = 0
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

  constructor(raw: ServerHttp2Stream, connection: StreamConnection, headers: RequestHeaders) {
    this.#raw = raw
    this.#connection = connection
    const length = headers.get('content-length')
    this.contentLength = length === undefined ? undefined : Number(length)
    // Strings and the entries of a map take about twice as much as HPACK says.
    this.#openingBytes = CALL_BYTES + 2 * headers.bytes
    this.#count()
    // A paused stream would read 64 KiB ahead, uncounted, in chunks that each keep a whole slice of input
    // alive. So the stream always flows, and `#updateInflow` decides when it asks its source for more.
    this.#openWindow = raw._read
    raw._read = readNothing
    this.#raw[OWNER] = this
    const { data, end, trailers, wantTrailers, close } = Http2Stream.#listeners
    raw.on('data', data).on('end', end).on('trailers', trailers).on('wantTrailers', wantTrailers)
    raw.on('aborted', close).on('close', close)
  }

  /** Hot path: all streams share these. Removing listeners of their own took 2 % of the time of a call. */
  static readonly #listeners = {
    data: listenerOf((stream, bytes: Buffer) => stream.#receive(bytes)),
    end: listenerOf(stream => stream.#endRequest()),
    trailers: listenerOf((stream, _trailers: object, _flags: number, namesAndValues: string[] = []) => {
      if (namesAndValues.length > 2 * TRAILERS_MAX) stream.reset(constants.NGHTTP2_ENHANCE_YOUR_CALM)
    }),
    wantTrailers: listenerOf(stream => stream.#sendTrailers()),
    close: listenerOf(stream => stream.#onClose()),
  }

  get #isClosed(): boolean {
    return this.#raw.closed || this.#raw.destroyed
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

  #receive(bytes: Buffer): void {
    if (this.#isOver) return
    this.#receivedBytes += bytes.length
    this.#unused += bytes.length
    this.#count()
    if (!this.#isOver) this.events.data(bytes)
    this.#updateInflow()
  }

  #endRequest(): void {
    // Node also ends a request that the client has broken off.
    if (this.#isClosed) this.#onClose()
    else {
      this.#hasWholeRequest = true
      if (!this.#isOver) this.events.end()
      this.#updateInflow()
    }
  }

  #onClose(): void {
    // The connection cancels its streams in slices.
    if (this.#connection.session.destroyed) void this.#connection.end()
    else if (this.#isFinished && this.#raw.destroyed && this.#unsent.length === 0) this.#removeIfDone()
    else this.reset(constants.NGHTTP2_CANCEL)
  }

  /** Lets the client send a request of this size, as soon as there is room for it. */
  expect(bytes: number): void {
    if (this.#isExpecting) return
    if (bytes <= SMALL_REQUEST_BYTES) {
      this.#allowedBytes = bytes
      this.#updateInflow()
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
        this.#updateInflow()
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
    this.#updateInflow()
  }

  /** Notes that the owner has taken a part of a request, and keeps the room for the next one. */
  usePart(bytes: number): void {
    this.#unused -= bytes
    this.#count()
    this.#updateInflow()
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
    const code = this.events.hasBegun ? constants.NGHTTP2_ENHANCE_YOUR_CALM : constants.NGHTTP2_REFUSED_STREAM
    // The client must know the limit before it repeats the call.
    this.#connection.throttle()
    this.reset(code)
  }

  #endUpload(): void {
    this.#connection.memory.uploads.add(-this.#uploadBytes)
    this.#uploadBytes = 0
    this.#allowedBytes = 0
    this.#isExpecting = false
  }

  /** Lets the client's window grow, as long as there is room for more of the request. */
  #updateInflow(): void {
    let inflow: Inflow = 'open'
    if (!this.#hasWholeRequest && !this.#isOver && !this.#isClosed) {
      if (this.#unused + this.#raw.readableLength >= this.#allowedBytes + SPARE_BYTES) inflow = 'held-back'
      else if (this.#uploadBytes > 0) inflow = 'uploading'
      if (inflow === 'held-back') this.#raw.emit('pause')
      else this.#openWindow.call(this.#raw, REQUEST_WINDOW)
    }
    if (inflow !== this.#inflow) this.#connection.setInflow(this, inflow)
    this.#inflow = inflow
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

  /** Tells a client with `Expect: 100-continue` to send the body. */
  sendContinue(): void {
    if (!this.#isOver && !this.#isClosed && !this.#raw.headersSent)
      this.#raw.additionalHeaders({ ':status': 100 })
  }

  sendHeaders(headers: OutgoingHttpHeaders): void {
    if (!this.#isOver) this.#respond(headers, false)
  }

  #respond(headers: OutgoingHttpHeaders, endStream: boolean): void {
    // Unless it waits for trailers, Node ends a response before it resets it, and a part looks like the
    // whole.
    const options = { endStream, waitForTrailers: !endStream, sendDate: false }
    if (!this.#isClosed) this.#raw.respond(headers, options)
  }

  /** Whether the client takes no byte of a response until it asks for it. */
  get beginsWithoutWindow(): boolean {
    return this.#connection.session.remoteSettings?.initialWindowSize === 0
  }

  /** Sends a part of the response. After the last one, `finish` must follow at once. */
  send(bytes: Buffer, isLast = false): void {
    if (this.#isOver || bytes.length === 0) return
    const account = this.#room ?? this.#connection.memory.answers
    this.#endReservation()
    account.addBuffer(bytes, 1)
    this.#unsent.push({ bytes, account })
    this.#unsentBytes += bytes.length
    // The small messages of one turn share a frame, because each frame costs the client time.
    if (this.#unsentBytes >= FRAME_BYTES) this.write()
    else if (this.#unsent.length === 1 && !isLast) this.#connection.clock.soon(() => this.write())
  }

  /**
   * Makes and sends a streamed response when the client takes more and there is room. The room is kept until
   * `work` ends. Does nothing if the client no longer waits.
   */
  async withRoom(pool: 'parts' | 'long', work: () => Promise<void>): Promise<void> {
    const account = this.#connection.memory[pool]
    this.#endReservation()
    this.#isStreaming = true
    // An empty write ends when the window opens.
    if (this.beginsWithoutWindow && this.#canWrite) this.#writePieces([Buffer.alloc(0)], 0)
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
    if (this.#isReady || this.#isOver) return READY
    this.#ready ??= Promise.withResolvers()
    return this.#ready.promise
  }

  get #isReady(): boolean {
    if (this.#unsentBytes === 0) return this.#writingBytes === undefined
    // Small messages gather for the next write. Otherwise each would take a turn of the event loop.
    return this.#unsentBytes < FRAME_BYTES && this.#connection.memory.answers.heldBytes < WRITING_BYTES_MAX
  }

  /** Ends the response with trailers, of which there may be none, or with its only headers. */
  finish(headers: OutgoingHttpHeaders): void {
    if (this.#isOver) return
    if (this.#raw.headersSent) {
      this.#trailers = headers
      this.write()
    } else {
      this.#respond(headers, true)
      this.#declineRest()
    }
    this.#isFinished = true
    this.#stop()
  }

  /** Cancels the request, and tells the client unless it knows. The work may go on for a while. */
  reset(code: number): void {
    if (this.isCancelled) return
    this.isCancelled = true
    // Node sends at once, which is not safe inside a callback of its parser.
    READY.then(() => {
      this.#raw.close(code)
      this.#raw.destroy()
    }).catch(this.#connection.fail)
    this.#connection.countCancelled(this)
    this.#endWrite()
    for (const { bytes, account } of this.#unsent.splice(0)) account.addBuffer(bytes, -1)
    if (!this.#isFinished) this.events.cancel()
    this.#stop()
  }

  /** Notes that the work for the request has ended. Until then, it counts towards the client's limit. */
  release(): void {
    this.#isReleased = true
    this.#endReservation()
    this.#endUpload()
    this.#removeIfDone()
  }

  #stop(): void {
    this.#gone?.abort(GONE)
    this.#wake()
    this.#updateInflow()
    this.#removeIfDone()
  }

  #wake(): void {
    this.#ready?.resolve()
    this.#ready = undefined
  }

  get #canWrite(): boolean {
    return this.#writingBytes === undefined && !this.isCancelled && !this.#isClosed
  }

  /** Gives Node the next bytes of the response, or its end. */
  write(): void {
    if (!this.#canWrite) return
    // Node serves the oldest stream first, so one that always had a write waiting would starve the others.
    if (
      this.#sentBytes > 0 &&
      this.#unsentBytes > 0 &&
      this.#connection.session.state.remoteWindowSize === 0
    ) {
      this.#connection.blocked.add(this)
      return
    }
    const bytesMax = this.#connection.writingBytes < WRITING_BYTES_MAX ? WRITE_BYTES_MAX : WRITE_BYTES_MIN
    const pieces: Buffer[] = []
    let length = 0
    for (const { bytes } of this.#unsent) {
      const from = length === 0 ? this.#position : 0
      const piece = bytes.subarray(from, from + bytesMax - length)
      pieces.push(piece)
      length += piece.length
      if (length === bytesMax) break
    }
    if (length > 0 && length === this.#unsentBytes && this.#trailers) this.#connection.expectTrailers()
    if (length > 0) this.#writePieces(pieces, length)
    else if (this.#trailers && !this.#raw.writableEnded) this.#raw.end()
  }

  #writePieces(pieces: Buffer[], length: number): void {
    this.#writingBytes = length
    this.#connection.writingBytes += length
    const last = pieces.pop()!
    if (pieces.length > 0) this.#raw.cork()
    for (const piece of pieces) this.#raw.write(piece)
    this.#raw.write(last, () => runGuarded(() => this.#onWritten(length), this.#connection.fail))
    this.#raw.uncork()
  }

  #onWritten(length: number): void {
    if (this.isCancelled) return
    this.#endWrite()
    this.#sentBytes += length
    this.#unsentBytes -= length
    this.#position += length
    while (this.#unsent.length > 0 && this.#position >= this.#unsent[0]!.bytes.length) {
      const { bytes, account } = this.#unsent.shift()!
      this.#position -= bytes.length
      account.addBuffer(bytes, -1)
    }
    this.write()
    if (this.#isReady) this.#wake()
  }

  #endWrite(): void {
    this.#connection.writingBytes -= this.#writingBytes ?? 0
    this.#writingBytes = undefined
  }

  #sendTrailers(): void {
    if (!this.#trailers || this.isCancelled || this.#isClosed) return
    this.#raw.sendTrailers(this.#trailers)
    this.#declineRest()
  }

  /**
   * Tells the client that the rest of its request is not needed, after Node has queued the response's end.
   */
  #declineRest(): void {
    if (!this.#hasWholeRequest) this.#connection.clock.soon(() => this.#raw.close())
  }

  #removeIfDone(): void {
    if (!this.#isReleased || !(this.isCancelled || (this.#raw.destroyed && this.#unsent.length === 0))) return
    this.#connection.memory.calls.add(-this.#callBytes)
    this.#callBytes = 0
    this.#connection.remove(this)
    if (this.isCancelled) return
    // V8 allocates parts of Node's streams in the old generation, such as the table of listeners. Whatever
    // they reach survives until the next full collection: our stream, and through Node's listener, its own.
    this.#raw[OWNER] = undefined
    this.#raw.removeAllListeners('finish')
  }

  /** Returns whether the stream must end, because its client has stalled. Called at regular intervals. */
  checkStall(ofConnection: StallMonitor, isConnectionBlocked: boolean): boolean {
    // An answer that takes this long, such as a lock, may wait for one of the calls that need the room.
    this.#endReservation()
    const isUnread = this.#writingBytes !== undefined && !isConnectionBlocked
    const { awaitsRequest = false } = this.events
    // A client that may not send, and has nothing to read, waits for the server.
    const isHeldBack = this.#inflow === 'held-back' && this.#unsent.length === 0 && !this.#ready
    const isUnsent = (this.#uploadBytes > 0 || awaitsRequest) && !this.#hasWholeRequest && !isHeldBack
    if (isUnread || isUnsent) this.#stall ??= new StallMonitor()
    this.#stall?.check(isUnread || isUnsent, isUnsent ? this.#receivedBytes : this.#sentBytes)
    if (this.isCancelled) return false
    if (this.#isStreaming && (ofConnection.isDead(this.stallMs) || this.#stall?.isDead(this.stallMs)))
      return true
    if (awaitsRequest && this.#stall?.isDead()) return true
    if (!this.#stall?.isStalled) return false
    if (this.#uploadBytes > 0 && this.#connection.memory.uploads.isInTheWay) return true
    return this.#room?.isInTheWay || this.#unsent.some(({ account }) => account.isInTheWay)
  }
}
