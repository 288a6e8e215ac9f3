/**
 * Defines the 37 topic settings of Kafka 4.4, and adds those that Kafka lacks. Also computes the values that
 * logs and partitions need.
 *
 * If a topic has a value of its own for a setting, that value is used. Otherwise the value of a broker
 * setting is used, or else Kafka's default. Some broker settings exist in several units (`log.retention.ms`,
 * `.minutes`, `.hours`). If several of them are set, the one with the highest precedence is used.
 */

import { MOUNT_SOURCE, RESTORE_NEXT_OFFSET, RESTORE_SOURCE } from '../cluster/metadata/tier-table.ts'
import { ACCEPTED_LOSS } from '../cluster/partitions/loss-record.ts'
import type { PartitionRules } from '../cluster/partitions/partition.ts'
import { Compression } from '../protocol/compression.ts'
import { KafkaError } from '../protocol/errors.ts'
import { GROUP_TOPIC, SCHEMAS_TOPIC, TRANSACTION_TOPIC } from '../protocol/internal/topic-names.ts'
import { BROKER_RETENTION, FINISHED_RETENTION, RETENTION_WAIT } from '../protocol/queue-topics.ts'
import type { LogSettings, TierSettings } from '../storage/log/log-settings.ts'
import { LONG_MAX } from '../storage/log/log-settings.ts'
import {
  kafkaSettings,
  type SettingsReader,
  type SettingsTableEntry,
  settingsTable,
  synonymsOf,
} from './broker-settings.ts'
import { plannedSettings, unneededSettings } from './ignored-settings.ts'
import { loggerheadSettings } from './loggerhead-settings.ts'
import { schemaSettings } from './schema-settings.ts'
import { boolean, invalidValueText, list, long, type Setting, string } from './setting.ts'
import { sourceSettings } from './tiering/source-settings.ts'

export interface TopicSetting<T = unknown> {
  /**
   * The name of the broker setting that provides the default of the topic setting, or null if there is none.
   */
  readonly broker: string | null
  readonly setting: Setting<T>
}

export type TopicSettingName = keyof typeof topicSettings
export type TopicValueOf<N extends TopicSettingName> =
  (typeof topicSettings)[N] extends TopicSetting<infer T> ? T : never

const brokerSettings = { ...kafkaSettings, ...loggerheadSettings, ...plannedSettings, ...unneededSettings }
type BrokerSettings = typeof brokerSettings
type BrokerValueOf<N extends keyof BrokerSettings> = BrokerSettings[N] extends Setting<infer T> ? T : never

const throttledReplicas = {
  test: /^(\*|\d+:\d+|)$/,
  allowed: '* or a comma-separated list of PARTITION:BROKER',
}

/** All topic settings by name. */
export const topicSettings = {
  'cleanup.policy': sameAs('log.cleanup.policy'),
  'compression.gzip.level': sameAs('compression.gzip.level'),
  'compression.lz4.level': sameAs('compression.lz4.level'),
  'compression.type': sameAs('compression.type'),
  'compression.zstd.level': sameAs('compression.zstd.level'),
  'delete.retention.ms': sameAs('log.cleaner.delete.retention.ms'),
  'errors.deadletterqueue.group.enable': topic(null, boolean(false)),
  'file.delete.delay.ms': sameAs('log.segment.delete.delay.ms'),
  'flush.messages': sameAs('log.flush.interval.messages'),
  'flush.ms': topic('log.flush.interval.ms', long(LONG_MAX, { min: 0 })),
  'follower.replication.throttled.replicas': topic(null, list('', { pattern: throttledReplicas })),
  'index.interval.bytes': sameAs('log.index.interval.bytes'),
  'leader.replication.throttled.replicas': topic(null, list('', { pattern: throttledReplicas })),
  'local.retention.bytes': sameAs('log.local.retention.bytes'),
  'local.retention.ms': sameAs('log.local.retention.ms'),
  'max.compaction.lag.ms': sameAs('log.cleaner.max.compaction.lag.ms'),
  'max.decompressed.message.bytes': sameAs('max.decompressed.message.bytes'),
  'max.message.bytes': sameAs('message.max.bytes'),
  'message.timestamp.after.max.ms': sameAs('log.message.timestamp.after.max.ms'),
  'message.timestamp.before.max.ms': sameAs('log.message.timestamp.before.max.ms'),
  'message.timestamp.type': sameAs('log.message.timestamp.type'),
  'min.cleanable.dirty.ratio': sameAs('log.cleaner.min.cleanable.ratio'),
  'min.compaction.lag.ms': sameAs('log.cleaner.min.compaction.lag.ms'),
  'min.insync.replicas': sameAs('min.insync.replicas'),
  preallocate: sameAs('log.preallocate'),
  'remote.copy.lag.bytes': sameAs('log.remote.copy.lag.bytes'),
  'remote.copy.lag.ms': sameAs('log.remote.copy.lag.ms'),
  'remote.log.copy.disable': topic(null, boolean(false)),
  'remote.log.delete.on.disable': topic(null, boolean(false)),
  'remote.storage.enable': topic(null, boolean(false)),
  'retention.bytes': sameAs('log.retention.bytes'),
  'retention.ms': topic('log.retention.ms', long(604_800_000, { min: -1 })),
  'segment.bytes': sameAs('log.segment.bytes'),
  'segment.index.bytes': sameAs('log.index.size.max.bytes'),
  'segment.jitter.ms': topic('log.roll.jitter.ms', long(0, { min: 0 })),
  'segment.ms': topic('log.roll.ms', long(604_800_000, { min: 1 })),
  'unclean.leader.election.enable': sameAs('unclean.leader.election.enable'),
} as const

