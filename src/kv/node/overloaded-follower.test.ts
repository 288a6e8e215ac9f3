/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'

test.each([false, true])(
  'the leader waits for the renewals in the backlog of a follower (regions: %s)',
  isSplit =>
    SimulatedCluster.play(async cluster => {
      const nodes = await Array.fromAsync(cluster.brokers.values(), async ({ context }) => ({
        store: await context.store.open(),
        scheduler: context.clock.scheduler,
      }))
      const { store, scheduler } = nodes.find(({ store }) => !store.region.isLeading)!
      if (isSplit) await store.regions.split(Buffer.from('m'))
      for (const lease of [1n, 2n]) await store.propose({ grant: { lease, ttl: 5 } })
      // Work takes no virtual time, so no real flood can cause a backlog here.
      const backlog = cluster.pause(12_000)
      scheduler.heartbeatQueues.add({ afterWaiters: () => backlog })
      expect(nodes.filter(node => node.scheduler.heartbeatQueues.size > 0)).toHaveLength(1)
      await backlog
      expect(await store.region.askForLease(1n, true)).toMatchObject({ granted: 5 })
      await cluster.pause(4_500)
      expect(store.region.leases.ids).toEqual([1n])
    }),
)
