/** @module-tag system */
import { expect, test } from 'vitest'
import { BILLING, PushFixture } from '../../../../test/support/fixtures/push-fixture.ts'
import { TierFixture } from '../../../../test/support/fixtures/tier-fixture.ts'
import { alterConfigs } from '../../../client/admin/configs.ts'
import { alterShareOffsets } from '../../../client/share/share-offsets.ts'

const settings = { 'log.retention.ms': 20_000, 'log.retention.check.interval.ms': 3_000 }
const RETENTION_AND_ROUNDS_MS = 35_000

const post = ({ bus }: PushFixture, topic: string) => bus.fetch(`POST /events/v1/topics/${topic}`, topic)

async function startsOf({ cluster }: PushFixture, ...topics: string[]) {
  await cluster.pause(RETENTION_AND_ROUNDS_MS)
  return topics.map(topic => cluster.partitionOn(1, topic).logStartOffset)
}

const warningOf = ({ cluster }: PushFixture) =>
  cluster.brokers
    .get(1)!
    .health()
    .find(({ name }) => name === 'queue retention')?.reason

test('events outlast the retention while a subscription needs them, also across a restart', () =>
  PushFixture.play(
    async fixture => {
      const { bus, cluster } = fixture
      for (const topic of ['published', 'unread']) await post(fixture, topic)
      await bus.console.call('POST /topics', { name: 'created' })
      await fixture.put({ topics: ['published', 'created'], from: 'earliest' })
      await cluster.pause(1_000)
      await fixture.post('pause')
      for (const topic of ['published', 'created']) await post(fixture, topic)
      expect(await startsOf(fixture, 'published', 'created', 'unread')).toEqual([1, 0, 1])
      expect(warningOf(fixture)).toContain('subscription "billing" in created, subscription "billing" in pub')
      cluster.hosts.get(1)!.cutPower()
      await cluster.start(1)
      expect(await startsOf(fixture, 'published', 'created')).toEqual([1, 0])
      fixture.caller = bus.on(1)
      await fixture.post('resume')
      expect(await startsOf(fixture, 'published', 'created')).toEqual([2, 1])
      expect(fixture.accepted.sort()).toEqual(['created', 'published', 'published'])
      expect([(await fixture.status()).lost, warningOf(fixture)]).toEqual([0, undefined])
    },
    { settings },
  ))

test('events outlast the retention until a pull queue has finished them', () =>
  PushFixture.play(
    async fixture => {
      const { bus } = fixture
      const receive = () =>
        bus.fetch('POST /events/v1/queues/q/receive', { topics: ['mails'], from: 'earliest' })
      await post(fixture, 'mails')
      await receive()
      expect(await startsOf(fixture, 'mails')).toEqual([0])
      const [{ receipt }] = (await receive()).json.deliveries
      await bus.fetch('POST /events/v1/queues/q/ack', { receipts: [receipt] })
      expect(await startsOf(fixture, 'mails')).toEqual([1])
    },
    { settings },
  ))

test("a topic of a Kafka client, or with a retention of its own, keeps Kafka's retention", () =>
  PushFixture.play(
    async fixture => {
      const { client } = fixture.cluster
      const limits = {
        short: ['retention.ms', '20000'],
        long: ['retention.ms', '-1'],
        small: ['retention.bytes', '0'],
      }
      const topics = ['orders', ...Object.keys(limits)]
      for (const topic of topics) await post(fixture, topic)
      await fixture.put({ topics })
      await fixture.post('pause')
      for (const topic of topics) await fixture.bus.fetch(`POST /events/v1/topics/${topic}?partition=0`, 'x')
      for (const [topic, [name, value]] of Object.entries(limits))
        await alterConfigs(client, { type: 'topic', name: topic }, [
          { operation: 'set', name: name!, value: value! },
        ])
      const [ofClient, ...others] = await startsOf(fixture, ...topics)
      expect([ofClient! > 0, others]).toEqual([true, [2, 0, 2]])
    },
    { settings },
  ))

test('a subscription keeps the jobs of a queue that all workers have finished, but frees none', () =>
  PushFixture.play(
    async fixture => {
      const { bus, cluster } = fixture
      const configs = [
        { name: 'retention.ms', value: '-1' },
        { name: 'loggerhead.finished.retention.ms', value: '1000' },
      ]
      await bus.console.call('POST /topics', { name: 'jobs', configs })
      await fixture.put({ topics: ['jobs'] })
      await post(fixture, 'jobs')
      expect(await startsOf(fixture, 'jobs'), 'before the first worker').toEqual([0])
      await fixture.post('pause')
      await post(fixture, 'jobs')
      await alterShareOffsets(cluster.client, 'workers', [{ topic: 'jobs', partition: 0, offset: 2 }])
      expect(await startsOf(fixture, 'jobs')).toEqual([1])
      await bus.fetch(`DELETE ${BILLING}`)
      expect(await startsOf(fixture, 'jobs')).toEqual([2])
    },
    { settings },
  ))

test('the bucket of a tiered topic waits too', () =>
  TierFixture.play(async fixture => {
    const { cluster } = fixture
    const seek = (offset: number) =>
      alterShareOffsets(cluster.client, 'g', [{ topic: 't', partition: 0, offset }])
    await fixture.createTopic('t', { 'loggerhead.retention.wait': 'always' })
    await fixture.upload('t', 'a', 'b', 'c')
    await seek(1)
    await fixture.alter('t', { 'retention.ms': 1_000 })
    await cluster.pause(RETENTION_AND_ROUNDS_MS)
    expect(await fixture.consume('t')).toEqual(['b', 'c'])
    await seek(3)
    await cluster.until(() => fixture.leader('t').logStartOffset === 3, 60_000)
  }))
