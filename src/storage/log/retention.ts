/**
 * Decides which segments have expired, by Kafka's rules.
 *
 * The oldest segment expires first. A segment expires if its largest timestamp is older than `retention.ms`,
 * or if the log has at least `retention.bytes` without it. This applies only to topics with the cleanup
 * policy `delete`. The active segment can expire too. In this case, the log starts a new segment before the
 * old one is removed.
 */
import type { AgeOf } from '../../base/retention-clock.ts'
import type { LogSettings } from './log-settings.ts'
import type { PartitionLog } from './partition-log.ts'
import type { Segment } from './segment.ts'

export interface Expiry {
  /** The new log start, or the current one if nothing has expired. */
  startOffset: number
  /**
   * True if all segments have expired, including the active one. The log must then start a new segment before
   * the active one can be removed.
   */
  needsRoll: boolean
}

/**
 * Returns the time at which retention first saw a segment. Retention uses this time if the segment's records
 * have no timestamps.
 */
export type FirstSeen = (segment: Segment) => number

/** Finds out which segments have expired, and returns the new log start. Does not change the log. */
export async function findExpired(log: PartitionLog, ageOf: AgeOf, firstSeen: FirstSeen): Promise<Expiry> {
  const { segments, settings } = log
  let startOffset = log.startOffset
  if (!settings.isDeleted) return { startOffset, needsRoll: false }
  let surplus = surplusBytes(log, settings)
  for (const [i, segment] of [...segments].entries()) {
    const isActive = i === segments.length - 1
    if (isActive && (segment.sizeBytes === 0 || log.committedEnd < log.endOffset)) break
    const isSurplus = surplus >= segment.sizeBytes
    const isEmpty = segment.sizeBytes === 0 // compaction removed all records of the segment
    if (!isEmpty && !isSurplus && (await timeToExpiry(segment, settings, ageOf, firstSeen)) >= 0) break
    if (segment.isDeleted) return { startOffset: log.startOffset, needsRoll: false } // the log began again
    surplus -= segment.sizeBytes
    const endOffset = segments[i + 1]?.baseOffset ?? log.endOffset
    if (endOffset > log.committedEnd) break
    startOffset = Math.max(startOffset, endOffset)
    if (isActive) return { startOffset, needsRoll: true }
  }
  return { startOffset, needsRoll: false }
}

/**
 * Returns the number of bytes by which the log exceeds `retention.bytes`. The number is negative if the log
 * is smaller, or if there is no limit.
 */
function surplusBytes({ sizeBytes }: PartitionLog, { retentionBytes }: LogSettings): number {
  const isBounded = retentionBytes >= 0 && Number.isFinite(retentionBytes)
  return isBounded ? sizeBytes - retentionBytes : Number.NEGATIVE_INFINITY
}

/** Returns the time until a segment is too old. It is negative afterwards, and infinite without a limit. */
export async function timeToExpiry(
  segment: Segment,
  { retentionMs }: LogSettings,
  ageOf: AgeOf,
  firstSeen: FirstSeen,
): Promise<number> {
  if (retentionMs < 0 || retentionMs === Number.POSITIVE_INFINITY) return Number.POSITIVE_INFINITY
  const { timestamp } = await segment.largestTimestamp()
  return retentionMs - ageOf(timestamp >= 0 ? timestamp : firstSeen(segment))
}
