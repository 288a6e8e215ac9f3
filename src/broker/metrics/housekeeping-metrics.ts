/** Registers the metrics of disk space, retention, compaction, the scrubber and patches. */
import type { MetricField, Metrics } from '../../base/metrics.ts'
import type { DirectorySpace } from '../../storage/directory/disk-space-monitor.ts'
import type { Housekeeping } from '../admin/housekeeping.ts'

export function registerHousekeepingMetrics(metrics: Metrics, { space, ...workers }: Housekeeping): void {
  const ofEach = (field: MetricField<DirectorySpace>) => () =>
    Array.from(space.directories, disk => ({ labels: { directory: disk.root }, value: Number(disk[field]) }))
  metrics.gauge(
    'loggerhead_disk_available_bytes',
    'Free space on the disk of a log directory.',
    ofEach('availableBytes'),
  )
  metrics.gauge(
    'loggerhead_disk_reserve_bytes',
    'Free space below which produce requests are rejected.',
    ofEach('reserveBytes'),
  )
  metrics.gauge(
    'loggerhead_disk_alert',
    '1 while disk usage exceeds loggerhead.disk.alert.ratio and less than loggerhead.disk.alert.bytes ' +
      'is free.',
    ofEach('isAlerting'),
  )
  metrics.gauge(
    'loggerhead_disk_refusing',
    '1 while produce requests are rejected for lack of disk space.',
    ofEach('isRefusing'),
  )
  registerWorkers(metrics, workers)
  registerRepairs(metrics, workers)
}

function registerRepairs(metrics: Metrics, { scrubber, repairs }: Omit<Housekeeping, 'space'>): void {
  metrics.counter('loggerhead_scrub_bytes_total', 'Bytes that the scrubber has read.', () => scrubber.bytes)
  metrics.gauge(
    'loggerhead_scrub_completed_timestamp_seconds',
    'When the scrubber last completed a pass over a log directory, or 0 before the first pass.',
    () =>
      Array.from(scrubber.progress, ([{ root }, { completedAt = 0 }]) => ({
        labels: { directory: root },
        value: Math.floor(completedAt / 1_000),
      })),
  )
  metrics.counter(
    'loggerhead_patched_batches_total',
    'Corrupt batches that were repaired from other replicas.',
    () => repairs.patchedBatches,
  )
}

function registerWorkers(metrics: Metrics, { retention, cleaner }: Omit<Housekeeping, 'space'>): void {
  metrics.counter(
    'loggerhead_retention_segments_total',
    'Segments deleted by retention.',
    () => retention.counters.segments,
  )
  metrics.counter(
    'loggerhead_retention_bytes_total',
    'Bytes deleted by retention.',
    () => retention.counters.bytes,
  )
  metrics.counter('loggerhead_compaction_rounds_total', 'Log compaction runs.', () => cleaner.counters.rounds)
  metrics.counter(
    'loggerhead_compaction_bytes_total',
    'Bytes read by compaction, and bytes retained afterwards.',
    () => [
      { labels: { what: 'read' }, value: cleaner.counters.bytesBefore },
      { labels: { what: 'left' }, value: cleaner.counters.bytesAfter },
    ],
  )
  metrics.gauge(
    'loggerhead_compaction_uncleanable_logs',
    'Logs that cannot be compacted because of an error.',
    () => cleaner.counters.uncleanable,
  )
}
