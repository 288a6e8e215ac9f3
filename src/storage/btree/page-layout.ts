/**
 * The layout that all pages of the tree share: where the fields of the header are, how large the parts of a
 * cell are, and which limits follow from the size of a page.
 *
 * `docs/formats/btree-page.md` has the full tables.
 */

/**
 * Positions of the header fields that all pages have. The checksum is at position 0, and covers the rest of
 * the page.
 */
export const PAGE_NUMBER_AT = 4
export const LSN_AT = 8
export const TYPE_AT = 16

export const PageType = { LEAF: 1, INNER: 2, OVERFLOW: 3 } as const

export const BTREE_HEADER_BYTES = 32
export const SLOT_BYTES = 8
/** Size of a cell's first field, which is the length of the value or the page number of the child. */
export const WORD_BYTES = 4
/**
 * Number of bytes before the key in a cell that has overflow pages. These bytes are the cell's first field (4
 * bytes), the number of key bytes in the cell (2 bytes), and the number of the first overflow page (4 bytes).
 */
export const OVERFLOW_CELL_BYTES = 10

export const PAGE_BYTES_MIN = 512
/**
 * Maximum page size. A split uses a buffer of twice the page size, and positions in this buffer must fit into
 * 16 bits.
 */
export const PAGE_BYTES_MAX = 16_384

/** Limits that follow from the size of a page. */
export interface PageLimits {
  pageBytes: number
  /** Maximum size of a cell in a leaf. A larger cell gets overflow pages. */
  leafCellBytesMax: number
  /**
   * Number of key bytes that stay in the page if the cell has overflow pages. A separator gets overflow pages
   * if it has more bytes than this.
   */
  inlineKeyBytes: number
  prefixBytesMax: number
  /**
   * Number of bytes below which a page is underfull. The cells and slots are measured as if the page had no
   * prefix (`unprefixedBytes`). An underfull page is merged with a sibling, or gets cells from the sibling.
   */
  unprefixedBytesMin: number
}

/**
 * Returns the limits for a page size. Throws a `RangeError` if this page size is not allowed.
 *
 * The limits guarantee that both halves of a split page are at least a quarter full. A page is split at most
 * half a cell away from its middle, and a cell takes at most a quarter of a leaf. In an inner node, a cell
 * takes at most an eighth, because a split also moves one cell up to the parent.
 */
export function pageLimits(pageBytes: number): PageLimits {
  if (!(pageBytes >= PAGE_BYTES_MIN && pageBytes <= PAGE_BYTES_MAX && pageBytes % 512 === 0)) {
    throw new RangeError(
      `pageBytes is ${pageBytes}; choose a multiple of 512 from ${PAGE_BYTES_MIN} to ${PAGE_BYTES_MAX}`,
    )
  }
  const usable = pageBytes - BTREE_HEADER_BYTES
  const inlineKeyBytes = Math.floor(usable / 8) - SLOT_BYTES - OVERFLOW_CELL_BYTES
  return {
    pageBytes,
    leafCellBytesMax: Math.floor(usable / 4) - SLOT_BYTES,
    inlineKeyBytes,
    // A slot has a copy of the first four key bytes after the prefix. These four bytes must be in the page,
    // and not in overflow pages. So the prefix has to be at least four bytes shorter than the part of a key
    // that is always in the page.
    prefixBytesMax: inlineKeyBytes - 4,
    unprefixedBytesMin: Math.floor(usable / 4),
  }
}
