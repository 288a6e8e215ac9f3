/**
 * Keeps pages from becoming too empty. An underfull page is merged with a sibling if one page has room for
 * the cells of both. Otherwise cells are redistributed: some cells move from the sibling to the underfull
 * page, and the separator between the two pages is replaced.
 *
 * ```txt
 * merge:               [… m …]             [… …]
 *                       /   \       →        │
 *                   [a b]   [n]           [a b n]
 *
 * redistribute:        [… m …]             [… d …]
 *                       /   \       →       /   \
 *             [a b c d e]   [n]       [a b c]   [d e n]
 * ```
 *
 * A page stores the common prefix of its keys only once. Before cells move, the sizes of the new pages are
 * calculated with the prefix that all keys of both old pages have in common. A new page covers the same range
 * of keys, or a part of it. So the new page's own prefix is at least as long, and the page is never larger
 * than calculated.
 */
import { BtreePage } from './page.ts'
import { BTREE_HEADER_BYTES, type PageLimits, SLOT_BYTES, WORD_BYTES } from './page-layout.ts'
import type { PageFrame } from './page-pool.ts'
import { commonPrefix, insertSeparator, movedSeparator, separatorCell, shortestSeparator } from './split.ts'
import type { Btree } from './tree.ts'

/** Two adjacent pages with the same parent. */
interface Siblings {
  /** Depth of both pages in the tree; 0 is the root. */
  depth: number
  /** Index of the left page among the children of the parent. */
  index: number
  left: PageFrame
  right: PageFrame
  /**
   * Separator before the left page, and separator after the right page; undefined at the edge of the tree.
   */
  low: Buffer | undefined
  high: Buffer | undefined
  /** Common prefix of all keys in both pages. */
  prefix: Buffer
}

export function isUnderfull(page: BtreePage, limits: PageLimits): boolean {
  return page.unprefixedBytes < limits.unprefixedBytesMin
}

/** Merges or refills the underfull pages on the path to a key, from the leaf up to the root. */
export function rebalancePages(tree: Btree, key: Buffer, start: number, end: number): void {
  do tree.path.descend(tree.root, key, start, end)
  while (shrinkRoot(tree) || rebalanceOnce(tree))
}

function rebalanceOnce(tree: Btree): boolean {
  const { path, limits } = tree
  for (let depth = path.depth; depth > 0; depth--) {
    // An only child has no sibling with which it could be merged. But its parent is then underfull as well.
    // After the parent has been merged, the child has a sibling.
    if (!isUnderfull(path.pages[depth]!, limits) || path.pages[depth - 1]!.count < 2) continue
    mergeOrRedistribute(tree, depth)
    return true
  }
  return false
}

/**
 * If the root is an inner node with a single child, makes this child the new root. Returns true if it has
 * done so.
 */
function shrinkRoot(tree: Btree): boolean {
  const root = tree.path.pages[0]!
  if (root.isLeaf || root.count > 1) return false
  tree.root = root.child(0)
  tree.free(root)
  return true
}

function mergeOrRedistribute(tree: Btree, depth: number): void {
  const siblings = siblingsAt(tree, depth)
  const parent = tree.path.pages[depth - 1]!
  const bytes = BTREE_HEADER_BYTES + siblings.prefix.length + mergedBytes(siblings, parent)
  if (bytes <= tree.limits.pageBytes) merge(tree, siblings)
  else if (siblings.left.isLeaf) redistributeLeaves(tree, siblings)
  else redistributeInner(tree, siblings)
}

/**
 * Returns the page at this depth of the path, together with one sibling. This is the left sibling, or the
 * right one if the page is the first child of its parent.
 */
function siblingsAt({ path, pool, limits }: Btree, depth: number): Siblings {
  const parent = path.pages[depth - 1]!
  const index = Math.max(0, path.indexes[depth - 1]! - 1)
  const low = index > 0 ? parent.inlineKey(index) : path.lowFence(depth - 1)
  const high = index + 2 < parent.count ? parent.inlineKey(index + 2) : path.highFence(depth - 1)
  return {
    depth,
    index,
    left: pool.page(parent.child(index)),
    right: pool.page(parent.child(index + 1)),
    low,
    high,
    prefix: commonPrefix(low, high, limits),
  }
}

function mergedBytes({ left, right, index, prefix }: Siblings, parent: BtreePage): number {
  const cells = bytesWithPrefix(left, prefix.length) + bytesWithPrefix(right, prefix.length)
  if (left.isLeaf) return cells
  // The separator between the two pages moves down from the parent. It becomes the key of the right page's
  // first child.
  return cells + parent.spaceOf(index + 1, prefix.length) - WORD_BYTES - SLOT_BYTES
}

/**
 * Returns the number of bytes that the cells and slots of a page would take if the page's prefix had this
 * length.
 */
function bytesWithPrefix(page: BtreePage, prefixLength: number): number {
  const keys = page.isLeaf ? page.count : page.count - 1
  return page.usedBytes + keys * (page.prefixLength - prefixLength)
}

function merge(tree: Btree, siblings: Siblings): void {
  const { left, right, index, depth } = siblings
  const merged = new BtreePage(Buffer.alloc(tree.limits.pageBytes))
  merged.reset(left.level, siblings.prefix)
  if (left.isLeaf) {
    merged.append(left, 0, left.count)
    merged.append(right, 0, right.count)
  } else {
    merged.appendFirstChild(left.child(0))
    merged.append(left, 1, left.count)
    appendSeparator(merged, tree.path.pages[depth - 1]!, index + 1, right.child(0))
    merged.append(right, 1, right.count)
  }
  const parent = tree.edit(depth - 1)
  tree.editChild(parent, index, left).copyFrom(merged)
  // After a merge of leaves, the separator between them is no longer needed, so its overflow pages are freed.
  // After a merge of inner nodes, the separator is in the merged page, and keeps its overflow pages.
  if (left.isLeaf) tree.freeOverflow(parent, index + 1)
  parent.remove(index + 1)
  tree.free(right)
}

