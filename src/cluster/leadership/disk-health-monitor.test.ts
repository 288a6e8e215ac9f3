/** @module-tag system */
import { describe, expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { StoreBroker } from '../../../test/support/fixtures/store-broker.ts'
import { pause } from '../../base/clock.ts'
import { commitOffsets } from '../../client/group-offsets.ts'

const SETTINGS = { 'offsets.topic.num.partitions': 3, 'loggerhead.balance.delay.ms': 1_000 }
const nodeOf = (cluster: SimulatedCluster, id: number) => cluster.brokers.get(id)!.context.cluster
const ledBy = (cluster: SimulatedCluster, id: number) =>
  nodeOf(cluster, id).quorum!.replicas.leaders.ledBy(id)
const termsOf = (cluster: SimulatedCluster) =>
  Array.from(nodeOf(cluster, 2).quorum!.replicas, one => one.term)

/** Each fault returns the function that ends it. */
function fill(cluster: SimulatedCluster, id: number, root = '/data') {
  const { disk } = cluster.hosts.get(id)!
  const space = disk.space.bind(disk)
  disk.space = async path => (path === root ? { availableBytes: 20 << 20, totalBytes: 2 ** 30 } : space(path))
  return () => void Object.assign(disk, { space })
}

function slowDown(cluster: SimulatedCluster, id: number, ms = 400) {
  const { disk, clock } = cluster.hosts.get(id)!
  return disk.fail({ on: ['write', 'sync'], times: Infinity, wait: () => pause(clock, ms) })
}

async function writeEverywhere(cluster: SimulatedCluster): Promise<void> {
  await cluster.produce('t', ['record'])
  await commitOffsets(cluster.client, 'g', [{ topic: 't', partition: 0, offset: 1 }])
  await StoreBroker.of(cluster, 2).put('key', 'value')
}

/** Plays a story in which broker 1 leads the topic `t` and the metadata. */
function play(story: (cluster: SimulatedCluster) => Promise<void>): Promise<void> {
  return SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[1, 2, 3]])
    await writeEverywhere(cluster)
    await cluster.pause(4_000)
    expect([nodeOf(cluster, 1).controllerId, ...cluster.leadersOf('t', 1)]).toEqual([1, 1])
    await story(cluster)
  }, SETTINGS)
}

describe.each(Object.entries({ full: fill, slow: slowDown }))('with a %s disk', (_, spoil) => {
  test('a broker hands over all that it leads, and gets nothing back until the disk is well', () =>
    play(async cluster => {
      const heal = spoil(cluster, 1)
      await cluster.produce('t', ['first'])
      await cluster.until(() => ledBy(cluster, 1).length === 0, 8_000)
      await cluster.pause(2_000)
      const terms = termsOf(cluster)
      await writeEverywhere(cluster)
      await nodeOf(cluster, 3).restoreLeaders([[nodeOf(cluster, 3).metadata.findTopic('t')!, 0]])
      await cluster.pause(10_000)
      expect(termsOf(cluster)).toEqual(terms)
      heal()
      await cluster.until(() => cluster.leadersOf('t', 2)[0] === 1)
    }))

  test.each([[[1, 2, 3]], [[1, 2]]])('on each of the brokers %j, no leader changes', ids =>
    play(async cluster => {
      const terms = termsOf(cluster)
      for (const id of ids) spoil(cluster, id)
      await cluster.produce('t', ['first'])
      await cluster.pause(15_000)
      expect(termsOf(cluster)).toEqual(terms)
    }),
  )
})

test.each([[[2, 3]], [[3]]])('a lost leader is replaced although the disks of %j are slow', ids =>
  play(async cluster => {
    for (const id of ids) slowDown(cluster, id)
    cluster.hosts.get(1)!.kill()
    const groups = termsOf(cluster).length
    await cluster.until(() => ledBy(cluster, 2).length + ledBy(cluster, 3).length === groups, 15_000)
  }),
)

test('elections do not overtake each other for long, even if every write takes 2.5 s', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', Array(12).fill([1, 2, 3]))
    await cluster.pause(1_000)
    for (const id of cluster.nodes) slowDown(cluster, id, 2_500)
    await cluster.produce('t', ['first'])
    cluster.hosts.get(1)!.kill()
    const groups = termsOf(cluster).length
    await cluster.until(() => ledBy(cluster, 2).length + ledBy(cluster, 3).length === groups, 30_000)
  }))

test('a partition returns to its preferred leader in one term although all disks are slow', () =>
  play(async cluster => {
    const { replica } = nodeOf(cluster, 1).partitions.require('t', 0)
    const { term } = replica
    slowDown(cluster, 1)
    await cluster.produce('t', ['first'])
    await cluster.until(() => cluster.leadersOf('t', 2)[0]! > 1)
    for (const id of [2, 3]) slowDown(cluster, id)
    for (let count = 0; count < 20; count++) await cluster.produce('t', ['more'])
    expect(replica).toMatchObject({ isLeader: true, term: term + 2 })
  }))

test('a disk that refuses writes counts as full, although it reports free space', () =>
  play(async cluster => {
    cluster.hosts.get(1)!.disk.fail({ on: ['write'], path: /\.log$/, code: 'ENOSPC', times: Infinity })
    await cluster.produce('t', [Buffer.alloc(900_000)])
    await cluster.until(() => ledBy(cluster, 1).length === 0, 5_000)
  }))

test('a broker keeps the partitions on its other disks', () =>
  SimulatedCluster.play(
    async cluster => {
      await cluster.createTopic('t', Array(4).fill([1, 2, 3]))
      fill(cluster, 1, '/b')
      await cluster.pause(5_000)
      const roots = nodeOf(cluster, 1)
        .partitions.ofTopic('t')
        .map(({ log, replica }) => `${log.root} ${replica.isLeader}`)
      expect(new Set(roots)).toEqual(new Set(['/data true', '/b false']))
    },
    { 'log.dirs': '/data,/b' },
  ))
