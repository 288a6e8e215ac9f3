/** etcd's service `Election`: one of several clients leads, and others can see who it is. */
import type { Random } from '../../../base/random.ts'
import type { KvAuthorizer } from '../../../kv/access/kv-authorizer.ts'
import { KvError } from '../../../kv/errors.ts'
import { KeyValue, ResponseHeader } from '../../../kv/messages.ts'
import { KvLocks } from '../../../kv/server/locks.ts'
import {
  bytes,
  type DecodedMessage,
  id64,
  int64,
  message,
} from '../../../protocol/protobuf/protobuf-message.ts'
import { headerOf, type KvServingNode } from './kv-serving-node.ts'
import { blockingUnary, type EtcdMethods, serverStreaming, unary } from './method.ts'
import { leaseOf, withoutStatus } from './session.ts'

const header = message(1, ResponseHeader)
/** The place of a leader in the election, by which it proves that it leads. */
const LeaderKey = { name: bytes(1), key: bytes(2), rev: int64(3), lease: id64(4) }
const CampaignRequest = { name: bytes(1), lease: id64(2), value: bytes(3) }
const CampaignResponse = { header, leader: message(2, LeaderKey) }
const LeaderRequest = { name: bytes(1) }
const LeaderResponse = { header, kv: message(2, KeyValue) }
const ProclaimRequest = { leader: message(1, LeaderKey), value: bytes(2) }
const ResignRequest = { leader: message(1, LeaderKey) }

export function electionMethods(node: KvServingNode, random: Random, authorizer: KvAuthorizer): EtcdMethods {
  const { store } = node
  const locks = new KvLocks(store)
  return {
    Campaign: blockingUnary(
      CampaignRequest,
      CampaignResponse,
      ({ name, value, ...request }, signal, headers) =>
        withoutStatus(async () => {
          const owner = await authorizer.ownerOf(headers)
          const lease = await leaseOf(store, random, request.lease, owner)
          const { place, newest } = await locks.join(name, lease, value, await authorizer.keyOwnerOf(headers))
          const isFirst = await locks.whenFirst(name, place, signal, owner)
          if (isFirst === undefined) throw new KvError('NOT_LEADER')
          const leader = { name, key: place.key, rev: place.revision, lease }
          return { header: headerOf(node, newest), leader }
        }),
    ),
    Proclaim: unary(ProclaimRequest, { header }, ({ leader, value }, headers) =>
      withoutStatus(async () => {
        const { key, rev, lease } = requireLeader(leader)
        const owner = await authorizer.keyOwnerOf(headers)
        return { header: headerOf(node, await locks.update({ key, revision: rev }, lease, value, owner)) }
      }),
    ),
    Leader: unary(LeaderRequest, LeaderResponse, ({ name }, _headers, caller) =>
      withoutStatus(async () => {
        const { revision, kv } = await locks.findFirst(name, caller)
        if (!kv) throw new KvError('NOBODY_LEADS')
        return { header: headerOf(node, revision), kv }
      }),
    ),
    Observe: serverStreaming(LeaderRequest, LeaderResponse, ({ name }, { send, signal, headers }) =>
      withoutStatus(async () => {
        const owner = await authorizer.ownerOf(headers)
        for await (const { revision, kv } of locks.observe(name, signal, owner))
          await send({ header: headerOf(node, revision), kv })
      }),
    ),
    Resign: unary(ResignRequest, { header }, ({ leader }) =>
      withoutStatus(async () => {
        const { key, rev } = requireLeader(leader)
        return { header: headerOf(node, await locks.leave({ key, revision: rev })) }
      }),
    ),
  }
}

function requireLeader(leader: DecodedMessage<typeof LeaderKey> | undefined) {
  if (!leader) throw new KvError('LEADER_MISSING')
  return leader
}
