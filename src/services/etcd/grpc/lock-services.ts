/**
 * etcd's services `Lock` and `Election`. One client at a time has the lock with a name. An election is the
 * same, but others can see who leads.
 */
import type { Random } from '../../../base/random.ts'
import type { RpcHeaders } from '../../../base/rpc.ts'
import type { KvAuthorizer } from '../../../kv/access/kv-authorizer.ts'
import { KvError, KvStatus } from '../../../kv/errors.ts'
import { KeyValue, ResponseHeader } from '../../../kv/messages.ts'
import { grantLease } from '../../../kv/server/grant-lease.ts'
import { KvLocks } from '../../../kv/server/locks.ts'
import {
  bytes,
  type DecodedMessage,
  id64,
  int64,
  message,
} from '../../../protocol/protobuf/protobuf-message.ts'
import { NO_VALUE } from '../../../storage/engine.ts'
import { headerOf, type KvServingNode } from './kv-serving-node.ts'
import { blockingUnary, type EtcdServices, serverStreaming, unary } from './method.ts'

const header = message(1, ResponseHeader)

const LockRequest = { name: bytes(1), lease: id64(2) }
/** The client unlocks with the key. As long as the key exists, the client has the lock. */
const LockResponse = { header, key: bytes(2) }
const UnlockRequest = { key: bytes(1) }

/** The place of a leader in the election, by which it proves that it leads. */
const LeaderKey = { name: bytes(1), key: bytes(2), rev: int64(3), lease: id64(4) }
const CampaignRequest = { name: bytes(1), lease: id64(2), value: bytes(3) }
const CampaignResponse = { header, leader: message(2, LeaderKey) }
const LeaderRequest = { name: bytes(1) }
const LeaderResponse = { header, kv: message(2, KeyValue) }
const ProclaimRequest = { leader: message(1, LeaderKey), value: bytes(2) }
const ResignRequest = { leader: message(1, LeaderKey) }

/** Time to live of a lease that the client leaves to the server, in seconds. */
const TTL = 60

export function lockServices(node: KvServingNode, random: Random, authorizer: KvAuthorizer): EtcdServices {
  const { store } = node
  const locks = new KvLocks(store)
  /** Takes a place, and waits until it is the first. `revision` is undefined if the place was lost. */
  const acquire = async (
    request: DecodedMessage<typeof CampaignRequest>,
    signal: AbortSignal,
    headers: RpcHeaders,
  ) => {
    const { name, value } = request
    const owner = await authorizer.ownerOf(headers)
    const lease = request.lease || (await grantLease(store, random, { ttl: TTL }, owner)).id
    const { place, newest } = await locks.join(name, lease, value, await authorizer.keyOwnerOf(headers))
    return { lease, place, newest, revision: await locks.whenFirst(name, place, signal, owner) }
  }
  return {
    'v3lockpb.Lock': {
      Lock: blockingUnary(LockRequest, LockResponse, async (request, signal, headers) => {
        const { place, revision } = await acquire({ ...request, value: NO_VALUE }, signal, headers)
        if (revision === undefined) throw new KvError('LOCK_LOST')
        return { header: headerOf(node, revision), key: place.key }
      }),
      Unlock: unary(UnlockRequest, { header }, async ({ key }) => {
        const { header } = await store.deleteRange({ key })
        return { header: headerOf(node, header?.revision) }
      }),
    },
    'v3electionpb.Election': {
      Campaign: blockingUnary(CampaignRequest, CampaignResponse, async (request, signal, headers) => {
        const { lease, place, newest, revision } = await acquire(request, signal, headers)
        if (revision === undefined) throw new KvError('NOT_LEADER')
        const leader = { name: request.name, key: place.key, rev: place.revision, lease }
        return { header: headerOf(node, newest), leader }
      }),
      Proclaim: unary(ProclaimRequest, { header }, async ({ leader, value }, headers) => {
        const { key, rev, lease } = requireLeader(leader)
        const owner = await authorizer.keyOwnerOf(headers)
        return { header: headerOf(node, await locks.update({ key, revision: rev }, lease, value, owner)) }
      }),
      Leader: unary(LeaderRequest, LeaderResponse, async ({ name }, _headers, caller) => {
        const { revision, kv } = await locks.findFirst(name, caller)
        if (!kv) throw new KvError('NOBODY_LEADS')
        return { header: headerOf(node, revision), kv }
      }),
      Observe: serverStreaming(LeaderRequest, LeaderResponse, async ({ name }, { send, signal, headers }) => {
        const owner = await authorizer.ownerOf(headers)
        for await (const { revision, kv } of locks.observe(name, signal, owner))
          await send({ header: headerOf(node, revision), kv })
      }),
      Resign: unary(ResignRequest, { header }, async ({ leader }) => {
        const { key, rev } = requireLeader(leader)
        return { header: headerOf(node, await locks.leave({ key, revision: rev })) }
      }),
    },
  }
}

function requireLeader(leader: DecodedMessage<typeof LeaderKey> | undefined) {
  if (!leader) throw new KvError('LEADER_MISSING')
  return leader
}

/**
 * In etcd, these services are clients of the store themselves. Their errors therefore have the store's
 * messages, but no status code. That includes the errors about rights.
 */
export function rethrowWithoutStatus(error: unknown): never {
  throw error instanceof KvError ? new ErrorWithoutStatus(error.message) : error
}

class ErrorWithoutStatus extends Error {
  override name = 'ErrorWithoutStatus'
  readonly code = KvStatus.UNKNOWN
}
