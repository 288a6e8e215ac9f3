/**
 * Passes over the records of a segment's file that a search does not select. The thread reads the file
 * itself, so these records cost neither the event loop nor the links between brokers any time.
 *
 * Invariant: the file only proves that records do not match. A record that matches, even an aborted one, and
 * whatever is damaged or cannot be judged, is left to a fetch from the leader.
 */
import { BufferPool } from '../../base/buffer-pool.ts'
import { type Disk, type File, type FileExtent, isSystemError, withFile } from '../../base/disk.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  batchPositions,
  hasPlausibleOffset,
  lastOffsetOf,
} from '../../protocol/record-batch.ts'
import type { RecordCodec } from './record-codec.ts'
import { RecordScan, type ScanChunk, type ScanFilter } from './record-scan.ts'

export interface SkipJob
  extends Pick<ScanChunk, 'partition' | 'from' | 'to'>,
    Pick<ScanFilter, 'text' | 'filter'> {
  /** Batches without gaps. The first one contains `from`. */
  readonly extent: FileExtent
  /** No further read begins after this many bytes. */
  readonly bytesMax: number
}

export interface SkippedRecords extends Pick<RecordScan, 'nextOffset' | 'firstTimestamp' | 'lastTimestamp'> {
  /** The size of the batches that were passed. */
  bytes: number
}

/** Enough for a batch with the default of `max.message.bytes`. */
const READ_BYTES = 1_280 << 10

const pool = new BufferPool(4 * READ_BYTES)

/** Returns undefined if the file is of no use to this search. */
export async function skipRecords(
  job: SkipJob,
  codec: RecordCodec,
  disk: Disk | undefined,
): Promise<SkippedRecords | undefined> {
  if (!disk) return undefined
  const ref = pool.acquire(READ_BYTES)
  try {
    return await withFile(disk, job.extent.path, 'read', file => skipIn(file, ref.buffer, job, codec))
  } catch (error) {
    if (isSystemError(error)) return undefined
    throw error
  } finally {
    ref.release()
  }
}

async function skipIn(file: File, buffer: Buffer, job: SkipJob, codec: RecordCodec) {
  const { start, end } = job.extent
  let skipped: SkippedRecords | undefined
  for (let [passed, from] = [0, job.from]; passed < Math.min(job.bytesMax, end - start) && from < job.to;) {
    const room = buffer.subarray(0, Math.min(READ_BYTES, end - start - passed))
    const bytes = room.subarray(0, await file.read(start + passed, room))
    const positions = [...batchPositions(bytes)]
    if (!areConsecutive(bytes, positions) || baseOffsetOf(bytes, 0) > from) break
    if (skipped && baseOffsetOf(bytes, 0) < from) break
    const scan = await RecordScan.open({ ...job, bytes, from, aborted: [] }, codec)
    const [hit] = scan.hits()
    if (scan.failures.count > 0) break
    from = hit?.offset ?? scan.nextOffset
    const unfinished = positions.find(at => lastOffsetOf(bytes, at) >= from)
    passed += unfinished ?? positions.at(-1)! + batchBytesOf(bytes, positions.at(-1)!)
    skipped = {
      bytes: passed,
      nextOffset: from,
      firstTimestamp: skipped?.firstTimestamp ?? scan.firstTimestamp,
      lastTimestamp: scan.lastTimestamp ?? skipped?.lastTimestamp,
    }
    if (unfinished !== undefined || scan.hasDoneEnough) break
  }
  return skipped
}

/** No checksum covers the offsets, and compaction may have replaced the file. */
function areConsecutive(bytes: Buffer, positions: readonly number[]): boolean {
  const follows = (at: number, index: number) =>
    hasPlausibleOffset(bytes, at) &&
    (index === 0 || baseOffsetOf(bytes, at) === lastOffsetOf(bytes, positions[index - 1]!) + 1)
  return positions.length > 0 && positions.every(follows)
}
