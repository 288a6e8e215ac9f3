/**
 * WriteTxnMarkers: ends transactions in partitions that this broker leads. Coordinators send it, and so does
 * an administrator who aborts a transaction without a coordinator (KIP-664).
 */
import { ErrorCode } from '../../protocol/errors.ts'
import { WriteTxnMarkers } from '../../protocol/messages/write-txn-markers.ts'
import type { Producer } from '../../protocol/record-batch.ts'
import type { ResponseOf } from '../../protocol/schema.ts'
import { Operation } from '../../security/acl.ts'
import { isAllowedOnCluster, isGrantedOnCluster } from '../requests/access.ts'
import { handler } from '../requests/handler.ts'
import { refuseAll } from '../requests/refuse-all.ts'

type Response = ResponseOf<typeof WriteTxnMarkers>

export const writeTxnMarkers = handler(WriteTxnMarkers, {
  versions: [1, 2],
  async handle(request, context) {
    const { broker } = context
    const isAllowed =
      isAllowedOnCluster(context, Operation.ALTER) || isGrantedOnCluster(context, Operation.CLUSTER_ACTION)
    const error = { errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED, errorMessage: null }
    if (!isAllowed) return refuseAll(WriteTxnMarkers, request, context, error) as Response
    const written = request.markers.map(async marker => {
      const { producerId, producerEpoch, transactionResult: isCommit, coordinatorEpoch } = marker
      const hasNewEpoch = marker.transactionVersion >= 2
      const end = { producerId, producerEpoch, isCommit, coordinatorEpoch, hasNewEpoch }
      const topics = marker.topics.map(async topic => {
        const { name, partitionIndexes } = topic
        // The log must have no marker that belongs to nobody.
        const fault = findFault(marker)
        const codes = fault ? [] : await broker.participants.endHere(end, topic)
        const partitions = partitionIndexes.map((partitionIndex, i) => {
          return { partitionIndex, errorCode: codes[i] ?? fault }
        })
        return { name, partitions }
      })
      return { producerId, topics: await Promise.all(topics) }
    })
    return { markers: await Promise.all(written) }
  },
})

function findFault({ producerId, producerEpoch }: Producer): number {
  if (producerId < 0) return ErrorCode.INVALID_REQUEST
  return producerEpoch < 0 ? ErrorCode.INVALID_PRODUCER_EPOCH : ErrorCode.NONE
}
