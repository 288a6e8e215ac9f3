/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { readPrometheusText } from '../../../test/support/checkers/prometheus-text.ts'
import {
  ConsumerMember,
  StreamsMember,
  testClientFor,
} from '../../../test/support/clients/heartbeat-member.ts'
import { commit, joinGroup } from '../../../test/support/clients/orders-group.ts'
import {
  createTopic,
  fetchOnce,
  type LiveBroker,
  produce,
  startLiveBroker,
} from '../../../test/support/fixtures/live-broker.ts'
import { DeleteRecords } from '../../protocol/messages/delete-records.ts'
import { DeleteTopics } from '../../protocol/messages/delete-topics.ts'
import { FindCoordinator } from '../../protocol/messages/find-coordinator.ts'
import { OffsetCommit } from '../../protocol/messages/offset-commit.ts'

type Scrape = (name: string, labels?: Record<string, string>) => number | undefined

/**
 * Reads all metrics. Returns a function that finds the value of a sample by its name and its exact labels.
 */
async function scrape({ broker }: LiveBroker): Promise<Scrape> {
  const metrics = readPrometheusText(await broker.metrics())
  return (name, labels = {}) => {
    const wanted = JSON.stringify(Object.entries(labels).sort())
    const isIt = (of: Readonly<Record<string, string>>) =>
      JSON.stringify(Object.entries(of).sort()) === wanted
    return metrics.get(name)?.samples.find(sample => isIt(sample.labels))?.value
  }
}

test('counts what clients write and read, in total and by topic', async () => {
  const live = await startLiveBroker()
  const { client } = live
  await createTopic(client, 'a')
  await createTopic(client, 'b', { partitions: 2 })
  await produce(client, 'a', ['1', '2', '3'])
  await produce(client, 'b', ['4'], { partition: 1 })
  await produce(client, 'a', Buffer.alloc(0))
  await produce(client, 'nowhere', ['5'])
  const { records } = await fetchOnce(client, 'a', 0)
  await fetchOnce(client, 'a', 99)
  const read = await scrape(live)
  const traffic = (name: string, topic?: string) =>
    read(`kafka_server_brokertopicmetrics_${name}_total`, topic === undefined ? {} : { topic })
  expect([traffic('messagesin', 'a'), traffic('messagesin', 'b'), traffic('messagesin')]).toEqual([3, 1, 4])
  expect(traffic('bytesin', 'a')).toBe(records!.length)
  expect(traffic('bytesin')).toBe(traffic('bytesin', 'a')! + traffic('bytesin', 'b')!)
  expect([traffic('bytesout', 'a'), traffic('bytesout', 'b')]).toEqual([records!.length, 0])
  expect([traffic('totalproducerequests', 'a'), traffic('totalproducerequests')]).toEqual([2, 4])
  expect([traffic('failedproducerequests', 'a'), traffic('failedproducerequests')]).toEqual([1, 2])
  expect([traffic('totalfetchrequests', 'a'), traffic('totalfetchrequests', 'b')]).toEqual([2, 0])
  expect([traffic('failedfetchrequests', 'a'), traffic('failedfetchrequests')]).toEqual([1, 1])
  expect(traffic('messagesin', 'nowhere')).toBeUndefined()
})

test('a long poll counts once, and totals include deleted topics', async () => {
  const live = await startLiveBroker()
  const { client, connect } = live
  await createTopic(client, 'a')
  const poll = fetchOnce(await connect(), 'a', 0, { maxWaitMs: 10_000 })
  await produce(client, 'a', ['1'])
  await poll
  await client.request(DeleteTopics, 3, { topicNames: ['a'], timeoutMs: 1_000 })
  const read = await scrape(live)
  expect(read('kafka_server_brokertopicmetrics_totalfetchrequests_total')).toBe(1)
  expect(read('kafka_server_brokertopicmetrics_messagesin_total')).toBe(1)
  expect(read('kafka_server_brokertopicmetrics_messagesin_total', { topic: 'a' })).toBeUndefined()
})

