/**
 * Splits a full page: its cells are divided between the page and a new right sibling.
 *
 * ```txt
 *        [… t …]                  [… m t …]       The separator `m` goes into the parent,
 *         /                        /   \          which may be full and split as well.
 *  [a c k n p] + m      →     [a c k]  [m n p]
 * ```
 *
 * If the root is split, a new root is created above it, and the tree becomes one level higher.
 */
import type { BtreeCell } from './cell.ts'
import type { BtreePage } from './page.ts'
import type { PageLimits } from './page-layout.ts'
import type { PageFrame } from './page-pool.ts'
import type { Btree } from './tree.ts'

/**
 * Splits the leaf at the end of the path, and inserts a cell into one of the two halves. `found` is the
 * number that `leaf.find` has returned for the cell's key.
 */
export function splitLeaf(tree: Btree, leaf: PageFrame, found: number, cell: BtreeCell): void {
  const { path, limits, overfull, readOverflow } = tree
  const { depth } = path
  const index = found >= 0 ? found : ~found
  overfull.rebuildFrom(leaf)
  if (found >= 0) overfull.remove(found)
  overfull.insert(index, cell)
  const at = splitPoint(tree, depth, index)
  const separator = shortestSeparator(overfull.key(at - 1, readOverflow), overfull.key(at, readOverflow))
  const [low, high] = [path.lowFence(depth), path.highFence(depth)]
  // All necessary pages are in memory, so no `PageMiss` can interrupt the changes that begin here.
  const left = tree.edit(depth)
  if (found >= 0) tree.freeOverflow(left, found)
  if (cell.hasOverflow)
    overfull.setOverflowPage(index, tree.pool.allocateOverflow(tree.lsn, [tree.pendingOverflow!]))
  const right = tree.pool.allocate(tree.lsn)
  left.reset(0, commonPrefix(low, separator, limits))
  left.append(overfull, 0, at)
  right.reset(0, commonPrefix(separator, high, limits))
  right.append(overfull, at, overfull.count)
  insertSeparator(tree, depth - 1, indexAfter(tree, depth), separatorCell(tree, separator, right.number))
}

/**
 * Inserts a separator with its child into the page at this depth of the path. If the page is full, it is
 * split. If `depth` is −1, the old root has been split, and a new root is created above it.
 */
export function insertSeparator(tree: Btree, depth: number, index: number, cell: BtreeCell): void {
  if (depth < 0) {
    growRoot(tree, cell)
    return
  }
  const page = tree.edit(depth)
  if (!page.insert(index, cell)) splitInner(tree, page, depth, index, cell)
}

/** Splits an inner node. The separator in the middle moves up to the parent, so neither half has it. */
function splitInner(tree: Btree, left: PageFrame, depth: number, index: number, cell: BtreeCell): void {
  const { path, limits, overfull } = tree
  overfull.rebuildFrom(left)
  overfull.insert(index, cell)
  const at = splitPoint(tree, depth, index)
  const middle = overfull.inlineKey(at)
  const [low, high] = [path.lowFence(depth), path.highFence(depth)]
  const right = tree.pool.allocate(tree.lsn)
  left.reset(overfull.level, commonPrefix(low, middle, limits))
  left.appendFirstChild(overfull.child(0))
  left.append(overfull, 1, at)
  right.reset(overfull.level, commonPrefix(middle, high, limits))
  right.appendFirstChild(overfull.child(at))
  right.append(overfull, at + 1, overfull.count)
  insertSeparator(tree, depth - 1, indexAfter(tree, depth), movedSeparator(tree, overfull, at, right.number))
}

function growRoot(tree: Btree, cell: BtreeCell): void {
  const root = tree.pool.allocate(tree.lsn)
  root.reset(tree.path.pages[0]!.level + 1, Buffer.alloc(0))
  root.appendFirstChild(tree.root)
  root.insert(1, cell)
  tree.root = root.number
}

/**
 * Returns the index in the parent at which a new right sibling of the page at this depth has to be inserted.
 */
function indexAfter({ path }: Btree, depth: number): number {
  return (path.indexes[depth - 1] ?? 0) + 1
}

/**
 * `overfull` contains the cells of the full page and the new cell, which has the index `inserted`. Returns
 * the index of the first cell that belongs in the right half. Usually both halves get about the same number
 * of bytes. But if keys are inserted in ascending order, nothing is ever added to the left half. So if the
 * new cell is the last one on its level, it moves to the right half alone, and the left half stays full.
 */
function splitPoint({ path, overfull }: Btree, depth: number, inserted: number): number {
  if (inserted === overfull.count - 1 && path.isLastAt(depth)) return inserted
  const half = overfull.usedBytes / 2
  let bytes = 0
  let at = 0
  for (;;) {
    const space = overfull.spaceOf(at)
    if (bytes + space / 2 > half && at > 0) break
    bytes += space
    at++
  }
  return Math.min(at, overfull.count - 1)
}

/** Returns a cell for a new separator. Allocates overflow pages if the separator is too long for a cell. */
export function separatorCell(tree: Btree, key: Buffer, child: number): BtreeCell {
  const { cell, limits } = tree
  const inline = limits.inlineKeyBytes
  cell.setSeparator(key, key.length, child)
  if (key.length > inline)
    cell.setOverflow(inline, tree.pool.allocateOverflow(tree.lsn, [key.subarray(inline)]))
  return cell
}

/** Returns a cell for a separator that moves to another page. The separator keeps its overflow pages. */
export function movedSeparator(tree: Btree, page: BtreePage, index: number, child: number): BtreeCell {
  const { cell } = tree
  const key = page.inlineKey(index)
  cell.setSeparator(key, page.keyBytes(index), child)
  if (page.hasOverflow(index)) cell.setOverflow(key.length, page.overflowPage(index))
  return cell
}

/** Returns the shortest key that is greater than `lower` and not greater than `upper`. */
export function shortestSeparator(lower: Buffer, upper: Buffer): Buffer {
  let common = 0
  while (common < lower.length && lower[common] === upper[common]) common++
  return upper.subarray(0, common + 1)
}

/** Returns the common prefix of all keys between two fences, cut to the maximum prefix length of a page. */
export function commonPrefix(low: Buffer | undefined, high: Buffer | undefined, limits: PageLimits): Buffer {
  if (low === undefined || high === undefined) return Buffer.alloc(0)
  const max = Math.min(low.length, high.length, limits.prefixBytesMax)
  let common = 0
  while (common < max && low[common] === high[common]) common++
  return low.subarray(0, common)
}
