/**
 * Opens the write-ahead log of an engine, in the subfolder `wal` of the engine's folder.
 *
 * After a crash, the latest batches are only in the log, and the engine's own files cannot show that they are
 * missing. So the empty file `wal-needed` is beside the log while the engine is open. It is removed when the
 * engine is closed with all batches in its own files. If this file is there and the log is not, the engine is
 * refused.
 *
 * Invariant: `wal-needed` is created only after the log has a durable segment, and a log always keeps one.
 */
import { CorruptionError, type Disk, hasCode } from '../../base/disk.ts'
import type { BatchLog } from './batch-log.ts'
import type { Replay } from './recovery.ts'
import { listSegments } from './segment.ts'
import { openWal, type WalOptions } from './wal.ts'

const MARKER = 'wal-needed'

/** `folder` is that of the engine. Throws `CorruptionError` if the log is damaged, or needed and missing. */
export async function openEngineLog(
  options: WalOptions & { start: number },
  replay: Replay,
): Promise<BatchLog> {
  const { disk, folder } = options
  await requireEngineLog(disk, folder)
  const { wal } = await openWal({ ...options, folder: `${folder}/wal` }, replay)
  try {
    await mark(disk, folder)
  } catch (error) {
    await wal.close()
    throw error
  }
  let released = options.start
  return {
    isKept: true,
    counters: wal.counters,
    append: (parts, how) => wal.append(parts, how),
    sync: () => wal.sync(),
    release(sequence) {
      released = sequence
      return wal.release(sequence)
    },
    async close() {
      await wal.close()
      // If the file stays, it does no harm as long as the log is there.
      if (released >= wal.end) await disk.remove(`${folder}/${MARKER}`).catch(() => {})
    },
  }
}

/** Throws `CorruptionError` if the engine in a folder needs its log, and has none. */
export async function requireEngineLog(disk: Disk, folder: string): Promise<void> {
  const [log, marker] = [`${folder}/wal`, `${folder}/${MARKER}`]
  if (!(await disk.exists(marker))) return
  if ((await disk.exists(log)) && (await listSegments(disk, log)).length > 0) return
  throw new CorruptionError(
    log,
    0,
    'the store was not closed, so its latest writes are only in this log, which is missing; ' +
      `put the log back, or remove ${marker} to open the store without these writes`,
  )
}

async function mark(disk: Disk, folder: string): Promise<void> {
  try {
    await (await disk.open(`${folder}/${MARKER}`, { mode: 'create' })).close()
  } catch (error) {
    // A store must open on a full disk, so that it can be read and made smaller.
    if (!hasCode(error, 'ENOSPC')) throw error
  }
  await disk.syncDirectory(folder)
}
