/**
 * Decides who may call each procedure of the store, as etcd does. A procedure without a rule cannot be
 * served.
 *
 * While nobody needs to log in, a call costs one check more than without this file.
 */
import type { RpcHeaders } from '../../../base/rpc.ts'
import { AccessPermit } from '../../../kv/access/access-permit.ts'
import type { ClientRights, KvAuthorizer } from '../../../kv/access/kv-authorizer.ts'
import {
  type DeleteRangeRequest,
  type PutRequest,
  type RangeRequest,
  TxnRequest,
} from '../../../kv/messages.ts'
import { checkTxn } from '../../../kv/mvcc/check.ts'
import type { KvStore } from '../../../kv/server/kv-store.ts'
import { waiterRangeOf } from '../../../kv/server/lock-waiters.ts'
import {
  type DecodedMessage,
  decodeMessage,
  type ProtobufFields,
} from '../../../protocol/protobuf/protobuf-message.ts'
import { StreamedMessage } from '../../../protocol/protobuf/streamed-message.ts'
import { CheckPipeline } from './check-pipeline.ts'
import type { KvServingNode } from './kv-serving-node.ts'
import type { LeaseRequest, LeaseTimeToLiveRequest } from './lease-service.ts'
import { type EtcdMethod, type EtcdServices, type MessageStream, mapMethods } from './method.ts'

/** Throws the error for a client that has no right to make a request. */
type Rule = (rights: ClientRights, request: never, store: KvStore) => void | Promise<void>

/** No login is checked here, so that a client with an old one can get a new one. */
const everyone: Rule = () => {}
/** The client need not log in, but a login that it has must be valid. */
const withLogin: Rule = () => {}
const users: Rule = rights => rights.requireLogin()
const root: Rule = rights => rights.requireRoot()
const range: Rule = (rights, { key, rangeEnd }: RangeRequest) => rights.requireRead(key, rangeEnd)

export async function checkPut(
  rights: ClientRights,
  { key, lease, prevKv }: Pick<PutRequest, 'key' | 'lease' | 'prevKv'>,
  store: KvStore,
): Promise<void> {
  rights.requireWrite(key)
  // A client that ends a lease deletes its keys. So the client must have the right to write all of them.
  await requireLease(rights, lease, store)
  if (prevKv) rights.requireRead(key)
}

function deleteRange(rights: ClientRights, { key, rangeEnd, prevKv }: DeleteRangeRequest): void {
  rights.requireWrite(key, rangeEnd)
  if (prevKv) rights.requireRead(key, rangeEnd)
}

/** Checks all operations of a transaction, whether they are carried out or not. */
export async function checkTransaction(rights: ClientRights, txn: TxnRequest, store: KvStore): Promise<void> {
  rights.requireLogin()
  if (rights.isRoot) return
  // The limits come first, as in etcd, and each lease counts once. Both bound the work of this check.
  checkTxn(txn, store.limits)
  const leases = new Set<bigint>()
  checkOperations(rights, txn, leases)
  for (const lease of leases) await requireLease(rights, lease, store)
}

/** Checks the keys of a transaction, and adds the leases of its puts to `leases`. */
function checkOperations(rights: ClientRights, txn: TxnRequest, leases: Set<bigint>): void {
  for (const { key, rangeEnd } of txn.compare) rights.requireRead(key, rangeEnd)
  for (const { range, put, deleteRange: deletion, txn: nested } of [...txn.success, ...txn.failure]) {
    if (range) rights.requireRead(range.key, range.rangeEnd)
    if (put) {
      rights.requireWrite(put.key)
      if (put.prevKv) rights.requireRead(put.key)
      leases.add(put.lease)
    }
    if (deletion) deleteRange(rights, deletion)
    if (nested) checkOperations(rights, decodeMessage(TxnRequest, nested), leases)
  }
}

/** Throws unless the client may write all keys of a lease. */
async function requireLease(rights: ClientRights, lease: bigint, store: KvStore): Promise<void> {
  await checkLeased(rights, lease, store, key => rights.requireWrite(key))
}

/** Checks each key of a lease, unless the client may do everything with them anyway. */
async function checkLeased(
  { isRoot }: ClientRights,
  lease: bigint,
  store: KvStore,
  check: (key: Buffer) => void,
): Promise<void> {
  if (isRoot || lease === 0n) return
  await store.region.whenReadable({ level: 'index' })
  for await (const keys of store.keysOf(lease)) keys.forEach(check)
}

