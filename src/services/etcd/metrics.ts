/**
 * Registers metrics of the key-value store with etcd's names, so that dashboards and alerts for etcd work.
 * Only those are included whose values mean the same here. They have no samples until the store is open.
 */
import type { Histogram, MetricField, Metrics } from '../../base/metrics.ts'
import { memberIdOf } from '../../kv/member-id.ts'
import type { KvNode, KvReplica } from '../../kv/node/kv-node.ts'
import { kvStatsOf } from '../../kv/server/kv-stats.ts'
import type { ServiceHost, ServiceMembership } from '../service.ts'
import type { CallCount, CallCounts } from './grpc/call-counts.ts'
import { ETCD_VERSION } from './grpc/maintenance-service.ts'

type Reading = ReturnType<typeof readingOf>

type PeerTraffic = ReturnType<ServiceMembership['traffic']>[number]
type FieldMetrics = Record<
  'gauge' | 'counter',
  (name: string, help: string, field: MetricField<Reading>) => void
>

export function registerEtcdMetrics(
  { metrics, membership }: Pick<ServiceHost, 'metrics' | 'membership'>,
  kv: KvNode,
  calls: CallCounts,
): void {
  let reading: Reading | undefined
  metrics.beforeReading(() => {
    reading = kv.replica && readingOf(kv.replica, kv.activity, calls, membership.nodeId)
  })
  const read = (field: MetricField<Reading>) => () =>
    reading ? [{ labels: {}, value: Number(reading[field]) }] : []
  const fields: FieldMetrics = {
    gauge: (name, help, field) => metrics.gauge(name, help, read(field)),
    counter: (name, help, field) => metrics.counter(name, help, read(field)),
  }
  registerStore(fields)
  registerDisk(metrics, () => reading)
  registerClients(metrics, fields, () => (reading ? calls.all : []))
  registerPeers(metrics, () => (reading ? membership.traffic() : []))
  metrics.gauge(
    'etcd_server_version',
    'Version of the etcd API that is served. The value is always 1.',
    () => (reading ? [{ labels: { server_version: ETCD_VERSION }, value: 1 }] : []),
  )
}

/** Returns the state of the store at one moment. */
function readingOf(replica: KvReplica, activity: KvNode['activity'], calls: CallCounts, nodeId: number) {
  const { store, term, leaderId, journalSyncSeconds } = replica
  const leadership = { term, hasLeader: leaderId >= 0, isLeader: leaderId === nodeId }
  return { ...kvStatsOf(store), ...leadership, ...activity, ...calls, journalSyncSeconds }
}

function registerStore({ gauge, counter }: FieldMetrics): void {
  gauge('etcd_server_has_leader', '1 if the key-value store has a leader.', 'hasLeader')
  gauge('etcd_server_is_leader', '1 on the broker that leads the key-value store.', 'isLeader')
  counter(
    'etcd_server_leader_changes_seen_total',
    'Leader elections of the key-value store, excluding the first.',
    'term',
  )
  gauge(
    'etcd_server_proposals_committed_total',
    "Committed offset of the key-value store's log.",
    'committedOffset',
  )
  gauge(
    'etcd_server_proposals_applied_total',
    "Applied offset of the key-value store's log.",
    'appliedOffset',
  )
  gauge(
    'etcd_server_proposals_pending',
    'Writes submitted through this broker that have not been applied yet.',
    'proposalsPending',
  )
  counter(
    'etcd_server_proposals_failed_total',
    'Writes submitted through this broker that timed out or found no leader.',
    'proposalsFailed',
  )
  gauge('etcd_server_quota_backend_bytes', 'The setting loggerhead.kv.quota.bytes.', 'quotaBytes')
  gauge('etcd_mvcc_db_total_size_in_bytes', 'Size of the key-value store on this broker.', 'diskBytes')
  gauge(
    'etcd_mvcc_db_total_size_in_use_in_bytes',
    "Size counted against the quota: that of the store's files or, near the quota, that of all keys " +
      'and values.',
    'bytes',
  )
  counter('etcd_mvcc_put_total', 'Puts that this broker has applied.', 'puts')
  counter(
    'etcd_mvcc_delete_total',
    'Keys that this broker has deleted. etcd counts a range of keys as one.',
    'deletions',
  )
  gauge('etcd_debugging_mvcc_current_revision', 'Newest revision of the key-value store.', 'revision')
  gauge('etcd_debugging_mvcc_compact_revision', 'Revision of the last compaction.', 'compactedRevision')
  gauge('etcd_debugging_mvcc_watcher_total', 'Key-value watches on this broker.', 'watchers')
  gauge(
    'etcd_debugging_mvcc_slow_watcher_total',
    'Watches that have fallen behind and are reading older changes.',
    'slowWatchers',
  )
}

