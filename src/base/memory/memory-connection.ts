/**
 * One end of a connection in a `MemoryNetwork`. It behaves like a TCP socket of `NodeNetwork`:
 *
 * - Bytes are copied when they are sent. At most `WINDOW_BYTES` are under way or unread at the other end.
 *   Further bytes are pending, and are accepted when the other end has read some.
 * - If one end calls `end`, the other end also ends after it has read everything. Then both are closed.
 * - If one end is destroyed, the other end reads what was sent before, and then closes. It closes at once if
 *   it still wants to send something.
 * - A paused end notices neither, unless it sends.
 */
import type { Clock } from '../clock.ts'
import { FifoQueue } from '../fifo-queue.ts'
import type { Address, Connection, ConnectionEvents } from '../network.ts'
import type { MemoryPipe } from './memory-route.ts'

const WINDOW_BYTES = 256 << 10
const CHUNK_BYTES = 64 << 10

/** The host of an end. It keeps a set of its open connections. */
export interface ConnectionHost {
  readonly clock: Clock
  readonly connections: Set<MemoryConnection>
}

interface Chunk {
  readonly bytes: Buffer
  readonly onSent: (() => void) | undefined
}

/** Marks the end of the bytes in the queue of unread ones. */
const END = Symbol('end')

export class MemoryConnection implements Connection {
  readonly local: Address
  readonly remote: Address
  readonly descriptor = undefined
  pendingBytes = 0
  sendProgress = 0
  /** The pretended session of TLS, with the certificate that the server has shown. */
  session: { readonly binding: Buffer; readonly certificate: string } | undefined
  events: ConnectionEvents = { data() {}, drain() {}, close() {} }

  readonly #host: ConnectionHost
  /** The direction from this end to the other one. */
  readonly #line: MemoryPipe
  #peer: MemoryConnection | undefined
  readonly #unsent = new FifoQueue<Chunk>()
  readonly #unread = new FifoQueue<Buffer | typeof END>()
  /** Number of bytes that the other end can still take. */
  #window = WINDOW_BYTES
  #isWaking = false
  #isPaused = false
  #isEnding = false
  #hasSentEnd = false
  #hasReadEnd = false
  #isPeerDestroyed = false
  #isClosed = false

  constructor(host: ConnectionHost, line: MemoryPipe, local: Address, remote: Address) {
    this.#host = host
    this.#line = line
    this.local = local
    this.remote = remote
    host.connections.add(this)
  }

  /** Connects two ends with each other. */
  static join(one: MemoryConnection, other: MemoryConnection): void {
    one.#peer = other
    other.#peer = one
  }

  /** Calls `run` on the host of the other end, unless the other end is closed by then. */
  tell(run: (peer: MemoryConnection) => void, bytes = 0): void {
    const peer = this.#peer!
    this.#line.send(() => {
      if (!peer.#isClosed) run(peer)
    }, bytes)
  }

  send(parts: readonly Uint8Array[], onSent?: () => void): void {
    const bytes = Buffer.concat(parts)
    if (this.#isPeerDestroyed) this.destroy()
    if (this.#isClosed || this.#isEnding || bytes.length === 0) {
      onSent?.()
      return
    }
    for (let at = 0; at < bytes.length; at += CHUNK_BYTES) {
      const isLast = at + CHUNK_BYTES >= bytes.length
      this.#unsent.push({
        bytes: bytes.subarray(at, at + CHUNK_BYTES),
        onSent: isLast ? onSent : undefined,
      })
    }
    this.pendingBytes += bytes.length
    this.#transmit()
  }

  channelBinding(): Buffer | undefined {
    return this.session?.binding
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    if (!this.#isPaused) return
    this.#isPaused = false
    this.#host.clock.soon(() => this.#read())
  }

  end(): void {
    if (this.#isEnding || this.#isClosed) return
    this.#isEnding = true
    this.#transmit()
  }

  destroy(): void {
    if (this.#isClosed) return
    this.tell(peer => peer.#noticeDestruction())
    this.#close()
  }

  /** Closes this end because its host has failed. What it has sent is lost, unless it has already arrived. */
  fail(): void {
    this.#line.lose()
    this.destroy()
  }

  /** Sends pending bytes until the window is full. After the last byte, sends the end if it is due. */
  #transmit(): void {
    while (this.#window > 0) {
      const chunk = this.#unsent.shift()
      if (!chunk) break
      const { bytes, onSent } = chunk
      this.#window -= bytes.length
      this.pendingBytes -= bytes.length
      this.sendProgress += bytes.length
      this.tell(peer => peer.#receive(bytes), bytes.length)
      // The caller of `send` does not expect the callback before `send` has returned.
      if (onSent) void Promise.resolve().then(onSent)
    }
    if (!this.#isEnding || this.#hasSentEnd || this.pendingBytes > 0) return
    this.#hasSentEnd = true
    this.tell(peer => peer.#receive(END))
    if (this.#hasReadEnd) this.#close()
  }

  #receive(item: Buffer | typeof END): void {
    this.#unread.push(item)
    this.#read()
  }

  #read(): void {
    while (!this.#isPaused && !this.#isClosed) {
      const item = this.#unread.shift()
      if (item === undefined) return
      if (item === END) {
        this.#hasReadEnd = true
        if (this.#hasSentEnd) this.#close()
        else this.end()
      } else {
        this.events.data(item)
        // A real socket may overwrite the bytes with the next ones. So they do not stay valid here either.
        item.fill(0)
        this.#peer!.#widen(item.length)
      }
    }
  }

  /** Lets this end send more, after the other end has read some bytes. */
  #widen(bytes: number): void {
    this.#window += bytes
    if (this.pendingBytes === 0 || this.#isWaking) return
    this.#isWaking = true
    this.#host.clock.soon(() => {
      this.#isWaking = false
      if (this.#isClosed) return
      this.#transmit()
      if (this.pendingBytes === 0) this.events.drain()
    })
  }

  #noticeDestruction(): void {
    this.#isPeerDestroyed = true
    if (this.pendingBytes > 0) this.destroy()
    else this.#receive(END)
  }

  #close(): void {
    this.#isClosed = true
    this.#host.connections.delete(this)
    this.pendingBytes = 0
    for (let chunk = this.#unsent.shift(); chunk; chunk = this.#unsent.shift()) {
      if (chunk.onSent) void Promise.resolve().then(chunk.onSent)
    }
    this.#host.clock.soon(() => this.events.close())
  }
}
