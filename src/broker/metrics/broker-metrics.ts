/**
 * Registers all metrics of a broker. Metrics that have no file of their own are defined here.
 *
 * Each limit has a metric for its current usage, and one that counts what was refused because of the limit.
 * If the limit is a setting or a constant, its value is also a metric, with the suffix `_max`. Alert rules
 * can then refer to the value instead of repeating it.
 */

import type { BufferPool } from '../../base/buffer-pool.ts'
import type { HostProcess } from '../../base/host-process.ts'
import { type MetricRegistry, type Metrics, samplesBy } from '../../base/metrics.ts'
import { partitionsOn, topicsMaxOf } from '../../cluster/controller/limits.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import type { Config } from '../../settings/load.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import type { TailCache } from '../../storage/log/tail-cache.ts'
import type { Housekeeping } from '../admin/housekeeping.ts'
import type { TopicKeyCounter } from '../admin/topic-key-counter.ts'
import type { BrokerAuthenticator } from '../connections/broker-authenticator.ts'
import type { ConnectionLimiter } from '../connections/connection-limiter.ts'
import type { SocketServer } from '../connections/socket-server.ts'
import type { BrokerContext } from '../dispatch/broker-context.ts'
import type { Dispatcher } from '../dispatch/dispatch.ts'
import type { StateEngines } from '../groups/state-engines.ts'
import { TRACKED_CLIENTS_MAX } from '../quotas/quota-accounts.ts'
import { registerAbortedTails } from './aborted-tails.ts'
import { registerAccessMetrics } from './access-metrics.ts'
import { registerBackupMetrics } from './backup-metrics.ts'
import { registerCertificateMetrics } from './certificate-metrics.ts'
import { registerEngineMetrics } from './engine-metrics.ts'
import { registerExporterMetrics } from './exporter-metrics.ts'
import { type RebalanceTimes, registerGroupMetrics } from './group-metrics.ts'
import { registerHousekeepingMetrics } from './housekeeping-metrics.ts'
import { registerKafkaMetrics } from './kafka-metrics.ts'
import { registerKvMetrics } from './kv-metrics.ts'
import { type LimitMetricSources, registerLimitMetrics } from './limit-metrics.ts'
import { registerPeerMetrics } from './peer-metrics.ts'
import { registerProcessMetrics } from './process-metrics.ts'
import { registerRemoteMetrics } from './remote-metrics.ts'
import { ReplicaStates } from './replica-states.ts'
import { registerShareMetrics } from './share-metrics.ts'
import { registerTelemetryMetrics } from './telemetry-metrics.ts'

/** The parts of the broker that the metrics describe. */
export interface BrokerMetricSources extends LimitMetricSources {
  /** The wall time of the broker's start. The metrics are registered later, by the first scrape. */
  startedAtMs: number
  logins: BrokerAuthenticator
  host: HostProcess
  limiter: ConnectionLimiter
  dispatcher: Dispatcher
  pool: BufferPool
  cache: TailCache
  engines: StateEngines
  rebalances: RebalanceTimes
  housekeeping: Housekeeping
}

