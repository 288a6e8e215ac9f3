import { Limits, type LimitValues } from '../../../src/kv/limits.ts'

/** Returns limits for a key-value store. Those that are not given are never reached. */
export function storeLimits(values: Partial<LimitValues> = {}): Limits {
  const none = Number.POSITIVE_INFINITY
  return new Limits({
    requestBytes: none,
    requests: none,
    requestMemory: none,
    operations: none,
    leases: none,
    transactions: none,
    watchers: none,
    streamWatchers: none,
    watchMemory: none,
    quota: none,
    ...values,
  })
}
