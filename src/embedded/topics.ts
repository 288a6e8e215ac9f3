/** Reads, creates and deletes the topics of a broker in this process. */

import { rejectArgument, requireOptions } from '../base/arguments.ts'
import type { BrokerContext } from '../broker/dispatch/broker-context.ts'
import { ConfigResourceCode, type TopicImage } from '../cluster/metadata/metadata-image.ts'
import { KafkaError } from '../protocol/errors.ts'
import { isImplicitConfig, ownTopicConfigsOf } from '../protocol/queue-topics.ts'
import { toPlainNumber } from '../protocol/setting-units.ts'
import type { LiveNodes } from './live-nodes.ts'
import { settingTextsOf, type TopicSettings } from './settings.ts'

/** A snapshot of a topic. */
export interface TopicView {
  readonly name: string
  readonly id: string
  /** Whether the broker itself writes the topic, as it does `__consumer_offsets`. */
  readonly isInternal: boolean
  /** The settings overridden for this topic. */
  readonly config: Readonly<Record<string, string>>
  readonly partitions: readonly PartitionView[]
}

/** A snapshot of a partition. */
export interface PartitionView {
  readonly partition: number
  /** The offset of the first record. */
  readonly startOffset: number
  /** The high watermark: the offset after the last record that consumers can read. */
  readonly endOffset: number
  readonly leaderEpoch: number
  /** The total size of the stored batches, in bytes. */
  readonly bytes: number
}

/** Options for `createTopic`. */
export interface NewTopicOptions {
  /** The number of partitions. The default is the broker's `num.partitions`. */
  partitions?: number
  config?: TopicSettings
}

/** A topic to create. */
export interface NewTopic extends NewTopicOptions {
  name: string
}

/** A topic with a replication factor, which only a declaration can name. */
export interface PlacedTopic extends NewTopic {
  replicas?: number
}

/** Throws a `TypeError` for an unknown option, such as `numPartitions` of kafkajs, which would be ignored. */
export function newTopicOf(name: string, options: NewTopicOptions): NewTopic {
  if (typeof name !== 'string') rejectArgument('the name of a topic', name, 'a string')
  requireOptions(options, ['partitions', 'config'], 'a topic')
  return { name, ...options }
}

/** Returns topics sorted by name. Internal topics are included only if `withInternal` is true. */
export function viewTopics(nodes: LiveNodes, withInternal: boolean): TopicView[] {
  return [...nodes.newest.cluster.metadata.topics]
    .map(topic => viewOf(nodes, topic))
    .filter(({ isInternal }) => withInternal || !isInternal)
    .sort((a, b) => (a.name < b.name ? -1 : 1))
}

export function findTopicView(nodes: LiveNodes, name: string): TopicView | undefined {
  const topic = nodes.newest.cluster.metadata.findTopic(name)
  return topic && viewOf(nodes, topic)
}

/**
 * Creates topics. If some topics cannot be created, throws a `KafkaError` for the first of them. The others
 * may have been created nevertheless.
 */
export async function createTopics(nodes: LiveNodes, topics: readonly NewTopic[]): Promise<void> {
  if (topics.length === 0) return
  let attempts = 0
  await nodes.onController(context => {
    // If the controller died, it may have created the topics before.
    const mayExist = attempts++ > 0
    return createTopicsOnController(context, topics, mayExist)
  })
}

/** Creates topics on the broker that is the controller. With `mayExist`, existing topics are no error. */
export async function createTopicsOnController(
  { topicCreation }: BrokerContext,
  topics: readonly PlacedTopic[],
  mayExist = false,
): Promise<void> {
  const wanted = topics.map(({ name, partitions = -1, replicas = -1, config = {} }) => ({
    name,
    partitions,
    replicationFactor: replicas,
    assignments: new Map<number, readonly number[]>(),
    configs: [...new Map([...ownTopicConfigsOf(name), ...Object.entries(settingTextsOf(config))])].map(
      ([name, value]) => ({
        name,
        value: toPlainNumber(name, value),
      }),
    ),
  }))
  const results = await topicCreation.create(wanted, false)
  for (const [index, result] of results.entries()) {
    if (!(result instanceof KafkaError)) continue
    if (mayExist && result.error === 'TOPIC_ALREADY_EXISTS') continue
    throw new KafkaError(result.error, `topic ${wanted[index]!.name}: ${result.message}`)
  }
}

export async function deleteTopic(nodes: LiveNodes, name: string): Promise<void> {
  const topic = nodes.newest.cluster.metadata.findTopic(name)
  if (!topic) throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', `there is no topic ${name}`)
  nodes.newest.internalTopics.requireDeletable(topic, true)
  await nodes.onController(context => deleteTopicsOnController(context, [topic]))
}

/** Deletes topics on the broker that is the controller. */
export async function deleteTopicsOnController(
  { cluster }: BrokerContext,
  topics: readonly TopicImage[],
): Promise<void> {
  await Promise.all(topics.map(topic => cluster.admin.deleteTopic(topic).catch(unlessGone)))
}

/**
 * Ignores the error that means that the topic no longer exists, because a client may have deleted it in the
 * meantime. Throws any other error.
 */
function unlessGone(error: unknown): void {
  if (!(error instanceof KafkaError && error.error === 'UNKNOWN_TOPIC_OR_PARTITION')) throw error
}

function viewOf(nodes: LiveNodes, topic: TopicImage): TopicView {
  const { cluster, internalTopics } = nodes.newest
  const { name, topicId } = topic
  return {
    name,
    id: topicId,
    isInternal: internalTopics.isInternal(name),
    config: Object.fromEntries(
      [...cluster.metadata.configsOf(ConfigResourceCode.TOPIC, name)].filter(
        entry => !isImplicitConfig(...entry),
      ),
    ),
    partitions: topic.partitions.map((_, partition) => {
      const open = nodes.findPartition(topic, partition) // undefined while the topic is being created
      return {
        partition,
        startOffset: open?.logStartOffset ?? 0,
        endOffset: open?.highWatermark ?? 0,
        leaderEpoch: open?.leaderEpoch ?? 0,
        bytes: open?.log.sizeBytes ?? 0,
      }
    }),
  }
}
