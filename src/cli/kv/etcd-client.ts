/**
 * Calls the procedures of etcd's API, with messages instead of bytes. A client with a user gets a token from
 * the server, which it sends along with each call. If the server no longer knows the token, the client gets
 * another one.
 */
import { type CallHeaders, RpcClient, RpcError } from '../../base/node/rpc-client.ts'
import type { TlsClient } from '../../base/tls.ts'
import { RestoredAccess, SavedAccess } from '../../kv/access/saved-access.ts'
import { RestoreCommand } from '../../kv/machine/restore.ts'
import {
  DeleteRangeRequest,
  DeleteRangeResponse,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  ResponseHeader,
  TxnRequest,
  TxnResponse,
} from '../../kv/messages.ts'
import {
  bytes,
  type DecodedMessage,
  decodeStored,
  type EncodableMessage,
  encodeMessage,
  int64,
  message,
  type ProtobufFields,
  string,
} from '../../protocol/protobuf/protobuf-message.ts'
import { AlarmRequest, AlarmResponse } from '../../services/etcd/grpc/alarm-method.ts'
import { MemberListRequest, MemberListResponse } from '../../services/etcd/grpc/cluster-service.ts'
import { CompactionRequest, CompactionResponse } from '../../services/etcd/grpc/kv-service.ts'
import {
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseKeepAliveResponse,
  LeaseLeasesResponse,
  LeaseRequest,
  LeaseRevokeResponse,
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
} from '../../services/etcd/grpc/lease-service.ts'
import { RestoreResponse } from '../../services/etcd/grpc/loggerhead-services.ts'
import {
  DefragmentResponse,
  MoveLeaderRequest,
  MoveLeaderResponse,
  StatusResponse,
} from '../../services/etcd/grpc/maintenance-service.ts'
import { WatchRequest, WatchResponse } from '../../services/etcd/grpc/watch-messages.ts'

export interface EtcdProcedure<Request extends ProtobufFields, Response extends ProtobufFields> {
  readonly path: string
  readonly request: Request
  readonly response: Response
}

export function procedure<Request extends ProtobufFields, Response extends ProtobufFields>(
  name: string,
  request: Request,
  response: Response,
): EtcdProcedure<Request, Response> {
  return { path: `/etcdserverpb.${name}`, request, response }
}

/** The version of etcd's API that the client knows. */
export const API_VERSION = '3.7'

export const HashResponse = {
  header: message(1, ResponseHeader),
  hash: int64(2),
  compactRevision: int64(3),
  hashRevision: int64(4),
}
const SnapshotResponse = { remainingBytes: int64(2), blob: bytes(3), version: string(4) }

export const procedures = {
  authenticate: procedure(
    'Auth/Authenticate',
    { name: string(1), password: string(2) },
    { token: string(2) },
  ),
  range: procedure('KV/Range', RangeRequest, RangeResponse),
  put: procedure('KV/Put', PutRequest, PutResponse),
  deleteRange: procedure('KV/DeleteRange', DeleteRangeRequest, DeleteRangeResponse),
  transact: procedure('KV/Txn', TxnRequest, TxnResponse),
  compact: procedure('KV/Compact', CompactionRequest, CompactionResponse),
  watch: procedure('Watch/Watch', WatchRequest, WatchResponse),
  grantLease: procedure('Lease/LeaseGrant', LeaseGrantRequest, LeaseGrantResponse),
  revokeLease: procedure('Lease/LeaseRevoke', LeaseRequest, LeaseRevokeResponse),
  keepLeaseAlive: procedure('Lease/LeaseKeepAlive', LeaseRequest, LeaseKeepAliveResponse),
  askForLease: procedure('Lease/LeaseTimeToLive', LeaseTimeToLiveRequest, LeaseTimeToLiveResponse),
  listLeases: procedure('Lease/LeaseLeases', {}, LeaseLeasesResponse),
  listMembers: procedure('Cluster/MemberList', MemberListRequest, MemberListResponse),
  status: procedure('Maintenance/Status', {}, StatusResponse),
  hash: procedure('Maintenance/HashKV', { revision: int64(1) }, HashResponse),
  alarm: procedure('Maintenance/Alarm', AlarmRequest, AlarmResponse),
  defragment: procedure('Maintenance/Defragment', {}, DefragmentResponse),
  moveLeader: procedure('Maintenance/MoveLeader', MoveLeaderRequest, MoveLeaderResponse),
  snapshot: procedure('Maintenance/Snapshot', {}, SnapshotResponse),
  restore: { path: '/loggerhead.Snapshots/Restore', request: RestoreCommand, response: RestoreResponse },
  restoreAccess: {
    path: '/loggerhead.Snapshots/RestoreAccess',
    request: SavedAccess,
    response: RestoredAccess,
  },
}

