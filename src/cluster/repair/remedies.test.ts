/**
 * Does on three brokers what messages and pages tell an operator to do, in virtual time. Most remedies are
 * applied to a broker that has confirmed records which another one lacks.
 *
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import { copyFolder } from '../../../test/support/fixtures/copied-folder.ts'
import { forgetWhileAnotherLags, OperatedCluster } from '../../../test/support/fixtures/operated-cluster.ts'
import { backUpHost, recoverPartitions } from '../../../test/support/fixtures/simulated-restore.ts'
import {
  recoverFolder,
  restoreSnapshot,
  takeSnapshot,
} from '../../../test/support/harness/simulation/operator.ts'
import { type Disk, readWhole, replaceFile } from '../../base/disk.ts'
import { AlterPartitionReassignments } from '../../protocol/messages/alter-partition-reassignments.ts'
import { buildBatch } from '../../protocol/record.ts'
import { repairCopy } from '../../storage/directory/restore-copy.ts'

const META = '/data/meta.properties'
const CHECKPOINT = 'loggerhead-checkpoint'
const MOVE_AWAY = /Move loggerhead-checkpoint and the directory journal aside/
const TWO_FOLDERS = { 'log.dirs': '/data,/b' }

/** Returns what a command needs that runs on the folder of broker 2. */
const folderOf = (world: OperatedCluster) => ({ ...world.host(2).boot(), root: '/data' })

function remove(world: OperatedCluster, ...paths: string[]): void {
  for (const path of paths) world.host(2).disk.lose(path)
}

async function followAdviceOnCheckpoint(world: OperatedCluster, root = '/data'): Promise<void> {
  await world.expectRefusal(2, MOVE_AWAY)
  remove(world, `${root}/${CHECKPOINT}`, `${root}/journal`)
}

describe('move the checkpoint and the journal away', () => {
  test.each(['/data', '/b'])('if the checkpoint of %s, one of two folders, is damaged', root =>
    forgetWhileAnotherLags(
      world => {
        world.host(2).disk.flip(`${root}/${CHECKPOINT}`, 30)
        return followAdviceOnCheckpoint(world, root)
      },
      { settings: TWO_FOLDERS },
    ),
  )

  test('if the checkpoint is missing after a crash', () =>
    forgetWhileAnotherLags(async world => {
      await world.start(1, 2)
      await world.write()
      world.kill(1, 2)
      remove(world, `/data/${CHECKPOINT}`)
      await followAdviceOnCheckpoint(world)
    }))

  test('and use an empty folder if the metadata is gone too', () =>
    forgetWhileAnotherLags(async world => {
      remove(world, `/data/${CHECKPOINT}`, '/data/__cluster_metadata-0')
      await followAdviceOnCheckpoint(world)
      await world.expectRefusal(
        2,
        /no directory in log.dirs contains the cluster metadata.* an empty directory/,
      )
      remove(world, '/data')
    }))
})

describe('meta.properties', () => {
  test('is removed if Apache Kafka has written it', () =>
    forgetWhileAnotherLags(async world => {
      await replaceFile(folderOf(world).disk, META, Buffer.from('cluster.id=x\nnode.id=2\nversion=1\n'))
      await world.expectRefusal(2, /Remove that file and start again/)
      remove(world, META)
    }))

  test.each(['this folder', 'the folder that the broker had before'])(
    'is restored from a backup of %s',
    of => {
      let saved: Buffer
      const prepare = async (world: OperatedCluster) => {
        saved = await readWhole(world.host(2).disk, META)
        if (of === 'this folder') return
        await world.stop(2)
        remove(world, '/data')
        await world.start(2)
        await world.whenWhole()
      }
      const restore = async (world: OperatedCluster) => {
        remove(world, META, `/data/${CHECKPOINT}`)
        await world.expectRefusal(2, /Restore the file from a backup/)
        await replaceFile(folderOf(world).disk, META, saved)
        await followAdviceOnCheckpoint(world)
      }
      return forgetWhileAnotherLags(restore, { prepare })
    },
  )

  test('is missing for good, and the broker gets an empty folder', () =>
    forgetWhileAnotherLags(async world => {
      remove(world, META, `/data/${CHECKPOINT}`, '/data/journal')
      await world.expectRefusal(2, /choose an empty directory/)
      remove(world, '/data')
    }))
})

