/** Registers the metrics of backups. `loggerhead backup` is another process, and reports through a file. */
import { type BackupStatus, readBackupStatus } from '../../backup/backup-status.ts'
import type { MetricRegistry } from '../../base/metrics.ts'
import { nodesOf } from '../../cluster/metadata/metadata-image.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import type { BrokerContext } from '../dispatch/broker-context.ts'

/** A disk that hangs must not take all other metrics with it. They then have the last status. */
const READ_MS_MAX = 500

export function registerBackupMetrics(
  metrics: MetricRegistry,
  {
    config,
    clock,
    cluster,
    directories,
  }: Pick<BrokerContext, 'config' | 'clock' | 'cluster' | 'directories'>,
  startedAtMs: number,
): void {
  const { root, environment } = directories[0]!
  const listed = config.value('loggerhead.backup.brokers').map(Number)
  // After a cluster has grown, the listed brokers' backups still succeed, but lack some partitions.
  const isUncovered = ({ topic, index }: Partition) => {
    const image = cluster.metadata.findTopic(topic)?.partitions[index]
    return image !== undefined && !nodesOf(image).some(id => listed.includes(id))
  }
  const isExpected = () =>
    listed.includes(cluster.nodeId) ||
    (listed.length > 0 && Iterator.from(cluster.partitions).some(isUncovered))
  let status: BackupStatus = {}
  let reading: Promise<void> | undefined
  metrics.beforeReading(() => {
    reading ??= readBackupStatus(environment.disk, root).then(read => {
      status = read
      reading = undefined
    })
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = clock.after(READ_MS_MAX, resolve, 'backup-status')
    return Promise.race([reading, promise]).finally(() => timer.cancel())
  })
  const seconds = (ms: number | undefined) =>
    ms === undefined ? [] : [{ labels: {}, value: Math.max(0, Math.floor(ms / 1_000)) }]
  metrics.gauge(
    'loggerhead_backup_last_success_timestamp_seconds',
    "Start time of this broker's latest successful backup. Absent if there is none.",
    () => seconds(status.succeededAtMs),
  )
  metrics.gauge(
    'loggerhead_backup_age_seconds',
    "Age of this broker's latest successful backup. If backups are scheduled but none has succeeded, " +
      'the time since they were first expected.',
    () => {
      const sinceMs = status.succeededAtMs ?? status.scheduledAtMs ?? (isExpected() ? startedAtMs : undefined)
      return seconds(sinceMs === undefined ? undefined : clock.wall() - sinceMs)
    },
  )
  metrics.gauge(
    'loggerhead_backup_scheduled',
    '1 if loggerhead backup --keep has run on this broker, or if loggerhead.backup.brokers lists it or misses one of its partitions.',
    () => Number(status.scheduledAtMs !== undefined || isExpected()),
  )
}
