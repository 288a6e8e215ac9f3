/**
 * Reassigns a compacted partition whose replicas are corrupt. No patch fits such a replica, so it must be
 * rebuilt, and the reassignment must neither remove what that requires nor wait for ever.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { entriesOf } from '../../../test/support/checkers/replica-contents.ts'
import { compactTo, DamagedPartition, UNCACHED } from '../../../test/support/fixtures/damaged-partition.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { readWhole } from '../../base/disk.ts'
import { silentLogger } from '../../base/logger.ts'
import { createTopics } from '../../client/topics.ts'
import { buildBatch } from '../../protocol/record.ts'
import { isReassigning, nodesOf } from '../metadata/metadata-image.ts'

const OFFSETS = Array.from({ length: 35 }, (_, offset) => offset)
/** Compaction leaves a gap at the end of each closed segment. */
const KEPT = OFFSETS.filter(offset => offset % 10 !== 9)

/** Plays a scenario on four brokers, of which `nodeIds` have the partition. */
const play = (nodeIds: number[], scenario: (cluster: SimulatedCluster) => Promise<void>, settings = {}) =>
  SimulatedCluster.playOn(
    {
      brokers: 4,
      services: [],
      logger: silentLogger,
      settings: { ...UNCACHED, 'min.insync.replicas': 1, ...settings },
    },
    async cluster => {
      const partition = new DamagedPartition(cluster, 't')
      await cluster.createTopic('t', [nodeIds])
      await cluster.until(() => partition.leader !== -1)
      for (const offset of OFFSETS) {
        await partition.append(`key ${offset}`)
        if (KEPT.includes(offset)) continue
        await cluster.pause(300)
        for (const nodeId of nodeIds) cluster.partitionOn(nodeId).log.roll()
      }
      await cluster.pause(1_000)
      for (const nodeId of nodeIds) await compactTo(cluster, nodeId, KEPT)
      await scenario(cluster)
    },
  )

/** Corrupts the batch at the first offset on broker 1, and so on. A read then finds each. */
async function corrupt(cluster: SimulatedCluster, ...offsets: number[]): Promise<void> {
  for (const [at, offset] of offsets.entries()) await new DamagedPartition(cluster, 't').flip(at + 1, offset)
  for (const at of offsets.keys())
    await expect(entriesOf(cluster.partitionOn(at + 1))).rejects.toThrow('corrupt')
}

const imageOf = ({ brokers }: SimulatedCluster) =>
  brokers.get(1)!.context.cluster.metadata.findTopic('t')!.partitions[0]!

async function expectWholeOn(cluster: SimulatedCluster, nodeIds: number[]): Promise<void> {
  const isWhole = (nodeId: number) => cluster.findPartition(nodeId)?.log.damagedSegments.isEmpty
  await cluster.pause(1_000)
  await cluster.until(() => !isReassigning(imageOf(cluster)) && nodeIds.every(isWhole), 300_000)
  expect(nodesOf(imageOf(cluster))).toEqual(nodeIds)
  for (const nodeId of nodeIds)
    expect((await entriesOf(cluster.partitionOn(nodeId))).map(({ offset }) => offset)).toEqual(KEPT)
}

test.each([
  ['runs', false],
  ['is down', true],
])('a reassignment to a corrupt replica keeps a good copy for it, while the third broker %s', (_, isDown) =>
  play([1, 2, 3], async cluster => {
    if (isDown) await cluster.brokers.get(3)!.close()
    await corrupt(cluster, 15)
    await cluster.reassign('t', [1])
    await expectWholeOn(cluster, [1])
  }),
)

test.each([
  [[1, 2, 3], [1]],
  [[2, 1], [1]],
  [
    [1, 2, 3],
    [1, 2],
  ],
])('corruption that nobody has read costs no record when %j shrink to %j', (nodeIds, wanted) =>
  play(nodeIds, async cluster => {
    for (const nodeId of wanted) await new DamagedPartition(cluster, 't').flip(nodeId, 15)
    await cluster.reassign('t', wanted)
    await expectWholeOn(cluster, wanted)
  }),
)

test.each([
  ['has restarted', true],
  ['is down', false],
])('a reassignment keeps a good copy for a corrupt replica whose broker %s', (_, isBack) =>
  play([1, 2, 3], async cluster => {
    await corrupt(cluster, 15)
    await cluster.brokers.get(1)!.close()
    if (isBack) await cluster.start(1)
    await cluster.reassign('t', [1])
    await cluster.pause(5_000)
    if (!isBack) await cluster.start(1)
    await expectWholeOn(cluster, [1])
  }),
)