/** Moves entries from the fuller leaf to the emptier one, until the emptier one is half full. */
function redistributeLeaves(tree: Btree, siblings: Siblings): void {
  const { left, right, low, high, prefix, index, depth } = siblings
  const { limits, readOverflow } = tree
  const target = (limits.pageBytes - BTREE_HEADER_BYTES) / 2
  const isLeftEmptier = left.unprefixedBytes < right.unprefixedBytes
  const donor = isLeftEmptier ? right : left
  let bytes = bytesWithPrefix(isLeftEmptier ? left : right, prefix.length)
  // Index in `donor`, the fuller leaf. The entries of `donor` before this index will be in the left-hand
  // leaf, and the others in the right-hand leaf.
  let at = isLeftEmptier ? 0 : left.count
  while (bytes < target && (isLeftEmptier ? at < right.count - 1 : at > 1)) {
    bytes += donor.spaceOf(isLeftEmptier ? at++ : --at, prefix.length)
  }
  const separator = shortestSeparator(donor.key(at - 1, readOverflow), donor.key(at, readOverflow))
  const newLeft = new BtreePage(Buffer.alloc(limits.pageBytes))
  const newRight = new BtreePage(Buffer.alloc(limits.pageBytes))
  newLeft.reset(0, commonPrefix(low, separator, limits))
  newRight.reset(0, commonPrefix(separator, high, limits))
  newLeft.append(left, 0, isLeftEmptier ? left.count : at)
  if (isLeftEmptier) newLeft.append(right, 0, at)
  else newRight.append(left, at, left.count)
  newRight.append(right, isLeftEmptier ? at : 0, right.count)
  const rightNumber = replaceBoth(tree, siblings, newLeft, newRight)
  const parent = tree.path.pages[depth - 1]!
  tree.freeOverflow(parent, index + 1)
  parent.remove(index + 1)
  insertSeparator(tree, depth - 1, index + 1, separatorCell(tree, separator, rightNumber))
}

/**
 * Moves children from the fuller inner node to the emptier one, until the emptier one is half full. The
 * separator between the two nodes moves down from the parent, to a place between the children. The separator
 * at the new boundary moves up to the parent.
 */
function redistributeInner(tree: Btree, siblings: Siblings): void {
  const { left, right, low, high, prefix, index, depth } = siblings
  const { limits } = tree
  const parent = tree.path.pages[depth - 1]!
  const target = (limits.pageBytes - BTREE_HEADER_BYTES) / 2
  const isLeftEmptier = left.unprefixedBytes < right.unprefixedBytes
  const donor = isLeftEmptier ? right : left
  const receiver = isLeftEmptier ? left : right
  let bytes = bytesWithPrefix(receiver, prefix.length) + parent.spaceOf(index + 1, prefix.length)
  // Index in `donor`, the fuller node. The separator at this index moves up to the parent.
  let at = isLeftEmptier ? 1 : left.count - 1
  while (bytes < target && (isLeftEmptier ? at < right.count - 2 : at > 1)) {
    bytes += donor.spaceOf(isLeftEmptier ? at++ : at--, prefix.length)
  }
  const boundary = donor.inlineKey(at)
  const newLeft = new BtreePage(Buffer.alloc(limits.pageBytes))
  const newRight = new BtreePage(Buffer.alloc(limits.pageBytes))
  newLeft.reset(left.level, commonPrefix(low, boundary, limits))
  newRight.reset(left.level, commonPrefix(boundary, high, limits))
  newLeft.appendFirstChild(left.child(0))
  newRight.appendFirstChild(donor.child(at))
  if (isLeftEmptier) {
    newLeft.append(left, 1, left.count)
    appendSeparator(newLeft, parent, index + 1, right.child(0))
    newLeft.append(right, 1, at)
    newRight.append(right, at + 1, right.count)
  } else {
    newLeft.append(left, 1, at)
    newRight.append(left, at + 1, left.count)
    appendSeparator(newRight, parent, index + 1, right.child(0))
    newRight.append(right, 1, right.count)
  }
  const separator = movedSeparator(tree, donor, at, 0)
  separator.word = replaceBoth(tree, siblings, newLeft, newRight)
  tree.path.pages[depth - 1]!.remove(index + 1)
  insertSeparator(tree, depth - 1, index + 1, separator)
}

/**
 * Copies a separator from the parent to the end of `page`. In `page`, the separator gets the child `child`.
 */
function appendSeparator(page: BtreePage, parent: BtreePage, index: number, child: number): void {
  page.append(parent, index, index + 1)
  page.setChild(page.count - 1, child)
}

/** Replaces the content of both siblings, and returns the page number of the right one. */
function replaceBoth(
  tree: Btree,
  { depth, index, left, right }: Siblings,
  newLeft: BtreePage,
  newRight: BtreePage,
): number {
  const parent = tree.edit(depth - 1)
  tree.editChild(parent, index, left).copyFrom(newLeft)
  const edited = tree.editChild(parent, index + 1, right)
  edited.copyFrom(newRight)
  return edited.number
}
