/**
 * A cell that is about to be inserted into a page: a key with its value, or a separator with its child.
 *
 * Hot path: an insert allocates no memory. The tree reuses one `BtreeCell` for all inserts, and the cell
 * refers to keys and values as ranges of existing buffers.
 */
import { OVERFLOW_CELL_BYTES, WORD_BYTES } from './page-layout.ts'

export class BtreeCell {
  key: Uint8Array = Buffer.alloc(0)
  keyStart = 0
  keyEnd = 0
  /** Length of the value in bytes. For a separator, the page number of its child. */
  word = 0
  /** Buffer that contains the value; undefined for a separator, or if the value is in overflow pages. */
  value: Uint8Array | undefined
  valueStart = 0
  valueEnd = 0
  hasOverflow = false
  /** Number of key bytes that are stored in the page itself. Used only if the cell has overflow pages. */
  inlineKeyBytes = 0
  /** Page number of the first overflow page. */
  overflowPage = 0

  get keyBytes(): number {
    return this.keyEnd - this.keyStart
  }

  setEntry(
    key: Uint8Array,
    start: number,
    end: number,
    value: Uint8Array,
    valueStart: number,
    valueEnd: number,
  ): void {
    this.key = key
    this.keyStart = start
    this.keyEnd = end
    this.word = valueEnd - valueStart
    this.value = value
    this.valueStart = valueStart
    this.valueEnd = valueEnd
    this.hasOverflow = false
  }

  /**
   * Makes this cell a separator. `keyBytes` is the length of the whole key. If `key` contains only the
   * beginning of the whole key, the caller must call `setOverflow` next.
   */
  setSeparator(key: Uint8Array, keyBytes: number, child: number): void {
    this.key = key
    this.keyStart = 0
    this.keyEnd = keyBytes
    this.word = child
    this.value = undefined
    this.hasOverflow = false
  }

  /**
   * Stores only the first `inlineKeyBytes` bytes of the key in the page. The value and the rest of the key
   * are in overflow pages, which begin with `overflowPage`.
   */
  setOverflow(inlineKeyBytes: number, overflowPage: number): void {
    this.hasOverflow = true
    this.inlineKeyBytes = inlineKeyBytes
    this.overflowPage = overflowPage
  }

  /**
   * Returns the number of bytes that the cell takes in a page. The first `prefixLength` bytes of the key do
   * not count, because a page stores the common prefix of its keys only once, outside the cells.
   */
  bytesAfterPrefix(prefixLength: number): number {
    if (this.hasOverflow) return OVERFLOW_CELL_BYTES + this.inlineKeyBytes - prefixLength
    const value = this.value ? this.valueEnd - this.valueStart : 0
    return WORD_BYTES + this.keyEnd - this.keyStart - prefixLength + value
  }
}
