/**
 * Tests brokers whose folders hold less than they have confirmed, in virtual time.
 *
 * @module-tag system
 */

import { describe, expect, test } from 'vitest'
import { copyFolder } from '../../../test/support/fixtures/copied-folder.ts'
import { damageFile } from '../../../test/support/fixtures/file-damages.ts'
import { forgetWhileAnotherLags, OperatedCluster } from '../../../test/support/fixtures/operated-cluster.ts'
import {
  cutLog,
  recoverFolder,
  restoreSnapshot,
  takeSnapshot,
} from '../../../test/support/harness/simulation/operator.ts'
import { readWhole } from '../../base/disk.ts'
import { electLeaders } from '../../client/admin/elections.ts'
import { reassignPartitions } from '../../client/admin/reassignments.ts'
import { commitOffsets, fetchCommitted } from '../../client/group-offsets.ts'
import { ElectionType } from '../../protocol/messages/elect-leaders.ts'
import { requireIdentity } from '../../storage/directory/data-folder.ts'
import { repairPartition } from '../../storage/directory/repair.ts'
import { followRecovery } from '../membership/recover-quorum.ts'

const LOGS = ['t-0', '__cluster_metadata-0', '__consumer_offsets-0', '__kv-0']
const SEGMENT = '00000000000000000000.log'

async function recover({ cluster }: OperatedCluster, topic: string, allowEmpty = false) {
  await cluster.client.refresh(null)
  const partitions = [{ topic, partition: 0 }]
  const [result] = await electLeaders(cluster.client, ElectionType.UNCLEAN, partitions, { allowEmpty })
  return result!.error?.error
}

async function foldersOf(world: OperatedCluster, id: number, suffix: string): Promise<string[]> {
  return (await world.host(id).disk.list('/data')).filter(name => name.endsWith(suffix))
}

describe('a replica does not help to elect a leader that lacks its records', () => {
  test.each(LOGS)('after repair has cut %s', folder =>
    forgetWhileAnotherLags(world => cutLog(world.host(2), '/data', folder, 0)),
  )

  test.each(LOGS)('after the folder %s was removed', folder =>
    forgetWhileAnotherLags(world => world.host(2).disk.lose(`/data/${folder}`)),
  )

  test('after the checkpoint and the journal were moved away, as the error about them advises', () =>
    forgetWhileAnotherLags(world => {
      for (const name of ['loggerhead-checkpoint', 'journal', 't-0']) world.host(2).disk.lose(`/data/${name}`)
    }))

  test('after everything but meta.properties was removed', () =>
    forgetWhileAnotherLags(async world => {
      const { disk } = world.host(2).boot()
      for (const name of await disk.list('/data'))
        if (name !== 'meta.properties') world.host(2).disk.lose(`/data/${name}`)
    }))

  test('after a bit has flipped in a batch that the start has to read', () =>
    OperatedCluster.play(async world => {
      await world.stop(3)
      await world.append('t', 'too large for the journal'.padEnd(200_000))
      await world.append('t', 'marks the batch before it as synced')
      const { path, sizeBytes } = world.node(2).partitions.require('t', 0).log.segments.at(-1)!
      world.kill(1, 2)
      world.host(2).disk.flip(path, sizeBytes - 100_000)
      const started = world.start(2, 3)
      await world.cluster.pause(5_000)
      await Promise.all([started, world.start(1)])
      await world.whenWhole()
      for (const id of [1, 2, 3]) expect(await world.countOn(id)).toBe(3)
    }))

  test('after the journal of a killed broker was removed', () =>
    OperatedCluster.play(async world => {
      await world.stop(3)
      await world.write()
      world.kill(1, 2)
      world.host(2).disk.lose('/data/journal')
      const started = world.start(2, 3)
      await world.cluster.pause(5_000)
      await Promise.all([started, world.start(1)])
      await world.expectNothingLost()
    }))

  test.each([
    ['its journal file', 'small', '/data/journal/00000000.journal'],
    ['a segment', 'too large for the journal'.padEnd(200_000), `/data/t-0/${SEGMENT}`],
  ])('after a kill, if %s was truncated before the newest record', (_, value, path) =>
    OperatedCluster.play(async world => {
      await world.cluster.pause(2_000)
      await world.stop(3)
      await world.append('t', value)
      world.kill(1, 2)
      const { disk } = world.host(2).boot()
      const position = (await readWhole(disk, path)).indexOf(value)
      await (await disk.open(path, { mode: 'write' })).truncate(position)
      const started = world.start(2, 3)
      await world.cluster.pause(5_000)
      await Promise.all([started, world.start(1)])
      await world.whenWhole()
      for (const id of [1, 2, 3]) expect(await world.countOn(id)).toBe(2)
    }),
  )

  test('if its folder is a copy that was made while the broker ran', () =>
    OperatedCluster.play(async world => {
      await world.stop(3)
      await copyFolder(world.host(2).disk, '/data', world.host(2).disk, '/copy')
      await world.write()
      await world.stop(2, 1)
      world.host(2).disk.lose('/data')
      await world.host(2).boot().disk.rename('/copy', '/data')
      const started = world.start(2, 3)
      await world.cluster.pause(5_000)
      await Promise.all([started, world.start(1)])
      await world.expectNothingLost()
    }))
})

