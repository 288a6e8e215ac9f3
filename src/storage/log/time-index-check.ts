/**
 * Compares an entry of a time index with the batch to which the entry refers.
 *
 * Indexes have no checksum. Without this comparison, one flipped bit could make retention remove records too
 * early. In an index that Kafka wrote, the offset of an entry is not always the last offset of its batch. The
 * comparison therefore accepts any offset in the batch.
 */
import { CorruptionError } from '../../base/disk.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { baseOffsetOf, lastOffsetOf, maxTimestampOf } from '../../protocol/record-batch.ts'

interface Batches {
  batches(
    from: number,
    until: number,
    chunkBytes: number,
  ): AsyncGenerator<{ buffer: Buffer; at: number; position: number }>
}

/**
 * Number of bytes per read. A small number is enough, because the search begins at an entry of the offset
 * index, and ends at the next entry at the latest.
 */
const CHUNK_BYTES = 16 << 10

/**
 * Returns true if the entry's timestamp is the largest timestamp in the batch that contains the entry's
 * offset. The search for this batch begins at position `from`, which must not be after the batch.
 */
export async function isTimeEntryValid(
  segment: Batches,
  entry: { timestamp: number; offset: number },
  from: number,
  until: number,
): Promise<boolean> {
  try {
    for await (const { buffer, at } of segment.batches(from, until, CHUNK_BYTES)) {
      if (lastOffsetOf(buffer, at) < entry.offset) continue
      return baseOffsetOf(buffer, at) <= entry.offset && maxTimestampOf(buffer, at) === entry.timestamp
    }
    return false
  } catch (error) {
    if (error instanceof CorruptionError || error instanceof KafkaError) return false
    throw error
  }
}
