/**
 * Serves the procedures of etcd's API as JSON, like etcd's own gateway.
 *
 * The table of paths names procedures that the store may lack. They are answered as unimplemented.
 */

import { onAbort } from '../../../base/connection-fault.ts'
import type { HttpRequest, HttpResponse, WritePart } from '../../../base/http/http.ts'
import { JsonError, JsonParser } from '../../../base/json/json-parser.ts'
import { rpcCallerOf } from '../../../base/rpc.ts'
import { KvError, KvStatus } from '../../../kv/errors.ts'
import { protobufFromJson, protobufToJson } from '../../../protocol/protobuf/json-message.ts'
import type { ProtobufFields } from '../../../protocol/protobuf/protobuf-message.ts'
import {
  type StreamableMessage,
  StreamedMessage,
  streamJson,
} from '../../../protocol/protobuf/streamed-message.ts'
import type { EtcdMethod, EtcdServices, MessageStream } from '../grpc/method.ts'
import { httpStatusOf, kvFailureOf, kvJsonResponse } from './responses.ts'

type Streaming = Extract<EtcdMethod, { readonly stream: unknown }>

/** The path of each procedure, by service. */
const services: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  'etcdserverpb.KV': {
    'kv/range': 'Range',
    'kv/put': 'Put',
    'kv/deleterange': 'DeleteRange',
    'kv/txn': 'Txn',
    'kv/compaction': 'Compact',
  },
  'etcdserverpb.Watch': { watch: 'Watch' },
  'etcdserverpb.Lease': {
    'lease/grant': 'LeaseGrant',
    'lease/revoke': 'LeaseRevoke',
    'lease/keepalive': 'LeaseKeepAlive',
    'lease/timetolive': 'LeaseTimeToLive',
    'lease/leases': 'LeaseLeases',
    'kv/lease/revoke': 'LeaseRevoke',
    'kv/lease/timetolive': 'LeaseTimeToLive',
    'kv/lease/leases': 'LeaseLeases',
  },
  'etcdserverpb.Cluster': {
    'cluster/member/add': 'MemberAdd',
    'cluster/member/remove': 'MemberRemove',
    'cluster/member/update': 'MemberUpdate',
    'cluster/member/list': 'MemberList',
    'cluster/member/promote': 'MemberPromote',
  },
  'etcdserverpb.Maintenance': {
    'maintenance/alarm': 'Alarm',
    'maintenance/status': 'Status',
    'maintenance/defragment': 'Defragment',
    'maintenance/hash': 'Hash',
    'maintenance/hashkv': 'HashKV',
    'maintenance/snapshot': 'Snapshot',
    'maintenance/transfer-leadership': 'MoveLeader',
    'maintenance/downgrade': 'Downgrade',
  },
  'etcdserverpb.Auth': {
    'auth/enable': 'AuthEnable',
    'auth/disable': 'AuthDisable',
    'auth/status': 'AuthStatus',
    'auth/authenticate': 'Authenticate',
    'auth/user/add': 'UserAdd',
    'auth/user/get': 'UserGet',
    'auth/user/list': 'UserList',
    'auth/user/delete': 'UserDelete',
    'auth/user/changepw': 'UserChangePassword',
    'auth/user/grant': 'UserGrantRole',
    'auth/user/revoke': 'UserRevokeRole',
    'auth/role/add': 'RoleAdd',
    'auth/role/get': 'RoleGet',
    'auth/role/list': 'RoleList',
    'auth/role/delete': 'RoleDelete',
    'auth/role/grant': 'RoleGrantPermission',
    'auth/role/revoke': 'RoleRevokePermission',
  },
  'v3lockpb.Lock': { 'lock/lock': 'Lock', 'lock/unlock': 'Unlock' },
  'v3electionpb.Election': {
    'election/campaign': 'Campaign',
    'election/proclaim': 'Proclaim',
    'election/leader': 'Leader',
    'election/observe': 'Observe',
    'election/resign': 'Resign',
  },
}
/** The procedures with many answers. */
const streams: ReadonlySet<string> = new Set(['Watch', 'LeaseKeepAlive', 'Snapshot', 'Observe'])
/** Maximum size of their bodies, which may stay in memory for days. The server does not count them. */
const STREAM_BODY_BYTES_MAX = 128 << 10

const JSON_TYPE = { 'content-type': 'application/json' }

export const GATEWAY_ROUTES: ReadonlyMap<string, { readonly service: string; readonly name: string }> =
  new Map(
    Object.entries(services).flatMap(([service, paths]) =>
      Object.entries(paths).map(([path, name]) => [`/v3/${path}`, { service, name }] as const),
    ),
  )

/** Returns the procedures by service. Opens the store if necessary. */
export type OpenServices = () => Promise<EtcdServices>