describe('a broker whose disk was restored from a snapshot', () => {
  test.each([1, 2])('is filled again (broker %i, snapshot while it ran)', id =>
    OperatedCluster.play(async world => {
      const snapshot = takeSnapshot(world.host(id))
      await world.write()
      await world.cluster.pause(300)
      world.kill(id)
      restoreSnapshot(world.host(id), snapshot)
      await world.start(id)
      expect(world.lines.filter(line => line.startsWith('warn log-dir-rolled-back'))).toHaveLength(1)
      await world.expectNothingLost()
    }),
  )

  test('is noticed although it has run alone meanwhile, and its journal has gone on', () =>
    OperatedCluster.play(async world => {
      await world.stop(2)
      const snapshot = takeSnapshot(world.host(2))
      await world.start(2)
      await world.whenWhole()
      await world.write()
      world.kill(1, 2, 3)
      restoreSnapshot(world.host(2), snapshot)
      for (let run = 0; run < 5; run++) {
        world.start(2).catch(() => {}) // it never gets a majority
        await world.cluster.pause(1_000)
        world.kill(2)
      }
      await world.start(1, 2, 3)
      expect(world.lines.filter(line => line.startsWith('warn log-dir-rolled-back'))).toHaveLength(1)
      await world.expectNothingLost()
    }))

  test('does not vote for a broker that lags, if that one has seen its newer state before both stopped', () =>
    OperatedCluster.play(async world => {
      await world.stop(2)
      const snapshot = takeSnapshot(world.host(2))
      await world.start(2)
      await world.whenWhole()
      await world.stop(3)
      await world.write()
      await world.stop(2, 1)
      restoreSnapshot(world.host(2), snapshot)
      const started = world.start(2, 3)
      await world.cluster.pause(5_000)
      await Promise.all([started, world.start(1)])
      await world.expectNothingLost()
    }))

  test('costs records if nobody who knows is running, but their folder is kept, and the log says so', () =>
    OperatedCluster.play(async world => {
      await world.stop(3)
      const snapshot = takeSnapshot(world.host(2))
      await world.append('t', 'only on 1')
      await world.cluster.pause(500)
      await world.stop(2, 1)
      restoreSnapshot(world.host(2), snapshot)
      await world.start(2, 3)
      await world.append('t', 'instead')
      await world.start(1)
      await world.cluster.until(() =>
        world.lines.some(line => line.startsWith('error replica-diverged: /data/t-0')),
      )
      await world.cluster.pause(1_000)
      expect(await recover(world, 't')).toBeUndefined()
      await world.whenWhole()
      expect(await world.countOn(1)).toBe(2)
      expect(await foldersOf(world, 1, '-stray')).toHaveLength(1)
    }))

  // The journal's regular sync would reveal it too, but it can fall into only one of these two windows.
  test.each([2_000, 2_500])('is noticed if all appends since have bypassed the journal (at %i ms)', ms =>
    OperatedCluster.play(async world => {
      await world.cluster.createTopic('large', [[1, 2, 3]])
      await world.append('large', 'x'.repeat(200_000))
      await world.cluster.pause(ms)
      const snapshot = takeSnapshot(world.host(2))
      await world.append('large', 'x'.repeat(200_000))
      await world.cluster.pause(300)
      world.kill(1, 2)
      restoreSnapshot(world.host(2), snapshot)
      void world.start(2)
      await world.cluster.until(() =>
        world.lines.some(line => line.includes('node 3 has seen a newer state')),
      )
    }),
  )

  test('is noticed by a leader, and catches up, if nobody remembers its positions', () =>
    OperatedCluster.play(async world => {
      for (const { context } of world.cluster.brokers.values())
        context.cluster.quorum!.rollbacks.witnessedOf = () => []
      const snapshot = takeSnapshot(world.host(2))
      await world.write()
      await world.cluster.pause(300)
      world.kill(2)
      restoreSnapshot(world.host(2), snapshot)
      await world.start(2)
      await world.expectNothingLost()
      expect(world.lines.filter(line => line.startsWith('warn log-dir-rolled-back'))).toHaveLength(1)
    }))

  test('goes on with a partition that no other broker has', () =>
    OperatedCluster.play(async world => {
      await world.cluster.createTopic('alone', [[2]])
      await world.append('alone', 'kept')
      const snapshot = takeSnapshot(world.host(2))
      await world.append('alone', 'gone')
      await world.stop(2)
      restoreSnapshot(world.host(2), snapshot)
      await world.start(2)
      await world.append('alone', 'new')
      expect(await world.countOn(2, 'alone')).toBe(2)
    }))

  test('keeps its vote if all brokers go back to the same stop', () =>
    OperatedCluster.play(async world => {
      await world.stop(1, 2, 3)
      const snapshots = [1, 2, 3].map(id => takeSnapshot(world.host(id)))
      await world.start(1, 2, 3)
      await world.append('t', 'gone')
      await world.stop(1, 2, 3)
      for (const id of [1, 2, 3]) restoreSnapshot(world.host(id), snapshots[id - 1]!)
      await world.start(1, 2, 3)
      await world.expectNothingLost()
      expect(world.lines.filter(line => /rolled-back|-lost:.*copy/.test(line))).toEqual([])
    }))
})