export function registerBrokerMetrics(metrics: MetricRegistry, parts: BrokerMetricSources): void {
  const { context, host, server, dispatcher, rebalances } = parts
  const { config, clock, cluster, directories, groups, shareGroups, backgroundWork } = context
  const isOffline = ({ log }: Partition) =>
    log.damage !== undefined || directories.some(({ root, isOffline }) => isOffline && root === log.root)
  const states = new ReplicaStates(cluster, isOffline)
  registerKafkaMetrics(metrics, { clock, cluster, server, dispatcher, directories, states, isOffline })
  const address = () => addressOf(config, server)
  const seriesMax = config.value('loggerhead.metrics.series.max')
  registerExporterMetrics(metrics, {
    clock,
    cluster,
    groups,
    shareGroups,
    backgroundWork,
    states,
    address,
    seriesMax,
  })
  registerAbortedTails(metrics, cluster.partitions)
  registerGroupMetrics(metrics, { groups, rebalances })
  registerShareMetrics(metrics, shareGroups)
  registerConnections(metrics, parts)
  registerCertificateMetrics(metrics, context.certificates)
  metrics.counter(
    'loggerhead_logins_total',
    'Client authentication attempts, by outcome. An attempt expires after 10 seconds.',
    () => samplesBy('outcome', Object.entries(parts.logins.counters)),
  )
  registerRequests(metrics, parts)
  registerThrottling(metrics, parts)
  registerMemory(metrics, parts)
  registerLogs(metrics, parts)
  registerKeys(metrics, context.keys)
  registerDirectories(metrics, context)
  registerEngineMetrics(metrics, parts.engines)
  registerHousekeepingMetrics(metrics, parts.housekeeping)
  registerBackupMetrics(metrics, context, parts.startedAtMs)
  registerAccessMetrics(metrics, context)
  registerLimitMetrics(metrics, parts)
  registerKvMetrics(metrics, () => context.store.stats)
  registerPeerMetrics(metrics, cluster)
  registerProcessMetrics(metrics, host)
  metrics.gauge('loggerhead_timers', 'Active timers.', () => clock.timers)
  registerTelemetryMetrics(metrics, context.telemetry)
  metrics.gauge(
    'loggerhead_metrics_left_out',
    'Series of a metric that were omitted from the last scrape because there were too many.',
    () => samplesBy('metric', metrics.leftOut),
  )
  registerRemoteMetrics(metrics, context)
  context.tasks.registerMetrics(metrics)
}

/** Returns the address that the first listener advertises to clients. */
function addressOf(config: Config, server: SocketServer): string {
  const bound = server.addresses[0]
  const { host, port } = config.listeners[0]?.advertised ?? bound ?? config.quorum!.address
  return `${host || bound?.host}:${port || (bound?.port ?? port)}`
}

function registerConnections(metrics: Metrics, { context, server, limiter }: BrokerMetricSources): void {
  const { byListener } = context.certificates
  const { counters } = server
  metrics.gauge('loggerhead_connections', 'Open Kafka client connections.', () => server.connectionCount)
  metrics.gauge('loggerhead_kv_connections', 'Open connections to the key-value store.', () =>
    limiter.connectionsTo('kv'),
  )
  metrics.gauge(
    'loggerhead_connections_waiting',
    'New connections, on any port, that are waiting because of a per-address limit.',
    () => limiter.waitingCount,
  )
  metrics.gauge(
    'loggerhead_connections_max',
    'Maximum number of Kafka client connections.',
    () => limiter.connectionsMax,
  )
  metrics.counter(
    'loggerhead_connections_accepted_total',
    'Connections accepted and served.',
    () => counters.accepted,
  )
  metrics.counter(
    'loggerhead_connections_refused_total',
    'Connections refused because of a limit or quota.',
    () => counters.refused,
  )
  metrics.counter('loggerhead_tls_failures_total', 'Failed TLS connections from clients, by listener.', () =>
    Array.from(byListener, ([listener, tls]) => ({ labels: { listener }, value: tls.failures })),
  )
  metrics.counter(
    'loggerhead_connections_closed_total',
    'Connections closed by the broker, by reason.',
    () => [
      { labels: { reason: 'refused-request' }, value: counters.refusedRequests },
      { labels: { reason: 'idle' }, value: counters.idle },
      { labels: { reason: 'slow-request' }, value: counters.slowRequests },
      { labels: { reason: 'takes-no-answers' }, value: counters.stalled },
    ],
  )
}

