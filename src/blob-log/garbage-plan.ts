/**
 * Decides which segments of a blob log to rewrite. Kafka's dirty ratio would never fire for the few
 * tombstones of a large object, and would then rewrite the whole log. This plan picks the segments that are
 * half dead. So the log takes at most twice its live bytes, and each byte that is freed costs at most one
 * that is copied.
 *
 * A tombstone must stay while an earlier segment may have a record of its key. So tombstones go only in a
 * full pass, which rewrites all segments from the first one on. It runs when they take a twentieth of the
 * log.
 *
 * The counters are estimates. They guide the plan, and no record's life depends on them.
 */
import { type GroupableSegment, groupSegments } from '../storage/log/compaction/compaction.ts'

/** The share of dead bytes from which a segment is rewritten, and the same on a full disk. */
const DEAD_SHARE = 1 / 2
const URGENT_DEAD_SHARE = 1 / 16
const TOMBSTONE_SHARE = 1 / 20
/** A segment below this share of the full size is merged with its neighbours. */
const SMALL_SHARE = 1 / 8
const SMALL_RUN = 4
/** The space of a group returns only when all of it is read. */
const GROUP_SEGMENTS_MAX = 8

export interface WeighedSegment extends GroupableSegment {
  /** Bytes that a rewrite would free. */
  readonly deadBytes: number
  /** Bytes that only a full pass would free. */
  readonly tombstoneBytes: number
}

export interface GarbagePlan<Segment> {
  /** Each group becomes one segment. */
  readonly groups: Segment[][]
  readonly isFullPass: boolean
}

export interface PlanLimits {
  readonly segmentBytes: number
  readonly indexBytesMax: number
  readonly isDiskFull: boolean
}

export function isWorthRewriting(
  { sizeBytes, deadBytes }: WeighedSegment,
  { isDiskFull }: PlanLimits,
): boolean {
  return deadBytes > 0 && deadBytes >= sizeBytes * (isDiskFull ? URGENT_DEAD_SHARE : DEAD_SHARE)
}

/** `segments` are those that may be rewritten, from the first one of the log on. */
export function planCollection<Segment extends WeighedSegment>(
  segments: readonly Segment[],
  limits: PlanLimits,
): GarbagePlan<Segment> | undefined {
  // A merge needs room for the live records of all its segments, before it frees any of them.
  const groups = limits.isDiskFull
    ? segments.filter(segment => isWorthRewriting(segment, limits)).map(segment => [segment])
    : runsOf(segments, limits).flatMap(run => groupsOf(run, limits))
  // Wholly dead segments go first, because they need no room.
  groups.sort((a, b) => sumOf(a, restOf) - sumOf(b, restOf))
  if (groups.length > 0) return { groups, isFullPass: false }
  const tombstoneBytes = sumOf(segments, one => one.tombstoneBytes)
  if (tombstoneBytes === 0 || tombstoneBytes < sumOf(segments, one => one.sizeBytes) * TOMBSTONE_SHARE) return
  // After a crash in a merge, some of the old segments can come back. Their tombstones must then exist.
  return { groups: segments.map(segment => [segment]), isFullPass: true }
}

/** Returns the rows of adjacent segments that are half dead or small. */
function runsOf<Segment extends WeighedSegment>(
  segments: readonly Segment[],
  limits: PlanLimits,
): Segment[][] {
  const runs: Segment[][] = [[]]
  for (const segment of segments) {
    const fits = isWorthRewriting(segment, limits) || segment.sizeBytes < limits.segmentBytes * SMALL_SHARE
    if (runs.at(-1)!.length === GROUP_SEGMENTS_MAX || !fits) runs.push([])
    if (fits) runs.at(-1)!.push(segment)
  }
  return runs
}

function groupsOf<Segment extends WeighedSegment>(run: readonly Segment[], limits: PlanLimits): Segment[][] {
  const rewritten = run.map(segment => ({ ...segment, sizeBytes: restOf(segment), segment }))
  return groupSegments(rewritten, limits)
    .map(group => group.map(({ segment }) => segment))
    .filter(group => group.length >= SMALL_RUN || group.some(segment => isWorthRewriting(segment, limits)))
}

function restOf({ sizeBytes, deadBytes }: WeighedSegment): number {
  return sizeBytes - deadBytes
}

function sumOf<Item>(items: readonly Item[], numberOf: (item: Item) => number): number {
  return items.reduce((sum, item) => sum + numberOf(item), 0)
}