describe('a damaged folder is kept until its replica is whole again', () => {
  test.each(LOGS)('%s', folder =>
    OperatedCluster.play(async world => {
      await world.stop(2)
      const { disk } = world.host(2).boot()
      const file = await disk.open(`/data/${folder}/${SEGMENT}`, { mode: 'write' })
      await file.truncate(10)
      const started = world.start(2)
      const isKept = async () => (await foldersOf(world, 2, '-broken')).length > 0
      while (!(await isKept())) await world.cluster.pause(10)
      await started
      await world.expectNothingLost()
      await world.cluster.pause(2_000)
      expect(await isKept()).toBe(false)
    }),
  )

  test('the metadata, in which only the replay finds a flipped bit', () =>
    OperatedCluster.play(async world => {
      await world.stop(2)
      world.host(2).disk.flip(`/data/__cluster_metadata-0/${SEGMENT}`, 100)
      await world.start(2)
      await world.expectNothingLost()
    }))
})

test('a damaged journal is kept, and health warns until an operator deletes it', () =>
  OperatedCluster.play(async world => {
    world.kill(2)
    await damageFile(
      world.host(2).boot().disk,
      '/data/journal/00000000.journal',
      'zeroed from its last entry on',
    )
    await world.start(2)
    await world.stop(2)
    await world.start(2)
    const warning = () =>
      world.cluster.brokers
        .get(2)!
        .health()
        .find(({ name }) => name === 'journal')?.reason
    const [kept] = warning()!.split(' ')
    expect(await world.host(2).disk.list(kept!)).toContain('00000000.journal')
    world.host(2).disk.lose(kept!)
    await world.cluster.until(() => warning() === undefined)
  }))

test('a broker whose folder is emptied while it runs stops, and confirms nothing more', () =>
  OperatedCluster.play(async world => {
    const { disk } = world.host(2)
    await world.cluster.pause(2_000) // a log that is just creating its files would fail first
    for (const name of await disk.list('/data')) if (!name.startsWith('.')) disk.lose(`/data/${name}`)
    const failure = await Promise.race([world.cluster.brokers.get(2)!.failed, world.cluster.pause(1_000)])
    expect(failure?.message).toContain('was deleted while the broker was running')
    world.kill(2)
    await world.start(2)
    await world.expectNothingLost()
  }))

test('a new replica writes to files of its own, although the start has written the journal to the old ones', () =>
  OperatedCluster.play(async world => {
    await world.stop(2)
    await world.start(2)
    await world.write()
    world.kill(2)
    world.host(2).disk.lose('/data/t-0')
    await world.start(2)
    await world.expectNothingLost()
    await world.stop(2)
    world.lines.length = 0
    await world.start(2)
    expect(world.lines.filter(line => line.includes('log-damaged'))).toEqual([])
  }))

