/**
 * Finds the records that a leader sends to a follower.
 *
 * A follower that is in step gets each record as soon as it has an offset, while the leader still writes it.
 * Such records are in memory. A follower that catches up gets older ones, which may have to be read from the
 * disk.
 */
import { isPromise } from '../../base/built-ins.ts'
import { CorruptionError } from '../../base/disk.ts'
import { buildBatch } from '../../protocol/record.ts'
import type { LogSlice } from '../../storage/log/log-reader.ts'
import { isEndGap } from '../../storage/log/offset-gaps.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'

/** Lets new replicas wait for older records, so that clients keep their share of the disk and the network. */
export interface CopyLimits {
  /** Calls `read` for a replica that another broker gets, as soon as the limits allow it. */
  read(log: PartitionLog, nodeId: number, read: () => Promise<LogSlice>): Promise<LogSlice>
  close(): void
}

/** Largest number of bytes that a follower gets at a time while it catches up. */
const CATCH_UP_BYTES = 1 << 20

/**
 * Returns the records from an offset to the end of the log, or undefined if some of them are not in memory.
 * The caller releases the references.
 */
export function recentRecords(log: PartitionLog, from: number): LogSlice | undefined {
  if (from >= log.durableEnd) return unlandedRecords(log, from)
  const landed = log.read(from, Number.MAX_SAFE_INTEGER, log.durableEnd, true)
  if (isPromise(landed)) {
    landed.then(releaseRecords, () => {})
    return undefined
  }
  if (landed.nextOffset >= log.durableEnd) return joined(landed, unlandedRecords(log, landed.nextOffset))
  releaseRecords(landed)
  return undefined
}

function unlandedRecords(log: PartitionLog, from: number): LogSlice {
  const { parts, refs } = log.unlandedFrom(from)
  let bytes = 0
  for (const part of parts) bytes += part.length
  return { parts, refs, bytes, nextOffset: log.endOffset }
}

/**
 * Reads the next records for a follower that catches up: at least one batch, and otherwise no more than
 * `bytesMax`. The caller releases the references.
 */
export async function recordsToCatchUp(
  log: PartitionLog,
  from: number,
  bytesMax = Infinity,
): Promise<LogSlice> {
  const end = log.durableEnd
  let slice: LogSlice
  try {
    slice = await log.read(from, Math.min(bytesMax, CATCH_UP_BYTES), end, true)
  } catch (error) {
    // If the damage lies behind a gap, the follower must pass the gap: the next leader may fail before it.
    const damaged = log.segments.find(({ path }) => error instanceof CorruptionError && path === error.file)
    if (damaged && (await isEndGap(log, from, damaged.baseOffset))) return emptyEnd(log, damaged.baseOffset)
    throw error
  }
  if (slice.nextOffset === from && (await isEndGap(log, from, end))) return joined(slice, emptyEnd(log, end))
  if (slice.nextOffset < log.durableEnd || log.durableEnd === log.endOffset) return slice
  // Only records that are still being written are missing. With them, the follower is in step again.
  const rest = recentRecords(log, slice.nextOffset)
  return rest ? joined(slice, rest) : slice
}

/** Returns a batch without records before `end`. The follower fills the gap before it, like any other. */
function emptyEnd(log: PartitionLog, end: number): LogSlice {
  const last = end - 1
  const batch = buildBatch([], { baseOffset: last, lastOffset: last, leaderEpoch: log.epochs.epochAt(last) })
  return { parts: [batch], refs: [], bytes: batch.length, nextOffset: end }
}

export function releaseRecords({ refs }: LogSlice): void {
  for (const ref of refs) ref.release()
}

function joined(first: LogSlice, second: LogSlice): LogSlice {
  return {
    parts: first.parts.concat(second.parts),
    refs: first.refs.concat(second.refs),
    bytes: first.bytes + second.bytes,
    nextOffset: second.nextOffset,
  }
}
