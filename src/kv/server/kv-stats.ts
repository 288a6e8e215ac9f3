/** The state of a store in numbers, for the metrics. Reading them costs no scan. */
import { isOutOfSpace } from '../machine/alarms.ts'
import { engineBytesOf } from './kv-size.ts'
import type { KvStore } from './kv-store.ts'

export type KvStats = Readonly<ReturnType<typeof kvStatsOf>>

export function kvStatsOf(store: KvStore) {
  const { region, watches, limiter, limits, space, routing } = store
  const { machine, leases } = region
  return {
    isLeading: region.isLeading,
    revision: store.revision,
    compactedRevision: store.compactedRevision,
    committedOffset: region.committedEnd,
    appliedOffset: machine.appliedEnd,
    leases: leases.count,
    leasesMax: limits.max.leases,
    watchers: watches.count,
    watchersMax: limits.max.watchers,
    /** Watchers that are behind, and read the changes that they have missed. */
    slowWatchers: watches.slowCount,
    /** Changes that wait for their watchers. */
    pendingEvents: watches.pendingCount,
    pendingEventBytes: watches.pendingBytes,
    pendingEventBytesMax: limits.max.watchMemory,
    /** Requests that are not answered yet. */
    requests: limiter.requests,
    requestsMax: limits.max.requests,
    /** Commands of this node that are not applied yet. */
    proposalsPending: region.pendingCount,
    /** Commands whose outcome stayed unknown to this node. */
    proposalsFailed: limiter.failedCount,
    /** Size of the files. */
    diskBytes: engineBytesOf(machine.engine),
    /** Size of the entries, as the quota counts it. */
    bytes: space.size.bytes,
    /** Infinite if there is no quota. */
    quotaBytes: limits.max.quota,
    isOutOfSpace: isOutOfSpace(machine.alarms),
    regions: routing.stats,
  }
}
