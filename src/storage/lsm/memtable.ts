/**
 * A memtable: the newest entries of the tree, sorted in memory. A flush later writes them to a table.
 *
 * A batch is encoded only once, into a chunk of the arena. The log writes the batch from this chunk, and the
 * entries of the skip list point into the chunk. A memtable therefore keeps its chunks in memory as long as
 * it has entries.
 *
 * Invariants:
 * - A batch is added as a whole, and its entries have consecutive sequence numbers.
 * - A reader may use a memtable while entries are added, if it has retained the memtable. When the last user
 *   releases a memtable, it is emptied, and its memory is reused.
 */
import type { BufferRef } from '../../base/buffer-pool.ts'
import type { EncodedBatch } from './arena.ts'
import type { EmptyRanges } from './empty-ranges.ts'
import type { TombstoneFragments } from './merging-fragments.ts'
import { RangeTree } from './range-tree.ts'
import { type EntrySlice, SkipList, SkipListCursor } from './skip-list.ts'
import type { LsmReadPoint } from './snapshot-list.ts'
import { hashKey } from './table/bloom-filter.ts'
import { DELETE, DELETE_RANGE, PUT } from './table/cursor.ts'
import type { KeySpan } from './table/range-tombstones.ts'

/** Memory that a deleted range takes at most: two bounds and their nodes. */
const RANGE_BYTES = 240

export class Memtable {
  readonly entries = new SkipList()
  readonly #filter = new MemtableFilter()
  readonly #refs: BufferRef[] = []
  /** Reference count; the creator holds the first reference. */
  #users = 1
  #batchBytes = 0
  #ranges = RangeTree.EMPTY
  #rangeBytes = 0
  /** Sequence number of the oldest operation in this memtable. */
  #firstSequence = 0
  /**
   * Sequence number of the first entry of the write-ahead log after the batches of this memtable. When the
   * memtable is flushed, all earlier entries of the log are no longer needed.
   */
  walEnd: number
  /** Sequence number of the newest operation in this memtable. */
  lastSequence = 0
  /** Result of the last call of `find`: a node of the skip list, or 0 if no entry was found. */
  #found = 0

  constructor(walStart: number) {
    this.walEnd = walStart
  }

  /** Size of the encoded batches, the skip list and the deleted ranges in bytes. */
  get bytes(): number {
    return this.#batchBytes + this.entries.bytes + this.#rangeBytes
  }

  get memoryBytes(): number {
    return this.entries.words.byteLength + this.#filter.memoryBytes + this.#batchBytes + this.#rangeBytes
  }

  get batchBytes(): number {
    return this.#batchBytes
  }

  /** The deleted ranges as they are now. */
  get ranges(): RangeTree {
    return this.#ranges
  }

  /** Returns the deleted ranges that this memtable had at a moment. */
  rangesAt({ sequence, ranges }: LsmReadPoint): RangeTree {
    if (sequence >= this.lastSequence) return this.#ranges
    return sequence >= this.#firstSequence ? ranges : RangeTree.EMPTY
  }

