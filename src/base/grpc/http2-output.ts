/**
 * The sending side of a connection with HTTP/2. All frames of one turn of the event loop leave together.
 *
 * Streams that wait for the connection take turns, so that a small response does not wait for large ones.
 */
import type { Clock } from '../clock.ts'
import type { Connection } from '../network.ts'
import { HeaderEncoder, type HeaderList } from './header-encoder.ts'
import { FIRST_WINDOW, Flag, FRAME_BYTES_MAX, FrameType, frameHeader, frameOf } from './http2-frames.ts'

/** Largest number of bytes that wait for the client. */
export const PENDING_BYTES_MAX = 256 << 10
/** Size from which it pays to learn at once when the socket has taken the bytes. */
const NOTICED_BYTES_MIN = 4 << 10
/** Time in milliseconds that the answer to a ping waits for a response, to be sent together with it. */
const PING_DELAY_MS = 200

/** The frame with content that was added last. More content of the same stream can still join it. */
interface OpenFrame {
  readonly stream: number
  readonly header: Buffer
  length: number
}

export class Http2Output {
  /** Number of bytes that may be sent on all streams together until the client allows more. */
  window = FIRST_WINDOW
  /** Number of bytes that each stream may send, besides what the client has allowed for it later. */
  streamWindow = FIRST_WINDOW
  readonly encoder = new HeaderEncoder()
  /** The streams that wait until the connection takes more. The first one has the next turn. */
  readonly blocked = new Set<{ continue(hasTurn: boolean): void }>()
  isClosed = false
  readonly #connection: Connection
  readonly #clock: Clock
  readonly #onPending: () => void
  #frames: Uint8Array[] = []
  #bytes = 0
  #openFrame: OpenFrame | undefined
  #pingAnswers: Buffer[] = []
  #isFlushing = false
  #hasPingTimer = false

  /** `onPending` is called when the number of bytes that wait in the socket may have changed. */
  constructor(connection: Connection, clock: Clock, onPending: () => void) {
    this.#connection = connection
    this.#clock = clock
    this.#onPending = onPending
  }

  /** Whether the client takes more responses at the moment, and no stream waits for its turn. */
  get isFree(): boolean {
    return this.blocked.size === 0 && this.#takesMore
  }

  get #takesMore(): boolean {
    return this.window > 0 && this.#connection.pendingBytes + this.#bytes < PENDING_BYTES_MAX
  }

  giveTurns(): void {
    for (const stream of this.blocked) {
      if (!this.#takesMore || this.isClosed) return
      this.blocked.delete(stream)
      stream.continue(true)
    }
  }

  send(bytes: Uint8Array): void {
    this.#openFrame = undefined
    this.#frames.push(bytes)
    this.#bytes += bytes.length
    this.#flushSoon()
  }

  /**
   * Sends a part of a response, which the client has allowed. Small messages of one stream share a frame,
   * because each frame costs the client time.
   */
  sendData(stream: number, content: Buffer): void {
    let open = this.#openFrame
    if (open?.stream === stream && open.length + content.length <= FRAME_BYTES_MAX) {
      open.length += content.length
      open.header.writeUIntBE(open.length, 0, 3)
    } else {
      open = {
        stream,
        header: frameHeader(FrameType.DATA, 0, stream, content.length),
        length: content.length,
      }
      this.send(open.header)
    }
    this.send(content)
    this.#openFrame = open
    this.window -= content.length
  }

  /** Encodes headers, and sends them. Later headers depend on them, so they must not wait. */
  sendHeaders(stream: number, firstFlags: number, headers: HeaderList): void {
    let block = this.encoder.encode(headers)
    let type: number = FrameType.HEADERS
    let flags = firstFlags
    for (; block.length > FRAME_BYTES_MAX; block = block.subarray(FRAME_BYTES_MAX)) {
      this.send(frameOf(type, flags, stream, block.subarray(0, FRAME_BYTES_MAX)))
      type = FrameType.CONTINUATION
      flags = 0
    }
    this.send(frameOf(type, flags | Flag.END_HEADERS, stream, block))
  }

  /**
   * Answers a ping. Go's client sends one after most responses, to measure the connection. An answer of its
   * own would cost as much as the response to a request. The answer follows the responses that are sent with
   * it, because the client sends no other ping for them then.
   */
  answerPing(payload: Buffer): void {
    this.#pingAnswers.push(frameOf(FrameType.PING, Flag.ACK, 0, payload))
    // A client that sends another ping wants the answers now.
    if (this.#pingAnswers.length > 1) this.#flushSoon()
    if (this.#isFlushing || this.#hasPingTimer) return
    this.#hasPingTimer = true
    const answer = () => {
      this.#hasPingTimer = false
      this.flush()
    }
    this.#clock.after(PING_DELAY_MS, answer, 'http2-ping')
  }

  #flushSoon(): void {
    if (this.#isFlushing) return
    this.#isFlushing = true
    this.#clock.soon(() => this.flush())
  }

  flush(): void {
    this.#isFlushing = false
    const frames = this.#frames
    frames.push(...this.#pingAnswers)
    if (frames.length === 0 || this.isClosed) return
    const onSent = this.#bytes >= NOTICED_BYTES_MIN ? this.#onPending : undefined
    this.#frames = []
    this.#bytes = 0
    this.#openFrame = undefined
    this.#pingAnswers = []
    // Frames that must wait are joined. Each one is an object, and may keep a much larger buffer in memory.
    this.#connection.send(this.#connection.pendingBytes > 0 ? [Buffer.concat(frames)] : frames, onSent)
    this.#onPending()
    // If the socket has taken everything, there is no event on which the streams could wait.
    this.giveTurns()
  }
}
