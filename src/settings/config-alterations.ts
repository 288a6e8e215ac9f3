/**
 * Changes settings while the broker runs, for AlterConfigs and IncrementalAlterConfigs.
 *
 * Invariants:
 *
 * - Either all changes of a resource are applied or none, because its new settings are checked together.
 * - Before the client gets a response, the change is in the metadata log and in effect.
 * - The levels of loggers are an exception. They take effect immediately, and are not stored.
 */

import type { Cluster } from '../cluster/cluster.ts'
import { BROKER_LISTS, ConfigResourceCode } from '../cluster/metadata/metadata-image.ts'
import type { ConfigAuthorship, StoredConfigs } from '../cluster/metadata/resource-configs.ts'
import { KafkaError } from '../protocol/errors.ts'
import { protectsJobs } from '../protocol/queue-topics.ts'
import { KeyStoreError } from '../security/key-store/key-store-error.ts'
import { validateTopicName } from '../storage/log/segment-names.ts'
import { parseClientMetricsSettings } from './client-metrics-settings.ts'
import { hasPlaceholder, isOfProviders } from './config-providers.ts'
import {
  type EffectiveSettings,
  findDynamicSetting,
  type IgnoredSettings,
  isDynamic,
} from './effective-settings.ts'
import { findGroupSetting, parseGroupSettings } from './group-settings.ts'
import { findMeantSetting, withoutListener } from './listener-settings.ts'
import { findUnknownLogDirs } from './load.ts'
import { validateBrokerRestriction } from './security/unenforced-settings.ts'
import { invalidValueText, type Setting, splitCommaList } from './setting.ts'
import { validateUnknownName } from './setting-typos.ts'
import { requireTierRules, validateTierDefaults } from './tiering/topic-rules.ts'
import { findTopicSetting, parseTopicSettings, requireCompaction } from './topic-settings.ts'

/** The settings of one resource, by name. */
type Settings = ReadonlyMap<string, string>

/** A change of one resource. It has either `operations` or a `replacement`. */
export interface ConfigAlteration {
  resourceType: number
  resourceName: string
  /** The settings to change. All other settings keep their values. */
  operations?: readonly ConfigEdit[]
  /** The complete new settings of the resource. All other settings are deleted. */
  replacement?: readonly { name: string; value: string | null }[]
}

export interface ConfigAlterationsOptions {
  settings: EffectiveSettings
  cluster: Cluster
  logLevels: { alter(operations: readonly ConfigEdit[], validateOnly: boolean): void }
  ignored: IgnoredSettings
  protection: {
    /** Throws if the partitions of a topic would ignore a new setting, to protect the brokers' own state. */
    requireEffective(topic: string, wanted: Settings, present: Settings): void
  }
  /** The certificates of the listeners with TLS. */
  certificates: {
    /** Rejects if the certificates in the settings cannot be used. */
    requireUsable(settings: EffectiveSettings): Promise<void>
    reread(): Promise<void>
  }
}

/** The rules for the settings of one type of resource. */
interface ResourceRules {
  findSetting(name: string): Setting | undefined
  /** Checks all new settings of a resource, and returns them in the form in which they are stored. */
  parse(resourceName: string, wanted: Settings): Settings
}

/** The largest number of characters in a value. Kafka stores this number as an int16. */
const VALUE_LENGTH_MAX = 32_767

/** Checks and stores changes of settings, for all types of resources. */
export class ConfigAlterations {
  readonly #options: ConfigAlterationsOptions
  readonly #rules: Readonly<Record<number, ResourceRules>>