describe('one broker gets an old copy of its folder', () => {
  const backUp = async (world: OperatedCluster) =>
    (await backUpHost({ disk: world.host(2).disk, clock: world.cluster.client.clock }, ['/data'])).disk
  const snapshot = (world: OperatedCluster) => takeSnapshot(world.host(2))
  const repair = (isSurelyCopy: boolean) => async (world: OperatedCluster) =>
    expect(await repairCopy({ ...folderOf(world), isSurelyCopy })).toBeDefined()

  test.each<[string, (world: OperatedCluster) => Disk | Promise<Disk>, (world: OperatedCluster) => unknown]>([
    ['a backup', backUp, () => {}],
    ['a copy made with cp, and repair', snapshot, repair(false)],
  ])('%s', (_, save, finish) => {
    let saved: Disk
    const restore = async (world: OperatedCluster) => {
      remove(world, '/data')
      await copyFolder(saved, '/data', folderOf(world).disk, '/data')
      await finish(world)
    }
    return forgetWhileAnotherLags(restore, { prepare: async world => (saved = await save(world)) })
  })

  test('a snapshot that nobody can recognise, and repair --copy', () =>
    forgetWhileAnotherLags(async world => {
      const saved = snapshot(world)
      await world.start(1, 2)
      await world.write()
      await world.stop(2, 1)
      restoreSnapshot(world.host(2), saved)
      await repair(true)(world)
    }))
})

describe('a replica whose producers are in no file', () => {
  /** Lets a producer write to a topic whose first segments are then deleted. */
  async function prepare(world: OperatedCluster): Promise<void> {
    await world.cluster.createTopic('p', [[1, 2, 3]])
    await world.append('p', 'first')
    const partition = world.node(world.leaderOf('p')).partitions.require('p', 0)
    for (let baseSequence = 0; baseSequence < 4; baseSequence++) {
      const records = [
        { key: null, value: 'x'.repeat(600_000), timestamp: world.cluster.client.clock.wall() },
      ]
      await (
        await partition.append(buildBatch(records, { producerId: 7, producerEpoch: 0, baseSequence }), null)
      ).done
    }
    await world.cluster.until(
      () => world.node(2).partitions.require('p', 0).log.segments[0]!.baseOffset > 0,
      600_000,
    )
  }

  test('is replaced without an operator', () =>
    forgetWhileAnotherLags(
      async world => {
        const names = await folderOf(world).disk.list('/data/p-0')
        remove(
          world,
          ...names.filter(name => /\.snapshot$|^base$/.test(name)).map(name => `/data/p-0/${name}`),
        )
      },
      {
        prepare,
        settings: {
          'log.segment.bytes': 1 << 20,
          'log.retention.bytes': 1 << 20,
          'log.retention.ms': -1,
          'log.retention.check.interval.ms': 1_000,
        },
      },
    ))
})

describe('a folder that was left out of log.dirs', () => {
  async function restartWith(world: OperatedCluster, root: string): Promise<void> {
    await world.stop(2)
    world.ownSettings.set(2, { 'log.dirs': root })
    await world.start(2)
    await world.write()
  }

  test('is added again', () =>
    forgetWhileAnotherLags(world => world.ownSettings.clear(), {
      prepare: world => restartWith(world, '/data').then(() => world.whenWhole()),
      settings: TWO_FOLDERS,
    }))

  test('keeps the partitions that have no other replica, and serves them when it is listed', () =>
    OperatedCluster.play(async world => {
      const topics = ['a', 'b']
      for (const topic of topics) {
        await world.cluster.createTopic(topic, [[2]])
        await world.append(topic, 'one')
      }
      const roots = topics.map(topic => world.node(2).partitions.require(topic, 0).log.root)
      expect(roots).toEqual(['/data', '/b'])
      await restartWith(world, '/b')
      await world.stop(2)
      world.ownSettings.clear()
      await world.expectRefusal(2, /was temporarily left out of log.dirs.* Keep the other directory/)
      for (const [index, topic] of topics.entries()) {
        world.ownSettings.set(2, { 'log.dirs': roots[index] })
        await world.start(2)
        await world.append(topic, 'two')
        expect(await world.countOn(2, topic)).toBe(2)
        await world.stop(2)
      }
    }, TWO_FOLDERS))

  test.each(['/data', '/b'])('has the old metadata, and only %s is listed', root =>
    forgetWhileAnotherLags(
      async world => {
        world.ownSettings.clear()
        await world.expectRefusal(2, /both contain cluster metadata.* List only one of them/)
        world.ownSettings.set(2, { 'log.dirs': root })
      },
      { prepare: world => restartWith(world, '/b').then(() => world.whenWhole()), settings: TWO_FOLDERS },
    ),
  )
})

