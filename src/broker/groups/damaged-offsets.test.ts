import { expect, test } from 'vitest'
import { DamagedPartition, restartAfter } from '../../../test/support/fixtures/damaged-partition.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { commitOffsets, fetchCommitted } from '../../client/group-offsets.ts'

const NODES = [1, 2, 3]
const SETTINGS = { 'offsets.topic.num.partitions': 1, 'offsets.topic.replication.factor': 3 }

/** Commits an offset for each of ten groups, and closes the segment that has them. */
async function commitTen(cluster: SimulatedCluster): Promise<DamagedPartition> {
  await cluster.createTopic('t', [NODES])
  const commit = (offset: number) =>
    commitOffsets(cluster.client, `group ${offset}`, [{ topic: 't', partition: 0, offset }])
  for (let offset = 0; offset < 10; offset++) await commit(offset)
  const partition = new DamagedPartition(cluster, '__consumer_offsets')
  await partition.roll()
  await commit(10)
  await partition.settle()
  return partition
}

/** Starts all brokers without their engines, so that the coordinator must replay the damaged log. */
async function replayAfter(cluster: SimulatedCluster, flips: readonly (() => void)[]): Promise<void> {
  const losses = [...cluster.hosts.values()].map(host => () => host.loseFolder('/data/engine-lsm'))
  await restartAfter(cluster, [...flips, ...losses])
  for (let offset = 0; offset < 10; offset++)
    expect(await fetchCommitted(cluster.client, `group ${offset}`)).toMatchObject([{ offset }])
}

test('no commit is lost if each replica of the offsets has a flipped bit', { tags: 'system' }, () =>
  SimulatedCluster.play(async cluster => {
    const partition = await commitTen(cluster)
    const files = await partition.filesOf(1)
    await replayAfter(cluster, await Promise.all(NODES.map(id => partition.aimAt(id, id * 2))))
    await cluster.pause(3_000)
    for (const id of NODES) expect((await partition.filesOf(id)).startsWith(files)).toBe(true)
  }, SETTINGS),
)

test('a coordinator whose compacted offsets are damaged is replaced', { tags: 'system' }, () =>
  SimulatedCluster.play(
    async cluster => {
      const partition = await commitTen(cluster)
      await cluster.until(() => NODES.every(id => partition.on(id).log.cleanedTo >= 10), 120_000)
      const { leader } = partition
      const old = partition.on(leader).replica.id
      await replayAfter(cluster, [await partition.aimAt(leader, 4)])
      await cluster.until(() => partition.isReplaced(leader, old))
    },
    { ...SETTINGS, 'log.cleaner.backoff.ms': 500 },
  ),
)
