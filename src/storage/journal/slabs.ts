/**
 * Allocates memory for frames. Frames are encoded one after another into large buffers, called slabs. A log
 * keeps a slab in memory as long as it serves its newest batches from this slab. When its last user releases
 * a slab, the slab returns to the buffer pool.
 */
import type { BufferPool, BufferRef } from '../../base/buffer-pool.ts'
import type { Place } from './journal-source.ts'

const SLAB_BYTES = 256 << 10

export class Slabs {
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
  readonly allocate = (bytes: number): Place => {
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

  close(): void {
    this.#current?.release()
    this.#current = undefined
  }
}
