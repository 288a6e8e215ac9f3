/**
 * AddPartitionsToTxn: adds partitions to a transaction. Up to version 3, producers do that before they write
 * there. From version 4 on, only brokers may send it: the leader of a partition adds it when the first
 * records arrive (KIP-890).
 */

import { ErrorCode } from '../../protocol/errors.ts'
import { AddPartitionsToTxn } from '../../protocol/messages/add-partitions-to-txn.ts'
import type { RequestOf } from '../../protocol/schema.ts'
import { AclOperation } from '../../security/acl.ts'
import type { HandlerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'
import { isGrantedOnTopic, requireClusterRight, requireTransactionRight } from '../requests/access.ts'
import { budgetOf } from '../requests/metered-request.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const addPartitionsToTxn = handler(AddPartitionsToTxn, {
  versions: [0, 5],
  async handle(request, context) {
    const { version, broker } = context
    try {
      if (version >= 4) requireClusterRight(context, AclOperation.CLUSTER_ACTION)
      else requireTransactionRight(context, AclOperation.WRITE, request.v3AndBelowTransactionalId)
    } catch (error) {
      const { errorCode } = wireErrorOf(error, broker)
      return version >= 4 ? { errorCode } : refused(request.v3AndBelowTopics, () => errorCode)
    }
    if (version >= 4) return broker.transactions.addPartitions(request, context, budgetOf(context))
    const topics = request.v3AndBelowTopics
    const denied = new Set(topics.map(({ name }) => name).filter(name => !mayWrite(name, context)))
    const faultOf = (topic: string, index: number) =>
      denied.has(topic) ? ErrorCode.TOPIC_AUTHORIZATION_FAILED : validatePartition(topic, index, context)
    const isFaulty = topics.some(({ name, partitions }) => partitions.some(index => faultOf(name, index)))
    if (!isFaulty) return broker.transactions.addPartitions(request, context)
    // As in Kafka, nothing is added if one of the partitions is refused.
    return refused(topics, (topic, index) => faultOf(topic, index) || ErrorCode.OPERATION_NOT_ATTEMPTED)
  },
})

type Topic = RequestOf<typeof AddPartitionsToTxn>['v3AndBelowTopics'][number]

function mayWrite(topic: string, context: HandlerContext): boolean {
  return (
    !context.broker.internalTopics.isInternal(topic) && isGrantedOnTopic(context, AclOperation.WRITE, topic)
  )
}

/** Returns the error for a partition that does not exist. */
function validatePartition(topic: string, index: number, { broker }: HandlerContext): number {
  const isKnown = broker.cluster.metadata.findTopic(topic)?.partitions[index] !== undefined
  return isKnown ? ErrorCode.NONE : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
}

function refused(topics: readonly Topic[], codeOf: (topic: string, partitionIndex: number) => number) {
  const resultsByTopicV3AndBelow = topics.map(topic => ({
    name: topic.name,
    resultsByPartition: topic.partitions.map(partitionIndex => {
      return { partitionIndex, partitionErrorCode: codeOf(topic.name, partitionIndex) }
    }),
  }))
  return { resultsByTopicV3AndBelow }
}
