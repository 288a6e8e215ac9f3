/**
 * The server's side of a connection with HTTP/2 (RFC 9113), as far as gRPC needs it.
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
 * - The window of a stream grows only when its bytes are used. The window of the connection grows when bytes
 *   arrive. Otherwise, unfinished requests could block each other.
 */
import type { Clock } from '../clock.ts'
import type { Connection, ConnectionEvents } from '../network.ts'
import type { RpcLimits } from '../rpc.ts'
import { HEADERS_BYTES_MAX, HeaderDecoder, type Headers } from './header-decoder.ts'
import { HeaderEncoder, type HeaderList } from './header-encoder.ts'
import {
  ConnectionError,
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
} from './http2-frames.ts'
import { Http2Stream, type StreamConnection, type StreamEvents } from './http2-stream.ts'

/** The limits of a connection, and the callback to which it reports its memory. */
export interface ConnectionLimits extends RpcLimits {
  /** Called when the connection holds more memory, or less if the number is negative. */
  readonly onHeld: (bytes: number) => void
}

export type OpenStream = (stream: Http2Stream, headers: Headers) => StreamEvents

/** The windows before a side has announced others. */
const FIRST_WINDOW = 65_535
const WINDOW_MAX = 2 ** 31 - 1
const CONNECTION_WINDOW = 8 << 20
/** Largest number of bytes that wait for the client before it is no longer read. */
const PENDING_BYTES_MAX = 256 << 10
/** Largest number of cancelled requests with unfinished work before the client is no longer read. */
const CANCELLED_MAX = 500
/** Work after which others are served. A frame counts as one, and so do `WORK_BYTES`. */
const WORK_MAX = 2_000
const WORK_BYTES = 256
/** Work for beginning a request, or for cancelling it. */
const REQUEST_WORK = 9
/** Largest number of parts in which the headers of a request may arrive. */
const HEADER_FRAMES_MAX = 16
/** Time in milliseconds that the answer to a ping waits for a response, to be sent together with it. */
const PING_DELAY_MS = 200

/** A block of headers whose end has not arrived yet. */
interface UnfinishedHeaders {
  readonly stream: number
  readonly flags: number
  readonly parts: Buffer[]
}

/** The frame with content that was added last. More content of the same stream can still join it. */
interface OpenFrame {
  readonly stream: number
  readonly header: Buffer
  length: number
}