  constructor(options: ConfigAlterationsOptions) {
    this.#options = options
    const { TOPIC, BROKER, CLIENT_METRICS, GROUP } = ConfigResourceCode
    this.#rules = {
      [TOPIC]: {
        findSetting: name => findTopicSetting(name)?.setting,
        parse: (name, wanted) => this.#parseTopic(name, wanted),
      },
      [BROKER]: { findSetting: findDynamicSetting, parse: (name, wanted) => this.#parseBroker(name, wanted) },
      // Without a setting, APPEND and SUBTRACT are refused. Kafka also refuses them for client metrics.
      [CLIENT_METRICS]: { findSetting: () => undefined, parse: parseClientMetricsSettings },
      [GROUP]: { findSetting: findGroupSetting, parse: (name, wanted) => this.#parseGroup(name, wanted) },
    }
  }

  /** Changes the settings of one resource. If this is not possible, throws the error that the client gets. */
  async alter(
    alteration: ConfigAlteration,
    validateOnly: boolean,
    authorshipOf?: (present: StoredConfigs, wanted: Settings) => ConfigAuthorship,
  ): Promise<void> {
    const { resourceType, resourceName, operations, replacement } = alteration
    requireDistinct(operations ?? replacement!)
    requireValues(alteration)
    if (resourceType === ConfigResourceCode.BROKER_LOGGER && operations) {
      this.#requireThisNode(resourceName)
      this.#options.logLevels.alter(operations, validateOnly)
      return
    }
    const rules = this.#rules[resourceType]
    if (!rules) throw new KafkaError('INVALID_REQUEST', `Unknown resource type ${resourceType}`)
    await this.requireCertificates([alteration])
    let altered: Settings = new Map()
    await this.#options.cluster.admin.alterConfigs(
      resourceType,
      resourceName,
      present => {
        const wanted = settingsAfter(alteration, present, rules.findSetting)
        requireShort(wanted)
        altered = rules.parse(resourceName, wanted)
        return altered
      },
      validateOnly,
      authorshipOf,
    )
    if (validateOnly) return
    const { ignored, certificates } = this.#options
    // A client that sets the same path again wants the broker to read the file again.
    if (this.#changesTls(alteration)) await certificates.reread()
    if (resourceType === ConfigResourceCode.BROKER) ignored.warnOfBroker(altered)
    if (resourceType === ConfigResourceCode.TOPIC) ignored.warnOfTopic(resourceName, altered)
  }

  /** Returns whether an alteration is about TLS on a listener of this broker. */
  #changesTls({ resourceType, resourceName, operations, replacement }: ConfigAlteration): boolean {
    if (resourceType !== ConfigResourceCode.BROKER || resourceName !== String(this.#options.cluster.nodeId))
      return false
    const isOfTls = (name: string) =>
      !ONLY_FOR_LISTENERS.test(name) && findMeantSetting(name)?.name.startsWith('ssl.')
    return (operations ?? replacement!).some(({ name }) => isOfTls(name))
  }

  /** Throws if this broker could not use its new settings for TLS. Only it has the files. */
  async requireCertificates(alterations: readonly ConfigAlteration[]): Promise<void> {
    const own = alterations.find(one => this.#changesTls(one))
    if (!own) return
    requireValues(own)
    const { settings, certificates } = this.#options
    const wanted = settingsAfter(own, settings.own, findDynamicSetting)
    try {
      await certificates.requireUsable(settings.withOwn(wanted))
    } catch (error) {
      if (error instanceof KeyStoreError) refuse(error.message)
      throw error
    }
  }

  #parseTopic(name: string, wanted: Settings): Settings {
    const { settings, cluster } = this.#options
    if (name === '') throw new KafkaError('INVALID_REQUEST', 'Default topic resources are not allowed.')
    const fault = validateTopicName(name)
    if (fault) throw new KafkaError('INVALID_TOPIC_EXCEPTION', fault)
    const overrides = parseTopicSettings(
      settings,
      Array.from(wanted, ([name, value]) => ({ name, value })),
    )
    if (!cluster.metadata.findTopic(name)) {
      throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', `The topic '${name}' does not exist.`)
    }
    requireCompaction(name, overrides)
    const present = cluster.metadata.configsOf(ConfigResourceCode.TOPIC, name)
    this.#options.protection.requireEffective(name, overrides, present)
    requireTierRules({ name, present, wanted: overrides }, settings)
    return overrides
  }

  #parseBroker(name: string, wanted: Settings): Settings {
    // The controller stores the settings of all brokers.
    const isOther = this.#options.cluster.metadata.findBroker(Number(name)) !== undefined
    if (name !== '' && !isOther) this.#requireThisNode(name)
    const { settings, cluster } = this.#options
    requireDynamic(settings, wanted, name !== '')
    // A setting that an earlier build has stored must not block other changes.
    const present = cluster.metadata.configsOf(ConfigResourceCode.BROKER, name)
    for (const [setting, text] of wanted) {
      const problem = present.get(setting) !== text && validateEffect(settings, setting, text)
      if (problem) refuse(`${setting} ${problem}`)
    }
    return wanted
  }

  #parseGroup(name: string, wanted: Settings): Settings {
    if (name === '') throw new KafkaError('INVALID_REQUEST', 'Default group resources are not allowed.')
    return parseGroupSettings(this.#options.settings, wanted)
  }

  #requireThisNode(name: string): void {
    const { nodeId } = this.#options.cluster
    if (!/^[+-]?\d+$/.test(name)) refuse(`Node id must be an integer, but it is: ${name}`)
    if (name !== String(nodeId)) refuse(`Unexpected broker id, expected ${nodeId}, but received ${name}`)
  }
}

function settingsAfter(
  { operations, replacement }: ConfigAlteration,
  present: Settings,
  findSetting: ResourceRules['findSetting'],
): Settings {
  if (operations) return applyOperations(present, operations, findSetting)
  // These outlast a replacement of all settings, which is the only change that kafkajs can make. Its sender
  // does not mean to bring brokers back, or to let unfinished jobs expire.
  const kept = [...present].filter(
    ([name]) => BROKER_LISTS.some(list => list === name) || protectsJobs(name, present),
  )
  return new Map([...kept, ...replacement!.map(({ name, value }) => [name, value!] as const)])
}

