/**
 * Reuses large buffers. Each buffer has a count of its references.
 *
 * Hot path: the operating system clears each page of newly allocated memory when the page is first written.
 * Reused memory does not have this cost. Besides, V8 collects the garbage of its whole heap after about every
 * 64 MB of new buffers.
 *
 * A caller gets a buffer in a `BufferRef`, which counts references, and begins with one. When the last one is
 * released, the buffer returns to the pool. If one is never released, the garbage collector frees its buffer.
 *
 * The size of a buffer is a power of two from 4 to 64 KiB. Up to 16 MiB, there are four sizes for each
 * further doubling: few enough that requests of varying size find each other's buffers. A larger buffer has
 * exactly the requested size, and its memory is freed after use. No buffer is a slice of Node's shared pool,
 * because a small slice would keep that whole pool in memory.
 */

const CLASS_BYTES_MIN = 4 << 10
const DOUBLING_BYTES_MAX = 64 << 10
const CLASS_BYTES_MAX = 16 << 20
/** An unused buffer also serves requests that it exceeds by up to this factor. */
export const POOL_OVERSIZE_MAX = 1.5
/**
 * Time in milliseconds for which a buffer must be unused before `trim` frees it. It outlasts the pauses of a
 * bursty load, because V8 collects its whole heap several times while a pool fills up.
 */
const UNUSED_MS = 15_000

/** The right to use a pooled buffer, with a count of references. */
export interface BufferRef {
  readonly buffer: Buffer
  /** Adds a reference to the buffer. */
  retain(): void
  /** Removes a reference to the buffer. */
  release(): void
}

/**
 * The unused buffers of one size. The last one is reused first, because it may be in the processor's cache.
 */
interface FreeList {
  readonly buffers: Buffer[]
  /** Number of buffers at the start of the list that were not needed since the last trim. */
  unneeded: number
}

export class BufferPool {
  readonly #bytesMax: number
  readonly #free = new Map<number, FreeList>()
  #freeBytes = 0
  #trimmedAt = Number.NEGATIVE_INFINITY
  readonly counters = { made: 0, reused: 0 }

  /** Creates a pool that keeps at most `bytesMax` bytes of unused buffers. */
  constructor(bytesMax = 16 << 20) {
    this.#bytesMax = bytesMax
  }

  get freeBytes(): number {
    return this.#freeBytes
  }

  /** Returns a reference to a buffer of at least `bytes` bytes. The buffer may still contain old data. */
  acquire(bytes: number): PooledBufferRef {
    const size = classOf(bytes)
    const sizeMax = Math.min(Math.max(size, POOL_OVERSIZE_MAX * bytes), CLASS_BYTES_MAX)
    for (let fitting = size; fitting <= sizeMax; fitting = classOf(fitting + 1)) {
      const list = this.#free.get(fitting)
      if (!list?.buffers.length) continue
      this.counters.reused++
      return new PooledBufferRef(this, this.#takeLast(list))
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
    const list = this.#free.get(size)
    if (list) list.buffers.push(buffer)
    else this.#free.set(size, { buffers: [buffer], unneeded: 0 })
    this.#freeBytes += size
  }

  /** Frees the buffers that were not needed for some seconds. The owner calls this at regular intervals. */
  trim(nowMs: number): void {
    if (nowMs - this.#trimmedAt < UNUSED_MS) return
    this.#trimmedAt = nowMs
    for (const list of this.#free.values()) {
      for (const buffer of list.buffers.splice(0, list.unneeded)) {
        this.#freeBytes -= buffer.length
        freeNow(buffer)
      }
      list.unneeded = list.buffers.length
    }
  }

  #takeLast(list: FreeList): Buffer {
    const buffer = list.buffers.pop()!
    list.unneeded = Math.min(list.unneeded, list.buffers.length)
    this.#freeBytes -= buffer.length
    return buffer
  }

  /**
   * Returns whether the pool can keep another buffer of this size. If the pool is full, first drops buffers
   * of other sizes, because the size that was used last is the most likely to be needed again.
   */
  #makeRoom(size: number): boolean {
    if (this.#freeBytes + size <= this.#bytesMax) return true
    if (size > this.#bytesMax) return false
    for (const [other, list] of this.#free) {
      while (other !== size && list.buffers.length > 0 && this.#freeBytes + size > this.#bytesMax)
        freeNow(this.#takeLast(list))
    }
    return this.#freeBytes + size <= this.#bytesMax
  }
}

export class PooledBufferRef implements BufferRef {
  readonly buffer: Buffer
  readonly #pool: BufferPool
  #references = 1

  constructor(pool: BufferPool, buffer: Buffer) {
    this.#pool = pool
    this.buffer = buffer
  }

  get isReleased(): boolean {
    return this.#references === 0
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

/** The size of the buffers that some users keep in memory. A shared buffer is counted once. */
export class BufferUsage {
  bytes = 0
  readonly #users = new Map<BufferRef, number>()

  /** Adds or removes one user of each buffer. */
  count(refs: readonly BufferRef[], change: 1 | -1): void {
    for (const ref of refs) {
      const before = this.#users.get(ref) ?? 0
      const after = before + change
      if (after === 0) this.#users.delete(ref)
      else this.#users.set(ref, after)
      if (before === 0 || after === 0) this.bytes += change * ref.buffer.length
    }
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

/** Copies parts to position `at` of `target`, one after another. Returns the position at which they end. */
export function joinInto(target: Uint8Array, parts: readonly Uint8Array[], at = 0): number {
  for (const part of parts) {
    target.set(part, at)
    at += part.length
  }
  return at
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
  if (bytes <= CLASS_BYTES_MIN) return CLASS_BYTES_MIN
  const power = 1 << (32 - Math.clz32(bytes - 1))
  const step = power <= DOUBLING_BYTES_MAX ? power : power / 8
  return Math.ceil(bytes / step) * step
}
