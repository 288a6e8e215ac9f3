/** etcd's service `Lease`: keys that end unless their client renews them. */
import type { Random } from '../../../base/random.ts'
import { Semaphore } from '../../../base/semaphore.ts'
import type { KvAuthorizer } from '../../../kv/access/kv-authorizer.ts'
import { ResponseHeader } from '../../../kv/messages.ts'
import { grantLease } from '../../../kv/server/grant-lease.ts'
import {
  bool,
  bytes,
  id64,
  int64,
  message,
  repeated,
  string,
} from '../../../protocol/protobuf/protobuf-message.ts'
import { StreamedMessage } from '../../../protocol/protobuf/streamed-message.ts'
import { headerOf, type KvServingNode } from './kv-serving-node.ts'
import { type EtcdMethods, streaming, unary } from './method.ts'

const header = message(1, ResponseHeader)
const ID = { name: 'ID' }
const TTL = { name: 'TTL' }
export const LeaseGrantRequest = { ttl: int64(1, TTL), id: id64(2, ID) }
export const LeaseGrantResponse = { header, id: id64(2, ID), ttl: int64(3, TTL), error: string(4) }
export const LeaseRequest = { id: id64(1, ID) }
export const LeaseRevokeResponse = { header }
export const LeaseKeepAliveResponse = { header, id: id64(2, ID), ttl: int64(3, TTL) }
export const LeaseTimeToLiveRequest = { id: id64(1, ID), keys: bool(2) }
export const LeaseTimeToLiveResponse = {
  header,
  id: id64(2, ID),
  ttl: int64(3, TTL),
  grantedTtl: int64(4, { name: 'grantedTTL' }),
  keys: repeated(bytes(5)),
}
export const LeaseLeasesResponse = { header, leases: repeated(message(2, LeaseRequest)) }

/** Number of renewals that are under way: those of one stream, and those of all. */
const BATCH_MAX = 256
const RENEWALS_MAX = 16 * BATCH_MAX

export function leaseMethods(node: KvServingNode, random: Random, authorizer: KvAuthorizer): EtcdMethods {
  const { store } = node
  const { region } = store
  const renewing = new Semaphore(RENEWALS_MAX)
  /** Renewals that are asked together share the leader's round trip to the others. */
  const renew = async (batch: readonly { readonly id: bigint }[]) => {
    await renewing.acquire(batch.length)
    const times = batch.map(({ id }) => region.askForLease(id, true))
    await Promise.allSettled(times)
    renewing.release(batch.length)
    return Promise.all(times)
  }
  return {
    LeaseGrant: unary(LeaseGrantRequest, LeaseGrantResponse, async (request, headers) => {
      const granted = await grantLease(node.store, random, request, await authorizer.ownerOf(headers))
      return { header: headerOf(node), ...granted }
    }),
    LeaseRevoke: unary(LeaseRequest, LeaseRevokeResponse, async ({ id }) => {
      return { header: headerOf(node, await store.revoke(id)) }
    }),
    LeaseKeepAlive: streaming(
      LeaseRequest,
      LeaseKeepAliveResponse,
      async ({ requests, send, prioritize }) => {
        for await (const batch of batchesOf(requests, () => region.pause())) {
          // Only after a renewal that was allowed, so that a stranger gets no priority.
          prioritize?.()
          const times = await renew(batch)
          for (const [index, { id }] of batch.entries()) {
            const { left, granted } = times[index]!
            await send({ header: headerOf(node), id, ttl: left < 0 ? 0 : granted })
          }
        }
      },
    ),
    LeaseTimeToLive: unary(
      LeaseTimeToLiveRequest,
      LeaseTimeToLiveResponse,
      async ({ id, keys }, _, caller) => {
        if (keys) await region.whenCurrent()
        const { left, granted } = await region.askForLease(id, false)
        const response = { header: headerOf(node), id, ttl: left, grantedTtl: granted }
        if (!keys || left < 0) return response
        const leased = await store.listKeysOf(id, caller)
        const parts = async function* () {
          yield response
          for await (const keys of leased.read()) yield { keys }
        }
        return new StreamedMessage(parts, () => leased.release())
      },
    ),
    LeaseLeases: unary({}, LeaseLeasesResponse, async () => {
      await region.whenCurrent()
      const header = headerOf(node)
      const snapshot = region.machine.snapshot()
      const parts = async function* () {
        yield { header }
        for await (const leases of region.machine.readLeases(snapshot))
          yield { leases: leases.map(({ lease }) => ({ id: lease })) }
      }
      return new StreamedMessage(parts, () => snapshot.release())
    }),
  }
}

/** Yields the requests that have arrived together. `pause` resolves in the next turn of the event loop. */
async function* batchesOf<T>(requests: AsyncIterable<T>, pause: () => Promise<void>): AsyncIterable<T[]> {
  const iterator = requests[Symbol.asyncIterator]()
  for (let next = iterator.next(); !(await next).done;) {
    const batch: T[] = []
    const turn = pause()
    for (let arrived: IteratorResult<T> | undefined = await next; arrived && !arrived.done;) {
      batch.push(arrived.value)
      next = iterator.next()
      next.catch(() => {}) // it is awaited after this batch
      arrived = (batch.length < BATCH_MAX && (await Promise.race([next, turn]).catch(() => {}))) || undefined
    }
    yield batch
  }
}
