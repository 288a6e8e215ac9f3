import { expect, test } from 'vitest'
import { TierFixture } from '../../../test/support/fixtures/tier-fixture.ts'
import { DeleteTopics } from '../../protocol/messages/delete-topics.ts'
import { ZERO_UUID } from '../../protocol/schema.ts'
import { manifestName } from '../format/names.ts'

const kindsOf = ({ names }: TierFixture) => names.map(name => /marks|manifest|log$|index$/.exec(name)?.[0])

test('records leave the disk when they are in the bucket, and the partition keeps its start', () =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('orders')
    await fixture.produce('orders', ['a', 'b', 'c'])
    await fixture.untilRemote('orders')
    const offsetAt = async (time: number) => (await fixture.leader('orders').offsetAt(time, 0)).offset
    expect(await Promise.all([-2, -4, -5, -6].map(offsetAt))).toEqual([0, 3, 2, 3])
    expect(kindsOf(fixture)).toEqual(['index', 'log', 'manifest', 'marks'])
    expect(fixture.problemOf()).toBeUndefined()
  }))

test('deleted records leave the bucket one delay later', () =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('orders')
    await fixture.produce('orders', ['a', 'b', 'c'])
    await fixture.untilRemote('orders')
    expect(await fixture.leader('orders').deleteRecordsBefore(3)).toBe(3)
    await fixture.cluster.pause(3_000)
    expect(kindsOf(fixture)).toContain('log')
    await fixture.cluster.pause(4_000)
    expect(kindsOf(fixture)).toEqual(['manifest', 'marks'])
  }))

test('the manifest of a deleted topic leaves the memory, and that of another topic stays', () =>
  TierFixture.play(async fixture => {
    const { cluster } = fixture
    const { tiers } = cluster.brokers.get(1)!.tiering.running!
    const isCached: (() => boolean)[] = []
    for (const topic of ['deleted', 'kept']) {
      await fixture.createTopic(topic)
      await fixture.produce(topic, ['a'])
      await fixture.untilRemote(topic)
      const archive = tiers.archiveOf(fixture.leader(topic))
      const name = manifestName((await fixture.markedManifest(topic))!.id)
      isCached.push(() => archive.peek(name) !== undefined)
    }
    expect(isCached.map(check => check())).toEqual([true, true])
    const topics = [{ name: 'deleted', topicId: ZERO_UUID }]
    await cluster.ask(1, DeleteTopics, { topics, timeoutMs: 5_000 })
    await cluster.pause(60_000)
    expect(isCached.map(check => check())).toEqual([false, true])
  }))

test('switching tiering off and deleting the topic both empty its prefix', () =>
  TierFixture.play(async fixture => {
    const { cluster } = fixture
    const { tiers } = cluster.brokers.get(1)!.context.cluster.metadata
    await fixture.createTopic('orders')
    await fixture.produce('orders', ['a'])
    await fixture.untilRemote('orders')
    await fixture.alter('orders', { 'remote.storage.enable': false, 'remote.log.delete.on.disable': true })
    expect(fixture.leader('orders').logStartOffset).toBe(1)
    await fixture.alter('orders', { 'remote.storage.enable': true })
    await fixture.produce('orders', ['b'])
    await fixture.untilRemote('orders')
    await cluster.until(() => tiers.purges.size === 0)
    expect(fixture.leader('orders').logStartOffset).toBe(1)
    expect(kindsOf(fixture)).toEqual(['index', 'log', 'manifest', 'marks'])

    const topics = [{ name: 'orders', topicId: ZERO_UUID }]
    await cluster.ask(1, DeleteTopics, { topics, timeoutMs: 5_000 })
    await cluster.until(() => tiers.purges.size === 0)
    expect(fixture.names).toEqual([])
  }))
