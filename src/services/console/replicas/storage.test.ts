/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { readPrometheusText } from '../../../../test/support/checkers/prometheus-text.ts'
import { ConsoleFixture } from '../../../../test/support/fixtures/console-fixture.ts'
import { TIERING, TierFixture } from '../../../../test/support/fixtures/tier-fixture.ts'
import { Producer } from '../../../client/producer.ts'
import { CreateTopics } from '../../../protocol/messages/create-topics.ts'

const ORDERS = { topic: 'orders', partition: 0 }
const MINUTE = 60_000

/** Creates `orders`, with a segment for each age. All its records have the same key. */
async function fill({ cluster }: ConsoleFixture, config: Record<string, string>, agesMs: readonly number[]) {
  const configs = Object.entries({ 'segment.ms': '1', ...config }).map(([name, value]) => ({ name, value }))
  const topic = { name: 'orders', numPartitions: 1, replicationFactor: 1, assignments: [], configs }
  await cluster.ask(1, CreateTopics, { topics: [topic], timeoutMs: 5_000 })
  await cluster.client.requireTopic('orders')
  const producer = new Producer(cluster.client)
  const now = cluster.client.clock.wall()
  for (const ageMs of agesMs) {
    const record = { key: Buffer.from('k'), value: Buffer.from('v'), headers: [], timestamp: now - ageMs }
    await producer.send('orders', record)
    await producer.flush()
    await cluster.pause(50) // `segment.ms` has an effect only while the finished segments are sealed in time
  }
}

async function logOf(fixture: ConsoleFixture) {
  const { log } = await fixture.call('GET /segments', ORDERS)
  if (log.silence) throw new Error(log.message)
  return log.value!
}

test('retention takes what was forecast, at the time that was forecast', () =>
  ConsoleFixture.play(async fixture => {
    // The second record is not too old yet, but it will be at the next check.
    await fill(fixture, { 'retention.ms': `${60 * MINUTE}` }, [
      90 * MINUTE,
      60 * MINUTE - 10_000,
      20 * MINUTE,
      0,
    ])
    const { segments, retention } = await logOf(fixture)
    expect(segments.map(({ baseOffset, endOffset }) => `${baseOffset}-${endOffset}`).join()).toBe(
      '0-1,1-2,2-3,3-4',
    )
    expect(retention).toMatchObject({ nextStartOffset: 2, ms: 60 * MINUTE, bytes: null })
    expect(retention!.expiresInMs! / MINUTE).toBeCloseTo(40, 1)
    await fixture.cluster.pause(retention!.nextRoundInMs - 500)
    expect((await logOf(fixture)).startOffset).toBe(0)
    await fixture.cluster.pause(1_000)
    expect((await logOf(fixture)).segments.map(({ baseOffset }) => baseOffset)).toEqual([2, 3])
  }))

test('a compacted log shows what waits for the cleaner, and then how far it is cleaned', () =>
  ConsoleFixture.play(async fixture => {
    await fill(fixture, { 'cleanup.policy': 'compact' }, [200, 100, 0])
    expect(await logOf(fixture)).toMatchObject({
      retention: null,
      compaction: { dirtyRatio: 1, isDue: true },
    })
    await fixture.cluster.pause(20_000)
    expect((await logOf(fixture)).compaction).toMatchObject({ cleanedTo: 2, dirtyBytes: 0, isDue: false })
  }))

test('the segments in the middle of a long log are shown as one', () =>
  ConsoleFixture.play(async fixture => {
    await fill(
      fixture,
      { 'retention.ms': '-1' },
      Array.from({ length: 205 }, (_, index) => 10 * (205 - index)),
    )
    const { segments, sizeBytes, retention } = await logOf(fixture)
    expect([segments.length, segments[100]]).toMatchObject([
      201,
      { baseOffset: 100, endOffset: 105, count: 5 },
    ])
    expect(segments.reduce((sum, { bytes }) => sum + bytes, 0)).toBe(sizeBytes)
    expect(retention).toMatchObject({ nextStartOffset: 0, expiresInMs: null, ms: null })
  }))

test('looking at the engines opens none, and any broker shows those of another', () =>
  ConsoleFixture.play(
    async fixture => {
      const engines = async () => (await fixture.call('GET /engines', { broker: 2 })).engines
      expect(await engines()).toEqual({ nodeId: 2, value: [] })
      expect(await engines()).toEqual({ nodeId: 2, value: [] })
      await fixture.cluster.brokers.get(2)!.context.store.open()
      expect(await engines()).toMatchObject({ value: [{ holds: 'keys', shape: { kind: 'lsm' } }] })
      fixture.cluster.hosts.get(2)!.kill()
      expect(await engines()).toMatchObject({ silence: 'down' })
    },
    { brokers: 3 },
  ))

test('segments need the right to see the settings of their topic, and engines that for the cluster', () =>
  ConsoleFixture.play(
    async fixture => {
      await fixture.createTopic('orders')
      await expect(fixture.as('ann').call('GET /segments', ORDERS)).rejects.toMatchObject({ status: 403 })
      expect(await fixture.as('bob').call('GET /segments', ORDERS)).toMatchObject({ brokers: [1] })
      await expect(fixture.as('bob').call('GET /engines', {})).rejects.toMatchObject({ status: 403 })
    },
    { users: { ann: ['READ TOPIC orders'], bob: ['READ TOPIC orders', 'DESCRIBE_CONFIGS TOPIC orders'] } },
  ))

test(
  'a tiered partition shows both tiers and its problem, in the console and in the metrics',
  { tags: 'system' },
  () =>
    ConsoleFixture.play(
      async fixture => {
        const tiers = new TierFixture(fixture.cluster)
        const broker = fixture.cluster.brokers.get(1)!
        const metric = async (name: string) =>
          readPrometheusText(await broker.metrics()).get(name)!.samples[0]!.value
        await tiers.createTopic('orders')
        await tiers.produce('orders', ['a'])
        await tiers.untilRemote('orders')
        tiers.bucket.fault = 'refuses'
        await tiers.produce('orders', ['b'])
        await fixture.cluster.pause(3_000)
        const { tier, sizeBytes, retention } = await logOf(fixture)
        expect(tier).toMatchObject({
          startOffset: 0,
          localStart: 1,
          tieredEnd: 1,
          waiting: { bytes: sizeBytes },
        })
        expect(tiers.problemOf()).toContain(tier!.problem!)
        expect(retention).toMatchObject({ ms: 1, nextStartOffset: 1 })
        expect(await metric('kafka_server_brokertopicmetrics_remotelogsizebytes')).toBe(tier!.bytes)
        expect(await metric('kafka_server_brokertopicmetrics_remotecopylagbytes')).toBe(sizeBytes)
        expect(await metric('loggerhead_remote_upload_lag_seconds')).toBeGreaterThan(2)
        expect(await metric('loggerhead_remote_traffic_bytes_total')).toBeGreaterThan(tier!.bytes)
        expect(await metric('loggerhead_remote_problem')).toBe(1)
        expect(await fixture.call('GET /record/way', { ...ORDERS, offset: 0 })).toEqual({ absence: 'remote' })
      },
      { settings: TIERING },
    ),
)
