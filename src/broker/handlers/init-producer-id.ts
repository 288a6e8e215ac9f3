/**
 * InitProducerId: assigns an id to a producer (KIP-98).
 *
 * An idempotent producer gets a new id, even if it sends the one that it already has. After an error, it can
 * also continue with its old id by increasing its epoch itself (KIP-360). A producer with a transactional id
 * gets the id of the producer before it, with a higher epoch. This fences the old one, and aborts its
 * transaction.
 */

import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import { InitProducerId } from '../../protocol/messages/init-producer-id.ts'
import { AclOperation, ResourceType } from '../../security/acl.ts'
import { ownerOf } from '../../security/authorizer.ts'
import type { HandlerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'
import {
  isAllowedOnCluster,
  isAllowedSomewhere,
  isGrantedOnCluster,
  requireTransactionRight,
} from '../requests/access.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const initProducerId = handler(InitProducerId, {
  versions: [0, 5],
  isForController: ({ transactionalId }, context) =>
    transactionalId === null && mayWriteSomewhere(context, isAllowedOnCluster),
  async handle(request, context) {
    const { broker, version, session } = context
    const { transactionalId, producerId, producerEpoch } = request
    const isHalfKnown = (producerId === -1) !== (producerEpoch === -1)
    try {
      if (isHalfKnown) throw new KafkaError('INVALID_REQUEST')
      if (transactionalId !== null) {
        requireTransactionRight(context, AclOperation.WRITE, transactionalId)
        return await broker.transactions.initProducerId(request, { version, owner: ownerOf(session.user) })
      }
      if (!mayWriteSomewhere(context)) throw new KafkaError('CLUSTER_AUTHORIZATION_FAILED')
      const newId = await broker.cluster.admin.takeProducerId()
      return { errorCode: ErrorCode.NONE, producerId: newId, producerEpoch: 0 }
    } catch (error) {
      return { errorCode: wireErrorOf(error, broker).errorCode, producerEpoch: -1 }
    }
  },
})

function mayWriteSomewhere(context: HandlerContext, hasRight = isGrantedOnCluster): boolean {
  const { IDEMPOTENT_WRITE, WRITE } = AclOperation
  return isAllowedSomewhere(context, WRITE, ResourceType.TOPIC) || hasRight(context, IDEMPOTENT_WRITE)
}
