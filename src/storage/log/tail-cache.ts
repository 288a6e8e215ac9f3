/**
 * Keeps the newest batches of all partitions in memory. Fetches at the end of a log read from this cache. One
 * size limit applies to all partitions together.
 *
 * Invariants:
 * - If the cache is full, it drops the oldest entry first, regardless of its partition.
 * - The limit applies to the whole buffers that entries use, even if the entries use only parts of them. A
 *   buffer that several entries share is counted once.
 * - Only entries whose bytes are in the segment's file are dropped. If the oldest entry is not written yet,
 *   the cache asks the entry's log to write it.
 */
import { type BufferRef, BufferUsage, POOL_OVERSIZE_MAX } from '../../base/buffer-pool.ts'
import { REQUEST_SLAB_BYTES, REQUEST_SLABS_MAX } from '../../base/received-bytes.ts'
import { DEFAULT_JOURNAL_BYTES } from '../journal/journal-size.ts'

/** An entry of the cache: consecutive batches of one log. */
export interface TailEntry {
  readonly owner: { requestWriteOut(): void; dropped(entry: TailEntry): void }
  readonly segment: number
  readonly position: number
  readonly baseOffset: number
  /** The newest entry of a log can grow at its end. */
  endOffset: number
  bytes: number
  /** Whole batches, in order. Empty after the entry was removed from the cache. */
  parts: readonly Buffer[]
  refs: readonly BufferRef[]
  /** True if the bytes are written to the segment's file. They may not be durable yet. */
  written: boolean
  /**
   * Index of the entry in the cache's list, or undefined if the entry is not in the cache. Only the cache
   * sets it.
   */
  place?: number | undefined
}

/**
 * Removed entries leave gaps in the cache's list. The cache closes the gaps if their number exceeds both this
 * value and the number of entries.
 */
const GAPS_MAX = 1_024
/**
 * A small cache gets more room for each log with unwritten entries, until it can hold a journal of the
 * default size. Otherwise, thousands of busy logs would each be written several times between two
 * checkpoints. The extra quarter is for the unused parts of buffers.
 */
const ALLOWANCE = { bytesPerLog: 64 << 10, factorMax: 4, totalBytesMax: 1.25 * DEFAULT_JOURNAL_BYTES }
/** Only a cache of up to this size shares the slabs of requests, so that half of them remain for others. */
const SHARING_BYTES_MAX = (REQUEST_SLABS_MAX * REQUEST_SLAB_BYTES) / 2
/** The default `batch.size` of Kafka's producer. */
const USUAL_BATCH_BYTES = 16 << 10
/** Lets a usual batch keep a slab, even the largest that the pool hands out. */
const SHARING_RATIO_MAX = (POOL_OVERSIZE_MAX * REQUEST_SLAB_BYTES) / USUAL_BATCH_BYTES

/** The newest batches of all partitions. */
export class TailCache {
  readonly #bytesMax: number
  /** All entries, oldest first. An entry that was removed leaves a gap. */
  #entries: (TailEntry | undefined)[] = []
  /** Index of the oldest entry in `#entries`. Before this index, the array has only gaps. */
  #head = 0
  #gaps = 0
  /** Number of logs with entries that are not written yet. The logs keep it up to date. */
  unwrittenLogs = 0
  readonly #buffers = new BufferUsage()

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** Size of all buffers that the entries use, in bytes. */
  get bytes(): number {
    return this.#buffers.bytes
  }

  /** True if the cache exceeds its limit, because it had to keep entries that were not written yet. */
  get isOverfull(): boolean {
    if (this.bytes <= this.#bytesMax) return false
    const { bytesPerLog, factorMax, totalBytesMax } = ALLOWANCE
    const allowed = this.#bytesMax + this.unwrittenLogs * bytesPerLog
    return this.bytes > Math.min(allowed, factorMax * this.#bytesMax, totalBytesMax)
  }

  /**
   * How many times their size new batches may keep of their requests' memory, instead of being copied. The
   * rest usually has the batches of other partitions. A cache that cannot evict must not hold it.
   */
  get keptRatioMax(): number {
    const mayShare = !this.isOverfull && Math.max(this.bytes, this.#bytesMax) <= SHARING_BYTES_MAX
    return mayShare ? SHARING_RATIO_MAX : 2
  }

  /** Length of the cache's list, including the gaps that removed entries have left. */
  get places(): number {
    return this.#entries.length
  }

  /**
   * Adds an entry. The cache takes over one reference to each of the entry's references. It releases this
   * reference when the entry is removed.
   */
  add(entry: TailEntry): void {
    this.#buffers.count(entry.refs, 1)
    entry.place = this.#entries.push(entry) - 1
    if (this.isOverfull) this.evict()
  }

  /**
   * Removes an entry although the cache is not full, because its log was closed, or its segment was removed
   * or replaced.
   */
  remove(entry: TailEntry): void {
    const { place } = entry
    if (place === undefined || this.#entries[place] !== entry) return
    this.#clear(place)
    this.#free(entry)
    this.#closeGaps()
  }

  /** Drops the oldest entries until the cache is within its limit, or until an entry is not written yet. */
  evict(): void {
    while (this.isOverfull && this.#head < this.#entries.length) {
      const entry = this.#entries[this.#head]
      if (entry && !entry.written) {
        entry.owner.requestWriteOut()
        break
      }
      if (entry) {
        this.#clear(this.#head)
        entry.owner.dropped(entry)
        this.#free(entry)
      }
      this.#head++
    }
    this.#closeGaps()
  }

  #clear(place: number): void {
    this.#entries[place]!.place = undefined
    this.#entries[place] = undefined
    this.#gaps++
  }

  #closeGaps(): void {
    if (this.#gaps <= GAPS_MAX || this.#gaps * 2 <= this.#entries.length) return
    this.#entries = this.#entries.filter(entry => entry !== undefined)
    for (const [place, entry] of this.#entries.entries()) entry!.place = place
    this.#head = 0
    this.#gaps = 0
  }

  #free(entry: TailEntry): void {
    this.#buffers.count(entry.refs, -1)
    for (const ref of entry.refs) ref.release()
    entry.parts = []
    entry.refs = []
  }
}