test('the only replica stays until its successor has read back its copy', () =>
  play([2], async cluster => {
    await cluster.reassign('t', [1])
    while ((cluster.findPartition(1)?.log.durableEnd ?? 0) < OFFSETS.length) await cluster.pause(1)
    await cluster.partitionOn(1).log.writeOut()
    await new DamagedPartition(cluster, 't').flip(1, 15)
    cluster.partitionOn(1).log.dropTail()
    await expectWholeOn(cluster, [1])
  }))

test.each([
  [5, 5, 25],
  [5, 25, 25],
  [25, 5, 5],
])('a corrupt replica stays while it has a batch that all others have lost (%i, %i, %i)', (...offsets) =>
  play([1, 2, 3], async cluster => {
    await corrupt(cluster, ...offsets)
    await cluster.reassign('t', [1, 2])
    await expectWholeOn(cluster, [1, 2])
  }),
)

test('if all replicas are corrupt, a reassignment to one waits, and they are rebuilt once it is cancelled', () =>
  play([1, 2, 3], async cluster => {
    await cluster.reassign('t', [1])
    await corrupt(cluster, 25, 5, 5)
    await cluster.pause(20_000)
    expect(imageOf(cluster).voters).toHaveLength(3)
    await cluster.reassign('t', null)
    await expectWholeOn(cluster, [1, 2, 3])
  }))

test.each([
  ['a compacted', 10],
  ['the active', 30],
])('a reassignment notices that the open file of %s segment was deleted', (_, baseOffset) =>
  play([1, 2, 3], async cluster => {
    await entriesOf(cluster.partitionOn(1))
    await cluster.hosts.get(1)!.disk.remove(cluster.partitionOn(1).log.findSegment(baseOffset)!.path)
    await cluster.reassign('t', [1])
    await expectWholeOn(cluster, [1])
    await cluster.brokers.get(1)!.close()
    await cluster.start(1)
    await expectWholeOn(cluster, [1])
  }),
)

test('a leader that must leave lets its successors be rebuilt, if one is corrupt and the other lost', () =>
  play([2, 1], async cluster => {
    await corrupt(cluster, 15)
    await cluster.reassign('t', [1, 4])
    while (!imageOf(cluster).voters.some(({ nodeId }) => nodeId === 4)) await cluster.pause(1)
    cluster.hosts.get(4)!.kill()
    cluster.hosts.get(4)!.loseDisk()
    await cluster.start(4)
    await expectWholeOn(cluster, [1, 4])
  }))

test.each([
  ['was read', true],
  ['is unknown', false],
])('a broker that is down keeps the only good copy, if the corruption of the others %s', (_, isRead) =>
  play([1, 2, 3], async cluster => {
    await cluster.brokers.get(3)!.close()
    if (isRead) await corrupt(cluster, 15, 15)
    else for (const nodeId of [1, 2]) await new DamagedPartition(cluster, 't').flip(nodeId, 15)
    await cluster.reassign('t', [1, 2])
    await cluster.pause(30_000)
    await cluster.start(3)
    await expectWholeOn(cluster, [1, 2])
  }),
)

test.each([
  [[15], [1, 2]],
  [
    [5, 25],
    [1, 2, 4],
  ],
])(
  'a dead broker is removed although others are corrupt at %j, if %j can have every batch',
  (offsets, wanted) =>
    play([1, 2, 3], async cluster => {
      await cluster.brokers.get(3)!.close()
      await corrupt(cluster, ...offsets)
      await cluster.reassign('t', wanted)
      await expectWholeOn(cluster, wanted)
    }),
)

test.each([
  [
    'the corrupt records are deleted',
    (cluster: SimulatedCluster) => cluster.partitionOn(cluster.leadersOf('t', 1)[0]!).deleteRecordsBefore(20),
  ],
  [
    'it returns with an empty disk',
    (cluster: SimulatedCluster) => {
      cluster.hosts.get(3)!.loseDisk()
      return cluster.start(3)
    },
  ],
])('a dead broker with the only good copy is removed once %s', (_, giveUp) =>
  play([1, 2, 3], async cluster => {
    await cluster.brokers.get(3)!.close()
    await corrupt(cluster, 15, 15)
    await cluster.reassign('t', [1, 2])
    await cluster.pause(30_000)
    expect(imageOf(cluster).voters).toHaveLength(3)
    await giveUp(cluster)
    await cluster.until(() => imageOf(cluster).voters.length === 2)
  }),
)

