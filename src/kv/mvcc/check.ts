/** Refuses invalid transactions before they are written to the log, with etcd's rules and errors. */
import { decodeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { FieldBudget } from '../../protocol/protobuf/protobuf-reader.ts'
import { KvError } from '../errors.ts'
import type { KvLimits } from '../limits.ts'
import { type PutRequest, type RequestOp, TxnRequest } from '../messages.ts'
import { keyNameOf } from './keys.ts'
import { checkKeys, checkRange } from './range.ts'
import { SpanSet } from './span-set.ts'

/**
 * A transaction and all nested ones together can have this many times the operations of a single list.
 * Otherwise, a small request could have a hundred thousand, and comparing them would take seconds.
 */
const LISTS_MAX = 20
/** Depth of nested transactions. By default, the limit on operations allows no more either. */
const DEPTH_MAX = 128

/** Throws if a transaction is invalid, whatever the store contains. */
export function checkTxn(txn: TxnRequest, limits: KvLimits): void {
  const { operations } = limits.max
  const total = { limits, left: operations * LISTS_MAX, comparisonsLeft: operations * LISTS_MAX }
  checkOperations(txn, operations, total, 0)
  // A single operation cannot change a key twice, unless it is a transaction.
  for (const list of [txn.success, txn.failure]) if (list.length > 1 || list[0]?.txn) findChanges(list)
}

/**
 * A nested transaction may have as many operations as its outer one has left. `total` is what all of them may
 * have.
 */
function checkOperations(
  { compare, success, failure }: TxnRequest,
  operationsMax: number,
  total: { limits: KvLimits; left: number; comparisonsLeft: number; fields?: FieldBudget },
  depth: number,
): void {
  const longest = Math.max(compare.length, success.length, failure.length)
  total.left -= success.length + failure.length
  total.comparisonsLeft -= compare.length
  if (longest > operationsMax || Math.min(total.left, total.comparisonsLeft) < 0 || depth > DEPTH_MAX)
    total.limits.refuse('operations', 'TOO_MANY_OPERATIONS')
  compare.forEach(checkKeys)
  for (const { range, put, deleteRange, txn } of [...success, ...failure]) {
    if (range) checkRange(range)
    if (put) checkPut(put)
    if (deleteRange) checkKeys(deleteRange)
    if (!txn) continue
    total.fields ??= new FieldBudget()
    checkOperations(decodeMessage(TxnRequest, txn, total.fields), operationsMax - longest, total, depth + 1)
  }
}

function checkPut({ key, value, lease, ignoreValue, ignoreLease }: PutRequest): void {
  checkKeys({ key })
  if (ignoreValue && value.length > 0) throw new KvError('VALUE_PROVIDED')
  if (ignoreLease && lease !== 0n) throw new KvError('LEASE_PROVIDED')
}

/** The keys that some operations may put, as latin1 strings, and the spans that they may delete. */
interface Changes {
  readonly puts: Set<string>
  readonly deletions: SpanSet
}

/** Throws if a key may be changed twice. Only one of the two lists of a nested transaction is carried out. */
function findChanges(operations: readonly RequestOp[]): Changes {
  const puts = new Set<string>()
  const deletions = new SpanSet()
  for (const { deleteRange } of operations) {
    if (!deleteRange) continue
    // As in etcd, a range without an end counts as empty here.
    const from = keyNameOf(deleteRange.key)
    deletions.add(from, keyNameOf(deleteRange.rangeEnd) || `${from}\0`)
  }
  const add = (name: string) => {
    if (deletions.has(name) || puts.has(name)) throw new KvError('DUPLICATE_KEY')
    puts.add(name)
  }
  for (const { txn } of operations) {
    if (!txn) continue
    const { success, failure } = decodeMessage(TxnRequest, txn)
    const [first, second] = [findChanges(success), findChanges(failure)]
    for (const name of first.puts) add(name)
    for (const name of second.puts) if (!first.puts.has(name)) add(name)
    deletions.addAll(first.deletions)
    deletions.addAll(second.deletions)
  }
  for (const { put } of operations) if (put) add(keyNameOf(put.key))
  return { puts, deletions }
}
