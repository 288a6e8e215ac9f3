/**
 * Deletes tiered records in each way that there is, and gets them back within the delay.
 *
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import { TransactionalClient } from '../../../test/support/clients/transactional-client.ts'
import { backUpHost, restoreHost } from '../../../test/support/fixtures/simulated-restore.ts'
import { TierScene } from '../../../test/support/fixtures/tier-fixture.ts'
import { alterConfigs } from '../../client/admin/configs.ts'
import { deleteTopics } from '../../client/topics.ts'
import { type RestoreOptions, restoreCluster } from './restore.ts'

const ALL = ['a1', 'a2', 'a3']
const OFF = { 'remote.storage.enable': false, 'remote.log.delete.on.disable': true }
const DAY_MS = 86_400_000
const LONG_DELAY = { settings: { 'loggerhead.remote.delete.delay.ms': DAY_MS } }
const MISTAKES = {
  DeleteTopics: ({ cluster }: TierScene) => deleteTopics(cluster.client, ['t']),
  DeleteRecords: (scene: TierScene) => scene.leader('t').deleteRecordsBefore(3),
  retention: (scene: TierScene) => scene.alter('t', { 'retention.ms': 1 }),
  compaction: (scene: TierScene) => scene.alter('t', { 'cleanup.policy': 'compact' }),
  'switching tiering off': (scene: TierScene) => scene.alter('t', OFF),
}

function restore({ bucket, cluster }: TierScene, options: Partial<RestoreOptions>) {
  const store = bucket.open({ prefix: 'history' })
  return restoreCluster({ client: cluster.client, source: store, target: store, ...options })
}

const undelete = (scene: TierScene) => restore(scene, { topics: ['t'], newName: 'back', undeletes: true })

/** Returns a function that tells whether the first piece is still in the bucket. */
async function begin(scene: TierScene, values = ALL): Promise<() => boolean> {
  await scene.createTopic('t')
  await scene.upload('t', ...values)
  const piece = [...scene.bucket.objects.keys()].find(name => name.endsWith('.log'))!
  return () => scene.bucket.objects.has(piece)
}

describe.each(Object.entries(MISTAKES))('%s', (_, mistake) => {
  test('is undone by a backup, and stays so if the original runs again', () =>
    TierScene.play(async scene => {
      const { cluster } = scene
      await begin(scene, ['a1'])
      const backup = await backUpHost(cluster.hosts.get(1)!, ['/data'])
      await scene.upload('t', 'a2', 'a3')
      await mistake(scene)
      await cluster.pause(4_500)
      const original = scene.cloneDisk()
      await restoreHost(cluster.hosts.get(1)!, backup)
      await cluster.start(1)
      await cluster.pause(500)
      expect(await scene.consume('t')).toEqual(['a1'])
      expect(await scene.adopt()).toEqual(['the bucket ends at offset 3'])
      await cluster.pause(12_000)
      const restored = await scene.swapDisk(original)
      await cluster.pause(7_000)
      expect(scene.problemOf()).toContain('another cluster')
      await scene.swapDisk(restored)
      expect(await scene.consume('t')).toEqual(ALL)
    }))

  test('is undone without a backup', () =>
    TierScene.play(async scene => {
      const hasPiece = await begin(scene)
      await mistake(scene)
      await scene.cluster.pause(4_500)
      expect(await undelete(scene)).toMatchObject({ problems: [] })
      await scene.cluster.pause(12_000)
      expect(hasPiece()).toBe(false)
      expect(await scene.consume('back')).toEqual(ALL)
    }))
})

describe.each(['DeleteTopics', 'DeleteRecords'] as const)('the delay of %s', name => {
  test('is not shortened by a slow clock and a restart', () =>
    TierScene.play(async scene => {
      const { cluster } = scene
      const hasPiece = await begin(scene)
      cluster.hosts.get(1)!.clock.leap(-50_000)
      await MISTAKES[name](scene)
      await cluster.pause(1_000)
      await scene.swapDisk(scene.cloneDisk())
      await cluster.pause(3_500)
      expect(hasPiece()).toBe(true)
      await cluster.until(() => !hasPiece(), 4_000)
    }))

  test('ends although no process lasts as long', () =>
    TierScene.play(async scene => {
      const { cluster } = scene
      const hasPiece = await begin(scene)
      await MISTAKES[name](scene)
      for (const isKept of [true, true, false]) {
        await cluster.pause(2_000)
        cluster.simulation.schedule.skip(0.4 * DAY_MS)
        await cluster.pause(2_000)
        expect(hasPiece()).toBe(isKept)
        await scene.swapDisk(scene.cloneDisk())
      }
    }, LONG_DELAY))
})