test('reports partitions, replicas, the controller and the metadata quorum', async () => {
  const live = await startLiveBroker({ config: { 'node.id': 7 } })
  await createTopic(live.client, 'a', { partitions: 3, configs: { 'min.insync.replicas': '2' } })
  await createTopic(live.client, 'b')
  await produce(live.client, 'b', ['1', '2'])
  const read = await scrape(live)
  const replicas = (name: string) => read(`kafka_server_replicamanager_${name}`)
  expect([replicas('partitioncount'), replicas('leadercount'), replicas('offlinereplicacount')]).toEqual([
    4, 4, 0,
  ])
  // As in Kafka, a partition never needs more replicas in sync than it has replicas.
  expect([replicas('underminisrpartitioncount'), replicas('atminisrpartitioncount')]).toEqual([0, 4])
  expect(read('kafka_cluster_partition_underminisr', { topic: 'a', partition: '2' })).toBe(0)
  expect(read('kafka_cluster_partition_atminisr', { topic: 'b', partition: '0' })).toBe(1)
  expect(read('kafka_log_log_logendoffset', { topic: 'b', partition: '0' })).toBe(2)
  expect(read('kafka_controller_kafkacontroller_activecontrollercount')).toBe(1)
  expect(read('kafka_controller_kafkacontroller_globaltopiccount')).toBe(2)
  expect(read('kafka_server_raftmetrics_current_state', { current_state: 'leader' })).toBe(1)
  expect(read('kafka_server_raftmetrics_current_leader')).toBe(7)
  expect(read('kafka_server_raftmetrics_high_watermark')).toBe(
    read('kafka_server_raftmetrics_log_end_offset'),
  )
  expect(read('kafka_server_raftmetrics_commit_latency_max')).toBeGreaterThan(0)
})

test('reports requests and connections', async () => {
  const live = await startLiveBroker()
  await live.connect()
  await createTopic(live.client, 'a')
  await produce(live.client, 'a', ['1'])
  await fetchOnce(live.client, 'a', 0)
  const read = await scrape(live)
  const requests = (request: string) => read('kafka_network_requestmetrics_requests_total', { request })
  expect([requests('Produce'), requests('Fetch'), requests('FetchConsumer')]).toEqual([1, 1, 1])
  const p99 = read('kafka_network_requestmetrics_totaltimems', { request: 'Produce', quantile: '0.99' })
  expect(p99).toBeGreaterThan(0)
  const count = 'kafka_server_socket_server_metrics_connection_count'
  expect(read(count, { listener: 'PLAINTEXT', networkProcessor: '0' })).toBe(2)
})

test('reports topics and groups like kafka_exporter', async () => {
  const live = await startLiveBroker()
  const { broker, client } = live
  await createTopic(client, 'a', { partitions: 2 })
  await produce(client, 'a', ['1', '2', '3'])
  await client.request(FindCoordinator, 3, { key: 'g' })
  await client.request(OffsetCommit, 2, {
    groupId: 'g',
    generationIdOrMemberEpoch: -1,
    memberId: '',
    topics: [
      {
        name: 'a',
        partitions: [
          { partitionIndex: 0, committedOffset: 1, committedMetadata: '' },
          { partitionIndex: 1, committedOffset: 0, committedMetadata: '' },
        ],
      },
    ],
  })
  const read = await scrape(live)
  expect(read('kafka_brokers')).toBe(1)
  expect(read('kafka_broker_info', { id: '1', address: broker.address })).toBe(1)
  expect(read('kafka_topic_partitions', { topic: 'a' })).toBe(2)
  const first = { topic: 'a', partition: '0' }
  expect(read('kafka_topic_partition_current_offset', first)).toBe(3)
  expect(read('kafka_topic_partition_leader', first)).toBe(1)
  const group = { consumergroup: 'g' }
  expect(read('kafka_consumergroup_members', group)).toBe(0)
  expect(read('kafka_consumergroup_current_offset', { ...group, ...first })).toBe(1)
  expect(read('kafka_consumergroup_lag', { ...group, ...first })).toBe(2)
  expect(read('kafka_consumergroup_current_offset_sum', { ...group, topic: 'a' })).toBe(1)
  expect(read('kafka_consumergroup_lag_sum', { ...group, topic: 'a' })).toBe(2)
})

