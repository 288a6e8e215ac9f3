/**
 * Stores small requests from their arrival until they have been processed.
 *
 * The received chunks are copied one after another into slabs, which are large buffers that all connections
 * share. A slab is reused when all requests in it are done, so that receiving a request allocates no memory.
 * One tiny request that waits keeps its whole slab, so only a limited number of slabs may be kept.
 */
import { type BufferPool, type BufferRef, ownCopyOf, type PooledBufferRef } from './buffer-pool.ts'

export const REQUEST_SLAB_BYTES = 256 << 10
export const REQUEST_SLABS_MAX = 256

/** Copies received chunks into reusable slabs. */
export class ReceivedBytes {
  readonly #pool: BufferPool
  #slab: PooledBufferRef | undefined
  /** The earlier slabs that still had references when the current one began. */
  readonly #kept = new Set<PooledBufferRef>()
  #used = 0

  constructor(pool: BufferPool) {
    this.#pool = pool
  }

  /**
   * Copies the bytes of a chunk from `start` to its end, and returns the copy. The copy is valid until the
   * next call of `keep`. To use it for longer, call `retain`.
   */
  keep(chunk: Buffer, start: number): Buffer {
    const bytes = chunk.length - start
    if (!this.#slab || this.#used + bytes > this.#slab.buffer.length) {
      if (this.#slab) this.#retire(this.#slab)
      this.#slab = this.#pool.acquire(Math.max(REQUEST_SLAB_BYTES, bytes))
      this.#used = 0
    }
    const { buffer } = this.#slab
    const at = this.#used
    buffer.set(start === 0 ? chunk : chunk.subarray(start), at)
    this.#used += bytes
    return buffer.subarray(at, at + bytes)
  }

  /** Returns the frame, or a copy of it if it must not keep a further slab in memory. */
  unpin(frame: Buffer): Buffer {
    const wouldPin = this.#kept.size >= REQUEST_SLABS_MAX && frame.buffer === this.#slab!.buffer.buffer
    return wouldPin ? ownCopyOf(frame) : frame
  }

  /**
   * Prevents the slab that contains a frame from being reused. Returns a reference, which the caller must
   * release, or null if the frame is not in the current slab.
   */
  retain(frame: Buffer): BufferRef | null {
    if (!this.#slab || frame.buffer !== this.#slab.buffer.buffer) return null
    this.#slab.retain()
    return this.#slab
  }

  #retire(slab: PooledBufferRef): void {
    slab.release()
    for (const kept of this.#kept) if (kept.isReleased) this.#kept.delete(kept)
    if (!slab.isReleased && this.#kept.size < REQUEST_SLABS_MAX) this.#kept.add(slab)
  }
}
