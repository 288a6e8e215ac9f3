/** Describes the settings of each type of resource, as Kafka 4.4 reports them in DescribeConfigs. */

import { isImplicitConfig } from '../protocol/queue-topics.ts'
import { isOnlyForAuthorizer } from './authorizer-settings.ts'
import type { SettingsTable } from './broker-settings.ts'
import { settingsTable, synonymsOf } from './broker-settings.ts'
import { clientMetricsSettings } from './client-metrics-settings.ts'
import { type EffectiveSettings, findDynamicSetting, isDynamic } from './effective-settings.ts'
import { findGroupDefault, groupDefaultText, groupSettings } from './group-settings.ts'
import type { Config } from './load.ts'
import { type Setting, typeCodes } from './setting.ts'
import {
  findTopicSetting,
  isBeyondKafka,
  type TopicOverrides,
  topicDefaultText,
  topicSettings,
} from './topic-settings.ts'

/** Kafka's codes for the source of a value. */
const ConfigSource = {
  DYNAMIC_TOPIC: 1,
  DYNAMIC_BROKER: 2,
  DYNAMIC_DEFAULT_BROKER: 3,
  STATIC_BROKER: 4,
  DEFAULT: 5,
  DYNAMIC_BROKER_LOGGER: 6,
  CLIENT_METRICS: 7,
  GROUP: 8,
} as const

/** The type that is reported for unknown settings and for the levels of loggers. */
const UNKNOWN_TYPE = 0

export interface ConfigSynonym {
  name: string
  value: string | null
  source: number
}

/** A setting as DescribeConfigs returns it. The fields have the names of the response. */
export interface DescribedConfig {
  name: string
  value: string | null
  readOnly: boolean
  configSource: number
  isSensitive: boolean
  /** The values from all sources, in order of precedence. */
  synonyms: ConfigSynonym[]
  configType: number
  documentation: string | null
}

/** Returns all settings of the broker, followed by the unknown settings that have a value. */
export function describeBrokerConfigs(settings: EffectiveSettings): DescribedConfig[] {
  const { config, own, shared } = settings
  const given = new Set([...config.given.keys(), ...own.keys(), ...shared.keys()])
  const unknown = [...given].filter(name => !config.table.has(name))
  const known = [...config.table.values()].flatMap(({ name, setting }) =>
    given.has(name) || !(setting.internal || isOnlyForAuthorizer(name)) ? name : [],
  )
  return [...known, ...unknown].map(name => describeBrokerSetting(settings, name))
}

/** Returns the settings that clients have set for all brokers. */
export function describeClusterConfigs(settings: EffectiveSettings): DescribedConfig[] {
  return Array.from(settings.shared, ([name, written]) => {
    const row = describeBrokerSetting(settings, name)
    const synonyms = row.synonyms.filter(({ source }) => source === ConfigSource.DYNAMIC_DEFAULT_BROKER)
    return {
      ...row,
      value: row.isSensitive ? null : written,
      synonyms,
      configSource: ConfigSource.DYNAMIC_DEFAULT_BROKER,
    }
  })
}

/** `defaults` is the result for no overrides. A caller with many topics passes it, so they share its rows. */
export function describeTopicConfigs(
  settings: EffectiveSettings,
  overrides: TopicOverrides,
  defaults: readonly DescribedConfig[] = [],
): DescribedConfig[] {
  const beyondKafka = [...overrides.keys()].filter(
    name => isBeyondKafka(name) && !isImplicitConfig(name, overrides.get(name)),
  )
  return [...Object.keys(topicSettings), ...beyondKafka].map((name, index) => {
    const shared = defaults[index]
    if (shared && !overrides.has(name)) return shared
    const topic = findTopicSetting(name)!
    const fallback = topicDefaultText(settings, topic)
    const inherited = topic.broker === null ? [] : brokerSynonyms(settings, topic.broker)
    const row = describeOverride(name, topic.setting, overrides, ConfigSource.DYNAMIC_TOPIC, inherited)
    return { ...row, value: row.value ?? fallback, documentation: docOf(topic.broker) }
  })
}

export function describeGroupConfigs(
  settings: EffectiveSettings,
  overrides: ReadonlyMap<string, string>,
): DescribedConfig[] {
  return Object.entries(groupSettings).map(([name, setting]) => {
    const broker = findGroupDefault(name)
    const inherited = broker === undefined ? defaultOf(name, setting) : brokerSynonyms(settings, broker)
    const row = describeOverride(name, setting, overrides, ConfigSource.GROUP, inherited)
    return { ...row, value: row.value ?? groupDefaultText(settings, name) }
  })
}

export function describeClientMetrics(overrides: ReadonlyMap<string, string>): DescribedConfig[] {
  return Object.entries(clientMetricsSettings).map(([name, setting]) => {
    const row = describeOverride(name, setting, overrides, ConfigSource.CLIENT_METRICS, [])
    return { ...row, value: row.value ?? setting.default }
  })
}