/** A call with several requests, or several responses. */
export interface EtcdStream<Request extends ProtobufFields, Response extends ProtobufFields> {
  readonly responses: AsyncIterable<DecodedMessage<Response>>
  send(request: EncodableMessage<Request>): void
  /** Tells the server that no more requests follow. */
  end(): void
  cancel(): void
}

export interface EtcdCallOptions {
  /** With infinity, the call waits for any time. */
  readonly timeoutMs?: number
  readonly headers?: CallHeaders
}

export interface EtcdClientOptions {
  readonly dialTimeoutMs: number
  /** Time for each call that has no time of its own. */
  readonly callTimeoutMs: number
  readonly tls?: TlsClient | undefined
  readonly login?: EtcdLogin | undefined
}

/** A user, or a token that somebody else has issued. */
export type EtcdLogin = { readonly name: string; readonly password: string } | { readonly token: string }

export class EtcdClient {
  readonly #rpc: RpcClient
  readonly #options: EtcdClientOptions
  /** The token of the user, with its name for the server. */
  #token: CallHeaders = {}

  private constructor(rpc: RpcClient, options: EtcdClientOptions) {
    this.#rpc = rpc
    this.#options = options
  }

  /** Connects to the endpoint that answers first, and logs in. An endpoint may be a URL. */
  static async connect(endpoints: readonly string[], options: EtcdClientOptions): Promise<EtcdClient> {
    const client = new EtcdClient(
      await RpcClient.connect(endpoints, options.dialTimeoutMs, options.tls),
      options,
    )
    try {
      await client.#logIn()
      return client
    } catch (error) {
      client.close()
      throw error
    }
  }

  async call<Request extends ProtobufFields, Response extends ProtobufFields>(
    { path, request: requestFields, response: responseFields }: EtcdProcedure<Request, Response>,
    request: EncodableMessage<Request>,
    { timeoutMs = this.#options.callTimeoutMs, headers }: EtcdCallOptions = {},
  ): Promise<DecodedMessage<Response>> {
    const bytes = encodeMessage(requestFields, request)
    const limitMs = Number.isFinite(timeoutMs) ? timeoutMs : undefined
    const send = () => this.#rpc.call(path, bytes, limitMs, { ...headers, ...this.#token })
    const response = await send().catch(async (error: unknown) => {
      if (!isMessage(error, TOKEN_UNKNOWN) || !(await this.#logIn())) throw error
      return send()
    })
    return decodeStored(responseFields, response)
  }

  /** Sends this token from now on. */
  useToken(token: string): void {
    this.#token = { token }
  }

  /** Gets a token if there is a user. Returns whether there is a new token. */
  async #logIn(): Promise<boolean> {
    const { login } = this.#options
    this.#token = {}
    if (!login) return false
    if ('token' in login) {
      this.#token = { token: login.token }
      return false
    }
    const { path, request, response } = procedures.authenticate
    try {
      const answer = await this.#rpc.call(path, encodeMessage(request, login), this.#options.callTimeoutMs)
      this.#token = { token: decodeStored(response, answer).token }
      return true
    } catch (error) {
      if (isMessage(error, NO_LOGINS)) return false
      throw error
    }
  }

  converse<Request extends ProtobufFields, Response extends ProtobufFields>(
    { path, request: requestFields, response: responseFields }: EtcdProcedure<Request, Response>,
    headers = {},
  ): EtcdStream<Request, Response> {
    const { responses, send, end, cancel } = this.#rpc.converse(path, { ...this.#token, ...headers })
    return {
      responses: decodeAll(responseFields, responses),
      send: request => send(encodeMessage(requestFields, request)),
      end,
      cancel,
    }
  }

  close(): void {
    this.#rpc.close()
  }
}

const TOKEN_UNKNOWN = 'etcdserver: invalid auth token'
/** The answer to a login if everybody may do everything. */
const NO_LOGINS = 'etcdserver: authentication is not enabled'

function isMessage(error: unknown, message: string): boolean {
  return error instanceof RpcError && error.message === message
}

async function* decodeAll<Fields extends ProtobufFields>(fields: Fields, messages: AsyncIterable<Buffer>) {
  for await (const message of messages) yield decodeStored(fields, message)
}
