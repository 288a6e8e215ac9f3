/** Computes exponential backoff. A caller that needs jitter adds it, from its own source of randomness. */

export interface BackoffRange {
  /** The delay before the first retry. */
  readonly minMs: number
  /** The longest delay. It wins if it is below `minMs`. */
  readonly maxMs: number
  /** How much the delay grows with each retry. By default, it doubles. */
  readonly factor?: number
}

/** Returns the delay before the next retry. `retries` counts those made so far, so it begins at 0. */
export function backoffMs(retries: number, { minMs, maxMs, factor = 2 }: BackoffRange): number {
  // The power overflows after about a thousand retries, and 0 × Infinity is NaN.
  return minMs === 0 ? 0 : Math.min(minMs * factor ** retries, maxMs)
}
