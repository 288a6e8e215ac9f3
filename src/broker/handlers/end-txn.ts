/**
 * EndTxn: commits or aborts a transaction. From version 5 on, the response has the epoch for the next
 * transaction (KIP-890).
 */
import { EndTxn } from '../../protocol/messages/end-txn.ts'
import { AclOperation } from '../../security/acl.ts'
import { handler } from '../dispatch/handler.ts'
import { requireTransactionRight } from '../requests/access.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const endTxn = handler(EndTxn, {
  versions: [0, 5],
  async handle(request, context) {
    const { broker } = context
    try {
      requireTransactionRight(context, AclOperation.WRITE, request.transactionalId)
      return await broker.transactions.end(request, context)
    } catch (error) {
      return { errorCode: wireErrorOf(error, broker).errorCode }
    }
  },
})
