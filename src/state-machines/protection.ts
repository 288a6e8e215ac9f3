/**
 * Protects the topics in which brokers keep state: the internal topics, and `_schemas`.
 *
 * Invariant: no setting of such a topic, and no default of the brokers, makes its partitions lose records or
 * refuse those of their owner. The partitions get their settings through `TopicProtection`, so this holds
 * whichever API, import or earlier build has stored a setting.
 */

import { ACCEPTED_LOSS } from '../cluster/partitions/loss-record.ts'
import type { PartitionConfig } from '../cluster/partitions/partitions.ts'
import { KafkaError } from '../protocol/errors.ts'
import { SCHEMAS_TOPIC, SCHEMAS_TOPIC_CONFIGS } from '../protocol/internal/topic-names.ts'
import type { Config } from '../settings/load.ts'
import type { PartitionSettings } from '../settings/reconfigurables.ts'
import { isSchemaSetting } from '../settings/schema-settings.ts'
import type { TopicOverrides } from '../settings/topic-settings.ts'
import { LONG_MAX } from '../storage/log/log-settings.ts'
import { configsOf, findInternalTopic, type InternalTopicTable } from './internal-topic-table.ts'

const FIXED_SETTINGS = Object.entries({
  'retention.ms': '-1',
  'retention.bytes': '-1',
  'message.timestamp.before.max.ms': LONG_MAX,
  'message.timestamp.after.max.ms': LONG_MAX,
})

export class TopicProtection {
  readonly #table: InternalTopicTable
  readonly #config: Config

  constructor(table: InternalTopicTable, config: Config) {
    this.#table = table
    this.#config = config
  }

  /** Computes the settings of any topic's partitions. */
  settingsOf(name: string, overrides: TopicOverrides, partitions: PartitionSettings): PartitionConfig {
    const protection = this.#protect(name, overrides)
    if (!protection) return partitions.of(name, overrides)
    const { topic, effective, batchBytesMin } = protection
    const { log, rules } = partitions.of(name, effective)
    return {
      log: {
        ...log,
        hasDeadline: true,
        ...(topic?.tailBytesMax !== undefined && { tailBytesMax: topic.tailBytesMax }),
        ...(topic?.isBlobLog && { isIndexed: true }),
        ...(topic?.clients === 'administrators' && { isBackground: true }),
      },
      rules: {
        ...rules,
        batchBytesMax: Math.max(rules.batchBytesMax, batchBytesMin),
        isInternal: topic !== undefined,
        acceptedLossOffset: Number(overrides.get(ACCEPTED_LOSS) ?? -1),
        hasOwnCounters: topic?.hasOwnCounters ?? false,
      },
      hasReadLeases: topic?.hasReadLeases ?? false,
    }
  }

  /** Returns the settings that the partitions would obey. */
  withoutIgnored(name: string, wanted: TopicOverrides): Map<string, string> {
    const effective = this.#protect(name, wanted)?.effective ?? wanted
    return new Map([...wanted].filter(([setting, value]) => value === effective.get(setting)))
  }

  /**
   * Throws if the partitions would ignore a wanted setting. What is `present` already may stay, or no other
   * setting of the topic could change.
   */
  requireEffective(name: string, wanted: TopicOverrides, present: TopicOverrides): void {
    const obeyed = this.withoutIgnored(name, wanted)
    for (const [setting, value] of wanted)
      if (!obeyed.has(setting) && value !== present.get(setting))
        throw new KafkaError(
          'INVALID_CONFIG',
          `${setting}=${value} would have no effect: ${name} holds internal broker state, and never drops or rejects its records. Remove this setting`,
        )
  }

  /** Returns the overrides that take effect, or undefined for an ordinary topic. */
  #protect(name: string, overrides: TopicOverrides) {
    const topic = findInternalTopic(this.#table, name)
    if (!topic && name !== SCHEMAS_TOPIC) return undefined
    const required: Record<string, string | number> = topic
      ? configsOf(topic, this.#config)
      : SCHEMAS_TOPIC_CONFIGS
    const batchBytesMin = Number(required['max.message.bytes'] ?? this.#config.value('message.max.bytes'))
    const effective = new Map([...overrides, ...FIXED_SETTINGS].filter(([setting]) => !isUnsafe(setting)))
    if (required['cleanup.policy']) effective.set('cleanup.policy', String(required['cleanup.policy']))
    if (Number(effective.get('max.message.bytes')) < batchBytesMin) effective.delete('max.message.bytes')
    return { topic, effective, batchBytesMin }
  }
}

/** Returns whether a topic's own setting could refuse valid records, or acknowledge them before a sync. */
function isUnsafe(setting: string): boolean {
  return (
    setting.startsWith('flush.') || setting === 'max.decompressed.message.bytes' || isSchemaSetting(setting)
  )
}