test.each([
  { nodeIds: [1], baseOffset: 10 },
  { nodeIds: [1], baseOffset: 30 },
  { nodeIds: [1, 2], baseOffset: 10 },
])(
  'segment $baseOffset is restored from its open file, if it is deleted on all of $nodeIds',
  ({ nodeIds, baseOffset }) =>
    play(
      nodeIds,
      async cluster => {
        for (const nodeId of nodeIds) {
          await entriesOf(cluster.partitionOn(nodeId))
          await cluster.hosts
            .get(nodeId)!
            .disk.remove(cluster.partitionOn(nodeId).log.findSegment(baseOffset)!.path)
        }
        await cluster.pause(30_000)
        for (const nodeId of nodeIds) {
          cluster.hosts.get(nodeId)!.kill()
          await cluster.start(nodeId)
        }
        await expectWholeOn(cluster, nodeIds)
      },
      { 'loggerhead.scrub.interval.ms': 1_000 },
    ),
)

test.each([
  [25, 15],
  [15, 5],
])('two replicas that are corrupt at %i and %i, around a gap, fill a third one between them', (...offsets) =>
  play([1, 2], async cluster => {
    await corrupt(cluster, ...offsets)
    await cluster.pause(10_000)
    await cluster.reassign('t', [1, 2, 3])
    await expectWholeOn(cluster, [1, 2, 3])
  }),
)

test('a corrupt leader hands over unasked, so that a dead broker can be removed', () =>
  play([1, 2, 3], async cluster => {
    await cluster.brokers.get(3)!.close()
    // Broker 2 gives the leadership back, and is then patched.
    await new DamagedPartition(cluster, 't').flip(1, 5)
    await new DamagedPartition(cluster, 't').flip(2, 32)
    await cluster.reassign('t', [1, 2])
    await expectWholeOn(cluster, [1, 2])
  }))

test.each([[[1, 2]], [[1, 2, 3]]])(
  'a gap that only a dead broker could explain is accepted once it returns empty, and %j are wanted',
  wanted =>
    play([1, 2, 3], async cluster => {
      const guard = cluster.partitionOn(1).log.findSegment(10)!.file('.guard')
      for (const nodeId of [1, 2, 3]) await cluster.brokers.get(nodeId)!.close()
      for (const nodeId of [1, 2]) await cluster.hosts.get(nodeId)!.disk.remove(guard)
      await Promise.all([1, 2].map(nodeId => cluster.start(nodeId)))
      await cluster.pause(5_000)
      await cluster.reassign('t', wanted)
      await cluster.pause(30_000)
      expect(imageOf(cluster).voters).toHaveLength(3)
      cluster.hosts.get(3)!.loseDisk()
      await cluster.start(3)
      await expectWholeOn(cluster, wanted)
    }),
)

test.each([
  ['disabled', { 'loggerhead.scrub.interval.ms': 0 }],
  ['slow', { 'loggerhead.scrub.bytes.per.second': 65_536 }],
])('a rebuild waits until the other replicas have read their copies, if the scrubber is %s', (_, settings) =>
  play(
    [1, 2, 3],
    async cluster => {
      const partition = new DamagedPartition(cluster, 't')
      const large = { key: 'large', value: 'x'.repeat(900_000), timestamp: cluster.client.clock.wall() }
      for (const nodeId of [1, 2, 3]) cluster.partitionOn(nodeId).log.roll()
      await (await cluster.partitionOn(partition.leader).append(buildBatch([large]), null)).done
      await partition.append('last')
      await cluster.pause(1_000)
      for (const nodeId of [1, 2, 3]) {
        await cluster.brokers.get(nodeId)!.context.directories[0]!.checkpoint()
        cluster.partitionOn(nodeId).log.dropTail()
      }
      for (const nodeId of [1, 2]) await partition.flip(nodeId, 36)
      await partition.flip(3, 5)
      const { id } = cluster.partitionOn(3).replica
      await expect(entriesOf(cluster.partitionOn(3))).rejects.toThrow('corrupt')
      await cluster.until(
        () => cluster.findPartition(3)?.replica.id !== id && !isReassigning(imageOf(cluster)),
        120_000,
      )
      for (const nodeId of [1, 2, 3])
        expect((await entriesOf(cluster.partitionOn(nodeId))).map(({ offset }) => offset)).toEqual([
          ...KEPT,
          35,
          36,
        ])
    },
    settings,
  ),
)

