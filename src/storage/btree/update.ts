/**
 * Puts entries into leaves and deletes them.
 *
 * If a leaf is full, `put` splits it (`split.ts`). A delete, or a put with a smaller value, may leave the
 * leaf underfull. The caller then calls `rebalance` (`merge.ts`) in a separate step, because rebalancing
 * needs more pages, which may not be in memory.
 */
import type { BtreeCell } from './cell.ts'
import { isUnderfull } from './merge.ts'
import { SLOT_BYTES } from './page-layout.ts'
import { splitLeaf } from './split.ts'
import type { Btree } from './tree.ts'

/**
 * Inserts an entry, or replaces the value if the key already exists. Returns true if the leaf has become
 * underfull.
 *
 * Hot path: key and value are ranges of the batch's buffer, and are copied only once, into the page.
 */
export function putKey(
  tree: Btree,
  key: Buffer,
  start: number,
  end: number,
  value: Buffer,
  valueStart: number,
  valueEnd: number,
): boolean {
  const { path, cell } = tree
  const leaf = path.descend(tree.root, key, start, end)
  const found = leaf.find(key, start, end, tree.readOverflow)
  cell.setEntry(key, start, end, value, valueStart, valueEnd)
  if (cell.bytesAfterPrefix(0) > tree.limits.leafCellBytesMax) moveToOverflow(tree, cell)
  else if (found >= 0 && !leaf.hasOverflow(found) && leaf.valueBytes(found) === valueEnd - valueStart) {
    tree.edit(path.depth).overwrite(found, value, valueStart, valueEnd)
    return false
  }
  const space = cell.bytesAfterPrefix(leaf.prefixLength) + SLOT_BYTES
  if (leaf.freeBytes + (found >= 0 ? leaf.spaceOf(found) : 0) < space) {
    splitLeaf(tree, leaf, found, cell)
    return false
  }
  const edited = tree.edit(path.depth)
  if (found >= 0) {
    tree.freeOverflow(edited, found)
    edited.remove(found)
  }
  if (cell.hasOverflow) cell.overflowPage = tree.pool.allocateOverflow(tree.lsn, [tree.pendingOverflow!])
  edited.insert(found >= 0 ? found : ~found, cell)
  return found >= 0 && isUnderfull(edited, tree.limits)
}

/**
 * Moves the value and the end of a long key from the cell to `pendingOverflow`. Overflow pages for them are
 * allocated when the cell is inserted.
 */
function moveToOverflow(tree: Btree, cell: BtreeCell): void {
  const inline = Math.min(cell.keyBytes, tree.limits.inlineKeyBytes)
  const restOfKey = cell.key.subarray(cell.keyStart + inline, cell.keyEnd)
  const value = cell.value!.subarray(cell.valueStart, cell.valueEnd)
  tree.pendingOverflow = Buffer.concat([restOfKey, value])
  cell.value = undefined
  cell.setOverflow(inline, 0)
}

/** Deletes the entry of a key, if there is one. Returns true if the leaf has become underfull. */
export function deleteKey(tree: Btree, key: Buffer, start: number, end: number): boolean {
  const { path } = tree
  const leaf = path.descend(tree.root, key, start, end)
  const found = leaf.find(key, start, end, tree.readOverflow)
  if (found < 0) return false
  const edited = tree.edit(path.depth)
  tree.freeOverflow(edited, found)
  edited.remove(found)
  return isUnderfull(edited, tree.limits)
}

/**
 * Deletes the keys from `from` (included) to `to` (excluded), but only in the leaf that covers `from`.
 * Returns the key at which the rest of the range begins, or undefined if the range ends in this leaf. The
 * leaf may become underfull.
 */
export function deleteFromLeaf(tree: Btree, from: Buffer, to: Buffer): Buffer | undefined {
  const { path, readOverflow } = tree
  const leaf = path.descend(tree.root, from, 0, from.length)
  const next = path.wholeHighFence(path.depth)
  const hasMore = next !== undefined && Buffer.compare(next, to) < 0
  const indexFrom = (key: Buffer) => {
    const found = leaf.find(key, 0, key.length, readOverflow)
    return found < 0 ? ~found : found
  }
  const start = indexFrom(from)
  const end = hasMore || next?.equals(to) ? leaf.count : indexFrom(to)
  if (end > start) {
    const edited = tree.edit(path.depth)
    for (let index = start; index < end; index++) tree.freeOverflow(edited, index)
    edited.remove(start, end)
  }
  return hasMore ? next : undefined
}
