/**
 * Applies what a leader sends to the log of a follower.
 *
 * The batches keep the offsets and epochs that the leader gave them. If compaction has removed whole batches
 * from the leader's log, there are gaps between those that are left. A follower fills a gap with a batch that
 * has no records, as Kafka's own cleaner leaves them, so that its log has every offset. Its own compaction
 * removes these batches later.
 */
import type { BufferRef } from '../../base/buffer-pool.ts'
import { buildBatch } from '../../protocol/record.ts'
import {
  BATCH_HEADER_BYTES,
  baseOffsetOf,
  batchBytesOf,
  computeCrc,
  crcOf,
  lastOffsetOf,
  magicOf,
  recordCountOf,
} from '../../protocol/record-batch.ts'
import { formatBase, parseBase } from '../../storage/log/base-file.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import type { FrameAttachment } from '../links/peer-frame.ts'
import type { AppendRequest, RaftMessage, TermStart } from '../raft/raft-message.ts'

/** Largest number of offsets in one batch. */
const OFFSETS_MAX = 2 ** 31 - 1

/** Returns whether the bytes are whole batches in ascending order, each with the right checksum. */
export function hasWholeBatches(message: RaftMessage, bytes: Buffer): boolean {
  if (message.type !== 'append request') return false
  if (message.isBase) return true // the state has a checksum of its own
  let next = 0
  for (let at = 0; at < bytes.length; at += batchBytesOf(bytes, at)) {
    if (at + BATCH_HEADER_BYTES > bytes.length || magicOf(bytes, at) !== 2) return false
    const length = batchBytesOf(bytes, at)
    if (length < BATCH_HEADER_BYTES || at + length > bytes.length) return false
    if (baseOffsetOf(bytes, at) < next || computeCrc(bytes, at) !== crcOf(bytes, at)) return false
    next = lastOffsetOf(bytes, at) + 1
  }
  return next <= message.endOffset
}

/** Returns whether compaction has removed a record at `from` or later from what a leader sends. */
export function hasGap({ previousOffset, endOffset }: AppendRequest, bytes: Buffer, from: number): boolean {
  let next = Math.max(previousOffset, from)
  for (let at = 0; at < bytes.length; at += batchBytesOf(bytes, at)) {
    const end = lastOffsetOf(bytes, at) + 1
    if (end - recordCountOf(bytes, at) > next) return true
    next = Math.max(next, end)
  }
  return next < endOffset
}

/** Appends the batches of a message that begin at `from` or later. */
export function appendReceived(
  log: PartitionLog,
  { terms }: AppendRequest,
  bytes: Buffer,
  from: number,
  ref: BufferRef | null,
): void {
  for (let at = 0; at < bytes.length;) {
    const end = at + batchBytesOf(bytes, at)
    const baseOffset = baseOffsetOf(bytes, at)
    if (baseOffset >= from) {
      fillGap(log, baseOffset, terms)
      log.appendCopy(bytes.subarray(at, end), ref)
    }
    at = end
  }
}

/**
 * Appends batches without records up to `end`. Each has the epoch in which the removed records were written.
 */
function fillGap(log: PartitionLog, end: number, terms: readonly TermStart[]): void {
  while (log.endOffset < end) {
    const baseOffset = log.endOffset
    const index = terms.findLastIndex(({ offset }) => offset <= baseOffset)
    const nextTerm = terms[index + 1]?.offset ?? end
    const batchEnd = Math.min(end, nextTerm, baseOffset + OFFSETS_MAX)
    const leaderEpoch = terms[index]?.term ?? -1
    log.appendCopy(buildBatch([], { baseOffset, lastOffset: batchEnd - 1, leaderEpoch }), null)
  }
}

/** Returns the state of a log at an offset, for a follower that lacks what was deleted before it. */
export function baseOf(log: PartitionLog, logStart: number): FrameAttachment {
  const base = formatBase({
    logStart,
    epochBefore: log.epochs.epochAt(logStart - 1),
    voters: Buffer.alloc(0),
    producers: log.producers.entriesAt(log.committedEnd).filter(({ lastOffset }) => lastOffset < logStart),
  })
  return { parts: [base], refs: [] }
}

/** Begins a follower's log again at the place of a received Base. */
export async function restartAtBase(log: PartitionLog, { offset }: TermStart, bytes: Buffer): Promise<void> {
  const { epochBefore, producers } = parseBase(bytes, 'the state from the leader')
  await log.restartAt({ offset, epochBefore, producers })
}
