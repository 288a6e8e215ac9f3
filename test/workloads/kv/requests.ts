/** Sends the plain requests of `model` to a real store, and turns what comes back into plain data. */
import { procedures } from '../../../src/cli/kv/etcd-client.ts'
import type { WriteSession } from '../../../src/kv/machine/sessions.ts'
import {
  CompareResult,
  CompareTarget,
  EventType,
  type KeyValue,
  type ResponseOp,
  SortOrder,
  SortTarget,
  TxnRequest,
  TxnResponse,
} from '../../../src/kv/messages.ts'
import { spanOf } from '../../../src/kv/mvcc/keys.ts'
import type { KvStore } from '../../../src/kv/server/kv-store.ts'
import {
  type DecodedMessage,
  decodeMessage,
  type EncodableMessage,
  encodeMessage,
  type ProtobufFields,
} from '../../../src/protocol/protobuf/protobuf-message.ts'
import type { Answer, Change, Condition, Entry, Keys, Operation, Put, Range, Request, Txn } from './model.ts'

export interface Reply {
  readonly revision: number
  readonly answer: Answer
}

/** The changes that a watch delivers at once. It has no other changes up to `revision`. */
export interface Delivery {
  readonly revision: number
  readonly changes: readonly Change[]
}

export interface Sending {
  readonly session?: WriteSession | undefined
  /** Values are filled up to this size, so that logs grow and get checkpoints. */
  readonly valueBytes?: number
}

export type KvHeaders = Readonly<Record<string, string>>

/** Calls any broker with gRPC. Returns undefined if the outcome is unknown, and throws all other errors. */
export type KvTransport = <Sent extends ProtobufFields, Received extends ProtobufFields>(
  procedure: { readonly path: string; readonly request: Sent; readonly response: Received },
  request: EncodableMessage<Sent>,
  headers?: KvHeaders,
) => Promise<DecodedMessage<Received> | undefined>

const RESULTS = {
  '=': CompareResult.EQUAL,
  '>': CompareResult.GREATER,
  '<': CompareResult.LESS,
  '!=': CompareResult.NOT_EQUAL,
}

export async function send(store: KvStore, request: Request, sending: Sending = {}): Promise<Reply> {
  const { session, valueBytes = 0 } = sending
  if ('revoke' in request) {
    const revision = await store.revoke(BigInt(request.revoke))
    return { revision, answer: {} }
  }
  if ('txn' in request) {
    const response = await store.transact(txnOf(request.txn, valueBytes), session)
    return { revision: response.header!.revision!, answer: txnAnswerOf(response) }
  }
  let response: ResponseOp
  if ('range' in request) response = { range: await store.range(rangeOf(request.range)) }
  else if ('put' in request) response = { put: await store.put(putOf(request.put, valueBytes), session) }
  else response = { deleteRange: await store.deleteRange(removalOf(request.remove), session) }
  const { header } = (response.range ?? response.put ?? response.deleteRange)!
  return { revision: header!.revision!, answer: answerOf(response) }
}

/** Like `send`, over the network. Returns undefined if the outcome is unknown. */
export async function sendOver(
  transport: KvTransport,
  request: Operation,
  headers: KvHeaders = {},
  valueBytes = 0,
): Promise<Reply | undefined> {
  if ('txn' in request) {
    const response = await transport(procedures.transact, txnOf(request.txn, valueBytes), headers)
    return response && { revision: response.header!.revision, answer: txnAnswerOf(response) }
  }
  let response: ResponseOp
  if ('range' in request)
    response = { range: await transport(procedures.range, rangeOf(request.range), headers) }
  else if ('put' in request)
    response = { put: await transport(procedures.put, putOf(request.put, valueBytes), headers) }
  else response = { deleteRange: await transport(procedures.deleteRange, removalOf(request.remove), headers) }
  const answered = response.range ?? response.put ?? response.deleteRange
  return answered && { revision: answered.header!.revision!, answer: answerOf(response) }
}

/** Begins a watch. With 0 as `startRevision`, it reports what comes after the call. */
export async function watch(
  store: KvStore,
  keys: Keys,
  startRevision: number,
  signal: AbortSignal,
): Promise<AsyncIterable<Delivery>> {
  await store.whenWatchable(startRevision)
  const { key, rangeEnd } = keysOf(keys)
  const watched = store.watches.watch(
    { span: spanOf(key, rangeEnd), startRevision, isWanted: () => true },
    signal,
  )
  return (async function* () {
    for await (const { revision, events } of watched) yield { revision, changes: events.map(changeOf) }
  })()
}

