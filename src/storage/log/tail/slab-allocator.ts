/**
 * Allocates the memory of the tail cache. The entries of all logs lie one after another in large buffers,
 * called slabs. A slab returns to the buffer pool when its last entry and its last reader have released it.
 */
import type { BufferPool, BufferRef } from '../../../base/buffer-pool.ts'

const SLAB_BYTES = 256 << 10
/** A larger entry gets a buffer of its own, because it could leave much of a slab unused. */
export const SLAB_ENTRY_BYTES_MAX = SLAB_BYTES / 4

export class SlabAllocator {
  readonly #pool: BufferPool
  #current: BufferRef | undefined
  #used = 0

  constructor(pool: BufferPool) {
    this.#pool = pool
  }

  /**
   * Returns a free part of a slab. The caller must release the returned reference when it no longer needs
   * this memory.
   */
  allocate(bytes: number): { ref: BufferRef; start: number } {
    if (bytes > SLAB_ENTRY_BYTES_MAX) return { ref: this.#pool.acquire(bytes), start: 0 }
    let ref = this.#current
    if (!ref || this.#used + bytes > ref.buffer.length) {
      ref?.release()
      ref = this.#pool.acquire(SLAB_BYTES)
      this.#current = ref
      this.#used = 0
    }
    const start = this.#used
    this.#used += bytes
    ref.retain()
    return { ref, start }
  }
}
