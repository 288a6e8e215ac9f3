/**
 * Registers Kafka's own metrics, with the names that the JMX exporter produces if it uses Strimzi's rules.
 * Only metrics that common dashboards and alerts use are included.
 *
 * Only the leader of a partition knows which replicas are in sync. Followers report 0 for what they do not
 * know, as in Kafka, so the sum over all brokers is right.
 */
import type { MetricField, MetricLabels, MetricSample, Metrics } from '../../base/metrics.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import type { TopicTraffic } from '../../cluster/partitions/topic-traffic.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import type { SocketServer } from '../connections/socket-server.ts'
import type { Dispatcher } from '../dispatch/dispatch.ts'
import { type ClusterMetricSources, registerClusterMetrics } from './cluster-metrics.ts'
import { partitionSamples } from './exporter-metrics.ts'
import type { ReplicaStates } from './replica-states.ts'

export interface KafkaMetricSources extends ClusterMetricSources {
  server: SocketServer
  dispatcher: Dispatcher
  directories: readonly LogDirectory[]
  states: ReplicaStates
}

export function registerKafkaMetrics(metrics: Metrics, parts: KafkaMetricSources): void {
  registerTraffic(metrics, parts)
  registerReplicas(metrics, parts)
  registerReplication(metrics, parts)
  registerDirectories(metrics, parts)
  registerPartitions(metrics, parts)
  registerClusterMetrics(metrics, parts)
  registerRequests(metrics, parts)
}

function registerTraffic(metrics: Metrics, { cluster }: KafkaMetricSources): void {
  const { metadata, partitions } = cluster
  const counter = (name: string, help: string, field: MetricField<TopicTraffic>) =>
    metrics.counter(`kafka_server_brokertopicmetrics_${name}_total`, `${help} Total, and by topic.`, () => {
      let total = partitions.unknownTopicTraffic[field]
      const samples: MetricSample[] = []
      for (const [topic, traffic] of partitions.traffic) {
        total += traffic[field]
        if (metadata.findTopic(topic)) samples.push({ labels: { topic }, value: traffic[field] })
      }
      return [{ labels: {}, value: total }, ...samples]
    })
  counter('messagesin', 'Records appended by clients.', 'messagesIn')
  counter('bytesin', 'Bytes of record batches appended by clients.', 'bytesIn')
  counter('bytesout', 'Bytes of record batches sent to clients.', 'bytesOut')
  counter('totalproducerequests', 'Partitions in Produce requests.', 'produceRequests')
  counter('failedproducerequests', 'Partitions in Produce requests that failed.', 'failedProduceRequests')
  counter('totalfetchrequests', 'Partitions in Fetch responses.', 'fetchRequests')
  counter('failedfetchrequests', 'Partitions in Fetch responses with an error.', 'failedFetchRequests')
}

function registerReplicas(metrics: Metrics, { cluster, states, isOffline }: KafkaMetricSources): void {
  const { partitions } = cluster
  const count = (name: string, help: string, isCounted: (partition: Partition) => boolean) =>
    metrics.gauge(`kafka_server_replicamanager_${name}`, help, () => [...partitions].filter(isCounted).length)
  count('leadercount', 'Partitions that this broker leads.', one => states.isLedHere(one))
  count('partitioncount', 'Partitions that have a replica on this broker.', () => true)
  count('offlinereplicacount', 'Partitions that are offline.', isOffline)
  count(
    'underreplicatedpartitions',
    'Under-replicated partitions that this broker leads: some of their replicas are out of sync.',
    one => states.isUnderReplicated(one),
  )
  count(
    'underminisrpartitioncount',
    'Partitions led by this broker that have fewer in-sync replicas than min.insync.replicas.',
    one => isBelowMin(states.spareOf(one)),
  )
  count(
    'atminisrpartitioncount',
    'Partitions led by this broker that have exactly min.insync.replicas in-sync replicas.',
    one => states.spareOf(one) === 0,
  )
  metrics.gauge(
    'kafka_server_replicamanager_reassigningpartitions',
    'Partitions led by this broker that are being reassigned to other brokers.',
    () => cluster.assignments.movingCount,
  )
}

function registerReplication(metrics: Metrics, { cluster, states }: KafkaMetricSources): void {
  metrics.counter(
    'kafka_server_replicamanager_isrshrinks_total',
    'Times that the in-sync replica set shrank for a partition led by this broker.',
    () => cluster.quorum?.replicas.counters.shrinks ?? 0,
  )
  metrics.counter(
    'kafka_server_replicamanager_isrexpands_total',
    'Times that the in-sync replica set expanded for a partition led by this broker.',
    () => cluster.quorum?.replicas.counters.expansions ?? 0,
  )
  metrics.gauge(
    'kafka_server_replicafetchermanager_maxlag',
    'Maximum lag of any reachable follower, in records. Reported by the leader, whereas in Kafka the ' +
      'follower reports it.',
    () => {
      let lag = 0
      for (const partition of cluster.partitions) lag = Math.max(lag, states.lagOf(partition))
      return lag
    },
  )
}