test('a read-only store keeps a deleted topic beyond the delay, and it returns with its name', () =>
  TierScene.play(async scene => {
    const { cluster, bucket } = scene
    await begin(scene)
    const { leaderEpoch } = scene.leader('t')
    await MISTAKES.DeleteTopics(scene)
    const change = { operation: 'set', name: 'loggerhead.remote.read.only', value: 'true' } as const
    await alterConfigs(cluster.client, { type: 'broker', name: '' }, [change])
    await cluster.pause(12_000)
    expect(await restore(scene, { topics: ['t'] })).toMatchObject({ problems: [] })
    expect(await scene.consume('t')).toEqual(ALL)

    await scene.produce('t', ['tail'])
    bucket.fault = 'down'
    await scene.swapDisk(scene.cloneDisk())
    expect(await scene.consume('t', 3)).toEqual(['tail'])
    expect(scene.leader('t').endOffsetForEpoch(leaderEpoch)).toEqual({ epoch: leaderEpoch, endOffset: 3 })
  }))

test('a restore of the cluster takes the topic that has replaced a deleted one', () =>
  TierScene.play(async scene => {
    await begin(scene)
    await MISTAKES.DeleteTopics(scene)
    await begin(scene, ['new'])
    scene.cluster.hosts.get(1)!.loseDisk()
    await scene.cluster.start(1)
    expect((await restore(scene, {})).notes).toEqual([expect.stringContaining('a deleted t was left out')])
    expect(await scene.consume('t')).toEqual(['new'])
  }))

test('the histories from before and after a pause of tiering are joined where they overlap', () =>
  TierScene.play(async scene => {
    await begin(scene)
    await scene.alter('t', { 'local.retention.ms': -2 })
    await scene.produce('t', ['in both'])
    await scene.cluster.pause(2_000)
    await scene.alter('t', OFF)
    await scene.produce('t', ['later'])
    await scene.alter('t', { 'remote.storage.enable': true })
    await scene.cluster.pause(2_000)
    await undelete(scene)
    expect(await scene.consume('back')).toEqual([...ALL, 'in both', 'later'])
  }))

test('records that were deleted before their upload are reported, and an abort among them hides no commit', () =>
  TierScene.play(
    async scene => {
      const { cluster, bucket } = scene
      const place = { topic: 't', partition: 0 }
      await scene.createTopic('t')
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
      await cluster.until(() => scene.problemOf() !== undefined)
      await scene.leader('t').deleteRecordsBefore(11)
      bucket.fault = undefined
      await producer.send(place, [Buffer.from('committed')])
      await producer.end(true)
      await scene.untilRemote('t')
      expect((await undelete(scene)).lost[0]).toContain('from offset 8 to 10')
      expect(await scene.consume('back')).toHaveLength(9)
      expect(await scene.consume('back', 0, 0, { isolation: 'read-committed' })).toEqual(['committed'])
    },
    { settings: { 'loggerhead.remote.piece.bytes': 1_024, 'transaction.state.log.num.partitions': 1 } },
  ))

test('records that an adoption has discarded wait for the delay, and can be restored', () =>
  TierScene.play(async scene => {
    const { cluster } = scene
    await begin(scene)
    const image = scene.cloneDisk()
    await scene.upload('t', 'discarded')
    await scene.swapDisk(image)
    const beforeMs = Math.floor(cluster.client.clock.wall())
    await scene.adopt({ discards: true })
    await cluster.pause(6_000)
    await restore(scene, { topics: ['t'], newName: 'back', beforeMs })
    expect([await scene.consume('t'), await scene.consume('back')]).toEqual([ALL, [...ALL, 'discarded']])
  }))
