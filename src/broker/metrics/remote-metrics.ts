/**
 * Registers the metrics of tiered storage. Only its leader reports a partition, so the sum over all brokers
 * counts each one once. A broker without tiering reports zeros.
 */
import type { MetricSample, Metrics } from '../../base/metrics.ts'
import type { ObjectStoreMethod } from '../../base/objects/metered-object-store.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import type { BrokerContext } from '../dispatch/broker-context.ts'

const METHODS: readonly ObjectStoreMethod[] = ['put', 'get', 'list', 'delete']

export function registerRemoteMetrics(metrics: Metrics, context: BrokerContext): void {
  const ofEach = (methods: readonly ObjectStoreMethod[], field: 'requests' | 'errors' | 'bytes') => () =>
    methods.map(method => ({ labels: { method }, value: context.remote?.traffic[method][field] ?? 0 }))
  metrics.counter(
    'loggerhead_remote_requests_total',
    'Requests to the object store.',
    ofEach(METHODS, 'requests'),
  )
  metrics.counter(
    'loggerhead_remote_errors_total',
    'Failed requests to the object store.',
    ofEach(METHODS, 'errors'),
  )
  metrics.counter(
    'loggerhead_remote_traffic_bytes_total',
    'Bytes sent to the object store (put), and received from it (get).',
    ofEach(['put', 'get'], 'bytes'),
  )
  metrics.gauge(
    'loggerhead_remote_problem',
    '1 while the health check reports a problem with tiered storage.',
    () => Number(context.remote?.problem !== undefined),
  )
  registerPartitions(metrics, context)
  registerReads(metrics, context)
}

function registerReads(metrics: Metrics, context: BrokerContext): void {
  const cache = () => context.remote?.reader.cache
  metrics.counter(
    'loggerhead_remote_read_bytes_total',
    'Bytes of remote data served to readers, and bytes that the cache loaded to serve them. Cache hits ' +
      'make the former larger.',
    () => [
      { labels: { what: 'served' }, value: cache()?.counters.servedBytes ?? 0 },
      { labels: { what: 'loaded' }, value: cache()?.counters.bytes ?? 0 },
    ],
  )
  metrics.gauge('loggerhead_remote_cache_bytes', 'Size of the cache for remote data.', () => [
    { labels: { kind: 'memory' }, value: cache()?.memoryBytes ?? 0 },
    { labels: { kind: 'disk' }, value: cache()?.folderBytes ?? 0 },
  ])
  metrics.counter(
    'kafka_server_brokertopicmetrics_remotefetcherrors_total',
    'Failed reads from the remote store.',
    () => context.remote?.reader.counters.failures ?? 0,
  )
}

function registerPartitions(metrics: Metrics, context: BrokerContext): void {
  const led = () => (context.remote ? [...context.cluster.partitions].filter(isLedAndTiered) : [])
  const lagOf = (partition: Partition) => context.remote?.tiers.roundOf(partition)?.lag ?? { bytes: 0, ms: 0 }
  const byTopic = (read: (partition: Partition) => number) => (): MetricSample[] => {
    const sumOf = (partitions: readonly Partition[]) => partitions.reduce((sum, one) => sum + read(one), 0)
    const all = led()
    const topics = [...Map.groupBy(all, ({ topic }) => topic)]
    const samples = topics.map(([topic, partitions]) => ({ labels: { topic }, value: sumOf(partitions) }))
    return [{ labels: {}, value: sumOf(all) }, ...samples]
  }
  metrics.gauge(
    'kafka_server_brokertopicmetrics_remotelogsizebytes',
    'Bytes of record batches in the remote store. Total, and by topic.',
    byTopic(({ tier }) => tier!.record.bytes),
  )
  metrics.gauge(
    'kafka_server_brokertopicmetrics_remotecopylagbytes',
    'Bytes waiting to be uploaded. Total, and by topic.',
    byTopic(partition => lagOf(partition).bytes),
  )
  metrics.gauge(
    'loggerhead_remote_upload_lag_seconds',
    'Longest time that records of any partition have been waiting to be uploaded.',
    () => led().reduce((longest, partition) => Math.max(longest, lagOf(partition).ms), 0) / 1_000,
  )
}

function isLedAndTiered({ tier, replica }: Partition): boolean {
  return tier !== undefined && replica.isServing
}
