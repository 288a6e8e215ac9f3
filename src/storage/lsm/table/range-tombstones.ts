/**
 * The deleted ranges of a table, also called range tombstones. `docs/formats/table.md` has their encoding.
 *
 * Deleted ranges may overlap. A table therefore stores fragments, which are sorted and do not overlap, so
 * that a binary search can find a key. A fragment has the sequence number of the newest delete that covers
 * it, and those of older deletes that a snapshot needed when the table was written.
 *
 * Fragments stay encoded in memory. A table may have hundreds of thousands, and creating objects for them
 * would hold up the event loop when the table is opened.
 */
import { ownCopyOf } from '../../../base/buffer-pool.ts'
import { compareRanges } from '../../engine/key-order.ts'
import { VARINT_BYTES_MAX, VarintReader, writeVarint } from '../../varint.ts'

/** The keys from `from` (included) to `to` (excluded). */
export interface KeySpan {
  from: Buffer
  to: Buffer
}

export interface TombstoneFragment extends KeySpan {
  /** Sequence numbers of deletes that cover the fragment, newest first. */
  sequences: readonly number[]
}

/** The deleted ranges of a sorted run, as a reader uses them. Each call takes logarithmic time. */
export interface DeletedRanges {
  /**
   * Returns the sequence number of the newest delete that covers a key, or 0 if there is none. Ignores
   * deletes whose sequence number is greater than `sequenceMax`.
   */
  cover(key: Buffer, sequenceMax: number): number
  /** Returns the fragment that contains a key. A delete must cover the key. */
  spanAt(key: Buffer): KeySpan
}

/** A fragment has four positions: the start and the end of `from`, and the start and the end of `to`. */
const POSITIONS = 4

export class RangeTombstones implements DeletedRanges {
  readonly count: number
  readonly #reader: VarintReader
  readonly #positions: Uint32Array
  /** Result of the last call of `#firstAfter`. The next call tries it first. */
  #last = 0

  /** The bytes are not copied. */
  constructor(bytes: Buffer) {
    const reader = new VarintReader(bytes, 0)
    this.count = reader.next()
    const positions = new Uint32Array(this.count * POSITIONS)
    for (let i = 0; i < positions.length;) {
      for (let bound = 0; bound < 2; bound++) {
        const length = reader.next()
        positions[i++] = reader.at
        reader.at += length
        positions[i++] = reader.at
      }
      for (let left = reader.next(); left > 0; left--) reader.next()
    }
    this.#reader = reader
    this.#positions = positions
  }

  get isEmpty(): boolean {
    return this.count === 0
  }

  get memoryBytes(): number {
    return this.isEmpty ? 0 : this.#reader.bytes.length + this.#positions.byteLength
  }

  cover(key: Buffer, sequenceMax: number): number {
    const index = this.#firstAfter(key) - 1
    if (index < 0 || this.#compare(index * POSITIONS + 2, key) <= 0) return 0
    for (let left = this.#seekSequences(index); left > 0; left--) {
      const sequence = this.#reader.next()
      if (sequence <= sequenceMax) return sequence
    }
    return 0
  }

  spanAt(key: Buffer): KeySpan {
    return this.#fragment(this.#firstAfter(key) - 1)
  }

  /** Returns true if one fragment contains all keys from `from` (included) to `to` (excluded). */
  contains(from: Buffer, to: Buffer): boolean {
    const index = this.#firstAfter(from) - 1
    return index >= 0 && this.#compare(index * POSITIONS + 2, to) >= 0
  }

  /** Iterates over the fragments in order. Their keys are valid as long as the table is open. */
  *fragments(): Generator<TombstoneFragment, undefined> {
    for (let index = 0; index < this.count; index++) yield this.#fragment(index)
  }

  #fragment(index: number): TombstoneFragment {
    const sequences: number[] = []
    for (let left = this.#seekSequences(index); left > 0; left--) sequences.push(this.#reader.next())
    return { from: this.#key(index * POSITIONS), to: this.#key(index * POSITIONS + 2), sequences }
  }

  /** Moves the reader to the sequence numbers of a fragment, and returns how many there are. */
  #seekSequences(index: number): number {
    this.#reader.at = this.#positions[index * POSITIONS + 3]!
    return this.#reader.next()
  }

  #key(place: number): Buffer {
    return this.#reader.bytes.subarray(this.#positions[place], this.#positions[place + 1])
  }

