/**
 * Decides which segments have expired, by Kafka's rules.
 *
 * The oldest segment expires first. A segment expires if its largest timestamp is older than `retention.ms`,
 * or if the log has at least `retention.bytes` without it. This applies only to topics with the cleanup
 * policy `delete`. The active segment can expire too. In this case, the log starts a new segment before the
 * old one is removed.
 *
 * If damage hides a segment's timestamps, its age counts from when the broker opened it. No record is then
 * deleted early, and the disk is still freed if there is no repair.
 *
 * A tiered log has its local limits instead, whatever its policy, and keeps what is not in the bucket.
 */
import type { AgeOf } from '../../base/retention-clock.ts'
import type { LogSegment } from './log-segment.ts'
import type { PartitionLog } from './partition-log.ts'
import { findHeldStart, isHeld, type RetentionLimits } from './retention-hold.ts'
import { largestTimestampOf } from './timestamp-search.ts'

export interface SegmentExpiry {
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
export type FirstSeen = (segment: LogSegment) => number

/** The offsets of a tiered partition that local retention needs. */
export interface TierOffsets {
  /** The start of the partition. Nobody reads the records below it. */
  readonly startOffset: number
  /** The records below it are safe in the bucket. */
  readonly copiedEnd: number
}

/**
 * Finds out which segments have expired, and returns the new log start. Does not change the log. `isUrgent`
 * means that the disk is nearly full, so that everything goes that is in the bucket.
 */
export async function findExpiredSegments(
  log: PartitionLog,
  ageOf: AgeOf,
  firstSeen: FirstSeen,
  tier: TierOffsets = { startOffset: 0, copiedEnd: 0 },
  isUrgent = false,
): Promise<SegmentExpiry> {
  const { settings } = log
  if (!settings.tier) {
    if (!settings.isDeleted) return { startOffset: log.startOffset, needsRoll: false }
    const scan = (limits: RetentionLimits) => findExpiredBelow(Infinity, limits, log, ageOf, firstSeen)
    if (!isHeld(settings)) return scan(settings)
    return expiryAt(log, await findHeldStart(log, async limits => (await scan(limits)).startOffset))
  }
  const limits = { ...settings.tier.local, ...(isUrgent && { retentionBytes: 0 }) }
  const expired = await findExpiredBelow(tier.copiedEnd, limits, log, ageOf, firstSeen)
  return expiryAt(log, Math.max(expired.startOffset, Math.min(tier.startOffset, log.committedEnd)))
}

function expiryAt(log: PartitionLog, startOffset: number): SegmentExpiry {
  return { startOffset, needsRoll: startOffset === log.endOffset && (log.active?.sizeBytes ?? 0) > 0 }
}

async function findExpiredBelow(
  limit: number,
  { retentionMs, retentionBytes }: RetentionLimits,
  log: PartitionLog,
  ageOf: AgeOf,
  firstSeen: FirstSeen,
): Promise<SegmentExpiry> {
  const { segments } = log
  let startOffset = log.startOffset
  let surplus = surplusBytes(log.sizeBytes, retentionBytes)
  for (const [i, segment] of [...segments].entries()) {
    const isActive = i === segments.length - 1
    if (isActive && (segment.sizeBytes === 0 || log.committedEnd < log.endOffset)) break
    const isSurplus = surplus >= segment.sizeBytes
    // Compaction has removed all its records, unless the file has lost them.
    const isEmpty = segment.sizeBytes === 0 && (await readLargestTimestamp(log, segment)) !== undefined
    // What was compacted before tiering began may lack the tombstone of a value that the bucket has.
    const isCleaned = log.settings.tier !== undefined && segment.baseOffset < log.cleanedTo
    const goesAtOnce = isEmpty || isSurplus || isCleaned
    if (!goesAtOnce && (await timeToExpiry(log, segment, ageOf, firstSeen, retentionMs)) >= 0) break
    if (segment.isDeleted) return { startOffset: log.startOffset, needsRoll: false } // the log began again
    surplus -= segment.sizeBytes
    const endOffset = segments[i + 1]?.baseOffset ?? log.endOffset
    if (endOffset > Math.min(limit, log.committedEnd)) break
    startOffset = Math.max(startOffset, endOffset)
    if (isActive) return { startOffset, needsRoll: true }
  }
  return { startOffset, needsRoll: false }
}

/** A part of a partition that expires as a whole. */
export interface Expirable {
  readonly endOffset: number
  readonly bytes: number
  /** The timestamp from which its age counts. */
  readonly retainedFromMs: number
}

/** Applies the same rules to other parts than segments, such as the pieces in a bucket. */
export class RetentionScan {
  /** The start of the partition without the parts that have expired so far. */
  startOffset: number
  readonly #isOld: (timestampMs: number) => boolean
  #surplus: number

  /** `bytes` is the size of all parts together. */
  constructor(
    { retentionMs, retentionBytes }: RetentionLimits,
    startOffset: number,
    bytes: number,
    ageOf: AgeOf,
  ) {
    this.startOffset = startOffset
    this.#isOld = timestampMs => retentionMs >= 0 && ageOf(timestampMs) > retentionMs
    this.#surplus = surplusBytes(bytes, retentionBytes)
  }

  /** Takes the next part, oldest first. The caller must stop at the first one that stays. */
  readonly expires = ({ endOffset, bytes, retainedFromMs }: Expirable): boolean => {
    if (endOffset > this.startOffset && this.#surplus < bytes && !this.#isOld(retainedFromMs)) return false
    this.#surplus -= bytes
    this.startOffset = Math.max(this.startOffset, endOffset)
    return true
  }
}

/**
 * Returns the number of bytes by which the log exceeds `retention.bytes`. The number is negative if the log
 * is smaller, or if there is no limit.
 */
function surplusBytes(sizeBytes: number, retentionBytes: number): number {
  const isBounded = retentionBytes >= 0 && Number.isFinite(retentionBytes)
  return isBounded ? sizeBytes - retentionBytes : Number.NEGATIVE_INFINITY
}

/** Returns the time until a segment is too old. It is negative afterwards, and infinite without a limit. */
export async function timeToExpiry(
  log: PartitionLog,
  segment: LogSegment,
  ageOf: AgeOf,
  firstSeen: FirstSeen,
  retentionMs = (log.settings.tier?.local ?? log.settings).retentionMs,
): Promise<number> {
  const { settings } = log
  if (retentionMs < 0 || retentionMs === Number.POSITIVE_INFINITY) return Number.POSITIVE_INFINITY
  const timestamp = await retainedFromMs(log, segment)
  // In a tiered log, a timestamp in the future must not keep this segment and all later ones on the disk.
  const isCredible = timestamp >= 0 && !(settings.tier && ageOf(timestamp) < 0)
  return retentionMs - ageOf(isCredible ? timestamp : firstSeen(segment))
}

/** Returns the timestamp from which a segment's age counts, or -1 if its records have none. */
export async function retainedFromMs(log: PartitionLog, segment: LogSegment): Promise<number> {
  return (await readLargestTimestamp(log, segment)) ?? Math.max(segment.openedAtMs, segment.maxTimestamp)
}

/** Returns a segment's largest timestamp, or -1 if it has none. Reports damage and returns undefined. */
export async function readLargestTimestamp(
  log: PartitionLog,
  segment: LogSegment,
): Promise<number | undefined> {
  try {
    return (await largestTimestampOf(log, segment)).timestamp
  } catch (error) {
    if (!log.damagedSegments.report(error, segment)) throw error
    return undefined
  }
}