const lease: Rule = async (rights, { id }: DecodedMessage<typeof LeaseRequest>, store) => {
  rights.requireLogin()
  await requireLease(rights, id, store)
}

/** A renewal must not wait until this broker has applied the log, or the lease could end meanwhile. */
const renewal: Rule = async (rights, { id }: DecodedMessage<typeof LeaseRequest>, store) => {
  rights.requireLogin()
  if (rights.isRoot || id === 0n) return
  await store.region.whenReadable({ level: 'local' })
  for await (const keys of store.region.leases.watermark.track(store.keysOf(id)))
    for (const key of keys) rights.requireWrite(key)
}

const timeToLive: Rule = async (
  rights,
  { id, keys }: DecodedMessage<typeof LeaseTimeToLiveRequest>,
  store,
) => {
  rights.requireLogin()
  if (keys) await checkLeased(rights, id, store, key => rights.requireRead(key))
}

/** Checks who takes a place among those that wait for a lock, or for the lead. */
const place: Rule = async (
  rights,
  { name, lease }: { readonly name: Buffer; readonly lease: bigint },
  store,
) => {
  const { key, rangeEnd } = waiterRangeOf(name)
  rights.requireRead(key, rangeEnd)
  rights.requireWrite(key, rangeEnd)
  await requireLease(rights, lease, store)
}
const places: Rule = (rights, { name }: { readonly name: Buffer }) => {
  const { key, rangeEnd } = waiterRangeOf(name)
  rights.requireRead(key, rangeEnd)
}
interface OwnPlace {
  readonly leader?: { readonly key: Buffer; readonly lease: bigint }
}
const resign: Rule = (rights, { leader }: OwnPlace) => {
  rights.requireLogin()
  if (leader) rights.requireWrite(leader.key)
}
/** A client that proclaims a value puts its key again, and chooses the lease of the key. */
const proclaim: Rule = async (rights, { leader }: OwnPlace, store) => {
  rights.requireLogin()
  if (leader) await checkPut(rights, { ...leader, prevKv: false }, store)
}

const rules: Readonly<Record<string, Readonly<Record<string, Rule>>>> = {
  'etcdserverpb.KV': {
    Range: range,
    RangeStream: range,
    Put: checkPut,
    DeleteRange: deleteRange,
    Txn: checkTransaction,
    Compact: root,
  },
  'etcdserverpb.Lease': {
    LeaseGrant: users,
    LeaseRevoke: lease,
    LeaseKeepAlive: renewal,
    LeaseTimeToLive: timeToLive,
    // The id of a lease is also that of a session, with which one can see the answers to its writes.
    LeaseLeases: root,
  },
  'etcdserverpb.Cluster': {
    MemberList: users,
    MemberAdd: root,
    MemberRemove: root,
    MemberUpdate: root,
    MemberPromote: root,
  },
  'etcdserverpb.Maintenance': {
    Status: users,
    Alarm: (rights, { action }: { readonly action: number }) =>
      action === 0 ? rights.requireLogin() : rights.requireRoot(),
    Hash: root,
    HashKV: root,
    MoveLeader: root,
    Downgrade: root,
    Defragment: root,
    Snapshot: root,
  },
  // `watch-service` checks each watch of a stream.
  'etcdserverpb.Watch': { Watch: everyone },
  'etcdserverpb.Auth': {
    AuthStatus: withLogin,
    AuthEnable: root,
    AuthDisable: root,
    Authenticate: everyone,
    UserAdd: root,
    UserGet: (rights, { name }: { readonly name: string }) => {
      if (rights.user === undefined || name !== rights.user) rights.requireRoot()
    },
    UserList: root,
    UserDelete: root,
    UserChangePassword: root,
    UserGrantRole: root,
    UserRevokeRole: root,
    RoleAdd: root,
    RoleGet: (rights, { role }: { readonly role: string }) => {
      if (!rights.roles.includes(role)) rights.requireRoot()
    },
    RoleList: root,
    RoleDelete: root,
    RoleGrantPermission: root,
    RoleRevokePermission: root,
  },
  'v3lockpb.Lock': {
    Lock: place,
    Unlock: (rights, { key }: { readonly key: Buffer }) => rights.requireWrite(key),
  },
  'v3electionpb.Election': {
    Campaign: place,
    Proclaim: proclaim,
    Leader: places,
    Observe: places,
    Resign: resign,
  },
  'loggerhead.Snapshots': { Restore: root, RestoreAccess: root },
  'loggerhead.Regions': { List: root, Split: root, Merge: root, Move: root },
  'grpc.reflection.v1.ServerReflection': { ServerReflectionInfo: users },
  'grpc.reflection.v1alpha.ServerReflection': { ServerReflectionInfo: users },
  'grpc.health.v1.Health': { Check: everyone, Watch: everyone },
}