/** Defines a topic setting that has the same type, range and default as a broker setting. */
function sameAs<N extends keyof BrokerSettings>(broker: N): TopicSetting<BrokerValueOf<N>> {
  return topic(broker, brokerSettings[broker] as unknown as Setting<BrokerValueOf<N>>)
}

/** Defines a topic setting with a type, range and default of its own. */
function topic<T>(broker: keyof BrokerSettings | null, setting: Setting<T>): TopicSetting<T> {
  return { broker, setting }
}

const finishedRetention = long(-1, { min: BROKER_RETENTION })

const beyondKafka: Readonly<Record<string, Setting>> = {
  ...schemaSettings,
  ...sourceSettings,
  [ACCEPTED_LOSS]: long(-1, { min: -1 }),
  [FINISHED_RETENTION]: finishedRetention,
  [RETENTION_WAIT]: string('never', { oneOf: ['auto', 'always', 'never'] }),
}

/** Returns whether Apache Kafka lacks a topic setting. DescribeConfigs lists it only where it is set. */
export function isBeyondKafka(name: string): boolean {
  return Object.hasOwn(beyondKafka, name)
}

export function findTopicSetting(name: string): TopicSetting | undefined {
  if (isBeyondKafka(name)) return topic(null, beyondKafka[name]!)
  return Object.hasOwn(topicSettings, name) ? topicSettings[name as TopicSettingName] : undefined
}

/** Topic settings that have an effect, and no default from a broker setting. */
const ownSettings = [
  'errors.deadletterqueue.group.enable',
  'follower.replication.throttled.replicas',
  'leader.replication.throttled.replicas',
  'remote.log.copy.disable',
  'remote.log.delete.on.disable',
  'remote.storage.enable',
]

/** Returns the reason why a topic setting has no effect. Returns undefined if it has an effect. */
export function whyIgnored(name: string): SettingsTableEntry['ignored'] {
  if (ownSettings.includes(name) || isBeyondKafka(name)) return undefined
  const broker = findTopicSetting(name)?.broker
  return broker ? settingsTable.get(broker)!.ignored : 'planned'
}

/** The settings of one topic by name. The values are in Kafka's spelling. */
export type TopicOverrides = ReadonlyMap<string, string>

/** Checks all settings that a client requests for a topic. Throws INVALID_CONFIG if one is not allowed. */
export function parseTopicSettings(
  settings: SettingsReader,
  wanted: readonly { name: string; value: string | null }[],
): TopicOverrides {
  const nulls = wanted.filter(({ value }) => value === null)
  if (nulls.length > 0) {
    const names = nulls.map(({ name }) => name).join(',')
    throw new KafkaError('INVALID_CONFIG', `Null value not supported for topic configs: ${names}`)
  }
  const overrides = new Map<string, string>()
  for (const { name, value } of wanted) {
    const found = findTopicSetting(name)
    if (!found) throw new KafkaError('INVALID_CONFIG', `Unknown topic config name: ${name}`)
    const parsed = found.setting.parse(value!)
    if (!parsed) throw new KafkaError('INVALID_CONFIG', invalidValueText(name, value!, found.setting))
    overrides.set(name, parsed.text)
  }
  const read = topicSettingsReader(settings, overrides)
  const [min, max] = [read('min.compaction.lag.ms'), read('max.compaction.lag.ms')]
  if (min > max) {
    const problem = `min.compaction.lag.ms=${min} exceeds max.compaction.lag.ms=${max}`
    throw new KafkaError('INVALID_CONFIG', problem)
  }
  return overrides
}

