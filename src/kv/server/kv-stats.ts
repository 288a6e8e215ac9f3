/** The state of a store in numbers, for the metrics. Reading them costs no scan. */
import { isOutOfSpace } from '../machine/alarms.ts'
import type { RegionStats } from '../regions/region-admin.ts'
import { engineBytesOf } from './kv-size.ts'
import type { KvStore } from './kv-store.ts'

export interface KvStats {
  readonly isLeading: boolean
  readonly revision: number
  readonly compactedRevision: number
  readonly committedOffset: number
  readonly appliedOffset: number
  readonly leases: number
  readonly leasesMax: number
  readonly watchers: number
  readonly watchersMax: number
  /** Watchers that are behind, and read the changes that they have missed. */
  readonly slowWatchers: number
  /** Changes that wait for their watchers. */
  readonly pendingEvents: number
  readonly pendingEventBytes: number
  readonly pendingEventBytesMax: number
  /** Requests that are not answered yet. */
  readonly requests: number
  readonly requestsMax: number
  /** Commands of this node that are not applied yet. */
  readonly proposalsPending: number
  /** Commands whose outcome stayed unknown to this node. */
  readonly proposalsFailed: number
  /** Size of the files. */
  readonly diskBytes: number
  /** Size of the entries, as the quota counts it. */
  readonly bytes: number
  /** Infinite if there is no quota. */
  readonly quotaBytes: number
  readonly isOutOfSpace: boolean
  readonly regions: RegionStats
}

export function kvStatsOf(store: KvStore): KvStats {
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
    slowWatchers: watches.slowCount,
    pendingEvents: watches.pendingCount,
    pendingEventBytes: watches.pendingBytes,
    pendingEventBytesMax: limits.max.watchMemory,
    requests: limiter.requests,
    requestsMax: limits.max.requests,
    proposalsPending: region.pendingCount,
    proposalsFailed: limiter.failedCount,
    diskBytes: engineBytesOf(machine.engine),
    bytes: space.bytes,
    quotaBytes: limits.max.quota,
    isOutOfSpace: isOutOfSpace(machine.alarms),
    regions: routing.stats,
  }
}
