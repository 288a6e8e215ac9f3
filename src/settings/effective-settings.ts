/**
 * Provides the current settings while the broker runs.
 *
 * The value of a broker setting comes from the first of these sources that has one: the settings that clients
 * have changed for this broker, the settings that clients have changed for all brokers, the settings at
 * startup, and the default.
 *
 * The metadata log stores the changed settings: those for this broker under its id, and those for all brokers
 * under an empty name. They are read from the metadata each time, so there is no copy that could be outdated.
 * A stored value is ignored if this version of Loggerhead does not allow it.
 */

import type { Logger } from '../base/logger.ts'
import { ConfigResourceCode, type MetadataImage } from '../cluster/metadata/metadata-image.ts'
import { LONG_MAX } from '../storage/log/log-settings.ts'
import {
  type EffectiveName,
  type SettingsReader,
  type SettingsTableEntry,
  type SettingValueOf,
  settingsTable,
} from './broker-settings.ts'
import { findMeantSetting, namesFor, withoutListener } from './listener-settings.ts'
import type { Config } from './load.ts'
import { long, type ParsedSetting, type Setting } from './setting.ts'
import { type TopicOverrides, whyIgnored } from './topic-settings.ts'

const anyRate = long(LONG_MAX, { min: 0, dynamic: true })

/** Settings that Kafka accepts only while the broker runs, and reports only if they are set. */
const dynamicOnlySettings: ReadonlyMap<string, SettingsTableEntry> = new Map(
  [
    { name: 'follower.replication.throttled.rate', setting: anyRate },
    { name: 'leader.replication.throttled.rate', setting: anyRate },
    { name: 'replica.alter.log.dirs.io.max.bytes.per.second', setting: anyRate, ignored: 'planned' as const },
  ].map(entry => [entry.name, entry]),
)

/** Reads the current settings of the broker. */
export class EffectiveSettings implements SettingsReader {
  /** The settings with which the broker was started. */
  readonly config: Config
  readonly #metadata: Pick<MetadataImage, 'configsOf'>

  constructor(config: Config, metadata: Pick<MetadataImage, 'configsOf'>) {
    this.config = config
    this.#metadata = metadata
  }

  /** Returns the settings as they would be if clients had changed those of this broker to others. */
  withOwn(own: ReadonlyMap<string, string>): EffectiveSettings {
    const configsOf: MetadataImage['configsOf'] = (_, name) => (name === '' ? this.shared : own)
    return new EffectiveSettings(this.config, { configsOf })
  }

  /** Returns the settings as they would be with others for all brokers, and none for this one. */
  withShared(shared: ReadonlyMap<string, string>): EffectiveSettings {
    return new EffectiveSettings(this.config, { configsOf: (_, name) => (name === '' ? shared : new Map()) })
  }

  get isInCluster(): boolean {
    return this.config.isInCluster
  }

  /** The settings that clients have changed for this broker, with the values that the clients sent. */
  get own(): ReadonlyMap<string, string> {
    return this.#metadata.configsOf(ConfigResourceCode.BROKER, String(this.config.nodeId))
  }

  /** The settings that clients have changed for all brokers, with the values that the clients sent. */
  get shared(): ReadonlyMap<string, string> {
    return this.#metadata.configsOf(ConfigResourceCode.BROKER, '')
  }

  value<N extends EffectiveName>(name: N): SettingValueOf<N> {
    const parsed = this.#findDynamic(name)
    return parsed ? (parsed.value as SettingValueOf<N>) : this.config.value(name)
  }

  /** Returns the value for one listener, as `Config.valueFor` does. */
  valueFor<N extends EffectiveName>(listener: string, name: N): SettingValueOf<N> {
    const [own] = namesFor(listener, name) as [string]
    const given = this.#findDynamic(own) ?? this.config.given.get(own)
    return given ? (given.value as SettingValueOf<N>) : this.value(name)
  }

  /** Returns whether a listener has its own value of a setting. */
  hasOwn(listener: string, name: EffectiveName): boolean {
    return this.#findDynamic(namesFor(listener, name)[0]!) !== undefined || this.config.hasOwn(listener, name)
  }

  text(name: string): string | null {
    return this.#findDynamic(name)?.text ?? this.config.text(name)
  }

  #findDynamic(name: string): ParsedSetting<unknown> | undefined {
    return findDynamicValue(name, [this.own, this.shared])
  }
}

/** Returns the first allowed value that clients have given to a setting. */
export function findDynamicValue(
  name: string,
  layers: readonly ReadonlyMap<string, string>[],
): ParsedSetting<unknown> | undefined {
  const setting = findMeantSetting(name)?.setting
  if (setting && !setting.dynamic) return undefined
  for (const layer of layers) {
    const text = layer.get(name)
    if (text === undefined) continue
    // An unknown setting has no rules, so its value is returned as it is.
    const parsed = setting ? setting.parse(text) : { value: text, text }
    if (parsed) return parsed
  }
  return undefined
}

/**
 * Returns the broker setting with this name, or undefined if the name is unknown. The name can have the
 * prefix of a listener.
 */
export function findDynamicSetting(name: string): Setting | undefined {
  return findEntry(withoutListener(name) ?? name)?.setting
}

/**
 * Returns whether a setting is known and can be changed while the broker runs. DescribeConfigs reports all
 * other settings as read-only.
 */
export function isDynamic(name: string): boolean {
  return findEntry(name)?.setting.dynamic === true
}

function findEntry(name: string): SettingsTableEntry | undefined {
  return settingsTable.get(name) ?? dynamicOnlySettings.get(name)
}

/**
 * The largest number of settings to warn about. Clients can send any number of unknown names, which would
 * otherwise fill the memory.
 */
const WARNINGS_MAX = 1_000
const OF_LISTENERS = /^ssl\.|^max\.connections$|^max\.connection\.creation\.rate$/

/**
 * Logs a warning if a setting without effect is changed while the broker runs, but only once for each
 * setting. The value is not logged, because it might be secret.
 */
export class IgnoredSettings {
  readonly #logger: Logger
  readonly #warned = new Set<string>()

  constructor(logger: Logger) {
    this.#logger = logger
  }

  warnOfBroker(overrides: ReadonlyMap<string, string>): void {
    for (const name of overrides.keys()) {
      const entry = findEntry(name) ?? findMeantSetting(name)
      // Of the settings with the prefix of a listener, only those for TLS and connections are followed.
      const isFollowed = entry?.name === name || (entry?.setting.dynamic && OF_LISTENERS.test(entry.name))
      if (!entry) this.#warn(name, 'an unknown setting was stored but has no effect')
      else if (entry.ignored || !isFollowed) this.#warn(name, 'a setting that has no effect was set')
    }
  }

  warnOfTopic(topic: string, overrides: TopicOverrides): void {
    for (const name of overrides.keys()) {
      if (whyIgnored(name)) this.#warn(name, `a setting that has no effect was set for ${topic}`)
    }
  }

  #warn(name: string, text: string): void {
    if (this.#warned.has(name) || this.#warned.size >= WARNINGS_MAX) return
    this.#warned.add(name)
    this.#logger.warn({ event: 'setting-without-effect', setting: name }, text)
  }
}
