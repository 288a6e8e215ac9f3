/**
 * Searches all brokers' files for compacted keys and values, after the times in docs/reference/deletions.md.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { filesWith } from '../../../test/support/checkers/folder-contents.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { StoreBroker } from '../../../test/support/fixtures/store-broker.ts'
import { KV_TOPIC } from '../../protocol/internal/topic-names.ts'
import type { KvStore } from '../server/kv-store.ts'

const SECRET = 'the-secret'
const settings = { 'loggerhead.journal.bytes': 1 << 20 }
const b = (text: string) => Buffer.from(text)
const storeOn = (cluster: SimulatedCluster, nodeId = 1) => cluster.brokers.get(nodeId)!.context.store.open()

async function secretsOn(cluster: SimulatedCluster, nodes = cluster.nodes): Promise<string[]> {
  const found = nodes.map(nodeId => filesWith(SECRET, cluster.hosts.get(nodeId)!.disk, '/data'))
  return (await Promise.all(found)).flat()
}

async function passMinutes(cluster: SimulatedCluster, minutes: number): Promise<void> {
  for (let i = 0; i < 2 * minutes; i++) {
    cluster.simulation.schedule.skip(29_500)
    await cluster.pause(500)
  }
}

/** Leaves the secret in the logs and in the engines' files, but in no revision. */
async function forgetSecret(cluster: SimulatedCluster, store: KvStore): Promise<void> {
  await store.put({ key: b(`deleted ${SECRET}`), value: b(SECRET) })
  await store.put({ key: b('replaced'), value: b(SECRET.repeat(500)) })
  await passMinutes(cluster, 1.5)
  await store.deleteRange({ key: b(`deleted ${SECRET}`) })
  const { header } = await store.put({ key: b('replaced'), value: b('new') })
  await store.compact(header!.revision!, true)
  expect((await secretsOn(cluster)).join()).toMatch(/engine-kv/)
}

async function expectRest(cluster: SimulatedCluster): Promise<void> {
  for (const nodeId of cluster.nodes) {
    const { kvs } = await (await storeOn(cluster, nodeId)).range({ key: b('a'), rangeEnd: b('z') })
    expect(kvs!.map(({ key, value }) => `${key}=${value}`)).toEqual(['replaced=new'])
  }
}

test.each(['', 'g'])('compacted values leave all brokers of an idle store (split at "%s")', border =>
  SimulatedCluster.playOn({ brokers: 3, settings }, async cluster => {
    const store = await storeOn(cluster)
    if (border) await store.regions.split(b(border))
    await forgetSecret(cluster, store)
    await passMinutes(cluster, 20)
    expect(await secretsOn(cluster)).toEqual([])
    await expectRest(cluster)
  }),
)

test('compacted values leave the files of a B+tree', () =>
  SimulatedCluster.playOn(
    { brokers: 1, settings: { ...settings, 'loggerhead.offsets.engine': 'btree' } },
    async cluster => {
      await forgetSecret(cluster, await storeOn(cluster))
      expect(await secretsOn(cluster)).toContain('/data/engine-kv/tree.btree')
      await passMinutes(cluster, 20)
      expect(await secretsOn(cluster)).toEqual([])
      await expectRest(cluster)
    },
  ))

test('compacted values leave all brokers while clients write', () =>
  SimulatedCluster.playOn({ brokers: 3, settings }, async cluster => {
    const store = await storeOn(cluster)
    await forgetSecret(cluster, store)
    for (let step = 0; step < 40; step++) {
      const writes = Array.from({ length: 5 }, (_, i) => store.put({ key: b(`${step} ${i}`) }))
      await Promise.all(writes)
      await passMinutes(cluster, 0.5)
    }
    expect(await secretsOn(cluster)).toEqual([])
    await expectRest(cluster)
  }))

test('Defragment on a follower cleans its engine at once, and its log within ten minutes', () =>
  SimulatedCluster.playOn({ brokers: 3, settings }, async cluster => {
    const store = await storeOn(cluster)
    const follower = cluster.nodes.find(nodeId => nodeId !== cluster.leadersOf(KV_TOPIC, 1)[0])!
    for (let round = 0; round < 2; round++) {
      await forgetSecret(cluster, store)
      await StoreBroker.of(cluster, follower).call('Maintenance/Defragment', {}, {}, {})
      expect((await secretsOn(cluster, [follower])).join()).not.toMatch(/engine-kv/)
      await passMinutes(cluster, 10)
      expect(await secretsOn(cluster, [follower])).toEqual([])
    }
    await expectRest(cluster)
  }))

test('an erasure continues after a restart, and the log can still rebuild the engine', () =>
  SimulatedCluster.playOn({ brokers: 1, settings }, async cluster => {
    await forgetSecret(cluster, await storeOn(cluster))
    await cluster.brokers.get(1)!.close()
    await cluster.start(1)
    await passMinutes(cluster, 20)
    expect(await secretsOn(cluster)).toEqual([])
    await cluster.brokers.get(1)!.close()
    await cluster.hosts.get(1)!.disk.removeDirectory('/data/engine-kv')
    await cluster.start(1)
    await expectRest(cluster)
  }))

test('a store is not copied until it compacts, and then once an hour', () =>
  SimulatedCluster.playOn({ brokers: 1, settings }, async cluster => {
    const store = await storeOn(cluster)
    const { log } = cluster.partitionOn(1, KV_TOPIC)
    await store.put({ key: b('key') })
    await passMinutes(cluster, 15)
    expect([log.startOffset, log.segments.length]).toEqual([0, 1])
    const starts = new Set<number>()
    for (let minute = 0; minute < 100; minute += 5) {
      const { header } = await store.put({ key: b('key'), value: b(minute === 10 ? SECRET : 'other') })
      await store.compact(header!.revision!)
      await passMinutes(cluster, 5)
      if (log.startOffset > 0) starts.add(log.startOffset)
    }
    expect(starts.size).toBe(2)
    expect(await secretsOn(cluster)).toEqual([])
  }))
