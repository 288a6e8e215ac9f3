/**
 * The path from the root to a leaf. It has all pages on the way and, for each inner node, the index of the
 * child that was followed.
 *
 * Pages have no links to their siblings. So a scan needs the path to find the next leaf. A split or merge
 * needs the path to find the parent and the fences of a page. The fences of a page are the separators to its
 * left and right. Every key in the page's subtree is at least the low fence, and less than the high fence. A
 * page at the left edge of the tree has no low fence, and a page at the right edge has no high fence.
 */
import type { ReadOverflow } from './page.ts'
import type { PageFrame, PagePool, PageRef } from './page-pool.ts'

export class TreePath {
  readonly #pool: PagePool
  readonly #readOverflow: ReadOverflow
  /** Pages of the path, from the root to the leaf. */
  readonly pages: PageFrame[] = []
  /** For each page except the leaf, the index of the child that is the next page of the path. */
  readonly indexes: number[] = []
  /** Index of the leaf in `pages`. Elements after the leaf are left over from an earlier path. */
  depth = 0

  constructor(pool: PagePool, readOverflow: ReadOverflow) {
    this.#pool = pool
    this.#readOverflow = readOverflow
  }

  /** Goes from the root to the leaf that covers a key, and returns this leaf. */
  descend(root: number, key: Uint8Array, start: number, end: number): PageFrame {
    let page = this.#pool.page(root)
    let depth = 0
    this.pages[0] = page
    while (!page.isLeaf) {
      const index = page.findChild(key, start, end, this.#readOverflow)
      this.indexes[depth++] = index
      page = this.#pool.page(page.child(index))
      this.pages[depth] = page
    }
    this.depth = depth
    return page
  }

  /** Goes from the root to the first or the last leaf, and returns this leaf. */
  descendToEnd(root: number, isLast: boolean): PageFrame {
    let page = this.#pool.page(root)
    let depth = 0
    this.pages[0] = page
    while (!page.isLeaf) {
      const index = isLast ? page.count - 1 : 0
      this.indexes[depth++] = index
      page = this.#pool.page(page.child(index))
      this.pages[depth] = page
    }
    this.depth = depth
    return page
  }

  /**
   * Moves to the next leaf (`by` is 1) or to the previous leaf (`by` is −1), and returns it. Returns
   * undefined if there is no such leaf. If a `PageMiss` is thrown, the path is unchanged.
   */
  step(by: 1 | -1): PageFrame | undefined {
    let depth = this.depth - 1
    while (depth >= 0) {
      const index = this.indexes[depth]! + by
      if (index >= 0 && index < this.pages[depth]!.count) break
      depth--
    }
    if (depth < 0) return undefined
    const pages = [this.pages[depth]!]
    for (let index = this.indexes[depth]! + by; !pages.at(-1)!.isLeaf;) {
      const page = this.#pool.page(pages.at(-1)!.child(index))
      pages.push(page)
      index = by === 1 ? 0 : page.count - 1
    }
    this.indexes[depth]! += by
    for (const [i, page] of pages.entries()) {
      this.pages[depth + i] = page
      if (i > 0 && !page.isLeaf) this.indexes[depth + i] = by === 1 ? 0 : page.count - 1
    }
    return pages.at(-1)
  }

  /**
   * Examines up to `max` leaves that have the same parent as the current leaf, and that come after it (`by`
   * is 1) or before it (`by` is −1). Returns those that are not in memory.
   */
  missingSiblings(by: 1 | -1, max: number): readonly PageRef[] {
    const parent = this.pages[this.depth - 1]
    const missing: PageRef[] = []
    if (!parent) return missing
    const index = this.indexes[this.depth - 1]!
    for (
      let next = index + by;
      next >= 0 && next < parent.count && Math.abs(next - index) <= max;
      next += by
    ) {
      const page = parent.child(next)
      if (!this.#pool.find(page)) missing.push({ page, overflowBytes: 0 })
    }
    return missing
  }

  /** Returns true if the page at this depth is the last page of its level. */
  isLastAt(depth: number): boolean {
    for (let above = 0; above < depth; above++) {
      if (this.indexes[above] !== this.pages[above]!.count - 1) return false
    }
    return true
  }

  /**
   * Returns the low fence of the page at this depth, which is the separator to its left. Leaves out the bytes
   * that are in overflow pages. Returns undefined at the left edge of the tree.
   */
  lowFence(depth: number): Buffer | undefined {
    for (let above = depth - 1; above >= 0; above--) {
      const index = this.indexes[above]!
      if (index > 0) return this.pages[above]!.inlineKey(index)
    }
    return undefined
  }

  /**
   * Returns the high fence of the page at this depth, which is the separator to its right. Leaves out the
   * bytes that are in overflow pages. Returns undefined at the right edge of the tree.
   */
  highFence(depth: number): Buffer | undefined {
    const above = this.depthOfHighFence(depth)
    return above < 0 ? undefined : this.pages[above]!.inlineKey(this.indexes[above]! + 1)
  }

  /**
   * Returns the whole high fence of the page at this depth, including the bytes that are in overflow pages.
   * Returns undefined at the right edge of the tree.
   */
  wholeHighFence(depth: number): Buffer | undefined {
    const above = this.depthOfHighFence(depth)
    return above < 0 ? undefined : this.pages[above]!.key(this.indexes[above]! + 1, this.#readOverflow)
  }

  /** Returns the depth of the node that contains the high fence, or −1 at the right edge of the tree. */
  depthOfHighFence(depth: number): number {
    let above = depth - 1
    while (above >= 0 && this.indexes[above] === this.pages[above]!.count - 1) above--
    return above
  }
}