function registerDisk(metrics: Metrics, reading: () => Reading | undefined): void {
  const only = (histogram: Histogram | undefined) => (histogram ? [{ labels: {}, histogram }] : [])
  metrics.histogram(
    'etcd_disk_wal_fsync_duration_seconds',
    "Latency of synced writes to the journal that contains the key-value store's log.",
    () => only(reading()?.journalSyncSeconds),
  )
  metrics.histogram(
    'etcd_disk_backend_commit_duration_seconds',
    "Time that the key-value store's engine takes to make its state durable, which it does once a minute.",
    () => only(reading()?.syncSeconds),
  )
}

function registerClients(metrics: Metrics, { counter }: FieldMetrics, calls: () => CallCount[]): void {
  const labelsOf = ({ service, method, type }: CallCount) => ({
    grpc_service: service,
    grpc_method: method,
    grpc_type: type,
  })
  metrics.counter('grpc_server_started_total', 'etcd API calls started, over gRPC or JSON.', () =>
    calls().map(call => ({ labels: labelsOf(call), value: call.started })),
  )
  metrics.counter('grpc_server_handled_total', 'etcd API calls completed, by status.', () =>
    calls().flatMap(call =>
      Array.from(call.handled, ([code, value]) => ({
        labels: { ...labelsOf(call), grpc_code: code },
        value,
      })),
    ),
  )
  metrics.histogram('grpc_server_handling_seconds', 'Latency of calls that have a single response.', () =>
    calls()
      .filter(({ type, started }) => type === 'unary' && started > 0)
      .map(call => ({ labels: labelsOf(call), histogram: call.seconds })),
  )
  counter(
    'etcd_network_client_grpc_received_bytes_total',
    'Bytes received in gRPC requests.',
    'receivedBytes',
  )
  counter('etcd_network_client_grpc_sent_bytes_total', 'Bytes sent in gRPC responses.', 'sentBytes')
}

function registerPeers(metrics: Metrics, peers: () => readonly PeerTraffic[]): void {
  const labelsOf = (name: string, { nodeId }: PeerTraffic) => ({ [name]: memberIdOf(nodeId).toString(16) })
  const ofEach = (label: string, pick: (peer: PeerTraffic) => number) => () =>
    peers().map(peer => ({ labels: labelsOf(label, peer), value: pick(peer) }))
  metrics.counter(
    'etcd_network_peer_sent_bytes_total',
    'Bytes sent to another broker, including topic replication.',
    ofEach('To', peer => peer.sentBytes),
  )
  metrics.counter(
    'etcd_network_peer_received_bytes_total',
    'Bytes received from another broker, including topic replication.',
    ofEach('From', peer => peer.receivedBytes),
  )
  metrics.counter(
    'etcd_network_peer_sent_failures_total',
    'Messages that could not be sent to another broker.',
    ofEach('To', peer => peer.droppedFrames),
  )
  metrics.histogram(
    'etcd_network_peer_round_trip_time_seconds',
    'Round-trip time of a ping to another broker.',
    () =>
      peers().flatMap(peer =>
        peer.roundTripSeconds ? { labels: labelsOf('To', peer), histogram: peer.roundTripSeconds } : [],
      ),
  )
}
