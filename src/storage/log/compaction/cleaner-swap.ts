/**
 * Replaces one or more segments with a compacted segment. After a crash, the log has either all of the old
 * content or all of the new content.
 *
 * The steps and the file names are Kafka's. After a crash, Kafka can therefore finish a replacement that this
 * broker began, and vice versa. X is the base offset of the first old segment.
 *
 * 1. `X.log.cleaned` and its indexes are written and synced. After a crash in this step, the broker removes
 *    these files at its next start.
 * 2. The files are renamed to `.swap`: first the indexes, then the log. As soon as `X.log.swap` exists, the
 *    new content is valid.
 * 3. The old segments after X that the new content covers are removed. The new files then get their final
 *    names: first the indexes, then the log. After a crash in this step, the broker completes the step at its
 *    next start.
 *
 * Compaction may have removed all records of the last old segments. The new content then ends before these
 * segments, and step 3 does not remove them. The caller removes them after step 3. If a crash prevents this,
 * the next round of compaction processes them again.
 *
 * A split takes the same steps. X is then a new segment with the last batches of its predecessor. The new
 * indexes and the new guard of the predecessor are staged with X, and step 3 cuts it to the size in that
 * guard. Kafka cannot finish a split.
 */
import { CorruptionError, type Disk, readWhole } from '../../../base/disk.ts'
import {
  BATCH_HEADER_BYTES,
  baseOffsetOf,
  batchBytesOf,
  lastOffsetOf,
  magicOf,
} from '../../../protocol/record-batch.ts'
import { SegmentGuard } from '../guard.ts'
import { parseSegmentName, type SegmentName, segmentName } from '../segment-names.ts'

/** Renames the new files to `.swap`. This is step 2 of the replacement. */
export async function commitSwap(disk: Disk, folder: string, baseOffset: number): Promise<void> {
  const cleaned = await listStage(disk, folder, '.cleaned')
  for (const file of cleaned) {
    if (file.suffix !== '.log') await renameStage(disk, folder, file.baseOffset, file.suffix)
  }
  await disk.syncDirectory(folder) // otherwise a crash could leave the new log with the old indexes
  await renameStage(disk, folder, baseOffset, '.log')
  await disk.syncDirectory(folder)
}

/**
 * Replaces the old segments. This is step 3 of the replacement. `endOffset` is the first offset after the new
 * content.
 */
export async function finishSwap(
  disk: Disk,
  folder: string,
  baseOffset: number,
  endOffset: number,
): Promise<void> {
  for (const name of await disk.list(folder)) {
    const parsed = parseSegmentName(name)
    if (!parsed || parsed.stage) continue
    if (parsed.baseOffset > baseOffset && parsed.baseOffset < endOffset)
      await disk.remove(`${folder}/${name}`)
  }
  for (const file of await listStage(disk, folder, '.swap')) {
    if (file.suffix === '.log' || file.baseOffset > baseOffset) continue
    if (file.suffix === '.guard' && file.baseOffset < baseOffset)
      await cutPredecessor(disk, folder, file.baseOffset, baseOffset)
    const name = segmentName(file.baseOffset, file.suffix)
    await disk.rename(`${folder}/${name}.swap`, `${folder}/${name}`)
  }
  await disk.syncDirectory(folder)
  const log = segmentName(baseOffset, '.log')
  await disk.rename(`${folder}/${log}.swap`, `${folder}/${log}`)
  await disk.syncDirectory(folder)
}

/** Removes the batches that a split has copied to the segment at `endOffset`. */
async function cutPredecessor(disk: Disk, folder: string, baseOffset: number, endOffset: number) {
  const guardPath = `${folder}/${segmentName(baseOffset, '.guard', '.swap')}`
  const { segmentBytes } = SegmentGuard.parse(await readWhole(disk, guardPath), guardPath)
  const file = await disk.open(`${folder}/${segmentName(baseOffset, '.log')}`, { mode: 'write' })
  try {
    const header = Buffer.alloc(BATCH_HEADER_BYTES)
    if ((await file.read(segmentBytes, header)) > 0) {
      if (baseOffsetOf(header, 0) !== endOffset)
        throw new CorruptionError(file.path, segmentBytes, `offset ${endOffset} does not start here`)
      await file.truncate(segmentBytes)
    }
    await file.sync()
  } finally {
    await file.close()
  }
}

/**
 * Finishes or undoes replacements that a crash has interrupted. Call this function before the log's segments
 * are opened.
 */
export async function recoverSwaps(disk: Disk, folder: string): Promise<void> {
  const staged: SegmentName[] = []
  for (const name of await disk.list(folder)) {
    const parsed = parseSegmentName(name)
    if (parsed?.stage === '.cleaned' || parsed?.stage === '.swap') staged.push(parsed)
  }
  if (staged.length === 0) return
  // Kafka can replace one segment with several smaller ones. If one of them is incomplete, the later ones are
  // not used either.
  const firstCleaned = Math.min(
    ...staged.filter(({ stage }) => stage === '.cleaned').map(({ baseOffset }) => baseOffset),
  )
  const committed = new Set<number>()
  for (const { baseOffset, suffix, stage } of staged) {
    if (stage === '.swap' && suffix === '.log' && baseOffset < firstCleaned) committed.add(baseOffset)
  }
  for (const { baseOffset, suffix, stage } of staged) {
    if (stage === '.swap' && baseOffset <= Math.max(...committed)) continue
    await disk.remove(`${folder}/${segmentName(baseOffset, suffix, stage)}`)
  }
  await disk.syncDirectory(folder)
  for (const baseOffset of [...committed].sort((a, b) => a - b)) {
    await finishSwap(disk, folder, baseOffset, await endOfSwap(disk, folder, baseOffset))
  }
}

/**
 * Returns the first offset after the batches of a `.swap` file. Throws if a batch is incomplete. This can
 * only be damage, because the file was complete and synced before it got this name.
 */
async function endOfSwap(disk: Disk, folder: string, baseOffset: number): Promise<number> {
  const path = `${folder}/${segmentName(baseOffset, '.log', '.swap')}`
  const file = await disk.open(path, { mode: 'read' })
  try {
    const size = await file.size()
    const header = Buffer.allocUnsafeSlow(BATCH_HEADER_BYTES)
    let endOffset = baseOffset + 1
    for (let position = 0; position < size; position += batchBytesOf(header, 0)) {
      const bytes = await file.read(position, header)
      const isWhole = bytes === header.length && magicOf(header, 0) === 2
      if (!isWhole || batchBytesOf(header, 0) < BATCH_HEADER_BYTES) {
        throw new CorruptionError(path, position, 'no record batch starts here')
      }
      endOffset = lastOffsetOf(header, 0) + 1
    }
    return endOffset
  } finally {
    await file.close()
  }
}

async function listStage(disk: Disk, folder: string, stage: SegmentName['stage']): Promise<SegmentName[]> {
  const names = (await disk.list(folder)).map(parseSegmentName)
  return names.filter(parsed => parsed !== undefined && parsed.stage === stage) as SegmentName[]
}

function renameStage(
  disk: Disk,
  folder: string,
  baseOffset: number,
  suffix: SegmentName['suffix'],
): Promise<void> {
  const path = `${folder}/${segmentName(baseOffset, suffix)}`
  return disk.rename(`${path}.cleaned`, `${path}.swap`)
}
