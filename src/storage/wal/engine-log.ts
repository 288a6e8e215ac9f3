/**
 * Opens the write-ahead log of an engine, in the subfolder `wal` of the engine's folder.
 *
 * After a crash, the latest batches are only in the log, and the engine's own files cannot show that they are
 * missing. So the file `wal-needed` is beside the log while the engine is open. It is removed when the
 * engine is closed with all batches in its own files. If this file is there and the log is not, the engine is
 * refused. The file is also the log's witness, so a log that has only lost its end is refused too.
 *
 * Invariant: `wal-needed` is created only after the log has a durable segment, and a log always keeps one.
 */
import { CorruptionError, type Disk, type File, hasCode } from '../../base/disk.ts'
import type { BatchLog } from './batch-log.ts'
import type { WalReplay } from './recovery.ts'
import { openWal, type WalOptions } from './wal.ts'
import { listWalSegments } from './wal-segment.ts'
import { readWitness, type WalWitness } from './witness.ts'

const MARKER = 'wal-needed'

/** `folder` is that of the engine. Throws `CorruptionError` if the log is damaged, or needed and missing. */
export async function openEngineLog(
  options: WalOptions & { start: number },
  replay: WalReplay,
): Promise<BatchLog> {
  const { disk, folder } = options
  const witness = await requireEngineLog(disk, folder)
  const { wal } = await openWal({ ...options, folder: `${folder}/wal`, witness }, replay)
  const close = () => wal.close().finally(() => wal.witnessFile?.close())
  try {
    wal.witnessFile = await openMarker(disk, folder)
    await disk.syncDirectory(folder)
  } catch (error) {
    await close()
    throw error
  }
  let released = options.start
  return {
    isKept: true,
    counters: wal.counters,
    append: (parts, how) => wal.append(parts, how),
    sync: () => wal.sync(),
    endSegment: () => wal.endSegment(),
    release(sequence) {
      released = sequence
      return wal.release(sequence)
    },
    async close() {
      await close()
      // If the file stays, it does no harm as long as the log is there.
      if (released >= wal.end) await disk.remove(`${folder}/${MARKER}`).catch(() => {})
    },
  }
}

/** Returns the witness of an engine's log. Throws `CorruptionError` if the log is needed, and missing. */
export async function requireEngineLog(disk: Disk, folder: string): Promise<WalWitness | undefined> {
  const [log, marker] = [`${folder}/wal`, `${folder}/${MARKER}`]
  if (!(await disk.exists(marker))) return undefined
  if ((await disk.exists(log)) && (await listWalSegments(disk, log)).length > 0)
    return readWitness(disk, marker)
  throw new CorruptionError(
    log,
    0,
    'the store was not closed cleanly, so its latest writes are only in this log, which is missing; ' +
      `put the log back, or remove ${marker} to open the store without these writes`,
  )
}

async function openMarker(disk: Disk, folder: string): Promise<File | undefined> {
  try {
    return await disk.open(`${folder}/${MARKER}`, { mode: 'create' })
  } catch (error) {
    // A store must open on a full disk, so that it can be read and made smaller.
    if (!hasCode(error, 'ENOSPC')) throw error
    return undefined
  }
}
