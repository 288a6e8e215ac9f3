/** Computes the rate at which a counter grows, for metrics that Kafka defines as rates. */
import type { Clock } from '../../base/clock.ts'

/** Returns a function that tells by how much a counter has grown per second since its previous call. */
export function scrapeRate(clock: Clock, read: () => number): () => number {
  let last = { value: read(), at: clock.mono() }
  return () => {
    const before = last
    last = { value: read(), at: clock.mono() }
    return last.at > before.at ? ((last.value - before.value) / (last.at - before.at)) * 1_000 : 0
  }
}
