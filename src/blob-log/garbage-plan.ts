/**
 * Decides which segments of a blob log to rewrite. Kafka's dirty ratio would never fire for the few
 * tombstones of a large object, and would then rewrite the whole log. This plan picks the segments that are
 * half dead. So the log takes at most twice its live bytes, and each byte that is freed costs at most one
 * that is copied. When the disk runs short, space is worth more copying, and less garbage is enough.
 *
 * A tombstone must stay while an earlier segment may have a record of its key. So tombstones go only in a
 * full pass, which rewrites all segments from the first one on. It runs when they take a twentieth of the
 * log. It ends before a damaged segment, which no plan includes.
 *
 * The counters are estimates. They guide the plan, and no record's life depends on them.
 */
import { type GroupableSegment, groupSegments } from '../storage/log/compaction/compaction.ts'

/** The share of dead bytes from which a segment is rewritten. */
const DEAD_SHARE = 1 / 2
/** The same, while the log has more garbage than the disk has room. */
const SCARCE_DEAD_SHARE = 1 / 16
/** The same on a full disk. Such a rewrite is costly, so a plan has only the best one. */
const LAST_DEAD_SHARE = 1 / 256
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
  readonly isDamaged: boolean
}

export interface GarbagePlan<Segment> {
  /** Each group becomes one segment. */
  readonly groups: Segment[][]
  readonly isFullPass: boolean
}

export interface GarbagePlanLimits {
  readonly segmentBytes: number
  readonly indexBytesMax: number
  /** Bytes of data that the disk still takes. It is full at 0. */
  readonly freeBytes: number
  /** Bytes of the whole log that are not live. */
  readonly garbageBytes: number
  /** Whether another replica has no room. It may need a copy of this log without the garbage. */
  readonly hasFullPeer?: boolean
  /** Whether such a replica waits for the copy, and has room for the live records. */
  readonly mustShrink?: boolean
}

export function isWorthRewriting(segment: WeighedSegment, limits: GarbagePlanLimits): boolean {
  const { freeBytes, garbageBytes, hasFullPeer, mustShrink } = limits
  if (freeBytes === 0 || mustShrink) return deadShareOf(segment) >= LAST_DEAD_SHARE
  return deadShareOf(segment) >= (hasFullPeer || garbageBytes > freeBytes ? SCARCE_DEAD_SHARE : DEAD_SHARE)
}

/** `segments` are those that may be rewritten, from the first one of the log on. */
export function planCollection<Segment extends WeighedSegment>(
  segments: readonly Segment[],
  limits: GarbagePlanLimits,
): GarbagePlan<Segment> | undefined {
  const whole = segments.filter(({ isDamaged }) => !isDamaged)
  const groups =
    limits.freeBytes === 0
      ? urgentOf(whole, limits).map(segment => [segment])
      : runsOf(whole, limits).flatMap(run => groupsOf(run, limits))
  // Wholly dead segments go first, because they need no room.
  groups.sort((a, b) => sumOf(a, restOf) - sumOf(b, restOf))
  if (groups.length > 0) return { groups, isFullPass: false }
  const passed = whole.filter((segment, index) => segment === segments[index])
  const tombstoneBytes = sumOf(passed, one => one.tombstoneBytes)
  if (tombstoneBytes === 0 || tombstoneBytes < sumOf(passed, one => one.sizeBytes) * TOMBSTONE_SHARE) return
  // After a crash in a merge, some of the old segments can come back. Their tombstones must then exist.
  return { groups: passed.map(segment => [segment]), isFullPass: true }
}

/** Returns the segments to rewrite on a full disk. */
function urgentOf<Segment extends WeighedSegment>(
  segments: readonly Segment[],
  limits: GarbagePlanLimits,
): Segment[] {
  return segments
    .filter(segment => isWorthRewriting(segment, limits))
    .sort((a, b) => deadShareOf(b) - deadShareOf(a))
    .filter((segment, rank) => rank === 0 || deadShareOf(segment) >= SCARCE_DEAD_SHARE)
}

/** Returns the rows of adjacent segments that are half dead or small. */
function runsOf<Segment extends WeighedSegment>(
  segments: readonly Segment[],
  limits: GarbagePlanLimits,
): Segment[][] {
  const runs: Segment[][] = [[]]
  for (const segment of segments) {
    const fits = isWorthRewriting(segment, limits) || segment.sizeBytes < limits.segmentBytes * SMALL_SHARE
    if (runs.at(-1)!.length === GROUP_SEGMENTS_MAX || !fits) runs.push([])
    if (fits) runs.at(-1)!.push(segment)
  }
  return runs
}

function groupsOf<Segment extends WeighedSegment>(
  run: readonly Segment[],
  limits: GarbagePlanLimits,
): Segment[][] {
  const rewritten = run.map(segment => ({ ...segment, sizeBytes: restOf(segment), segment }))
  // A merge needs room for the live records of all its segments, before it frees any of them.
  const segmentBytes = Math.min(limits.segmentBytes, limits.freeBytes / 4)
  return groupSegments(rewritten, { ...limits, segmentBytes })
    .map(group => group.map(({ segment }) => segment))
    .filter(group => group.length >= SMALL_RUN || group.some(segment => isWorthRewriting(segment, limits)))
}

function deadShareOf({ sizeBytes, deadBytes }: WeighedSegment): number {
  return deadBytes / Math.max(1, sizeBytes)
}

function restOf({ sizeBytes, deadBytes }: WeighedSegment): number {
  return sizeBytes - deadBytes
}

function sumOf<Item>(items: readonly Item[], numberOf: (item: Item) => number): number {
  return items.reduce((sum, item) => sum + numberOf(item), 0)
}