test('the key-value store gets a new log, even if it waits for a state that the old one lacks', () =>
  OperatedCluster.play(
    async world => {
      const store = await world.cluster.brokers.get(1)!.context.store.open()
      const { log } = world.node(2).partitions.require('__kv', 0)
      while (log.startOffset === 0) {
        await store.put({ key: Buffer.from('large'), value: Buffer.alloc(20_000) })
        await world.cluster.pause(300)
      }
      await world.stop(2)
      world.host(2).disk.lose('/data/engine-kv')
      await cutLog(world.host(2), '/data', '__kv-0', log.sizeBytes - 1)
      await world.start(2)
      await world.expectNothingLost()
    },
    { 'loggerhead.kv.log.bytes': 64 << 10 },
  ))

describe('a replica whose damage cannot be patched', () => {
  test.each(['__consumer_offsets', '__kv'])('is replaced while its broker runs: %s', topic =>
    OperatedCluster.play(async world => {
      const id = (world.leaderOf(topic) % 3) + 1
      const old = world.node(id).partitions.require(topic, 0)
      world.node(id).lostReplicas!.replaceDamaged(old)
      world.node(id).lostReplicas!.replaceDamagedMetadata()
      await world.cluster.until(() => old.log.isClosed)
      await world.whenWhole()
      await world.write()
      await world.expectNothingLost()
    }),
  )

  test('keeps its vote while another broker is down', () =>
    OperatedCluster.play(async world => {
      await world.stop(3)
      await world.append('t', 'without 3')
      const id = 3 - world.leaderOf('t')
      const old = world.node(id).partitions.require('t', 0)
      world.node(id).lostReplicas!.replaceDamaged(old)
      await world.cluster.pause(3_000)
      await world.append('t', 'still without 3')
      expect(old.log.isClosed).toBe(false)
      await world.start(3)
      await world.cluster.until(() => old.log.isClosed)
    }))
})

