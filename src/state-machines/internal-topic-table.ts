/** All internal topics by name, and what follows from their descriptions for the cluster's partitions. */
import { assert } from '../base/assert.ts'
import { SAFE_FACTOR } from '../cluster/balance/growth.ts'
import { reservedNameOf } from '../cluster/controller/placement.ts'
import type { OpenClusterOptions } from '../cluster/open-cluster-options.ts'
import { SCHEMAS_TOPIC } from '../protocol/internal/topic-names.ts'
import { defaultFactorOf } from '../settings/default-replication.ts'
import type { Config } from '../settings/load.ts'
import { BROKER_TOPICS, growsLikeOffsets, offsetsTopic } from './broker-topics.ts'
import type { InternalTopic } from './internal-topic.ts'

const KEEP_ALL = { 'retention.ms': -1, 'retention.bytes': -1, 'cleanup.policy': 'delete' }

export type InternalTopicTable = ReadonlyMap<string, InternalTopic>

/** Returns the table of the broker's own topics and of some more. */
export function topicTableOf(more: readonly InternalTopic[] = []): InternalTopicTable {
  const table = new Map<string, InternalTopic>()
  for (const topic of [...BROKER_TOPICS, ...more]) {
    assert(topic.name.startsWith('__'), `the name of the internal topic ${topic.name} must begin with __`)
    assert(!table.has(topic.name), `two internal topics are called ${topic.name}`)
    table.set(topic.name, topic)
  }
  return table
}

/** Returns the description of a topic, if it is an internal one. */
export function findInternalTopic(table: InternalTopicTable, name: string): InternalTopic | undefined {
  return name.startsWith('__') ? table.get(reservedNameOf(name, table)) : undefined
}

/** Returns what the cluster must know of the internal topics. */
export function clusterTopicsOf(
  table: InternalTopicTable,
  config: Config,
): Pick<OpenClusterOptions, 'everywhereTopics' | 'wantedFactors' | 'reservedTopics'> {
  const topics = [...table.values()]
  const growing = [
    ...topics.filter(({ placement }) => placement === 'some brokers'),
    { ...offsetsTopic, name: SCHEMAS_TOPIC },
  ]
  return {
    everywhereTopics: topics.filter(({ placement }) => placement === 'every broker').map(({ name }) => name),
    wantedFactors: (metadata, hasFiveVoters) => ({
      ofTopics: defaultFactorOf(config, metadata),
      ofLogs: new Map(
        growing.map(({ name, factorSettings, growsWithVoters = growsLikeOffsets }) => [
          name,
          // Five voters that survive two failures are of little use if groups and services do not.
          hasFiveVoters && growsWithVoters(config)
            ? 5
            : Math.min(SAFE_FACTOR, defaultFactorOf(config, metadata, factorSettings)),
        ]),
      ),
    }),
    reservedTopics: new Set(topics.map(({ name }) => name)),
  }
}

/** Returns the settings with which a topic is created. Those of a state machine keep its records. */
export function configsOf(topic: InternalTopic, config: Config): Record<string, string | number> {
  return { ...(topic.clients === 'administrators' && KEEP_ALL), ...topic.create?.(config, 1, 1).configs }
}
