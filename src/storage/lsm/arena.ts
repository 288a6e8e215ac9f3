/**
 * Allocates the memory for encoded batches. Batches are placed one after another in large buffers, called
 * chunks. The log writes a batch directly from its chunk, and the entries of a memtable point into the chunk,
 * so no bytes are copied. A chunk is reused when no batch and no memtable needs it any more.
 */
import { BufferPool, type BufferRef } from '../../base/buffer-pool.ts'
import { batchBytesMax, writeBatch } from '../engine/batch-codec.ts'
import type { EngineOperation } from '../engine.ts'

const CHUNK_BYTES_MAX = 1 << 20
/**
 * Two consecutive memtables may share a chunk, which then stays in memory until both memtables are released.
 * A chunk is therefore much smaller than a memtable.
 */
const CHUNKS_PER_MEMTABLE = 8

export interface EncodedBatch {
  /** Reference to the buffer that contains the encoded batch. The caller must release this reference. */
  ref: BufferRef
  start: number
  end: number
}

export class Arena {
  readonly #chunkBytes: number
  readonly #pool: BufferPool
  #chunk: BufferRef
  #at = 0

  constructor(memtableBytes: number) {
    this.#chunkBytes = Math.min(CHUNK_BYTES_MAX, Math.floor(memtableBytes / CHUNKS_PER_MEMTABLE))
    this.#pool = new BufferPool(memtableBytes)
    this.#chunk = this.#pool.acquire(this.#chunkBytes)
  }

  encode(batch: readonly EngineOperation[]): EncodedBatch {
    const { ref, start } = this.#room(batchBytesMax(batch))
    const end = writeBatch(batch, ref.buffer, start)
    if (ref === this.#chunk) this.#at = end
    return { ref, start, end }
  }

  /** Copies an encoded batch into the arena. */
  copy(bytes: Buffer): EncodedBatch {
    const { ref, start } = this.#room(bytes.length)
    bytes.copy(ref.buffer, start)
    const end = start + bytes.length
    if (ref === this.#chunk) this.#at = end
    return { ref, start, end }
  }

  #room(bytes: number): { ref: BufferRef; start: number } {
    if (this.#at + bytes > this.#chunk.buffer.length) {
      // A large batch that does not fit into the current chunk gets a chunk of its own. The current chunk
      // stays in use, because small batches may still fit into it.
      if (bytes > this.#chunkBytes / 4) return { ref: this.#pool.acquire(bytes), start: 0 }
      this.#chunk.release()
      this.#chunk = this.#pool.acquire(this.#chunkBytes)
      this.#at = 0
    }
    this.#chunk.retain()
    return { ref: this.#chunk, start: this.#at }
  }
}
