/** Registers the metrics of the key-value store. They have no samples until the store is open. */
import type { Metrics } from '../../base/metrics.ts'
import type { KvStats } from '../../kv/server/kv-stats.ts'

export function registerKvMetrics(metrics: Metrics, stats: () => KvStats | undefined): void {
  const read = (pick: (stats: KvStats) => number | boolean) => () => {
    const now = stats()
    return now ? [{ labels: {}, value: Number(pick(now)) }] : []
  }
  const gauge = (name: string, help: string, pick: (stats: KvStats) => number | boolean) =>
    metrics.gauge(`loggerhead_kv_${name}`, help, read(pick))

  gauge('leading', '1 on the broker that leads the key-value store.', one => one.isLeading)
  gauge('revision', 'Newest revision of the key-value store on this broker.', one => one.revision)
  gauge(
    'compacted_revision',
    'Revision before which the key-value store has forgotten its history.',
    one => one.compactedRevision,
  )
  gauge(
    'committed_offset',
    'End of the committed part of the log of the key-value store.',
    one => one.committedOffset,
  )
  gauge('applied_offset', 'End of the part of this log that is applied.', one => one.appliedOffset)
  gauge('disk_bytes', 'Size of the files of the key-value store on this broker.', one => one.diskBytes)
  gauge(
    'bytes',
    'Size that the quota limits: that of its files, and near the quota that of all its keys and values.',
    one => one.bytes,
  )
  gauge('quota_bytes', 'The setting loggerhead.kv.quota.bytes.', one => one.quotaBytes)
  gauge(
    'out_of_space',
    '1 while the alarm NOSPACE stops writes to the key-value store.',
    one => one.isOutOfSpace,
  )
  gauge('leases', 'Leases in the key-value store.', one => one.leases)
  gauge('leases_max', 'The setting loggerhead.kv.leases.max.', one => one.leasesMax)
  gauge('requests', 'Requests to the key-value store that are not answered yet.', one => one.requests)
  gauge('requests_max', 'The setting loggerhead.kv.requests.max.', one => one.requestsMax)
  gauge(
    'proposals_pending',
    'Writes to the key-value store that are not applied yet.',
    one => one.proposalsPending,
  )
  metrics.counter(
    'loggerhead_kv_proposals_failed_total',
    'Writes to the key-value store that were not confirmed in time, or had no leader.',
    read(one => one.proposalsFailed),
  )
  registerWatches(gauge)
  registerRegions(metrics, gauge, stats)
}

type Gauge = (name: string, help: string, pick: (stats: KvStats) => number) => void

function registerWatches(gauge: Gauge): void {
  gauge('watchers', 'Watches of the key-value store on this broker.', one => one.watchers)
  gauge('watchers_max', 'The setting loggerhead.kv.watchers.max.', one => one.watchersMax)
  gauge('slow_watchers', 'Watches that are behind, and read older changes.', one => one.slowWatchers)
  gauge('pending_events', 'Changes that wait for their watchers.', one => one.pendingEvents)
  gauge(
    'pending_event_bytes',
    'Memory for the changes that watchers have not taken yet.',
    one => one.pendingEventBytes,
  )
  gauge(
    'pending_event_bytes_max',
    'The setting loggerhead.kv.watch.memory.bytes.',
    one => one.pendingEventBytesMax,
  )
}

function registerRegions(metrics: Metrics, gauge: Gauge, stats: () => KvStats | undefined): void {
  gauge(
    'regions',
    'Regions of the key-value store. It is 1 until the first split.',
    one => one.regions.regions,
  )
  gauge('regions_leading', 'Regions that this broker leads.', one => one.regions.leading)
  gauge(
    'region_locks',
    'Locks of transactions in the regions that this broker leads.',
    one => one.regions.locks,
  )
  gauge(
    'region_oldest_lock_seconds',
    'Age of the oldest lock in the regions that this broker leads.',
    one => one.regions.oldestLockMs / 1_000,
  )
  gauge(
    'region_resolved_lag',
    'Most revisions by which a lock holds back the reads and watches of a region that this broker leads.',
    one => one.regions.resolvedLag,
  )
  const countsBy = (label: string, name: 'migrations' | 'retries') => () =>
    Object.entries(stats()?.regions[name] ?? {}).map(([key, value]) => ({ labels: { [label]: key }, value }))
  metrics.counter(
    'loggerhead_kv_region_hand_overs_total',
    'Splits and merges of regions that this broker has run, by result: split, merge or failed.',
    countsBy('result', 'migrations'),
  )
  metrics.counter(
    'loggerhead_kv_region_retries_total',
    'Requests that this broker has sent to a region again, by reason: wrong_region, locked, no_leader or aborted.',
    countsBy('reason', 'retries'),
  )
}
