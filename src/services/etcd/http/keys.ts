/**
 * Serves single keys over HTTP, with plain values as bodies: `GET`, `PUT` and `DELETE` of `/kv/v1/keys/KEY`.
 * `/kv/v1/keys?prefix=` lists keys.
 *
 * The `ETag` of a key is the revision of its last change. `If-Match` and `If-None-Match` compare it in the
 * same command that writes.
 */

import type { Clock } from '../../../base/clock.ts'
import { type HttpRequest, type HttpResponse, pathOf } from '../../../base/http/http.ts'
import { rpcCallerOf } from '../../../base/rpc.ts'
import {
  type Compare,
  compareRevision,
  deleteOp,
  putOp,
  type RangeRequest,
  type RequestOp,
  rangeOp,
} from '../../../kv/messages.ts'
import { spanOf } from '../../../kv/mvcc/keys.ts'
import type { InteractiveTransaction } from '../../../kv/server/interactive-transaction.ts'
import { endOfPrefix, type KvItem, readItems } from '../../../kv/server/items.ts'
import type { AuditLog } from '../../../security/audit-log.ts'
import { successorOf } from '../../../storage/engine/key-order.ts'
import type { Routes } from '../../router.ts'
import { checkPut } from '../grpc/authorize.ts'
import { leaseOfHex, readConsistencyOf, sessionOf } from '../grpc/call-options.ts'
import type { TransactionRequest } from './http-transactions.ts'
import { kvJsonResponse, RequestError } from './responses.ts'

export const KEYS_PATH = '/kv/v1/keys'

/** Maximum number of keys in a list, unless the client asks for another one. */
const LIMIT = 1_000
/** Longest time that a client can wait for a change. Then it asks again. */
const WAIT_MS = 60_000

export interface KeyRequest extends TransactionRequest {
  readonly clock: Clock
  readonly audit: AuditLog
  /** The transaction to which the request belongs. */
  readonly transaction: InteractiveTransaction | undefined
}

type KeyHandler = (key: Buffer, call: KeyRequest) => Promise<HttpResponse>

/** `:key` is the whole rest of the path. */
export const KEY_ROUTES: Routes<(call: KeyRequest) => Promise<HttpResponse>> = {
  'GET /kv/v1/keys': list,
  'GET /kv/v1/keys/:key': withKey(read),
  'PUT /kv/v1/keys/:key': withKey(put),
  'DELETE /kv/v1/keys/:key': withKey(remove),
}

function withKey(handle: KeyHandler) {
  return (call: KeyRequest) => handle(keyOf(pathOf(call.request.url).slice(KEYS_PATH.length)), call)
}

function read(key: Buffer, call: KeyRequest): Promise<HttpResponse> {
  call.rights.requireRead(key)
  return call.query.has('wait') ? wait(key, call) : get(key, call)
}

/** Returns the bytes of a key in a path. Bytes that are not text are possible, too, such as `%FF`. */
function keyOf(path: string): Buffer {
  const text = path.slice(1).replace(/%([\dA-Fa-f]{2})/g, (_, hex) => String.fromCharCode(Number(`0x${hex}`)))
  return Buffer.from(text, 'latin1')
}

async function get(key: Buffer, call: KeyRequest): Promise<HttpResponse> {
  const { request, transaction } = call
  const found = transaction ? await transaction.get(key) : (await readPage({ key }, call)).items[0]
  if (!found) return kvJsonResponse(404, { message: 'there is no such key' })
  const isKnown = found.revision !== undefined && request.header('if-none-match') === etagOf(found)
  return isKnown ? { status: 304, headers: headersOf(found) } : show(found)
}

/** A client chooses the freshness with `?serializable=true`, as in etcd, or with headers. */
function readPage(range: Partial<RangeRequest>, { request, query, store }: KeyRequest) {
  const revision = numberOf(query, 'revision') ?? 0
  const freshness = readConsistencyOf(request.header, query.get('serializable') === 'true')
  return readItems(store, { ...range, revision }, freshness)
}

