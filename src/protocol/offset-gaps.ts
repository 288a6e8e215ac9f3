/**
 * Computes with the offsets of a partition whose offsets have jumped, as they do in a restore. Pure.
 *
 *     records │ marker, skipped offsets, marker │ records
 *           start                              end
 *
 * Invariant: no consumer gets a record from a gap, at any isolation level. So all its offsets stand for the
 * same position. A list of gaps is in ascending order, and they do not touch each other.
 */
import { type Decoded, int64 } from './schema.ts'

/** `end` is exclusive. */
export const gapFields = { start: int64, end: int64 }
export type OffsetGap = Readonly<Decoded<typeof gapFields>>

export const NO_GAPS: readonly OffsetGap[] = []

/** Returns the end of the gap that has an offset, or else the offset itself. */
export function pastGap(gaps: readonly OffsetGap[], offset: number): number {
  return gaps.find(({ start, end }) => start <= offset && offset < end)?.end ?? offset
}

/** Returns the number of offsets from `from` to before `to` that are in no gap. It is never negative. */
export function offsetsBetween(from: number, to: number, gaps = NO_GAPS): number {
  let count = Math.max(0, to - from)
  for (const { start, end } of gaps) count -= Math.max(0, Math.min(to, end) - Math.max(from, start))
  return count
}

/** Moves an offset by a number of offsets that are in no gap. A negative `shift` moves it back. */
export function shiftOffset(offset: number, shift: number, gaps = NO_GAPS): number {
  let shifted = offset + shift
  for (const { start, end } of shift < 0 ? gaps.toReversed() : gaps) {
    if (shift < 0 && start < offset && shifted < end) shifted -= Math.min(offset, end) - start
    if (shift > 0 && offset < end && start < shifted) shifted += end - Math.max(offset, start)
  }
  return shifted
}

/** Adds a gap, and joins it with those that it touches. */
export function withGap(gaps: readonly OffsetGap[], added: OffsetGap): OffsetGap[] {
  const before = gaps.filter(({ end }) => end < added.start)
  const after = gaps.filter(({ start }) => start > added.end)
  const joined = [added, ...gaps.slice(before.length, gaps.length - after.length)]
  const start = Math.min(...joined.map(one => one.start))
  return [...before, { start, end: Math.max(...joined.map(one => one.end)) }, ...after]
}

/** Removes the offsets from `from` to before `to` from the gaps. */
export function withoutOffsets(gaps: readonly OffsetGap[], from: number, to: number): readonly OffsetGap[] {
  if (from >= to) return gaps
  return gaps
    .flatMap(({ start, end }) => [
      { start, end: Math.min(end, from) },
      { start: Math.max(start, to), end },
    ])
    .filter(({ start, end }) => start < end)
}