function registerRequests(metrics: Metrics, { context, server, dispatcher }: BrokerMetricSources): void {
  const { config, fetchSessions } = context
  const used = () => dispatcher.traffic.filter(({ requests }) => requests > 0)
  metrics.counter('loggerhead_requests_total', 'Requests served, by API.', () =>
    used().map(({ api, requests }) => ({ labels: { api }, value: requests })),
  )
  metrics.histogram(
    'loggerhead_request_seconds',
    'Request latency, by API. Includes the time that long polls spend waiting.',
    () => used().map(({ api, seconds }) => ({ labels: { api }, histogram: seconds })),
  )
  const { memory } = server
  metrics.gauge('loggerhead_request_bytes_held', 'Bytes of requests in memory.', () => memory.bytes)
  metrics.gauge(
    'loggerhead_request_bytes_held_max',
    'The setting loggerhead.requests.memory.bytes.',
    () => memory.bytesMax,
  )
  metrics.counter(
    'loggerhead_request_memory_exhausted_total',
    'Times that request memory was exhausted, which pauses reading from connections.',
    () => memory.timesExhausted,
  )
  metrics.gauge(
    'loggerhead_response_bytes_waiting',
    'Response bytes that clients have not received yet.',
    () => server.pendingBytes,
  )
  metrics.gauge(
    'loggerhead_connections_paused',
    'Connections from which reading is paused because a limit was reached.',
    () => server.pausedCount,
  )
  metrics.gauge('loggerhead_fetch_sessions', 'Incremental fetch sessions.', () => fetchSessions.count)
  metrics.gauge(
    'loggerhead_fetch_sessions_max',
    'The setting max.incremental.fetch.session.cache.slots.',
    () => config.value('max.incremental.fetch.session.cache.slots'),
  )
}

function registerThrottling(metrics: Metrics, { server, context: { throttle } }: BrokerMetricSources): void {
  const ofEach = (read: (one: { times: number; ms: number }) => number) => () =>
    Object.entries(throttle.counters).map(([kind, one]) => ({ labels: { kind }, value: read(one) }))
  metrics.counter(
    'loggerhead_throttled_total',
    'Times that clients were throttled, by kind of quota.',
    ofEach(({ times }) => times),
  )
  metrics.counter(
    'loggerhead_throttled_seconds_total',
    'Sum of the throttle times sent to clients, by kind of quota.',
    ofEach(({ ms }) => ms / 1_000),
  )
  metrics.gauge(
    'loggerhead_connections_muted',
    'Connections from which reading is paused because the client is throttled.',
    () => server.mutedCount,
  )
  metrics.gauge(
    'loggerhead_quota_accounts',
    'Clients whose usage is tracked for any kind of quota.',
    () => throttle.accountCount,
  )
  metrics.gauge(
    'loggerhead_quota_accounts_max',
    'Maximum number of clients tracked per kind of quota.',
    () => TRACKED_CLIENTS_MAX,
  )
}

function registerMemory(metrics: Metrics, { context, pool, cache }: BrokerMetricSources): void {
  metrics.gauge(
    'loggerhead_tail_cache_bytes',
    'Bytes of the newest records that are cached in memory.',
    () => cache.bytes,
  )
  metrics.gauge('loggerhead_tail_cache_bytes_max', 'The setting loggerhead.tail.cache.bytes.', () =>
    context.config.value('loggerhead.tail.cache.bytes'),
  )
  metrics.gauge(
    'loggerhead_buffer_pool_free_bytes',
    'Bytes of free buffers that are kept for reuse.',
    () => pool.freeBytes,
  )
  metrics.counter(
    'loggerhead_buffers_total',
    'Buffers handed out by the pool, by whether they were newly allocated or reused.',
    () => [
      { labels: { from: 'new' }, value: pool.counters.made },
      { labels: { from: 'pool' }, value: pool.counters.reused },
    ],
  )
}

