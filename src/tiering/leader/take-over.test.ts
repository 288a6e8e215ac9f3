import { expect, test } from 'vitest'
import { TierScene } from '../../../test/support/fixtures/tier-fixture.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { DeleteTopics } from '../../protocol/messages/delete-topics.ts'
import { ZERO_UUID } from '../../protocol/schema.ts'

const SOURCE = 'loggerhead.remote.source'
const NOWHERE = `s3://bucket/history/topics/x-${ZERO_UUID}`

async function mount(scene: TierScene): Promise<void> {
  await scene.createTopic('orders')
  await scene.produce('orders', ['a', 'b'])
  await scene.createTopic('view', {
    [SOURCE]: `s3://bucket/history/topics/orders-${scene.leader('orders').topicId}`,
  })
  await untilEnd(scene, 2)
}

function untilEnd(scene: TierScene, end: number): Promise<void> {
  return scene.cluster.until(() =>
    scene.replicas('view').some(one => one.replica.isServing && one.highWatermark === end),
  )
}

async function deleteTopic({ cluster }: TierScene, name: string): Promise<void> {
  await cluster.ask(1, DeleteTopics, {
    topics: [{ name, topicId: ZERO_UUID }],
    topicNames: [name],
    timeoutMs: 5_000,
  })
}

test('a mount shows the records of its source, and nobody can add or delete any', () =>
  TierScene.play(async scene => {
    await mount(scene)
    const view = scene.leader('view')
    await expect(scene.produce('view', ['x'])).rejects.toMatchObject({ error: 'POLICY_VIOLATION' })
    await expect(view.deleteRecordsBefore(1)).rejects.toThrow('read-only')
    await view.endTransaction({
      producerId: 7,
      producerEpoch: 0,
      isCommit: false,
      coordinatorEpoch: 0,
      hasNewEpoch: false,
    })
    expect(view.highWatermark).toBe(2)
    expect(await scene.consume('view')).toEqual(['a', 'b'])
    await expect(scene.alter('view', { [SOURCE]: NOWHERE })).rejects.toThrow('cannot change')
    await expect(scene.alter('orders', { [SOURCE]: NOWHERE })).rejects.toThrow('only when a topic is created')
    const off = { 'remote.storage.enable': false, 'remote.log.delete.on.disable': true }
    await expect(scene.alter('view', off)).rejects.toThrow('needs remote.storage.enable=true')
  }))

test(
  'a mount follows the end, the start and the epochs of its source across a crash',
  { tags: 'system' },
  () =>
    TierScene.play(
      async scene => {
        await mount(scene)
        const { cluster } = scene
        scene.leader('orders').replica.raiseTerm(40)
        await scene.produce('orders', ['c'])
        await scene.leader('orders').deleteRecordsBefore(1)
        const { leaderId } = scene.leader('view').replica
        cluster.hosts.get(leaderId)!.cutPower()
        await cluster.start(leaderId)
        await untilEnd(scene, 3)
        await cluster.until(() => scene.leader('view').logStartOffset === 1)
        expect(await scene.consume('view')).toEqual(['b', 'c'])
        expect(scene.leader('view').leaderEpoch).toBeGreaterThan(41)
        await deleteTopic(scene, 'orders')
        await cluster.until(() => cluster.nodes.some(id => scene.problemOf(id)?.includes('no mark any more')))
      },
      { brokers: 3 },
    ),
)

test('a mount that expires or is deleted leaves its source alone', { tags: 'system' }, () =>
  TierScene.play(async scene => {
    await mount(scene)
    const before = scene.names
    await scene.alter('view', { 'retention.ms': 1 })
    await scene.cluster.pause(20_000)
    expect(await scene.consume('view')).toEqual(['a', 'b'])
    await deleteTopic(scene, 'view')
    await scene.cluster.pause(20_000)
    expect(scene.names).toEqual(before)
  }),
)

test('a topic that is created for a streams group gets no source', () =>
  TierScene.play(async ({ cluster }) => {
    const configs = [
      { name: SOURCE, value: NOWHERE },
      { name: 'remote.storage.enable', value: 'true' },
    ]
    await expect(
      cluster.brokers.get(1)!.context.topicCreation.createOnUse('view', { configs }),
    ).rejects.toMatchObject({ code: ErrorCode.INVALID_CONFIG })
  }))