function show(item: KvItem): HttpResponse {
  const headers = { 'content-type': 'application/octet-stream', ...headersOf(item) }
  return { status: 200, headers, body: item.value }
}

function headersOf(item: KvItem): Record<string, string> {
  const etag = etagOf(item)
  return etag === undefined ? {} : { etag }
}

const etagOf = ({ revision }: Pick<KvItem, 'revision'>) =>
  revision === undefined ? undefined : `"${revision}"`

/** Answers with the first change of a key after the revision in `?wait=`. */
async function wait(
  key: Buffer,
  { request, query, store, clock, authorizer, transaction }: KeyRequest,
): Promise<HttpResponse> {
  if (transaction) throw new RequestError('a transaction does not see changes made by others: omit wait')
  const isAfter = query.get('wait') !== ''
  const revision = isAfter ? numberOf(query, 'wait')! : 0
  const ending = new AbortController()
  const timer = clock.after(WAIT_MS, () => ending.abort(), 'kv-wait')
  const signal = AbortSignal.any([request.signal, ending.signal])
  try {
    const watch = {
      owner: await authorizer.ownerOf(request.header),
      span: spanOf(key),
      startRevision: isAfter ? revision + 1 : 0,
      isWanted: () => true,
    }
    await store.whenWatchable(watch.startRevision)
    for await (const { events } of store.watches.watch(watch, signal)) {
      // The client may have lost the right while it has waited.
      if (!authorizer.isOpenTo(request.header)) (await authorizer.rightsOf(request.header)).requireRead(key)
      const { kv } = events[0]!
      const item = { key, value: kv.value, revision: kv.modRevision }
      return kv.version > 0
        ? show(item)
        : kvJsonResponse(404, { message: 'the key was deleted' }, headersOf(item))
    }
    return { status: 304 }
  } finally {
    timer.cancel()
    ending.abort()
  }
}

async function list(call: KeyRequest): Promise<HttpResponse> {
  const { query, rights, transaction } = call
  const prefix = Buffer.from(query.get('prefix') ?? '')
  const after = query.get('after')
  const first = prefix.length === 0 ? Buffer.of(0) : prefix
  const key = after === null ? first : successorOf(Buffer.from(after))
  const range = { key: key.compare(first) < 0 ? first : key, rangeEnd: endOfPrefix(prefix) }
  rights.requireRead(range.key, range.rangeEnd)
  const limit = numberOf(query, 'limit') || LIMIT
  const { items, more, revision } = transaction
    ? await transaction.list(range, limit)
    : await readPage({ ...range, limit }, call)
  return kvJsonResponse(200, { revision, more, keys: items.map(describe) })
}

/** Returns a key for JSON. Bytes that are not text are base64, under another name. */
function describe({ key, value, revision }: KvItem) {
  return { ...textOrBytes('key', key), ...textOrBytes('value', value), revision }
}

function textOrBytes(name: string, bytes: Buffer): Record<string, string> {
  const text = bytes.toString()
  return Buffer.from(text).equals(bytes) ? { [name]: text } : { [`${name}_base64`]: bytes.toString('base64') }
}

async function put(key: Buffer, one: KeyRequest): Promise<HttpResponse> {
  const { request, query, store, rights, transaction } = one
  const value = request.body
  const lease = leaseOf(query)
  await checkPut(rights, { key, lease, prevKv: false }, store)
  if (transaction) {
    refuseConditions(request)
    transaction.write(key, { value, lease })
    return { status: 204 }
  }
  const change = putOp({ key, value, lease, prevKv: true })
  const { refusal, revision, response } = await changeIf(key, change, one)
  return refusal ?? { status: response?.put?.prevKv ? 204 : 201, headers: { etag: `"${revision}"` } }
}

