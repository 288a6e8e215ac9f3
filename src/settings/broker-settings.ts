/**
 * Defines the settings of a broker. This file contains Kafka's settings that have an effect, and the table of
 * all settings. Startup, DescribeConfigs, `loggerhead config` and docs/reference/configuration.md read this
 * table.
 *
 * All names and most defaults are the same as in Kafka. If a default differs, `kafka:` contains Kafka's
 * default. When a setting from `ignored-settings.ts` gets an effect, it must move here and needs a `doc`.
 */

import { assert } from '../base/assert.ts'
import { LONG_MAX } from '../storage/log/log-settings.ts'
import { authorizerSettings } from './authorizer-settings.ts'
import { plannedSettings, unneededSettings } from './ignored-settings.ts'
import { loggerheadSettings } from './loggerhead-settings.ts'
import { protocolSettings } from './protocol-settings.ts'
import { boolean, double, int, list, long, password, type Setting, short, string } from './setting.ts'
import { objectStoreSettings } from './tiering/object-store-settings.ts'
import { tierSettings } from './tiering/tier-settings.ts'
import { tlsSettings } from './tls-settings.ts'
import { tokenSettings } from './token-settings.ts'
import { transactionSettings } from './transaction-settings.ts'

const addressLimits = {
  test: /^$|^[^,]+:\d{1,9}(,[^,]+:\d{1,9})*$/,
  allowed: 'a comma-separated list of ADDRESS:COUNT',
}

/** The value of `replica.selector.class` with which consumers read in their own rack. */
export const RACK_AWARE_SELECTOR = 'org.apache.kafka.common.replica.RackAwareReplicaSelector'