export function describeLoggers(levels: ReadonlyMap<string, string>): DescribedConfig[] {
  return Array.from(levels, ([name, value]) => ({
    name,
    value,
    readOnly: false,
    configSource: ConfigSource.DYNAMIC_BROKER_LOGGER,
    isSensitive: false,
    synonyms: [],
    configType: UNKNOWN_TYPE,
    documentation: null,
  }))
}

/**
 * Describes a setting of a resource. The value that the resource sets itself comes first, and then the
 * inherited values.
 */
function describeOverride(
  name: string,
  setting: Setting,
  overrides: ReadonlyMap<string, string>,
  source: number,
  inherited: readonly ConfigSynonym[],
): DescribedConfig {
  const value = overrides.get(name) ?? null
  const synonyms = value === null ? [...inherited] : [{ name, value, source }, ...inherited]
  return {
    name,
    value,
    readOnly: false,
    configSource: synonyms[0]?.source ?? ConfigSource.DEFAULT,
    isSensitive: false,
    synonyms,
    configType: typeCodes[setting.type],
    documentation: null,
  }
}

function describeBrokerSetting(settings: EffectiveSettings, name: string): DescribedConfig {
  const { table } = settings.config
  const setting = findSetting(name, table)
  const synonyms = brokerSynonyms(settings, name)
  const isSensitive = isHidden(name, settings.config)
  return {
    name,
    value: isSensitive ? null : effectiveValue(settings, name),
    readOnly: !isDynamic(name),
    configSource: synonyms[0]?.source ?? ConfigSource.DEFAULT,
    isSensitive,
    synonyms,
    configType: setting ? typeCodes[setting.type] : UNKNOWN_TYPE,
    documentation: docOf(name, table),
  }
}

function docOf(brokerSetting: string | null, table = settingsTable): string | null {
  return (brokerSetting && table.get(brokerSetting)?.setting.doc) || null
}

/**
 * Returns the values that are defined for a broker setting, in the order of their precedence. Values that
 * were set come before defaults.
 *
 * The list also contains the values of synonyms, which are other names for the same quantity. For example,
 * `log.roll.ms` and `log.roll.hours` both set the time after which a new segment begins. As in Kafka, the
 * list begins with the first value that belongs to `name`, and omits the values of synonyms before it. If
 * only `log.roll.hours` is set, the list for `log.roll.ms` is therefore empty.
 */
function brokerSynonyms(settings: EffectiveSettings, name: string): ConfigSynonym[] {
  const names = synonymsOf(name)
  const { own, shared, config } = settings
  const { table } = config
  const synonym = (one: string, value: string | null | undefined, source: number): ConfigSynonym[] =>
    value === undefined || value === null
      ? []
      : [{ name: one, value: isHidden(one, config) ? null : value, source }]
  const all = [
    ...names.flatMap(one => synonym(one, own.get(one), ConfigSource.DYNAMIC_BROKER)),
    ...names.flatMap(one => synonym(one, shared.get(one), ConfigSource.DYNAMIC_DEFAULT_BROKER)),
    ...names.flatMap(one => synonym(one, givenText(config.given, one), ConfigSource.STATIC_BROKER)),
    ...names.flatMap(one => synonym(one, table.get(one)?.setting.default, ConfigSource.DEFAULT)),
  ]
  const first = all.findIndex(one => one.name === name)
  return first < 0 ? [] : all.slice(first)
}

function defaultOf(name: string, setting: Setting): ConfigSynonym[] {
  return setting.default === null ? [] : [{ name, value: setting.default, source: ConfigSource.DEFAULT }]
}

/**
 * Returns whether the value of a setting must be hidden. This is the case for passwords, and for unknown
 * settings, because they might be passwords. So might a text from `config.providers`, such as a token in a
 * command. Numbers and lists stay visible, because tools need the limits and the addresses.
 */
function isHidden(name: string, { table, given }: Config): boolean {
  const setting = findSetting(name, table)
  if (setting?.type === 'STRING') return given.get(name)?.withPlaceholders !== undefined
  return setting === undefined || setting.type === 'PASSWORD'
}

function findSetting(name: string, table: SettingsTable): Setting | undefined {
  return table.get(name)?.setting ?? findDynamicSetting(name)
}

/** The two settings that contain the id of the node. Kafka reports the same value for both. */
const nodeIds: Record<string, string> = { 'broker.id': 'node.id', 'node.id': 'broker.id' }

function effectiveValue(settings: EffectiveSettings, name: string): string | null {
  return name in nodeIds ? String(settings.config.nodeId) : settings.text(name)
}

function givenText(given: ReadonlyMap<string, { raw: string }>, name: string): string | undefined {
  return (given.get(name) ?? given.get(nodeIds[name] ?? ''))?.raw
}
