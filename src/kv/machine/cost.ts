/**
 * Estimates how much a command adds to the store. What adds nothing is allowed when the store is full, so
 * that its users can make room.
 */
import { decodeStored } from '../../protocol/protobuf/protobuf-message.ts'
import { TxnRequest } from '../messages.ts'
import type { NewKvCommand } from './command.ts'

/** The revisions and other fields that are stored with a key or a lease. The estimates are those of etcd. */
const KEY_OVERHEAD = 256
const LEASE_COST = 64
/** Size of a session's answer that the quota does not count. */
export const FREE_ANSWER_BYTES = 1 << 10

type Txn = NonNullable<NewKvCommand['txn']>
type Operations = NonNullable<Txn['success']>

/** Returns the estimate in bytes. It is 0 only if the command can put no key and grant no lease. */
export function commandCostOf({ txn, grant }: NewKvCommand): number {
  if (grant) return LEASE_COST
  return txn ? costOfTxn(txn, lengthOf) : 0
}

const lengthOf = (key: Uint8Array) => key.length

/** Like `commandCostOf`, for the share of a user. */
export function chargeOfTxn(txn: Txn): number {
  return costOfTxn(txn, chargeOfKey)
}

/**
 * Returns the most that the key of one version ever takes. Once it is deleted, the list of changes has it
 * twice, and so has the history, where a zero takes two bytes. Each of these entries has up to 16 more.
 */
export function chargeOfKey(key: Uint8Array): number {
  let zeros = 0
  for (let at = 0; at < key.length; at++) if (key[at] === 0) zeros++
  return 4 * (key.length + 16) + 2 * zeros
}

/** Returns whether a session may have to store more of the response than the quota leaves uncounted. */
export function mayHaveLargeAnswer({ success, failure }: TxnRequest): boolean {
  let bytes = 0
  for (const { range, put, deleteRange, txn } of [...success, ...failure]) {
    if (txn || (put ?? deleteRange)?.prevKv) return true
    if (range && (!range.keysOnly || range.rangeEnd.length > 0)) return true
    bytes += range ? KEY_OVERHEAD + range.key.length : 8
  }
  return bytes > FREE_ANSWER_BYTES
}

/** The parts of a transaction and of all nested ones. */
export interface TxnCounts {
  /** Comparisons and operations. */
  readonly items: number
  /** Puts that may copy a value. `commandCostOf` does not know their sizes. */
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
export function isReadOnly({ txn, grant, revoke, compact }: NewKvCommand): boolean {
  return txn ? readsOnly(txn) : !grant && !revoke && !compact
}

function costOfTxn({ success = [], failure = [] }: Txn, costOfKey: typeof lengthOf): number {
  return Math.max(costOfOperations(success, costOfKey), costOfOperations(failure, costOfKey))
}

function costOfOperations(operations: Operations, costOfKey: typeof lengthOf): number {
  let cost = 0
  for (const { put, txn } of operations) {
    if (put) cost += KEY_OVERHEAD + (put.key ? costOfKey(put.key) : 0) + (put.value?.length ?? 0)
    if (txn) cost += costOfTxn(nested(txn), costOfKey)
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
