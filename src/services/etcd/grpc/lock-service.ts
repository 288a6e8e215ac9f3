/** etcd's service `Lock`: only one client at a time has the lock with a name. */
import type { Random } from '../../../base/random.ts'
import type { KvAuthorizer } from '../../../kv/access/kv-authorizer.ts'
import { KvError } from '../../../kv/errors.ts'
import { ResponseHeader } from '../../../kv/messages.ts'
import { KvLocks } from '../../../kv/server/locks.ts'
import { bytes, id64, message } from '../../../protocol/protobuf/protobuf-message.ts'
import { headerOf, type KvServingNode } from './kv-serving-node.ts'
import { blockingUnary, type EtcdMethods, unary } from './method.ts'
import { leaseOf, withoutStatus } from './session.ts'

const LockRequest = { name: bytes(1), lease: id64(2) }
/** The client unlocks with the key. As long as the key exists, the client has the lock. */
const LockResponse = { header: message(1, ResponseHeader), key: bytes(2) }
const UnlockRequest = { key: bytes(1) }
const UnlockResponse = { header: message(1, ResponseHeader) }

const NO_VALUE = Buffer.alloc(0)

export function lockMethods(node: KvServingNode, random: Random, authorizer: KvAuthorizer): EtcdMethods {
  const { store } = node
  const locks = new KvLocks(store)
  return {
    Lock: blockingUnary(LockRequest, LockResponse, ({ name, lease }, signal, headers) =>
      withoutStatus(async () => {
        const owner = await authorizer.ownerOf(headers)
        const { place } = await locks.join(
          name,
          await leaseOf(store, random, lease, owner),
          NO_VALUE,
          await authorizer.keyOwnerOf(headers),
        )
        const revision = await locks.whenFirst(name, place, signal, owner)
        if (revision === undefined) throw new KvError('LOCK_LOST')
        return { header: headerOf(node, revision), key: place.key }
      }),
    ),
    Unlock: unary(UnlockRequest, UnlockResponse, ({ key }) =>
      withoutStatus(async () => {
        const { header } = await store.deleteRange({ key })
        return { header: headerOf(node, header?.revision) }
      }),
    ),
  }
}
