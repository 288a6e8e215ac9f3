/**
 * DescribeTopicPartitions: returns topics in pages, sorted by name (KIP-966). The number of partitions in
 * each page is limited.
 *
 * The cursor tells where the next page begins. This can be in the middle of a topic. If the request names no
 * topics, all topics are returned but the logs of services.
 */

import { nodesOf, type TopicImage } from '../../cluster/metadata/metadata-image.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { DescribeTopicPartitions } from '../../protocol/messages/describe-topic-partitions.ts'
import { type RequestOf, type ResponseOf, ZERO_UUID } from '../../protocol/schema.ts'
import { AclOperation } from '../../security/acl.ts'
import { validateTopicName } from '../../storage/log/segment-names.ts'
import { leadershipOf } from '../admin/partition-leadership.ts'
import type { HandlerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'
import { isAllowedOnTopic, isGrantedOnTopic } from '../requests/access.ts'
import { topicOperations } from '../requests/authorized-operations.ts'
import { budgetOf } from '../requests/metered-request.ts'

export const describeTopicPartitions = handler(DescribeTopicPartitions, {
  versions: [0, 0],
  kind: 'query',
  notes: 'The lists of eligible leader replicas are always empty.',
  async handle(request, context) {
    const names = namesFrom(request, context)
    if (!names) return refuse(request)
    const { cluster, config } = context.broker
    const wanted = Math.min(request.responsePartitionLimit, config.value('max.request.partition.size.limit'))
    let room = Math.max(1, wanted)
    const topics: Topic[] = []
    let count = 0
    for (const name of names) {
      if (++count % TOPICS_PER_STEP === 0) await budgetOf(context).pause()
      if (request.topics.length === 0 && !isAllowedOnTopic(context, AclOperation.DESCRIBE, name)) continue
      if (room === 0) return { topics, nextCursor: { topicName: name, partitionIndex: 0 } }
      if (!isGrantedOnTopic(context, AclOperation.DESCRIBE, name)) {
        topics.push({ ...unknownTopic(name, context), errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED })
        continue
      }
      const topic = await cluster.whenUsable(cluster.metadata.findTopic(name))
      if (!topic) {
        topics.push(unknownTopic(name, context))
        continue
      }
      const from = name === request.cursor?.topicName ? request.cursor.partitionIndex : 0
      const described = describe(topic, from, room, context)
      topics.push(described)
      room -= described.partitions.length
      const next = from + described.partitions.length
      if (described.partitions.length > 0 && next < topic.partitions.length) {
        return { topics, nextCursor: { topicName: name, partitionIndex: next } }
      }
    }
    return { topics }
  },
})

/** Number of topics after which the time of the turn is looked at. */
const TOPICS_PER_STEP = 256

type Request = RequestOf<typeof DescribeTopicPartitions>
type Topic = ResponseOf<typeof DescribeTopicPartitions>['topics'][number]

/**
 * Returns the requested topic names from the cursor on, sorted and without duplicates. Returns undefined if
 * the cursor is invalid.
 */
function namesFrom({ topics, cursor }: Request, context: HandlerContext): Iterable<string> | undefined {
  const first = cursor?.topicName ?? ''
  if (cursor && cursor.partitionIndex < 0) return undefined
  const { cluster, internalTopics } = context.broker
  if (topics.length === 0)
    return cluster.metadata.topicNamesFrom(first).filter(name => !internalTopics.isServiceLog(name))
  const names = new Set(topics.map(({ name }) => name).filter(name => name >= first))
  if (cursor && !names.has(cursor.topicName)) return undefined
  return [...names].sort()
}

/**
 * Returns the response to a request with an invalid cursor. As in Kafka, it contains an error for each
 * requested topic.
 */
function refuse({ topics }: Request) {
  const errorCode = ErrorCode.INVALID_REQUEST
  return { topics: topics.map(({ name }) => ({ errorCode, name, topicId: ZERO_UUID, partitions: [] })) }
}

function unknownTopic(name: string, context: HandlerContext): Topic {
  const isValid = validateTopicName(name) === undefined
  return {
    errorCode: isValid ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.INVALID_TOPIC_EXCEPTION,
    name,
    topicId: ZERO_UUID,
    isInternal: context.broker.internalTopics.isInternal(name),
    partitions: [],
    topicAuthorizedOperations: topicOperations(context, name),
  }
}

function describe(topic: TopicImage, from: number, count: number, context: HandlerContext): Topic {
  const { cluster, internalTopics } = context.broker
  const partitions = topic.partitions.slice(from, from + count).map((image, i) => {
    const partitionIndex = from + i
    return {
      ...leadershipOf(cluster, topic, partitionIndex),
      partitionIndex,
      replicaNodes: nodesOf(image),
      eligibleLeaderReplicas: [],
      lastKnownElr: [],
    }
  })
  return {
    errorCode: ErrorCode.NONE,
    name: topic.name,
    topicId: topic.topicId,
    isInternal: internalTopics.isInternal(topic.name),
    partitions,
    topicAuthorizedOperations: topicOperations(context, topic.name),
  }
}
