/**
 * Compares the settings that all brokers of a cluster must share, which the table marks with `mustAgree`.
 *
 * Each broker registers the values with which it was started, and the metadata has those that clients have
 * changed. So every node can compute what is in force on each broker, also on one that is down. A broker
 * with other values is not refused, because that is how every rolling change begins.
 *
 * Invariant: whatever deletes data because of a broker setting reads that setting here, and deletes only
 * what every registered broker would delete.
 */

import { assert } from '../base/assert.ts'
import { Subscribers } from '../base/subscribers.ts'
import { ConfigResourceCode, type MetadataImage } from '../cluster/metadata/metadata-image.ts'
import { withPresentNames } from '../cluster/metadata/renamed-settings.ts'
import {
  type EffectiveName,
  type SettingsReader,
  type SettingValueOf,
  synonymsOf,
} from './broker-settings.ts'
import { DEFAULT_FACTOR, FACTOR_SETTINGS, hasOwnFactor } from './default-replication.ts'
import { type EffectiveSettings, findDynamicValue } from './effective-settings.ts'
import type { Config } from './load.ts'
import { inMs } from './topic-settings.ts'

type NameWith<T> = { [N in EffectiveName]: SettingValueOf<N> extends T ? N : never }[EffectiveName]
type Texts = ReadonlyMap<string, string>

/** Brokers that were given the same values. Usually these are all brokers. */
interface Variant {
  readonly settings: SettingsReader
  readonly given: Pick<Texts, 'has'>
  readonly nodeIds: Set<number>
}

/** Returns the values that a broker registers. For all other settings that must agree, it has the default. */
export function registeredSettingsOf(config: Config): { name: string; value: string }[] {
  return [...config.table.values()].flatMap(({ name, setting }) => {
    const value = config.given.get(name)?.text
    // The controller needs the replication factors, and even 1 is a choice there.
    const factor = FACTOR_SETTINGS.find(one => one === name)
    const isNeeded = factor ? hasOwnFactor(config, factor) : setting.mustAgree && value !== setting.default
    return isNeeded && value !== undefined ? { name, value } : []
  })
}

export class SettingsAgreement {
  /** Called when `all` has gained or lost an entry. */
  readonly onChange = new Subscribers()
  readonly #own: EffectiveSettings
  readonly #metadata: MetadataImage
  readonly #ownKey: string
  /** The other brokers, by the values that they were given. */
  readonly #variants = new Map<string, Variant>()

