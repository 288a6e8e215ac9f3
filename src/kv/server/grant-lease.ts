/** Grants the leases that clients ask for, with etcd's bounds for their time. */

import type { QuotaOwner } from '../../base/owner-quota.ts'
import type { Random } from '../../base/random.ts'
import { KvError } from '../errors.ts'
import type { KvStore } from './kv-store.ts'

/** A shorter time would end before a new leader could renew the lease. */
const TTL_MIN = 2
const TTL_MAX = 9_000_000_000

/** Grants a lease for a time in seconds. Without an id, the lease gets a random one. */
export async function grantLease(
  store: KvStore,
  random: Random,
  wanted: { readonly ttl: number; readonly id?: bigint },
  owner?: QuotaOwner,
): Promise<{ readonly id: bigint; readonly ttl: number }> {
  if (wanted.ttl > TTL_MAX) throw new KvError('LEASE_TTL_TOO_LARGE')
  const id = wanted.id || newLeaseId(random)
  const ttl = Math.max(wanted.ttl, TTL_MIN)
  await store.propose({ grant: { lease: id, ttl, ...(owner !== undefined && { owner }) } })
  return { id, ttl }
}

/** Returns a random positive id. */
function newLeaseId(random: Random): bigint {
  return BigInt.asUintN(63, random.bytes(8).readBigUInt64BE()) || 1n
}