  /** Compares the bound whose start is at index `place` of the positions with a key. */
  #compare(place: number, key: Buffer): number {
    const positions = this.#positions
    return compareRanges(this.#reader.bytes, positions[place]!, positions[place + 1]!, key, 0, key.length)
  }

  /**
   * Returns the index of the first fragment that begins after a key. Tries the index of the last lookup
   * first, because a scan looks up keys in order.
   */
  #firstAfter(key: Buffer): number {
    const last = this.#last
    if (last === 0 || !this.#beginsAfter(last - 1, key)) {
      if (this.#beginsAfter(last, key)) return last
      if (this.#beginsAfter(last + 1, key)) return ++this.#last
    }
    let low = 0
    let high = this.count
    while (low < high) {
      const middle = (low + high) >> 1
      if (this.#beginsAfter(middle, key)) high = middle
      else low = middle + 1
    }
    this.#last = low
    return low
  }

  #beginsAfter(index: number, key: Buffer): boolean {
    return index >= this.count || this.#compare(index * POSITIONS, key) > 0
  }
}

/** Encodes fragments, which must be added in order. Joins neighbours that have the same deletes. */
export class RangeTombstonesBuilder {
  #bytes = Buffer.allocUnsafeSlow(256)
  /** The first bytes are kept free for the number of fragments. */
  #at = VARINT_BYTES_MAX
  #count = 0
  #from: Buffer | undefined
  /** The last fragment. It is not yet encoded, because the next one may extend it. */
  #last: TombstoneFragment | undefined

  /** Size of the encoded fragments so far. */
  get bytes(): number {
    return this.#at - VARINT_BYTES_MAX
  }

  add(fragment: TombstoneFragment): void {
    const last = this.#last
    this.#from ??= fragment.from
    if (last && isContinuedBy(last, fragment)) this.#last = { ...last, to: fragment.to }
    else {
      if (last) this.#encode(last)
      this.#last = fragment
    }
  }

  /** Returns the encoded fragments, and the span from the first to the last if there are any. */
  finish(): { encoded: Buffer; span: KeySpan | undefined } {
    const last = this.#last
    if (last) this.#encode(last)
    const countBytes = writeVarint(this.#bytes, 0, this.#count)
    const start = VARINT_BYTES_MAX - countBytes
    this.#bytes.copyWithin(start, 0, countBytes)
    const span = last && { from: ownCopyOf(this.#from!), to: ownCopyOf(last.to) }
    return { encoded: this.#bytes.subarray(start, this.#at), span }
  }

  #encode({ from, to, sequences }: TombstoneFragment): void {
    const wanted = this.#at + from.length + to.length + (3 + sequences.length) * VARINT_BYTES_MAX
    if (wanted > this.#bytes.length) {
      const larger = Buffer.allocUnsafeSlow(wanted * 2)
      this.#bytes.copy(larger, 0, 0, this.#at)
      this.#bytes = larger
    }
    const bytes = this.#bytes
    let at = this.#at
    for (const key of [from, to]) {
      at = writeVarint(bytes, at, key.length)
      bytes.set(key, at)
      at += key.length
    }
    at = writeVarint(bytes, at, sequences.length)
    for (const sequence of sequences) at = writeVarint(bytes, at, sequence)
    this.#at = at
    this.#count++
  }
}

function isContinuedBy({ to, sequences }: TombstoneFragment, next: TombstoneFragment): boolean {
  return (
    sequences.length === next.sequences.length &&
    sequences.every((sequence, i) => sequence === next.sequences[i]) &&
    to.equals(next.from)
  )
}