function registerLogs(metrics: Metrics, { context, producers }: BrokerMetricSources): void {
  const { config, cluster, groups } = context
  const { metadata, partitions } = cluster
  metrics.gauge('loggerhead_topics', 'Number of topics.', () => metadata.topicCount)
  metrics.gauge(
    'loggerhead_topics_max',
    'Maximum number of topics in the cluster; see loggerhead.topics.max.',
    () => topicsMaxOf(config.value('loggerhead.topics.max'), metadata),
  )
  metrics.gauge('loggerhead_partitions', 'Partitions that have a replica on this broker.', () =>
    partitionsOn(cluster.nodeId, metadata),
  )
  metrics.gauge('loggerhead_partitions_max', 'The setting loggerhead.partitions.max.', () =>
    config.value('loggerhead.partitions.max'),
  )
  metrics.gauge(
    'loggerhead_replica_moves',
    'Partitions that are being moved to another log directory.',
    () => cluster.moves.count,
  )
  metrics.gauge('loggerhead_log_bytes', 'Size of all logs of a topic.', () =>
    Array.from(partitions.byTopic, ([topic, own]) => ({
      labels: { topic },
      value: own.reduce((sum, { log }) => sum + log.sizeBytes, 0),
    })),
  )
  metrics.gauge(
    'loggerhead_logs_damaged',
    'Logs that are offline because of corruption, or that contain corrupt segments awaiting repair.',
    () => {
      let damaged = 0
      for (const { log } of [...partitions, cluster.metadataLog.replica])
        if (log.damage || !log.damagedSegments.isEmpty) damaged++
      return damaged
    },
  )
  metrics.gauge('loggerhead_groups', 'Groups of all types.', () => groups.size)
  metrics.gauge('loggerhead_groups_max', 'The setting loggerhead.groups.max.', () =>
    config.value('loggerhead.groups.max'),
  )
  metrics.gauge('loggerhead_groups_bytes', 'Estimated memory of all groups.', () => groups.memory.usedBytes)
  metrics.gauge(
    'loggerhead_groups_bytes_max',
    'The setting loggerhead.groups.memory.bytes.',
    () => groups.memory.limit,
  )
  metrics.gauge(
    'loggerhead_producer_ids',
    'Producers tracked for duplicate detection, across all partitions.',
    () => producers.count,
  )
  metrics.gauge('loggerhead_producer_ids_max', 'The setting loggerhead.producers.max.', () => producers.max)
  metrics.counter(
    'loggerhead_producer_ids_forgotten_total',
    'Producers evicted before they expired, because the limit was reached.',
    () => producers.forgottenCount,
  )
}

function registerKeys(metrics: Metrics, keys: TopicKeyCounter): void {
  metrics.gauge(
    'loggerhead_topic_keys',
    'Estimated number of distinct keys in the partitions that this broker leads. Absent until all have ' +
      'been counted.',
    () => {
      keys.refresh()
      return Array.from(keys.estimates(), ({ topic, keys: value }) => ({ labels: { topic }, value }))
    },
  )
}

function registerDirectories(metrics: Metrics, { directories }: BrokerContext): void {
  const ofEach = (read: (directory: LogDirectory) => number) => () =>
    directories.map(directory => ({ labels: { directory: directory.root }, value: read(directory) }))
  metrics.gauge(
    'loggerhead_log_directory_offline',
    '1 when the log directory is offline.',
    ofEach(({ isOffline }) => Number(isOffline)),
  )
  metrics.gauge(
    'loggerhead_open_files',
    'Open segment files.',
    ofEach(({ environment }) => environment.handles.open),
  )
  metrics.gauge(
    'loggerhead_open_files_max',
    'Maximum number of segment files that are kept open.',
    ofEach(({ environment }) => environment.handles.max),
  )
  metrics.gauge(
    'loggerhead_journal_file_bytes',
    'Size of the journal on disk.',
    ofEach(({ journal }) => journal.bytes),
  )
  metrics.counter(
    'loggerhead_journal_rounds_total',
    'Writes to the journal.',
    ofEach(({ journal }) => journal.counters.rounds),
  )
  metrics.counter(
    'loggerhead_journal_synced_rounds_total',
    'Writes to the journal that were synced.',
    ofEach(({ journal }) => journal.counters.syncedRounds),
  )
  metrics.counter(
    'loggerhead_journal_synced_seconds_total',
    'Total time spent on synced writes to the journal.',
    ofEach(({ journal }) => journal.syncSeconds.sum),
  )
  metrics.counter(
    'loggerhead_journal_bytes_total',
    'Bytes written to the journal.',
    ofEach(({ journal }) => journal.counters.bytes),
  )
  metrics.counter(
    'loggerhead_journal_appends_total',
    'Appends to partitions, by the file they were first written to.',
    () =>
      directories.flatMap(({ root: directory, journal: { counters } }) => [
        { labels: { directory, to: 'journal' }, value: counters.flights },
        { labels: { directory, to: 'segment' }, value: counters.directFlights },
      ]),
  )
}
