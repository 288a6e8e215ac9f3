/**
 * One end of a tunnel: a connection without a socket, whose bytes travel in calls to the other end. Both ends
 * are alike, and neither knows whether the other is in the same process.
 *
 * An end sends one chunk, and waits for the receipt before it sends the next (stop-and-wait). That keeps the
 * order, although calls may overtake each other. It is also the flow control: a paused end keeps one chunk,
 * and the sender asks with empty chunks until that one has been read.
 *
 * Invariants:
 * - Bytes count as pending, and `onSent` waits, until the owner of the other end has read them.
 * - Nothing is sent twice. If a call fails, the tunnel closes, and the client retries as after a lost socket.
 */
import { type Clock, waitAtMost } from '../../base/clock.ts'
import { FifoQueue } from '../../base/fifo-queue.ts'
import type { Address, Connection } from '../../base/network.ts'
import type { ServiceEvents } from '../connections/socket-server.ts'

/** The answer to a chunk. The numbers travel between brokers. */
export const TunnelReceipt = { READ: 0, PAUSED: 1, CLOSED: 2 } as const

export interface TunnelEndOptions {
  readonly clock: Clock
  readonly local: Address
  readonly remote: Address
  /** Passes a chunk to `receive` of the other end, and returns the receipt. Rejects if there is none. */
  readonly deliver: (chunk: Buffer) => Promise<number>
  /** Returns whether this end must close instead of sending or reading more. */
  readonly isRevoked: () => boolean
  /** Called once. `isKnown` says that nobody has to tell the other end. */
  readonly onClosed: (isKnown: boolean) => void
}

/** A chunk of this size takes 0.2 s on the slowest link that a cluster supports. */
const CHUNK_BYTES = 128 << 10
/** The longest time for which a paused end holds back the receipt for an empty chunk. */
const PAUSED_MS = 1_000
export const NO_BYTES: Buffer = Buffer.alloc(0)

export class TunnelEnd implements Connection {
  readonly local: Address
  readonly remote: Address
  readonly descriptor = undefined
  pendingBytes = 0
  sendProgress = 0
  isClosed = false
  events: ServiceEvents = { data() {}, drain() {}, close() {} }
  readonly #options: TunnelEndOptions
  readonly #unsent = new FifoQueue<Uint8Array>()
  /** The callbacks of `send`, each with the value of `sendProgress` at which it is due. */
  readonly #callbacks = new FifoQueue<{ readonly position: number; readonly onSent: () => void }>()
  /** The memory of chunks that join several parts. New memory for each would cause full collections. */
  #gathered = NO_BYTES
  /** The chunk that has arrived during a pause. */
  #unread: Buffer | undefined
  /** Sends the receipt that is held back. */
  #wake = () => {}
  #isPaused = false
  #isEnding = false

  constructor(options: TunnelEndOptions) {
    this.#options = options
    this.local = options.local
    this.remote = options.remote
  }

  send(parts: readonly Uint8Array[], onSent?: () => void): void {
    const bytes = parts.reduce((sum, { length }) => sum + length, 0)
    if (this.isClosed || this.#isEnding || bytes === 0) {
      onSent?.()
      return
    }
    for (const part of parts) this.#unsent.push(part)
    this.pendingBytes += bytes
    if (onSent) this.#callbacks.push({ position: this.sendProgress + this.pendingBytes, onSent })
    if (this.pendingBytes === bytes) this.#transmit().catch(() => this.destroy())
  }

  /** Takes in a chunk of the other end, and returns the receipt. */
  async receive(chunk: Buffer): Promise<number> {
    if (this.#options.isRevoked()) this.close()
    else if (chunk.length > 0) {
      this.#unread = chunk
      this.#read()
    } else if (this.#unread) {
      const woken = new Promise<void>(resolve => (this.#wake = resolve))
      await waitAtMost(this.#options.clock, PAUSED_MS, woken, 'tunnel-paused')
    }
    if (this.isClosed) return TunnelReceipt.CLOSED
    return this.#unread ? TunnelReceipt.PAUSED : TunnelReceipt.READ
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.#options.clock.soon(() => this.#read())
  }

  end(): void {
    this.#isEnding = true
    if (this.pendingBytes === 0) this.destroy()
  }

  destroy(): void {
    this.#close(false)
  }

  /** Closes this end without telling the other one, because that one knows it or cannot be reached. */
  close(): void {
    this.#close(true)
  }

  async #transmit(): Promise<void> {
    const { deliver, isRevoked } = this.#options
    while (!isRevoked()) {
      const chunk = this.#takeChunk()
      let receipt = await deliver(chunk)
      while (receipt === TunnelReceipt.PAUSED && !this.isClosed) receipt = await deliver(NO_BYTES)
      if (receipt !== TunnelReceipt.READ || this.isClosed) return this.close()
      this.pendingBytes -= chunk.length
      this.sendProgress += chunk.length
      // A callback may send more. If nothing was pending, that begins another loop.
      const isDrained = this.pendingBytes === 0
      this.#callBack(this.sendProgress)
      if (this.isClosed) return
      if (isDrained) return this.#isEnding ? this.end() : this.events.drain()
    }
    this.destroy()
  }

  /** Returns the next bytes. They may be those of the sender, and are valid until the receipt. */
  #takeChunk(): Buffer {
    const first = this.#unsent.peek()!
    if (first.length > CHUNK_BYTES) {
      this.#unsent.replace(0, first.subarray(CHUNK_BYTES))
      return Buffer.from(first.buffer, first.byteOffset, CHUNK_BYTES)
    }
    const bytes = Math.min(this.pendingBytes, CHUNK_BYTES)
    if (this.#gathered.length < bytes) this.#gathered = Buffer.allocUnsafe(bytes)
    const chunk = this.#gathered.subarray(0, bytes)
    for (let at = 0; at < chunk.length;) {
      const part = this.#unsent.peek()!
      const taken = part.subarray(0, chunk.length - at)
      chunk.set(taken, at)
      at += taken.length
      if (taken.length < part.length) this.#unsent.replace(0, part.subarray(taken.length))
      else this.#unsent.shift()
    }
    return chunk
  }

  #callBack(position: number): void {
    while (this.#callbacks.length > 0 && this.#callbacks.peek()!.position <= position)
      this.#callbacks.shift()!.onSent()
  }

  #read(): void {
    const chunk = this.#unread
    if (!chunk || this.#isPaused) return
    this.events.peek?.(chunk)
    if (this.#isPaused) return
    this.#unread = undefined
    this.events.data(chunk)
    this.#wake()
  }

  #close(isKnown: boolean): void {
    if (this.isClosed) return
    this.isClosed = true
    this.pendingBytes = 0
    this.#unread = undefined
    this.#wake()
    this.#options.onClosed(isKnown)
    // As with a socket, the owner is not called back in the middle of its own call.
    this.#options.clock.soon(() => {
      this.#callBack(Infinity)
      this.events.close()
    })
  }
}
