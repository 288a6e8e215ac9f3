/** Finds the segment for an offset, among segments that are sorted by their base offsets. */
import { partitionPoint } from '../../base/collections/sorted-set.ts'

type Based = { readonly baseOffset: number }

/** Returns the last segment that begins at or before an offset. */
export function findSegmentAt<Segment extends Based>(
  segments: readonly Segment[],
  offset: number,
): Segment | undefined {
  return segments[indexAt(segments, offset)]
}

/** Returns the segments that may have this offset or later ones. */
export function segmentsFrom<Segment extends Based>(segments: readonly Segment[], offset: number): Segment[] {
  return segments.slice(Math.max(0, indexAt(segments, offset)))
}

function indexAt(segments: readonly Based[], offset: number): number {
  return partitionPoint(segments, ({ baseOffset }) => baseOffset <= offset) - 1
}
