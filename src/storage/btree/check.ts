/**
 * Checks the file of a tree in the state of its last checkpoint, without changing the file.
 *
 * The tree must have these properties:
 * - The keys of a page are in ascending order, and between the fences of the page, which are the separators
 *   to its left and right. A search finds each key.
 * - All leaves are at the same depth.
 * - No page is underfull, except the root and the last page of each level.
 * - Checksums match, and the cells of a page do not overlap.
 * - Each page of the file is either free, or used exactly once.
 */
import { CorruptionError, type Disk, type File } from '../../base/disk.ts'
import { findingOf, type StorageFinding } from '../finding.ts'
import { PageSet } from './freelist.ts'
import { decodeMeta, META_PAGES, type MetaPage } from './meta-page.ts'
import { overflowPageCount } from './overflow-pages.ts'
import { BtreePage } from './page.ts'
import { PageFile } from './page-file.ts'
import {
  BTREE_HEADER_BYTES,
  PAGE_BYTES_MAX,
  PAGE_BYTES_MIN,
  type PageLimits,
  pageLimits,
  SLOT_BYTES,
} from './page-layout.ts'

/** Yields a finding for each damaged place in the file. */
export async function* checkTree(disk: Disk, path: string): AsyncGenerator<StorageFinding> {
  const file = await disk.open(path, { mode: 'read' })
  try {
    const check = new TreeCheck(file, await readMeta(file))
    yield* check.run()
  } catch (error) {
    yield findingOf(error, path)
  } finally {
    await file.close()
  }
}

/** Reads the meta page of the last checkpoint. */
export async function readMeta(file: File): Promise<MetaPage> {
  const head = Buffer.alloc(PAGE_BYTES_MAX + PAGE_BYTES_MIN)
  return decodeMeta(head.subarray(0, await file.read(0, head)), file.path)
}

/** The properties that a page must have because of its place in the tree. */
interface Expected {
  number: number
  /** Level of the page; undefined for the root, which can have any level. */
  level: number | undefined
  /**
   * Fences of the page: all its keys must be at least `low` and less than `high`. A fence is undefined at the
   * edge of the tree.
   */
  low: Buffer | undefined
  high: Buffer | undefined
  /** True if the page is the last one of its level. */
  isLast: boolean
}

class TreeCheck {
  readonly #file: PageFile
  readonly #meta: MetaPage
  readonly #limits: PageLimits
  readonly #used = new PageSet()
  readonly #findings: StorageFinding[] = []

  constructor(file: File, meta: MetaPage) {
    this.#file = new PageFile(file, meta.pageBytes)
    this.#meta = meta
    this.#limits = pageLimits(meta.pageBytes)
  }

