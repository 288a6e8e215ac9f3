/**
 * Removes segments below the log start from the disk.
 *
 * `PartitionLog.moveStart` changes only the log start offset. Segments that are entirely below this offset
 * are removed later, in these steps:
 * 1. The caller writes a checkpoint with the new log start. Without this checkpoint, the broker would report
 *    the removed segments as missing after a restart.
 * 2. The Base and the leader epochs are written. The Base has the state of the partition at the oldest
 *    remaining segment.
 * 3. The files of the segments get the suffix `.deleted`. The caller deletes them later.
 *
 * If a crash interrupts these steps, `removeDeletedSegments` deletes the remaining files after the restart.
 */
import { removeIfExists } from '../../base/disk.ts'
import { writeBase } from './base-file.ts'
import type { LogEnvironment } from './log-environment.ts'
import type { LogSegment } from './log-segment.ts'
import type { PartitionLog } from './partition-log.ts'
import { type ProducerEntry, parseProducerSnapshot } from './producers/producer-snapshot.ts'
import { readUnlessDamaged } from './recovery/restored-files.ts'
import { parseSegmentName, segmentName } from './segment-names.ts'

/**
 * Returns the segments that are entirely below the log start. Never returns the active segment, or the
 * segment with the last committed append.
 */
export function segmentsBelowStart(log: PartitionLog): LogSegment[] {
  const { segments, startOffset } = log
  const lastCommitted = log.committedPlace.segment
  let count = 0
  while (count + 1 < segments.length && segments[count + 1]!.baseOffset <= startOffset) count++
  return segments.slice(0, count).filter(segment => segment.baseOffset < lastCommitted)
}

/**
 * Removes segments below the log start from the log, and adds the suffix `.deleted` to the names of their
 * files. Returns the new paths. The caller must delete these files later. Call this function inside
 * `log.takeTurn`, and only after a checkpoint with the new log start.
 */
export async function markSegmentsDeleted(
  log: PartitionLog,
  environment: LogEnvironment,
  gone: readonly LogSegment[],
): Promise<string[]> {
  const first = log.segments[gone.length]
  if (gone.length === 0 || !first || log.isClosed || log.isPinned) return []
  await writeBaseAt(log, environment, first)
  log.epochs.truncateFromStart(first.baseOffset)
  await log.epochsFile.write()
  if (log.isClosed) return []
  await log.forgetSegments(gone)
  return renameFilesBelow(log, environment, first.baseOffset)
}

/**
 * Writes the Base: the state of the partition at the beginning of `first`, which will be the oldest segment.
 */
async function writeBaseAt(log: PartitionLog, { disk }: LogEnvironment, first: LogSegment): Promise<void> {
  const logStart = first.baseOffset
  await first.sealing?.catch(() => {})
  await writeBase(disk, log.path, {
    logStart,
    epochBefore: log.epochs.epochAt(logStart - 1),
    voters: Buffer.alloc(0),
    producers: await producersAt(log, disk, logStart),
  })
}

async function producersAt(
  log: PartitionLog,
  disk: LogEnvironment['disk'],
  offset: number,
): Promise<ProducerEntry[]> {
  const path = `${log.path}/${segmentName(offset, '.snapshot')}`
  const stored = await readUnlessDamaged(disk, path, parseProducerSnapshot)
  if (stored) return stored
  // The snapshot is missing or damaged, so the current state is used. Producers that wrote at `offset` or
  // later are left out. Their state can be restored from the batches that remain in the log.
  return log.producers.entriesAt(log.committedEnd).filter(({ lastOffset }) => lastOffset < offset)
}

/**
 * Adds the suffix `.deleted` to the names of segment files and producer snapshots below an offset. Returns
 * the new paths.
 */
async function renameFilesBelow(
  log: PartitionLog,
  { disk, handles }: LogEnvironment,
  offset: number,
): Promise<string[]> {
  const renamed: string[] = []
  for (const name of await disk.list(log.path)) {
    const parsed = parseSegmentName(name)
    if (!parsed || parsed.stage || parsed.baseOffset >= offset) continue
    const path = `${log.path}/${name}`
    await handles.close(path)
    await disk.rename(path, `${path}.deleted`)
    renamed.push(`${path}.deleted`)
  }
  await disk.syncDirectory(log.path)
  return renamed
}

/**
 * Deletes files of removed segments that still exist because the broker was stopped before it deleted them.
 */
export async function removeDeletedSegments(log: PartitionLog, { disk }: LogEnvironment): Promise<void> {
  if (!log.hasFolder || log.isClosed) return
  const first = log.segments[0]?.baseOffset ?? 0
  for (const name of await disk.list(log.path)) {
    const parsed = parseSegmentName(name)
    if (!parsed || log.isClosed) continue
    // A file below the first segment is left over from a removal that a crash has interrupted.
    const isOrphan = parsed.stage === undefined && parsed.baseOffset < first
    if (parsed.stage === '.deleted' || isOrphan) await removeIfExists(disk, `${log.path}/${name}`)
  }
}
