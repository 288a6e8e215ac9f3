/**
 * Tests brokers that get a replica back, and that still have the log of their earlier one.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { bytesFrom } from '../../../test/support/checkers/replica-contents.ts'
import { OperatedCluster } from '../../../test/support/fixtures/operated-cluster.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { replaceFile } from '../../base/disk.ts'
import { reassignPartitions } from '../../client/admin/reassignments.ts'
import { buildBatch } from '../../protocol/record.ts'
import { baseOffsetOf } from '../../protocol/record-batch.ts'
import { LEADER_EPOCH_FILE, LeaderEpochs } from '../../storage/log/leader-epochs.ts'
import { isReassigning } from '../metadata/metadata-image.ts'

const COMPACTING = {
  'log.cleanup.policy': 'compact',
  'log.roll.ms': 100,
  'log.cleaner.backoff.ms': 200,
  'log.cleaner.min.cleanable.ratio': 0,
  'log.cleaner.delete.retention.ms': 1,
}

async function move(world: OperatedCluster, topic: string, nodes: number[]): Promise<void> {
  const [answer] = await reassignPartitions(world.cluster.client, [{ topic, partition: 0, nodes }])
  expect(answer!.error).toBeUndefined()
}

const whenMoved = (world: OperatedCluster, topic: string) =>
  world.cluster.until(() => !isReassigning(world.node(1).metadata.findTopic(topic)!.partitions[0]!))

test.each([
  ['its metadata', () => {}],
  ['new metadata', (world: OperatedCluster) => world.host(3).disk.lose('/data/__cluster_metadata-0')],
])('a deleted key does not come back with a replica that was away, on a broker with %s', (_, prepare) =>
  SimulatedCluster.play(async cluster => {
    const world = new OperatedCluster(cluster)
    const partitionOn = (id: number) => world.node(id).partitions.require('c', 0)
    const hasKey = async (id: number) => (await bytesFrom(partitionOn(id).log, 0)).includes('doomed')
    const write = async (key: string, value: string | null) => {
      const batch = buildBatch([{ key, value, timestamp: world.cluster.client.clock.wall() }])
      await (await partitionOn(world.leaderOf('c')).append(batch, null)).done
      await world.cluster.pause(500)
    }
    await world.cluster.createTopic('c', [[1, 2, 3]])
    await world.whenWhole()
    await write('doomed', 'value')
    await world.stop(3)
    await move(world, 'c', [1, 2])
    await whenMoved(world, 'c')
    await write('doomed', null)
    for (let round = 0; round < 8; round++) await write('other', 'value')
    expect(await hasKey(1)).toBe(false)

    await move(world, 'c', [1, 2, 3])
    prepare(world)
    await world.start(3)
    await world.whenWhole()
    expect(await hasKey(3)).toBe(false)
  }, COMPACTING),
)

test('a log is copied although its epochs begin only at the first batch that compaction has left', () =>
  SimulatedCluster.play(async cluster => {
    const world = new OperatedCluster(cluster)
    const logOn = (id: number) => world.node(id).partitions.require('c', 0).log
    await cluster.createTopic('c', [[3]])
    await world.whenWhole()
    for (let round = 0; round < 4; round++) {
      const batch = buildBatch([{ key: 'key', value: 'value', timestamp: cluster.client.clock.wall() }])
      await (await world.node(3).partitions.require('c', 0).append(batch, null)).done
      await cluster.pause(500)
    }
    const first = baseOffsetOf(await bytesFrom(logOn(3), 0), 0)
    expect(first).toBeGreaterThan(0)
    await cluster.brokers.get(3)!.close()
    // A repair and a restore rebuild the epochs like this.
    const epochs = LeaderEpochs.of([{ epoch: 0, startOffset: first }])
    await replaceFile(world.host(3).disk, `/data/c-0/${LEADER_EPOCH_FILE}`, epochs.format())
    world.kill(3)
    await world.start(3)
    await move(world, 'c', [3, 1])
    await whenMoved(world, 'c')
    expect(logOn(1).endOffset).toBe(4)
    expect(logOn(1).epochs.epochAt(0)).toBe(0)
  }, COMPACTING))

test('a replica that returns to another log directory leaves no log in the first one', () =>
  OperatedCluster.play(async world => {
    await world.stop(3)
    world.ownSettings.set(3, { 'log.dirs': '/data,/second', 'cordoned.log.dirs': '/data' })
    await world.start(3)
    await world.whenWhole()
    await world.stop(3)
    await move(world, 't', [1, 2])
    await whenMoved(world, 't')
    await move(world, 't', [1, 2, 3])
    await world.start(3)
    await world.whenWhole()
    expect(world.node(3).partitions.require('t', 0).log.path).toBe('/second/t-0')
    expect(await world.host(3).disk.list('/data')).not.toContain('t-0')
  }))
