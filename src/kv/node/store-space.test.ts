/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { StoreBroker } from '../../../test/support/fixtures/store-broker.ts'

const FULL = 'etcdserver: mvcc: database space exceeded'
const RESERVE = 20 << 20
/** Free space that the broker keeps for itself. */
const NEARLY_NOTHING = 50_000
const settings = { 'loggerhead.disk.reserve.bytes': RESERVE, 'loggerhead.disk.reserve.ratio': 1 }

/** Starts a store, and returns a client for each broker, the leader first. */
async function openStores(cluster: SimulatedCluster) {
  const stores = new Map([...cluster.brokers.keys()].map(id => [id, StoreBroker.of(cluster, id)]))
  await stores.get(1)!.put('a', 'old')
  for (const store of stores.values()) expect(await store.get('a')).toBe('old')
  const leader = cluster.leadersOf('__kv', 1)[0]!
  const others = [...stores.keys()].filter(id => id !== leader)
  return [leader, ...others].map(id => ({ id, store: stores.get(id)! }))
}

const fillDisk = (cluster: SimulatedCluster, id: number, leftBytes: number) => {
  const { disk } = cluster.hosts.get(id)!
  return disk.space('/').then(({ totalBytes, availableBytes }) => {
    disk.quotaBytes = totalBytes - availableBytes + leftBytes
  })
}

test('while the disks of a majority are nearly full, no broker takes keys, and all of them read and delete', () =>
  SimulatedCluster.play(async cluster => {
    const [leader, follower] = await openStores(cluster)
    for (const { id } of [leader!, follower!]) await fillDisk(cluster, id, RESERVE / 2)
    await cluster.pause(3_000)
    expect(await follower!.store.alarms()).toEqual([{ memberId: BigInt(leader!.id), alarm: 1 }])
    for (const { store } of [leader!, follower!]) {
      await expect(store.put('a', 'new')).rejects.toThrow(FULL)
      expect(await store.get('a')).toBe('old')
    }
    await follower!.store.delete('a')
    expect(await leader!.store.get('a')).toBeUndefined()
    cluster.hosts.get(leader!.id)!.disk.quotaBytes = Number.POSITIVE_INFINITY
    await cluster.pause(3_000)
    await follower!.store.put('a', 'new')
    expect(await leader!.store.alarms()).toEqual([])
  }, settings))

test('a leader whose log cannot be written, and that cannot hand over, refuses at once', () =>
  SimulatedCluster.play(async cluster => {
    const [leader, follower] = await openStores(cluster)
    await fillDisk(cluster, leader!.id, NEARLY_NOTHING)
    await fillDisk(cluster, follower!.id, RESERVE / 2)
    await cluster.pause(3_000)
    const begin = cluster.client.clock.mono()
    await expect(leader!.store.put('a', 'new')).rejects.toThrow(FULL)
    await expect(follower!.store.put('a', 'new')).rejects.toThrow(FULL)
    expect(cluster.client.clock.mono() - begin).toBeLessThan(1_000)
    expect(await follower!.store.get('a')).toBe('old')
  }, settings))

test(
  'a store whose disks are full to the last byte answers reads, and takes writes again when there is room',
  { tags: 'system' },
  () =>
    SimulatedCluster.play(
      async cluster => {
        const stores = await openStores(cluster)
        for (const { id } of stores) await fillDisk(cluster, id, 0)
        for (let round = 0; round < 3; round++) {
          for (const { store } of stores) {
            await expect(store.put('a', 'x'.repeat(1_000_000))).rejects.toThrow(FULL)
            expect(await store.get('a')).toBe('old')
          }
          await cluster.pause(1_000)
        }
        for (const { id } of stores) cluster.hosts.get(id)!.disk.quotaBytes = Number.POSITIVE_INFINITY
        await cluster.pause(1_000)
        for (const { id, store } of stores) await store.put(`${id}`, 'new')
        for (const { store } of stores)
          for (const { id } of stores) expect(await store.get(`${id}`)).toBe('new')
      },
      { 'loggerhead.disk.reserve.bytes': 0 },
    ),
)

test('a follower with a full disk does not stop the others, and catches up later', () =>
  SimulatedCluster.play(async cluster => {
    const [leader, follower, other] = await openStores(cluster)
    await fillDisk(cluster, follower!.id, NEARLY_NOTHING)
    await cluster.pause(3_000)
    await leader!.store.put('a', 'new')
    expect(await other!.store.get('a')).toBe('new')
    const revisionOf = ({ store }: { store: StoreBroker }) => store.broker.context.store.stats!.revision
    expect([revisionOf(leader!), revisionOf(follower!)]).toEqual([3, 2])
    cluster.hosts.get(follower!.id)!.disk.quotaBytes = Number.POSITIVE_INFINITY
    await cluster.pause(5_000)
    expect(await follower!.store.get('a')).toBe('new')
  }, settings))
