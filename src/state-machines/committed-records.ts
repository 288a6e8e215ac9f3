/** Reads the records of internal topics, in which the broker stores the commands of its state machines. */

import type { Partition } from '../cluster/partitions/partition.ts'
import type { LoggedEntry } from '../protocol/logged-entry.ts'
import { readRecords } from '../protocol/record.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  isControl,
  isTransactional,
  lastOffsetOf,
  producerIdOf,
} from '../protocol/record-batch.ts'
import type { LogSlice } from '../storage/log/log-reader.ts'
import { isEndGap } from '../storage/log/offset-gaps.ts'
import { findEndMarker } from '../storage/log/producers/end-marker.ts'
import type { CommittedPart } from './replicated-log.ts'

const READ_BYTES = 256 << 10

/**
 * Yields the committed records of a partition from an offset on, and the ends of transactions, with the
 * bounds of each part. If the log begins later, the first part has a later start. So does a later part if the
 * records before it are deleted while they are read. The buffers are valid only until the next part is
 * requested.
 */
export async function* readCommittedRecords(
  partition: Partition,
  fromOffset: number,
  partBytes?: number,
): AsyncIterable<CommittedPart> {
  let offset = Math.max(fromOffset, partition.log.startOffset)
  while (offset < partition.log.committedEnd) {
    const slice = await readCommittedPart(partition, offset, partBytes)
    if (!slice) {
      offset = Math.max(offset, partition.log.startOffset)
      continue
    }
    if (slice.nextOffset === offset) return
    const entries: LoggedEntry[] = []
    const [first] = slice.parts
    const start = first ? Math.max(offset, baseOffsetOf(first, 0)) : offset
    for (const part of slice.parts) {
      for (let at = 0; at < part.length; at += batchBytesOf(part, at))
        if (lastOffsetOf(part, at) >= fromOffset) entries.push(...entriesOf(part, at, fromOffset))
    }
    offset = slice.nextOffset
    try {
      yield { start, end: offset, entries, batches: slice.parts }
    } finally {
      for (const ref of slice.refs) ref.release()
    }
  }
}

function* entriesOf(batch: Buffer, at: number, fromOffset: number): Iterable<LoggedEntry> {
  const producerId = isTransactional(batch, at) ? producerIdOf(batch, at) : undefined
  if (isControl(batch, at)) {
    const marker = producerId === undefined ? undefined : findEndMarker(batch, at)
    if (marker) yield { offset: lastOffsetOf(batch, at), producerId: producerId!, isCommit: !marker.isAbort }
    return
  }
  for (const { key, value, offset } of readRecords(batch, at))
    if (key && offset >= fromOffset) yield { key, value, offset, producerId }
}

/**
 * Reads committed records from an offset on. Resolves with undefined if they were deleted meanwhile, or if
 * the partition has moved to another directory.
 */
export async function readCommittedPart(
  partition: Partition,
  offset: number,
  bytesMax = READ_BYTES,
): Promise<LogSlice | undefined> {
  const { log } = partition
  const { committedEnd } = log
  try {
    const slice = await log.read(offset, bytesMax, committedEnd, true)
    // A leader that waits for its state to reach the end would never append the batch that closes the gap.
    const endsInGap = slice.nextOffset === offset && (await isEndGap(log, offset, committedEnd))
    return endsInGap ? { ...slice, nextOffset: committedEnd } : slice
  } catch (error) {
    if (log === partition.log && offset >= log.startOffset) throw error
    return undefined
  }
}
