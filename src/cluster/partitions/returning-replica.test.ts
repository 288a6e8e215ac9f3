/**
 * Tests brokers that get a replica back, and that still have the log of their earlier one.
 *
 * @module-tag system
 */
import { expect, test, vi } from 'vitest'
import { bytesFrom, entriesOf } from '../../../test/support/checkers/replica-contents.ts'
import { listeningLogger } from '../../../test/support/fixtures/one-log.ts'
import { OperatedCluster } from '../../../test/support/fixtures/operated-cluster.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { replaceFile } from '../../base/disk.ts'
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
    await world.cluster.reassign('c', [1, 2])
    await whenMoved(world, 'c')
    await write('doomed', null)
    for (let round = 0; round < 8; round++) await write('other', 'value')
    expect(await hasKey(1)).toBe(false)

    await world.cluster.reassign('c', [1, 2, 3])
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
    await world.cluster.reassign('c', [3, 1])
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
    await world.cluster.reassign('t', [1, 2])
    await whenMoved(world, 't')
    await world.cluster.reassign('t', [1, 2, 3])
    await world.start(3)
    await world.whenWhole()
    expect(world.node(3).partitions.require('t', 0).log.path).toBe('/second/t-0')
    expect(await world.host(3).disk.list('/data')).not.toContain('t-0')
  }))

test('a broker that is killed while a removed replica returns does not report corruption', () =>
  SimulatedCluster.playOn({ brokers: 3, services: [] }, async cluster => {
    await cluster.createTopic('t', [[1, 2, 3]])
    await cluster.produce('t', ['a'])
    await cluster.until(() => cluster.partitionOn(2).log.committedEnd === 1)
    const { identity } = cluster.partitionOn(2).log
    const directory = cluster.brokers.get(2)!.context.directories[0]!
    await directory.checkpoint()
    await cluster.reassign('t', [1, 3])
    await cluster.until(() => !directory.holds(identity))
    vi.spyOn(directory, 'openLog').mockReturnValueOnce(new Promise(() => {}))
    await cluster.reassign('t', [1, 3, 2])
    // The replica of this topic proves to the next start that the metadata before it is committed.
    await cluster.createTopic('later', [[2]])
    cluster.hosts.get(2)!.kill()
    const { logger, lines } = listeningLogger()
    cluster.logger = logger
    await cluster.start(2)
    await cluster.until(
      () =>
        cluster.findPartition(2)?.log.committedEnd === 1 && cluster.partitionOn(1).replica.inSync.includes(2),
    )
    expect(lines.filter(line => /^(log-damaged|replicas-lost)/.test(line))).toEqual([])
  }))

test.each(['kill', 'cutPower'] as const)(
  'the only replica survives %s if a checkpoint has run during the removal of its predecessor',
  crash =>
    SimulatedCluster.playOn({ brokers: 3, services: [] }, async cluster => {
      await cluster.createTopic('t', [[2]])
      await cluster.produce('t', ['a'])
      const { log } = cluster.partitionOn(2)
      await log.rollEarly() // the successor has other segments
      await cluster.produce('t', ['b'])
      const directory = cluster.brokers.get(2)!.context.directories[0]!
      await directory.checkpoint()
      const host = cluster.hosts.get(2)!
      const rename = host.disk.rename.bind(host.disk)
      host.disk.rename = async (from, to) => {
        if (from === log.path) await directory.checkpoint()
        return rename(from, to)
      }
      const isServing = () => cluster.findPartition(2)?.replica.isServing === true
      await cluster.reassign('t', [1])
      await cluster.until(() => !directory.holds(log.identity))
      await cluster.pause(5_000)
      await cluster.reassign('t', [2])
      await cluster.until(() => isServing() && !cluster.findPartition(1))
      await cluster.produce('t', ['c'])
      await cluster.pause(60_000)
      host[crash]()
      await cluster.start(2)
      await cluster.until(isServing)
      const entries = await entriesOf(cluster.partitionOn(2))
      expect(entries.map(({ value }) => `${value}`)).toEqual(['a', 'b', 'c'])
    }),
)

test.each([0, 40, 80, 120, 160])(
  'a replica that returns %i ms after a write does not vote because its predecessor was in sync',
  ms =>
    SimulatedCluster.playOn({ brokers: 3, services: [] }, async cluster => {
      await cluster.createTopic('t', [[1, 3]])
      await cluster.produce('t', ['a'])
      await cluster.pause(ms)
      const { metadata } = cluster.brokers.get(1)!.context.cluster
      const voters = () => metadata.findTopic('t')!.partitions[0]!.voters.map(({ nodeId }) => nodeId)
      cluster.brokers.get(3)!.context.directories[0]!.openLog = () => new Promise(() => {})
      await cluster.reassign('t', [1])
      await cluster.until(() => voters().length === 1)
      await cluster.reassign('t', [1, 3])
      await cluster.pause(5_000)
      expect(voters()).toEqual([1])
    }),
)
