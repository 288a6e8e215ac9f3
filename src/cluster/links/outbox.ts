/**
 * Decides in which order frames leave on one connection, so that bulk data delays nothing else for long.
 *
 *     without a stream     votes, answers, leaders, read confirmations ──────────────────────► at once
 *     in a stream          forwarded requests, partitions with few records ──────► 4 of 5 turns ─┐ as the window
 *                          all other records ────────────────────────────────────► 1 of 5 turns ─┘ allows
 *
 * A turn is one small frame, or one fragment of a large one. Streams take turns as the flows of FQ-CoDel do
 * (RFC 8290 §4.2). On a link that keeps up, nothing waits, and each frame leaves whole and at once.
 *
 * Invariants:
 * - No frame overtakes one without a stream, or one of its own stream.
 * - `onSent` is called exactly once, and not before the last byte of its frame was passed to the connection,
 *   unless the frame is dropped.
 * - Full streams never cause the loss of a frame without a stream.
 */
import type { Clock } from '../../base/clock.ts'
import { FifoQueue } from '../../base/fifo-queue.ts'
import type { Connection } from '../../base/network.ts'
import { Fragmenter } from './fragments.ts'
import { encodeFrame, FrameKind, frameKindOf, peerFrameBytes } from './peer-frame.ts'
import { SendWindow } from './send-window.ts'

/** Frames are refused while this many bytes wait, in the streams or in the connection. */
export const WAITING_BYTES_MAX = 64 << 20
/** A frame of up to this size delays others by at most 26 ms on a link of 5 Mbit/s. */
export const SMALL_FRAME_BYTES = 16 << 10
/** Number of quanta that preferred streams may send before another stream has a turn. */
const PREFERRED_QUANTA = 4
/** The horizon of the window, as a share of the timeout. A busy link's round trip must stay well below 1. */
const HORIZON = 0.4
export const PING = encodeFrame(FrameKind.PING, () => {})

/** How busy the link to another broker is. */
export interface LinkLoad {
  /** Time that a small frame and its answer need at the moment. */
  readonly roundTripMs: number
  /** Number of bytes that may be in flight. The link delivers them in about one round trip. */
  readonly windowBytes: number
  /** Number of bytes in streams that would leave at once. */
  readonly roomBytes: number
  /** Number of bytes that wait in all streams. */
  readonly waitingBytes: number
  waitingBytesOf(stream: string): number
}

export interface OutboxOptions {
  connection: Pick<Connection, 'send' | 'pendingBytes'>
  clock: Clock
  /** A broker that is silent for this time counts as lost. */
  timeoutMs: number
  /** Time that the handshake's round trip took. */
  roundTripMs: number
}

interface Stream {
  readonly key: string
  readonly frames: FifoQueue<{ readonly rest: Fragmenter; readonly onSent: (() => void) | undefined }>
  /** Whether it has appends. These give way to the requests for which clients wait. */
  readonly hasRecords: boolean
  bytes: number
}

export class Outbox implements LinkLoad {
  waitingBytes = 0
  readonly #connection: OutboxOptions['connection']
  readonly #clock: Clock
  readonly #window: SendWindow
  /** The streams with waiting frames. Each is in one of the two queues. */
  readonly #streams = new Map<string, Stream>()
  readonly #preferred = new FifoQueue<Stream>()
  readonly #others = new FifoQueue<Stream>()
  /** Number of bytes that preferred streams have sent since another stream had a turn. */
  #preferredBytes = 0
  #lastId = 0

  constructor({ connection, clock, timeoutMs, roundTripMs }: OutboxOptions) {
    this.#connection = connection
    this.#clock = clock
    this.#window = new SendWindow(timeoutMs * HORIZON, roundTripMs)
  }

  get roundTripMs(): number {
    return this.#window.roundTripMs
  }

  get windowBytes(): number {
    return this.#window.bytes
  }

