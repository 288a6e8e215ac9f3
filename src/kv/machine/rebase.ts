/**
 * Gives the response of a transaction across regions its revision. Pure.
 *
 * The coordinator evaluates at a revision R, as if the transaction had R + 1. The true revision is the stamp
 * of its decision, which comes later. The locks have kept the keys as they were, so only numbers change.
 */
import { decodeStored, encodeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { type KeyValue, type ResponseOp, TxnResponse } from '../messages.ts'
import type { DeferredRead } from '../mvcc/transaction.ts'
import type { SessionResult } from './sessions.ts'

export interface TxnEvaluation {
  readonly readRevision: number
  readonly txn: TxnResponse | undefined
  readonly reads: readonly DeferredRead[]
  readonly hasChanges: boolean
}

export function rebase(
  { readRevision, txn, reads, hasChanges }: TxnEvaluation,
  stamp: number,
): SessionResult {
  const own = (revision = 0) => (revision > readRevision ? stamp : revision)
  const moment = (revision = 0) => (revision === readRevision ? stamp - 1 : own(revision))
  const kvOf = (kv: { readonly [K in keyof KeyValue]?: Uint8Array | number | bigint | undefined }) => {
    const { createRevision, modRevision } = kv as KeyValue
    return { ...(kv as KeyValue), createRevision: own(createRevision), modRevision: own(modRevision) }
  }
  const operationOf = ({ range, put, deleteRange, txn: nested }: ResponseOp): ResponseOp => {
    if (nested)
      return { txn: encodeMessage(TxnResponse, all(decodeStored(TxnResponse, Buffer.from(nested)))) }
    const header = { revision: moment((range ?? put ?? deleteRange)?.header?.revision) }
    if (range) return { range: { ...range, header, kvs: range.kvs?.map(kvOf) } }
    if (put) return { put: { header, prevKv: put.prevKv && kvOf(put.prevKv) } }
    return deleteRange
      ? { deleteRange: { ...deleteRange, header, prevKvs: deleteRange.prevKvs?.map(kvOf) } }
      : {}
  }
  const all = (one: TxnResponse): TxnResponse => ({ ...one, responses: one.responses?.map(operationOf) })
  return {
    revision: hasChanges ? stamp : stamp - 1,
    txn: all(txn ?? {}),
    reads: reads.map(one => ({ ...one, range: { ...one.range!, revision: moment(one.range!.revision) } })),
  }
}
