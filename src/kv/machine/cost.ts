/**
 * Estimates how much a command adds to the store. What adds nothing is allowed when the store is full, so
 * that its users can make room.
 */
import { decodeStored } from '../../protocol/protobuf/protobuf-message.ts'
import { TxnRequest } from '../messages.ts'
import type { NewCommand } from './command.ts'

/** The revisions and other fields that are stored with a key or a lease. The estimates are those of etcd. */
const KEY_OVERHEAD = 256
const LEASE_COST = 64

type Txn = NonNullable<NewCommand['txn']>
type Operations = NonNullable<Txn['success']>

/** Returns the estimate in bytes. It is 0 only if the command can put no key and grant no lease. */
export function costOf({ txn, grant }: NewCommand): number {
  if (grant) return LEASE_COST
  return txn ? costOfTxn(txn) : 0
}

/** The parts of a transaction and of all nested ones. */
export interface TxnCounts {
  /** Comparisons and operations. */
  readonly items: number
  /** Puts that may copy a value. `costOf` does not know their sizes. */
  readonly copies: number
}

export function countsOf({ compare = [], success = [], failure = [] }: Txn): TxnCounts {
  let [items, copies] = [compare.length + success.length + failure.length, 0]
  for (const list of [success, failure]) {
    for (const { put, txn } of list) {
      const inner = txn && countsOf(nested(txn))
      items += inner?.items ?? 0
      copies += (inner?.copies ?? 0) + (put?.ignoreValue ? 1 : 0)
    }
  }
  return { items, copies }
}

/** Returns whether a command can change no key and no lease, and forgets nothing. */
export function isReadOnly({ txn, grant, revoke, compact }: NewCommand): boolean {
  return txn ? readsOnly(txn) : !grant && !revoke && !compact
}

function costOfTxn({ success, failure }: Txn): number {
  return Math.max(costOfOperations(success), costOfOperations(failure))
}

function costOfOperations(operations: Operations = []): number {
  let cost = 0
  for (const { put, txn } of operations) {
    if (put) cost += KEY_OVERHEAD + (put.key?.length ?? 0) + (put.value?.length ?? 0)
    if (txn) cost += costOfTxn(nested(txn))
  }
  return cost
}

function readsOnly({ success = [], failure = [] }: Txn): boolean {
  return [...success, ...failure].every(
    ({ put, deleteRange, txn }) => !put && !deleteRange && (!txn || readsOnly(nested(txn))),
  )
}

function nested(txn: Uint8Array): TxnRequest {
  return decodeStored(TxnRequest, Buffer.from(txn.buffer, txn.byteOffset, txn.length))
}
