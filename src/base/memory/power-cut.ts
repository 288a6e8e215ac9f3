/**
 * Decides which unsynced operations survive a simulated power cut. There are two models:
 *
 * - `weak` (the default) allows everything that POSIX allows. Any subset of a file's unsynced operations may
 *   survive. A write may survive only partly, in whole sectors of 512 bytes. If a lost write has made the
 *   file longer, the file may keep its new size and contain zeros. Any subset of the name changes in a folder
 *   may survive.
 * - `strict` simulates a file system that writes in order. In each file and folder, the first unsynced
 *   operations survive and the later ones are lost. The last surviving write may be cut off at the end of a
 *   sector.
 */

import type { Random } from '../random.ts'
import type { FileOperation, FolderOperation, MemoryNode } from './memory-node.ts'
import { applyToFolder, FileNode, FolderNode } from './memory-node.ts'
import type { SparseBytes } from './sparse-bytes.ts'

const SECTOR_BYTES = 512

/** Options that determine what survives a power cut. */
export interface PowerCut {
  /**
   * Unsynced operations that survive: none, all, or a random choice. The default is `random` if the option
   * `random` is set, and otherwise `none`. With `{ bytes }`, the first writes survive, up to this total
   * number of bytes.
   */
  keep?: 'none' | 'all' | 'random' | { bytes: number }
  random?: Random
  /**
   * Whether writes can be torn. A torn write survives only partly, or only extends the file with zeros. The
   * default is true. This option has an effect only if `keep` is `random`.
   */
  tear?: boolean
  order?: 'weak' | 'strict'
}

type Write = Extract<FileOperation, { type: 'write' }>

/** Chooses the unsynced operations that survive a power cut, separately for each file and folder. */
interface Fate {
  file(into: SparseBytes, pending: readonly FileOperation[]): void
  folder(pending: readonly FolderOperation[]): FolderOperation[]
}

/** Returns a copy of a folder and everything in it, with the data that survives the power cut. */
export function afterPowerCut(root: FolderNode, cut: PowerCut): FolderNode {
  const fate = fateOf(root, cut)
  const copies = new Map<MemoryNode, MemoryNode>()
  const keptLinks = new Map<FolderNode, Set<number>>()

  function copyOf(node: MemoryNode): MemoryNode {
    return copies.getOrInsertComputed(node, () => (node.kind === 'file' ? copyFile(node) : copyFolder(node)))
  }
  function copyFile(node: FileNode): FileNode {
    const content = node.durable.clone()
    fate.file(content, node.pending)
    return new FileNode(true, content, node.birth)
  }
  function keptIn(folder: FolderNode): Set<number> {
    const chooseKept = () => new Set(fate.folder(folder.pending).map(operation => operation.sequence))
    return keptLinks.getOrInsertComputed(folder, chooseKept)
  }
  function copyFolder(folder: FolderNode): FolderNode {
    const entries = new Map(folder.durable)
    for (const operation of folder.pending) {
      if (!keptIn(folder).has(operation.sequence)) continue
      const after = operation.type === 'unlink' ? operation.after : undefined
      const linkIsLost =
        after?.folder.pending.some(link => link.sequence === after.sequence) &&
        !keptIn(after.folder).has(after.sequence)
      if (!linkIsLost) applyToFolder(entries, operation)
    }
    return new FolderNode(true, new Map([...entries].map(([name, node]) => [name, copyOf(node)])))
  }
  return copyFolder(root)
}

function fateOf(root: FolderNode, cut: PowerCut): Fate {
  const keep = cut.keep ?? (cut.random ? 'random' : 'none')
  if (keep === 'none') return { file: () => {}, folder: () => [] }
  if (keep === 'all') return { file: applyAll, folder: pending => [...pending] }
  if (keep !== 'random') return keptBytes(root, keep.bytes)
  if (!cut.random) throw new Error('a random power cut needs a source of randomness')
  const tear = cut.tear ?? true
  return cut.order === 'strict' ? strict(cut.random, tear) : weak(cut.random, tear)
}

