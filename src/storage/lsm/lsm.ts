/**
 * A log-structured merge tree (LSM tree): a key-value store that never changes a file in place. It writes
 * large sorted files, and merges them later.
 *
 *   write ─► log (../wal) ─► memtable ─► flush ─► level 0 ─► compaction ─► level 1 ─► … ─► level 6
 *
 * A write (`lsm-engine.ts`) appends a batch of operations to the log. It then inserts the batch into the
 * active memtable, a sorted list in memory (`memtable.ts`, `skip-list.ts`). A full memtable is written to a
 * new table of level 0 (`flush.ts`).
 *
 * A compaction merges tables of one level into the next level (`merge.ts`). It drops entries that no reader
 * can see any more (`visible-entries.ts`). `compaction-picker.ts` chooses the tables.
 *
 * A read searches the memtables first, and then the levels from top to bottom (`version.ts`). A scan merges
 * the entries of all memtables and tables (`lsm-scan.ts`). Deleted ranges are kept apart from the entries
 * (`range-tree.ts`, `table/range-tombstones.ts`).
 *
 * Invariants:
 * - Every operation has a sequence number. A key may have several versions, and a read always finds the
 *   newest one first. A snapshot is a sequence number: it sees the operations up to that number.
 * - A `Version` is the set of tables at one moment. The manifest records each change of this set as one edit
 *   (`version-set.ts`, `manifest.ts`).
 * - An old file is removed only after the edit that replaces it is durable, and after its last reader has
 *   ended.
 * - A crash cannot leave the tree half-changed. The next start removes all files that the manifest does not
 *   name.
 *
 * `table/` reads and writes single tables: blocks, index, filter, and cursors over them. `values/` stores
 * large values in files of their own, so that compactions need not copy them. `table/` uses no code from
 * `values/` or from this folder, and `values/` uses no code from this folder.
 *
 * Flushes and compactions run in the background (`lsm-maintenance.ts`), either in short slices on the event
 * loop or in a thread. If they do not keep up with the writers, `write-controller.ts` holds the writers back.
 */
import { CorruptionError, parentOf } from '../../base/disk.ts'
import type { KeyValueEngine } from '../engine.ts'
import { ReadAround } from '../read-around.ts'
import { NoLog } from '../wal/batch-log.ts'
import { openEngineLog } from '../wal/engine-log.ts'
import { Arena } from './arena.ts'
import { lsmContext } from './lsm-context.ts'
import { LsmEngine, type RecoveredLsm } from './lsm-engine.ts'
import { type LsmOptions, type LsmSettings, lsmSettingsOf } from './lsm-options.ts'
import { LsmManifest, MANIFEST_NAME } from './manifest.ts'
import { Memtable } from './memtable.ts'
import { VersionSet } from './version-set.ts'

/** The names of the files that a tree can have, apart from the manifest and the log. */
const TREE_FILE = /^\d{20}\.(table|values)$/
const UNFINISHED_MANIFEST = `${MANIFEST_NAME}.tmp`

/**
 * Opens the tree in a folder. Creates the folder if it does not exist. Throws `CorruptionError` if a file is
 * damaged or missing.
 */
export async function openLsm(options: LsmOptions): Promise<KeyValueEngine> {
  const settings = lsmSettingsOf(options)
  const { disk, clock, folder } = settings
  await disk.makeDirectory(folder)
  await disk.syncDirectory(parentOf(folder))
  const names = await disk.list(folder)
  if (!names.includes(MANIFEST_NAME) && names.some(name => name === 'wal' || TREE_FILE.test(name)))
    throw new CorruptionError(`${folder}/${MANIFEST_NAME}`, 0, 'it is missing')
  const manifest = await LsmManifest.read(disk, folder, settings.manifestBytes)
  // A process that has lost the lock may still remove its leftovers, so their numbers are not used again.
  for (const name of names) if (TREE_FILE.test(name)) manifest.reserve(Number.parseInt(name, 10))
  await (manifest.isNew ? manifest.begin() : manifest.syncFound())
  const around = new ReadAround({ clock, storeBytes: () => levels.version.tableBytes })
  const context = lsmContext(disk, folder, settings.cacheBytes, around)
  const levels: VersionSet = await VersionSet.open(context, manifest)
  try {
    // If a file is damaged, the folder stays as it is. So nothing is written before everything has been read.
    const recovered = await recover(settings, manifest)
    if (!manifest.isBegun) await manifest.begin()
    await removeLeftovers(settings, levels)
    return new LsmEngine(settings, context, levels, recovered)
  } catch (error) {
    await levels.close()
    throw error
  }
}

/**
 * Removes files that the tree does not need. A crash can leave two kinds of such files: unfinished tables of
 * a flush or compaction, and old tables that were already replaced.
 */
async function removeLeftovers({ disk, folder }: LsmSettings, levels: VersionSet): Promise<void> {
  const needed = new Set([...levels.version.files()].map(({ path }) => path))
  for (const name of await disk.list(folder)) {
    const path = `${folder}/${name}`
    const isOurs = TREE_FILE.test(name) || name === UNFINISHED_MANIFEST
    if (isOurs && !needed.has(path)) await disk.remove(path)
  }
}

/** Fills memtables with the batches of the log that are not yet in a table. */
async function recover(settings: LsmSettings, manifest: LsmManifest): Promise<RecoveredLsm> {
  const { walStart, lastSequence } = manifest.state
  const { disk, clock, folder, memtableBytes, walSegmentBytes } = settings
  const arena = new Arena(memtableBytes)
  const memtables = [new Memtable(walStart)]
  if (!settings.isLogged) return { log: new NoLog(walStart), arena, memtables, sequence: lastSequence }
  let sequence = lastSequence
  const log = await openEngineLog(
    {
      disk,
      clock,
      folder,
      start: walStart,
      ...(walSegmentBytes && { segmentBytes: walSegmentBytes }),
    },
    (walSequence, bytes) => {
      const encoded = arena.copy(bytes)
      if (memtables.at(-1)!.bytes >= memtableBytes) memtables.push(new Memtable(walSequence))
      const active = memtables.at(-1)!
      sequence = active.apply(encoded, sequence)
      active.walEnd = walSequence + 1
      encoded.ref.release()
    },
  )
  return { log, arena, memtables, sequence }
}
