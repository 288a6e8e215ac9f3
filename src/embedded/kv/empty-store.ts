/** Empties the key-value store for the next test. */
import type { KvStore } from '../../kv/server/kv-store.ts'
import type { Nodes } from '../nodes.ts'
import { rangeOf } from './entry.ts'
import { revokeLease } from './lease.ts'
import { StoreAccess } from './store-access.ts'

/**
 * Deletes all keys and leases, and forgets the past. Watches continue, and see that the keys are deleted. The
 * revision is not reset, because clients rely on its growth.
 */
export async function emptyStore(nodes: Nodes): Promise<void> {
  const access = new StoreAccess(nodes)
  if (access.exists) await access.repeat(empty)
}

async function empty(store: KvStore): Promise<void> {
  const { region } = store
  await region.whenCurrent()
  await Promise.all(region.leases.ids.map(lease => revokeLease(store, lease)))
  const { header } = await store.deleteRange(rangeOf({ prefix: '' }))
  const revision = header!.revision!
  if (revision > region.machine.compactedRevision) await store.compact(revision)
}
