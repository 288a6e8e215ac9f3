/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { ConsumerMember, StreamsMember } from '../../../../test/support/clients/heartbeat-member.ts'
import { ConsoleFixture } from '../../../../test/support/fixtures/console-fixture.ts'
import { GroupMembership } from '../../../client/group-membership.ts'
import { commitOffsets, fetchCommitted } from '../../../client/group-offsets.ts'
import { alterShareOffsets, fetchShareOffsets } from '../../../client/share/share-offsets.ts'

const at = (topic: string, offset: number, partition = 0) => ({ topic, partition, offset })

test('groups of all types have their lag in records and in time, whichever broker coordinates them', () =>
  ConsoleFixture.play(
    async fixture => {
      const { client } = fixture.cluster
      await fixture.createTopic('orders', 2)
      await fixture.createTopic('audit')
      await fixture.produce('orders', ['a', 'b'], 1)
      await fixture.cluster.pause(5_000)
      await fixture.produce('orders', ['c', 'd', 'e'])
      await commitOffsets(client, 'manual', [at('orders', 3), at('audit', 0)])
      await alterShareOffsets(client, 'workers', [at('orders', 2)])
      const member = new GroupMembership(client, { group: 'billing', topics: ['orders'] })
      await member.join()
      await member.commit([at('orders', 1)])
      const others = [
        new ConsumerMember(client, 'modern', 'm', ['orders']),
        new StreamsMember(client, 'app', 'm', ['orders']),
      ]
      for (const other of others)
        for (; other.count < 2; await fixture.cluster.pause(500)) await other.heartbeat()

      const { rows } = await fixture.call('GET /groups', { sort: '-lag' })
      expect(rows.map(({ name, type, members, lag }) => [name, type, members, lag])).toEqual([
        // Its member must also read the partition in which it has not committed.
        ['billing', 'classic', 1, 4],
        ['workers', 'share', 0, 1],
        ['manual', 'classic', 0, 0],
        ['app', 'streams', 1, null],
        ['modern', 'consumer', 1, null],
      ])
      const billing = await fixture.on(2).call('GET /group', { name: 'billing' })
      const [recent, old] = billing.partitions.rows
      expect(recent).toMatchObject({ offset: 1, end: 3, lag: 2, owner: 'loggerhead' })
      expect(old!.lagMs! - recent!.lagMs!).toBeCloseTo(5_000, -3)
      expect(billing.lagMs).toBe(old!.lagMs)
      expect(billing.members.rows).toMatchObject([{ assigned: [['orders', [0, 1]]], lag: 4 }])
      expect(await fixture.call('GET /group', { name: 'modern' })).toMatchObject({ type: 'consumer', lag: 5 })
      expect((await fixture.call('GET /group', { name: 'app' })).members.rows[0]!.tasks!.active).toBe(2)
      expect(await fixture.call('GET /groups', { topic: 'audit' })).toMatchObject({
        rows: [{ name: 'manual' }],
      })

      await fixture.call('PUT /group/offsets', { name: 'workers', offsets: [at('orders', 0)] })
      expect(await fetchShareOffsets(client, 'workers')).toContainEqual({ ...at('orders', 0), lag: 3 })
      const reset = fixture.call('PUT /group/offsets', { name: 'billing', offsets: [at('orders', 0)] })
      await expect(reset).rejects.toMatchObject({ status: 409, error: 'NON_EMPTY_GROUP' })
      await expect(fixture.call('DELETE /group', { name: 'billing' })).rejects.toThrow('stop them first')
      await member.leave()

      for (const nodeId of [2, 3]) fixture.cluster.hosts.get(nodeId)!.cutPower()
      await fixture.cluster.pause(10_000)
      expect(await fixture.call('GET /groups', {})).toMatchObject({ isIncomplete: true, silent: [{}, {}] })
      const askedMs = client.clock.mono()
      await expect(fixture.call('GET /group', { name: 'billing' })).rejects.toMatchObject({ status: 503 })
      expect(client.clock.mono() - askedMs).toBeLessThan(4_000)
    },
    { brokers: 3 },
  ))

