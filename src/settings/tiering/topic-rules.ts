/**
 * The rules for the settings of a tiered topic, and for the broker settings that are their defaults. They are
 * those of Kafka (KIP-405, KIP-950), and apply to the values in force, whether a topic has its own or not.
 *
 * Kafka does not tier compacted topics. Two more rules protect them: such a topic can neither switch tiering
 * off nor stop its uploads.
 */
import { KafkaError } from '../../protocol/errors.ts'
import { isSystemTopic } from '../../protocol/internal/topic-names.ts'
import type { SettingsReader } from '../broker-settings.ts'
import { type TopicOverrides, type TopicSettingsReader, topicSettingsReader } from '../topic-settings.ts'
import { validateSourceSettings } from './source-settings.ts'

const SYSTEM = 'remote.log.storage.system.enable'
const UNITS = ['bytes', 'ms'] as const
const UNLIMITED = -1
const SAME_AS_TOTAL = -2

type Unit = (typeof UNITS)[number]

export interface TopicChange {
  name: string
  /** The topic's own settings before the change. A new topic has none. */
  present?: TopicOverrides
  wanted: TopicOverrides
}

/** Throws if the rules of tiered storage do not allow a change. The error is usually INVALID_CONFIG. */
export function requireTierRules({ name, present, wanted }: TopicChange, settings: SettingsReader): void {
  refuse(validateSourceSettings(present, wanted))
  const [before, after] = [
    topicSettingsReader(settings, present ?? new Map()),
    topicSettingsReader(settings, wanted),
  ]
  if (!after('remote.storage.enable')) {
    if (before('remote.storage.enable')) refuse(validateSwitchOff(before, after))
    return
  }
  if (!isSystemOn(settings))
    refuse(`remote.storage.enable=true: tiered storage is disabled. Start all brokers with ${SYSTEM}=true`)
  if (isSystemTopic(name))
    refuse(
      `remote.storage.enable=true: ${name} is an internal topic, which brokers must be able to read ` +
        'without the remote store',
    )
  for (const unit of UNITS) refuse(validateLocalRetention(after, unit) ?? validateCopyLag(after, unit))
  if (after('remote.log.copy.disable')) refuse(validateReadOnly(after))
}

/** Returns what is wrong with the defaults that a broker's settings give to tiered topics. */
export function validateTierDefaults(settings: SettingsReader): string[] {
  if (!isSystemOn(settings)) return []
  const read = topicSettingsReader(settings, new Map())
  return UNITS.flatMap(unit => validateLocalRetention(read, unit, 'log.') ?? [])
}

function isSystemOn(settings: SettingsReader): boolean {
  return settings.text(SYSTEM) === 'true'
}

function isCompacted(read: TopicSettingsReader): boolean {
  return read('cleanup.policy').includes('compact')
}

function validateLocalRetention(read: TopicSettingsReader, unit: Unit, prefix = ''): string | undefined {
  const [local, total] = [read(`local.retention.${unit}`), read(`retention.${unit}`)]
  if (total <= UNLIMITED || (local !== UNLIMITED && local <= total)) return undefined
  const invalid = `Invalid value ${local} for configuration ${prefix}local.retention.${unit}`
  return (
    `${invalid}: local retention cannot exceed total retention, and ${prefix}retention.${unit} is ` +
    `${total}. Choose at most that, or -2 to use the same value`
  )
}

function validateCopyLag(read: TopicSettingsReader, unit: Unit): string | undefined {
  const [lag, local] = [read(`remote.copy.lag.${unit}`), localRetention(read, unit)]
  if (local <= UNLIMITED || lag <= local) return undefined
  return (
    `Invalid value ${lag} for configuration remote.copy.lag.${unit}: records must be uploaded before ` +
    `they are deleted locally. Choose at most local.retention.${unit}, which is ${local}`
  )
}

function localRetention(read: TopicSettingsReader, unit: Unit): number {
  const local = read(`local.retention.${unit}`)
  return local === SAME_AS_TOTAL ? read(`retention.${unit}`) : local
}

function validateReadOnly(read: TopicSettingsReader): string | undefined {
  if (isCompacted(read))
    return (
      'remote.log.copy.disable=true: a tiered topic is compacted only in the remote store, so the local ' +
      'disks would fill up. Keep uploads enabled, or set cleanup.policy=delete'
    )
  const unit = UNITS.find(unit => localRetention(read, unit) !== read(`retention.${unit}`))
  return (
    unit &&
    `remote.log.copy.disable=true: new records stay on local disks, so local.retention.${unit} must be ` +
      `-2 or equal to retention.${unit}`
  )
}

/**
 * The policy before the change counts too. A client that gives up the keys in the store must say so in a
 * request of its own. AlterConfigs would otherwise do it by leaving out two settings.
 */
function validateSwitchOff(before: TopicSettingsReader, after: TopicSettingsReader): string | undefined {
  if (isCompacted(before) || isCompacted(after))
    return (
      'remote.storage.enable must stay true: the topic is compacted and would lose the keys that exist ' +
      'only in the remote store. Copy it to a new topic instead. To discard these keys, first set ' +
      'cleanup.policy=delete'
    )
  if (after('remote.log.delete.on.disable')) return undefined
  return (
    'remote.storage.enable=false deletes the records that exist only in the remote store. To confirm, ' +
    'also set remote.log.delete.on.disable=true. To keep them and only stop uploading, set ' +
    'remote.storage.enable=true and remote.log.copy.disable=true'
  )
}

function refuse(problem: string | undefined): void {
  if (problem) throw new KafkaError('INVALID_CONFIG', problem)
}