function registerDirectories(metrics: Metrics, { directories }: KafkaMetricSources): void {
  metrics.gauge(
    'kafka_log_logmanager_offlinelogdirectorycount',
    'Log directories that are offline.',
    () => directories.filter(({ isOffline }) => isOffline).length,
  )
  metrics.gauge('kafka_log_logmanager_logdirectoryoffline', '1 when a log directory is offline.', () =>
    directories.map(({ root, isOffline }) => ({ labels: { logDirectory: root }, value: Number(isOffline) })),
  )
}

function isBelowMin(spare: number | undefined): boolean {
  return spare !== undefined && spare < 0
}

function registerPartitions(metrics: Metrics, { cluster, states }: KafkaMetricSources): void {
  const { partitions } = cluster
  const gauge = (name: string, help: string, read: (partition: Partition) => number) =>
    metrics.gauge(name, help, () => partitionSamples(partitions, read))
  gauge(
    'kafka_cluster_partition_replicascount',
    'Number of replicas of a partition, or 0 if this broker is not its leader.',
    one => states.replicasOf(one),
  )
  gauge(
    'kafka_cluster_partition_insyncreplicascount',
    'Number of in-sync replicas of a partition, or 0 if this broker is not its leader.',
    one => states.inSyncOf(one),
  )
  gauge(
    'kafka_cluster_partition_underreplicated',
    '1 when this broker leads a partition and some of its replicas are not in sync.',
    one => Number(states.isUnderReplicated(one)),
  )
  gauge(
    'kafka_cluster_partition_underminisr',
    '1 when this broker leads a partition that has fewer in-sync replicas than min.insync.replicas.',
    one => Number(isBelowMin(states.spareOf(one))),
  )
  gauge(
    'kafka_cluster_partition_atminisr',
    '1 when this broker leads a partition that has exactly min.insync.replicas in-sync replicas.',
    one => Number(states.spareOf(one) === 0),
  )
  gauge(
    'kafka_cluster_partition_laststableoffsetlag',
    'Offsets between the last stable offset and the high watermark.',
    one => Math.max(0, one.highWatermark - one.lastStableOffset),
  )
  gauge('kafka_log_log_size', 'Size of the log of a partition, in bytes.', one => one.log.sizeBytes)
  gauge('kafka_log_log_logstartoffset', 'First offset of a partition.', one => one.logStartOffset)
  gauge('kafka_log_log_logendoffset', 'Offset of the next record of a partition.', one => one.log.endOffset)
  gauge(
    'kafka_log_log_numlogsegments',
    'Number of log segments of a partition.',
    one => one.log.segments.length,
  )
}

const QUANTILES = [0.5, 0.75, 0.95, 0.98, 0.99, 0.999]

function registerRequests(metrics: Metrics, { dispatcher, server }: KafkaMetricSources): void {
  metrics.counter('kafka_network_requestmetrics_requests_total', 'Requests served, by API.', () =>
    requestSamples(dispatcher, ({ requests }, labels) => [{ labels, value: requests }]),
  )
  metrics.counter(
    'kafka_network_requestmetrics_totaltimems_count',
    'Requests whose latency was measured, by API.',
    () => requestSamples(dispatcher, ({ seconds }, labels) => [{ labels, value: seconds.count }]),
  )
  metrics.gauge(
    'kafka_network_requestmetrics_totaltimems',
    'Request latency since startup, in milliseconds, estimated from loggerhead_request_seconds.',
    () =>
      requestSamples(dispatcher, ({ seconds }, labels) =>
        QUANTILES.map(quantile => ({
          labels: { ...labels, quantile: quantileLabel(quantile) },
          value: seconds.quantile(quantile) * 1_000,
        })),
      ),
  )
  metrics.gauge('kafka_server_socket_server_metrics_connection_count', 'Open connections, by listener.', () =>
    Array.from(server.connectionCounts(), ([listener, value]) => ({
      labels: { listener, networkProcessor: '0' },
      value,
    })),
  )
}

/** Returns the label of a quantile in the format of the JMX exporter, for example 0.50 or 0.999. */
function quantileLabel(quantile: number): string {
  return quantile.toFixed(quantile === 0.999 ? 3 : 2)
}

/** Returns the samples for each API. As in Kafka, fetches by consumers are also reported as FetchConsumer. */
function requestSamples(
  dispatcher: Dispatcher,
  read: (traffic: Dispatcher['traffic'][number], labels: MetricLabels) => MetricSample[],
): MetricSample[] {
  return dispatcher.traffic
    .filter(({ requests }) => requests > 0)
    .flatMap(traffic => {
      const names = traffic.api === 'Fetch' ? ['Fetch', 'FetchConsumer'] : [traffic.api]
      return names.flatMap(request => read(traffic, { request }))
    })
}
