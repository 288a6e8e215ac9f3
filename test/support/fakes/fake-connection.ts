import { EventEmitter, once } from 'node:events'
import { type Address, type Connection, SOCKET_READ_BYTES_MAX } from '../../../src/base/network.ts'

/**
 * A simulated connection. The test acts as the peer: it sees which bytes are sent, and decides how many of
 * them the peer reads.
 */
export class FakeConnection implements Connection {
  readonly local: Address = { host: '127.0.0.1', port: 9092 }
  readonly remote: Address
  descriptor: number | undefined
  readonly #changes = new EventEmitter()
  readonly sent: Buffer[] = []
  isPaused = false
  nextReadBytes = SOCKET_READ_BYTES_MAX
  isEnded = false
  isDestroyed = false
  /** Whether the peer immediately reads everything that is sent. */
  takes = true
  pendingBytes = 0
  sendProgress = 0
  #onSent: (() => void)[] = []

  constructor(host = '127.0.0.1') {
    this.remote = { host, port: 50_000 }
  }

  send(parts: readonly Uint8Array[], onSent?: () => void): void {
    for (const part of parts) this.pendingBytes += part.length
    this.sent.push(Buffer.concat(parts))
    if (onSent) this.#onSent.push(onSent)
    if (this.takes) this.take()
    this.#changes.emit('sent')
  }

  /** Makes the peer read the given number of bytes, or everything that is pending. */
  take(bytes = this.pendingBytes): void {
    this.pendingBytes -= bytes
    this.sendProgress += bytes
    if (this.pendingBytes > 0) return
    for (const done of this.#onSent.splice(0)) done()
  }

  /** Waits until at least `count` responses have been sent. Returns all responses so far. */
  async answers(count: number): Promise<Buffer[]> {
    while (framesOf(Buffer.concat(this.sent)).length < count) await once(this.#changes, 'sent')
    return framesOf(Buffer.concat(this.sent))
  }

  pause(): void {
    this.isPaused = true
  }

  resume(): void {
    this.isPaused = false
  }

  limitNextRead(bytes: number): void {
    this.nextReadBytes = Math.min(bytes, SOCKET_READ_BYTES_MAX)
  }

  end(): void {
    this.isEnded = true
  }

  destroy(): void {
    this.isDestroyed = true
  }
}

function framesOf(bytes: Buffer): Buffer[] {
  const frames: Buffer[] = []
  for (let at = 0; at + 4 <= bytes.length;) {
    const end = at + 4 + bytes.readInt32BE(at)
    frames.push(bytes.subarray(at + 4, end))
    at = end
  }
  return frames
}
