/**
 * The tail cache keeps the newest batches of all logs in memory. This file keeps the list of one log's
 * entries in this cache, oldest first. It also tracks which entries are not in the segments' files yet.
 *
 * Small appends are copied into the log's newest entry until that is full. One entry for each append would
 * need more memory than the records, and the garbage collector would have to move all of them.
 *
 * Invariants:
 * - Bytes that a reader or a write has received never change. An entry grows only after them.
 * - The entries are contiguous, and end with the last acknowledged append.
 * - The cache drops the oldest entry first, and only after this entry was written to its segment's file.
 */
import { invariant } from '../../../base/assert.ts'
import { type BufferRef, joinInto } from '../../../base/buffer-pool.ts'
import type { Flight } from '../../journal/flight.ts'
import type { TailCache, TailEntry } from '../tail-cache.ts'
import { SLAB_ENTRY_BYTES_MAX, type SlabAllocator } from './slab-allocator.ts'

/** A run: consecutive entries of one segment that are written to its file together. */
export interface WriteRun {
  segment: number
  position: number
  bytes: number
  parts: Buffer[]
  entries: TailEntry[]
  /** References that keep `parts` in memory during the write, even if the cache drops the entries. */
  refs: BufferRef[]
}

/** Maximum number of entries that one read returns. */
const ENTRIES_MAX = 1_024
/** Size up to which an entry of tiny appends grows. A read that begins within it looks at all its batches. */
const ENTRY_BYTES_MAX = 16 << 10
/** Number of larger appends for which an entry has room. */
const ENTRY_APPENDS = 16
/** Batches of this mean size stay in the memory of their requests. Smaller ones are copied side by side. */
const KEPT_BATCH_BYTES_MIN = 12 << 10

/** The entries of one log in the tail cache, which has the newest batches of all logs. */
export class LogTail {
  readonly #cache: TailCache
  readonly #slabs: SlabAllocator
  readonly #owner: TailEntry['owner']
  #entries: TailEntry[] = []
  #head = 0
  #bytes = 0
  #unwritten: TailEntry[] = []
  #unwrittenBytes = 0
  /** The newest entry, while it may grow. It begins at `#start` in its slab, and has `#room` bytes left. */
  #growing: TailEntry | undefined
  #start = 0
  #room = 0

  constructor({ cache, slabs }: { cache: TailCache; slabs: SlabAllocator }, owner: TailEntry['owner']) {
    this.#cache = cache
    this.#slabs = slabs
    this.#owner = owner
  }

  /** The oldest entry of this log that is still in the cache. */
  get first(): TailEntry | undefined {
    return this.#entries[this.#head]
  }

  get unwrittenBytes(): number {
    return this.#unwrittenBytes
  }