  get roomBytes(): number {
    return Math.max(0, this.#window.roomBytes)
  }

  waitingBytesOf(stream: string): number {
    return this.#streams.get(stream)?.bytes ?? 0
  }

  /** Sends a frame, or lets it wait in its stream. Returns false if too much waits, and drops it. */
  send(parts: readonly Buffer[], onSent?: () => void, stream?: string): boolean {
    const bytes = peerFrameBytes(parts)
    if (this.#isFull(bytes, stream)) {
      onSent?.()
      return false
    }
    if (stream === undefined || bytes <= this.roomBytes) {
      this.#window.sent(bytes)
      this.#connection.send(this.#takePing() ? [...parts, ...PING] : parts, onSent)
    } else {
      this.#enqueue(parts, onSent, stream)
      this.#flush()
    }
    return true
  }

  /** Asks the other broker for a PONG. */
  ping(): void {
    this.#window.pinged(this.#clock.mono())
    this.#connection.send(PING)
  }

  /** Takes in a PONG. */
  ponged(): void {
    this.#window.ponged(this.#clock.mono())
    this.#flush()
  }

  /** Drops what waits. Called when the connection has closed. */
  close(): void {
    for (const { frames } of this.#streams.values())
      for (let frame = frames.shift(); frame; frame = frames.shift()) frame.onSent?.()
    this.#streams.clear()
    this.waitingBytes = 0
  }

  #isFull(bytes: number, stream: string | undefined): boolean {
    if (this.#connection.pendingBytes > WAITING_BYTES_MAX) return true
    if (stream === undefined || this.waitingBytes <= WAITING_BYTES_MAX) return false
    return bytes > SMALL_FRAME_BYTES || this.waitingBytesOf(stream) > SMALL_FRAME_BYTES
  }

  #enqueue(parts: readonly Buffer[], onSent: (() => void) | undefined, key: string): void {
    this.#lastId = (this.#lastId + 1) >>> 0
    const rest = new Fragmenter(this.#lastId, parts)
    let stream = this.#streams.get(key)
    if (!stream) {
      stream = { key, frames: new FifoQueue(), hasRecords: frameKindOf(parts) === FrameKind.GROUPS, bytes: 0 }
      this.#streams.set(key, stream)
    }
    stream.frames.push({ rest, onSent })
    stream.bytes += rest.leftBytes
    this.waitingBytes += rest.leftBytes
    if (stream.frames.length === 1) this.#awaitTurn(stream)
  }

  #awaitTurn(stream: Stream): void {
    if (stream.hasRecords && stream.bytes > SMALL_FRAME_BYTES) this.#others.push(stream)
    else this.#preferred.push(stream)
  }

  /** Sends what the window allows, with one write. Afterwards, nothing waits or there is no room. */
  #flush(): void {
    const parts: Buffer[] = []
    const callbacks: (() => void)[] = []
    for (;;) {
      if (this.#takePing()) parts.push(...PING)
      if (this.#streams.size === 0 || this.#window.roomBytes <= 0) break
      this.#takeTurn(parts, callbacks)
    }
    if (parts.length === 0) return
    this.#connection.send(parts, () => {
      for (const onSent of callbacks) onSent()
    })
  }

  /** Adds the next frame or fragment to `parts`, and the callback of a finished frame to `callbacks`. */
  #takeTurn(parts: Buffer[], callbacks: (() => void)[]): void {
    const { quantumBytes } = this.#window
    const mayGoFirst = this.#others.length === 0 || this.#preferredBytes < PREFERRED_QUANTA * quantumBytes
    const preferred = mayGoFirst ? this.#preferred.shift() : undefined
    const stream = preferred ?? this.#others.shift()!
    const { rest, onSent } = stream.frames.peek()!
    // The receiver has to copy fragments, so a frame is not cut for a small gain.
    const bytes = rest.leftBytes < 2 * quantumBytes ? rest.leftBytes : quantumBytes
    for (const part of rest.take(bytes)) parts.push(part)
    this.#window.sent(bytes)
    this.#preferredBytes = preferred ? this.#preferredBytes + bytes : 0
    this.waitingBytes -= bytes
    stream.bytes -= bytes
    if (rest.leftBytes === 0) {
      stream.frames.shift()
      if (onSent) callbacks.push(onSent)
    }
    if (stream.bytes === 0) this.#streams.delete(stream.key)
    else this.#awaitTurn(stream)
  }

  /** Returns whether a PING is due. If so, the caller must send it next. */
  #takePing(): boolean {
    if (!this.#window.isPingDue) return false
    this.#window.pinged(this.#clock.mono())
    return true
  }
}