describe('if too few voters are left', () => {
  test('the partition waits and deletes nothing, and a recovery continues from the longest copy', () =>
    OperatedCluster.play(async world => {
      await world.stop(3)
      for (const value of ['two', 'three']) await world.append('t', value)
      await world.stop(2, 1)
      const size =
        (await (await world.host(2).boot().disk.open(`/data/t-0/${SEGMENT}`, { mode: 'read' })).size()) - 1
      expect(await cutLog(world.host(2), '/data', 't-0', size)).toMatchObject({ endOffset: 2 })
      await world.start(2, 3)
      await world.cluster.pause(5_000)
      expect(world.leaderOf('t')).toBe(-1)
      expect(await world.countOn(2)).toBe(2)
      expect(await recover(world, 't')).toBeUndefined()
      await world.append('t', 'new')
      await world.cluster.until(
        () =>
          world.node(3).partitions.find('t', 0)?.log.committedEnd ===
          world.node(2).partitions.require('t', 0).log.endOffset,
      )
      expect(await world.countOn(3)).toBe(3)
    }))

  test('a leader resigns whose followers run, but have both lost their copies', () =>
    OperatedCluster.play(async world => {
      await world.cluster.createTopic('pair', [[1, 2]])
      await world.append('pair', 'one')
      await world.stop(2)
      world.host(2).disk.lose('/data/pair-0')
      await world.start(2)
      await world.cluster.pause(2_000)
      expect(world.leaderOf('pair')).toBe(-1)
      expect(await recover(world, 'pair')).toBeUndefined()
      await world.whenWhole()
      expect(await world.countOn(2, 'pair')).toBe(1)
    }))

  test('the metadata waits, and one broker can continue from its cut copy', () =>
    OperatedCluster.play(async world => {
      await world.stop(1, 2, 3)
      for (const id of [1, 2])
        for (const name of ['loggerhead-checkpoint', 'journal']) world.host(id).disk.lose(`/data/${name}`)
      void world.start(1, 2, 3)
      await world.cluster.pause(5_000)
      world.kill(1, 2, 3)
      expect(await recoverFolder(world.host(1), '/data')).toMatchObject({ voters: [] })
      for (const id of [2, 3]) world.host(id).loseDisk()
      await world.start(1, 2, 3)
      for (const { name } of world.node(1).metadata.topics) await recover(world, name)
      await world.expectNothingLost()
    }))

  test('a broker with a lost copy of the metadata joins a controller that is the only voter', () =>
    OperatedCluster.play(async world => {
      await world.stop(1, 2, 3)
      await cutLog(world.host(2), '/data', '__cluster_metadata-0', 0)
      const { point } = (await recoverFolder(world.host(1), '/data'))!
      const { disk, clock } = world.host(2).boot()
      const folder = { disk, clock, root: '/data', identity: await requireIdentity(disk, '/data') }
      await followRecovery(folder, point!, async () => true)
      await world.start(1, 2)
      expect(await foldersOf(world, 2, '-stray')).toEqual([expect.stringMatching(/^__cluster_metadata-0/)])
      await world.append('t', 'new')
    }))

  test.each(['with', 'without'])(
    'a broker that returns after a recovery, %s its metadata, keeps the records that only it has',
    way =>
      OperatedCluster.play(async world => {
        await world.cluster.createTopic('alone', [[2]])
        await world.append('alone', 'one')
        await world.stop(2)
        expect(await recover(world, 'alone', true)).toBeUndefined()
        if (way === 'without') world.host(2).disk.lose('/data/__cluster_metadata-0')
        await world.start(2)
        await world.cluster.pause(3_000)
        expect(await foldersOf(world, 2, '-stray')).toEqual([expect.stringMatching(/^alone-0/)])
      }),
  )

  test('a new replica that has received nothing is no copy to go on with', () =>
    OperatedCluster.play(async world => {
      await world.cluster.createTopic('alone', [[2]])
      await world.append('alone', 'one')
      await world.stop(2)
      await reassignPartitions(world.cluster.client, [{ topic: 'alone', partition: 0, nodes: [3] }])
      await world.cluster.pause(3_000)
      expect(await recover(world, 'alone')).toBe('ELIGIBLE_LEADERS_NOT_AVAILABLE')
      await world.start(2)
      await world.cluster.until(() => world.leaderOf('alone') === 3)
      expect(await world.countOn(3, 'alone')).toBe(1)
    }))

  test('a partition without any copy begins again only if the user says so', () =>
    OperatedCluster.play(
      async world => {
        const id = world.leaderOf('__consumer_offsets')
        world.kill(id)
        world.host(id).loseDisk()
        await world.start(id)
        expect(await recover(world, '__consumer_offsets')).toBe('ELIGIBLE_LEADERS_NOT_AVAILABLE')
        expect(await recover(world, '__consumer_offsets', true)).toBeUndefined()
        expect(await fetchCommitted(world.cluster.client, 'g')).toEqual([])
        await commitOffsets(world.cluster.client, 'g', [
          { topic: 't', partition: 0, offset: 1, metadata: 'round 1' },
        ])
        await world.expectNothingLost()
      },
      { 'offsets.topic.replication.factor': 1 },
    ))

  test('a damaged folder stays for good if its partition begins again', () =>
    OperatedCluster.play(async world => {
      await world.cluster.createTopic('alone', [[2]])
      await world.append('alone', 'one')
      await world.stop(2)
      world.host(2).disk.lose(`/data/alone-0/${SEGMENT}`)
      await world.start(2)
      expect(await recover(world, 'alone', true)).toBeUndefined()
      await world.append('alone', 'new')
      await world.cluster.pause(3_000)
      await world.stop(2)
      await world.start(2)
      expect(await world.countOn(2, 'alone')).toBe(1)
      expect(await foldersOf(world, 2, '-stray')).toHaveLength(1)
    }))
})

test('the only replica of a partition goes on after repair', () =>
  OperatedCluster.play(async world => {
    await world.cluster.createTopic('alone', [[2]])
    await world.append('alone', 'gone')
    await world.stop(2)
    await cutLog(world.host(2), '/data', 'alone-0', 0)
    await world.start(2)
    await world.append('alone', 'new')
    expect(await world.countOn(2, 'alone')).toBe(1)
  }))

test('the only replica of a partition goes on after repair has replaced its missing folder', () =>
  OperatedCluster.play(async world => {
    await world.cluster.createTopic('alone', [[2]])
    await world.append('alone', 'gone')
    await world.stop(2)
    world.host(2).disk.lose('/data/alone-0')
    const options = { ...world.host(2).boot(), root: '/data', folder: 'alone-0' }
    await expect(repairPartition({ ...options, cutAt: undefined })).rejects.toThrow('--cut-at 0')
    await repairPartition({ ...options, cutAt: { segment: undefined, position: 0 } })
    await world.start(2)
    await world.append('alone', 'new')
    expect(await world.countOn(2, 'alone')).toBe(1)
  }))

test('a repair that removes nothing costs a replica no vote', () =>
  OperatedCluster.play(async world => {
    await world.stop(2, 3)
    await cutLog(world.host(2), '/data', 't-0', 1_000_000)
    await world.start(2)
    await world.append('t', 'without 3')
  }))