function applyAll(into: SparseBytes, pending: readonly FileOperation[]): void {
  for (const operation of pending) applyToFile(into, operation)
}

function applyToFile(into: SparseBytes, operation: FileOperation): void {
  if (operation.type === 'truncate') into.truncate(operation.size)
  else into.write(operation.position, operation.bytes)
}

function weak(random: Random, tear: boolean): Fate {
  // Each file or folder keeps none, about half, or all of its unsynced operations after the power cut,
  // because each of these cases finds different bugs.
  const chooser = () => {
    const halves = random.below(3)
    return () => random.below(2) < halves
  }
  return {
    file(into, pending) {
      const isKept = chooser()
      for (const operation of pending) {
        if (operation.type === 'write' && tear && random.below(4) === 0) tearWrite(into, operation, random)
        else if (isKept()) applyToFile(into, operation)
        else if (operation.type === 'write' && tear) maybeGrow(into, operation, random)
      }
    },
    folder: pending => pending.filter(chooser()),
  }
}

function strict(random: Random, tear: boolean): Fate {
  return {
    file(into, pending) {
      const kept = random.below(pending.length + 1)
      applyAll(into, pending.slice(0, kept))
      const next = pending[kept]
      if (tear && next?.type === 'write') {
        const sectors = sectorsOf(next)
        for (const part of sectors.slice(0, random.below(sectors.length + 1))) applyToFile(into, part)
      }
    },
    folder: pending => pending.slice(0, random.below(pending.length + 1)),
  }
}

/**
 * Lets the first `limit` unsynced bytes survive, in the order of the write calls. All truncations and name
 * changes survive as well.
 */
function keptBytes(root: FolderNode, limit: number): Fate {
  const writes = pendingWrites(root)
  const keptOf = new Map<number, number>()
  let left = limit
  for (const write of writes.sort((a, b) => a.sequence - b.sequence)) {
    const kept = Math.min(left, write.bytes.length)
    keptOf.set(write.sequence, kept)
    left -= kept
  }
  return {
    file(into, pending) {
      for (const operation of pending) {
        if (operation.type === 'truncate') into.truncate(operation.size)
        else {
          const bytes = operation.bytes.subarray(0, keptOf.get(operation.sequence) ?? 0)
          if (bytes.length > 0) into.write(operation.position, bytes)
        }
      }
    },
    folder: pending => [...pending],
  }
}

function pendingWrites(node: MemoryNode): Write[] {
  if (node.kind === 'folder') return [...node.visible.values()].flatMap(pendingWrites)
  return node.pending.filter(operation => operation.type === 'write')
}

function tearWrite(into: SparseBytes, write: Write, random: Random): void {
  const sectors = sectorsOf(write)
  const cutAt = random.below(sectors.length + 1)
  const inOrder = random.below(2) === 0
  for (const [index, sector] of sectors.entries()) {
    if (inOrder ? index < cutAt : random.below(2) === 0) applyToFile(into, sector)
  }
  maybeGrow(into, write, random)
}

/**
 * Sometimes extends the file with zeros, because the new size of a file can reach the medium before the
 * written bytes.
 */
function maybeGrow(into: SparseBytes, write: Write, random: Random): void {
  if (random.below(3) === 0) into.grow(write.position + write.bytes.length)
}

/** Splits a write into sectors. The medium writes each sector either completely or not at all. */
function sectorsOf(write: Write): Write[] {
  const parts: Write[] = []
  for (let from = 0; from < write.bytes.length;) {
    const toBoundary = SECTOR_BYTES - ((write.position + from) % SECTOR_BYTES)
    const bytes = write.bytes.subarray(from, from + toBoundary)
    parts.push({ ...write, position: write.position + from, bytes })
    from += bytes.length
  }
  return parts
}