test('all records of a partition without a committed offset are lag, unless it is assigned by hand', async () => {
  const live = await startLiveBroker({ topics: [{ name: 'orders', partitions: 2 }] })
  const { client } = live
  await produce(client, 'orders', ['1'])
  await produce(client, 'orders', ['2', '3'], { partition: 1 })
  for (const group of ['subscribed', 'by-hand']) await commit(client, group, 0)
  await joinGroup(client, 'subscribed')
  const read = await scrape(live)
  const lagsOf = (consumergroup: string) => [
    read('kafka_consumergroup_lag', { consumergroup, topic: 'orders', partition: '1' }),
    read('kafka_consumergroup_lag_sum', { consumergroup, topic: 'orders' }),
  ]
  expect(lagsOf('subscribed')).toEqual([2, 3])
  expect(lagsOf('by-hand')).toEqual([undefined, 1])
})

test.each([
  ['consumer', ConsumerMember],
  ['streams', StreamsMember],
])('a %s group has members, lag, a state and the duration of its rebalance', async (type, Member) => {
  const live = await startLiveBroker({ topics: [{ name: 'orders', partitions: 2 }] })
  await produce(live.client, 'orders', ['1'])
  await produce(live.client, 'orders', ['2', '3'], { partition: 1 })
  await commit(live.client, 'g', 0)
  await new Member(testClientFor(live.broker.address), 'g', 'ann', ['orders']).settle(2)
  const read = await scrape(live)
  expect(read('kafka_consumergroup_members', { consumergroup: 'g' })).toBe(1)
  expect(read('kafka_consumergroup_lag_sum', { consumergroup: 'g', topic: 'orders' })).toBe(3)
  expect(read('loggerhead_groups_by_state', { type, state: 'Stable' })).toBe(1)
  expect(read('loggerhead_groups_by_state', { type: 'classic', state: 'Empty' })).toBeUndefined()
  expect(await live.broker.metrics()).toMatch(new RegExp(`rebalance_seconds_count\\{type="${type}"\\} [1-9]`))
})

test('the duration of the rebalance of a classic group is counted', async () => {
  const { broker, client } = await startLiveBroker()
  await joinGroup(client, 'g')
  expect(await broker.metrics()).toContain('loggerhead_group_rebalance_seconds_count{type="classic"} 1')
})

test('deleted records do not count as lag', async () => {
  const live = await startLiveBroker()
  const { broker, client } = live
  await createTopic(client, 'a')
  await produce(client, 'a', ['1', '2', '3'])
  await client.request(FindCoordinator, 3, { key: 'g' })
  const partitions = [{ partitionIndex: 0, committedOffset: 0, committedMetadata: '' }]
  await client.request(OffsetCommit, 2, {
    groupId: 'g',
    generationIdOrMemberEpoch: -1,
    memberId: '',
    topics: [{ name: 'a', partitions }],
  })
  await client.request(DeleteRecords, 1, {
    topics: [{ name: 'a', partitions: [{ partitionIndex: 0, offset: 2 }] }],
    timeoutMs: 1_000,
  })
  const labels = { consumergroup: 'g', topic: 'a', partition: '0' }
  expect((await scrape(live))('kafka_consumergroup_lag', labels)).toBe(1)
  expect(await broker.group('g')).toMatchObject({ lag: 1 })
})
