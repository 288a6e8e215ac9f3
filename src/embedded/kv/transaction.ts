/** Transactions: they compare some keys, and then carry out one of two lists of operations in one step. */
import { type Bytes, formatChoices, isObject, rejectArgument, requireOptions } from '../../base/arguments.ts'
import {
  Compare,
  CompareResult,
  CompareTarget,
  deleteOp,
  putOp,
  type RequestOp,
  type ResponseOp,
  rangeOp,
  type TxnRequest,
} from '../../kv/messages.ts'
import { completeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import {
  copyArgument,
  entryOf,
  type KvDecoder,
  type KvEntry,
  type KvKeys,
  requestRangeOf,
  requireCount,
} from './entry.ts'

/** A comparison on one key. A key that does not exist has revision 0, version 0 and no value. */
export type KvCondition = {
  readonly key: Bytes
  /** The comparison: `=` (the default), `!=`, `<` or `>`. */
  readonly is?: keyof typeof RESULTS
} & (
  | { readonly value: Bytes }
  | { readonly revision: number }
  | { readonly createRevision: number }
  | { readonly version: number }
  | { readonly lease: bigint }
)

/** One operation of a transaction. */
export type KvOperation =
  | { readonly get: Bytes }
  | { readonly list: Bytes }
  | { readonly put: Bytes; readonly value: Bytes; readonly lease?: { readonly id: bigint } }
  | { readonly delete: KvKeys }

/** The result of an operation: an entry for `get`, entries for `list`, and a count for `delete`. */
export type KvResult<Operation, Text = string> = Operation extends { readonly get: Bytes }
  ? KvEntry<Text> | undefined
  : Operation extends { readonly list: Bytes }
    ? KvEntry<Text>[]
    : Operation extends { readonly delete: KvKeys }
      ? number
      : undefined

type Results<Operations extends readonly KvOperation[], Text> = {
  [Index in keyof Operations]: KvResult<Operations[Index], Text>
}

/** A set of conditions, and the operations to run for each outcome. */
export interface KvTransaction<
  Success extends readonly KvOperation[] = readonly KvOperation[],
  Failure extends readonly KvOperation[] = readonly KvOperation[],
> {
  /** The conditions. Without any, the transaction succeeds. */
  readonly compare?: readonly KvCondition[]
  /** The operations to run if all conditions hold. */
  readonly success?: Success
  /** The operations to run if any condition fails. */
  readonly failure?: Failure
}

/** Whether all conditions held, and the result of each operation that ran. */
export type KvOutcome<
  Success extends readonly KvOperation[],
  Failure extends readonly KvOperation[],
  Text = string,
> = { readonly revision: number } & (
  | { readonly succeeded: true; readonly results: Results<Success, Text> }
  | { readonly succeeded: false; readonly results: Results<Failure, Text> }
)

const RESULTS = {
  '=': CompareResult.EQUAL,
  '!=': CompareResult.NOT_EQUAL,
  '>': CompareResult.GREATER,
  '<': CompareResult.LESS,
} as const

/** Returns the request that carries out a transaction. */
export function requestOf(transaction: KvTransaction): TxnRequest {
  requireOptions(transaction, ['compare', 'success', 'failure'], 'kv.transaction')
  const { compare = [], success = [], failure = [] } = transaction
  for (const [name, value] of Object.entries({ compare, success, failure }))
    if (!Array.isArray(value)) rejectArgument(name, value, 'an array')
  return {
    compare: compare.map((one, index) => compareOf(one, `compare[${index}]`)),
    success: success.map((one, index) => operationOf(one, `success[${index}]`)),
    failure: failure.map((one, index) => operationOf(one, `failure[${index}]`)),
  }
}

/** `place` names the condition in an error, such as `compare[0]`. */
function compareOf(condition: KvCondition, place: string): Compare {
  requireOne(condition, ['value', 'revision', 'createRevision', 'version', 'lease'], place)
  const { is = '=' } = condition
  if (!Object.hasOwn(RESULTS, is)) rejectArgument(`${place}.is`, is, formatChoices(Object.keys(RESULTS)))
  const key = copyArgument(condition.key, `${place}.key`)
  return completeMessage(Compare, { key, result: RESULTS[is], ...targetOf(condition, place) })
}

/** Throws unless a condition or an operation has exactly one of some fields. */
function requireOne(one: object, fields: readonly string[], place: string): void {
  if (!isObject(one)) rejectArgument(place, one, `an object with ${formatChoices(fields)}`)
  const count = fields.filter(field => field in one).length
  if (count !== 1)
    throw new TypeError(`${place} has ${count} of these fields, but must have one: ${fields.join(', ')}`)
}

function targetOf(condition: KvCondition, place: string): Partial<Compare> {
  if ('value' in condition)
    return { target: CompareTarget.VALUE, value: copyArgument(condition.value, `${place}.value`) }
  if ('lease' in condition)
    return { target: CompareTarget.LEASE, lease: requireId(condition.lease, `${place}.lease`) }
  const whole = (field: string, number: number) => {
    requireCount(`${place}.${field}`, number)
    return number
  }
  if ('revision' in condition)
    return { target: CompareTarget.MOD, modRevision: whole('revision', condition.revision) }
  if ('version' in condition)
    return { target: CompareTarget.VERSION, version: whole('version', condition.version) }
  const createRevision = whole('createRevision', condition.createRevision)
  return { target: CompareTarget.CREATE, createRevision }
}

function operationOf(operation: KvOperation, place: string): RequestOp {
  requireOne(operation, ['get', 'list', 'put', 'delete'], place)
  if ('get' in operation) return rangeOp(requestRangeOf(copyArgument(operation.get, `${place}.get`)))
  if ('list' in operation)
    return rangeOp(requestRangeOf({ prefix: copyArgument(operation.list, `${place}.list`) }))
  if ('delete' in operation) return deleteOp(requestRangeOf(operation.delete, `${place}.delete`))
  const { put, value, lease } = operation
  return putOp({
    key: copyArgument(put, `${place}.put`),
    value: copyArgument(value, `${place}.value`),
    lease: idOfLease(lease, `${place}.lease`),
  })
}

/** Returns the id of a lease, or 0 for none. JavaScript may pass an id in its place, which has no `id`. */
export function idOfLease(lease: { readonly id: bigint } | undefined, name = 'lease'): bigint {
  if (lease == null) return 0n
  if (typeof lease.id === 'bigint') return requireId(lease.id, `${name}.id`)
  return rejectArgument(name, lease, 'an object with an id, such as the result of kv.lease')
}

function requireId(id: bigint, name: string): bigint {
  if (typeof id === 'bigint' && BigInt.asIntN(64, id) === id) return id
  return rejectArgument(name, id, 'a lease id, which is a 64-bit bigint')
}

/** Returns the results of the operations that were carried out. */
export function resultsOf<Text>(
  operations: readonly KvOperation[],
  responses: readonly ResponseOp[],
  decode: KvDecoder<Text>,
): KvResult<KvOperation, Text>[] {
  return operations.map((operation, index) => {
    const { range, deleteRange } = responses[index]!
    if (deleteRange) return deleteRange.deleted ?? 0
    if (!range) return undefined
    const entries = (range.kvs ?? []).map(one => entryOf(one, decode))
    return 'get' in operation ? entries[0] : entries
  })
}
