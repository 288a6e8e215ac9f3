/**
 * The steps of a reset for the key-value store. Watches continue, and see that the keys are deleted. The
 * revision is not reset, because clients rely on its growth.
 */
import { forEachConcurrently } from '../../base/semaphore.ts'
import type { KvStore } from '../../kv/server/kv-store.ts'
import { requestRangeOf } from '../kv/entry.ts'
import { KvLeaderAccess } from '../kv/kv-leader-access.ts'
import { revokeLease } from '../kv/lease.ts'
import type { ResetTarget } from './reset-target.ts'

const DELETIONS_AT_ONCE = 100

export function endAlarms(target: ResetTarget): Promise<void> {
  return inStore(target, async ({ region }) => {
    for (const { memberId, alarm } of region.machine.alarms)
      await region.propose({ alarm: { memberId, alarm, isRaised: false } })
  })
}

/** Deletes all keys and leases, and forgets the past. */
export function emptyKvStore(target: ResetTarget): Promise<void> {
  return inStore(target, async store => {
    const { region } = store
    await Promise.all(region.leases.ids.map(lease => revokeLease(store, lease)))
    const { header } = await store.deleteRange(requestRangeOf({ prefix: '' }))
    const revision = header!.revision!
    if (revision > store.compactedRevision) await store.compact(revision)
  })
}

/** Keeps the keys with a lease, because they stand for running clients: their locks and registrations. */
export function deleteKeysWithoutLease(target: ResetTarget): Promise<void> {
  return inStore(target, async store => {
    const { kvs = [] } = await store.range({ ...requestRangeOf({ prefix: '' }), keysOnly: true })
    const unleased = kvs.filter(({ lease }) => !lease).map(({ key }) => requestRangeOf(key!))
    await forEachConcurrently(DELETIONS_AT_ONCE, unleased, async key => void (await store.deleteRange(key)))
  })
}

export function mergeRegions(target: ResetTarget): Promise<void> {
  return inStore(target, async ({ routing, regions }) => {
    const [root, ...others] = (await routing.router.map()).pieces
    for (const { region } of others) await regions.merge(root!.region, region)
  })
}

/** Runs a step that may be repeated, unless nobody has used the store yet. */
async function inStore({ nodes }: ResetTarget, run: (store: KvStore) => Promise<void>): Promise<void> {
  const access = new KvLeaderAccess(nodes)
  if (!access.exists) return
  await access.repeat(async store => {
    await store.region.whenCurrent()
    await run(store)
  })
}
