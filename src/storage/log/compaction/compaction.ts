/**
 * Decides which log to compact, up to which offset, and which of its segments to merge. The functions are
 * pure, and follow Kafka's rules.
 *
 * A log has three parts:
 * - The clean part is below `dirtyFrom`. Earlier rounds have compacted it, and have left at most one record
 *   of each key.
 * - The dirty part is from `dirtyFrom` to `dirtyTo`. The next round compacts it.
 * - The rest must not be changed. It has the active segment, records that are not durable or not committed,
 *   and records younger than `min.compaction.lag.ms`.
 *
 * A round reads the keys of the dirty part. It then rewrites the clean and the dirty part.
 */
import type { LogSettings } from '../log-settings.ts'

export interface CleanableSegment {
  baseOffset: number
  bytes: number
  /**
   * Largest timestamp, or −1 if the records have no timestamps. Used only if `min.compaction.lag.ms` is set.
   */
  largestTimestamp: number
  /** Timestamp of the first batch, or −1. Used only if `max.compaction.lag.ms` is set. */
  firstTimestamp: number
}

export interface CleanableLog {
  startOffset: number
  /** End offset of the part that was already compacted. */
  cleanedTo: number
  /** Base offset of the first segment that must not be changed. */
  untouchableFrom: number
  segments: readonly CleanableSegment[]
  settings: LogSettings
}

export interface CleaningPlan {
  dirtyFrom: number
  /** Base offset of the first segment that this compaction does not rewrite. */
  dirtyTo: number
  dirtyBytes: number
  /** Size of the dirty part, divided by the size of the clean and the dirty part together. */
  dirtyRatio: number
  /** True if a dirty record has waited longer than `max.compaction.lag.ms` for compaction. */
  isOverdue: boolean
}

/** Returns the plan for a round of compaction that would begin now. */
export function planCleaning(log: CleanableLog, nowMs: number): CleaningPlan {
  const { segments, settings, startOffset, cleanedTo, untouchableFrom } = log
  const dirtyFrom = Math.max(startOffset, cleanedTo)
  let dirtyTo = untouchableFrom
  let cleanBytes = 0
  let dirtyBytes = 0
  let oldestDirty = Number.POSITIVE_INFINITY
  for (const [i, { baseOffset, bytes, largestTimestamp, firstTimestamp }] of segments.entries()) {
    if (baseOffset >= untouchableFrom) break
    const isDirty = (segments[i + 1]?.baseOffset ?? untouchableFrom) > dirtyFrom
    const isYoung = settings.minCompactionLagMs > 0 && largestTimestamp > nowMs - settings.minCompactionLagMs
    if (isDirty && isYoung) {
      dirtyTo = baseOffset
      break
    }
    if (!isDirty) cleanBytes += bytes
    else dirtyBytes += bytes
    if (isDirty && bytes > 0 && firstTimestamp >= 0) oldestDirty = Math.min(oldestDirty, firstTimestamp)
  }
  const allBytes = cleanBytes + dirtyBytes
  const lagMs = Math.max(settings.maxCompactionLagMs, settings.minCompactionLagMs)
  return {
    dirtyFrom,
    dirtyTo: Math.max(dirtyFrom, dirtyTo),
    dirtyBytes,
    dirtyRatio: allBytes === 0 ? 0 : dirtyBytes / allBytes,
    isOverdue: dirtyBytes > 0 && nowMs - oldestDirty > lagMs,
  }
}

/**
 * Returns true if the log needs compaction, because its dirty ratio is too high, or because a record has
 * waited too long.
 */
export function isDueForCleaning(plan: CleaningPlan, { minCleanableDirtyRatio }: LogSettings): boolean {
  return plan.dirtyBytes > 0 && (plan.isOverdue || plan.dirtyRatio > minCleanableDirtyRatio)
}

/**
 * Returns the plan with the highest dirty ratio, or undefined if there are no plans. The log of this plan is
 * compacted first.
 */
export function pickDirtiest<Plan extends CleaningPlan>(plans: readonly Plan[]): Plan | undefined {
  return plans.reduce<Plan | undefined>(
    (best, plan) => (best && best.dirtyRatio >= plan.dirtyRatio ? best : plan),
    undefined,
  )
}

export interface GroupableSegment {
  readonly baseOffset: number
  readonly sizeBytes: number
  readonly indexBytes: number
  readonly endOffset: number | undefined
}

const RELATIVE_OFFSET_MAX = 2 ** 31 - 1

/**
 * Groups adjacent segments. Compaction merges each group into one segment. Without this, a compacted log
 * would consist of many tiny files.
 */
export function groupSegments<Segment extends GroupableSegment>(
  segments: readonly Segment[],
  { segmentBytes, indexBytesMax }: { segmentBytes: number; indexBytesMax: number },
): Segment[][] {
  const groups: Segment[][] = []
  let bytes = 0
  let indexBytes = 0
  for (const segment of segments) {
    const group = groups.at(-1)
    const fits =
      group !== undefined &&
      group.at(-1)!.endOffset === segment.baseOffset &&
      bytes + segment.sizeBytes <= segmentBytes &&
      indexBytes + segment.indexBytes <= indexBytesMax &&
      (segment.endOffset ?? segment.baseOffset) - group[0]!.baseOffset <= RELATIVE_OFFSET_MAX
    if (fits) {
      group.push(segment)
      bytes += segment.sizeBytes
      indexBytes += segment.indexBytes
    } else {
      groups.push([segment])
      bytes = segment.sizeBytes
      indexBytes = segment.indexBytes
    }
  }
  return groups
}
