/**
 * Overflow pages store the content that does not fit into a cell: the rest of a long key, and the whole
 * value. The content takes as many adjacent pages as it needs.
 *
 * ```txt
 * ┌────────┬─────────────────┬───────┬────────┐
 * │ header │ rest of the key │ value │ unused │
 * └────────┴─────────────────┴───────┴────────┘
 * │ page n           │ page n + 1            │
 * ```
 *
 * `OverflowPages` keeps the content of such pages in memory. Content that is not on disk yet stays in memory
 * until it is written. Other content is cached, and the least recently used content is evicted first.
 */
import { crc32c } from '../../base/crc32c.ts'
import { CorruptionError } from '../../base/disk.ts'
import { writeUint64 } from '../int64.ts'
import { BTREE_HEADER_BYTES, LSN_AT, PAGE_NUMBER_AT, PageType, TYPE_AT } from './page-layout.ts'

/** Position of the content's length in the header. */
export const OVERFLOW_LENGTH_AT = 20

/**
 * Minimum number of entries that the cache keeps, even if they exceed its maximum size in bytes. The reason
 * is that one search may need the overflow pages of several long keys at the same time.
 */
const CACHED_MIN = 64
/**
 * If the cache takes more bytes than this, `CACHED_MIN` does not apply, and all entries except the newest one
 * may be evicted.
 */
const CACHED_BYTES_MAX = CACHED_MIN * 64 * 1024

/** Returns the number of pages that content of this length needs. */
export function overflowPageCount(contentBytes: number, pageBytes: number): number {
  return Math.ceil((BTREE_HEADER_BYTES + contentBytes) / pageBytes)
}

/** Returns the bytes to write to overflow pages: one header, followed by all parts. */
function encodeOverflow(page: number, lsn: number, parts: readonly Uint8Array[]): Buffer {
  let length = 0
  for (const part of parts) length += part.length
  const bytes = Buffer.allocUnsafeSlow(BTREE_HEADER_BYTES + length)
  bytes.fill(0, 0, BTREE_HEADER_BYTES)
  bytes.writeUInt32BE(page, PAGE_NUMBER_AT)
  writeUint64(bytes, lsn, LSN_AT)
  bytes[TYPE_AT] = PageType.OVERFLOW
  bytes.writeUInt32BE(length, OVERFLOW_LENGTH_AT)
  let at = BTREE_HEADER_BYTES
  for (const part of parts) {
    bytes.set(part, at)
    at += part.length
  }
  bytes.writeUInt32BE(crc32c(bytes, PAGE_NUMBER_AT, bytes.length), 0)
  return bytes
}

/** Verifies overflow pages that were read from the disk, and returns their content. */
export function decodeOverflow(
  bytes: Buffer,
  page: number,
  contentBytes: number,
  file: string,
  pageBytes: number,
): Buffer {
  const isIntact =
    bytes.length === BTREE_HEADER_BYTES + contentBytes &&
    crc32c(bytes, PAGE_NUMBER_AT, bytes.length) === bytes.readUInt32BE(0) &&
    bytes.readUInt32BE(PAGE_NUMBER_AT) === page &&
    bytes[TYPE_AT] === PageType.OVERFLOW &&
    bytes.readUInt32BE(OVERFLOW_LENGTH_AT) === contentBytes
  if (!isIntact)
    throw new CorruptionError(file, page * pageBytes, `the overflow pages starting at ${page} are corrupted`)
  return bytes.subarray(BTREE_HEADER_BYTES)
}

/** Overflow pages that are not on disk yet. */
export interface DirtyOverflow {
  page: number
  /** Header and content, as they will be written to the file. */
  bytes: Buffer
  lsn: number
}

/** The content of overflow pages in memory: content that is not on disk yet, and cached content. */
export class OverflowPages {
  readonly #cleanBytesMax: number
  /**
   * Content of overflow pages that is not on disk yet, by the number of the first page, in the order of the
   * batches.
   */
  readonly #dirty = new Map<number, DirtyOverflow>()
  /**
   * Content of overflow pages that is also on disk, by the number of the first page, least recently used
   * first.
   */
  readonly #clean = new Map<number, Buffer>()
  #cleanBytes = 0
  #dirtyBytes = 0

  constructor(cleanBytesMax: number) {
    this.#cleanBytesMax = cleanBytesMax
  }

  get bytes(): number {
    return this.#cleanBytes + this.#dirtyBytes
  }

  get dirtyBytes(): number {
    return this.#dirtyBytes
  }

  /** The overflow pages to write next; undefined if all are on disk. */
  get oldestDirty(): DirtyOverflow | undefined {
    return this.#dirty.values().next().value
  }

  /**
   * Returns the content of the overflow pages that begin with `page`, or undefined if it is not in memory.
   */
  find(page: number): Buffer | undefined {
    const dirty = this.#dirty.get(page)
    if (dirty) return dirty.bytes.subarray(BTREE_HEADER_BYTES)
    const content = this.#clean.get(page)
    if (content === undefined) return undefined
    this.#clean.delete(page)
    this.#clean.set(page, content)
    return content
  }

  /**
   * Adds the content of new overflow pages, which will be written to disk later. `page` is the number of the
   * first of these pages.
   */
  create(page: number, lsn: number, parts: readonly Uint8Array[]): void {
    const bytes = encodeOverflow(page, lsn, parts)
    this.#dirty.set(page, { page, bytes, lsn })
    this.#dirtyBytes += bytes.length
  }

  /** Adds the content of overflow pages that are already on disk. */
  addClean(page: number, content: Buffer): void {
    this.#removeClean(page)
    this.#clean.set(page, content)
    this.#cleanBytes += content.length
    for (const [oldest] of this.#clean) {
      const countMin = this.#cleanBytes > CACHED_BYTES_MAX ? 1 : CACHED_MIN
      if (this.#cleanBytes <= this.#cleanBytesMax || this.#clean.size <= countMin) return
      this.#removeClean(oldest)
    }
  }

  /** Marks content as written, unless the pages were freed and reused during the write. */
  markClean(written: DirtyOverflow): void {
    if (this.#dirty.get(written.page) !== written) return
    this.remove(written.page)
    this.addClean(written.page, written.bytes.subarray(BTREE_HEADER_BYTES))
  }

  remove(page: number): void {
    const dirty = this.#dirty.get(page)
    if (dirty) this.#dirtyBytes -= dirty.bytes.length
    this.#dirty.delete(page)
    this.#removeClean(page)
  }

  #removeClean(page: number): void {
    const content = this.#clean.get(page)
    if (content === undefined) return
    this.#cleanBytes -= content.length
    this.#clean.delete(page)
  }
}