export function txnOf({ compare, success, failure }: Txn, valueBytes = 0): TxnRequest {
  const operationOf = (one: Operation) => {
    if ('range' in one) return { range: rangeOf(one.range) }
    if ('put' in one) return { put: putOf(one.put, valueBytes) }
    if ('remove' in one) return { deleteRange: removalOf(one.remove) }
    return { txn: encodeMessage(TxnRequest, txnOf(one.txn, valueBytes)) }
  }
  const txn = {
    compare: compare.map(condition => compareOf(condition, valueBytes)),
    success: success.map(operationOf),
    failure: failure.map(operationOf),
  }
  return decodeMessage(TxnRequest, encodeMessage(TxnRequest, txn))
}

function keysOf({ key, end = '' }: Keys) {
  return { key: Buffer.from(key), rangeEnd: Buffer.from(end) }
}

function rangeOf(range: Range) {
  const { limit = 0, revision = 0, sortBy, countOnly = false, serializable = false } = range
  const ascending = sortBy ? SortOrder.ASCEND : SortOrder.NONE
  return {
    ...keysOf(range),
    ...{ limit, revision, countOnly, serializable },
    minModRevision: range.minMod ?? 0,
    sortOrder: range.isDescending ? SortOrder.DESCEND : ascending,
    sortTarget: SortTarget[(sortBy ?? 'key').toUpperCase() as keyof typeof SortTarget],
  }
}

function putOf(put: Put, valueBytes: number) {
  const {
    key,
    lease = 0,
    keepsValue: ignoreValue = false,
    keepsLease: ignoreLease = false,
    prevKv = false,
  } = put
  const value = Buffer.from(ignoreValue ? '' : put.value.padEnd(valueBytes))
  return { key: Buffer.from(key), value, lease: BigInt(lease), ignoreValue, ignoreLease, prevKv }
}

function removalOf(remove: Keys & { readonly prevKv?: boolean }) {
  return { ...keysOf(remove), prevKv: remove.prevKv ?? false }
}

function compareOf(condition: Condition, valueBytes: number) {
  const { field, is, operand } = condition
  const number = field === 'value' ? 0 : Number(operand)
  const targets = {
    value: { target: CompareTarget.VALUE, value: Buffer.from(`${operand}`.padEnd(valueBytes)) },
    version: { target: CompareTarget.VERSION, version: number },
    create: { target: CompareTarget.CREATE, createRevision: number },
    mod: { target: CompareTarget.MOD, modRevision: number },
    lease: { target: CompareTarget.LEASE, lease: BigInt(number) },
  }
  return { ...keysOf(condition), result: RESULTS[is], ...targets[field] }
}

function txnAnswerOf({ succeeded = false, responses = [] }: TxnResponse): Answer {
  return { succeeded, answers: responses.map(answerOf) }
}

function answerOf({ range, put, deleteRange, txn }: ResponseOp): Answer {
  if (range)
    return { entries: (range.kvs ?? []).map(entryOf), count: range.count ?? 0, more: range.more ?? false }
  if (put) return { previous: put.prevKv ? [entryOf(put.prevKv)] : [] }
  if (deleteRange)
    return { deleted: deleteRange.deleted ?? 0, previous: (deleteRange.prevKvs ?? []).map(entryOf) }
  return txnAnswerOf(decodeMessage(TxnResponse, Buffer.from(txn!)))
}

function entryOf(found: object): Entry {
  const { key, value, createRevision, modRevision, version, lease } = found as KeyValue
  return {
    key: String(key),
    value: String(value).trimEnd(),
    create: createRevision,
    mod: modRevision,
    version,
    lease: Number(lease),
  }
}

export function changeOf(event: { type: number; kv: KeyValue; prevKv?: KeyValue | undefined }): Change {
  const { type, kv, prevKv } = event
  const entry = type === EventType.PUT ? entryOf(kv) : undefined
  return { revision: kv.modRevision, key: String(kv.key), entry, previous: prevKv && entryOf(prevKv) }
}
