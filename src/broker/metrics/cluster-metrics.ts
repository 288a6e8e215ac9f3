/**
 * Registers the metrics of the controller and of the metadata quorum, with Kafka's names.
 *
 * Every node knows the state of the whole cluster. If all of them reported it, dashboards that add up the
 * values of all nodes would show a multiple. So only the controller reports it, and also a node that knows no
 * controller, because its view is then the only one.
 */
import type { Clock } from '../../base/clock.ts'
import type { MetricField, Metrics } from '../../base/metrics.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import { scrapeRate } from './scrape-rate.ts'

export interface ClusterMetricSources {
  clock: Clock
  cluster: Cluster
  isOffline: (partition: Partition) => boolean
}

/** Returns whether this node reports the state of the whole cluster. */
export function speaksForCluster({ isController, controllerId }: Cluster): boolean {
  return isController || controllerId < 0
}

export function registerClusterMetrics(metrics: Metrics, parts: ClusterMetricSources): void {
  registerController(metrics, parts)
  registerBalancer(metrics, parts)
  registerRaft(metrics, parts)
  registerRaftChannel(metrics, parts)
}

function registerBalancer(metrics: Metrics, { cluster }: ClusterMetricSources): void {
  const { balancer } = cluster.assignments
  if (!balancer) return
  metrics.counter(
    'loggerhead_balancer_moves_total',
    'Partition moves that this broker has started automatically while it was the controller.',
    () => balancer.counters.moves,
  )
  metrics.gauge(
    'loggerhead_balancer_waiting_moves',
    'Moves that the balancer has planned but not yet started. 0 unless this broker is the controller.',
    () => balancer.waitingCount,
  )
}

function registerController(metrics: Metrics, { cluster, isOffline }: ClusterMetricSources): void {
  const { metadata, partitions, quorum, leaderCounts } = cluster
  const gauge = (name: string, help: string, read: () => number) =>
    metrics.gauge(`kafka_controller_kafkacontroller_${name}`, help, () =>
      speaksForCluster(cluster) ? read() : [],
    )
  metrics.gauge(
    'kafka_controller_kafkacontroller_activecontrollercount',
    '1 on the broker that is the active controller.',
    () => Number(cluster.isController),
  )
  const activeCount = () => (quorum ? cluster.nodes.length : 1)
  gauge('activebrokercount', 'Reachable brokers.', activeCount)
  gauge('fencedbrokercount', 'Brokers that are registered but unreachable.', () =>
    quorum ? metadata.brokers.size - activeCount() : 0,
  )
  gauge('globaltopiccount', 'Topics in the cluster.', () => metadata.topicCount)
  gauge('globalpartitioncount', 'Partitions in the cluster.', () => metadata.partitionCount)
  gauge(
    'offlinepartitionscount',
    'Partitions without a leader.',
    () => leaderCounts?.leaderless ?? [...partitions].filter(isOffline).length,
  )
  gauge(
    'preferredreplicaimbalancecount',
    'Partitions whose leader is not the preferred replica.',
    () => leaderCounts?.displaced ?? 0,
  )
  metrics.counter(
    'kafka_controller_controllerstats_leaderelectionrateandtimems_count',
    'Leader elections that this broker has won, for partitions and for the metadata quorum.',
    () => quorum?.replicas.counters.elections ?? 0,
  )
  metrics.counter(
    'kafka_controller_controllerstats_uncleanleaderelections_total',
    'Unclean elections, in which an operator forced a partition to continue without a majority. ' +
      'Acknowledged records may have been lost.',
    () => cluster.assignments.recoveredCount,
  )
}

function registerRaft(metrics: Metrics, { cluster, clock }: ClusterMetricSources): void {
  const { metadataLog } = cluster
  const { counters } = metadataLog
  const gauge = (name: string, help: string, read: () => number) =>
    metrics.gauge(`kafka_server_raftmetrics_${name}`, help, read)
  metrics.gauge(
    'kafka_server_raftmetrics_current_state',
    'Role of this node in the metadata quorum: leader, follower, or unattached if no leader is known. ' +
      'The value is always 1.',
    () => [{ labels: { current_state: roleOf(cluster) }, value: 1 }],
  )
  gauge(
    'current_leader',
    'Node id of the leader of the metadata quorum; -1 when none is known.',
    () => cluster.controllerId,
  )
  gauge(
    'current_vote',
    'Node id that this node voted for in the current epoch; -1 when it has not voted.',
    () => metadataLog.replica.votedFor,
  )
  gauge('current_epoch', 'Current epoch of the metadata quorum.', () => metadataLog.term)
  gauge(
    'high_watermark',
    'High watermark of the metadata log: the first offset that is not committed.',
    () => metadataLog.highWatermark,
  )
  gauge('log_end_offset', 'Offset of the next metadata record.', () => metadataLog.endOffset)
  gauge(
    'append_records_rate',
    'Metadata records appended per second by this node as leader, since the previous scrape.',
    scrapeRate(clock, () => counters.records),
  )
  const fetchedPerSecond = scrapeRate(clock, () => metadataLog.endOffset - counters.records)
  gauge(
    'fetch_records_rate',
    'Metadata records received per second from the leader, since the previous scrape.',
    () => Math.max(0, fetchedPerSecond()),
  )
  gauge(
    'commit_latency_avg',
    "Average commit latency of this node's metadata records, in milliseconds.",
    () => (counters.commits === 0 ? 0 : counters.commitMs / counters.commits),
  )
  gauge(
    'commit_latency_max',
    "Maximum commit latency of this node's metadata records, in milliseconds.",
    () => counters.commitMsMax,
  )
}

function roleOf({ isController, controllerId }: Cluster): string {
  if (isController) return 'leader'
  return controllerId < 0 ? 'unattached' : 'follower'
}

/** Registers the traffic between brokers. Unlike in Kafka, it includes the records of all partitions. */
function registerRaftChannel(metrics: Metrics, { cluster: { quorum } }: ClusterMetricSources): void {
  const counter = (name: string, help: string, field: MetricField<Traffic>) =>
    metrics.counter(`kafka_server_raftchannelmetrics_${name}_total`, help, () =>
      (quorum?.traffic ?? []).reduce((sum, peer) => sum + Number(peer[field]), 0),
    )
  counter('incoming_byte', 'Bytes received from other brokers.', 'receivedBytes')
  counter('outgoing_byte', 'Bytes sent to other brokers.', 'sentBytes')
  counter('request', 'Frames sent to other brokers.', 'sentFrames')
  counter('response', 'Frames received from other brokers.', 'receivedFrames')
}

type Traffic = NonNullable<Cluster['quorum']>['traffic'][number]
