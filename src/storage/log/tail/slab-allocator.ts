/**
 * Allocates the memory of the tail cache. The entries of all logs lie one after another in large buffers,
 * called slabs. A slab returns to the buffer pool when its last entry and its last reader have released it.
 */
import type { BufferPool, BufferRef } from '../../../base/buffer-pool.ts'

const SLAB_BYTES = 256 << 10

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
    let ref = this.#current
    if (!ref || this.#used + bytes > ref.buffer.length) {
      ref?.release()
      ref = this.#pool.acquire(Math.max(SLAB_BYTES, bytes))
      this.#current = ref
      this.#used = 0
    }
    const start = this.#used
    this.#used += bytes
    ref.retain()
    return { ref, start }
  }
}
