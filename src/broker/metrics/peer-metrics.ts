/**
 * Registers Loggerhead's own metrics of a cluster: the connections with the other brokers, and elections.
 * They have no samples if the broker runs alone.
 */
import type { MetricField, Metrics } from '../../base/metrics.ts'
import type { Cluster } from '../../cluster/cluster.ts'

type Quorum = NonNullable<Cluster['quorum']>

export function registerPeerMetrics(metrics: Metrics, { quorum }: Cluster): void {
  const ofEach = (field: MetricField<Quorum['traffic'][number]>) => () =>
    (quorum?.traffic ?? []).map(peer => ({
      labels: { node: String(peer.nodeId) },
      value: Number(peer[field]),
    }))
  metrics.gauge('loggerhead_peer_up', '1 when another broker of the cluster is reachable.', ofEach('isAlive'))
  metrics.counter(
    'loggerhead_peer_lost_total',
    'Times that the connection to another broker was lost.',
    ofEach('timesLost'),
  )
  metrics.counter('loggerhead_peer_sent_bytes_total', 'Bytes sent to another broker.', ofEach('sentBytes'))
  metrics.counter(
    'loggerhead_peer_received_bytes_total',
    'Bytes received from another broker.',
    ofEach('receivedBytes'),
  )
  metrics.gauge('loggerhead_peer_waiting_bytes', 'Bytes queued for another broker.', ofEach('pendingBytes'))
  const ofAll = (read: (quorum: Quorum) => number) => () => (quorum ? read(quorum) : [])
  metrics.counter(
    'loggerhead_campaigns_total',
    'Times that a replica on this broker campaigned to become the leader of its partition.',
    ofAll(({ replicas }) => replicas.campaigns.count),
  )
  metrics.counter(
    'loggerhead_read_barrier_rounds_total',
    'Times that this broker confirmed its leadership with the other replicas to prevent stale reads.',
    ofAll(({ replicas }) => replicas.readIndex.rounds),
  )
}