function requireDistinct(entries: readonly { name: string }[]): void {
  if (new Set(entries.map(({ name }) => name)).size < entries.length) {
    refuse('Error due to duplicate config keys')
  }
}

function requireValues({ operations, replacement }: ConfigAlteration): void {
  const nulls = operations
    ? operations.filter(({ operation, value }) => value === null && operation !== ConfigOperation.DELETE)
    : replacement!.filter(({ value }) => value === null)
  if (nulls.length === 0) return
  refuse(`Null value not supported for : ${nulls.map(({ name }) => name).join(', ')}`)
}

function requireShort(wanted: Settings): void {
  for (const { length } of wanted.values()) {
    if (length <= VALUE_LENGTH_MAX) continue
    const problem = `a value is limited to ${VALUE_LENGTH_MAX} characters, but one has ${length}`
    throw new KafkaError('INVALID_CONFIG', problem)
  }
}

/** The operations of IncrementalAlterConfigs. */
export const ConfigOperation = { SET: 0, DELETE: 1, APPEND: 2, SUBTRACT: 3 } as const

export interface ConfigEdit {
  name: string
  /** One of the values of `ConfigOperation`, or an unknown number that the client has sent. */
  operation: number
  value: string | null
  /** Whether to skip the edit if the resource has a value for the setting. */
  keepsChosen?: boolean
}

/** Applies operations to the settings of a resource, and returns the new settings. */
export function applyOperations(
  present: Settings,
  operations: readonly ConfigEdit[],
  findSetting: (name: string) => Setting | undefined,
): Settings {
  const next = new Map(present)
  for (const { name, operation, value, keepsChosen } of operations) {
    if (keepsChosen && present.has(name)) continue
    switch (operation) {
      case ConfigOperation.SET:
        next.set(name, value!)
        break
      case ConfigOperation.DELETE:
        next.delete(name)
        break
      case ConfigOperation.APPEND:
      case ConfigOperation.SUBTRACT:
        next.set(name, changedList(present.get(name), { name, operation, value }, findSetting(name)))
        break
      default:
        refuse(`Unknown operations type ${operation}`)
    }
  }
  return next
}

/**
 * Adds values to a list, or removes values from it. If the resource does not set the list, the operation
 * starts from Kafka's default, even if the broker has another value.
 */
function changedList(
  present: string | undefined,
  { name, operation, value }: ConfigEdit,
  setting: Setting | undefined,
): string {
  if (setting?.type !== 'LIST') {
    const word = operation === ConfigOperation.APPEND ? 'APPEND' : 'SUBTRACT'
    throw new KafkaError('INVALID_CONFIG', `Can't ${word} to key ${name} because its type is not LIST.`)
  }
  const items = splitCommaList(present ?? setting.default ?? '')
  for (const item of value!.split(',').map(one => one.trim())) {
    const index = items.indexOf(item)
    if (operation === ConfigOperation.SUBTRACT && index >= 0) items.splice(index, 1)
    if (operation === ConfigOperation.APPEND && index < 0) items.push(item)
  }
  return items.join(',')
}

/** Settings that Kafka accepts only with the prefix of a listener. */
const ONLY_FOR_LISTENERS = /^ssl\.(keystore|truststore)\.|^ssl\.key\.password$/
/** Settings that Kafka accepts for a single broker, but not for all brokers together. */
const ONLY_FOR_ONE_BROKER =
  /^(ssl|sasl)\.|^(listeners|listener\.security\.protocol\.map|principal\.builder\.class)$/
/**
 * The only settings that can be changed for all brokers together although their names have the prefix of a
 * listener.
 */
const FOR_ALL_BROKERS = ['max.connections', 'max.connection.creation.rate', 'num.network.threads']
/**
 * The settings that contain a number of threads. As in Kafka, one change can at most double or halve such a
 * number.
 */
const THREADS = [
  'num.io.threads',
  'num.network.threads',
  'num.replica.fetchers',
  'num.recovery.threads.per.data.dir',
  'background.threads',
]
/** Settings that the broker uses only when it starts, to open its listeners. */
const BOUND_AT_START = ['listeners', 'listener.security.protocol.map']

/** Settings that the broker reads only when it starts, for each listener with logins. */
const READ_AT_START = ['sasl.enabled.mechanisms', 'sasl.jaas.config']
const ONLY_AT_START = 'is read only at startup: change it in the startup configuration and restart the broker'

/**
 * Checks all new settings of one broker, or of all brokers together, by Kafka's rules (KIP-226). Unknown
 * names are allowed, as they are in Kafka. Throws INVALID_REQUEST if a setting cannot be changed.
 */