/**
 * Throws if a compacted topic of the brokers would get another policy. Its partitions would ignore that, but
 * Confluent's registry would refuse to start, and Apache Kafka would obey after a return to it.
 */
export function requireCompaction(name: string, overrides: TopicOverrides): void {
  const isCompacted = name === GROUP_TOPIC || name === TRANSACTION_TOPIC || name === SCHEMAS_TOPIC
  if (!isCompacted || overrides.get('cleanup.policy') === 'compact') return
  throw new KafkaError(
    'INVALID_CONFIG',
    `cleanup.policy of ${name} must be compact, which keeps the newest record of each key`,
  )
}

/**
 * Returns the default value of a topic setting, which applies to all topics that do not set it. The value is
 * in Kafka's spelling.
 */
export function topicDefaultText(settings: SettingsReader, { broker, setting }: TopicSetting): string {
  for (const name of broker === null ? [] : synonymsOf(broker)) {
    const text = settings.text(name)
    if (text !== null) return inMs(name, text)
  }
  return setting.default ?? ''
}

const msByUnit: Readonly<Record<string, number>> = { minutes: 60_000, hours: 3_600_000 }

/**
 * Converts a time to milliseconds if the setting's name ends in minutes or hours. A negative time becomes −1,
 * which means "no limit".
 */
export function inMs(name: string, text: string): string {
  const factor = msByUnit[name.slice(name.lastIndexOf('.') + 1)]
  if (factor === undefined) return text
  return Number(text) < 0 ? '-1' : String(Number(text) * factor)
}

export type TopicSettingsReader = <N extends TopicSettingName>(name: N) => TopicValueOf<N>

/** Returns a function that reads the values in force for a topic. */
export function topicSettingsReader(
  settings: SettingsReader,
  overrides: TopicOverrides,
): TopicSettingsReader {
  return <N extends TopicSettingName>(name: N) => {
    const found: TopicSetting = topicSettings[name]
    const text = overrides.get(name) ?? topicDefaultText(settings, found)
    return found.setting.parse(text)!.value as TopicValueOf<N>
  }
}

/** Returns the settings that the log of a partition needs. */
export function logSettingsOf(settings: SettingsReader, overrides: TopicOverrides): LogSettings {
  const read = topicSettingsReader(settings, overrides)
  const isCompacted = read('cleanup.policy').includes('compact')
  const maxCompactionLagMs = read('max.compaction.lag.ms')
  const tier = read('remote.storage.enable') ? tierSettingsOf(read, overrides) : undefined
  return {
    segmentBytes: read('segment.bytes'),
    // Compaction never touches the active segment. So the segment must be closed early enough for its records
    // to be compacted within `max.compaction.lag.ms`. A tiered one needs half of that time to leave the disk.
    segmentMs: Math.min(
      read('segment.ms'),
      isCompacted ? Math.ceil(maxCompactionLagMs / (tier ? 2 : 1)) : Infinity,
    ),
    segmentJitterMs: read('segment.jitter.ms'),
    indexBytesMax: read('segment.index.bytes'),
    indexIntervalBytes: read('index.interval.bytes'),
    syncEveryRecords: keepsAcksSynced(settings, overrides) ? 1 : read('flush.messages'),
    syncEveryMs: read('flush.ms'),
    retentionMs: read('retention.ms'),
    retentionBytes: read('retention.bytes'),
    finishedRetentionMs: finishedRetentionOf(settings, overrides),
    waitsForSubscribers: waitsForSubscribers(overrides),
    isCompacted,
    isDeleted: read('cleanup.policy').includes('delete'),
    minCompactionLagMs: read('min.compaction.lag.ms'),
    maxCompactionLagMs,
    minCleanableDirtyRatio: read('min.cleanable.dirty.ratio'),
    deleteRetentionMs: read('delete.retention.ms'),
    fileDeleteDelayMs: read('file.delete.delay.ms'),
    tier,
  }
}

function finishedRetentionOf(settings: SettingsReader, overrides: TopicOverrides): number | undefined {
  const own = finishedRetention.parse(overrides.get(FINISHED_RETENTION) ?? '-1')!.value
  // Whoever gives a queue a longer `retention.ms` expects its finished jobs to stay that long.
  if (own === BROKER_RETENTION && Number(overrides.get('retention.ms')) >= 0) return undefined
  const ms = own === BROKER_RETENTION ? topicSettingsReader(settings, new Map())('retention.ms') : own
  return ms >= 0 && ms < Infinity ? ms : undefined
}

