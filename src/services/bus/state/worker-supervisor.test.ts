import { expect, test, vi } from 'vitest'
import { BILLING, PushFixture } from '../../../../test/support/fixtures/push-fixture.ts'
import { buildBatch } from '../../../protocol/record.ts'
import { WorkerState } from './worker-state.ts'

test('a record of a newer version stops the workers of its partition, and says so', () =>
  PushFixture.play(async fixture => {
    const { cluster } = fixture
    await fixture.put()
    const broker = cluster.brokers.get(1)!
    for (const partition of broker.context.cluster.partitions.ofTopic('__push_state'))
      await partition.appendOwn(
        buildBatch([{ key: '2/subscription/billing/definition', value: '', timestamp: 0 }]),
      )
    await broker.close()
    const restarted = await cluster.start(1)
    await fixture.publish('a')
    const { status, json } = await fixture.bus.fetch(`GET ${BILLING}`)
    expect([status, fixture.bodies]).toEqual([503, []])
    expect(json.message).toContain('requires a newer version')
    expect(restarted.health()).toContainEqual(expect.objectContaining({ name: 'event bus', ok: true }))
  }))

test(
  'a broker without a replica or a listener takes part, and a stop saves the position',
  { tags: 'system' },
  () =>
    PushFixture.play(
      async fixture => {
        const { cluster } = fixture
        fixture.caller = fixture.bus.on(4)
        const owners = new Map<number, string>()
        for (const name of 'abcdefgh') owners.set((await fixture.put({}, name)).json.status.broker, name)
        expect(owners.size).toBeGreaterThan(2)
        await fixture.publish('first')
        await cluster.brokers.get([...owners.keys()].find(id => id !== 4)!)!.close()
        await fixture.publish('second', { thenMs: 3_000 })
        expect(fixture.bodies).toEqual([...Array(8).fill('first'), ...Array(8).fill('second')])
      },
      {
        brokers: 4,
        settings: (nodeId: number) => (nodeId === 4 ? {} : { 'loggerhead.events.listeners': '' }),
      },
    ),
)

test('a store deletes many items in several writes, and only those with the prefix', () =>
  PushFixture.play(async fixture => {
    await fixture.put()
    const { cluster, internalTopics } = fixture.cluster.brokers.get(1)!.context
    const log = internalTopics.logOf(cluster.partitions.ofTopic('__push_state')[0]!)
    const store = new WorkerState('subscription', 'other', log, log.term)
    const items = ['definition', ...Array.from({ length: 1_001 }, (_, index) => `retry/${index}`)]
    await store.write(items.map(item => ({ item, fields: {} })))
    const append = vi.spyOn(log, 'append')
    await store.clear('retry/')
    expect([store.items(), append.mock.calls.map(([{ length }]) => length)]).toEqual([
      ['definition'],
      [1_000, 1],
    ])
  }))