/** Kafka's settings that have an effect. */
export const kafkaSettings = {
  ...authorizerSettings,
  ...protocolSettings,
  ...objectStoreSettings,
  ...tierSettings,
  ...tlsSettings,
  ...tokenSettings,
  ...transactionSettings,
  'advertised.listeners': list(null, {
    doc:
      'Addresses that clients are told to connect to, by listener name. If unset, the broker advertises ' +
      'the address that the client connected to.',
  }),
  'auto.create.topics.enable': boolean(true, {
    mustAgree: true,
    doc: 'Whether a Metadata request creates missing topics.',
  }),
  'auto.leader.rebalance.enable': boolean(true, {
    doc:
      'Whether a cluster moves leadership back to the preferred leader of a partition once it is ' +
      'available again.',
  }),
  'broker.id': int(-1, { doc: 'Older name of node.id.' }),
  'broker.rack': string(null, {
    doc:
      'Rack or availability zone of this broker. Replicas of a partition are placed in different racks ' +
      'where possible.',
  }),
  'compression.gzip.level': int(-1, {
    min: 1,
    max: 9,
    or: -1,
    dynamic: true,
    doc: 'Compression level for topics with compression.type=gzip.',
  }),
  'compression.type': string('producer', {
    oneOf: ['uncompressed', 'zstd', 'lz4', 'snappy', 'gzip', 'producer'],
    dynamic: true,
    doc: 'Codec in which batches are stored. With producer, they keep the codec that the producer chose.',
  }),
  'compression.zstd.level': int(3, {
    min: -131072,
    max: 22,
    dynamic: true,
    doc: 'Compression level for topics with compression.type=zstd.',
  }),
  'config.providers': list('', {
    dynamic: true,
    doc:
      'Providers that resolve placeholders in the startup configuration: env, file or directory. Changes ' +
      'at runtime are rejected.',
  }),
  'connection.failed.authentication.delay.ms': int(100, {
    min: 0,
    doc:
      'Delay before a client is told that authentication failed. It increases for addresses that fail ' +
      'repeatedly.',
  }),
  'connections.max.idle.ms': long(600_000, {
    doc: 'Time without a request after which the broker closes a connection.',
  }),
  'connections.max.reauth.ms': long(0, {
    doc: 'Time after which clients must reauthenticate on an open connection. 0 disables reauthentication.',
  }),
  'controller.listener.names': list(null, {
    doc:
      'Listener for traffic between the nodes of a cluster. A standalone node does not open it. If ' +
      'empty, the listener named CONTROLLER is used.',
  }),
  'controller.quorum.bootstrap.servers': list('', {
    doc:
      'Nodes of the cluster, as HOST:PORT. One is enough to join an existing cluster. If ' +
      'controller.quorum.voters is unset, these nodes form the new cluster.',
  }),
  'controller.quorum.election.timeout.ms': int(1000, {
    min: 0,
    doc: 'Minimum time without a leader before a node of a cluster starts an election.',
  }),
  'controller.quorum.voters': list('', {
    doc:
      'Nodes that form a new cluster, as ID@HOST:PORT with the port of their controller listener. Other ' +
      'nodes join through them.',
  }),
  'controller.quota.window.num': int(11, {
    min: 1,
    doc: 'Number of windows over which a client can accumulate unused controller_mutation_rate quota.',
  }),
  'controller.quota.window.size.seconds': int(1, {
    min: 1,
    doc: 'Length of each window counted by controller.quota.window.num.',
  }),
  'cordoned.log.dirs': list('', {
    dynamic: true,
    doc: 'Data directories in which no new partitions are placed, or * for all of them.',
  }),
  'default.replication.factor': int(1, {
    mustAgree: true,
    doc:
      'Replication factor of topics that are created automatically or without an explicit factor (-1). If ' +
      'no broker sets it, such topics get one replica for each node, up to 3, also as the cluster grows.',
  }),
  'delete.topic.enable': boolean(true, { mustAgree: true, doc: 'Whether clients can delete topics.' }),
  'fetch.max.bytes': int(57_671_680, {
    min: 1024,
    doc: 'Maximum size of a fetch response, even if the client requests more.',
  }),
  'group.initial.rebalance.delay.ms': int(3000, {
    doc: 'How long a new group waits for more members before its first rebalance.',
  }),
  'group.max.session.timeout.ms': int(1_800_000, {
    doc: 'Longest session timeout that a member can request.',
  }),
  'group.max.size': int(1000, { kafka: 2_147_483_647, min: 1, doc: 'Maximum number of members in a group.' }),
  'group.min.session.timeout.ms': int(6000, { doc: 'Shortest session timeout that a member can request.' }),
  'inter.broker.listener.name': string(null, {
    doc:
      'Must name one of the listeners. Brokers always connect to each other on the listener in ' +
      'controller.listener.names.',
  }),
  'leader.imbalance.check.interval.seconds': long(300, {
    min: 1,
    doc:
      'How long a preferred leader must be in sync before it regains leadership. The shorter of this and ' +
      'loggerhead.balance.delay.ms applies.',
  }),
  'listener.security.protocol.map': string(
    'SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT',
    {
      dynamic: true,
      doc: 'Security protocol of each listener name: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL.',
    },
  ),
  listeners: list('PLAINTEXT://localhost:9092', {
    kafka: 'PLAINTEXT://:9092',
    dynamic: true,
    doc:
      'Addresses to listen on, as NAME://HOST:PORT. An empty host means all interfaces, localhost ' +
      'means both loopback addresses, and port 0 picks a free port.',
  }),
  'log.cleaner.backoff.ms': long(15000, {
    min: 0,
    dynamic: true,
    doc: 'How long the log cleaner waits before checking again when there is nothing to compact.',
  }),
  'log.cleaner.dedupe.buffer.size': long(134_217_728, {
    min: 1_048_576,
    dynamic: true,
    doc: 'Maximum memory used to track keys during one compaction.',
  }),
  'log.cleaner.delete.retention.ms': long(86_400_000, {
    min: 0,
    dynamic: true,
    mustAgree: true,
    doc: 'How long tombstones remain readable in a compacted topic.',
  }),
  'log.cleaner.enable': boolean(true, {
    mustAgree: true,
    doc: 'Whether topics with cleanup.policy=compact are compacted.',
  }),
  'log.cleaner.max.compaction.lag.ms': long(LONG_MAX, {
    min: 1,
    dynamic: true,
    mustAgree: true,
    doc: 'Maximum time for which a record stays uncompacted.',
  }),
  'log.cleaner.min.cleanable.ratio': double(0.5, {
    min: 0,
    max: 1,
    dynamic: true,
    doc:
      'Fraction of a log that must have been written since the last compaction before it is compacted ' +
      'again.',
  }),
  'log.cleaner.min.compaction.lag.ms': long(0, {
    min: 0,
    dynamic: true,
    mustAgree: true,
    doc: 'Minimum time for which a record stays uncompacted.',
  }),
  'log.cleanup.policy': list('delete', {
    oneOf: ['compact', 'delete'],
    dynamic: true,
    mustAgree: true,
    doc: 'How old records are removed: delete, compact, or both.',
  }),
  'log.dir': list('./data', {
    kafka: '/tmp/kafka-logs',
    doc: 'Data directory, used when log.dirs is not set.',
  }),
  'log.dirs': list(null, { doc: 'Data directories. Partitions are spread across them.' }),
  'log.flush.interval.messages': long(1, {
    kafka: LONG_MAX,
    min: 1,
    dynamic: true,
    doc:
      'Number of records written to a partition between fsyncs. With 1, every acknowledged record is ' +
      'on disk. 2^63-1 leaves flushing to the operating system, and requires ' +
      'loggerhead.unsynced.acks.enable or --dev.',
  }),
  'log.flush.interval.ms': long(null, {
    min: 0,
    dynamic: true,
    doc: 'Maximum time before a record is synced to disk.',
  }),
  'log.flush.scheduler.interval.ms': long(LONG_MAX, {
    min: 0,
    doc: 'Fallback for log.flush.interval.ms when that is not set.',
  }),
  'log.index.interval.bytes': int(4096, {
    min: 0,
    dynamic: true,
    doc: 'Amount of log data between consecutive entries of the offset index.',
  }),
  'log.index.size.max.bytes': int(10_485_760, {
    min: 4,
    dynamic: true,
    doc: 'Maximum size of an offset index. When the index is full, the log rolls to a new segment.',
  }),
  'log.message.timestamp.after.max.ms': long(3_600_000, {
    min: 0,
    dynamic: true,
    doc: 'How far in the future a record timestamp can be.',
  }),
  'log.message.timestamp.before.max.ms': long(LONG_MAX, {
    min: 0,
    dynamic: true,
    doc: 'How far in the past a record timestamp can be.',
  }),
  'log.message.timestamp.type': string('CreateTime', {
    oneOf: ['CreateTime', 'LogAppendTime'],
    dynamic: true,
    mustAgree: true,
    doc: 'Whether record timestamps are set by the producer (CreateTime) or by the broker (LogAppendTime).',
  }),
  'log.retention.bytes': long(-1, {
    dynamic: true,
    mustAgree: true,
    doc: 'Size of a partition above which its oldest segments are deleted, or -1 for no limit.',
  }),
  'log.retention.check.interval.ms': long(300_000, {
    min: 1,
    doc: 'Interval between checks for segments that are past their retention.',
  }),
  'log.retention.hours': int(168, {
    min: 1,
    or: -1,
    mustAgree: true,
    doc: 'How long records are kept. log.retention.minutes and log.retention.ms take precedence.',
  }),
  'log.retention.minutes': int(null, {
    min: 1,
    or: -1,
    mustAgree: true,
    doc: 'How long records are kept. log.retention.ms takes precedence.',
  }),
  'log.retention.ms': long(null, {
    min: 1,
    or: -1,
    dynamic: true,
    mustAgree: true,
    doc: 'How long records are kept, or -1 for no limit.',
  }),
  'log.roll.hours': int(168, {
    min: 1,
    doc: 'Age at which the log rolls to a new segment. log.roll.ms takes precedence.',
  }),
  'log.roll.jitter.hours': int(0, {
    min: 0,
    doc: 'Maximum random time subtracted from log.roll.hours. log.roll.jitter.ms takes precedence.',
  }),
  'log.roll.jitter.ms': long(null, {
    min: 0,
    dynamic: true,
    doc: 'Maximum random time subtracted from log.roll.ms.',
  }),
  'log.roll.ms': long(null, { min: 1, dynamic: true, doc: 'Age at which the log rolls to a new segment.' }),
  'log.segment.bytes': int(1_073_741_824, {
    min: 1_048_576,
    dynamic: true,
    doc: 'Size at which the log rolls to a new segment.',
  }),
  'log.segment.delete.delay.ms': long(60000, {
    min: 0,
    dynamic: true,
    doc: 'Delay before the files of a deleted segment are removed from disk.',
  }),
  'max.connection.creation.rate': int(200, {
    kafka: 2_147_483_647,
    min: 0,
    dynamic: true,
    doc:
      'Maximum number of new connections per second; additional ones wait. One address can use at most ' +
      'half of the rate. Loopback addresses are exempt.',
  }),
  'max.connections': int(10000, {
    kafka: 2_147_483_647,
    min: 0,
    dynamic: true,
    doc:
      'Maximum number of connections; additional ones are closed. The default is lower if TLS is enabled ' +
      'and memory is scarce.',
  }),
  'max.connections.per.ip': int(5000, {
    kafka: 2_147_483_647,
    min: 0,
    dynamic: true,
    doc:
      'Maximum number of connections per client address; additional ones wait. Loopback addresses are ' +
      'exempt.',
  }),
  'max.connections.per.ip.overrides': string('', {
    pattern: addressLimits,
    dynamic: true,
    doc: 'Overrides max.connections.per.ip for individual addresses, including loopback addresses.',
  }),
  'max.decompressed.message.bytes': int(2_147_483_639, {
    min: 1,
    max: 2_147_483_639,
    dynamic: true,
    doc: 'Maximum size of a single record in a compressed batch, after decompression.',
  }),
  'max.incremental.fetch.session.cache.slots': int(1000, {
    min: 0,
    doc: 'Maximum number of incremental fetch sessions.',
  }),
  'max.request.partition.size.limit': int(2000, {
    min: 1,
    doc: 'Maximum number of partitions in a DescribeTopicPartitions response.',
  }),
  'message.max.bytes': int(1_048_588, {
    min: 0,
    dynamic: true,
    mustAgree: true,
    doc: 'Maximum size of a record batch.',
  }),
  'min.insync.replicas': int(1, {
    min: 1,
    dynamic: true,
    mustAgree: true,
    doc: 'Minimum number of replicas that must store a record before a write with acks=all is acknowledged.',
  }),
  'node.id': int(1, { kafka: null, min: 0, doc: 'Id of this node, unique within its cluster.' }),
  'num.partitions': int(1, {
    min: 1,
    mustAgree: true,
    doc: 'Number of partitions of topics that are created automatically or without an explicit count (-1).',
  }),
  'offset.metadata.max.bytes': int(4096, {
    doc: 'Maximum length of the metadata attached to a committed offset.',
  }),
  'offsets.retention.check.interval.ms': long(600_000, {
    min: 1,
    doc: 'Interval between checks for expired offsets.',
  }),
  'offsets.retention.minutes': int(10080, {
    min: 1,
    mustAgree: true,
    doc: 'How long an empty group keeps its committed offsets.',
  }),
  'offsets.topic.num.partitions': int(50, {
    min: 1,
    doc: 'Number of partitions of __consumer_offsets, used when the topic is created.',
  }),
  'offsets.topic.replication.factor': short(1, {
    kafka: 3,
    min: 1,
    doc:
      'Replication factor of __consumer_offsets. If unset, it grows with the cluster to 3, and to 5 once ' +
      'there are five voters.',
  }),
  'offsets.topic.segment.bytes': int(104_857_600, {
    min: 1,
    doc: 'Segment size of __consumer_offsets.',
  }),
  'process.roles': list('broker,controller', {
    kafka: null,
    oneOf: ['broker', 'controller'],
    doc:
      'Roles of this node. A broker serves clients and stores partitions. A controller is eligible to ' +
      'vote in the metadata quorum.',
  }),
  'producer.id.expiration.ms': int(86_400_000, {
    min: 1,
    dynamic: true,
    mustAgree: true,
    doc: 'How long the broker remembers an idle producer for duplicate detection.',
  }),
  'quota.window.num': int(11, {
    min: 1,
    doc: 'Number of windows over which quotas measure rates, including the current one.',
  }),
  'quota.window.size.seconds': int(1, { min: 1, doc: 'Length of each window counted by quota.window.num.' }),
  'replica.lag.time.max.ms': long(30000, {
    doc: 'How long a follower may go without catching up before it is removed from the in-sync replicas.',
  }),
  'replica.selector.class': string(null, {
    oneOf: [RACK_AWARE_SELECTOR, 'org.apache.kafka.common.replica.LeaderSelector'],
    doc:
      'Set to the rack-aware selector to let consumers fetch from a replica in their own rack ' +
      '(client.rack). If unset, they fetch from the leader.',
  }),
  'sasl.enabled.mechanisms': list('SCRAM-SHA-256,SCRAM-SHA-512', {
    kafka: 'GSSAPI',
    dynamic: true,
    doc:
      'Authentication mechanisms that SASL listeners offer: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or ' +
      'OAUTHBEARER.',
  }),
  'sasl.jaas.config': password({
    dynamic: true,
    doc:
      "Users for PLAIN authentication, in Kafka's syntax: PlainLoginModule required " +
      'user_NAME="PASSWORD" …;',
  }),
  'sasl.server.max.receive.size': int(524_288, {
    doc:
      'Maximum size of a request before the client has authenticated. A larger request closes the ' +
      'connection.',
  }),
  'socket.request.max.bytes': int(104_857_600, {
    min: 1,
    doc: 'Maximum size of a request. A larger request closes the connection.',
  }),
  'telemetry.max.bytes': int(1_048_576, {
    min: 1,
    doc: 'Maximum size of one push of client metrics, before decompression.',
  }),
} as const