function waitsForSubscribers(overrides: TopicOverrides): boolean {
  const wait = overrides.get(RETENTION_WAIT)
  if (overrides.has(FINISHED_RETENTION)) return false
  return wait === 'always' || (wait === 'auto' && !overrides.has('retention.ms'))
}

function tierSettingsOf(read: TopicSettingsReader, overrides: TopicOverrides): TierSettings {
  const limitOf = (unit: 'ms' | 'bytes') => {
    const local = read(`local.retention.${unit}`)
    const limit = local === -2 ? read(`retention.${unit}`) : local
    if (!read('cleanup.policy').includes('compact')) return limit
    // Records are compacted only when they have left the disk, and the total retention is often unlimited.
    const ofSegment = local === -2 ? read(`segment.${unit}`) : Infinity
    const ofLag = unit === 'ms' ? Math.floor(read('max.compaction.lag.ms') / 2) : Infinity
    return Math.min(limit < 0 ? Infinity : limit, ofSegment, ofLag)
  }
  const local = { retentionMs: limitOf('ms'), retentionBytes: limitOf('bytes') }
  return {
    local,
    isCopyDisabled: read('remote.log.copy.disable'),
    copyLag: copyLagOf(read, local),
    source: overrides.get(MOUNT_SOURCE),
    isRestoring: overrides.has(RESTORE_SOURCE),
  }
}

function copyLagOf(read: TopicSettingsReader, local: TierSettings['local']): TierSettings['copyLag'] {
  const lagOf = (own: number, retention: number) => (own >= 0 ? own : retention >= 0 ? retention : Infinity)
  const ms = lagOf(read('remote.copy.lag.ms'), local.retentionMs)
  const bytes = lagOf(read('remote.copy.lag.bytes'), local.retentionBytes)
  const first = Math.min(ms, bytes)
  // The first version of a compacted topic must take the whole log.
  const waits = first > 0 && first < Infinity && !read('cleanup.policy').includes('compact')
  return waits ? { ms, bytes } : undefined
}

/**
 * Returns whether `flush.messages` asks for acks before a sync, but is ignored. The topic then syncs before
 * each ack.
 *
 * - 2^63−1 leaves syncing to the operating system, so a power failure could lose acknowledged records. Many
 *   configurations contain this value only because it is Kafka's default. It takes effect only together with
 *   `loggerhead.unsynced.acks.enable` or development mode.
 * - In a cluster, every other value than 1 is ignored. A replica that has forgotten a record in a power
 *   failure could elect a leader without it.
 */
export function keepsAcksSynced(settings: SettingsReader, overrides: TopicOverrides): boolean {
  const everyRecords = topicSettingsReader(settings, overrides)('flush.messages')
  if (settings.isInCluster) return everyRecords !== 1
  const isAllowed = settings.value('loggerhead.unsynced.acks.enable') || settings.value('loggerhead.dev')
  return !isAllowed && everyRecords === Infinity
}

/** Returns the rules for batches that producers send to a partition. */
export function partitionRulesOf(settings: SettingsReader, overrides: TopicOverrides): PartitionRules {
  const read = topicSettingsReader(settings, overrides)
  const stampsAppendTime = read('message.timestamp.type') === 'LogAppendTime'
  return {
    batchBytesMax: read('max.message.bytes'),
    decompressedRecordBytesMax: read('max.decompressed.message.bytes'),
    requireKeys: read('cleanup.policy').includes('compact'),
    timestampBeforeMaxMs: stampsAppendTime ? Infinity : read('message.timestamp.before.max.ms'),
    timestampAfterMaxMs: stampsAppendTime ? Infinity : read('message.timestamp.after.max.ms'),
    stampsAppendTime,
    ...compressionOf(read),
    // As in Kafka, acks=all does not wait for more replicas than there are.
    minInsyncReplicas: read('min.insync.replicas'),
    ...(overrides.has(RESTORE_SOURCE) && { isRestoring: true }),
    ...(overrides.has(RESTORE_NEXT_OFFSET) && { nextOffset: Number(overrides.get(RESTORE_NEXT_OFFSET)) }),
  }
}

function compressionOf(read: TopicSettingsReader): Pick<PartitionRules, 'codec' | 'compressionLevel'> {
  const type = read('compression.type')
  if (type === 'producer') return { codec: undefined, compressionLevel: undefined }
  const codec = Compression[type === 'uncompressed' ? 'none' : type]
  const gzipLevel = read('compression.gzip.level')
  if (type === 'gzip' && gzipLevel > 0) return { codec, compressionLevel: gzipLevel }
  if (type === 'zstd') return { codec, compressionLevel: read('compression.zstd.level') }
  return { codec, compressionLevel: undefined }
}
