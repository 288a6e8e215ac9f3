/**
 * WriteTxnMarkers: ends transactions in partitions that this broker leads. Coordinators send it, and so does
 * an administrator who aborts a transaction without a coordinator (KIP-664).
 */

import { ErrorCode } from '../../protocol/errors.ts'
import { WriteTxnMarkers } from '../../protocol/messages/write-txn-markers.ts'
import type { ProducerIdAndEpoch } from '../../protocol/record-batch.ts'
import type { ResponseOf } from '../../protocol/schema.ts'
import { AclOperation } from '../../security/acl.ts'
import { handler } from '../dispatch/handler.ts'
import { isAllowedOnCluster, isGrantedOnCluster } from '../requests/access.ts'
import { budgetOf } from '../requests/metered-request.ts'
import { refuseAll } from '../requests/refuse-all.ts'
import { mergeRepeatedPartitions } from '../requests/repeated-partitions.ts'

type Response = ResponseOf<typeof WriteTxnMarkers>

export const writeTxnMarkers = handler(WriteTxnMarkers, {
  versions: [1, 2],
  async handle(request, context) {
    const { broker } = context
    const isAllowed =
      isAllowedOnCluster(context, AclOperation.ALTER) ||
      isGrantedOnCluster(context, AclOperation.CLUSTER_ACTION)
    const error = { errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED, errorMessage: null }
    if (!isAllowed) return refuseAll(WriteTxnMarkers, request, context, error) as Response
    const budget = budgetOf(context)
    const distinct = new Map(request.markers.map(marker => [JSON.stringify(marker), marker]))
    const written = budget.startEach([...distinct.values()], async marker => {
      const { producerId, producerEpoch, transactionResult: isCommit, coordinatorEpoch } = marker
      const hasNewEpoch = marker.transactionVersion >= 2
      const end = { producerId, producerEpoch, isCommit, coordinatorEpoch, hasNewEpoch }
      // The log must have no marker that belongs to nobody.
      const fault = validateProducer(marker)
      const named = marker.topics.map(({ name, partitionIndexes, leaderEpochs }) => ({
        name,
        partitions: partitionIndexes.map((index, at) => ({ index, leaderEpoch: leaderEpochs[at] })),
      }))
      const topics = budget.startEach(mergeRepeatedPartitions(named), async ({ name, partitions }) => ({
        name,
        partitions: await budget.startEach(partitions, async ({ index, leaderEpoch }) => ({
          partitionIndex: index,
          errorCode: fault || (await broker.participants.endInPartition(end, name, index, leaderEpoch)),
        })),
      }))
      return { producerId, topics: await topics }
    })
    return { markers: await written }
  },
})

function validateProducer({ producerId, producerEpoch }: ProducerIdAndEpoch): number {
  if (producerId < 0) return ErrorCode.INVALID_REQUEST
  return producerEpoch < 0 ? ErrorCode.INVALID_PRODUCER_EPOCH : ErrorCode.NONE
}
