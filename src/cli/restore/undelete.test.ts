/**
 * Deletes tiered records in each way that there is, and gets them back within the delay.
 *
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import { TransactionalClient } from '../../../test/support/clients/transactional-client.ts'
import { backUpHost, restoreHost } from '../../../test/support/fixtures/simulated-restore.ts'
import { TierFixture } from '../../../test/support/fixtures/tier-fixture.ts'
import { alterConfigs } from '../../client/admin/configs.ts'
import { deleteTopics } from '../../client/topics.ts'
import { type ClusterRestoreOptions, restoreCluster } from './restore.ts'

const ALL = ['a1', 'a2', 'a3']
const OFF = { 'remote.storage.enable': false, 'remote.log.delete.on.disable': true }
const DAY_MS = 86_400_000
const LONG_DELAY = { settings: { 'loggerhead.remote.delete.delay.ms': DAY_MS } }
const MISTAKES = {
  DeleteTopics: ({ cluster }: TierFixture) => deleteTopics(cluster.client, ['t']),
  DeleteRecords: (fixture: TierFixture) => fixture.leader('t').deleteRecordsBefore(3),
  retention: (fixture: TierFixture) => fixture.alter('t', { 'retention.ms': 1 }),
  compaction: (fixture: TierFixture) => fixture.alter('t', { 'cleanup.policy': 'compact' }),
  'switching tiering off': (fixture: TierFixture) => fixture.alter('t', OFF),
}

function restore({ bucket, cluster }: TierFixture, options: Partial<ClusterRestoreOptions>) {
  const store = bucket.open({ prefix: 'history' })
  return restoreCluster({ client: cluster.client, source: store, target: store, ...options })
}

const undelete = (fixture: TierFixture) =>
  restore(fixture, { topics: ['t'], newName: 'back', undeletes: true })

/** Returns a function that tells whether the first piece is still in the bucket. */
async function begin(fixture: TierFixture, values = ALL): Promise<() => boolean> {
  await fixture.createTopic('t')
  await fixture.upload('t', ...values)
  const piece = [...fixture.bucket.objects.keys()].find(name => name.endsWith('.log'))!
  return () => fixture.bucket.objects.has(piece)
}

describe.each(Object.entries(MISTAKES))('%s', (_, mistake) => {
  test('is undone by a backup, and stays so if the original runs again', () =>
    TierFixture.play(async fixture => {
      const { cluster } = fixture
      await begin(fixture, ['a1'])
      const backup = await backUpHost(cluster.hosts.get(1)!, ['/data'])
      await fixture.upload('t', 'a2', 'a3')
      await mistake(fixture)
      await cluster.pause(4_500)
      const original = fixture.cloneDisk()
      await restoreHost(cluster.hosts.get(1)!, backup)
      await cluster.start(1)
      await cluster.pause(500)
      expect(await fixture.consume('t')).toEqual(['a1'])
      expect(await fixture.adopt()).toEqual(['the bucket ends at offset 3'])
      await cluster.pause(12_000)
      const restored = await fixture.swapDisk(original)
      await cluster.pause(7_000)
      expect(fixture.problemOf()).toContain('another cluster')
      await fixture.swapDisk(restored)
      expect(await fixture.consume('t')).toEqual(ALL)
    }))

  test('is undone without a backup', () =>
    TierFixture.play(async fixture => {
      const hasPiece = await begin(fixture)
      await mistake(fixture)
      await fixture.cluster.pause(4_500)
      expect(await undelete(fixture)).toMatchObject({ problems: [] })
      await fixture.cluster.pause(12_000)
      expect(hasPiece()).toBe(false)
      expect(await fixture.consume('back')).toEqual(ALL)
    }))
})

describe.each(['DeleteTopics', 'DeleteRecords'] as const)('the delay of %s', name => {
  test('is not shortened by a slow clock and a restart', () =>
    TierFixture.play(async fixture => {
      const { cluster } = fixture
      const hasPiece = await begin(fixture)
      cluster.hosts.get(1)!.clock.leap(-50_000)
      await MISTAKES[name](fixture)
      await cluster.pause(1_000)
      await fixture.swapDisk(fixture.cloneDisk())
      await cluster.pause(3_500)
      expect(hasPiece()).toBe(true)
      await cluster.until(() => !hasPiece(), 4_000)
    }))

  test('ends although no process lasts as long', () =>
    TierFixture.play(async fixture => {
      const { cluster } = fixture
      const hasPiece = await begin(fixture)
      await MISTAKES[name](fixture)
      for (const isKept of [true, true, false]) {
        await cluster.pause(2_000)
        cluster.simulation.schedule.skip(0.4 * DAY_MS)
        await cluster.pause(2_000)
        expect(hasPiece()).toBe(isKept)
        await fixture.swapDisk(fixture.cloneDisk())
      }
    }, LONG_DELAY))
})