test('a preview of a reset stays within the partitions, and changes nothing', () =>
  ConsoleFixture.play(async fixture => {
    const { client } = fixture.cluster
    const name = '..'
    await fixture.createTopic('orders', 2)
    await fixture.produce('orders', ['a', 'b'])
    await fixture.cluster.pause(1_000)
    const between = Math.floor(client.clock.wall()) - 500
    await fixture.produce('orders', ['c', 'd'])
    await commitOffsets(client, name, [at('orders', 3)])
    const offsetsAfter = async (to: 'start' | 'end' | 'time' | 'offset' | 'shift', by?: number) =>
      (await fixture.call('GET /group/reset', { name, to, by })).moves.map(({ offset }) => offset)
    expect(await offsetsAfter('start')).toEqual([0, 0])
    expect(await offsetsAfter('end')).toEqual([4, 0])
    expect(await offsetsAfter('time', between)).toEqual([2, 0])
    expect(await offsetsAfter('time', -1)).toEqual([0, 0])
    expect(await offsetsAfter('offset', 99)).toEqual([4, 0])
    expect(await offsetsAfter('shift', -2)).toEqual([1, 0])
    const { moves } = await fixture.call('GET /group/reset', {
      name,
      topic: 'orders',
      partition: 1,
      to: 'end',
    })
    expect(moves).toMatchObject([{ partition: 1, before: null }])
    expect(await fetchCommitted(client, name)).toEqual([at('orders', 3)])
  }))

test('a list that is larger than an answer of a broker is complete, and shows a deletion at once', () =>
  ConsoleFixture.play(async fixture => {
    await fixture.createTopic('orders')
    await fixture.produce('orders', ['a'])
    const names = Array.from({ length: 7 }, (_, index) => `${index}`.padEnd(32_000, '\u0001'))
    for (const name of names) await commitOffsets(fixture.cluster.client, name, [at('orders', 0)])
    const listed = async () =>
      (await fixture.call('GET /groups', { topic: 'orders' })).rows.map(one => one.name[0])
    expect(await listed()).toEqual([...'0123456'])
    await fixture.call('DELETE /group', { name: names[2]! })
    expect(await listed()).toEqual([...'013456'])
  }))

test('a user sees only their groups, and of these only the lag in their topics', () =>
  ConsoleFixture.play(
    async fixture => {
      const ann = fixture.as('ann')
      for (const topic of ['orders', 'salaries']) await fixture.createTopic(topic)
      await fixture.produce('orders', ['a'])
      await fixture.produce('salaries', ['a', 'b', 'c'])
      const { client } = fixture.cluster
      await commitOffsets(client, 'shop-a', [at('orders', 1), at('salaries', 0)])
      for (const name of ['shop-b', 'payroll']) await commitOffsets(client, name, [at('orders', 0)])
      const most = await ann.call('GET /groups', { sort: '-lag', limit: 1 })
      expect(most).toMatchObject({ total: 2, rows: [{ name: 'shop-b', lag: 1 }] })
      expect((await ann.call('GET /groups', { topic: 'salaries' })).total).toBe(0)
      for (const [route, input] of [
        ['GET /groups', {}],
        ['GET /group', { name: 'shop-a' }],
        ['GET /group/reset', { name: 'shop-a', to: 'end' }],
      ] as const)
        expect(String((await ann.fetch(route, input)).body)).toMatch(/^(?!.*(?:salaries|payroll)).*orders/)
      for (const [route, input] of [
        ['GET /group', { name: 'payroll' }],
        ['GET /group/reset', { name: 'shop-a', topic: 'salaries', to: 'end' }],
        ['PUT /group/offsets', { name: 'shop-a', offsets: [at('orders', 0), at('salaries', 3)] }],
        ['DELETE /group', { name: 'shop-a' }],
      ] as const)
        expect((await ann.fetch(route, input)).status, route).toBe(403)
      expect(await fetchCommitted(client, 'shop-a')).toContainEqual(at('orders', 1))
    },
    { users: { ann: ['READ TOPIC orders', 'READ GROUP shop*'] } },
  ))
