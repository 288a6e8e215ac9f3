/** Lists the procedures that delete keys, history or members, and reports their calls to the audit log. */
import { CLIENT_HOST } from '../../../base/rpc.ts'
import type { KvAuthorizer } from '../../../kv/access/kv-authorizer.ts'
import { type DeleteRangeRequest, TxnRequest } from '../../../kv/messages.ts'
import { decodeMessage } from '../../../protocol/protobuf/protobuf-message.ts'
import type { AuditEntry, AuditLog } from '../../../security/audit-log.ts'
import { type EtcdServices, mapMethods } from './method.ts'

type Describe = (request: never, response: { readonly succeeded?: boolean }) => AuditEntry[]

const KEY_BYTES_MAX = 500

const AUDITED: Readonly<Record<string, Describe>> = {
  DeleteRange: (request: DeleteRangeRequest) => [entryOf(request)],
  Txn: (request: TxnRequest, { succeeded }) => deletionsOf(request, succeeded),
  Compact: ({ revision }: { revision: number }) => [{ action: 'Compact', target: `revision ${revision}` }],
  LeaseRevoke: ({ id }: { id: bigint }) => [{ action: 'LeaseRevoke', target: `lease ${id.toString(16)}` }],
  MemberRemove: ({ id }: { id: bigint }) => [{ action: 'MemberRemove', target: `member ${id.toString(16)}` }],
  Restore: () => [{ action: 'Restore', target: 'the key-value store' }],
}

export function auditServices(
  services: EtcdServices,
  audit: AuditLog,
  authorizer: KvAuthorizer,
): EtcdServices {
  return mapMethods(services, (method, _, name) => {
    const describe = AUDITED[name]
    if (!describe || !('unary' in method)) return method
    const unary: typeof method.unary = async (request, headers, caller) => {
      const response = await method.unary(request, headers, caller)
      const entries = describe(request as never, response as object)
      if (entries.length === 0) return response
      // The login was valid when the request began.
      const user = await authorizer.ownerOf(headers).catch(() => 'a user who has logged out')
      for (const entry of entries) audit.record({ user, host: headers(CLIENT_HOST) ?? '' }, entry)
      return response
    }
    return { ...method, unary }
  })
}

/** Single keys are another action than ranges, so that an application's routine cannot hide a wipe. */
function entryOf({ key, rangeEnd }: DeleteRangeRequest): AuditEntry {
  const target = key.toString('utf8', 0, KEY_BYTES_MAX)
  if (rangeEnd.length === 0) return { action: 'DeleteKey', target }
  return { action: 'DeleteRange', target, detail: `up to ${rangeEnd.toString('utf8', 0, KEY_BYTES_MAX)}` }
}

/** The outcome of a nested transaction, or of one with a streamed response, is unknown. Both lists count. */
function deletionsOf({ success, failure }: TxnRequest, succeeded?: boolean): AuditEntry[] {
  const operations = succeeded === undefined ? [...success, ...failure] : succeeded ? success : failure
  return operations.flatMap(({ deleteRange, txn }) =>
    deleteRange ? entryOf(deleteRange) : txn ? deletionsOf(decodeMessage(TxnRequest, txn)) : [],
  )
}
