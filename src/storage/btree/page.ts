/**
 * A page of the tree, which is a leaf or an inner node. It is stored as bytes in a buffer.
 *
 * ```txt
 * ┌────────┬────────┬──────────────────────┬────────────┬──────────────────────┐
 * │ header │ prefix │ slot 0, slot 1, …  → │ free space │ ← cells, in no order │
 * └────────┴────────┴──────────────────────┴────────────┴──────────────────────┘
 * slot: position of its cell, length of the key after the prefix, first 4 bytes after the prefix (the head)
 * cell of a leaf: value length, key after the prefix, value
 * cell of an inner node: page number of the child, key after the prefix (the separator)
 * ```
 *
 * Invariants:
 * - Slots are in the order of their keys.
 * - All keys of a page begin with the page's prefix, which is stored only once.
 * - The first cell of an inner node has no key. Its child covers all keys below the first separator.
 * - A cell that would be too large keeps only the start of its key. The rest of the key, and the value, are
 *   in overflow pages.
 *
 * `docs/formats/btree-page.md` has the exact bytes. The code in this file never reads the disk, and never
 * looks up another page.
 *
 * Hot path: every read and write of the tree searches several pages. That is why a key is passed as a range
 * of a buffer (`key`, `start`, `end`), and fields are read at fixed positions instead of being decoded into
 * objects. The binary search first compares the heads in the slots, so it rarely has to read a cell.
 */

import { invariant } from '../../base/assert.ts'
import { isAllZeros } from '../../base/zero-bytes.ts'
import type { BtreeCell } from './cell.ts'
import {
  BTREE_HEADER_BYTES,
  LSN_AT,
  OVERFLOW_CELL_BYTES,
  PAGE_NUMBER_AT,
  PageType,
  SLOT_BYTES,
  TYPE_AT,
  WORD_BYTES,
} from './page-layout.ts'

/** Highest bit of a cell's first field. It is set if the cell has overflow pages. */
const OVERFLOW = 0x8000_0000
const HEAD_BYTES = 4
/** Up to this number of bytes, a loop copies faster than `Buffer.copy` does. */
const LOOP_BYTES_MAX = 24

const LEVEL_AT = 17
const COUNT_AT = 18
const CELLS_AT = 20
const DEAD_AT = 22
const PREFIX_AT = 24

/**
 * Returns the content of overflow pages, which is the rest of a key, followed by the value. Throws if the
 * content is not in memory.
 */
export type ReadOverflow = (page: number, bytes: number) => Buffer

/** A leaf or an inner node. */
export class BtreePage {
  /**
   * Buffer that contains this page, beginning at index `base`. Many pages share one buffer and one
   * `DataView`, so that lookups touch less memory.
   */
  readonly memory: Buffer
  readonly view: DataView
  readonly base: number
  readonly pageBytes: number

  constructor(memory: Buffer, view = viewOf(memory), base = 0, pageBytes = memory.length) {
    this.memory = memory
    this.view = view
    this.base = base
    this.pageBytes = pageBytes
  }

  /** The bytes of this page. The buffer `memory` may contain other pages as well. */
  get bytes(): Buffer {
    return this.memory.subarray(this.base, this.base + this.pageBytes)
  }

  /**
   * Removes all cells, and sets the level and the prefix. The page number and the LSN do not change. The rest
   * becomes zeros, because the memory may have held entries that were erased from the file since.
   */
  reset(level: number, prefix: Uint8Array): void {
    const { memory, view, base } = this
    memory.fill(0, base + TYPE_AT, base + this.pageBytes)
    memory[base + TYPE_AT] = level === 0 ? PageType.LEAF : PageType.INNER
    memory[base + LEVEL_AT] = level
    view.setUint16(base + CELLS_AT, this.pageBytes)
    view.setUint16(base + PREFIX_AT, prefix.length)
    memory.set(prefix, base + BTREE_HEADER_BYTES)
  }

  get number(): number {
    return this.view.getUint32(this.base + PAGE_NUMBER_AT)
  }

  set number(number: number) {
    this.view.setUint32(this.base + PAGE_NUMBER_AT, number)
  }

  /** Log sequence number (LSN): the sequence number of the last batch that changed this page. */
  get lsn(): number {
    return (
      this.view.getUint32(this.base + LSN_AT) * 0x1_0000_0000 + this.view.getUint32(this.base + LSN_AT + 4)
    )
  }

  set lsn(lsn: number) {
    this.view.setUint32(this.base + LSN_AT, Math.floor(lsn / 0x1_0000_0000))
    this.view.setUint32(this.base + LSN_AT + 4, lsn >>> 0)
  }

