/**
 * Removes records from the end of a log.
 *
 * There are two cases:
 * - Appends could not be written, because the disk is full. They are rolled back (`PartitionLog.rollBack`).
 * - Another leader has written other records at the same offsets. The follower then removes its own ones,
 *   which may already be durable. None of them is committed.
 *
 * The second case takes these steps:
 *
 *   settle     all appends have landed, and are in the segments' files
 *   CUT        a note in the journal says where the log ends from now on
 *   truncate   the files are truncated and synced
 *
 * After a crash before the CUT, nothing has happened. After a crash before the files are synced, the log may
 * still have some of the old records, as if the truncation had not begun. This does no harm, because the
 * follower tells nobody of the truncation before it has ended. The CUT is still necessary: the journal proves
 * that the old records were durable, and a start would report them as missing
 * (`recovery/truncation-entries.ts`).
 *
 * The last segment is opened again as a new object. Pieces of it that were read ahead belong to the old
 * object, so no reader gets records that were removed.
 */
import { type Disk, removeIfExists } from '../../base/disk.ts'
import type { FileHandles } from '../file-handles.ts'
import { JournalEntryKind, type LogIdentity } from '../journal/journal-entry.ts'
import { findBatch } from './checked-batches.ts'
import type { DamagedSegments } from './damaged-segments.ts'
import type { LogEnvironment } from './log-environment.ts'
import { LogSegment } from './log-segment.ts'
import { segmentName, snapshotOffsetsIn } from './segment-names.ts'
import { findSegmentAt } from './segment-search.ts'

/** The part of a `PartitionLog` that its truncation needs. */
export interface TruncatedLog {
  readonly identity: LogIdentity
  readonly path: string
  readonly term: number
  readonly endOffset: number
  readonly segments: readonly LogSegment[]
  readonly damagedSegments: DamagedSegments
  writeOut(): Promise<void>
  dropTail(): void
  whileReplacing(work: () => Promise<void>): Promise<void>
  endAt(last: LogSegment, endOffset: number): void
}

/**
 * Ends a log at `endOffset`, which must be the first offset of a batch. Resolves when this is durable. The
 * caller makes sure that nothing is appended meanwhile.
 */
export async function truncateLog(
  log: TruncatedLog,
  environment: LogEnvironment,
  endOffset: number,
): Promise<void> {
  if (endOffset >= log.endOffset) return
  await log.writeOut()
  log.dropTail()
  const { disk, journal } = environment
  const old = findSegmentAt(log.segments, endOffset)!
  const position = endOffset === old.baseOffset ? 0 : await findCut(log, old, endOffset)
  const place = { segment: old.baseOffset, position, offset: endOffset, epoch: log.term }
  // The new object loads them. A full disk must fail here, while the truncation can still be repeated.
  await old.writeIndexes({ final: false })
  await removeSnapshotsAfter(disk, log.path, await disk.list(log.path), endOffset)
  await journal.write(log.identity, { ...place, kind: JournalEntryKind.CUT })
  await log.whileReplacing(() => truncateFiles(log, environment, old, position, endOffset))
}

/**
 * Removes the producer snapshots beyond the end of a log; `names` are the files in its folder. When other
 * records fill these offsets, such a snapshot would pass for their state, and the transactions that are
 * rebuilt from it would be wrong.
 *
 * A snapshot is written only for committed records. But a crash makes a replica forget the last commits, and
 * a forced recovery or a power cut with relaxed syncing can then take the records away.
 */
export async function removeSnapshotsAfter(
  disk: Disk,
  folder: string,
  names: readonly string[],
  endOffset: number,
): Promise<void> {
  const stale = snapshotOffsetsIn(names).filter(offset => offset > endOffset)
  for (const offset of stale) await removeIfExists(disk, `${folder}/${segmentName(offset, '.snapshot')}`)
  if (stale.length > 0) await disk.syncDirectory(folder)
}

async function findCut(log: TruncatedLog, segment: LogSegment, endOffset: number): Promise<number> {
  try {
    return (await findBatch(segment, segment.sizeBytes, endOffset)) ?? segment.sizeBytes
  } catch (error) {
    log.damagedSegments.report(error, segment)
    throw error
  }
}

async function truncateFiles(
  log: TruncatedLog,
  environment: LogEnvironment,
  old: LogSegment,
  position: number,
  endOffset: number,
): Promise<void> {
  const gone = log.segments.filter(({ baseOffset }) => baseOffset > old.baseOffset)
  await old.retire()
  const last = new LogSegment(environment, log.path, old.baseOffset)
  last.sizeBytes = position
  await removeFromDisk(environment, last, true, gone)
  // This saves reading a long run of equal timestamps. In a damaged segment, it may not be the largest one.
  const knownTimestamp = log.damagedSegments.has(old) ? undefined : old.knownTimestampBelow(endOffset)
  const isWhole = await last.loadIndexesDespiteDamage(endOffset, position, knownTimestamp)
  log.endAt(last, endOffset)
  if (!isWhole || log.damagedSegments.has(old)) log.damagedSegments.add(last)
}

/**
 * Removes the files of the segments that are gone, and truncates that of the last segment to its size in
 * memory. Syncs both.
 */
export async function removeFromDisk(
  { disk, handles }: { disk: Disk; handles: FileHandles },
  last: LogSegment,
  wasWritten: boolean,
  gone: readonly LogSegment[],
): Promise<void> {
  // Appends that arrive meanwhile add to the size. Their bytes are not in the file, but refused ones may be.
  const { sizeBytes } = last
  for (const one of gone) await one.remove()
  if (!wasWritten || !(await disk.exists(last.path))) return
  await handles.use(last.path, 'write', async file => {
    if ((await file.size()) > sizeBytes) await file.truncate(sizeBytes)
  })
  await last.sync()
}
