import { expect, test } from 'vitest'
import { ConsumerMember } from '../../../../test/support/clients/heartbeat-member.ts'
import { ConsoleFixture } from '../../../../test/support/fixtures/console-fixture.ts'
import { GroupMembership } from '../../../client/group-membership.ts'
import { deleteGroup } from '../../../client/groups.ts'

const settings = { 'group.initial.rebalance.delay.ms': 0, 'offsets.topic.num.partitions': 1 }

test('any broker tells the rebalances that two coordinators have seen, and names a silent one', () =>
  ConsoleFixture.play(
    async fixture => {
      const { cluster } = fixture
      await fixture.createTopic('orders', 2)
      const member = new ConsumerMember(cluster.client, 'billing', 'a', ['orders'])
      await member.heartbeat()
      const first = await cluster.client.findCoordinator('billing')
      await cluster.brokers.get(first)!.context.cluster.transferLeadership()
      await cluster.pause(200)
      await member.leave()
      expect(await cluster.client.findCoordinator('billing')).not.toBe(first)
      const caller = fixture.on((first % 3) + 1)
      const causes = async () => {
        const { rebalances, silent } = await caller.call('GET /group/rebalances', { group: 'billing' })
        return [...rebalances.map(({ steps }) => steps[0]!.kind), ...silent.map(({ nodeId }) => nodeId)]
      }
      expect(await causes()).toEqual(['left', 'joined'])
      expect((await caller.call('GET /rebalances', {})).groups).toMatchObject([
        { group: 'billing', count: 2, cause: { kind: 'left' }, moved: 2 },
      ])
      cluster.hosts.get(first)!.cutPower()
      expect(await causes()).toEqual(['left', first])
    },
    { brokers: 3, settings },
  ))

test('a coordinator that returns forgets the groups that were deleted meanwhile', () =>
  ConsoleFixture.play(
    async fixture => {
      const { cluster } = fixture
      await fixture.createTopic('orders')
      for (const group of ['kept', 'deleted']) {
        const member = new ConsumerMember(cluster.client, group, 'a', ['orders'])
        await member.heartbeat()
        await member.leave()
      }
      const first = await cluster.client.findCoordinator('kept')
      const replicaOn = (id: number) => cluster.partitionOn(id, '__consumer_offsets').replica
      const move = async (from: number, to: number) => {
        replicaOn(from).transferLeadership(to)
        await cluster.pause(500)
        expect(await cluster.client.findCoordinator('kept')).toBe(to)
      }
      await move(first, (first % 3) + 1)
      await deleteGroup(cluster.client, 'deleted')
      await move((first % 3) + 1, first)
      expect((await fixture.on(first).call('GET /rebalances', {})).groups).toMatchObject([{ group: 'kept' }])
    },
    { brokers: 3, settings },
  ))

test('a user sees the groups that it may describe, and the topics that Kafka would show', () =>
  ConsoleFixture.play(
    async fixture => {
      const { client } = fixture.cluster
      const topics = ['orders', 'salaries']
      for (const topic of topics) await fixture.createTopic(topic)
      const classic = new GroupMembership(client, { group: 'shop-old', topics })
      await classic.join()
      await classic.leave()
      for (const group of ['shop-new', 'payroll'])
        await new ConsumerMember(client, group, 'a', topics).heartbeat()
      const ann = fixture.as('ann')
      const groupsOf = async (filter: string) =>
        (await ann.call('GET /rebalances', { filter })).groups.map(({ group }) => group)
      const flowOf = async (group: string) =>
        (await ann.call('GET /group/rebalances', { group })).rebalances[0]!.partitions!.flows[0]
      expect([await groupsOf(''), await groupsOf('OLD')]).toEqual([['shop-new', 'shop-old'], ['shop-old']])
      expect(await flowOf('shop-new')).toMatchObject({ count: 2, samples: [{ topic: 'orders' }] })
      expect(await flowOf('shop-old')).toMatchObject({
        samples: [{ topic: 'orders' }, { topic: 'salaries' }],
      })
      await expect(flowOf('payroll')).rejects.toMatchObject({ status: 403 })
    },
    { settings, users: { ann: ['DESCRIBE GROUP shop*', 'DESCRIBE TOPIC orders'] } },
  ))
