/**
 * Loads and writes the guard of a segment: a file with checksums of all bytes of the segment. `guard.ts`
 * explains why some segments need a guard.
 */
import { CorruptionError, readIfExists, replaceFile } from '../../base/disk.ts'
import { GuardBuilder, SegmentGuard } from './guard.ts'
import type { LogEnvironment } from './log-environment.ts'

/** The members of `Segment` that these functions use. */
interface GuardedSegment {
  readonly baseOffset: number
  readonly endOffset: number | undefined
  readonly sizeBytes: number
  readonly isGuarded: boolean
  readonly isDeleted: boolean
  file(suffix: '.guard'): string
  read(position: number, length: number): Promise<Buffer>
}

const CHUNK_BYTES = 1 << 20

/**
 * Loads the guard of a segment, which is a file with checksums of the segment's bytes. Returns undefined if
 * the segment has no guard. Only a segment with gaps between its offsets needs a guard. In any other segment,
 * a missing offset already reveals that data was lost.
 */
export async function loadGuard(
  { disk, logger }: LogEnvironment,
  segment: GuardedSegment,
): Promise<SegmentGuard | undefined> {
  const path = segment.file('.guard')
  const bytes = await readIfExists(disk, path)
  if (!bytes && (!segment.isGuarded || segment.isDeleted)) return undefined
  let guard: SegmentGuard
  try {
    if (!bytes) throw new CorruptionError(path, 0, 'it is missing')
    guard = SegmentGuard.parse(bytes, path)
    if (guard.baseOffset !== segment.baseOffset)
      throw new CorruptionError(path, 0, `it belongs to segment ${guard.baseOffset}`)
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error
    // The segment is still served. Readers then check only the checksums and the offsets of its batches.
    // These checks reveal most damage.
    logger.error({ event: 'guard-damaged', file: path, position: error.position }, error.message)
    return SegmentGuard.none(segment.baseOffset, segment.sizeBytes)
  }
  // Without this check, a truncated segment would look like one whose last records were removed by
  // compaction.
  if (segment.sizeBytes < guard.segmentBytes) {
    const log = path.replace(/\.guard$/, '.log')
    throw new CorruptionError(log, segment.sizeBytes, `it is shorter than ${guard.segmentBytes} bytes`)
  }
  return guard
}

/** Computes the guard of a segment (a file with checksums) from the segment's `.log` file, and writes it. */
export async function writeGuard({ disk }: LogEnvironment, segment: GuardedSegment): Promise<void> {
  const builder = new GuardBuilder(segment.baseOffset)
  for (let position = 0; position < segment.sizeBytes; position += CHUNK_BYTES) {
    builder.add(await segment.read(position, CHUNK_BYTES))
  }
  await replaceFile(disk, segment.file('.guard'), builder.format(segment.endOffset))
}

/** Warns if a guard that was written again accepts a gap after the last batch, which ends at `from`. */
export function warnOfUnprovenGap({ logger }: LogEnvironment, segment: GuardedSegment, from: number): void {
  const [file, to = from] = [segment.file('.guard'), segment.endOffset]
  if (from >= to) return
  logger.warn(
    { event: 'gap-unproven', file, from, to },
    `${file} did not record where its segment ends. Offsets ${from} to ${to - 1} are now treated as compacted, which is correct unless a segment file was lost`,
  )
}