export class Http2Connection implements ConnectionEvents, StreamConnection {
  readonly requestWindow: number
  streamWindow = FIRST_WINDOW
  /** Bytes of unfinished requests and unread responses. */
  heldBytes = 0
  window = FIRST_WINDOW
  readonly #connection: Connection
  readonly #clock: Clock
  readonly #limits: ConnectionLimits
  readonly #open: OpenStream
  readonly #decoder = new HeaderDecoder()
  readonly #encoder = new HeaderEncoder()
  readonly #reader = new FrameReader((type, flags, stream, payload) =>
    this.#receive(type, flags, stream, payload),
  )
  readonly #streams = new Map<number, Http2Stream>()
  #lastStream = 0
  #unfinished: UnfinishedHeaders | undefined
  /** Bytes that have arrived since the connection's window was last enlarged. */
  #received = 0
  #output: Uint8Array[] = []
  #outputBytes = 0
  /** Whether streams wait for the next turn of the event loop to go on. */
  #isContinuing = false
  /** Whether a stream waits until the client takes more responses. */
  #hasBlocked = false
  #openFrame: OpenFrame | undefined
  #pingAnswers: Buffer[] = []
  #isFlushing = false
  #hasPingTimer = false
  /** Number of requests that the client has cancelled, and whose work has not ended. */
  #cancelled = 0
  /** Work for the client since others were last served on purpose. */
  #work = 0
  /** Received bytes that wait for the next turn of the event loop. */
  #unread: Buffer | undefined
  #isPaused = false
  #isClosed = false

  constructor(connection: Connection, clock: Clock, limits: ConnectionLimits, open: OpenStream) {
    this.#connection = connection
    this.#clock = clock
    this.#limits = limits
    this.#open = open
    this.requestWindow = Math.ceil(2.5 * limits.messageBytes)
    const settings = settingsFrame([
      [Setting.MAX_CONCURRENT_STREAMS, limits.calls],
      [Setting.INITIAL_WINDOW_SIZE, this.requestWindow],
      [Setting.MAX_HEADER_LIST_SIZE, HEADERS_BYTES_MAX],
    ])
    this.send(settings, numberFrame(FrameType.WINDOW_UPDATE, 0, CONNECTION_WINDOW - FIRST_WINDOW))
  }

  get isWritable(): boolean {
    return this.#connection.pendingBytes + this.#outputBytes < PENDING_BYTES_MAX
  }

  /**
   * A number that grows with each request, while there are no unfinished ones. Otherwise undefined. If it is
   * the same as some time ago, the client has not used the connection since.
   */
  get idleUsage(): number | undefined {
    return this.#streams.size === 0 ? this.#lastStream : undefined
  }

  hold(bytes: number): void {
    if (this.#isClosed) return
    this.heldBytes += bytes
    this.#limits.onHeld(bytes)
  }

  continueLater(): void {
    this.#hasBlocked = true
  }

  /** Lets all streams go on, once for everything that the client sends in this turn of the event loop. */
  #continueSoon(): void {
    if (this.#isContinuing || this.#isClosed) return
    this.#isContinuing = true
    this.#clock.soon(() => {
      this.#isContinuing = false
      for (const stream of this.#streams.values()) stream.continue()
    })
  }

  data(bytes: Buffer): void {
    if (this.#isClosed) return
    if (this.#unread) {
      this.#unread = Buffer.concat([this.#unread, bytes])
      return
    }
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
    if (this.#work > WORK_MAX) this.#clock.soon(() => this.#goOn())
    this.#pauseOrResume()
  }

  /** Reads on after other clients have had their turn. */
  #goOn(): void {
    const unread = this.#unread ?? NOTHING
    this.#unread = undefined
    this.#work = 0
    this.data(unread)
  }

  #pauseOrResume(): void {
    const mustWait =
      this.#connection.pendingBytes >= PENDING_BYTES_MAX ||
      this.#cancelled > CANCELLED_MAX ||
      this.#work > WORK_MAX
    if (this.#isClosed || mustWait === this.#isPaused) return
    this.#isPaused = mustWait
    if (mustWait) this.#connection.pause()
    else this.#connection.resume()
  }

  drain(): void {
    this.#pauseOrResume()
    this.#hasBlocked = false
    for (const stream of this.#streams.values()) stream.continue()
  }

  close(): void {
    if (this.#isClosed) return
    this.#limits.onHeld(-this.heldBytes)
    this.heldBytes = 0
    this.#isClosed = true
    this.#cancelInSlices([...this.#streams.values()])
  }

  #cancelInSlices(streams: Http2Stream[]): void {
    for (const stream of streams.splice(0, WORK_MAX / REQUEST_WORK)) this.#cancel(stream)
    if (streams.length > 0) this.#clock.soon(() => this.#cancelInSlices(streams))
  }

  /** Closes the connection. Tells the client which requests were not begun. */
  end(code: number = Http2Error.NO_ERROR): void {
    if (this.#isClosed) return
    const payload = Buffer.allocUnsafe(8)
    payload.writeUInt32BE(this.#lastStream)
    payload.writeUInt32BE(code, 4)
    this.send(frameOf(FrameType.GOAWAY, 0, 0, payload))
    this.#flush()
    this.#connection.end()
    this.close()
    // A client that does not close its side must not keep the connection open.
    this.#clock.soon(() => this.#connection.destroy())
  }

  /** Sends frames, together with all others of this turn of the event loop. */
  send(...frames: readonly Uint8Array[]): void {
    this.#openFrame = undefined
    this.#output.push(...frames)
    for (const { length } of frames) this.#outputBytes += length
    this.#flushSoon()
  }

  /**
   * Sends a part of a response. Small messages of one stream share a frame, because each frame costs the
   * client time.
   */
  sendData(stream: number, content: Buffer): void {
    const open = this.#openFrame
    if (open?.stream === stream && open.length + content.length <= FRAME_BYTES_MAX) {
      open.length += content.length
      open.header.writeUIntBE(open.length, 0, 3)
      this.#output.push(content)
      this.#outputBytes += content.length
      return
    }
    const header = frameHeader(FrameType.DATA, 0, stream, content.length)
    this.send(header, content)
    this.#openFrame = { stream, header, length: content.length }
  }

  #flushSoon(): void {
    if (this.#isFlushing) return
    this.#isFlushing = true
    this.#clock.soon(() => this.#flush())
  }

  sendHeaders(stream: number, flags: number, headers: HeaderList): void {
    const block = this.#encoder.encode(headers)
    this.send(frameOf(FrameType.HEADERS, flags | Flag.END_HEADERS, stream, block))
  }

  remove(stream: Http2Stream): void {
    if (!this.#streams.delete(stream.id) || !stream.isCancelled) return
    this.#cancelled--
    this.#pauseOrResume()
  }

  /** Cancels a request for which the client no longer waits. Its work may go on for a while. */
  #cancel(stream: Http2Stream | undefined): void {
    if (!stream || stream.isCancelled) return
    this.#cancelled++
    stream.cancel()
  }

  #flush(): void {
    this.#isFlushing = false
    const output = this.#output
    output.push(...this.#pingAnswers)
    if (output.length === 0 || this.#isClosed) return
    this.#output = []
    this.#outputBytes = 0
    this.#openFrame = undefined
    this.#pingAnswers = []
    this.#connection.send(output)
    // If the socket has taken everything, there is no event on which the others could wait.
    if (this.#hasBlocked && this.isWritable) {
      this.#hasBlocked = false
      this.#continueSoon()
    }
  }

  #receive(type: number, flags: number, id: number, payload: Buffer): void {
    if (this.#isClosed) return
    this.#work++
    if (this.#unfinished && (type !== FrameType.CONTINUATION || id !== this.#unfinished.stream))
      throw new ConnectionError(Http2Error.PROTOCOL_ERROR)
    if (type === FrameType.DATA) this.#receiveData(flags, id, payload)
    else if (type === FrameType.HEADERS) this.#receiveHeaders(flags, id, payload)
    else if (type === FrameType.CONTINUATION) this.#continueHeaders(flags, payload)
    else if (type === FrameType.RST_STREAM) this.#cancel(this.#streams.get(id))
    else if (type === FrameType.SETTINGS) this.#receiveSettings(flags, payload)
    else if (type === FrameType.PING) this.#receivePing(flags, payload)
    else if (type === FrameType.WINDOW_UPDATE) this.#enlargeWindow(id, payload)
    else if (type === FrameType.PUSH_PROMISE) throw new ConnectionError(Http2Error.PROTOCOL_ERROR)
    // The others are only information.
  }

  #receiveData(flags: number, id: number, payload: Buffer): void {
    if (id === 0 || id > this.#lastStream) throw new ConnectionError(Http2Error.PROTOCOL_ERROR)
    this.#received += payload.length
    if (this.#received >= CONNECTION_WINDOW / 2) {
      this.send(numberFrame(FrameType.WINDOW_UPDATE, 0, this.#received))
      this.#received = 0
    }
    const content = withoutPadding(flags, payload)
    this.#streams.get(id)?.receive(content, payload.length, (flags & Flag.END_STREAM) !== 0)
  }

  #receiveHeaders(flags: number, id: number, payload: Buffer): void {
    if (id % 2 === 0) throw new ConnectionError(Http2Error.PROTOCOL_ERROR)
    const content = withoutPadding(flags, payload)
    const block = (flags & Flag.PRIORITY) === 0 ? content : content.subarray(5)
    if (flags & Flag.END_HEADERS) this.#begin(id, flags, block)
    else this.#unfinished = { stream: id, flags, parts: [Buffer.from(block)] }
  }

  #continueHeaders(flags: number, payload: Buffer): void {
    if (!this.#unfinished) throw new ConnectionError(Http2Error.PROTOCOL_ERROR)
    const { stream, flags: firstFlags, parts } = this.#unfinished
    parts.push(Buffer.from(payload))
    if (parts.length > HEADER_FRAMES_MAX) throw new ConnectionError(Http2Error.ENHANCE_YOUR_CALM)
    if ((flags & Flag.END_HEADERS) === 0) return
    this.#unfinished = undefined
    this.#begin(stream, firstFlags, Buffer.concat(parts))
  }

  /** Begins a request. Headers for a request that has begun already can only end it. */
  #begin(id: number, flags: number, block: Buffer): void {
    const headers = this.#decoder.decode(block)
    const hasEnded = (flags & Flag.END_STREAM) !== 0
    if (id <= this.#lastStream) {
      this.#streams.get(id)?.receive(NOTHING, 0, hasEnded)
      return
    }
    this.#lastStream = id
    if (this.#streams.size >= this.#limits.calls) {
      this.#limits.onRefusedCall()
      this.send(numberFrame(FrameType.RST_STREAM, id, Http2Error.REFUSED_STREAM))
      return
    }
    this.#work += REQUEST_WORK
    const stream = new Http2Stream(id, this)
    this.#streams.set(id, stream)
    stream.events = this.#open(stream, headers)
    if (hasEnded) stream.receive(NOTHING, 0, true)
  }

  #receiveSettings(flags: number, payload: Buffer): void {
    if (flags & Flag.ACK) return
    if (payload.length % 6 !== 0) throw new ConnectionError(Http2Error.FRAME_SIZE_ERROR)
    for (let at = 0; at < payload.length; at += 6) {
      const value = payload.readUInt32BE(at + 2)
      const setting = payload.readUInt16BE(at)
      if (setting === Setting.HEADER_TABLE_SIZE) this.#encoder.limitTable(value)
      if (setting !== Setting.INITIAL_WINDOW_SIZE) continue
      if (value > WINDOW_MAX) throw new ConnectionError(Http2Error.FLOW_CONTROL_ERROR)
      this.streamWindow = value
      this.#continueSoon()
    }
    this.send(frameHeader(FrameType.SETTINGS, Flag.ACK, 0, 0))
  }

  /**
   * Answers a ping. Go's client sends one after most responses, to measure the connection. An answer of its
   * own would cost as much as the response to a request. The answer follows the responses that are sent with
   * it, because the client sends no other ping for them then.
   */
  #receivePing(flags: number, payload: Buffer): void {
    if (flags & Flag.ACK) return
    if (payload.length !== 8) throw new ConnectionError(Http2Error.FRAME_SIZE_ERROR)
    this.#pingAnswers.push(frameOf(FrameType.PING, Flag.ACK, 0, payload))
    // A client that sends another ping wants the answers now.
    if (this.#pingAnswers.length > 1) this.#flushSoon()
    if (this.#isFlushing || this.#hasPingTimer) return
    this.#hasPingTimer = true
    const answer = () => {
      this.#hasPingTimer = false
      this.#flush()
    }
    this.#clock.after(PING_DELAY_MS, answer, 'http2-ping')
  }

  #enlargeWindow(id: number, payload: Buffer): void {
    if (payload.length !== 4) throw new ConnectionError(Http2Error.FRAME_SIZE_ERROR)
    const bytes = payload.readUInt32BE() & WINDOW_MAX
    if (id !== 0) {
      this.#streams.get(id)?.enlargeWindow(bytes)
      return
    }
    const wasBlocked = this.window <= 0
    this.window += bytes
    if (this.window > WINDOW_MAX) throw new ConnectionError(Http2Error.FLOW_CONTROL_ERROR)
    if (wasBlocked) this.#continueSoon()
  }
}

const NOTHING = Buffer.alloc(0)

function withoutPadding(flags: number, payload: Buffer): Buffer {
  if ((flags & Flag.PADDED) === 0) return payload
  const end = payload.length - (payload[0] ?? payload.length)
  if (end < 1) throw new ConnectionError(Http2Error.PROTOCOL_ERROR)
  return payload.subarray(1, end)
}