test('a read-only store keeps a deleted topic beyond the delay, and it returns with its name', () =>
  TierFixture.play(async fixture => {
    const { cluster, bucket } = fixture
    await begin(fixture)
    const { leaderEpoch } = fixture.leader('t')
    await MISTAKES.DeleteTopics(fixture)
    const change = { operation: 'set', name: 'loggerhead.remote.read.only', value: 'true' } as const
    await alterConfigs(cluster.client, { type: 'broker', name: '' }, [change])
    await cluster.pause(12_000)
    expect(await restore(fixture, { topics: ['t'] })).toMatchObject({ problems: [] })
    expect(await fixture.consume('t')).toEqual(ALL)

    await fixture.produce('t', ['tail'])
    bucket.fault = 'down'
    await fixture.swapDisk(fixture.cloneDisk())
    expect(await fixture.consume('t', 3)).toEqual(['tail'])
    expect(fixture.leader('t').endOffsetForEpoch(leaderEpoch)).toEqual({ epoch: leaderEpoch, endOffset: 3 })
  }))

test('a restore of the cluster takes the topic that has replaced a deleted one', () =>
  TierFixture.play(async fixture => {
    await begin(fixture)
    await MISTAKES.DeleteTopics(fixture)
    await begin(fixture, ['new'])
    fixture.cluster.hosts.get(1)!.loseDisk()
    await fixture.cluster.start(1)
    expect((await restore(fixture, {})).notes).toEqual([expect.stringContaining('a deleted t was skipped')])
    expect(await fixture.consume('t')).toEqual(['new'])
  }))

test('the histories from before and after a pause of tiering are joined where they overlap', () =>
  TierFixture.play(async fixture => {
    await begin(fixture)
    await fixture.alter('t', { 'local.retention.ms': -2 })
    await fixture.produce('t', ['in both'])
    await fixture.cluster.pause(2_000)
    await fixture.alter('t', OFF)
    await fixture.produce('t', ['later'])
    await fixture.alter('t', { 'remote.storage.enable': true })
    await fixture.cluster.pause(2_000)
    await undelete(fixture)
    expect(await fixture.consume('back')).toEqual([...ALL, 'in both', 'later'])
  }))

test('records that were deleted before their upload are reported, and an abort among them hides no commit', () =>
  TierFixture.play(
    async fixture => {
      const { cluster, bucket } = fixture
      const place = { topic: 't', partition: 0 }
      await fixture.createTopic('t')
      await cluster.client.requireTopic('t')
      const timeouts = { transactionTimeoutMs: 60_000, requestTimeoutMs: 5_000 }
      const producer = new TransactionalClient(cluster.client, {
        transactionalId: 'a',
        protocol: 'new',
        ...timeouts,
      })
      await producer.start()
      // The first round ends in the middle of the transaction, and the second one fails.
      bucket.fault = ({ name }) => (/\.2-.*log$/.test(name) ? 'down' : undefined)
      for (let count = 0; count < 10; count++) await producer.send(place, [Buffer.alloc(1_000)])
      await producer.end(false)
      await cluster.until(() => fixture.problemOf() !== undefined)
      await fixture.leader('t').deleteRecordsBefore(11)
      bucket.fault = undefined
      await producer.send(place, [Buffer.from('committed')])
      await producer.end(true)
      await fixture.untilRemote('t')
      expect((await undelete(fixture)).lost[0]).toContain('from offset 8 to 10')
      expect(await fixture.consume('back')).toHaveLength(9)
      expect(await fixture.consume('back', 0, 0, { isolation: 'read-committed' })).toEqual(['committed'])
    },
    { settings: { 'loggerhead.remote.piece.bytes': 1_024, 'transaction.state.log.num.partitions': 1 } },
  ))

test('records that an adoption has discarded wait for the delay, and can be restored', () =>
  TierFixture.play(async fixture => {
    const { cluster } = fixture
    await begin(fixture)
    const image = fixture.cloneDisk()
    await fixture.upload('t', 'discarded')
    await fixture.swapDisk(image)
    const beforeMs = Math.floor(cluster.client.clock.wall())
    await fixture.adopt({ discards: true })
    await cluster.pause(6_000)
    await restore(fixture, { topics: ['t'], newName: 'back', beforeMs })
    expect([await fixture.consume('t'), await fixture.consume('back')]).toEqual([ALL, [...ALL, 'discarded']])
  }))
