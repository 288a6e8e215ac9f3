import { expect, test } from 'vitest'
import { TierScene } from '../../../test/support/fixtures/tier-fixture.ts'
import { DeleteTopics } from '../../protocol/messages/delete-topics.ts'
import { ZERO_UUID } from '../../protocol/schema.ts'

const kindsOf = ({ names }: TierScene) => names.map(name => /marks|manifest|log$|index$/.exec(name)?.[0])

test('records leave the disk when they are in the bucket, and the partition keeps its start', () =>
  TierScene.play(async scene => {
    await scene.createTopic('orders')
    await scene.produce('orders', ['a', 'b', 'c'])
    await scene.untilRemote('orders')
    const offsetAt = async (time: number) => (await scene.leader('orders').offsetAt(time, 0)).offset
    expect(await Promise.all([-2, -4, -5, -6].map(offsetAt))).toEqual([0, 3, 2, 3])
    expect(kindsOf(scene)).toEqual(['index', 'log', 'manifest', 'marks'])
    expect(scene.problemOf()).toBeUndefined()
  }))

test('deleted records leave the bucket one delay later', () =>
  TierScene.play(async scene => {
    await scene.createTopic('orders')
    await scene.produce('orders', ['a', 'b', 'c'])
    await scene.untilRemote('orders')
    expect(await scene.leader('orders').deleteRecordsBefore(3)).toBe(3)
    await scene.cluster.pause(3_000)
    expect(kindsOf(scene)).toContain('log')
    await scene.cluster.pause(4_000)
    expect(kindsOf(scene)).toEqual(['manifest', 'marks'])
  }))

test('switching tiering off and deleting the topic both empty its prefix', () =>
  TierScene.play(async scene => {
    const { cluster } = scene
    const { tiers } = cluster.brokers.get(1)!.context.cluster.metadata
    await scene.createTopic('orders')
    await scene.produce('orders', ['a'])
    await scene.untilRemote('orders')
    await scene.alter('orders', { 'remote.storage.enable': false, 'remote.log.delete.on.disable': true })
    expect(scene.leader('orders').logStartOffset).toBe(1)
    await scene.alter('orders', { 'remote.storage.enable': true })
    await scene.produce('orders', ['b'])
    await scene.untilRemote('orders')
    await cluster.until(() => tiers.purges.size === 0)
    expect(scene.leader('orders').logStartOffset).toBe(1)
    expect(kindsOf(scene)).toEqual(['index', 'log', 'manifest', 'marks'])

    const topics = [{ name: 'orders', topicId: ZERO_UUID }]
    await cluster.ask(1, DeleteTopics, { topics, timeoutMs: 5_000 })
    await cluster.until(() => tiers.purges.size === 0)
    expect(scene.names).toEqual([])
  }))