export function requireDynamic(settings: EffectiveSettings, wanted: Settings, isForOneBroker: boolean): void {
  const names = [...wanted.keys()]
  refuseAll(
    names.filter(name => (settings.config.table.has(name) && !isDynamic(name)) || isOfCertificates(name)),
    'Cannot update these configs dynamically',
  )
  refuseAll(
    names.filter(name => isDynamic(name) && ONLY_FOR_LISTENERS.test(name)),
    'These security configs can be dynamically updated only per-listener using the listener prefix',
  )
  for (const [name, text] of wanted) {
    const setting = findDynamicSetting(name)
    if (setting && !setting.parse(text)) refuse(invalidValueText(name, text, setting))
  }
  if (!isForOneBroker) {
    refuseAll(
      names.filter(isOnlyForOneBroker),
      'Cannot update these configs at default cluster level, broker id must be specified',
    )
  }
  requireApplicable(settings, wanted)
  const changed = isForOneBroker ? settings.withOwn(wanted) : settings.withShared(wanted)
  for (const problem of validateTierDefaults(changed)) refuse(problem)
}

/** Returns why a broker setting from a client would not protect what it seems to, or undefined. */
function validateEffect(settings: EffectiveSettings, name: string, text: string): string | undefined {
  const entry = findMeantSetting(name, settings.config.table)
  // Kafka's rules let such a setting pass if it has the prefix of a listener.
  const isFixed = isOfProviders(name) || (entry && !entry.ignored && !entry.setting.dynamic)
  if (isFixed) return text.trim() === settings.config.text(name) ? undefined : ONLY_AT_START
  if (entry?.setting.type === 'PASSWORD' && hasPlaceholder(text))
    return 'has a placeholder, but only those in the startup configuration are resolved'
  const unenforced = validateBrokerRestriction(name, text, other => settings.text(other))
  return unenforced ?? (entry ? undefined : validateUnknownName(name, settings.config.table))
}

/** These settings run a program and protect keys, so they are also refused with the prefix of a listener. */
function isOfCertificates(name: string): boolean {
  return /^loggerhead\.(?:acme|certificate)/.test(findMeantSetting(name)?.name ?? '')
}

function isOnlyForOneBroker(name: string): boolean {
  const ofListener = withoutListener(name)
  if (ofListener !== undefined) return !FOR_ALL_BROKERS.includes(ofListener)
  return isDynamic(name) && ONLY_FOR_ONE_BROKER.test(name)
}

/** Checks whether a broker with these current settings can change to the wanted ones. Throws if it cannot. */
function requireApplicable(settings: EffectiveSettings, wanted: Settings): void {
  for (const name of BOUND_AT_START) {
    const text = wanted.get(name)
    if (text === undefined || text.trim() === settings.config.text(name)) continue
    refuse(
      `${name} cannot be changed at runtime: change it in the startup configuration and restart the broker`,
    )
  }
  for (const [name, text] of wanted) {
    const isRead = READ_AT_START.includes(findMeantSetting(name)?.name ?? '')
    if (isRead && text.trim() !== settings.config.text(name)) refuse(`${name} ${ONLY_AT_START}`)
  }
  for (const name of THREADS) {
    const text = wanted.get(name)
    if (text !== undefined) requireGradual(name, Number(text), Number(settings.text(name)))
  }
  refuseAll(
    findUnknownLogDirs(settings.config, splitCommaList(wanted.get('cordoned.log.dirs') ?? '')),
    'All entries in cordoned.log.dirs must be present in log.dirs or log.dir. Missing entries',
  )
  const newText = (name: string) => wanted.get(name) ?? settings.text(name)
  if (
    Number(wanted.get('max.connections.per.ip') ?? 1) === 0 &&
    !newText('max.connections.per.ip.overrides')
  ) {
    refuse(
      'max.connections.per.ip can be set to zero only if max.connections.per.ip.overrides property is set.',
    )
  }
  const [min, max] = ['log.cleaner.min.compaction.lag.ms', 'log.cleaner.max.compaction.lag.ms'] as const
  if (Number(newText(min)) > Number(newText(max))) refuse(`${min} must not exceed ${max}`)
}

function requireGradual(name: string, wanted: number, present: number): void {
  const failed = `Dynamic thread count update validation failed for ${name}=${wanted}`
  if (wanted < present / 2) refuse(`${failed}, value should be at least half the current value ${present}`)
  if (wanted > present * 2) {
    refuse(`${failed}, value should not be greater than double the current value ${present}`)
  }
}

function refuseAll(names: readonly string[], why: string): void {
  if (names.length > 0) refuse(`${why}: [${names.join(', ')}]`)
}

function refuse(why: string): never {
  throw new KafkaError('INVALID_REQUEST', why)
}
