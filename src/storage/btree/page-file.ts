/**
 * Reads pages from the file of a tree, and checks them. Also writes pages, to which the caller has already
 * added a checksum.
 *
 * `docs/formats/btree-page.md` describes the file.
 */

import { crc32c } from '../../base/crc32c.ts'
import { CorruptionError, type File } from '../../base/disk.ts'
import { isAllZeros } from '../../base/zero-bytes.ts'
import type { PieceReader, ReadAround } from '../read-around.ts'
import { decodeOverflow } from './overflow-pages.ts'
import { BTREE_HEADER_BYTES, PAGE_BYTES_MAX, PAGE_NUMBER_AT, PageType, TYPE_AT } from './page-layout.ts'

/** Name of the file in the folder of the engine. */
export const TREE_FILE = 'tree.btree'

const ZERO_PAGE = Buffer.alloc(PAGE_BYTES_MAX)

/** The open file of a tree. */
export class PageFile {
  readonly #file: File
  readonly #pages: PieceReader | undefined
  readonly pageBytes: number
  readonly counters = { reads: 0, writes: 0, writtenBytes: 0 }

  constructor(file: File, pageBytes: number, around?: ReadAround) {
    this.#file = file
    this.#pages = around?.open(file)
    this.pageBytes = pageBytes
  }

  get path(): string {
    return this.#file.path
  }

  /** Reads a leaf or an inner node into `into`. Throws a `CorruptionError` if the page is damaged. */
  async readPage(page: number, into: Buffer): Promise<void> {
    this.counters.reads++
    const length = await (this.#pages ?? this.#file).read(page * this.pageBytes, into)
    checkPage(into, length, page, this.path)
  }

  /**
   * Reads a page synchronously. Returns false if the disk may have to be read, or if the page is damaged. The
   * caller then calls `readPage`, which rejects with the reason.
   */
  readPageNow(page: number, into: Buffer): boolean {
    const length = this.#pages?.readNow(page * this.pageBytes, into)
    if (length === undefined) return false
    this.counters.reads++
    return defectOf(into, length, page) === undefined
  }

  /**
   * Reads the content of the overflow pages that begin with `page`. Throws a `CorruptionError` if they are
   * damaged.
   */
  async readOverflow(page: number, contentBytes: number): Promise<Buffer> {
    this.counters.reads++
    const bytes = Buffer.allocUnsafeSlow(BTREE_HEADER_BYTES + contentBytes)
    const length = await this.#file.read(page * this.pageBytes, bytes)
    return decodeOverflow(bytes.subarray(0, length), page, contentBytes, this.path, this.pageBytes)
  }

  /** Fills the rest of the last page with zeros, so that nothing of its previous content remains. */
  write(page: number, bytes: Uint8Array): Promise<void> {
    const rest = bytes.length % this.pageBytes
    const parts = rest === 0 ? [bytes] : [bytes, ZERO_PAGE.subarray(rest, this.pageBytes)]
    return this.#write(page * this.pageBytes, parts)
  }

  /** Overwrites a range of bytes with zeros, unless it has only zeros. Never makes the file longer. */
  async zero(start: number, end: number): Promise<void> {
    const buffer = Buffer.allocUnsafe(end - start)
    const found = buffer.subarray(0, await this.#file.read(start, buffer))
    if (!isAllZeros(found)) await this.#write(start, [found.fill(0)])
  }

  async #write(position: number, parts: Uint8Array[]): Promise<void> {
    await this.#file.write(position, parts)
    this.counters.writes++
    for (const { length } of parts) this.counters.writtenBytes += length
  }

  sync(): Promise<void> {
    return this.#file.sync()
  }

  truncate(pages: number): Promise<void> {
    return this.#file.truncate(pages * this.pageBytes)
  }

  close(): Promise<void> {
    return this.#file.close()
  }
}

/** Adds the checksum to the page that is between `start` and `end` in a buffer. */
export function sealPage(bytes: Buffer, start: number, end: number): void {
  bytes.writeUInt32BE(crc32c(bytes, start + PAGE_NUMBER_AT, end), start)
}

/**
 * Throws a `CorruptionError` unless `bytes` is the complete, intact page with the number `page`. `length` is
 * the number of bytes that could be read.
 */
export function checkPage(bytes: Buffer, length: number, page: number, path: string): void {
  const reason = defectOf(bytes, length, page)
  if (reason) throw new CorruptionError(path, page * bytes.length, reason)
}

function defectOf(bytes: Buffer, length: number, page: number): string | undefined {
  if (length < bytes.length) return `page ${page} is truncated`
  if (crc32c(bytes, PAGE_NUMBER_AT, length) !== bytes.readUInt32BE(0))
    return `the checksum of page ${page} does not match`
  const number = bytes.readUInt32BE(PAGE_NUMBER_AT)
  if (number !== page) return `page ${number} is where page ${page} should be`
  const type = bytes[TYPE_AT]
  if (type !== PageType.LEAF && type !== PageType.INNER)
    return `page ${page} is neither a leaf nor an inner node`
  return undefined
}
