/** Computes the growth and the percentiles of a series of measurements. */
export interface Point {
  /** The time of the measurement in milliseconds, counted from any fixed moment. */
  at: number
  value: number
}

/**
 * Returns the growth per minute, as the slope of a straight line through the points (least squares). By
 * default, the first third of the time is ignored, because the broker is still filling its caches then.
 */
export function growthPerMinute(points: readonly Point[], warmUpShare = 1 / 3): number {
  const first = points[0]?.at ?? 0
  const last = points.at(-1)?.at ?? 0
  const settled = points.filter(({ at }) => at >= first + (last - first) * warmUpShare)
  const count = settled.length
  if (count < 2) return 0
  const meanAt = settled.reduce((sum, { at }) => sum + at, 0) / count
  const mean = settled.reduce((sum, { value }) => sum + value, 0) / count
  let above = 0
  let below = 0
  for (const { at, value } of settled) {
    above += (at - meanAt) * (value - mean)
    below += (at - meanAt) ** 2
  }
  return below === 0 ? 0 : (above / below) * 60_000
}

/**
 * Returns a percentile of the values. For example, a `share` of 0.99 means the 99th percentile. Returns 0 if
 * there are no values.
 */
export function percentile(values: readonly number[], share: number): number {
  const sorted = values.toSorted((a, b) => a - b)
  return sorted[Math.max(0, Math.ceil(share * sorted.length) - 1)] ?? 0
}