/** The procedures that give back what a client has waited for. Their requests have the same fields. */
const returns: Readonly<Record<string, string>> = { Lock: 'Unlock', Campaign: 'Resign' }

/** Returns procedures that do the same, but only for clients that have the right to it. */
export function authorizeServices(
  services: EtcdServices,
  authorizer: KvAuthorizer,
  node: KvServingNode,
): EtcdServices {
  return mapMethods(services, (method, service, name) => {
    const concernsUsers = service === 'etcdserverpb.Auth' || name === 'RestoreAccess'
    const isOpen = (headers: RpcHeaders) =>
      concernsUsers ? authorizer.areUsersOpenTo(headers) : authorizer.isOpenTo(headers)
    const rule = rules[service]?.[name]
    if (!rule) throw new Error(`${service}.${name} has no rule that says who may call it`)
    if (rule === everyone) return method
    const checkFor: CheckFor = (request, headers) => {
      const require = (rights: ClientRights) => rule(rights, request as never, node.store)
      const permit = new AccessPermit({ authorizer, headers, isOpen, require })
      return () => permit.check()
    }
    if ('unary' in method) return guardUnary(method, isOpen, checkFor, rule === range)
    if ('wait' in method) return guardWait(method, checkFor, services[service]![returns[name] ?? ''])
    return guardStream(method, checkFor, rule === renewal ? ({ id }) => id : undefined)
  })
}

/** Returns the check that is due before each answer to a request, and before the request is served. */
type CheckFor = (request: unknown, headers: RpcHeaders) => AccessPermit['check']

/** Guards a call that soon ends. For what it has read, the client needs the right at the end as well. */
function guardUnary(
  method: Extract<EtcdMethod, { unary: unknown }>,
  isOpen: (headers: RpcHeaders) => boolean,
  checkFor: CheckFor,
  isRead: boolean,
): EtcdMethod {
  const { unary } = method
  const serve: typeof unary = async (request, headers, caller) => {
    const check = checkFor(request, headers)
    await check()
    if (!isRead) return unary(request, headers, caller)
    const response = await unary(request, headers, caller)
    try {
      await check()
    } catch (error) {
      if (response instanceof StreamedMessage) response.release()
      throw error
    }
    return response
  }
  return {
    ...method,
    unary: (request, headers, caller) => (isOpen(headers) ? unary : serve)(request, headers, caller),
  }
}

/** Guards a call that waits. `giveBack` is for a client that has lost the right in the meantime. */
function guardWait(
  method: Extract<EtcdMethod, { wait: unknown }>,
  checkFor: CheckFor,
  giveBack: EtcdMethod | undefined,
): EtcdMethod {
  const wait: typeof method.wait = async (request, signal, headers) => {
    const check = checkFor(request, headers)
    await check()
    const response = await method.wait(request, signal, headers)
    try {
      await check()
    } catch (error) {
      // If this fails, the place ends with its lease.
      if (giveBack && 'unary' in giveBack) await giveBack.unary(response as never, headers).catch(() => {})
      throw error
    }
    return response
  }
  return { ...method, wait }
}

function guardStream(
  method: Extract<EtcdMethod, { stream: unknown }>,
  checkFor: CheckFor,
  subjectOf?: (request: DecodedMessage<ProtobufFields>) => unknown,
): EtcdMethod {
  const pipeline = new CheckPipeline(subjectOf)
  const stream = (one: MessageStream) => {
    let check: AccessPermit['check'] | undefined
    const permitted = pipeline.run(one.requests, async request => {
      const check = checkFor(request, one.headers)
      await check()
      return { request, check }
    })
    async function* allowed() {
      for await (const next of permitted) {
        check = next.check
        yield next.request
      }
    }
    const send: typeof one.send = response => {
      const checking = check?.()
      return checking ? checking.then(() => one.send(response)) : one.send(response)
    }
    return method.stream({ ...one, requests: allowed(), send })
  }
  return { ...method, stream }
}
