/**
 * Moves pages from the end of the file to free places nearer to its beginning, so that the file can be made
 * shorter. Each `PageMover` handles a few leaves, together with the inner nodes above them.
 *
 * The tree handles such a move like a batch without operations. The move has an empty entry in the log, and
 * therefore its own sequence number.
 */
import type { TreeChange } from './apply-queue.ts'
import type { Btree } from './tree.ts'

const LEAVES_MAX = 32

/** A change of the tree that moves a few leaves towards the beginning of the file. */
export class PageMover implements TreeChange {
  readonly sequence: number
  /**
   * The key from which another `PageMover` must continue after this one has finished. Undefined if no leaves
   * are left.
   */
  next: Buffer | undefined
  readonly #target: number
  #leaves = 0
  #hasStarted: boolean

  /**
   * Begins with the leaf that covers the key `from`, or with the first leaf if `from` is undefined. Moves a
   * leaf, together with all inner nodes above it, if the page number of the leaf or of one of these nodes is
   * at least `target`.
   */
  constructor(sequence: number, from: Buffer | undefined, target: number) {
    this.sequence = sequence
    this.next = from
    this.#hasStarted = from !== undefined
    this.#target = target
  }

  /** Never pauses to let other work run, because moving a few leaves takes little time. */
  apply(tree: Btree): boolean {
    // From now on, each page that this mover has not changed yet counts as shared with a snapshot. So when
    // such a page is edited, it is copied first, and the copy gets the free place that is nearest to the
    // beginning of the file.
    tree.sharedBefore = tree.lsn
    for (; this.#leaves < LEAVES_MAX && (!this.#hasStarted || this.next); this.#leaves++) {
      tree.pool.beginStep()
      this.next = this.#moveLeaf(tree, this.next)
      this.#hasStarted = true
    }
    return true
  }

  /**
   * Returns no pages to load in advance, because the next leaf is known only after the current one has been
   * moved.
   */
  pagesToPrefetch(): [] {
    return []
  }

  #moveLeaf(tree: Btree, from: Buffer | undefined): Buffer | undefined {
    const { path } = tree
    const leaf = from ? path.descend(tree.root, from, 0, from.length) : path.descendToEnd(tree.root, false)
    const next = path.wholeHighFence(path.depth)
    for (let index = 0; index < leaf.count; index++) {
      if (leaf.hasOverflow(index) && leaf.overflowPage(index) >= this.#target) this.#moveOverflow(tree, index)
    }
    if (path.pages.slice(0, path.depth + 1).some(page => page.number >= this.#target)) tree.edit(path.depth)
    return next
  }

  #moveOverflow(tree: Btree, index: number): void {
    const { path } = tree
    const leaf = path.pages[path.depth]!
    const content = tree.readOverflow(leaf.overflowPage(index), leaf.overflowBytes(index))
    const edited = tree.edit(path.depth)
    tree.freeOverflow(edited, index)
    edited.setOverflowPage(index, tree.pool.allocateOverflow(tree.lsn, [content]))
  }
}
