/** All internal topics by name, and what follows from their descriptions for the cluster's partitions. */
import { assert } from '../../base/assert.ts'
import type { TopicSettings } from '../../cluster/partitions/partitions.ts'
import { BROKER_TOPICS } from './broker-topics.ts'
import type { InternalTopic } from './internal-topic.ts'

export type TopicTable = ReadonlyMap<string, InternalTopic>

/** Returns the table of the broker's own topics and of some more. */
export function topicTableOf(more: readonly InternalTopic[] = []): TopicTable {
  const table = new Map<string, InternalTopic>()
  for (const topic of [...BROKER_TOPICS, ...more]) {
    assert(topic.name.startsWith('__'), `the name of the internal topic ${topic.name} must begin with __`)
    assert(!table.has(topic.name), `two internal topics are called ${topic.name}`)
    table.set(topic.name, topic)
  }
  return table
}

/** Adds the settings that no topic of a user can have, if the topic is internal. */
export function withInternalSettings(
  topic: InternalTopic | undefined,
  settings: TopicSettings,
): TopicSettings {
  if (!topic) return settings
  const { clients, tailBytesMax, hasOwnCounters = false, hasReadLeases = false } = topic
  return {
    log: {
      ...settings.log,
      ...(tailBytesMax !== undefined && { tailBytesMax }),
      ...(clients === 'administrators' && { retentionMs: -1, retentionBytes: -1 }),
    },
    rules: { ...settings.rules, hasOwnCounters },
    hasReadLeases,
  }
}
