/**
 * AddOffsetsToTxn: adds the committed offsets of a group to a transaction. Newer producers leave this to the
 * group's coordinator (KIP-890).
 */
import { KafkaError } from '../../protocol/errors.ts'
import { AddOffsetsToTxn } from '../../protocol/messages/add-offsets-to-txn.ts'
import { AclOperation, ResourceType } from '../../security/acl.ts'
import { offsetsTopic } from '../../state-machines/broker-topics.ts'
import { handler } from '../dispatch/handler.ts'
import { isGranted } from '../requests/access.ts'
import { requireTransactionRight } from '../requests/transaction-access.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const addOffsetsToTxn = handler(AddOffsetsToTxn, {
  versions: [0, 4],
  async handle(request, context) {
    const { broker } = context
    try {
      requireTransactionRight(context, AclOperation.WRITE, request.transactionalId)
      if (!isGranted(context, AclOperation.READ, ResourceType.GROUP, request.groupId))
        throw new KafkaError('GROUP_AUTHORIZATION_FAILED')
      await broker.internalTopics.require(offsetsTopic)
      return await broker.transactions.addOffsets(request, context)
    } catch (error) {
      return { errorCode: wireErrorOf(error, broker).errorCode }
    }
  },
})
