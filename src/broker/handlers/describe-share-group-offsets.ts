/**
 * DescribeShareGroupOffsets: returns the start offsets of share groups, and from v1 their lag (KIP-1226). An
 * unknown group has no topics.
 */

import { sharedPartitionsOf } from '../../coordinator/groups/share/share-requests.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { DescribeShareGroupOffsets } from '../../protocol/messages/describe-share-group-offsets.ts'
import { type RequestOf, ZERO_UUID } from '../../protocol/schema.ts'
import { AclOperation } from '../../security/acl.ts'
import type { HandlerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'
import { isAllowedOnTopic, isGrantedOnTopic, requireGroupRight } from '../requests/access.ts'
import { budgetOf } from '../requests/metered-request.ts'
import { mergeRepeatedPartitions } from '../requests/repeated-partitions.ts'
import { NO_ERROR, wireErrorOf } from '../requests/wire-error.ts'

type Asked = RequestOf<typeof DescribeShareGroupOffsets>['groups'][number]

export const describeShareGroupOffsets = handler(DescribeShareGroupOffsets, {
  versions: [0, 1],
  kind: 'query',
  async handle(request, context) {
    return {
      groups: await budgetOf(context).answerEach(request.groups, group => describeGroup(group, context)),
    }
  },
})

async function describeGroup({ groupId, topics: named }: Asked, context: HandlerContext) {
  const { broker } = context
  try {
    requireGroupRight(context, AclOperation.DESCRIBE, groupId)
    const all = await broker.groups.shareOffsets(groupId, partition => sharedPartitionsOf(partition, groupId))
    const wanted = named
      ? mergeRepeatedPartitions(named)
      : all.filter(({ topicName }) => isAllowedOnTopic(context, AclOperation.DESCRIBE, topicName))
    const topics = await budgetOf(context).answerEach(wanted, topic => describeTopic(groupId, topic, context))
    return { groupId, topics, ...NO_ERROR }
  } catch (error) {
    return { groupId, topics: [], ...wireErrorOf(error, broker) }
  }
}

async function describeTopic(
  groupId: string,
  { topicName, partitions: indexes }: NonNullable<Asked['topics']>[number],
  context: HandlerContext,
) {
  const { broker } = context
  const isAllowed = isGrantedOnTopic(context, AclOperation.DESCRIBE, topicName)
  const topic = isAllowed ? broker.cluster.metadata.findTopic(topicName) : undefined
  const error = isAllowed ? undefined : new KafkaError('TOPIC_AUTHORIZATION_FAILED')
  const budget = budgetOf(context)
  const describePart = async (part: number[]) => {
    const offsets = topic
      ? await broker.shareGroups.offsets.of(groupId, topic, part)
      : part.map(partitionIndex => ({ partitionIndex, startOffset: -1, leaderEpoch: 0, lag: -1, error }))
    return offsets.map(({ partitionIndex, startOffset, leaderEpoch, lag, error }) => {
      const { errorCode, errorMessage } = error ? wireErrorOf(error, broker) : NO_ERROR
      return budget.charge({ partitionIndex, startOffset, leaderEpoch, lag, errorCode, errorMessage })
    })
  }
  return {
    topicName,
    topicId: topic?.topicId ?? ZERO_UUID,
    partitions: await budget.answerInParts(indexes, describePart),
  }
}