  get type(): number {
    return this.memory[this.base + TYPE_AT]!
  }

  get isLeaf(): boolean {
    return this.memory[this.base + TYPE_AT] === PageType.LEAF
  }

  /** Height above the leaves; 0 for a leaf. */
  get level(): number {
    return this.memory[this.base + LEVEL_AT]!
  }

  /** Number of cells. */
  get count(): number {
    return this.view.getUint16(this.base + COUNT_AT)
  }

  get prefixLength(): number {
    return this.view.getUint16(this.base + PREFIX_AT)
  }

  get prefix(): Uint8Array {
    const start = this.base + BTREE_HEADER_BYTES
    return this.memory.subarray(start, start + this.prefixLength)
  }

  /** Number of bytes that all cells and their slots take. */
  get usedBytes(): number {
    const { view, base } = this
    const cells = this.pageBytes - view.getUint16(base + CELLS_AT) - view.getUint16(base + DEAD_AT)
    return cells + view.getUint16(base + COUNT_AT) * SLOT_BYTES
  }

  /**
   * Number of bytes that the cells and slots would take if the page had no prefix. This number is used to
   * decide whether the page is underfull, because it does not change if a nearby split or merge makes the
   * prefix longer or shorter.
   */
  get unprefixedBytes(): number {
    return this.usedBytes + this.count * this.prefixLength
  }

  get freeBytes(): number {
    return this.pageBytes - BTREE_HEADER_BYTES - this.prefixLength - this.usedBytes
  }

  /** True if the free space may contain bytes of removed cells. */
  get hasTraces(): boolean {
    const { memory, view, base } = this
    const slotsEnd = BTREE_HEADER_BYTES + this.prefixLength + this.count * SLOT_BYTES
    const gap = memory.subarray(base + slotsEnd, base + view.getUint16(base + CELLS_AT))
    return view.getUint16(base + DEAD_AT) > 0 || !isAllZeros(gap)
  }

  /**
   * Searches a leaf for a key, and returns the index of its cell. If the leaf does not have the key, returns
   * `~index`, where `index` is the place at which the key would have to be inserted.
   */
  find(key: Uint8Array, start: number, end: number, readOverflow: ReadOverflow): number {
    const { view, base } = this
    const prefix = view.getUint16(base + PREFIX_AT)
    const slots = base + BTREE_HEADER_BYTES + prefix
    const from = start + prefix
    const head = headOf(key, from, end)
    let low = 0
    let high = view.getUint16(base + COUNT_AT)
    while (low < high) {
      const middle = (low + high) >>> 1
      const slot = slots + middle * SLOT_BYTES
      const other = view.getUint32(slot + 4)
      if (other < head) low = middle + 1
      else if (other > head) high = middle
      else {
        const order = this.#compareAfterHead(slot, key, from, end, readOverflow)
        if (order === 0) return middle
        if (order < 0) low = middle + 1
        else high = middle
      }
    }
    return ~low
  }

  /** Returns the index of the child whose subtree covers the key. This page must be an inner node. */
  findChild(key: Uint8Array, start: number, end: number, readOverflow: ReadOverflow): number {
    const { view, base } = this
    const prefix = view.getUint16(base + PREFIX_AT)
    const slots = base + BTREE_HEADER_BYTES + prefix
    const from = start + prefix
    const head = headOf(key, from, end)
    let low = 1
    let high = view.getUint16(base + COUNT_AT)
    while (low < high) {
      const middle = (low + high) >>> 1
      const slot = slots + middle * SLOT_BYTES
      const other = view.getUint32(slot + 4)
      if (other < head) low = middle + 1
      else if (other > head || this.#compareAfterHead(slot, key, from, end, readOverflow) > 0) high = middle
      else low = middle + 1
    }
    return low - 1
  }

  /**
   * Compares the key of a slot with another key that has the same prefix, and the same four bytes after the
   * prefix. Returns a negative number if the key of the slot is smaller, and 0 if the keys are equal.
   */
  #compareAfterHead(
    slot: number,
    key: Uint8Array,
    from: number,
    end: number,
    readOverflow: ReadOverflow,
  ): number {
    const { memory, view } = this
    const cell = this.base + view.getUint16(slot)
    const length = view.getUint16(slot + 2)
    const otherLength = end - from
    const hasOverflow = memory[cell]! >= 0x80
    const inline = hasOverflow ? view.getUint16(cell + WORD_BYTES) : length
    const at = cell + (hasOverflow ? OVERFLOW_CELL_BYTES : WORD_BYTES)
    const common = Math.min(inline, otherLength)
    for (let i = HEAD_BYTES; i < common; i++) {
      const order = memory[at + i]! - key[from + i]!
      if (order !== 0) return order
    }
    if (inline === length || otherLength <= inline) return length - otherLength
    const valueBytes = this.isLeaf ? view.getUint32(cell) - OVERFLOW : 0
    const overflow = readOverflow(view.getUint32(cell + 6), length - inline + valueBytes)
    return Buffer.compare(overflow.subarray(0, length - inline), key.subarray(from + inline, end))
  }