async function remove(key: Buffer, one: KeyRequest): Promise<HttpResponse> {
  const { request, rights, audit, transaction } = one
  const report = (detail?: string): HttpResponse => {
    audit.record(
      { user: rights.user, host: request.clientHost },
      { action: 'DeleteKey', target: `${key}`, detail },
    )
    return { status: 204 }
  }
  rights.requireWrite(key)
  if (transaction) {
    refuseConditions(request)
    transaction.write(key, undefined)
    return report('if its transaction commits')
  }
  const { refusal, response } = await changeIf(key, deleteOp({ key }), one)
  if (refusal) return refusal
  return response?.deleteRange?.deleted ? report() : kvJsonResponse(404, { message: 'there is no such key' })
}

/** Carries out a change if the key is as the client expects. Both are one command. */
async function changeIf(key: Buffer, change: RequestOp, { request, store, authorizer, rights }: KeyRequest) {
  const compare = conditionsOf(key, request)
  // The answer to a condition says something about the key.
  if (compare.length > 0) rights.requireRead(key)
  const { succeeded, responses, header } = await store.transact(
    { compare, success: [change], failure: [rangeOp({ key, keysOnly: true })] },
    await sessionOf(request.header, authorizer),
    { caller: rpcCallerOf(request), owner: rights.keyOwner },
  )
  const response = responses?.[0]
  const revision = header?.revision
  if (succeeded) return { response, revision }
  const now = response?.range?.kvs?.[0]?.modRevision
  const headers = now === undefined ? undefined : { etag: `"${now}"` }
  const message = request.header('if-none-match')
    ? 'the key already exists'
    : 'the key has a different revision'
  return { refusal: kvJsonResponse(412, { message }, headers) }
}

function conditionsOf(key: Buffer, { header }: HttpRequest<Buffer>): Compare[] {
  const conditions: Compare[] = []
  const [match, noneMatch] = [header('if-match'), header('if-none-match')]
  if (match === '*') conditions.push(compareRevision(key, 'GREATER', 0))
  else if (match !== undefined) conditions.push(compareRevision(key, 'EQUAL', revisionOf(match)))
  if (noneMatch === '*') conditions.push(compareRevision(key, 'EQUAL', 0))
  else if (noneMatch !== undefined) conditions.push(compareRevision(key, 'NOT_EQUAL', revisionOf(noneMatch)))
  return conditions
}

function refuseConditions({ header }: HttpRequest<Buffer>): void {
  if (header('if-match') !== undefined || header('if-none-match') !== undefined)
    throw new RequestError(
      'a transaction checks its own reads for conflicts: omit If-Match and If-None-Match',
    )
}

function revisionOf(etag: string): number {
  const digits = /^(?:"(\d{1,19})"|(\d{1,19}))$/.exec(etag)
  if (!digits) throw new RequestError(`${etag.slice(0, 100)} is not a revision: send the ETag of a response`)
  return Number(digits[1] ?? digits[2])
}

function numberOf(query: URLSearchParams, name: string): number | undefined {
  const text = query.get(name)
  if (text === null) return undefined
  if (!/^\d{1,19}$/.test(text)) throw new RequestError(`${name}=${text.slice(0, 100)} is not a number`)
  return Number(text)
}

/** Returns the id of a lease: a decimal number, as in JSON, or hexadecimal digits after `0x`. */
function leaseOf(query: URLSearchParams): bigint {
  const text = query.get('lease') ?? '0'
  const decimal = /^-?\d{1,19}$/.test(text) ? BigInt(text) : undefined
  const id = text.startsWith('0x') ? leaseOfHex(text.slice(2)) : decimal
  if (id !== undefined && BigInt.asIntN(64, id) === id) return id
  const remedy = 'prefix an id printed by etcdctl with 0x'
  throw new RequestError(`lease=${text.slice(0, 100)} is not a lease id: ${remedy}`)
}