  /**
   * Returns the parts of the deleted ranges that a reader can still see, as one run for each snapshot and one
   * for the present. A run has only deletes that the snapshot before it does not see.
   */
  fragmentsFor(snapshots: readonly LsmReadPoint[]): TombstoneFragments[] {
    const runs: TombstoneFragments[] = []
    let seen = 0
    for (const ranges of [...snapshots.map(moment => this.rangesAt(moment)), this.#ranges]) {
      if (ranges.newest > seen) runs.push(ranges.fragmentsAfter(seen))
      seen = ranges.newest
    }
    return runs
  }

  /** Returns true if a put that is newer than `sequence` has its key in a span. */
  hasPutAfter(sequence: number, { from, to }: KeySpan): boolean {
    if (this.lastSequence <= sequence) return false
    const entry = new SkipListCursor(this.entries)
    for (entry.seek(from); entry.isValid && entry.compareKey(to) < 0; entry.next())
      if (entry.kind === PUT && entry.sequence > sequence) return true
    return false
  }

  retain(): void {
    this.#users++
  }

  /**
   * Removes one reference. Returns true if it was the last one. The memtable is then empty, and can be
   * reused.
   */
  release(): boolean {
    if (--this.#users > 0) return false
    for (const ref of this.#refs.splice(0)) ref.release()
    this.entries.clear()
    this.#filter.clear()
    this.#batchBytes = 0
    this.#ranges = RangeTree.EMPTY
    this.#rangeBytes = 0
    this.lastSequence = 0
    this.#users = 1
    return true
  }

  /**
   * Adds the operations of an encoded batch, and returns the sequence number of the last one. Tells
   * `empty` about each put.
   *
   * Hot path: called for every write. To create no garbage, this method decodes varints without a
   * `VarintReader`, and uses the same object for all entries.
   */
  apply({ ref, start, end }: EncodedBatch, sequenceBefore: number, empty?: EmptyRanges): number {
    if (this.#batchBytes === 0) this.#firstSequence = sequenceBefore + 1
    const bytes = ref.buffer
    const entry: EntrySlice = {
      chunk: this.#addChunk(ref),
      kind: 0,
      keyStart: 0,
      keyEnd: 0,
      valueStart: 0,
      valueLength: 0,
    }
    let sequence = sequenceBefore
    let at = start
    while (at < end) {
      entry.kind = bytes[at++]!
      let length = 0
      let factor = 1
      for (; bytes[at]! >= 0x80; factor *= 128) length += (bytes[at++]! & 0x7f) * factor
      length += bytes[at++]! * factor
      entry.keyStart = at
      at += length
      entry.keyEnd = at
      length = 0
      factor = 1
      for (; bytes[at]! >= 0x80; factor *= 128) length += (bytes[at++]! & 0x7f) * factor
      length += bytes[at++]! * factor
      entry.valueStart = at
      entry.valueLength = length
      at += length
      sequence++
      if (entry.kind === DELETE_RANGE) this.#deleteRange(bytes, entry, sequence)
      else {
        this.entries.insert(entry, sequence)
        this.#filter.add(hashKey(bytes, entry.keyStart, entry.keyEnd))
        if (empty && entry.kind === PUT) empty.onPut(bytes, entry.keyStart, entry.keyEnd)
      }
    }
    this.#batchBytes += end - start
    this.lastSequence = sequence
    return sequence
  }

  /**
   * Searches the entries of a key for the newest one whose sequence number is at most `sequenceMax`. `hash`
   * is the hash of the key. Returns true if there is such an entry; `foundSequence` and `foundValue` then
   * describe it.
   */
  find(key: Buffer, hash: number, sequenceMax: number): boolean {
    if (!this.#filter.mayContain(hash)) return false
    this.#found = this.entries.find(key, sequenceMax)
    return this.#found !== 0
  }

  get foundSequence(): number {
    return this.entries.sequenceOf(this.#found)
  }

  /** Returns a copy of the value that `find` has found, or undefined if the entry is a delete. */
  foundValue(): Buffer | undefined {
    if (this.entries.kindOf(this.#found) === DELETE) return undefined
    return this.entries.copyValue(this.#found)
  }

  /**
   * Keeps the chunk of a batch in memory, and returns the index of the chunk. Consecutive batches usually
   * share a chunk.
   */
  #addChunk(ref: BufferRef): number {
    const { chunks } = this.entries
    if (this.#refs.at(-1) !== ref) {
      ref.retain()
      this.#refs.push(ref)
      chunks.push(ref.buffer)
    }
    return chunks.length - 1
  }

  /**
   * Adds a deleted range. The key of the entry is the start of the range, and its value is the end
   * (excluded).
   */
  #deleteRange(bytes: Buffer, { keyStart, keyEnd, valueStart, valueLength }: EntrySlice, sequence: number) {
    const from = { bytes, start: keyStart, end: keyEnd }
    const to = { bytes, start: valueStart, end: valueStart + valueLength }
    this.#ranges = this.#ranges.with(from, to, sequence)
    this.#rangeBytes += RANGE_BYTES
  }
}

const FILTER_WORD_BITS = 14

/**
 * A small Bloom filter. Most reads are for keys that are not in the memtable, and the filter spares them a
 * search in the skip list. A key sets two bits, both in the same word, so a lookup reads memory only once.
 */
class MemtableFilter {
  readonly #words = new Int32Array(1 << FILTER_WORD_BITS)

  get memoryBytes(): number {
    return this.#words.byteLength
  }

  clear(): void {
    this.#words.fill(0)
  }

  add(hash: number): void {
    this.#words[hash >>> (32 - FILTER_WORD_BITS)]! |= bitsOf(hash)
  }

  mayContain(hash: number): boolean {
    const bits = bitsOf(hash)
    return (this.#words[hash >>> (32 - FILTER_WORD_BITS)]! & bits) === bits
  }
}

function bitsOf(hash: number): number {
  return (1 << (hash & 31)) | (1 << ((hash >>> 5) & 31))
}
