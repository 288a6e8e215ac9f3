/**
 * Changes the files of a copied partition so that they form one log. `surveyCopy` has determined which bytes
 * belong to this log. If this work is interrupted, it can be repeated.
 *
 * Complete batches that do not belong to the log are moved to `copy-remains/TOPIC-N` in the log directory.
 * The broker neither reads nor removes them.
 */
import { type Disk, readIfExists, replaceFile, withFile } from '../../base/disk.ts'
import { findLaterBatch } from '../log/recovery/recovery-bytes.ts'
import { segmentName } from '../log/segment-names.ts'
import { SegmentBytes } from '../log/segment-walk.ts'
import type { CopiedLog } from './copied-log.ts'

export const REMAINS_FOLDER = 'copy-remains'

export async function settleCopy(disk: Disk, root: string, folder: string, log: CopiedLog): Promise<void> {
  const path = `${root}/${folder}`
  const remains = `${root}/${REMAINS_FOLDER}/${folder}`
  for (const [segment, patches] of log.patches) {
    await withFile(disk, `${path}/${segmentName(segment, '.log')}`, 'create', async file => {
      for (const { position, bytes } of patches) await file.write(position, [bytes])
      await file.sync()
    })
  }
  if (log.aside.length > 0) await disk.makeDirectory(remains)
  for (const segment of log.aside) {
    const name = segmentName(segment, '.log')
    await disk.rename(`${path}/${name}`, `${remains}/${name}`)
    // Most segments have no guard file. The error that the removal then causes is ignored.
    await disk.remove(`${path}/${segmentName(segment, '.guard')}`).catch(() => {})
  }
  if (log.aside.length > 0) await disk.syncDirectory(remains)
  if (log.cutAt !== undefined) await cut(disk, path, remains, log, log.cutAt)
  for (const [segment, builder] of log.guards) {
    const guard = builder.format()
    const file = `${path}/${segmentName(segment, '.guard')}`
    if (!(await readIfExists(disk, file))?.equals(guard)) await replaceFile(disk, file, guard)
  }
  await disk.syncDirectory(path)
}

async function cut(
  disk: Disk,
  path: string,
  remains: string,
  { segments, endOffset }: CopiedLog,
  position: number,
): Promise<void> {
  const name = segmentName(segments.at(-1)!, '.log')
  await withFile(disk, `${path}/${name}`, 'write', async file => {
    const rest = await new SegmentBytes(file).read(position, (await file.size()) - position)
    if (findLaterBatch(rest, endOffset) !== undefined) {
      await disk.makeDirectory(remains)
      await replaceFile(disk, `${remains}/${name}.from-${position}`, rest)
    }
    await file.truncate(position)
    await file.sync()
  })
}

/**
 * Adds their end offsets to the guards that `settleCopy` has written. They then vouch for the gaps of the
 * copy, so call this only when the checkpoint says whether the log is incomplete.
 */
export async function completeGuards(disk: Disk, path: string, log: CopiedLog): Promise<void> {
  for (const [i, segment] of log.segments.entries()) {
    const guard = log.guards.get(segment)?.format(log.segments[i + 1] ?? log.endOffset)
    if (guard) await replaceFile(disk, `${path}/${segmentName(segment, '.guard')}`, guard)
  }
}
