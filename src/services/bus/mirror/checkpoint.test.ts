/** @module-tag system */
import { expect, test } from 'vitest'
import { BusFixture } from '../../../../test/support/fixtures/bus-fixture.ts'
import { commitOffsets, fetchStableMetadata } from '../../../client/group-offsets.ts'
import { findGroup } from '../../../client/groups.ts'

const settings = {
  'loggerhead.kv.listeners': 'http://:2379',
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'offsets.retention.minutes': 1,
  'offsets.retention.check.interval.ms': 5_000,
}

test('the checkpoints of mirrors and buckets do not expire, unlike the offsets of consumers', () =>
  BusFixture.play(
    async ({ cluster, console }) => {
      await console.createTopic('keys')
      await cluster.client.requireTopic('keys')
      const at = { topic: 'keys', partition: 0 }
      const offsets = { 'mirror.m': -1, '__bucket.photos:keys': -1, 'mirror.of-a-user': 0, other: -1 }
      for (const [group, offset] of Object.entries(offsets))
        await commitOffsets(cluster.client, group, [{ ...at, offset, metadata: 'kept' }])
      await cluster.pause(80_000)
      const left = Object.keys(offsets).map(group => fetchStableMetadata(cluster.client, group, at))
      expect(await Promise.all(left)).toEqual(['kept', 'kept', '', ''])
    },
    { settings },
  ))

test('the checkpoint of a mirror is deleted with it', () =>
  BusFixture.play(
    async fixture => {
      const { cluster } = fixture
      const store = await cluster.brokers.get(1)!.context.store.open()
      await store.put({ key: Buffer.from('a'), value: Buffer.from('1') })
      await fixture.fetch('PUT /events/v1/mirrors/m', { prefix: '', topic: 'keys' })
      await cluster.pause(5_000)
      expect(await findGroup(cluster.client, 'mirror.m')).toBeDefined()
      await fixture.fetch('DELETE /events/v1/mirrors/m')
      expect(await findGroup(cluster.client, 'mirror.m')).toBeUndefined()
    },
    { settings },
  ))
