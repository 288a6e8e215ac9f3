/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { type Caller, ConsoleFixture } from '../../../../test/support/fixtures/console-fixture.ts'
import { commitOffsets } from '../../../client/group-offsets.ts'
import { deleteGroup, describeGroup } from '../../../client/groups.ts'
import { alterShareOffsets } from '../../../client/share/share-offsets.ts'

const SLOT_MS = 5_000
const at = (topic: string, offset: number, partition = 0) => ({ topic, partition, offset })

/** Returns the records that a chart of traffic adds up to. */
async function recordsIn(caller: Caller, topic?: string): Promise<number> {
  const { points } = await caller.call('GET /traffic', { topic })
  return Math.round(points.reduce((sum, [, perSecond = 0]) => sum + (perSecond * SLOT_MS) / 1_000, 0))
}

/** Returns the values of a group's chart, without repetitions. */
async function lagsOf(caller: Caller, name: string): Promise<(number | 'gap')[]> {
  const lags = (await caller.call('GET /group/lag', { name })).points.map(([, lag]) => lag ?? 'gap')
  return lags.filter((lag, at) => lag !== lags[at - 1])
}

test('charts have the traffic and the lag from before the first visit, for 15 minutes', () =>
  ConsoleFixture.play(async fixture => {
    const { client } = fixture.cluster
    await fixture.createTopic('orders')
    await fixture.cluster.pause(10_000)
    await fixture.produce('orders', ['a', 'b', 'c'])
    await commitOffsets(client, 'billing', [at('orders', 0)])
    await alterShareOffsets(client, 'workers', [at('orders', 2)])
    await fixture.cluster.pause(60_000)
    await commitOffsets(client, 'billing', [at('orders', 3)])
    await fixture.cluster.pause(60_000)
    expect(await recordsIn(fixture, 'orders')).toBe(3)
    expect(await recordsIn(fixture)).toBe(3)
    expect(await lagsOf(fixture, 'billing')).toEqual([3, 0])
    expect(await lagsOf(fixture, 'workers')).toEqual([1])

    await fixture.cluster.pause(15 * 60_000)
    const { points } = await fixture.call('GET /traffic', {})
    expect(points.length).toBeGreaterThan(177)
    expect(points.length).toBeLessThanOrEqual(180)
    expect(new Set(points.map(([, ...rates]) => rates.join()))).toEqual(new Set(['0,0,0']))
    expect(await lagsOf(fixture, 'billing')).toEqual([0])
  }))

test('a user sees the history of only the topics and groups that they may describe', () =>
  ConsoleFixture.play(
    async fixture => {
      for (const topic of ['orders', 'secret']) await fixture.createTopic(topic)
      await fixture.cluster.pause(10_000)
      await fixture.produce('orders', ['a'])
      await fixture.produce('secret', ['b', 'c'])
      for (const group of ['billing', 'spies'])
        await commitOffsets(fixture.cluster.client, group, [at('orders', 0), at('secret', 0)])
      await fixture.cluster.pause(20_000)
      const ann = fixture.as('ann')
      expect([await recordsIn(fixture), await recordsIn(ann)]).toEqual([3, 1])
      expect([await lagsOf(fixture, 'billing'), await lagsOf(ann, 'billing')]).toEqual([[3], [1]])
      await expect(recordsIn(ann, 'secret')).rejects.toMatchObject({ status: 403 })
      await expect(lagsOf(ann, 'spies')).rejects.toMatchObject({ status: 403 })
    },
    { users: { ann: ['DESCRIBE TOPIC orders', 'DESCRIBE GROUP billing'] } },
  ))

test('a topic or a group that is created again has no history', () =>
  ConsoleFixture.play(async fixture => {
    const { cluster } = fixture
    for (const topic of ['orders', 'audit']) await fixture.createTopic(topic)
    await cluster.pause(10_000)
    for (const topic of ['orders', 'audit']) await fixture.produce(topic, ['a', 'b'])
    await commitOffsets(cluster.client, 'billing', [at('audit', 0)])
    await commitOffsets(cluster.client, 'both', [at('audit', 1), at('orders', 0)])
    await cluster.pause(20_000)
    await cluster.deleteTopic('orders')
    await fixture.createTopic('orders')
    await deleteGroup(cluster.client, 'billing')
    expect(await lagsOf(fixture, 'billing')).toEqual([])
    await commitOffsets(cluster.client, 'billing', [at('audit', 2)])
    await cluster.pause(20_000)
    expect([await recordsIn(fixture, 'orders'), await recordsIn(fixture)]).toEqual([0, 2])
    expect([await lagsOf(fixture, 'billing'), await lagsOf(fixture, 'both')]).toEqual([[0], [1]])
  }))

test('in a cluster, charts follow the coordinator, and show what a lost broker knew as missing', () =>
  ConsoleFixture.play(
    async fixture => {
      const { cluster } = fixture
      await fixture.createTopic('orders', 3)
      await commitOffsets(cluster.client, 'billing', [at('orders', 0)])
      const { coordinator } = await describeGroup(cluster.client, 'billing')
      const [first, second] = cluster.nodes.filter(id => id !== coordinator) as [number, number]
      const viewer = fixture.on(first)
      // The coordinator has no replica of this topic.
      await cluster.createTopic('remote', [[second]])
      await cluster.pause(10_000)
      await fixture.produce('remote', ['a', 'b'])
      await commitOffsets(cluster.client, 'billing', [at('remote', 0)])
      await cluster.pause(20_000)
      expect(await viewer.call('GET /traffic', {})).toMatchObject({ partialUntilMs: null })
      expect(await cluster.brokers.get(coordinator)!.metrics()).toContain(
        'kafka_consumergroup_lag{consumergroup="billing",topic="remote",partition="0"} 2',
      )

      const { clock } = cluster.hosts.get(coordinator)!
      clock.pause()
      await cluster.pause(40_000)
      await fixture.produce('remote', ['c'])
      await cluster.pause(10_000)
      clock.resume()
      await cluster.pause(20_000)
      expect([...new Set(await lagsOf(viewer, 'billing'))].filter(lag => lag !== 'gap')).toEqual([0, 2, 3])

      cluster.hosts.get(second)!.cutPower()
      const lostAtMs = cluster.client.clock.wall()
      await cluster.pause(60_000)
      expect((await lagsOf(viewer, 'billing')).at(-1)).toBe('gap')
      const { points, partialUntilMs } = await viewer.call('GET /traffic', { topic: 'remote' })
      expect(partialUntilMs).toBeGreaterThan(lostAtMs - 2 * SLOT_MS)
      // Only the lost broker knew this traffic, so the time before must not look idle.
      expect(points[0]![0]).toBeGreaterThan(partialUntilMs!)
      expect(points.at(-1)!.slice(1)).toEqual([0, 0, 0])
    },
    { brokers: 3 },
  ))
