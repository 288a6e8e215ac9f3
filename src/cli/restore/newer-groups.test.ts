/** @module-tag system */
import { expect, test } from 'vitest'
import { ConsumerMember, QueueMember } from '../../../test/support/clients/heartbeat-member.ts'
import {
  backUpHost,
  recoverPartitions,
  restoreHost,
} from '../../../test/support/fixtures/simulated-restore.ts'
import { TierFixture } from '../../../test/support/fixtures/tier-fixture.ts'
import { commitOffsets, fetchCommitted } from '../../client/group-offsets.ts'
import { alterShareOffsets, fetchShareOffsets } from '../../client/share/share-offsets.ts'
import { findOriginal, placeNewerGroups } from './newer-groups.ts'

const settings = {
  'loggerhead.remote.snapshot.interval.ms': 2_000,
  'offsets.topic.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1,
}
const at = (topic: string, offset: number) => [{ topic, partition: 0, offset }]

test('groups that are newer than a backup go on at the snapshot, and the others at the backup', () =>
  TierFixture.play(
    async fixture => {
      const { cluster } = fixture
      const { client } = cluster
      await fixture.createTopic('orders')
      await cluster.createTopic('plain', [[1]])
      await fixture.upload('orders', 'a')
      await commitOffsets(client, 'old', at('orders', 1))
      const backup = await backUpHost(cluster.hosts.get(1)!, ['/data'])
      await fixture.upload('orders', 'b', 'c')
      for (const group of ['old', 'new', 'early']) await commitOffsets(client, group, at('orders', 2))
      await commitOffsets(client, 'ahead', at('plain', 5e9))
      await alterShareOffsets(client, 'workers', at('orders', 2))
      await cluster.pause(2_500)
      await restoreHost(cluster.hosts.get(1)!, backup)
      await cluster.start(1)
      await fixture.produce('plain', ['since'])
      await new ConsumerMember(client, 'early', 'ann', ['orders']).settle(1)

      const snapshot = await findOriginal(client, fixture.bucket.open({ prefix: 'history' }))
      expect(await placeNewerGroups(client, snapshot!)).toEqual([
        expect.stringMatching(/group early .*has members/),
        expect.stringMatching(/: ahead, new, workers$/),
      ])
      const worker = await new QueueMember(client, 'workers', 'bob', 'orders').settle(1)
      const deliveries = await worker.fetch(9, 500)
      await fixture.adopt()
      const unread = async (group: string) => {
        const { topic, offset } = (await fetchCommitted(client, group))[0]!
        return (await fixture.consume(topic, offset)).join()
      }
      expect(await Promise.all(['old', 'new', 'ahead'].map(unread))).toEqual(['b,c', 'c', 'since'])
      for (let round = 0; round < 3; round++) Object.assign(deliveries, await worker.fetch(9, 500))
      expect(deliveries).toEqual({ 2: 1 })
    },
    { settings },
  ))

test('new topics and the first queue wait for the other brokers, and need no second recovery', () =>
  TierFixture.play(
    async fixture => {
      const { cluster } = fixture
      const { client } = cluster
      await fixture.createTopic('orders')
      await commitOffsets(client, 'old', at('orders', 0))
      const backup = await backUpHost(cluster.hosts.get(1)!, ['/data'])
      await fixture.upload('orders', 'a', 'b')
      await alterShareOffsets(client, 'workers', at('orders', 1))
      await cluster.pause(2_500)
      for (const host of cluster.hosts.values()) host.loseDisk()
      await restoreHost(cluster.hosts.get(1)!, backup)
      await cluster.start(1)
      while (await recoverPartitions(client)) await cluster.pause(500)

      const snapshot = (await findOriginal(client, fixture.bucket.open({ prefix: 'history' })))!
      await expect(fixture.createTopic('new')).rejects.toThrow('recovered without broker')
      await expect(placeNewerGroups(client, snapshot)).rejects.toThrow(/workers .*start all brokers/)
      await cluster.start(2)
      await fixture.createTopic('new')
      await cluster.start(3)
      await fixture.produce('new', ['record'])
      await placeNewerGroups(client, snapshot)
      expect(await fetchShareOffsets(client, 'workers')).toMatchObject([{ offset: 1 }])
    },
    { settings, brokers: 3 },
  ))
