/**
 * Reuses large buffers. Each buffer has a count of its references.
 *
 * Hot path: the operating system clears each page of newly allocated memory when the page is first written.
 * Reused memory does not have this cost.
 *
 * A caller gets a buffer in a `BufferRef`, which counts references, and begins with one. When the last one is
 * released, the buffer returns to the pool. If one is never released, the garbage collector frees its buffer.
 *
 * A buffer of up to 2 MiB has a size that is a multiple of 64 KiB. A larger buffer has exactly the requested
 * size, and its memory is freed after use. No buffer is a slice of Node's shared pool, because a small slice
 * would keep that whole pool in memory.
 */

const CLASS_STEP_BYTES = 64 << 10
const CLASS_BYTES_MAX = 2 << 20

/** The right to use a pooled buffer, with a count of references. */
export interface BufferRef {
  readonly buffer: Buffer
  /** Adds a reference to the buffer. */
  retain(): void
  /** Removes a reference to the buffer. */
  release(): void
}

export class BufferPool {
  readonly #bytesMax: number
  readonly #free = new Map<number, Buffer[]>()
  #freeBytes = 0
  readonly counters = { made: 0, reused: 0 }

  /** Creates a pool that keeps at most `bytesMax` bytes of unused buffers. */
  constructor(bytesMax = 16 << 20) {
    this.#bytesMax = bytesMax
  }

  get freeBytes(): number {
    return this.#freeBytes
  }

  /** Returns a reference to a buffer of at least `bytes` bytes. The buffer may still contain old data. */
  acquire(bytes: number): BufferRef {
    const size = classOf(bytes)
    const buffer = this.#free.get(size)?.pop()
    if (buffer) {
      this.#freeBytes -= size
      this.counters.reused++
      return new PooledBufferRef(this, buffer)
    }
    this.counters.made++
    return new PooledBufferRef(this, Buffer.allocUnsafeSlow(size))
  }

  /** Receives a buffer whose last reference was released. Only a `BufferRef` calls this method. */
  reclaim(buffer: Buffer): void {
    const size = buffer.length
    if (size > CLASS_BYTES_MAX || !this.#makeRoom(size)) {
      freeNow(buffer)
      return
    }
    const free = this.#free.get(size)
    if (free) free.push(buffer)
    else this.#free.set(size, [buffer])
    this.#freeBytes += size
  }

  /**
   * Returns whether the pool can keep another buffer of this size. If the pool is full, first drops buffers
   * of other sizes, because the size that was used last is the most likely to be needed again.
   */
  #makeRoom(size: number): boolean {
    if (this.#freeBytes + size <= this.#bytesMax) return true
    for (const [other, buffers] of this.#free) {
      while (other !== size && buffers.length > 0 && this.#freeBytes + size > this.#bytesMax) {
        buffers.pop()
        this.#freeBytes -= other
      }
    }
    return this.#freeBytes + size <= this.#bytesMax
  }
}

class PooledBufferRef implements BufferRef {
  readonly buffer: Buffer
  readonly #pool: BufferPool
  #references = 1

  constructor(pool: BufferPool, buffer: Buffer) {
    this.#pool = pool
    this.buffer = buffer
  }

  retain(): void {
    if (this.#references === 0) throw new Error('the buffer was released')
    this.#references++
  }

  release(): void {
    if (this.#references === 0) throw new Error('the buffer was released')
    if (--this.#references === 0) this.#pool.reclaim(this.buffer)
  }
}

/**
 * Copies bytes into a buffer with its own memory. To keep a small buffer for a long time, keep a copy: Node's
 * small buffers are slices of a shared pool, and each slice keeps the whole pool in memory.
 */
export function ownCopyOf(bytes: Uint8Array): Buffer {
  const copy = Buffer.allocUnsafeSlow(bytes.length)
  copy.set(bytes)
  return copy
}

/** Size from which on a buffer of its own costs less than the memory that a slice keeps from being freed. */
const SHARED_BYTES_MAX = 4 << 10

/** Returns a copy that may live for some turns of the event loop. Only a small one shares Node's pool. */
export function lastingCopyOf(bytes: Uint8Array): Buffer {
  return bytes.length < SHARED_BYTES_MAX ? Buffer.from(bytes) : ownCopyOf(bytes)
}

/**
 * Frees the memory of a large buffer immediately. Otherwise unused buffers would fill the memory until the
 * next garbage collection.
 */
export function freeNow(bytes: Uint8Array | Uint32Array): void {
  ;(bytes.buffer as ArrayBuffer).transfer(0)
}

function classOf(bytes: number): number {
  if (bytes > CLASS_BYTES_MAX) return bytes
  return Math.max(1, Math.ceil(bytes / CLASS_STEP_BYTES)) * CLASS_STEP_BYTES
}
