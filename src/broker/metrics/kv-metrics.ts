/** Registers the metrics of the key-value store. They have no samples until the store is open. */
import { type MetricField, type Metrics, samplesBy } from '../../base/metrics.ts'
import type { KvStats } from '../../kv/server/kv-stats.ts'

export function registerKvMetrics(metrics: Metrics, stats: () => KvStats | undefined): void {
  const read = (field: MetricField<KvStats>) => () => {
    const now = stats()
    return now ? Number(now[field]) : []
  }
  const gauge = (name: string, help: string, field: MetricField<KvStats>) =>
    metrics.gauge(`loggerhead_kv_${name}`, help, read(field))

  gauge('leading', '1 on the broker that leads the key-value store.', 'isLeading')
  gauge('revision', 'Newest revision of the key-value store on this broker.', 'revision')
  gauge(
    'compacted_revision',
    'Revision before which the history of the key-value store has been compacted.',
    'compactedRevision',
  )
  gauge('committed_offset', "Committed offset of the key-value store's log.", 'committedOffset')
  gauge('applied_offset', "Applied offset of the key-value store's log.", 'appliedOffset')
  gauge('disk_bytes', 'Size of the files of the key-value store on this broker.', 'diskBytes')
  gauge(
    'bytes',
    "Size counted against the quota: that of the store's files or, near the quota, that of all keys " +
      'and values.',
    'bytes',
  )
  gauge('quota_bytes', 'The setting loggerhead.kv.quota.bytes.', 'quotaBytes')
  gauge('out_of_space', '1 while the NOSPACE alarm blocks writes to the key-value store.', 'isOutOfSpace')
  gauge('leases', 'Leases in the key-value store.', 'leases')
  gauge('leases_max', 'The setting loggerhead.kv.leases.max.', 'leasesMax')
  gauge('requests', 'Pending requests to the key-value store.', 'requests')
  gauge('requests_max', 'The setting loggerhead.kv.requests.max.', 'requestsMax')
  gauge(
    'proposals_pending',
    'Writes to the key-value store that have not been applied yet.',
    'proposalsPending',
  )
  metrics.counter(
    'loggerhead_kv_proposals_failed_total',
    'Writes to the key-value store that timed out or found no leader.',
    read('proposalsFailed'),
  )
  gauge('watchers', 'Key-value watches on this broker.', 'watchers')
  gauge('watchers_max', 'The setting loggerhead.kv.watchers.max.', 'watchersMax')
  gauge('slow_watchers', 'Watches that have fallen behind and are reading older changes.', 'slowWatchers')
  gauge('pending_events', 'Changes waiting to be delivered to watchers.', 'pendingEvents')
  gauge(
    'pending_event_bytes',
    'Memory used by changes waiting to be delivered to watchers.',
    'pendingEventBytes',
  )
  gauge(
    'pending_event_bytes_max',
    'Memory limit for changes waiting to be delivered to watchers.',
    'pendingEventBytesMax',
  )
  registerRegions(metrics, () => stats()?.regions)
}

function registerRegions(metrics: Metrics, stats: () => KvStats['regions'] | undefined): void {
  const gauge = (name: string, help: string, field: MetricField<KvStats['regions']>) =>
    metrics.gauge(`loggerhead_kv_${name}`, help, () => stats()?.[field] ?? [])
  gauge('regions', 'Regions of the key-value store. It is 1 until the first split.', 'regions')
  gauge('regions_leading', 'Regions that this broker leads.', 'leading')
  gauge('region_locks', 'Transaction locks in the regions that this broker leads.', 'locks')
  metrics.gauge(
    'loggerhead_kv_region_oldest_lock_seconds',
    'Age of the oldest lock in the regions that this broker leads.',
    () => {
      const now = stats()
      return now ? now.oldestLockMs / 1_000 : []
    },
  )
  gauge(
    'region_resolved_lag',
    'Maximum number of revisions by which a lock delays reads and watches in a region that this broker ' +
      'leads.',
    'resolvedLag',
  )
  const countsBy = (label: string, name: 'migrations' | 'retries') => () =>
    samplesBy(label, Object.entries(stats()?.[name] ?? {}))
  metrics.counter(
    'loggerhead_kv_region_hand_overs_total',
    'Splits and merges of regions that this broker has run, by result: split, merge or failed.',
    countsBy('result', 'migrations'),
  )
  metrics.counter(
    'loggerhead_kv_region_retries_total',
    'Region requests that this broker has retried, by reason: wrong_region, locked, no_leader or aborted.',
    countsBy('reason', 'retries'),
  )
}
