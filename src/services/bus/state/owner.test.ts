import { expect, test, vi } from 'vitest'
import { BILLING, PushScene } from '../../../../test/support/fixtures/push-fixture.ts'
import { buildBatch } from '../../../protocol/record.ts'
import { Store } from './store.ts'

test('a record of a newer version stops the workers of its partition, and says so', () =>
  PushScene.play(async scene => {
    const { cluster } = scene
    await scene.put()
    const broker = cluster.brokers.get(1)!
    for (const partition of broker.context.cluster.partitions.ofTopic('__push_state'))
      await partition.appendOwn(
        buildBatch([{ key: '2/subscription/billing/definition', value: '', timestamp: 0 }]),
      )
    await broker.close()
    const restarted = await cluster.start(1)
    await scene.publish('a')
    const { status, json } = await scene.bus.fetch(`GET ${BILLING}`)
    expect([status, scene.bodies]).toEqual([503, []])
    expect(json.message).toContain('needs a newer version')
    expect(restarted.health()).toContainEqual(expect.objectContaining({ name: 'event bus', ok: true }))
  }))

test(
  'a broker without a replica or a listener takes part, and a stop saves the position',
  { tags: 'system' },
  () =>
    PushScene.play(
      async scene => {
        const { cluster } = scene
        scene.caller = scene.bus.on(4)
        const owners = new Map<number, string>()
        for (const name of 'abcdefgh') owners.set((await scene.put({}, name)).json.status.broker, name)
        expect(owners.size).toBeGreaterThan(2)
        await scene.publish('first')
        await cluster.brokers.get([...owners.keys()].find(id => id !== 4)!)!.close()
        await scene.publish('second', { thenMs: 3_000 })
        expect(scene.bodies).toEqual([...Array(8).fill('first'), ...Array(8).fill('second')])
      },
      {
        brokers: 4,
        settings: (nodeId: number) => (nodeId === 4 ? {} : { 'loggerhead.events.listeners': '' }),
      },
    ),
)

test('a store deletes many items in several writes, and only those with the prefix', () =>
  PushScene.play(async scene => {
    await scene.put()
    const { cluster, internalTopics } = scene.cluster.brokers.get(1)!.context
    const log = internalTopics.logOf(cluster.partitions.ofTopic('__push_state')[0]!)
    const store = new Store('subscription', 'other', log, log.term)
    const items = ['definition', ...Array.from({ length: 1_001 }, (_, index) => `retry/${index}`)]
    await store.write(items.map(item => ({ item, fields: {} })))
    const append = vi.spyOn(log, 'append')
    await store.clear('retry/')
    expect([store.items(), append.mock.calls.map(([{ length }]) => length)]).toEqual([
      ['definition'],
      [1_000, 1],
    ])
  }))
