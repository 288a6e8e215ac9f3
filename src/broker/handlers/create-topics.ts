/**
 * CreateTopics: for each topic, either creates it with all its partitions or returns an error. Clients can
 * use the partitions as soon as they have the response.
 *
 * Versions:
 *
 * - v4: −1 partitions or replicas means the broker's default.
 * - v5: the response contains the topic's settings.
 * - v7: the response contains the topic's id.
 */

import { pause } from '../../base/clock.ts'
import { nodesOf, type TopicImage } from '../../cluster/metadata/metadata-image.ts'
import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import {
  type CreatableTopic,
  type CreatableTopicResult,
  CreateTopics,
} from '../../protocol/messages/create-topics.ts'
import { AclOperation } from '../../security/acl.ts'
import { ownerOf } from '../../security/authorizer.ts'
import { awaitsBrokers } from '../../settings/default-replication.ts'
import { type DescribedConfig, describeTopicConfigs } from '../../settings/describe.ts'
import type { RequestedTopic } from '../../state-machines/topic-admin.ts'
import { checkNewPartitions } from '../admin/partition-count.ts'
import type { HandlerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'
import { isAllowedOnTopic } from '../requests/access.ts'
import { repeatedIn } from '../requests/repeated-partitions.ts'

export const createTopics = handler(CreateTopics, {
  versions: [2, 7],
  isForController: true,
  impliedEntries: ({ topics }) => topics.length * ENTRIES_PER_TOPIC,
  async handle(request, context) {
    const topicsMax = context.broker.config.value('loggerhead.topics.max')
    if (request.topics.length > topicsMax) {
      // Topics are not checked one by one, because that would delay other clients.
      const text = `one request may create at most ${topicsMax} topics`
      const error = new KafkaError('POLICY_VIOLATION', text)
      return { topics: request.topics.map(({ name }) => refused(name, error)) }
    }
    const repeated = repeatedIn(request.topics.map(({ name }) => name))
    const { topicCreation, internalTopics, throttle, limitHits } = context.broker
    // Only its description has the right shape for the topic of a service. The replicas of the key-value
    // store may be chosen by those who may configure its log.
    const isReserved = ({ name }: CreatableTopic) => {
      const topic = internalTopics.find(name)
      if (context.session.isInternal || topic?.clients !== 'administrators') return false
      return topic.open !== undefined || !isAllowedOnTopic(context, AclOperation.ALTER_CONFIGS, name)
    }
    const single = request.topics.filter(topic => !repeated.has(topic.name))
    const wanted = single.filter(topic => !isReserved(topic))
    const excess = checkNewPartitions(
      wanted.map(topic => newPartitionsOf(topic, context)),
      context.broker,
    )
    if (excess) {
      limitHits.recordError(excess)
      return { topics: request.topics.map(({ name }) => refused(name, excess)) }
    }
    if (wanted.some(usesDefaultFactor)) await waitForBrokers(request.timeoutMs, context)
    const charge = throttle.mutations(context, context.version >= STRICT_SINCE)
    const owner = ownerOf(context.session.user)
    const created = await topicCreation.create(
      wanted.map(topic => ({ ...wantedOf(topic), owner })),
      request.validateOnly,
      charge.take,
    )
    const defaults = describeTopicConfigs(context.broker.settings, new Map())
    const results = wanted.map((topic, index) => {
      const outcome = created[index]!
      limitHits.recordError(outcome)
      if (outcome instanceof KafkaError) return refused(topic.name, outcome)
      return accepted(topic, outcome, defaults, context)
    })
    for (const { name } of single.filter(isReserved))
      results.push(
        refused(name, new KafkaError('INVALID_TOPIC_EXCEPTION', `only the broker may create ${name}`)),
      )
    for (const name of repeated) {
      results.push(refused(name, new KafkaError('INVALID_REQUEST', 'Duplicate topic name.')))
    }
    return { topics: results, throttleTimeMs: charge.settle() }
  },
})

/** A topic waits in the controller's queue, and its result lists all its settings. */
const ENTRIES_PER_TOPIC = 8

/** The first version of CreateTopics whose clients know THROTTLING_QUOTA_EXCEEDED (KIP-599). */
const STRICT_SINCE = 6

const JOIN_WAIT_MS = 5_000
const JOIN_POLL_MS = 50

function usesDefaultFactor({ replicationFactor, assignments }: CreatableTopic): boolean {
  return replicationFactor === -1 && assignments.length === 0
}

/**
 * Gives the brokers of a new cluster time to join. A script creates its topics as soon as the first broker is
 * ready, and few admin clients try again. The brokers' own requests are repeated.
 */
async function waitForBrokers(timeoutMs: number, { broker, session }: HandlerContext): Promise<void> {
  const { clock, config, cluster } = broker
  const deadline = clock.mono() + (session.isInternal ? 0 : Math.min(timeoutMs / 2, JOIN_WAIT_MS))
  while (awaitsBrokers(config, cluster.metadata) && clock.mono() < deadline) await pause(clock, JOIN_POLL_MS)
}

function newPartitionsOf(
  { name, numPartitions, assignments }: CreatableTopic,
  { broker }: HandlerContext,
): number {
  if (broker.cluster.metadata.findTopic(name)) return 0
  return assignments.length || (numPartitions === -1 ? broker.config.value('num.partitions') : numPartitions)
}

function wantedOf(topic: CreatableTopic): RequestedTopic {
  return {
    name: topic.name,
    partitions: topic.numPartitions,
    replicationFactor: topic.replicationFactor,
    assignments: topic.assignments.map(one => [one.partitionIndex, one.brokerIds] as const),
    configs: topic.configs,
  }
}

function refused(name: string, error: KafkaError): CreatableTopicResult {
  return { name, errorCode: error.code, errorMessage: error.message }
}

function accepted(
  topic: CreatableTopic,
  { topicId, partitions }: TopicImage,
  defaults: readonly DescribedConfig[],
  context: HandlerContext,
): CreatableTopicResult {
  const success = { name: topic.name, topicId, errorCode: 0, errorMessage: null }
  if (!isAllowedOnTopic(context, AclOperation.DESCRIBE_CONFIGS, topic.name))
    return { ...success, topicConfigErrorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED, configs: null }
  const { topicCreation } = context.broker
  const { configs } = topicCreation.complete(wantedOf(topic))
  const wanted = new Map(configs.map(({ name, value }) => [name, value ?? '']))
  const overrides = topicCreation.protection.withoutIgnored(topic.name, wanted)
  return {
    ...success,
    numPartitions: partitions.length,
    replicationFactor: nodesOf(partitions[0]!).length,
    configs: describeTopicConfigs(context.broker.settings, overrides, defaults),
  }
}
