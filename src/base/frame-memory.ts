/**
 * Manages the memory for the frames of one connection.
 *
 * A frame that arrives in one chunk is stored in a slab, which is a large buffer that all connections share
 * (`received-bytes`). A frame that arrives in several chunks gets its own buffer. If the frame is large, this
 * buffer comes from the pool. Otherwise the garbage collector frees it.
 */
import type { BufferPool, BufferRef } from './buffer-pool.ts'
import type { ReceivedBytes } from './received-bytes.ts'

/** If a frame arrives in several chunks and has at least this many bytes, its buffer comes from the pool. */
const POOLED_FRAME_BYTES = 4 << 10

export class FrameMemory {
  readonly #pool: BufferPool
  readonly #received: ReceivedBytes
  /** The reference to the buffer into which a large frame is being received. */
  #arriving: BufferRef | null = null
  #isClosed = false

  constructor(pool: BufferPool, received: ReceivedBytes) {
    this.#pool = pool
    this.#received = received
  }

  /** Returns a buffer for a frame that arrives in several chunks. */
  allocate(bytes: number): Buffer {
    if (bytes < POOLED_FRAME_BYTES || this.#isClosed) return Buffer.allocUnsafeSlow(bytes)
    this.#arriving?.release()
    this.#arriving = this.#pool.acquire(bytes)
    return this.#arriving.buffer.subarray(0, bytes)
  }

  /**
   * Returns the reference to a complete frame's memory, which the caller must release. Returns null if the
   * garbage collector frees the memory.
   */
  refOf(frame: Buffer): BufferRef | null {
    if (this.#arriving?.buffer.buffer === frame.buffer) {
      const ref = this.#arriving
      this.#arriving = null
      return ref
    }
    return this.#received.retain(frame)
  }

  /** Releases the buffer of a frame that will not be completed. */
  close(): void {
    this.#isClosed = true
    this.#arriving?.release()
    this.#arriving = null
  }
}
