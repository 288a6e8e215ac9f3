import { expect, test } from 'vitest'
import { TierFixture } from '../../../test/support/fixtures/tier-fixture.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { DeleteTopics } from '../../protocol/messages/delete-topics.ts'
import { ZERO_UUID } from '../../protocol/schema.ts'

const SOURCE = 'loggerhead.remote.source'
const NOWHERE = `s3://bucket/history/topics/x-${ZERO_UUID}`

async function mount(fixture: TierFixture): Promise<void> {
  await fixture.createTopic('orders')
  await fixture.produce('orders', ['a', 'b'])
  await fixture.createTopic('view', {
    [SOURCE]: `s3://bucket/history/topics/orders-${fixture.leader('orders').topicId}`,
  })
  await untilEnd(fixture, 2)
}

function untilEnd(fixture: TierFixture, end: number): Promise<void> {
  return fixture.cluster.until(() =>
    fixture.replicas('view').some(one => one.replica.isServing && one.highWatermark === end),
  )
}

async function deleteTopic({ cluster }: TierFixture, name: string): Promise<void> {
  await cluster.ask(1, DeleteTopics, {
    topics: [{ name, topicId: ZERO_UUID }],
    topicNames: [name],
    timeoutMs: 5_000,
  })
}

test('a mount shows the records of its source, and nobody can add or delete any', () =>
  TierFixture.play(async fixture => {
    await mount(fixture)
    const view = fixture.leader('view')
    await expect(fixture.produce('view', ['x'])).rejects.toMatchObject({ error: 'POLICY_VIOLATION' })
    await expect(view.deleteRecordsBefore(1)).rejects.toThrow('read-only')
    await view.endTransaction({
      producerId: 7,
      producerEpoch: 0,
      isCommit: false,
      coordinatorEpoch: 0,
      hasNewEpoch: false,
    })
    expect(view.highWatermark).toBe(2)
    expect(await fixture.consume('view')).toEqual(['a', 'b'])
    await expect(fixture.alter('view', { [SOURCE]: NOWHERE })).rejects.toThrow('cannot change')
    await expect(fixture.alter('orders', { [SOURCE]: NOWHERE })).rejects.toThrow(
      'only when a topic is created',
    )
    const off = { 'remote.storage.enable': false, 'remote.log.delete.on.disable': true }
    await expect(fixture.alter('view', off)).rejects.toThrow('requires remote.storage.enable=true')
  }))

test(
  'a mount follows the end, the start and the epochs of its source across a crash',
  { tags: 'system' },
  () =>
    TierFixture.play(
      async fixture => {
        await mount(fixture)
        const { cluster } = fixture
        fixture.leader('orders').replica.raiseTerm(40)
        await fixture.produce('orders', ['c'])
        await fixture.leader('orders').deleteRecordsBefore(1)
        const { leaderId } = fixture.leader('view').replica
        cluster.hosts.get(leaderId)!.cutPower()
        await cluster.start(leaderId)
        await untilEnd(fixture, 3)
        await cluster.until(() => fixture.leader('view').logStartOffset === 1)
        expect(await fixture.consume('view')).toEqual(['b', 'c'])
        expect(fixture.leader('view').leaderEpoch).toBeGreaterThan(41)
        await deleteTopic(fixture, 'orders')
        await cluster.until(() =>
          cluster.nodes.some(id => fixture.problemOf(id)?.includes('no longer has a mark')),
        )
      },
      { brokers: 3 },
    ),
)

test('a mount that expires or is deleted leaves its source alone', { tags: 'system' }, () =>
  TierFixture.play(async fixture => {
    await mount(fixture)
    const before = fixture.names
    await fixture.alter('view', { 'retention.ms': 1 })
    await fixture.cluster.pause(20_000)
    expect(await fixture.consume('view')).toEqual(['a', 'b'])
    await deleteTopic(fixture, 'view')
    await fixture.cluster.pause(20_000)
    expect(fixture.names).toEqual(before)
  }),
)

test('a topic that is created for a streams group gets no source', () =>
  TierFixture.play(async ({ cluster }) => {
    const configs = [
      { name: SOURCE, value: NOWHERE },
      { name: 'remote.storage.enable', value: 'true' },
    ]
    await expect(
      cluster.brokers.get(1)!.context.topicCreation.createOnUse('view', { configs }),
    ).rejects.toMatchObject({ code: ErrorCode.INVALID_CONFIG })
  }))
