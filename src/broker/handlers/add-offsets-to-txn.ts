/**
 * AddOffsetsToTxn: adds the committed offsets of a group to a transaction. Newer producers leave this to the
 * group's coordinator (KIP-890).
 */
import { AddOffsetsToTxn } from '../../protocol/messages/add-offsets-to-txn.ts'
import { AclOperation } from '../../security/acl.ts'
import { offsetsTopic } from '../../state-machines/broker-topics.ts'
import { handler } from '../dispatch/handler.ts'
import { requireGroupRight, requireTransactionRight } from '../requests/access.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const addOffsetsToTxn = handler(AddOffsetsToTxn, {
  versions: [0, 4],
  async handle(request, context) {
    const { broker } = context
    try {
      requireTransactionRight(context, AclOperation.WRITE, request.transactionalId)
      requireGroupRight(context, AclOperation.READ, request.groupId)
      await broker.internalTopics.require(offsetsTopic)
      return await broker.transactions.addOffsets(request, context)
    } catch (error) {
      return { errorCode: wireErrorOf(error, broker).errorCode }
    }
  },
})
