/**
 * Protects the topics in which brokers keep state: the internal topics, and `_schemas`.
 *
 * Invariant: no setting of such a topic, and no default of the brokers, makes its partitions lose records or
 * refuse those of their owner. The partitions get their settings through `protectedSettingsOf`, so this holds
 * whichever API, import or earlier build has stored a setting.
 */
import type { TopicSettings } from '../../cluster/partitions/partitions.ts'
import { SCHEMAS_TOPIC, SCHEMAS_TOPIC_CONFIGS } from '../../protocol/internal/topic-names.ts'
import type { PartitionSettings } from '../settings/in-force.ts'
import type { Config } from '../settings/load.ts'
import { isSchemaSetting } from '../settings/schema-settings.ts'
import type { TopicOverrides } from '../settings/topic-settings.ts'
import { configsOf, findInternal, type TopicTable } from './topic-table.ts'

/** Returns the function that computes the settings of any topic's partitions. */
export function protectedSettingsOf(table: TopicTable, partitions: PartitionSettings, config: Config) {
  return (name: string, overrides: TopicOverrides): TopicSettings => {
    const protection = protectionOf(name, table, config)
    if (!protection) return partitions.of(name, overrides)
    const { topic, policy, batchBytesMin } = protection
    const allowed = new Map([...overrides].filter(([setting]) => !isUnsafe(setting)))
    if (policy) allowed.set('cleanup.policy', policy)
    const { log, rules } = partitions.of(name, allowed)
    return {
      log: {
        ...log,
        retentionMs: -1,
        retentionBytes: -1,
        ...(topic?.tailBytesMax !== undefined && { tailBytesMax: topic.tailBytesMax }),
        ...(topic?.isBlobLog && { isIndexed: true }),
      },
      rules: {
        ...rules,
        batchBytesMax: Math.max(rules.batchBytesMax, batchBytesMin),
        timestampBeforeMaxMs: Infinity,
        timestampAfterMaxMs: Infinity,
        isInternal: topic !== undefined,
        hasOwnCounters: topic?.hasOwnCounters ?? false,
      },
      hasReadLeases: topic?.hasReadLeases ?? false,
    }
  }
}

/** Returns the function that tells whether `protectedSettingsOf` would override a setting of a topic. */
export function overriddenSettingsOf(table: TopicTable, config: Config) {
  return (name: string, setting: string, value: string): boolean => {
    const protection = protectionOf(name, table, config)
    if (!protection) return false
    switch (setting) {
      case 'cleanup.policy':
        return value !== (protection.policy ?? value)
      case 'retention.ms':
      case 'retention.bytes':
        return Number(value) >= 0
      case 'max.message.bytes':
        return Number(value) < protection.batchBytesMin
      case 'message.timestamp.before.max.ms':
      case 'message.timestamp.after.max.ms':
        return Number(value) < Number.MAX_SAFE_INTEGER
      default:
        return isUnsafe(setting)
    }
  }
}

/** Returns undefined for an ordinary topic. */
function protectionOf(name: string, table: TopicTable, config: Config) {
  const topic = findInternal(table, name)
  if (!topic && name !== SCHEMAS_TOPIC) return undefined
  const required: Record<string, string | number> = topic ? configsOf(topic, config) : SCHEMAS_TOPIC_CONFIGS
  const batchBytesMin = Number(required['max.message.bytes'] ?? config.value('message.max.bytes'))
  return { topic, policy: required['cleanup.policy']?.toString(), batchBytesMin }
}

/** Returns whether a topic's own setting could refuse valid records, or acknowledge them before a sync. */
function isUnsafe(setting: string): boolean {
  return (
    setting.startsWith('flush.') || setting === 'max.decompressed.message.bytes' || isSchemaSetting(setting)
  )
}