test('a deleted segment is restored from its open file although one of its batches is corrupt', () =>
  play(
    [1],
    async cluster => {
      const { disk } = cluster.hosts.get(1)!
      const { log } = cluster.partitionOn(1)
      await entriesOf(cluster.partitionOn(1))
      await new DamagedPartition(cluster, 't').flip(1, 34)
      const { path } = log.findSegment(30)!
      const bytes = await readWhole(disk, path)
      await disk.remove(path)
      await cluster.pause(30_000)
      expect((await readWhole(disk, path)).equals(bytes)).toBe(true)
      expect(Array.from(log.damagedSegments, ({ baseOffset }) => baseOffset)).toEqual([30])
    },
    { 'loggerhead.scrub.interval.ms': 1_000 },
  ))

test('a scrub that could not open a file vouches for nothing', () =>
  play([1, 2], async cluster => {
    const partition = new DamagedPartition(cluster, 't')
    await partition.flip(1, 25)
    await partition.flip(2, 5)
    cluster.hosts.get(1)!.disk.fail({ on: 'open', path: /t-0\/0+20\.index/, code: 'EMFILE', times: 1 })
    await expect(entriesOf(cluster.partitionOn(2))).rejects.toThrow('corrupt')
    await cluster.pause(60_000)
    await cluster.reassign('t', [1, 2, 3])
    await expectWholeOn(cluster, [1, 2, 3])
  }))

test('a rebuild that had to wait for a broker does not rely on a scrub from before', () =>
  play([1, 2, 3], async cluster => {
    const partition = new DamagedPartition(cluster, 't')
    await partition.flip(2, 25)
    await cluster.brokers.get(2)!.close()
    await partition.flip(3, 5)
    await expect(entriesOf(cluster.partitionOn(3))).rejects.toThrow('corrupt')
    await cluster.pause(90_000)
    await partition.flip(1, 25)
    await cluster.start(2)
    await cluster.pause(30_000)
    await expectWholeOn(cluster, [1, 2, 3])
  }))

test('the leadership does not return to a preferred replica that is corrupt', () =>
  play(
    [1, 2, 3],
    async cluster => {
      await cluster.brokers.get(3)!.close()
      await corrupt(cluster, 15)
      await cluster.until(() => cluster.partitionOn(2).replica.isServing)
      const { term } = cluster.partitionOn(2).replica
      await cluster.pause(20_000)
      expect(cluster.partitionOn(2).replica.term).toBe(term)
    },
    { 'leader.imbalance.check.interval.seconds': 1 },
  ))

test('a leader that has no room for a patch hands over again, if it is elected again', () =>
  play([1, 2, 3], async cluster => {
    await cluster.brokers.get(3)!.close()
    cluster.hosts.get(1)!.disk.fail({ on: 'write', path: '.log.cleaned', code: 'ENOSPC', times: Infinity })
    await corrupt(cluster, 32)
    await cluster.until(() => cluster.partitionOn(2).replica.isServing)
    await cluster.pause(10_000)
    expect(cluster.partitionOn(1).log.damagedSegments.isEmpty).toBe(false)
    cluster.partitionOn(2).replica.transferLeadership(1)
    await cluster.until(() => cluster.partitionOn(1).replica.isServing)
    await cluster.reassign('t', [1, 2])
    await cluster.until(() => imageOf(cluster).voters.length === 2)
  }))

test('a move that waits for a good copy does not keep the balancer from replacing a dead broker', () =>
  play(
    [1, 2, 3],
    async cluster => {
      await createTopics(cluster.client, [
        { name: 'u', partitions: 8, replicationFactor: 3, configs: new Map() },
      ])
      await cluster.brokers.get(3)!.close()
      await corrupt(cluster, 15, 15)
      await cluster.reassign('t', [1, 2])
      const { metadata } = cluster.brokers.get(1)!.context.cluster
      await cluster.until(
        () => metadata.findTopic('u')!.partitions.every(one => !nodesOf(one).includes(3)),
        120_000,
      )
    },
    { 'loggerhead.balance.delay.ms': 500, 'loggerhead.balance.rebuild.delay.ms': 20_000 },
  ))

test('a rebuild does not rely on a replica that a new goal has dropped while it was refilled', () =>
  play([1, 2, 3], async cluster => {
    await corrupt(cluster, 5, 15, 25)
    await cluster.until(() => imageOf(cluster).learners.length > 0)
    await cluster.reassign(
      't',
      imageOf(cluster).voters.map(({ nodeId }) => nodeId),
    )
    await cluster.pause(20_000)
    await cluster.reassign('t', [1, 2, 4])
    await expectWholeOn(cluster, [1, 2, 4])
  }))