  /** `metadata` must be empty. */
  constructor(own: EffectiveSettings, metadata: MetadataImage) {
    this.#own = own
    this.#metadata = metadata
    this.#ownKey = JSON.stringify([registeredSettingsOf(own.config), []])
    // A broker without others may still have the registration of its former `node.id`.
    if (own.isInCluster) metadata.onBrokerChange.subscribe(nodeId => this.#follow(nodeId))
  }

  /** The settings of this node, followed by those of the brokers that may have others. */
  get all(): SettingsReader[] {
    const isSame = (key: string) => key === this.#ownKey && this.#own.own.size === 0
    return [this.#own, ...[...this.#variants].flatMap(([key, { settings }]) => (isSame(key) ? [] : settings))]
  }

  largest(name: NameWith<number>): number {
    return Math.max(...this.#valuesOf(name))
  }

  isOnEverywhere(name: NameWith<boolean>): boolean {
    return this.#valuesOf(name).every(isOn => isOn)
  }

  /** Names the settings that differ, and their brokers. Undefined if all agree. */
  get problem(): string | undefined {
    const differences = this.#findDifferences()
    if (differences.length === 0) return undefined
    return (
      `${differences.join('; ')}. Set the same value on all brokers. Until then, data is deleted only if ` +
      'every broker would delete it'
    )
  }

  #findDifferences(): string[] {
    if (this.all.length === 1) return []
    const { table, nodeId, given } = this.#own.config
    const own = this.#metadata.brokers.has(nodeId)
      ? [{ settings: this.#own, given, nodeIds: new Set([nodeId]) }]
      : []
    const variants = [...own, ...this.#variants.values()]
    return [...table.values()].flatMap(({ name, setting }) => {
      if (!setting.mustAgree || synonymsOf(name)[0] !== name) return []
      // A broker without a replication factor of its own follows the others.
      const compared = name === DEFAULT_FACTOR ? variants.filter(one => one.given.has(name)) : variants
      // Health needs no login, so it must not show users or addresses.
      return describeDifference(name, compared, setting.type !== 'STRING' && setting.type !== 'LIST') ?? []
    })
  }

  #valuesOf<N extends EffectiveName>(name: N): SettingValueOf<N>[] {
    assert(this.#own.config.table.get(name)!.setting.mustAgree, `brokers do not register ${name}`)
    return this.all.map(settings => settings.value(name))
  }

  #follow(nodeId: number): void {
    const { config } = this.#own
    if (nodeId === config.nodeId) return
    const registered = this.#metadata.brokers.get(nodeId)?.settings
    const changed = [...this.#metadata.configsOf(ConfigResourceCode.BROKER, String(nodeId))].filter(
      ([name]) => config.table.get(name)?.setting.mustAgree,
    )
    const key = registered ? JSON.stringify([registered, changed]) : ''
    if (this.#variants.get(key)?.nodeIds.has(nodeId)) return
    let hasChanged = false
    for (const [oldKey, { nodeIds }] of this.#variants)
      if (nodeIds.delete(nodeId) && nodeIds.size === 0) hasChanged = this.#variants.delete(oldKey)
    if (registered && !this.#variants.has(key)) {
      const given = withPresentNames(new Map(registered.map(({ name, value }) => [name, value])))
      const settings = readerOf(this.#own, given, new Map(changed))
      this.#variants.set(key, { settings, given, nodeIds: new Set() })
      hasChanged = true
    }
    this.#variants.get(key)?.nodeIds.add(nodeId)
    if (hasChanged) this.onChange.notify()
  }
}

/** Returns the settings of another broker. For those that need not agree, it has the values of `own`. */
function readerOf(own: EffectiveSettings, given: Texts, changed: Texts): SettingsReader {
  const find = (name: string) => {
    const setting = own.config.table.get(name)?.setting
    if (!setting?.mustAgree) return undefined
    const text = given.get(name) ?? setting.default
    const dynamic = findDynamicValue(name, [changed, own.shared])
    return dynamic ?? (text === null ? { text, value: null } : setting.parse(text))
  }
  return {
    isInCluster: true,
    value: name => (find(name) ?? { value: own.value(name) }).value as SettingValueOf<typeof name>,
    text: name => (find(name) ?? { text: own.text(name) }).text,
  }
}

/** Returns undefined if a setting and its synonyms mean the same on all brokers. */
function describeDifference(first: string, variants: readonly Variant[], showsValues: boolean) {
  const values = variants.map(({ settings, nodeIds }) => {
    const name = synonymsOf(first).find(one => settings.text(one) !== null) ?? first
    return { name, text: settings.text(name) ?? '', nodeIds }
  })
  const groups = Map.groupBy(values, ({ name, text }) => inMs(name, text).split(',').sort().join())
  if (groups.size < 2) return undefined
  const parts = Array.from(groups.values(), same => ({
    ...same[0]!,
    ids: same.flatMap(({ nodeIds }) => [...nodeIds]).sort((a, b) => a - b),
  }))
  const clauses = parts
    .sort((a, b) => a.ids[0]! - b.ids[0]!)
    .map(({ name, text, ids }, index) => {
      const value = showsValues ? `${name}=${text}` : index === 0 ? `${name} has one value` : 'another'
      return `${value} on ${ids.length > 1 ? 'brokers' : 'broker'} ${ids.join(', ')}`
    })
  return `${clauses[0]}, but ${clauses.slice(1).join(' and ')}`
}