describe('if the metadata has two histories', () => {
  /** Lets broker 2 go back unnoticed. Broker 1 returns and finds the difference. A restart is no help. */
  async function diverge(world: OperatedCluster): Promise<void> {
    const { cluster } = world
    const create = async (topic: string, brokers: number[]) => {
      await cluster.until(() => brokers.includes(world.node(2).controllerId))
      await cluster.createTopic(topic, [brokers], 2)
      await world.append(topic, 'one')
      await cluster.pause(500)
    }
    await world.stop(3)
    const snapshot = takeSnapshot(world.host(2))
    await create('of-1', [1, 2])
    await world.stop(2, 1)
    restoreSnapshot(world.host(2), snapshot)
    await world.start(2, 3)
    await create('of-3', [3, 2])
    const ends = [world.start(1).then(() => cluster.brokers.get(1)!.failed), cluster.brokers.get(3)!.failed]
    const failure = await Promise.race(ends.map(one => one.catch(error => error)))
    expect(failure.message).toMatch(/Restart the node.* loggerhead cluster recover --help/)
    world.kill(1, 2, 3)
    void world.start(1, 2, 3)
    await world.whenLogged(/no-controller: .* loggerhead cluster recover --help/)
  }

  test.each([1, 3])('the cluster goes on with that of broker %i, as after a lost majority', id =>
    OperatedCluster.play(async world => {
      await diverge(world)
      world.kill(1, 2, 3)
      await recoverFolder(world.host(id), '/data')
      for (const other of [2, 4 - id]) world.host(other).loseDisk()
      await world.start(1, 2, 3)
      await recoverPartitions(world.cluster.client)
      await world.expectNothingLost()
      expect(await world.countOn(id, `of-${id}`)).toBe(1)
    }),
  )
})

test('a folder whose name ends with -stray is deleted while its broker runs', () =>
  OperatedCluster.play(async world => {
    await world.cluster.createTopic('pair', [[1, 3]])
    await world.append('pair', 'one')
    await world.stop(3)
    await world.cluster.until(() => world.leaderOf('pair') === -1)
    await recoverPartitions(world.cluster.client)
    await world.start(3)
    await world.cluster.pause(3_000)
    const { disk } = world.host(3)
    const strays = (await disk.list('/data')).filter(name => name.endsWith('-stray'))
    expect(strays).toHaveLength(1)
    disk.lose(`/data/${strays[0]}`)
    await world.write()
    await world.stop(3)
    await world.start(3)
    await world.expectNothingLost()
    expect(await world.countOn(1, 'pair')).toBe(1)
  }))

test('the offsets of groups survive a lost disk after their topic has got three replicas', () =>
  OperatedCluster.play(
    async world => {
      const name = '__consumer_offsets'
      const first = world.leaderOf(name)
      const topics = [{ name, partitions: [{ partitionIndex: 0, replicas: [1, 2, 3] }] }]
      await world.cluster.ask(1, AlterPartitionReassignments, { topics, timeoutMs: 1_000 })
      await world.write()
      await world.whenWhole()
      world.kill(first)
      world.host(first).loseDisk()
      await world.start(first)
      await world.expectNothingLost()
    },
    { 'offsets.topic.replication.factor': 1 },
  ))
