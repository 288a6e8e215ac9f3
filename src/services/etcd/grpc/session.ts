/**
 * Leases and errors of etcd's services for locks and elections.
 *
 * In etcd, these services are clients of the store themselves. Their errors therefore have the store's
 * messages, but no status code.
 */

import type { QuotaOwner } from '../../../base/owner-quota.ts'
import type { Random } from '../../../base/random.ts'
import { KvError, KvStatus } from '../../../kv/errors.ts'
import { grantLease } from '../../../kv/server/grant-lease.ts'
import type { KvStore } from '../../../kv/server/kv-store.ts'

/** Time to live of a lease that the client leaves to the server, in seconds. */
const TTL = 60

/** Returns the lease of a client, or a new one if it has none. */
export async function leaseOf(
  store: KvStore,
  random: Random,
  lease: bigint,
  owner: QuotaOwner,
): Promise<bigint> {
  return lease === 0n ? (await grantLease(store, random, { ttl: TTL }, owner)).id : lease
}

/** Runs a call, and removes the status code from its error. */
export async function withoutStatus<T>(run: () => Promise<T>): Promise<T> {
  try {
    return await run()
  } catch (error) {
    throw error instanceof KvError ? new ErrorWithoutStatus(error.message) : error
  }
}

class ErrorWithoutStatus extends Error {
  override name = 'ErrorWithoutStatus'
  readonly code = KvStatus.UNKNOWN
}
