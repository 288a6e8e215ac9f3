import { expect, test } from 'vitest'
import { ConsoleFixture } from '../../../../test/support/fixtures/console-fixture.ts'
import { ListOffsets } from '../../../protocol/messages/list-offsets.ts'

test('a connection shows its last errors with their topics, also after it has closed', () =>
  ConsoleFixture.play(
    async fixture => {
      const { client } = fixture.cluster
      await client.requireTopic('orders', { allowCreate: true })
      await client.refresh(['orders', 'odrers'])
      const topics = [0, 7].map(partitionIndex => ({
        name: partitionIndex === 0 ? 'orders' : 'gone',
        partitions: [{ partitionIndex, timestamp: -1 }],
      }))
      for (const _ of [1, 2]) await client.ask(ListOffsets, { replicaId: -1, topics })
      await client.close()
      await fixture.cluster.pause(100)
      const { rows, connections } = await fixture.call('GET /clients', { filter: 'unknown_topic' })
      const error = 'UNKNOWN_TOPIC_OR_PARTITION'
      expect(connections).toBe(0)
      expect(rows).toMatchObject([{ isClosed: true, user: 'ANONYMOUS', software: { name: 'loggerhead' } }])
      expect(rows[0]!.errors).toMatchObject([
        { api: 'ListOffsets', error, topic: 'gone', count: 2 },
        { api: 'Metadata', error, topic: 'odrers', count: 1 },
      ])
      await expect(fixture.as('ann').call('GET /clients', {})).rejects.toMatchObject({ status: 403 })
    },
    { users: { ann: ['READ TOPIC *'] } },
  ))

test('a producer above its quota shows its rate since the last look, and its throttling', () =>
  ConsoleFixture.play(async fixture => {
    await fixture.createTopic('orders')
    const entity = [{ type: 'client-id' as const, name: null }]
    await fixture.call('PUT /quotas', { entity, key: 'producer_byte_rate', value: 1_000 })
    const look = () => fixture.call('GET /clients', { sort: '-in' })
    await look()
    await fixture.produce('orders', ['x'.repeat(40_000)])
    await fixture.cluster.pause(2_000)
    const { rows, throttled } = await look()
    expect(throttled).toBe(1)
    expect(rows[0]!.rates.bytesIn / 20_000).toBeCloseTo(1, 0)
    expect(rows[0]!.mutedMs).toBeGreaterThan(2_000)
    await fixture.cluster.pause(2_000)
    expect((await look()).rates.bytesIn).toBe(0)
  }))