/**
 * The settings that have an effect. The broker can read no others, because the types only allow these names.
 * So no code can depend on a setting that is documented as ignored.
 */
type SupportedSettings = typeof kafkaSettings & typeof loggerheadSettings
export type EffectiveName = keyof SupportedSettings
export type SettingValueOf<N extends EffectiveName> =
  SupportedSettings[N] extends Setting<infer T> ? T : never

/**
 * Reads settings. `Config` returns the settings at startup, and `EffectiveSettings` returns the current ones.
 */
export interface SettingsReader {
  /** Whether this node has others, or lets them join. */
  readonly isInCluster: boolean
  /** Returns the parsed value. */
  value<N extends EffectiveName>(name: N): SettingValueOf<N>
  /** Returns the value as Kafka reports it, or null if it is not set. */
  text(name: string): string | null
}

export interface SettingsTableEntry {
  readonly name: string
  readonly setting: Setting
  /**
   * The reason why the setting has no effect. Undefined if the setting has an effect. `planned` means that
   * its feature is planned. `unneeded` means that the setting configures a part of Kafka that Loggerhead does
   * not have.
   */
  readonly ignored?: 'planned' | 'unneeded'
}

/** Settings by name, in alphabetical order. */
export type SettingsTable = ReadonlyMap<string, SettingsTableEntry>

