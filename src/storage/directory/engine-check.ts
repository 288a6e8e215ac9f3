/**
 * Checks every file of a key-value engine that is not open, and reports all damage. Does not change any file.
 *
 * The names of the files show which kind of engine it is.
 */
import { type Disk, readWhole, withFile } from '../../base/disk.ts'
import { checkTree, readMeta } from '../btree/check.ts'
import { TREE_FILE } from '../btree/page-file.ts'
import { findingOf, type StorageFinding } from '../finding.ts'
import { checkLsm } from '../lsm/check.ts'
import { MANIFEST_NAME, readManifest } from '../lsm/manifest.ts'
import { requireEngineLog } from '../wal/engine-log.ts'
import { inspectWal } from '../wal/recovery.ts'
import { findEngine, findEngineLeftovers } from './engine-kind.ts'

export async function* checkEngine(disk: Disk, folder: string): AsyncGenerator<StorageFinding> {
  const kind = await findEngine(disk, folder)
  if (!kind) {
    const remains = await findEngineLeftovers(disk, folder)
    if (remains) yield findingOf(remains)
    return
  }
  let isIntact = true
  const findings = kind === 'btree' ? checkTree(disk, `${folder}/${TREE_FILE}`) : checkLsm(disk, folder)
  for await (const finding of findings) {
    isIntact = false
    yield finding
  }
  // The engine's other files say where the write-ahead log begins. If they are damaged, the write-ahead log
  // cannot be checked.
  if (isIntact) yield* checkLog(disk, folder, kind)
}

async function* checkLog(disk: Disk, folder: string, kind: 'lsm' | 'btree'): AsyncGenerator<StorageFinding> {
  const start = kind === 'btree' ? await treeSequence(disk, folder) : await tableSequence(disk, folder)
  try {
    const witness = await requireEngineLog(disk, folder)
    if (!(await disk.exists(`${folder}/wal`))) return
    const torn = await inspectWal(disk, `${folder}/wal`, start, witness)
    if (torn)
      yield {
        kind: 'note',
        file: torn.file,
        position: torn.position,
        reason: 'a torn write, which the next startup removes',
      }
  } catch (error) {
    yield findingOf(error)
  }
}

async function tableSequence(disk: Disk, folder: string): Promise<number> {
  const path = `${folder}/${MANIFEST_NAME}`
  return readManifest(await readWhole(disk, path), path).walStart
}

async function treeSequence(disk: Disk, folder: string): Promise<number> {
  return (await withFile(disk, `${folder}/${TREE_FILE}`, 'read', readMeta)).sequence
}