  /**
   * Adds the batches of a flight, and takes over its references. `isWritten` says whether the segment's file
   * has them.
   */
  add(flight: Flight, isWritten: boolean): void {
    if (isWorthKeeping(flight, this.#cache.keptRatioMax)) {
      this.#growing = undefined
      this.#add(flight, flight.parts, flight.refs, isWritten)
      return
    }
    this.#addCopy(flight, isWritten)
    flight.releaseBatches()
  }

  #addCopy(flight: Flight, isWritten: boolean): void {
    const entry = this.#growing
    const continues =
      entry?.place !== undefined && entry.segment === flight.segment && entry.written === isWritten
    if (continues && flight.bytes <= this.#room) {
      this.#grow(entry, flight)
      return
    }
    const size = entryBytesFor(flight.bytes, this.#entries.at(-1)?.bytes ?? 0)
    const { ref, start } = this.#slabs.allocate(size)
    joinInto(ref.buffer, flight.parts, start)
    this.#growing = this.#add(flight, [ref.buffer.subarray(start, start + flight.bytes)], [ref], isWritten)
    this.#start = start
    this.#room = size - flight.bytes
  }

  #grow(entry: TailEntry, flight: Flight): void {
    const { buffer } = entry.refs[0]!
    joinInto(buffer, flight.parts, this.#start + entry.bytes)
    entry.bytes += flight.bytes
    entry.endOffset = flight.endOffset
    entry.parts = [buffer.subarray(this.#start, this.#start + entry.bytes)]
    this.#room -= flight.bytes
    this.#bytes += flight.bytes
    if (!entry.written) this.#unwrittenBytes += flight.bytes
  }

  #add(flight: Flight, parts: readonly Buffer[], refs: readonly BufferRef[], written: boolean): TailEntry {
    const { segment, position, baseOffset, endOffset, bytes } = flight
    const owner = this.#owner
    const entry = {
      owner,
      segment,
      position,
      baseOffset,
      endOffset,
      bytes,
      parts,
      refs,
      written,
      place: undefined,
    }
    this.#entries.push(entry)
    this.#bytes += entry.bytes
    if (!entry.written) {
      if (this.#unwritten.push(entry) === 1) this.#cache.unwrittenLogs++
      this.#unwrittenBytes += entry.bytes
    }
    this.#cache.add(entry)
    return entry
  }

  /**
   * Returns entries, beginning with the one that contains `offset`. Returns undefined if `offset` is before
   * the oldest entry.
   */
  from(offset: number): readonly TailEntry[] | undefined {
    const { first } = this
    if (!first || offset < first.baseOffset) return undefined
    let low = this.#head
    let high = this.#entries.length - 1
    while (low < high) {
      const middle = (low + high + 1) >>> 1
      if (this.#entries[middle]!.baseOffset <= offset) low = middle
      else high = middle - 1
    }
    return this.#entries.slice(low, low + ENTRIES_MAX)
  }

  /** Removes the oldest entry from this list. Called after the cache has dropped the entry. */
  dropped(entry: TailEntry): void {
    invariant(this.first === entry, 'entries leave the cache oldest first')
    this.#entries[this.#head++] = undefined as never
    this.#bytes -= entry.bytes
    if (this.#head > 64 && this.#head * 2 > this.#entries.length) {
      this.#entries = this.#entries.slice(this.#head)
      this.#head = 0
    }
  }

  /**
   * Removes the oldest entries while all together have more than `bytesMax` bytes. Stops at the first entry
   * that is not in its segment's file yet.
   */
  limit(bytesMax: number): void {
    while (this.#bytes > bytesMax && this.first?.written) this.#removeFirst(this.first)
  }

  /**
   * Removes all entries that end at or below `offset`, from this list and from the cache. Stops at the first
   * entry that is not in its segment's file yet.
   */
  dropBelow(offset: number): void {
    while (this.first?.written && this.first.endOffset <= offset) this.#removeFirst(this.first)
  }

  #removeFirst(entry: TailEntry): void {
    this.#cache.remove(entry)
    this.dropped(entry)
  }

  /**
   * Returns a run: the oldest entries that are not in their segment's file yet, up to the first gap or the
   * end of the segment. Returns undefined if there are no such entries. After the write, the caller must pass
   * the run to `release`.
   */
  nextRun(): WriteRun | undefined {
    const first = this.#unwritten[0]
    if (!first) return undefined
    const run: WriteRun = {
      segment: first.segment,
      position: first.position,
      bytes: 0,
      parts: [],
      entries: [],
      refs: [],
    }
    for (const entry of this.#unwritten) {
      if (entry.segment !== run.segment || entry.position !== run.position + run.bytes) break
      if (entry === this.#growing) this.#growing = undefined // what it gained would count as written
      run.entries.push(entry)
      run.parts.push(...entry.parts)
      run.refs.push(...entry.refs)
      run.bytes += entry.bytes
    }
    for (const ref of run.refs) ref.retain()
    return run
  }

  /**
   * Releases the memory of a run (entries that are written together). Called after the write, even if it has
   * failed.
   */
  release(run: WriteRun): void {
    for (const ref of run.refs) ref.release()
  }

  /**
   * Marks entries as written to their segment's file. Called only if the write of the whole run (entries that
   * are written together) has succeeded.
   */
  wrote(run: WriteRun): void {
    for (const entry of run.entries) entry.written = true
    if (this.#unwritten[0] !== run.entries[0]) return // `clear` was called during the write
    this.#unwritten.splice(0, run.entries.length)
    if (this.#unwritten.length === 0) this.#cache.unwrittenLogs--
    this.#unwrittenBytes -= run.bytes
  }

  clear(): void {
    for (let i = this.#head; i < this.#entries.length; i++) this.#cache.remove(this.#entries[i]!)
    this.#entries = []
    this.#head = 0
    this.#bytes = 0
    if (this.#unwritten.length > 0) this.#cache.unwrittenLogs--
    this.#unwritten = []
    this.#unwrittenBytes = 0
  }
}

/** Returns the size of a new entry. It doubles from one to the next, so that a quiet log wastes little. */
function entryBytesFor(appendBytes: number, previousBytes: number): number {
  // The rest of an entry would often be too small for another such append.
  if (appendBytes > SLAB_ENTRY_BYTES_MAX / 4) return appendBytes
  const bytesMax = Math.min(Math.max(ENTRY_BYTES_MAX, ENTRY_APPENDS * appendBytes), SLAB_ENTRY_BYTES_MAX)
  return Math.max(appendBytes, Math.min(2 * previousBytes, bytesMax))
}

function isWorthKeeping({ parts, refs, bytes }: Flight, ratioMax: number): boolean {
  if (refs.length < parts.length || bytes < KEPT_BATCH_BYTES_MIN * parts.length) return false
  return refs.reduce((sum, ref) => sum + ref.buffer.length, 0) <= ratioMax * bytes
}