/** Answers a request whose path begins with `/v3/`. */
export async function serveGateway(
  path: string,
  request: HttpRequest<Buffer>,
  open: OpenServices,
): Promise<HttpResponse> {
  const route = GATEWAY_ROUTES.get(path)
  if (!route) return kvJsonResponse(404, { code: KvStatus.NOT_FOUND, message: 'Not Found' })
  if (request.method !== 'POST')
    return kvJsonResponse(501, { code: KvStatus.UNIMPLEMENTED, message: 'Method Not Allowed' })
  try {
    if (streams.has(route.name) && request.body.length > STREAM_BODY_BYTES_MAX)
      throw new KvError('REQUEST_TOO_LARGE')
    const text = textOf(request.body)
    const method = (await open())[route.service]?.[route.name]
    if (!method) {
      const message = `unknown method ${route.name} for service ${route.service}`
      return kvJsonResponse(501, { code: KvStatus.UNIMPLEMENTED, message })
    }
    if ('stream' in method) return await answerStream(method, text, request)
    const response = await callWith(text, method, request)
    return answerWith(method.response, response, request.signal)
  } catch (error) {
    const failure = kvFailureOf(error)
    return kvJsonResponse(httpStatusOf(failure.code), failure)
  }
}

/**
 * Begins a call. A function that awaits or yields keeps its variables, and parsed JSON can take sixty times
 * the memory of its text. So this one does neither, and nor does `nextMessage`.
 */
function callWith(text: string, method: Exclude<EtcdMethod, Streaming>, request: HttpRequest<Buffer>) {
  const message = nextMessage(parserOf(text), method.request) ?? protobufFromJson(method.request, new Map())
  return 'wait' in method
    ? method.wait(message, request.signal, request.header)
    : method.unary(message, request.header, rpcCallerOf(request))
}

/** No message has twenty fields, and one huge object is the slowest input for the parser. */
function parserOf(text: string): JsonParser {
  return new JsonParser(text, { membersMax: 1_000 })
}

function nextMessage(parser: JsonParser, fields: ProtobufFields) {
  const value = parser.next()
  return value === undefined ? undefined : protobufFromJson(fields, value)
}

function answerWith(
  fields: ProtobufFields,
  response: StreamableMessage<ProtobufFields>,
  gone: AbortSignal,
): HttpResponse {
  if (!(response instanceof StreamedMessage)) return kvJsonResponse(200, protobufToJson(fields, response))
  // A piece of the body may take long, and nobody needs it if the client has gone.
  if (gone.aborted) response.release()
  onAbort(gone, () => response.release())
  const body = (write: WritePart) => writeStreamed(fields, response, write)
  // The store may close or drop the snapshot amid the body. As with gRPC, only the client hears of that.
  return { status: 200, headers: JSON_TYPE, body, onError() {} }
}

async function writeStreamed(
  fields: ProtobufFields,
  response: StreamedMessage,
  write: WritePart,
): Promise<void> {
  try {
    await write(streamJson(fields, response))
  } finally {
    response.release()
  }
}

function textOf(body: Buffer): string {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(body)
  } catch {
    throw new JsonError('invalid UTF-8 in string')
  }
}

function* messagesOf({ request }: Streaming, text: string): Iterable<ReturnType<typeof protobufFromJson>> {
  const parser = parserOf(text)
  for (let message = nextMessage(parser, request); message; message = nextMessage(parser, request))
    yield message
}

/** A body can have thousands of messages, and nothing else limits the work for a client that has gone. */
async function* untilGone<T>(messages: Iterable<T>, gone: AbortSignal): AsyncIterable<T> {
  for (const message of messages) {
    yield message
    if (gone.aborted) return
  }
}

/**
 * Carries out a procedure with a stream. The body of the request has all messages of the client, and each
 * answer is a line. The status depends on whether an error comes before the first.
 */
async function answerStream(
  method: Streaming,
  text: string,
  { header, signal, prioritize = () => {} }: HttpRequest<Buffer>,
): Promise<HttpResponse> {
  // An invalid message refuses the whole request. Decoded messages take too much memory to keep them.
  for (const _ of messagesOf(method, text));
  const writer = Promise.withResolvers<WritePart>()
  const started = Promise.withResolvers<void>()
  const send: MessageStream['send'] = async response => {
    started.resolve()
    const write = await writer.promise
    if (signal.aborted) return response instanceof StreamedMessage ? response.release() : undefined
    if (!(response instanceof StreamedMessage))
      return write(`${JSON.stringify({ result: protobufToJson(method.response, response) })}\n`)
    await write('{"result":')
    await writeStreamed(method.response, response, write)
    await write('}\n')
  }
  const requests = untilGone(messagesOf(method, text), signal)
  const served = method.stream({ headers: header, requests, send, signal, prioritize })
  try {
    await Promise.race([started.promise, served])
  } catch (error) {
    const failure = kvFailureOf(error)
    return kvJsonResponse(httpStatusOf(failure.code), { error: failure })
  }
  return {
    status: 200,
    headers: JSON_TYPE,
    body: async write => {
      writer.resolve(write)
      await served.catch(error => write(`${JSON.stringify({ error: kvFailureOf(error) })}\n`))
    },
  }
}
