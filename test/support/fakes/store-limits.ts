import { KvLimits, type KvLimitValues } from '../../../src/kv/limits.ts'

/** Returns limits for a key-value store. Those that are not given are never reached. */
export function storeLimits(values: Partial<KvLimitValues> = {}): KvLimits {
  const none = Number.POSITIVE_INFINITY
  return new KvLimits({
    requestBytes: none,
    requests: none,
    requestMemory: none,
    operations: none,
    leases: none,
    transactions: none,
    watchers: none,
    watchMemory: none,
    quota: none,
    ...values,
  })
}
