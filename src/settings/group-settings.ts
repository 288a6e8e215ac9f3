/**
 * Defines the settings that can be set for a single group, which are those of Kafka 4.4, and ours for the
 * retries of share groups.
 *
 * The default of a group setting is a broker setting with the prefix `group.`. For example, the default of
 * `share.session.timeout.ms` is `group.share.session.timeout.ms`. Two more broker settings limit the value:
 * `group.share.min.session.timeout.ms` and `group.share.max.session.timeout.ms`.
 */

import type { HostProcess } from '../base/host-process.ts'
import { ConfigResourceCode, type MetadataImage } from '../cluster/metadata/metadata-image.ts'
import { GROUP_SETTINGS, type GroupSettings } from '../coordinator/groups/group-settings.ts'
import { KafkaError } from '../protocol/errors.ts'
import type { SettingsAgreement } from './agreement.ts'
import { type SettingsReader, settingsTable } from './broker-settings.ts'
import type { Config } from './load.ts'
import { boolean, int, invalidValueText, list, type Setting, string } from './setting.ts'

const startOffset = {
  test: /^(earliest|latest|by_duration:P(?!$)(\d+D)?(T(?=\d)(\d+H)?(\d+M)?(\d+(\.\d{1,9})?S)?)?)$/,
  allowed: 'earliest, latest or by_duration:PnDTnHnMn.nS',
}

export const DEAD_LETTER_TOPIC = 'errors.deadletterqueue.topic.name'
export const DEAD_LETTER_COPIES = 'errors.deadletterqueue.copy.record.enable'
const deadLetterTopic = { test: /^(?!__)/, allowed: 'a name that does not start with __' }

export const groupSettings: Readonly<Record<string, Setting>> = {
  'consumer.session.timeout.ms': int(45_000, { min: 1 }),
  'consumer.heartbeat.interval.ms': int(1_000, { min: 1 }),
  'consumer.assignment.interval.ms': int(0, { min: 0 }),
  [DEAD_LETTER_TOPIC]: string('', { pattern: deadLetterTopic }),
  [DEAD_LETTER_COPIES]: boolean(false),
  'loggerhead.share.retry.backoff.max.ms': int(60_000, { min: 0 }),
  'loggerhead.share.retry.backoff.ms': int(0, { min: 0 }),
  'loggerhead.share.retry.forever': boolean(false),
  'share.session.timeout.ms': int(45_000, { min: 1 }),
  'share.heartbeat.interval.ms': int(1_000, { min: 1 }),
  'share.record.lock.duration.ms': int(30_000, { min: 1_000 }),
  'share.delivery.count.limit': int(5, { min: 2 }),
  'share.partition.max.record.locks': int(2_000, { min: 100 }),
  'share.auto.offset.reset': string('latest', { pattern: startOffset }),
  'share.assignment.interval.ms': int(0, { min: 0 }),
  'share.isolation.level': string('read_uncommitted', { oneOf: ['read_committed', 'read_uncommitted'] }),
  'share.renew.acknowledge.enable': boolean(true),
  'streams.session.timeout.ms': int(45_000, { min: 1 }),
  'streams.heartbeat.interval.ms': int(1_000, { min: 1 }),
  'streams.num.standby.replicas': int(0, { min: 0 }),
  'streams.initial.rebalance.delay.ms': int(3_000, { min: 0 }),
  'streams.assignment.interval.ms': int(0, { min: 0 }),
  'streams.assignor.name': string(null, { oneOf: ['sticky'] }),
  'streams.rack.aware.assignment.tags': list(''),
}

const MEMORY = 'loggerhead.groups.memory.bytes'
const KINDS = ['consumer', 'share', 'streams']

/**
 * The upper limit of a group setting `KIND.NAME` is usually the broker setting `group.KIND.max.NAME`. This
 * table contains the exceptions.
 */
const IRREGULAR_MAX: Readonly<Record<string, string>> = {
  'streams.num.standby.replicas': 'group.streams.max.standby.replicas',
}

export function findGroupSetting(name: string): Setting | undefined {
  return Object.hasOwn(groupSettings, name) ? groupSettings[name] : undefined
}

/**
 * Returns the name of the broker setting that provides the default of a group setting. Returns undefined if
 * there is none.
 */
export function findGroupDefault(name: string): string | undefined {
  const broker = name === 'streams.assignor.name' ? 'group.streams.assignors' : `group.${name}`
  return settingsTable.has(broker) ? broker : undefined
}

/**
 * Checks all settings that a client requests for a group, and returns them in Kafka's spelling. Throws
 * INVALID_CONFIG if one is not allowed.
 */
export function parseGroupSettings(
  settings: SettingsReader,
  wanted: ReadonlyMap<string, string>,
): ReadonlyMap<string, string> {
  const given = new Map<string, string>()
  for (const [name, text] of wanted) {
    const setting = findGroupSetting(name)
    if (!setting) throw new KafkaError('INVALID_CONFIG', `Unknown group config name: ${name}`)
    const parsed = setting.parse(text)
    if (!parsed) throw new KafkaError('INVALID_CONFIG', invalidValueText(name, text, setting))
    given.set(name, parsed.text)
  }
  for (const [name, text] of given) requireWithinBounds(settings, name, text)
  const numberOf = (name: string) => Number(given.get(name) ?? groupDefaultText(settings, name))
  for (const kind of KINDS) {
    const [session, heartbeat] = [`${kind}.session.timeout.ms`, `${kind}.heartbeat.interval.ms`]
    if (numberOf(session) <= numberOf(heartbeat)) refuse(`${session} must be greater than ${heartbeat}`)
  }
  return given
}

