/**
 * Creates topics for Loggerhead's own interfaces. Their old records wait for subscriptions and share groups,
 * while the topics of Kafka's clients and tools keep Kafka's retention.
 */
import type { ErrorName } from '../protocol/errors.ts'
import { ownTopicConfigsOf } from '../protocol/queue-topics.ts'
import type { KafkaClient } from './kafka-client.ts'
import { type AdminNewTopic, type CreatedTopic, createTopics } from './topics.ts'

/** The ways in which other brokers refuse a setting that they do not know. */
const REFUSALS: readonly (ErrorName | undefined)[] = ['INVALID_CONFIG', 'POLICY_VIOLATION']

/** Like `createTopics`. On a broker that cannot wait for subscribers, it creates ordinary topics. */
export async function createOwnTopics(
  client: KafkaClient,
  topics: readonly AdminNewTopic[],
  options: { validateOnly?: boolean } = {},
): Promise<CreatedTopic[]> {
  const own = topics.map(topic => ({
    ...topic,
    configs: new Map([...ownTopicConfigsOf(topic.name), ...topic.configs]),
  }))
  const created = await createTopics(client, own, options)
  const refused = new Set(
    created.filter(({ error }) => REFUSALS.includes(error?.error)).map(one => one.topic),
  )
  if (refused.size === 0) return created
  const plain = await createTopics(
    client,
    topics.filter(({ name }) => refused.has(name)),
    options,
  )
  const byName = new Map(plain.map(one => [one.topic, one]))
  return created.map(one => byName.get(one.topic) ?? one)
}
