/** Finds the state of one moment for a snapshot: in this broker's replica, or in all regions. */
import { ALL_KEYS } from '../mvcc/spans.ts'
import { RoutedView } from '../regions/routed-reads.ts'
import type { KvStore } from '../server/kv-store.ts'
import { keptChanges } from './kept-changes.ts'
import type { SnapshotSource } from './snapshot-writer.ts'

export type StoreMoment = Omit<SnapshotSource, 'term' | 'pause'>

/** The time to live of a lease that has ended since the moment, in seconds. Its keys must end too. */
const ENDED_TTL = 1

/**
 * Lets `run` read one moment. A store with one log needs no other broker for this. A store with regions needs
 * all of them, and fails if it is compacted beyond the moment meanwhile.
 */
export async function atOneMoment(
  store: KvStore,
  run: (moment: StoreMoment) => Promise<void>,
): Promise<void> {
  const { machine } = store.region
  const isDone = await machine.atOnce(async (engine, state) => {
    if (state.shard) return false
    const leases = (await Array.fromAsync(machine.readLeases(engine))).flat()
    await run({ ...state, leases, changes: () => keptChanges(engine, state) })
    return true
  })
  if (!isDone) await run(await readRegions(store))
}

async function readRegions({ region: root, routing: { router } }: KvStore): Promise<StoreMoment> {
  const { revision, compactedRevision } = await router.now()
  await root.whenCurrent()
  const ttls = new Map<bigint, number>()
  for await (const versions of new RoutedView(router, { revision, keysOnly: true }).scan(ALL_KEYS))
    for (const { lease } of versions) if (lease !== 0n) ttls.set(lease, ENDED_TTL)
  await root.machine.atOnce(async engine => {
    for await (const leases of root.machine.readLeases(engine))
      for (const { lease, ttl } of leases) ttls.set(lease, ttl)
  })
  const leases = Array.from(ttls, ([lease, ttl]) => ({ lease, ttl }))
  const changes = () => new RoutedView(router, { revision }).history(ALL_KEYS, compactedRevision)
  return { revision, compactedRevision, appliedEnd: root.machine.appliedEnd, leases, changes }
}
