/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { readPrometheusText } from '../../../test/support/checkers/prometheus-text.ts'
import { QueueMember } from '../../../test/support/clients/heartbeat-member.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { alterConfigs } from '../../client/admin/configs.ts'
import { SHARE_STATE_TOPIC } from '../../protocol/internal/topic-names.ts'
import { Produce } from '../../protocol/messages/produce.ts'
import { buildBatch } from '../../protocol/record.ts'

const AGE = 'loggerhead_share_group_oldest_unfinished_seconds'
const LAG = 'kafka_consumergroup_lag'

/** Broker 1 coordinates the group, broker 2 its state, and broker 3 leads its partition. */
async function start(cluster: SimulatedCluster, settings: Record<string, string> = {}) {
  await cluster.createTopic('__consumer_offsets', [[1]])
  await cluster.createTopic(SHARE_STATE_TOPIC, [[2]])
  await cluster.createTopic('mails', [[3], [3]])
  const changes = Object.entries(settings).map(([name, value]) => ({
    operation: 'set' as const,
    name,
    value,
  }))
  expect(await alterConfigs(cluster.client, { type: 'group', name: 'mailer' }, changes)).toBeUndefined()
  await cluster.pause(1_000)
  const ann = await new QueueMember(cluster.client, 'mailer', 'ann', 'mails').settle(2)
  await ann.fetch(1)
  const add = (count: number) => {
    const records = buildBatch(Array.from({ length: count }, () => ({ value: 'job', timestamp: 0 })))
    const topicData = [
      {
        name: 'mails',
        topicId: cluster.client.view.topics.get('mails')!.topicId,
        partitionData: [{ index: 0, records }],
      },
    ]
    return cluster.ask(3, Produce, { transactionalId: null, acks: -1, timeoutMs: 1_000, topicData })
  }
  /** Returns the values of a metric on all brokers, and lets a second pass. */
  const read = async (name: string) => {
    const texts = await Promise.all(Array.from(cluster.brokers.values(), broker => broker.metrics()))
    await cluster.pause(1_000)
    return texts.flatMap(text =>
      readPrometheusText(text)
        .get(name)!
        .samples.map(({ value }) => value),
    )
  }
  return { ann, add, read }
}

test('a queue without workers has its lag and its age, and keeps its counters', () =>
  SimulatedCluster.play(async cluster => {
    const { ann, add, read } = await start(cluster, { 'share.delivery.count.limit': '2' })
    await add(5)
    await ann.fetch(4)
    expect(await read('loggerhead_share_group_locked_records')).toEqual([4])
    await ann.acknowledge({ 0: 'accept', 1: 'release', 2: 'reject' })
    await ann.fetch(1)
    await ann.acknowledge({ 1: 'release' })
    await cluster.pause(60_000) // the lock and the member expire
    const { sessions } = cluster.brokers.get(3)!.context.shareGroups
    await sessions.close(sessions.find('mailer', 'ann')!)
    expect(await read('loggerhead_share_partitions')).toEqual([0, 0, 0])
    expect(await read('loggerhead_share_group_deliveries_total')).toEqual([5])
    expect(await read('loggerhead_share_group_acknowledgements_total')).toEqual([1, 2, 1, 0])
    expect(await read('loggerhead_share_group_expired_locks_total')).toEqual([1])
    expect(await read('loggerhead_share_group_exhausted_records_total')).toEqual([1])
    expect(await read('kafka_consumergroup_members')).toEqual([0])
    expect(await read('kafka_consumergroup_current_offset')).toEqual([3])
    expect(await read(LAG)).toEqual([2])
    expect(await read('kafka_consumergroup_lag_sum')).toEqual([2])
    expect((await read(AGE))[0]).toBeCloseTo(70, 0)
  }))

test('the age is that of the oldest unfinished record, and 0 without one', () =>
  SimulatedCluster.play(async cluster => {
    const { ann, add, read } = await start(cluster)
    for (let i = 0; i < 20; i++) {
      await add(1)
      expect((await read(AGE))[0]).toBeCloseTo(i, 0)
    }
    await ann.fetch(20)
    await ann.acknowledge(Object.fromEntries(Array.from({ length: 18 }, (_, offset) => [offset, 'accept'])))
    expect((await read(AGE))[0]).toBeCloseTo(2, 0)
    await ann.acknowledge({ 18: 'accept', 19: 'accept' })
    expect(await read(AGE)).toEqual([0])
  }))

test('a scrape does not wait for a share coordinator that is away, and keeps the last numbers', () =>
  SimulatedCluster.play(async cluster => {
    const { add, read } = await start(cluster)
    await add(3)
    expect(await read(LAG)).toEqual([3])
    cluster.hosts.get(2)!.kill()
    cluster.brokers.delete(2)
    const { clock } = cluster.client
    for (let i = 0; i < 10; i++) {
      const before = clock.mono()
      expect(await read(LAG)).toEqual([3])
      expect(clock.mono() - before).toBeLessThan(1_300)
    }
    expect((await read(AGE))[0]).toBeGreaterThan(10)
  }))

test('a record counts as unwritten until its dead letter is written', () =>
  SimulatedCluster.play(async cluster => {
    const { ann, add, read } = await start(cluster, { 'errors.deadletterqueue.topic.name': 'dlq.mails' })
    await add(1)
    await ann.fetch(1)
    await ann.acknowledge({ 0: 'reject' })
    await cluster.pause(1_000)
    expect(await read('loggerhead_share_group_unwritten_dead_letters')).toEqual([1])
    await cluster.createTopic('dlq.mails', [[1]])
    const consent = { operation: 'set', name: 'errors.deadletterqueue.group.enable', value: 'true' } as const
    await alterConfigs(cluster.client, { type: 'topic', name: 'dlq.mails' }, [consent])
    await cluster.pause(6_000)
    expect(await read('loggerhead_share_group_unwritten_dead_letters')).toEqual([0])
    expect(await read('loggerhead_share_group_dead_letters_total')).toEqual([1])
  }))
