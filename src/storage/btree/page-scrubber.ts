/**
 * Removes the traces of deleted entries from a few adjacent leaves, and from the nodes above them:
 * - The bytes of a removed cell stay in its page until other cells need the room.
 * - A separator is the start of a key that existed when a leaf was split, and may have been deleted since.
 *
 * An erasure goes through the leaves in key order while batches are applied. These cannot carry a trace to a
 * page that it has passed, because splits and merges copy only live cells to zeroed pages.
 */
import { commonPrefixLength } from '../engine/key-order.ts'
import type { TreeChange } from './apply-queue.ts'
import { rebalancePages } from './merge.ts'
import type { BtreePage } from './page.ts'
import type { PageRef } from './page-pool.ts'
import { insertSeparator, separatorCell } from './split.ts'
import type { Btree } from './tree.ts'

/** Number of leaves that one scrubber visits. */
export const SCRUBBED_LEAVES = 16

export class PageScrubber {
  /** The key at which the next scrubber must continue. Undefined if no leaves are left. */
  next: Buffer | undefined
  /** The overflow pages of the visited cells. Their unused ends can have traces too. */
  readonly overflows: PageRef[] = []
  hasFoundTraces = false
  #leaves = 0
  /** A key below a node that may be underfull, because one of its separators has become shorter. */
  #unbalanced: Buffer | undefined

  /** Begins with the leaf that covers the key `from`. */
  constructor(from: Buffer) {
    this.next = from
  }

  /** Only reads. After a `PageMiss`, the next call continues where this one has stopped. */
  inspect(tree: Btree): void {
    this.#run(tree, false)
  }

  /** The tree handles the scrubbing like a batch without operations, which has an empty entry in the log. */
  asChange(sequence: number): TreeChange {
    return { sequence, apply: tree => this.#run(tree, true), pagesToPrefetch: () => [] }
  }

  #run(tree: Btree, mayChange: boolean): true {
    for (;;) {
      tree.pool.beginStep()
      if (this.#unbalanced) rebalancePages(tree, this.#unbalanced, 0, this.#unbalanced.length)
      this.#unbalanced = undefined
      if (!this.next || this.#leaves === SCRUBBED_LEAVES) return true
      this.next = this.#visit(tree, this.next, mayChange)
      this.#leaves++
    }
  }

  /** Handles the pages on the path to a key, and returns where the next leaf begins. */
  #visit(tree: Btree, from: Buffer, mayChange: boolean): Buffer | undefined {
    const { path } = tree
    const fences = findHighFence(tree, from)
    const isFenceStale = fences !== undefined && !fences.old.equals(fences.clean)
    const leaf = path.descend(tree.root, from, 0, from.length)
    const pages = path.pages.slice(0, path.depth + 1)
    this.hasFoundTraces ||= isFenceStale || pages.some(page => page.hasTraces)
    for (let index = 0; index < leaf.count; index++) this.#addOverflow(leaf, index)
    const above = path.depthOfHighFence(path.depth)
    const index = (path.indexes[above] ?? 0) + 1
    if (fences && !isFenceStale) this.#addOverflow(pages[above]!, index)
    if (!mayChange) return fences?.old
    // All necessary pages are in memory, so no `PageMiss` can interrupt the changes that begin here.
    if (isFenceStale) {
      const node = tree.edit(above)
      const child = node.child(index)
      tree.freeOverflow(node, index)
      node.remove(index)
      insertSeparator(tree, above, index, separatorCell(tree, fences.clean, child))
      this.#unbalanced = from
    }
    for (const depth of pages.keys()) if (path.pages[depth]!.hasTraces) tree.edit(depth).defragment()
    return fences?.clean
  }

  #addOverflow(page: BtreePage, index: number): void {
    if (page.hasOverflow(index))
      this.overflows.push({ page: page.overflowPage(index), overflowBytes: page.overflowBytes(index) })
  }
}

/** Returns the separator after the leaf that covers a key, and its replacement. The last leaf has none. */
function findHighFence(tree: Btree, key: Buffer): { old: Buffer; clean: Buffer } | undefined {
  const { path, limits, readOverflow } = tree
  const left = path.descend(tree.root, key, 0, key.length)
  const old = path.wholeHighFence(path.depth)
  if (!old) return undefined
  const right = path.descend(tree.root, old, 0, old.length)
  // The end of a long key shares its overflow pages with a value that may be huge.
  const keyAt = (page: BtreePage, index: number) =>
    old.length > limits.inlineKeyBytes ? page.key(index, readOverflow) : page.inlineKey(index)
  return { old, clean: cleanSeparator(keyAt(left, left.count - 1), old, keyAt(right, 0)) }
}

/**
 * Returns a separator that is made only of the keys on its two sides. It is not longer than the old one, so
 * it fits into the node. It keeps all bytes that the old one shares with either key, so the prefixes of the
 * pages on both sides remain valid.
 */
function cleanSeparator(lower: Buffer, old: Buffer, upper: Buffer): Buffer {
  const withLower = commonPrefixLength(old, lower)
  const withUpper = commonPrefixLength(old, upper)
  if (withUpper >= withLower) return upper.subarray(0, Math.min(withUpper + 1, old.length))
  return Buffer.concat([lower.subarray(0, withLower), Buffer.of((lower[withLower] ?? -1) + 1)])
}
