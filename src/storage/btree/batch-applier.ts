/**
 * Applies a batch to the tree. The batch is encoded as in the write-ahead log (`../engine/batch-codec.ts`).
 *
 * Each operation has two steps. The first step changes the leaf, and the second rebalances the tree if
 * necessary. If a step needs a page that is not in memory, it throws a `PageMiss`. After the page has been
 * loaded, only this step is repeated.
 *
 * Hot path: operations are read directly from the encoded bytes, without creating a buffer for each key or
 * value.
 */
import { CorruptionError } from '../../base/disk.ts'
import { VarintReader } from '../varint.ts'
import type { TreeChange } from './apply-queue.ts'
import { rebalancePages } from './merge.ts'
import type { PageRef } from './page-pool.ts'
import type { Btree } from './tree.ts'
import { deleteFromLeaf, deleteKey, putKey } from './update.ts'

const PUT = 1
const DELETE = 2
const DELETE_RANGE = 3
/** Emptying a leaf and merging it with the next one takes as long as this many puts. */
const STEPS_PER_LEAF = 16

/** A batch that is being applied to the tree. */
export class BatchApplier implements TreeChange {
  readonly sequence: number
  readonly #bytes: Buffer
  readonly #reader: VarintReader
  /** Position of the current operation in the encoded batch. */
  #at = 0
  /** Position in the encoded batch of the first operation that `pagesToPrefetch` has not examined yet. */
  #prefetchedTo = 0
  /**
   * True if the current operation has already changed its leaf. If a `PageMiss` then interrupts the
   * operation, only the rebalancing of the tree is repeated.
   */
  #isLeafChanged = false
  #isUnderfull = false
  /** Key at which a range deletion continues after its first leaf. Otherwise undefined. */
  #rangeStart: Buffer | undefined
  #nextRangeStart: Buffer | undefined
  /** Start and end of the key or value that was read last, as positions in the encoded batch. */
  #partStart = 0
  #partEnd = 0

  constructor(sequence: number, bytes: Buffer) {
    this.sequence = sequence
    this.#bytes = bytes
    this.#reader = new VarintReader(bytes, 0)
  }

  get byteLength(): number {
    return this.#bytes.length
  }

  apply(tree: Btree, mayContinue: (steps?: number) => boolean): boolean {
    while (this.#at < this.#bytes.length) {
      if (!mayContinue(this.#rangeStart ? STEPS_PER_LEAF : 1)) return false
      tree.pool.beginStep()
      this.#applyStep(tree)
      this.#isLeafChanged = false
    }
    return true
  }

  /**
   * Examines the current operation and the next ones, at most `max` in total. For each of them, follows the
   * path to its key, and finds the first page on this path that is not in memory. Returns these pages. Later
   * calls do not examine the same operations again.
   */
  pagesToPrefetch(tree: Btree, max: number): readonly PageRef[] {
    const pages = new Set<number>()
    let at = Math.max(this.#at, this.#prefetchedTo)
    for (let left = max; left > 0 && at < this.#bytes.length; left--) {
      this.#readPart(at + 1)
      const page = tree.findMissingPage(this.#bytes, this.#partStart, this.#partEnd)
      if (page !== undefined) pages.add(page)
      this.#readPart(this.#partEnd)
      at = this.#partEnd
    }
    this.#prefetchedTo = at
    return Array.from(pages, page => ({ page, overflowBytes: 0 }))
  }

  /** Applies one operation, or the part of a range deletion that affects one leaf. */
  #applyStep(tree: Btree): void {
    const bytes = this.#bytes
    const kind = bytes[this.#at]
    this.#readPart(this.#at + 1)
    const [start, end] = [this.#partStart, this.#partEnd]
    this.#readPart(end)
    if (kind === DELETE_RANGE) {
      const to = bytes.subarray(this.#partStart, this.#partEnd)
      if (this.#deleteFromRange(tree, bytes.subarray(start, end), to)) return
    } else {
      if (!this.#isLeafChanged) {
        this.#isUnderfull = this.#changeLeaf(tree, kind, start, end)
        this.#isLeafChanged = true
      }
      if (this.#isUnderfull) rebalancePages(tree, bytes, start, end)
    }
    this.#at = this.#partEnd
  }

  #changeLeaf(tree: Btree, kind: number | undefined, start: number, end: number): boolean {
    const bytes = this.#bytes
    if (kind === PUT) return putKey(tree, bytes, start, end, bytes, this.#partStart, this.#partEnd)
    if (kind === DELETE) return deleteKey(tree, bytes, start, end)
    throw new CorruptionError(`batch ${this.sequence}`, this.#at, `there is no operation of kind ${kind}`)
  }

  /** Deletes the keys of a range from one leaf. Returns true if the range continues in the next leaf. */
  #deleteFromRange(tree: Btree, first: Buffer, to: Buffer): boolean {
    const from = this.#rangeStart ?? first
    if (Buffer.compare(from, to) >= 0) return false
    if (!this.#isLeafChanged) {
      this.#nextRangeStart = deleteFromLeaf(tree, from, to)
      this.#isLeafChanged = true
    }
    rebalancePages(tree, from, 0, from.length)
    this.#rangeStart = this.#nextRangeStart
    return this.#rangeStart !== undefined
  }

  #readPart(at: number): void {
    const reader = this.#reader
    reader.at = at
    const length = reader.next()
    this.#partStart = reader.at
    this.#partEnd = reader.at + length
    if (!(this.#partEnd <= this.#bytes.length))
      throw new CorruptionError(`batch ${this.sequence}`, at, 'an operation is truncated')
  }
}
