/**
 * The B+tree, which consists of all pages that can be reached from its root. This file finds keys in the
 * tree, and prepares its pages for changes.
 *
 * Pages are copied on write. A page that a snapshot or checkpoint may still need is never changed. Instead,
 * the page and all pages on the path from the root to it are copied to other places, and the copies are
 * changed:
 *
 * ```txt
 *       root              root    root'        A snapshot keeps `root`. A batch that changes leaf C
 *      /    \            /   \   /    \        creates C', B' and root', and the tree continues from
 *     A      B    →     A     B A      B'      root'. Both trees share the pages A and D.
 *           / \              / \      / \
 *          C   D            C   D    C'  D
 * ```
 *
 * Invariants:
 * - A page whose LSN is below `sharedBefore` is shared with a snapshot or checkpoint, and is not changed. Any
 *   other page belongs only to the current tree.
 * - If a page is not shared, the pages above it are not shared either.
 * - A step that throws a `PageMiss` has changed nothing, and is started again after the page has been loaded.
 *
 * `update.ts` puts and deletes entries, `split.ts` and `merge.ts` keep the tree balanced.
 * `docs/decisions/engines.md` has the reasons for copying.
 */
import { BtreeCell } from './cell.ts'
import type { Freelist } from './freelist.ts'
import { overflowPageCount } from './overflow-pages.ts'
import { BtreePage, type ReadOverflow } from './page.ts'
import type { PageLimits } from './page-layout.ts'
import { type PageFrame, PageMiss, type PagePool } from './page-pool.ts'
import { TreePath } from './tree-path.ts'

/** The current tree, and the state of the change that is being applied to it. */
export class Btree {
  readonly pool: PagePool
  readonly freelist: Freelist
  readonly limits: PageLimits
  /** Path to the leaf that is being changed. */
  readonly path: TreePath
  readonly readOverflow: ReadOverflow
  /** Page number of the root. */
  root: number
  /**
   * Sequence number of the batch that is being applied. It becomes the LSN (log sequence number) of each page
   * that the batch changes.
   */
  lsn = 0
  /** Pages whose LSN is below this number are shared with a snapshot or checkpoint. */
  sharedBefore = 0

  // The next three fields are reused for all changes, so that a put allocates no memory.
  /** The cell that is being inserted. */
  readonly cell = new BtreeCell()
  /**
   * The bytes of `cell` that will be stored in overflow pages. Until these pages are allocated, the cell
   * refers to page 0.
   */
  pendingOverflow: Buffer | undefined
  /** A page of twice the usual size. A split uses it for the cells of the full page and the new cell. */
  readonly overfull: BtreePage

  constructor(pool: PagePool, freelist: Freelist, limits: PageLimits, root: number) {
    this.pool = pool
    this.freelist = freelist
    this.limits = limits
    this.root = root
    this.readOverflow = (page, bytes) => (page === 0 ? this.pendingOverflow! : pool.readOverflow(page, bytes))
    this.path = new TreePath(pool, this.readOverflow)
    this.overfull = new BtreePage(Buffer.alloc(2 * limits.pageBytes))
  }

  /** Returns a copy of the value of a key, or undefined if the tree with this root does not have the key. */
  find(root: number, key: Buffer): Buffer | undefined {
    const { pool } = this
    let page = pool.page(root)
    while (!page.isLeaf) page = pool.page(page.child(page.findChild(key, 0, key.length, this.readOverflow)))
    const index = page.find(key, 0, key.length, this.readOverflow)
    return index < 0 ? undefined : this.valueAt(page, index)
  }

  /** Returns a copy of the value of a cell. */
  valueAt(page: PageFrame, index: number): Buffer {
    if (!page.hasOverflow(index)) return page.value(index)
    const overflow = this.readOverflow(page.overflowPage(index), page.overflowBytes(index))
    return Buffer.from(overflow.subarray(page.keyOverflowBytes(index)))
  }

  /**
   * Follows the path to a key, and returns the first page that is not in memory. Returns undefined if all
   * pages of the path are in memory, or if the path cannot be followed without loading overflow pages.
   */
  findMissingPage(key: Buffer, start: number, end: number): number | undefined {
    try {
      for (let number = this.root; ;) {
        const page = this.pool.find(number)
        if (!page) return number
        if (page.isLeaf) return undefined
        number = page.child(page.findChild(key, start, end, this.readOverflow))
      }
    } catch (miss) {
      // The search needs the overflow pages of a long separator, which are not in memory.
      if (miss instanceof PageMiss) return undefined
      throw miss
    }
  }

  /**
   * Returns the page at this depth of the path, so that the caller can change it. If the page is shared,
   * copies it and all shared pages above it first.
   */
  edit(depth: number): PageFrame {
    const { pages, indexes } = this.path
    const page = pages[depth]!
    if (page.lsn >= this.sharedBefore) return this.#markChanged(page)
    const root = this.#editable(pages[0]!)
    this.root = root.number
    pages[0] = root
    for (let each = 1; each <= depth; each++)
      pages[each] = this.editChild(pages[each - 1]!, indexes[each - 1]!, pages[each]!)
    return pages[depth]!
  }

  /**
   * Returns a child of `parent`, so that the caller can change it. If the child is shared, copies it first,
   * and makes `parent` point to the copy.
   */
  editChild(parent: PageFrame, index: number, child: PageFrame): PageFrame {
    const edited = this.#editable(child)
    parent.setChild(index, edited.number)
    return edited
  }

  #editable(page: PageFrame): PageFrame {
    if (page.lsn >= this.sharedBefore) return this.#markChanged(page)
    const copy = this.pool.allocate(this.lsn)
    copy.copyFrom(page)
    this.free(page)
    return copy
  }

  #markChanged(page: PageFrame): PageFrame {
    page.lsn = this.lsn
    this.pool.markDirty(page)
    return page
  }

  /**
   * Frees a page that is no longer part of the tree. If a snapshot or checkpoint shares the page, the page
   * becomes free when no snapshot or checkpoint needs it any more.
   */
  free(page: PageFrame): void {
    if (page.lsn >= this.sharedBefore) this.freelist.free(page.number)
    else this.freelist.freeLater(this.lsn, page.number)
  }

  /** Frees the overflow pages of a cell, if it has any. */
  freeOverflow(page: BtreePage, index: number): void {
    if (!page.hasOverflow(index)) return
    const count = overflowPageCount(page.overflowBytes(index), this.limits.pageBytes)
    this.freelist.freeLater(this.lsn, page.overflowPage(index), count)
  }
}
