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
  metrics.gauge(
    'loggerhead_peer_up',
    '1 when another broker of the cluster can be reached.',
    ofEach('isAlive'),
  )
  metrics.counter(
    'loggerhead_peer_lost_total',
    'How often the connection with another broker was lost.',
    ofEach('timesLost'),
  )
  metrics.counter('loggerhead_peer_sent_bytes_total', 'Bytes sent to another broker.', ofEach('sentBytes'))
  metrics.counter(
    'loggerhead_peer_received_bytes_total',
    'Bytes received from another broker.',
    ofEach('receivedBytes'),
  )
  metrics.gauge(
    'loggerhead_peer_waiting_bytes',
    'Bytes that another broker has not accepted yet.',
    ofEach('pendingBytes'),
  )
  const ofAll = (read: (quorum: Quorum) => number) => () => (quorum ? read(quorum) : [])
  metrics.counter(
    'loggerhead_campaigns_total',
    'How often a replica on this broker tried to become the leader of its partition.',
    ofAll(({ replicas }) => replicas.campaigns.count),
  )
  metrics.counter(
    'loggerhead_read_barrier_rounds_total',
    'How often this broker has asked the others whether it still leads, so that no read is stale.',
    ofAll(({ replicas }) => replicas.readIndex.rounds),
  )
}