  async *run(): AsyncGenerator<StorageFinding> {
    const { root, freelistPage, freelistBytes } = this.#meta
    this.#use(0, META_PAGES)
    await this.#checkPage({ number: root, level: undefined, low: undefined, high: undefined, isLast: true })
    yield* this.#findings.splice(0)
    let free = new PageSet()
    if (freelistPage > 0) {
      this.#use(freelistPage, overflowPageCount(freelistBytes, this.#meta.pageBytes))
      free = PageSet.decode(await this.#file.readOverflow(freelistPage, freelistBytes))
    }
    for (let page = 0; page < this.#meta.pageCount; page++) {
      if (free.has(page) && this.#used.has(page))
        this.#addDamage(page, 'it is in use, and also on the free list')
      if (!free.has(page) && !this.#used.has(page))
        this.#addDamage(page, 'it is neither in use nor on the free list')
    }
    yield* this.#findings
  }

  async #checkPage(expected: Expected): Promise<void> {
    const { number } = expected
    if (!this.#use(number, 1)) return
    const page = new BtreePage(Buffer.alloc(this.#meta.pageBytes))
    try {
      await this.#file.readPage(number, page.bytes)
    } catch (error) {
      this.#findings.push(findingOf(error))
      return
    }
    if (!this.#checkCells(page, number)) return
    this.#checkBalance(page, expected)
    const overflow = new Map<number, Buffer>()
    const keys = await this.#readKeys(page, overflow)
    if (keys) this.#checkKeys(page, keys, overflow, expected)
    if (keys && !page.isLeaf) await this.#checkChildren(page, keys, expected)
  }

  async #checkChildren(
    page: BtreePage,
    keys: readonly (Buffer | undefined)[],
    expected: Expected,
  ): Promise<void> {
    for (let index = 0; index < page.count; index++) {
      await this.#checkPage({
        number: page.child(index),
        level: page.level - 1,
        low: index > 0 ? keys[index] : expected.low,
        high: index + 1 < page.count ? keys[index + 1] : expected.high,
        isLast: expected.isLast && index === page.count - 1,
      })
    }
  }

  /**
   * Checks the level of a page, and whether the page is too empty. Also checks that the page has no changes
   * that are newer than the checkpoint.
   */
  #checkBalance(page: BtreePage, { number, level, isLast }: Expected): void {
    const isRoot = level === undefined
    const { unprefixedBytesMin } = this.#limits
    if (!isRoot && page.level !== level)
      this.#addDamage(number, `it has level ${page.level}, and its parent has level ${level + 1}`)
    if (page.isLeaf !== (page.level === 0))
      this.#addDamage(number, `its type is ${page.type}, but its level is ${page.level}`)
    if (page.lsn >= this.#meta.sequence)
      this.#addDamage(
        number,
        `it contains changes from batch ${page.lsn}, which is newer than the checkpoint`,
      )
    // The last page of a level may be nearly empty. If keys are inserted in ascending order, a split leaves
    // the left page full, and moves only the new cell to the right page.
    if (!isRoot && !isLast && page.unprefixedBytes < unprefixedBytesMin)
      this.#addDamage(number, `it is underfull, with ${page.unprefixedBytes} bytes of ${unprefixedBytesMin}`)
    if (isRoot && !page.isLeaf && page.count < 2) this.#addDamage(number, 'the root has only one child')
    if (!isRoot && page.count === 0) this.#addDamage(number, 'it is empty')
  }

  /**
   * Checks that all cells are inside the page and do not overlap, and that the header has the correct number
   * of used bytes. Returns false if this is not the case.
   */
  #checkCells(page: BtreePage, number: number): boolean {
    const cells = Array.from({ length: page.count }, (_, index) => ({
      start: page.cellStart(index),
      end: page.cellEnd(index),
    })).sort((a, b) => a.start - b.start)
    const slotBytes = page.count * SLOT_BYTES
    let at = BTREE_HEADER_BYTES + page.prefixLength + slotBytes
    let bytes = 0
    for (const { start, end } of cells) {
      if (start < at || end > page.pageBytes) {
        this.#addDamage(number, `the cell at ${start} overlaps with others, or exceeds the page`)
        return false
      }
      bytes += end - start
      at = end
    }
    if (bytes + slotBytes === page.usedBytes) return true
    this.#addDamage(number, `its cells have ${bytes} bytes, its header says ${page.usedBytes - slotBytes}`)
    return false
  }

  /**
   * Returns the keys of all cells, and adds the content of their overflow pages to `overflow`. The first key
   * of an inner node is undefined. Returns undefined if overflow pages cannot be read.
   */
  async #readKeys(
    page: BtreePage,
    overflow: Map<number, Buffer>,
  ): Promise<(Buffer | undefined)[] | undefined> {
    const keys: (Buffer | undefined)[] = []
    for (let index = 0; index < page.count; index++) {
      if (index === 0 && !page.isLeaf) {
        keys.push(undefined)
        continue
      }
      if (page.hasOverflow(index)) {
        const first = page.overflowPage(index)
        const bytes = page.overflowBytes(index)
        if (!this.#use(first, overflowPageCount(bytes, this.#meta.pageBytes))) return undefined
        try {
          overflow.set(first, await this.#file.readOverflow(first, bytes))
        } catch (error) {
          this.#findings.push(findingOf(error))
          return undefined
        }
      }
      keys.push(page.key(index, first => overflow.get(first)!))
    }
    return keys
  }

  #checkKeys(
    page: BtreePage,
    keys: readonly (Buffer | undefined)[],
    overflow: ReadonlyMap<number, Buffer>,
    { number, low, high }: Expected,
  ): void {
    let previous: Buffer | undefined
    for (const [index, key] of keys.entries()) {
      if (!key) continue
      const isAscending = !previous || Buffer.compare(previous, key) < 0
      const isInside = (!low || Buffer.compare(low, key) <= 0) && (!high || Buffer.compare(key, high) < 0)
      if (!isAscending) this.#addDamage(number, `key ${index} is not greater than the one before it`)
      if (!isInside) this.#addDamage(number, `key ${index} is outside the fences of the page`)
      const { length } = key
      const readOverflow = (first: number) => overflow.get(first)!
      const found = page.isLeaf
        ? page.find(key, 0, length, readOverflow)
        : page.findChild(key, 0, length, readOverflow)
      if (found !== index) this.#addDamage(number, `a search for key ${index} does not find it`)
      previous = key
    }
  }

  /**
   * Marks `count` pages as used, beginning with `page`. Returns false if one of them is already marked or is
   * outside the file.
   */
  #use(page: number, count: number): boolean {
    for (let each = page; each < page + count; each++) {
      if (each >= this.#meta.pageCount) {
        this.#addDamage(page, `the file has only ${this.#meta.pageCount} pages`)
        return false
      }
      if (this.#used.has(each)) {
        this.#addDamage(each, 'it is used twice')
        return false
      }
      this.#used.add(each)
    }
    return true
  }

  #addDamage(page: number, reason: string): void {
    const position = page * this.#meta.pageBytes
    const error = new CorruptionError(this.#file.path, position, `page ${page}: ${reason}`)
    this.#findings.push(findingOf(error))
  }
}
