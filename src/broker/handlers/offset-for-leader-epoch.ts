/**
 * OffsetForLeaderEpoch: returns the end offset of a leader epoch. A client uses it to detect that the log was
 * truncated, and that records it has read no longer exist (KIP-320).
 */

import { KafkaError } from '../../protocol/errors.ts'
import {
  type EpochEndOffset,
  OffsetForLeaderEpoch,
  type OffsetForLeaderPartition,
} from '../../protocol/messages/offset-for-leader-epoch.ts'
import type { HandlerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'
import { budgetOf } from '../requests/metered-request.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const offsetForLeaderEpoch = handler(OffsetForLeaderEpoch, {
  versions: [2, 4],
  async handle(request, context) {
    const budget = budgetOf(context)
    const topics = budget.startEach(request.topics, async ({ topic, partitions }) => ({
      topic,
      partitions: await budget.startEach(partitions, query =>
        answer(topic, query, request.replicaId, context),
      ),
    }))
    return { topics: await topics }
  },
})

async function answer(
  topic: string,
  { partition: index, currentLeaderEpoch, leaderEpoch }: OffsetForLeaderPartition,
  replicaId: number,
  { broker }: HandlerContext,
): Promise<EpochEndOffset> {
  try {
    if (replicaId >= 0)
      throw new KafkaError('CLUSTER_AUTHORIZATION_FAILED', 'only brokers may send a replica id')
    const partition = broker.cluster.partitions.require(topic, index)
    partition.requireLeader(currentLeaderEpoch)
    for (;;) {
      const end = partition.endOffsetForEpoch(leaderEpoch)
      if ('retry' in end) await partition.tier!.awaitEpochs(end)
      else return { errorCode: 0, partition: index, leaderEpoch: end.epoch, endOffset: end.endOffset }
    }
  } catch (error) {
    return { errorCode: wireErrorOf(error, broker).errorCode, partition: index }
  }
}
