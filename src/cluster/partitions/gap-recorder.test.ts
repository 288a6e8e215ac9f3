/**
 * The positions and the lag of groups after the offsets have jumped.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { QueueMember } from '../../../test/support/clients/heartbeat-member.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import {
  backUpHost,
  recoverPartitions,
  restoreHost,
  snapshotOf,
} from '../../../test/support/fixtures/simulated-restore.ts'
import { commitOffsets, fetchCommitted } from '../../client/group-offsets.ts'
import { offsetsAt, readBounds } from '../../client/offsets.ts'
import { TransactionalProducer } from '../../client/records/transactional-producer.ts'
import { alterShareOffsets, fetchShareOffsets } from '../../client/share/share-offsets.ts'
import { createTopics } from '../../client/topics.ts'

const ORDERS = { topic: 'orders', partition: 0 }
const settings = {
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1,
}

/** The topic has two records, and then the marker of their transaction. */
function play(brokers: number, story: (cluster: SimulatedCluster) => Promise<void>) {
  return SimulatedCluster.playOn({ brokers, services: [], settings }, async cluster => {
    const { client } = cluster
    await createTopics(client, [
      { name: 'orders', partitions: 1, replicationFactor: brokers, configs: new Map() },
    ])
    await client.requireTopic('orders')
    const producer = await TransactionalProducer.open(client, { transactionalId: 'shop', timeoutMs: 60_000 })
    for (const value of 'ab')
      await producer.send('orders', {
        key: null,
        value: Buffer.from(value),
        headers: [],
        timestamp: client.clock.wall(),
      })
    await producer.commit()
    await story(cluster)
  })
}

async function backUpAndRestore(cluster: SimulatedCluster): Promise<void> {
  const backup = await backUpHost(cluster.hosts.get(1)!, ['/data'])
  for (const host of cluster.hosts.values()) host.cutPower()
  cluster.brokers.clear()
  await restoreHost(cluster.hosts.get(1)!, backup)
  await cluster.start(1)
  do await cluster.pause(1_000)
  while (await recoverPartitions(cluster.client))
}

test.for([1, 3])('a group that has read everything is at the end after each restore of %i brokers', brokers =>
  play(brokers, async cluster => {
    const { client } = cluster
    await commitOffsets(client, 'done', [{ ...ORDERS, offset: 2 }])
    await commitOffsets(client, 'slow', [{ ...ORDERS, offset: 1 }])
    for (const restores of [1, 2]) {
      await backUpAndRestore(cluster)
      const bounds = await readBounds(client, [ORDERS])
      expect(bounds[0]!.end).toBeGreaterThan(restores * 1e9)
      expect(await fetchCommitted(client, 'done')).toMatchObject([{ offset: bounds[0]!.end }])
      expect(await fetchCommitted(client, 'slow')).toMatchObject([{ offset: 1 }])
      expect(await cluster.brokers.get(1)!.metrics()).toMatch(/group_lag{consumergroup="slow".*} 1\n/)
      expect(await offsetsAt(client, bounds, { at: 'end', shift: -1 })).toEqual([1])
    }
  }),
)

test('the lag of a share group counts the unfinished records on both sides of a gap', () =>
  play(1, async cluster => {
    const { client } = cluster
    const lag = async () => (await fetchShareOffsets(client, 'workers'))[0]!.lag
    await alterShareOffsets(client, 'workers', [{ ...ORDERS, offset: 0 }])
    await backUpAndRestore(cluster)
    await cluster.produce('orders', ['c'])
    expect(await lag()).toBe(3)
    const worker = await new QueueMember(client, 'workers', 'ann', 'orders').settle(1)
    await worker.fetch(5, 1_000)
    await worker.fetch(5, 1_000)
    await worker.acknowledge({ 1: 'accept' })
    expect(await lag()).toBe(2)
  }))

test('a log that has gone back before a recorded gap gets no record inside it', () =>
  play(1, async cluster => {
    const { metadataLog } = cluster.brokers.get(1)!.context.cluster
    const { topicId } = await cluster.client.requireTopic('orders')
    const value = { gaps: [{ start: 2, end: 5e9 }], changedAtMs: 0 }
    const recorded = { type: 'gaps', topicId, index: 0, value } as const
    await metadataLog.change(() => ({ changes: [recorded], result: undefined }))
    await backUpAndRestore(cluster)
    await cluster.produce('orders', ['c'])
    expect(await readBounds(cluster.client, [ORDERS])).toMatchObject([{ end: 5e9 + 1 }])
  }))

test('health warns about a copied folder only if its offsets have not jumped', () =>
  play(1, async cluster => {
    const host = cluster.hosts.get(1)!
    const warning = () =>
      cluster.brokers
        .get(1)!
        .health()
        .find(({ name }) => name === 'data folder')
    await cluster.brokers.get(1)!.close()
    await restoreHost(host, await snapshotOf(host.disk, ['/data']))
    await cluster.start(1)
    expect(warning()).toMatchObject({ ok: true, reason: expect.stringContaining('repair DIR --copy') })
    await backUpAndRestore(cluster)
    expect(warning()).toBeUndefined()
  }))