  hasOverflow(index: number): boolean {
    return this.memory[this.#cell(index)]! >= 0x80
  }

  /** Returns the number of a cell's first overflow page. The cell must have overflow pages. */
  overflowPage(index: number): number {
    return this.view.getUint32(this.#cell(index) + 6)
  }

  setOverflowPage(index: number, page: number): void {
    this.view.setUint32(this.#cell(index) + 6, page)
  }

  /**
   * Returns the number of bytes that a cell has in overflow pages: the rest of the key and the whole value.
   * The cell must have overflow pages.
   */
  overflowBytes(index: number): number {
    return this.keyOverflowBytes(index) + this.valueBytes(index)
  }

  /** Returns the number of bytes of a cell's key that are in overflow pages. */
  keyOverflowBytes(index: number): number {
    if (!this.hasOverflow(index)) return 0
    return this.#suffixBytes(index) - this.view.getUint16(this.#cell(index) + WORD_BYTES)
  }

  valueBytes(index: number): number {
    return this.isLeaf ? this.#word(index) : 0
  }

  child(index: number): number {
    return this.#word(index)
  }

  setChild(index: number, number: number): void {
    const cell = this.#cell(index)
    const flag = this.memory[cell]! >= 0x80 ? OVERFLOW : 0
    this.view.setUint32(cell, number + flag)
  }

  keyBytes(index: number): number {
    return this.prefixLength + this.#suffixBytes(index)
  }

  /** Returns a copy of the whole key, including the prefix and any bytes in overflow pages. */
  key(index: number, readOverflow: ReadOverflow): Buffer {
    const prefix = this.prefixLength
    const key = Buffer.allocUnsafe(this.keyBytes(index))
    key.set(this.prefix)
    this.memory.copy(key, prefix, this.#inlineAt(index), this.#inlineAt(index) + this.#inlineBytes(index))
    const rest = this.keyOverflowBytes(index)
    if (rest > 0) {
      const overflow = readOverflow(this.overflowPage(index), this.overflowBytes(index))
      key.set(overflow.subarray(0, rest), key.length - rest)
    }
    return key
  }

  /** Returns a copy of the key, including the prefix, but without bytes in overflow pages. */
  inlineKey(index: number): Buffer {
    const prefix = this.prefixLength
    const key = Buffer.allocUnsafe(prefix + this.#inlineBytes(index))
    key.set(this.prefix)
    this.memory.copy(key, prefix, this.#inlineAt(index), this.#inlineAt(index) + this.#inlineBytes(index))
    return key
  }

  /** Returns a copy of a cell's value. The cell must not have overflow pages. */
  value(index: number): Buffer {
    const length = this.#word(index)
    const value = Buffer.allocUnsafe(length)
    const at = this.#inlineAt(index) + this.#suffixBytes(index)
    const { memory } = this
    if (length <= LOOP_BYTES_MAX) for (let i = 0; i < length; i++) value[i] = memory[at + i]!
    else memory.copy(value, 0, at, at + length)
    return value
  }

  /**
   * Returns the number of bytes that a cell and its slot take, in this page or in a page with another prefix
   * length.
   */
  spaceOf(index: number, prefixLength = this.prefixLength): number {
    return this.#cellBytes(index) + SLOT_BYTES + this.prefixLength - prefixLength
  }

  /**
   * Inserts a cell at `index`, before the cell that is there now. Returns false if the page has no room for
   * it.
   */
  insert(index: number, cell: BtreeCell): boolean {
    const { view, base } = this
    const prefix = view.getUint16(base + PREFIX_AT)
    const bytes = cell.bytesAfterPrefix(prefix)
    const count = view.getUint16(base + COUNT_AT)
    if (view.getUint16(base + CELLS_AT) < BTREE_HEADER_BYTES + prefix + (count + 1) * SLOT_BYTES + bytes) {
      if (this.freeBytes < bytes + SLOT_BYTES) return false
      this.defragment()
    }
    const at = view.getUint16(base + CELLS_AT) - bytes
    view.setUint16(base + CELLS_AT, at)
    const slots = base + BTREE_HEADER_BYTES + prefix
    const slot = slots + index * SLOT_BYTES
    if (index < count) this.memory.copyWithin(slot + SLOT_BYTES, slot, slots + count * SLOT_BYTES)
    view.setUint16(base + COUNT_AT, count + 1)
    view.setUint16(slot, at)
    view.setUint16(slot + 2, cell.keyEnd - cell.keyStart - prefix)
    view.setUint32(slot + 4, headOf(cell.key, cell.keyStart + prefix, cell.keyEnd))
    this.#writeCell(base + at, cell, prefix)
    return true
  }

  #writeCell(at: number, cell: BtreeCell, prefix: number): void {
    const { memory, view } = this
    const { key, keyStart } = cell
    view.setUint32(at, cell.hasOverflow ? cell.word + OVERFLOW : cell.word)
    if (cell.hasOverflow) {
      view.setUint16(at + WORD_BYTES, cell.inlineKeyBytes - prefix)
      view.setUint32(at + 6, cell.overflowPage)
      copy(key, keyStart + prefix, keyStart + cell.inlineKeyBytes, memory, at + OVERFLOW_CELL_BYTES)
      return
    }
    const end = copy(key, keyStart + prefix, cell.keyEnd, memory, at + WORD_BYTES)
    if (cell.value) copy(cell.value, cell.valueStart, cell.valueEnd, memory, end)
  }

  /**
   * Replaces the value of a cell with another value of the same length. The cell must not have overflow
   * pages.
   */
  overwrite(index: number, value: Uint8Array, start: number, end: number): void {
    copy(value, start, end, this.memory, this.#inlineAt(index) + this.#suffixBytes(index))
  }

  /** Removes the cells `start` to `end` − 1. */
  remove(start: number, end = start + 1): void {
    const { view, base, count } = this
    let dead = view.getUint16(base + DEAD_AT)
    for (let index = start; index < end; index++) dead += this.#cellBytes(index)
    const slots = base + BTREE_HEADER_BYTES + this.prefixLength
    this.memory.copyWithin(slots + start * SLOT_BYTES, slots + end * SLOT_BYTES, slots + count * SLOT_BYTES)
    view.setUint16(base + DEAD_AT, dead)
    view.setUint16(base + COUNT_AT, count - (end - start))
    if (count === end - start) {
      view.setUint16(base + DEAD_AT, 0)
      view.setUint16(base + CELLS_AT, this.pageBytes)
    }
  }

  /**
   * Appends copies of the cells `start` to `end` − 1 of another page. The prefix of that page may have
   * another length. Returns false if the cells do not all fit.
   */
  append(source: BtreePage, start: number, end: number): boolean {
    const { memory, view, base } = this
    const prefix = this.prefixLength
    const shift = prefix - source.prefixLength
    // If the prefix of `source` is longer than the prefix of this page, the additional bytes become part of
    // the key in each copied cell.
    const extra = shift < 0 ? source.prefix.subarray(prefix) : undefined
    const slots = base + BTREE_HEADER_BYTES + prefix
    let at = base + view.getUint16(base + CELLS_AT)
    let count = this.count
    for (let index = start; index < end; index++) {
      const size = source.#cellBytes(index) - shift
      const slot = slots + count * SLOT_BYTES
      if (at - size < slot + SLOT_BYTES) return false
      at -= size
      const from = source.#cell(index)
      const header = source.#inlineAt(index) - from
      copy(source.memory, from, from + header, memory, at)
      if (header === OVERFLOW_CELL_BYTES)
        view.setUint16(at + WORD_BYTES, view.getUint16(at + WORD_BYTES) - shift)
      if (extra) memory.set(extra, at + header)
      const tail = from + header + Math.max(shift, 0)
      copy(source.memory, tail, from + source.#cellBytes(index), memory, at + header + (extra?.length ?? 0))
      const suffix = source.#suffixBytes(index) - shift
      view.setUint16(slot, at - base)
      view.setUint16(slot + 2, suffix)
      view.setUint32(slot + 4, headOf(memory, at + header, at + header + Math.min(suffix, HEAD_BYTES)))
      count++
      view.setUint16(base + CELLS_AT, at - base)
      view.setUint16(base + COUNT_AT, count)
    }
    return true
  }

  /** Adds the first child to an empty inner node. The cell of this child has no key. */
  appendFirstChild(number: number): void {
    invariant(this.count === 0, 'only the first child has no key')
    const { view, base } = this
    const slot = base + BTREE_HEADER_BYTES + this.prefixLength
    const at = this.pageBytes - WORD_BYTES
    view.setUint32(base + at, number)
    view.setUint16(slot, at)
    view.setUint16(slot + 2, 0)
    view.setUint32(slot + 4, 0)
    view.setUint16(base + CELLS_AT, at)
    view.setUint16(base + COUNT_AT, 1)
  }

  /** Copies everything except the page number and the LSN from another page of the same size. */
  copyFrom(source: BtreePage): void {
    source.memory.copy(
      this.memory,
      this.base + TYPE_AT,
      source.base + TYPE_AT,
      source.base + source.pageBytes,
    )
  }

  /**
   * Copies everything except the page number and the LSN from another page, which may have another size.
   * Copies cell by cell, and leaves no gaps between the cells.
   */
  rebuildFrom(source: BtreePage): void {
    this.reset(source.level, source.prefix)
    const start = source.isLeaf || source.count === 0 ? 0 : 1
    if (start === 1) this.appendFirstChild(source.child(0))
    invariant(this.append(source, start, source.count), 'cells that fitted into a page fit into its copy')
  }

  /** Returns the position of a cell in the page. */
  cellStart(index: number): number {
    return this.#cell(index) - this.base
  }

  cellEnd(index: number): number {
    return this.cellStart(index) + this.#cellBytes(index)
  }

  /** Moves the cells together, so that all free space is between slots and cells, and has only zeros. */
  defragment(): void {
    const source = new BtreePage(Buffer.from(this.bytes))
    this.rebuildFrom(source)
  }

  /** Returns the position of a cell in `memory`. */
  #cell(index: number): number {
    const { view, base } = this
    const slots = base + BTREE_HEADER_BYTES + view.getUint16(base + PREFIX_AT)
    return base + view.getUint16(slots + index * SLOT_BYTES)
  }

  #word(index: number): number {
    const word = this.view.getUint32(this.#cell(index))
    return word >= OVERFLOW ? word - OVERFLOW : word
  }

  /** Returns the number of key bytes after the prefix, including those in overflow pages. */
  #suffixBytes(index: number): number {
    const slots = this.base + BTREE_HEADER_BYTES + this.prefixLength
    return this.view.getUint16(slots + index * SLOT_BYTES + 2)
  }

  /** Returns the position in `memory` of the first key byte after the prefix. */
  #inlineAt(index: number): number {
    const cell = this.#cell(index)
    return cell + (this.memory[cell]! >= 0x80 ? OVERFLOW_CELL_BYTES : WORD_BYTES)
  }

  /** Returns the number of key bytes after the prefix, not including those in overflow pages. */
  #inlineBytes(index: number): number {
    const cell = this.#cell(index)
    return this.memory[cell]! >= 0x80 ? this.view.getUint16(cell + WORD_BYTES) : this.#suffixBytes(index)
  }

  #cellBytes(index: number): number {
    const { view } = this
    const cell = this.#cell(index)
    if (this.memory[cell]! >= 0x80) return OVERFLOW_CELL_BYTES + view.getUint16(cell + WORD_BYTES)
    const suffix = this.#suffixBytes(index)
    return WORD_BYTES + suffix + (this.isLeaf ? view.getUint32(cell) : 0)
  }
}

function viewOf(memory: Buffer): DataView {
  return new DataView(memory.buffer, memory.byteOffset, memory.length)
}

/**
 * Returns the four bytes of a key that begin at index `from`, as a number. Bytes after the end of the key
 * count as zeros.
 */
function headOf(key: Uint8Array, from: number, end: number): number {
  if (from + HEAD_BYTES <= end)
    return ((key[from]! << 24) | (key[from + 1]! << 16) | (key[from + 2]! << 8) | key[from + 3]!) >>> 0
  let head = 0
  for (let i = 0; i < HEAD_BYTES; i++) head = (head << 8) | (from + i < end ? key[from + i]! : 0)
  return head >>> 0
}

/** Copies bytes to index `at` of `target`, and returns the index after them. */
function copy(source: Uint8Array, start: number, end: number, target: Buffer, at: number): number {
  const length = end - start
  if (length <= LOOP_BYTES_MAX) for (let i = 0; i < length; i++) target[at + i] = source[start + i]!
  else (source as Buffer).copy(target, at, start, end)
  return at + length
}
