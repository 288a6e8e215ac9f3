/**
 * Loggerhead's own services, which etcd lacks.
 *
 * With `Snapshots`, `loggerhead kv restore` fills a running store. In etcd, a snapshot can only be restored
 * into the folder of a stopped member.
 *
 * With `Regions`, `loggerhead kv region` lists, splits, merges and moves regions. A change can take minutes.
 * It goes on if its client leaves.
 */
import type { Random } from '../../../base/random.ts'
import type { KvAuthorizer } from '../../../kv/access/kv-authorizer.ts'
import { RestoredAccess, restoreAccess, SavedAccess } from '../../../kv/access/saved-access.ts'
import { checkRestore, RestoreCommand } from '../../../kv/machine/restore.ts'
import { ResponseHeader } from '../../../kv/messages.ts'
import { bytes, int64, message, repeated, string } from '../../../protocol/protobuf/protobuf-message.ts'
import { headerOf, type KvServingNode } from './kv-serving-node.ts'
import { type EtcdMethods, unary } from './method.ts'

export const RestoreResponse = { header: message(1, ResponseHeader) }

export function restoreMethods(node: KvServingNode, random: Random, authorizer: KvAuthorizer): EtcdMethods {
  const { limiter, region } = node.store
  return {
    RestoreAccess: unary(SavedAccess, RestoredAccess, async (saved, headers) =>
      restoreAccess(saved, authorizer.accounts, random, await authorizer.userOf(headers)),
    ),
    Restore: unary(RestoreCommand, RestoreResponse, async restore => {
      const bytes = checkRestore(restore)
      const { revision } = await limiter.run(bytes, () => region.propose({ restore }))
      return { header: headerOf(node, revision) }
    }),
  }
}

export const RegionMessage = {
  id: int64(1),
  from: bytes(2),
  /** Empty for the last region. */
  to: bytes(3),
  /** −1 if no broker leads it. */
  leaderId: int64(4),
  replicas: repeated(int64(5)),
  /** −1 if its leader has not answered. */
  bytes: int64(6),
  problem: string(7),
}

/** The messages of the procedures. Each is an object of its own, so that reflection names it well. */
export const regionMessages = {
  List: { request: {}, response: { regions: repeated(message(1, RegionMessage)) } },
  Split: { request: { key: bytes(1) }, response: { id: int64(1) } },
  Merge: { request: { one: int64(1), other: int64(2) }, response: { id: int64(1) } },
  Move: { request: { id: int64(1), brokerIds: repeated(int64(2)) }, response: {} },
}

export function regionMethods({ store }: KvServingNode): EtcdMethods {
  const { List, Split, Merge, Move } = regionMessages
  return {
    List: unary(List.request, List.response, async () => {
      const regions = await store.regions.list()
      return { regions: regions.map(one => ({ ...one, bytes: one.bytes ?? -1 })) }
    }),
    Split: unary(Split.request, Split.response, async ({ key }) => ({ id: await store.regions.split(key) })),
    Merge: unary(Merge.request, Merge.response, async ({ one, other }) => ({
      id: await store.regions.merge(one, other),
    })),
    Move: unary(Move.request, Move.response, async ({ id, brokerIds }) => {
      await store.regions.move(id, brokerIds)
      return {}
    }),
  }
}
