/**
 * Compares the last entry of a time index with the batches of its segment.
 *
 * Indexes have no checksum. Without this comparison, one flipped bit could make retention remove records too
 * early. In an index that Kafka wrote, the offset of an entry is not always the last offset of its batch. The
 * comparison therefore accepts any offset in the batch.
 *
 * An index that has lost its end looks like that of a segment whose timestamps have stopped ascending. Only
 * the batches after the entry tell the two apart, so the cost of that check grows with the bytes after the
 * first batch that has the largest timestamp. If all timestamps are equal, this is the whole segment.
 */
import { CorruptionError } from '../../base/disk.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { baseOffsetOf, lastOffsetOf, maxTimestampOf } from '../../protocol/record-batch.ts'
import { findCorruption } from '../../protocol/record-batch-check.ts'

interface Batches {
  batches(
    from: number,
    until: number,
    chunkBytes: number,
  ): AsyncGenerator<{ buffer: Buffer; at: number; position: number }>
}

interface TimeEntry {
  timestamp: number
  offset: number
}

/**
 * Number of bytes per read in the search for an entry's batch. A small number is enough, because the search
 * begins at an entry of the offset index, and ends at the next entry at the latest.
 */
const SEARCH_BYTES = 16 << 10
/** Number of bytes per read in a walk that may be long. The event loop runs during each read. */
const WALK_BYTES = 256 << 10

/**
 * Returns true if the entry's timestamp is the largest timestamp in the batch that contains the entry's
 * offset. The search for this batch begins at position `from`, which must not be after the batch.
 */
export async function isTimeEntryValid(
  segment: Batches,
  entry: TimeEntry,
  from: number,
  until: number,
): Promise<boolean> {
  let isValid: boolean | undefined
  await someBatch(segment.batches(from, until, SEARCH_BYTES), (buffer, at) => {
    isValid = matchEntry(entry, buffer, at)
    return isValid !== undefined
  })
  return isValid === true
}

/**
 * Returns the offset after the last batch, if the entry is valid and no batch from `from` on is newer.
 * Returns undefined otherwise, and also if damage ends the walk.
 */
export async function findEndIfNewest(
  segment: Batches,
  entry: TimeEntry,
  from: number,
  until: number,
): Promise<number | undefined> {
  let isValid: boolean | undefined
  let end: number | undefined
  const isRefuted = await someBatch(segment.batches(from, until, WALK_BYTES), (buffer, at) => {
    isValid ??= matchEntry(entry, buffer, at)
    end = lastOffsetOf(buffer, at) + 1
    return isValid === false || maxTimestampOf(buffer, at) > entry.timestamp
  })
  return isValid && isRefuted === false ? end : undefined
}

/** Returns true if an intact batch is newer than `timestamp`, before any damage that ends the walk. */
export async function hasNewerBatch(
  segment: Batches,
  timestamp: number,
  from: number,
  until: number,
): Promise<boolean> {
  const isNewer = (buffer: Buffer, at: number) =>
    !findCorruption(buffer, at, buffer.length) && maxTimestampOf(buffer, at) > timestamp
  return (await someBatch(segment.batches(from, until, WALK_BYTES), isNewer)) === true
}

/** Returns whether the entry describes this batch. Undefined if the batch is before the entry's offset. */
function matchEntry(entry: TimeEntry, buffer: Buffer, at: number): boolean | undefined {
  if (lastOffsetOf(buffer, at) < entry.offset) return undefined
  return baseOffsetOf(buffer, at) <= entry.offset && maxTimestampOf(buffer, at) === entry.timestamp
}

/** Returns whether a batch passes the test. Undefined if damage ends the walk before this is known. */
async function someBatch(
  batches: ReturnType<Batches['batches']>,
  test: (buffer: Buffer, at: number) => boolean,
): Promise<boolean | undefined> {
  try {
    for await (const { buffer, at } of batches) if (test(buffer, at)) return true
    return false
  } catch (error) {
    if (error instanceof CorruptionError || error instanceof KafkaError) return undefined
    throw error
  }
}