/** Returns the default value of a group setting, which applies to all groups that do not set it. */
export function groupDefaultText(settings: SettingsReader, name: string): string | null {
  const broker = findGroupDefault(name)
  return (broker === undefined ? null : settings.text(broker)) ?? groupSettings[name]!.default
}

function requireWithinBounds(settings: SettingsReader, name: string, text: string): void {
  const dot = name.indexOf('.')
  const [kind, rest] = [name.slice(0, dot), name.slice(dot + 1)]
  const min = `group.${kind}.min.${rest}`
  const max = IRREGULAR_MAX[name] ?? `group.${kind}.max.${rest}`
  if (settingsTable.has(min) && Number(text) < Number(settings.text(min))) {
    refuse(`${name} must be greater than or equal to ${min}, which is ${settings.text(min)}`)
  }
  if (settingsTable.has(max) && Number(text) > Number(settings.text(max))) {
    refuse(`${name} must be less than or equal to ${max}, which is ${settings.text(max)}`)
  }
}

function refuse(why: string): never {
  throw new KafkaError('INVALID_CONFIG', why)
}

/**
 * The time in milliseconds that a new group waits for more members in development mode. It is just long
 * enough for all consumers of a test to join the same generation.
 */
const DEV_STRAGGLER_MS = 5

/** Returns the settings of the group coordinator. `settings` are the broker's present ones. */
export function coordinatorSettingsOf(parts: {
  config: Config
  host: HostProcess
  settings: SettingsReader
  agreement: SettingsAgreement
  metadata: MetadataImage
  limitHits: { record: GroupSettings['onLimit'] }
  rebalances: { record: GroupSettings['onRebalanced'] }
}): Partial<GroupSettings> {
  const { config, settings, metadata, limitHits, rebalances } = parts
  const assignors = config.value('group.consumer.assignors')
  const ownOf = (groupId: string) => metadata.configsOf(ConfigResourceCode.GROUP, groupId)
  return {
    groupMinSessionTimeoutMs: config.value('group.min.session.timeout.ms'),
    groupMaxSessionTimeoutMs: config.value('group.max.session.timeout.ms'),
    groupInitialRebalanceDelayMs: config.value('group.initial.rebalance.delay.ms'),
    groupMaxSize: config.value('group.max.size'),
    offsetMetadataMaxBytes: config.value('offset.metadata.max.bytes'),
    offsetsRetentionMinutes: () => parts.agreement.largest('offsets.retention.minutes'),
    offsetsRetentionCheckIntervalMs: config.value('offsets.retention.check.interval.ms'),
    groupStragglerDelayMs: config.value('loggerhead.dev') ? DEV_STRAGGLER_MS : 0,
    batchBytesMax: config.value('message.max.bytes'),
    groupsMax: config.value('loggerhead.groups.max'),
    memoryBytes: () =>
      config.isGiven(MEMORY)
        ? config.value(MEMORY)
        : Math.min(config.value(MEMORY), Math.floor(parts.host.heapBytesMax / 4)),
    onLimit: limit => limitHits.record(limit),
    onRebalanced: (type, ms) => rebalances.record(type, ms),
    consumerAssignors: assignors.length > 0 ? assignors : GROUP_SETTINGS.consumerAssignors,
    migrationPolicy: config
      .value('group.consumer.migration.policy')
      .toLowerCase() as GroupSettings['migrationPolicy'],
    consumerSettingsOf: groupId => heartbeatSettingsOf('consumer', ownOf(groupId), settings),
    shareSettingsOf: groupId => heartbeatSettingsOf('share', ownOf(groupId), settings),
    streamsSettingsOf: groupId => streamsSettingsOf(ownOf(groupId), settings),
  }
}

function heartbeatSettingsOf(
  type: 'consumer' | 'share' | 'streams',
  own: ReadonlyMap<string, string>,
  broker: SettingsReader,
) {
  const msOf = (name: `${'session.timeout' | 'heartbeat.interval' | 'assignment.interval'}.ms`) =>
    Number(own.get(`${type}.${name}`) ?? broker.value(`group.${type}.${name}`))
  return {
    sizeMax: broker.value(`group.${type}.max.size`),
    sessionTimeoutMs: msOf('session.timeout.ms'),
    heartbeatIntervalMs: msOf('heartbeat.interval.ms'),
    assignmentIntervalMs: msOf('assignment.interval.ms'),
  }
}

function streamsSettingsOf(own: ReadonlyMap<string, string>, broker: SettingsReader) {
  const numberOf = (name: `streams.${'initial.rebalance.delay.ms' | 'num.standby.replicas'}`) =>
    Number(own.get(name) ?? broker.value(`group.${name}`))
  const tags = own.get('streams.rack.aware.assignment.tags')?.split(',').filter(Boolean)
  return {
    ...heartbeatSettingsOf('streams', own, broker),
    initialRebalanceDelayMs: numberOf('streams.initial.rebalance.delay.ms'),
    standbyReplicas: numberOf('streams.num.standby.replicas'),
    rackAwareTags: tags ?? broker.value('group.streams.rack.aware.assignment.tags'),
  }
}