/** The settings of the broker itself. `Config.table` also has those of the services. */
export const settingsTable: SettingsTable = tableOf([
  ...entriesOf({ ...kafkaSettings, ...loggerheadSettings }),
  ...entriesOf(plannedSettings, 'planned'),
  ...entriesOf(unneededSettings, 'unneeded'),
])

/** Returns a table with the settings of the broker and some more. These cannot change while it runs. */
export function settingsTableWith(groups: readonly Readonly<Record<string, Setting>>[]): SettingsTable {
  const added = groups.flatMap(group => entriesOf(group))
  const table = tableOf([...settingsTable.values(), ...added])
  assert(table.size === settingsTable.size + added.length, 'two settings have the same name')
  for (const { name, setting } of added) {
    const isValid = name.startsWith('loggerhead.') && setting.doc !== null && !setting.dynamic
    assert(isValid, `${name} must begin with "loggerhead.", have a \`doc\`, and not be \`dynamic\``)
  }
  return table
}

function tableOf(entries: SettingsTableEntry[]): SettingsTable {
  return new Map(entries.sort((a, b) => (a.name < b.name ? -1 : 1)).map(entry => [entry.name, entry]))
}

function entriesOf(
  settings: Record<string, Setting>,
  ignored?: SettingsTableEntry['ignored'],
): SettingsTableEntry[] {
  return Object.entries(settings).map(([name, setting]) => ({ name, setting, ignored }))
}

/** Groups of settings with the same meaning. In each group, Kafka uses the first setting that has a value. */
const precedence: readonly (readonly string[])[] = [
  ['log.roll.ms', 'log.roll.hours'],
  ['log.roll.jitter.ms', 'log.roll.jitter.hours'],
  ['log.flush.interval.ms', 'log.flush.scheduler.interval.ms'],
  ['log.retention.ms', 'log.retention.minutes', 'log.retention.hours'],
]

/** Returns the setting and its synonyms, in order of precedence. */
export function synonymsOf(name: string): readonly string[] {
  // `log.flush.scheduler.interval.ms` provides the default of `log.flush.interval.ms`, but not the other way
  // round.
  if (name === 'log.flush.scheduler.interval.ms') return [name]
  return precedence.find(names => names.includes(name)) ?? [name]
}
