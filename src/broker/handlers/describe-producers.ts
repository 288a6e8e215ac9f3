/**
 * DescribeProducers: returns the idempotent producers that a partition remembers, and the start offsets of
 * their open transactions.
 */

import { KafkaError } from '../../protocol/errors.ts'
import { DescribeProducers } from '../../protocol/messages/describe-producers.ts'
import type { ResponseOf } from '../../protocol/schema.ts'
import { validateTopicName } from '../../storage/log/segment-names.ts'
import type { HandlerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'
import { budgetOf } from '../requests/metered-request.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const describeProducers = handler(DescribeProducers, {
  versions: [0, 0],
  kind: 'query',
  async handle(request, context) {
    const budget = budgetOf(context)
    const topics = await budget.answerEach(request.topics, async ({ name, partitionIndexes }) => ({
      name,
      partitions: await budget.answerEach(partitionIndexes, index => describe(name, index, context)),
    }))
    return { topics }
  },
})

type PartitionResponse = ResponseOf<typeof DescribeProducers>['topics'][number]['partitions'][number]

function describe(topic: string, partitionIndex: number, { broker }: HandlerContext): PartitionResponse {
  try {
    const fault = validateTopicName(topic)
    if (fault) throw new KafkaError('INVALID_TOPIC_EXCEPTION', fault)
    if (!broker.cluster.metadata.findTopic(topic)) {
      throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', `topic '${topic}' does not exist`)
    }
    const partition = broker.cluster.partitions.require(topic, partitionIndex)
    partition.requireLeader(-1)
    const activeProducers = partition.producers().map(producer => ({
      producerId: producer.producerId,
      producerEpoch: producer.producerEpoch,
      lastSequence: producer.lastSequence,
      lastTimestamp: producer.lastTimestamp,
      coordinatorEpoch: producer.coordinatorEpoch,
      currentTxnStartOffset: producer.currentTxnFirstOffset,
    }))
    return { partitionIndex, errorCode: 0, activeProducers }
  } catch (error) {
    return { partitionIndex, ...wireErrorOf(error, broker), activeProducers: [] }
  }
}
