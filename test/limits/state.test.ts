/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import type { BrokerOptions } from '../../src/index.ts'
import { ErrorCode } from '../../src/protocol/errors.ts'
import { AddPartitionsToTxn } from '../../src/protocol/messages/add-partitions-to-txn.ts'
import { ConsumerGroupHeartbeat } from '../../src/protocol/messages/consumer-group-heartbeat.ts'
import { CreatePartitions } from '../../src/protocol/messages/create-partitions.ts'
import { EndTxn } from '../../src/protocol/messages/end-txn.ts'
import { Fetch } from '../../src/protocol/messages/fetch.ts'
import { FindCoordinator } from '../../src/protocol/messages/find-coordinator.ts'
import { InitProducerId } from '../../src/protocol/messages/init-producer-id.ts'
import { JoinGroup } from '../../src/protocol/messages/join-group.ts'
import { Metadata } from '../../src/protocol/messages/metadata.ts'
import { OffsetCommit } from '../../src/protocol/messages/offset-commit.ts'
import { StreamsGroupHeartbeat } from '../../src/protocol/messages/streams-group-heartbeat.ts'
import { gaugeOf, hitsOf, until } from '../support/checkers/limit-hits.ts'
import type { RawClient } from '../support/clients/raw-client.ts'
import { createTopic, fetchAll, produce, startLiveBroker } from '../support/fixtures/live-broker.ts'

test('one topic too many gets POLICY_VIOLATION, whichever API creates it', async () => {
  const { broker, client } = await startLiveBroker({ config: { 'loggerhead.topics.max': 2 } })
  expect((await createTopic(client, 'a')).errorCode).toBe(0)
  expect((await createTopic(client, 'b')).errorCode).toBe(0)
  const refused = await createTopic(client, 'c')
  expect(refused.errorCode).toBe(ErrorCode.POLICY_VIOLATION)
  expect(refused.errorMessage).toContain('loggerhead.topics.max')
  expect(await hitsOf(broker, 'loggerhead.topics.max')).toBe(1)
  const onUse = await client.request(Metadata, 4, { topics: [{ name: 'd' }], allowAutoTopicCreation: true })
  expect(onUse.topics[0]!.errorCode).toBe(ErrorCode.POLICY_VIOLATION)
  expect(await hitsOf(broker, 'loggerhead.topics.max')).toBe(2)
})

test('one partition too many gets POLICY_VIOLATION', async () => {
  const { broker, client } = await startLiveBroker({ config: { 'loggerhead.partitions.max': 5 } })
  expect((await createTopic(client, 'a', { partitions: 6 })).errorCode).toBe(ErrorCode.POLICY_VIOLATION)
  expect((await createTopic(client, 'a', { partitions: 5 })).errorCode).toBe(0)
  const topics = [{ name: 'a', count: 6, assignments: null }]
  const more = await client.request(CreatePartitions, 3, { topics, timeoutMs: 1_000, validateOnly: false })
  expect(more.results[0]!.errorCode).toBe(ErrorCode.POLICY_VIOLATION)
  expect(await hitsOf(broker, 'loggerhead.partitions.max')).toBe(2)
})

/** Starts a broker, and sends a FindCoordinator request, so that the broker is ready to coordinate groups. */
async function startGroups(config: BrokerOptions['config']) {
  const started = await startLiveBroker({ topics: ['t'], config })
  await started.client.request(FindCoordinator, 3, { key: 'g' })
  return started
}

const commit = async (client: RawClient, groupId: string) => {
  const answer = await client.request(OffsetCommit, 2, {
    groupId,
    generationIdOrMemberEpoch: -1,
    memberId: '',
    topics: [{ name: 't', partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: '' }] }],
  })
  return answer.topics[0]!.partitions[0]!.errorCode
}

const join = (client: RawClient, groupId: string, version = 3) =>
  client.request(JoinGroup, version, {
    groupId,
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 10_000,
    memberId: '',
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata: Buffer.alloc(0) }],
  })

test('one group too many gets GROUP_MAX_SIZE_REACHED, and existing groups continue', async () => {
  const { broker, client } = await startGroups({ 'loggerhead.groups.max': 2 })
  expect([await commit(client, 'a'), await commit(client, 'b')]).toEqual([0, 0])
  expect(await commit(client, 'c')).toBe(ErrorCode.GROUP_MAX_SIZE_REACHED)
  expect((await join(client, 'd')).errorCode).toBe(ErrorCode.GROUP_MAX_SIZE_REACHED)
  expect(await commit(client, 'a')).toBe(0)
  expect(await hitsOf(broker, 'loggerhead.groups.max')).toBe(2)
})

test('a transaction waits if the open ones have too many partitions', async () => {
  const limit = 'loggerhead.transaction.partitions.max'
  const { broker, client } = await startLiveBroker({ topics: ['t'], config: { [limit]: 2 } })
  await client.request(FindCoordinator, 4, { keyType: 1, coordinatorKeys: ['a'] })
  const begin = async (id: string) => {
    const registration = { transactionalId: id, transactionTimeoutMs: 60_000 }
    const producer = await client.request(InitProducerId, 5, registration)
    const answer = await client.request(AddPartitionsToTxn, 3, {
      v3AndBelowTransactionalId: id,
      v3AndBelowProducerId: producer.producerId,
      v3AndBelowProducerEpoch: producer.producerEpoch,
      v3AndBelowTopics: [{ name: 't', partitions: [0] }],
    })
    const { partitionErrorCode } = answer.resultsByTopicV3AndBelow![0]!.resultsByPartition[0]!
    return { errorCode: partitionErrorCode, producer }
  }
  const first = await begin('a')
  expect([first.errorCode, (await begin('b')).errorCode]).toEqual([0, ErrorCode.COORDINATOR_NOT_AVAILABLE])
  expect(await hitsOf(broker, 'loggerhead.transaction.partitions.max')).toBe(1)
  const { producerId, producerEpoch } = first.producer
  await client.request(EndTxn, 4, { transactionalId: 'a', producerId, producerEpoch, committed: true })
  await until(async () => (await begin('b')).errorCode === 0)
})

test('one member too many gets GROUP_MAX_SIZE_REACHED', async () => {
  const { broker, client, connect } = await startGroups({ 'group.max.size': 1 })
  expect((await join(client, 'g')).errorCode).toBe(0)
  expect((await join(await connect(), 'g')).errorCode).toBe(ErrorCode.GROUP_MAX_SIZE_REACHED)
  expect(await hitsOf(broker, 'group.max.size')).toBe(1)
})

test('so does one member too many in a consumer group or a streams group', async () => {
  const { broker, client } = await startGroups({ 'group.consumer.max.size': 1, 'group.streams.max.size': 1 })
  const join = { memberEpoch: 0, rebalanceTimeoutMs: 10_000 }
  const consumer = { ...join, groupId: 'c', subscribedTopicNames: [], topicPartitions: [] }
  const tasks = {
    activeTasks: [],
    standbyTasks: [],
    warmupTasks: [],
    topology: { epoch: 0, subtopologies: [] },
  }
  const thread = { ...join, ...tasks, groupId: 's', endpointInformationEpoch: 0 }
  for (const [memberId, errorCode] of [
    ['a', 0],
    ['b', ErrorCode.GROUP_MAX_SIZE_REACHED],
    ['a', 0],
  ] as const) {
    expect(await client.request(ConsumerGroupHeartbeat, 1, { ...consumer, memberId })).toMatchObject({
      errorCode,
    })
    expect(await client.request(StreamsGroupHeartbeat, 1, { ...thread, memberId })).toMatchObject({
      errorCode,
    })
  }
  expect(await hitsOf(broker, 'group.consumer.max.size')).toBe(1)
  expect(await hitsOf(broker, 'group.streams.max.size')).toBe(1)
})

test('a member for which the memory of groups has no room is told the setting', async () => {
  const limit = 'loggerhead.groups.memory.bytes'
  const { broker, client } = await startGroups({ [limit]: 1_048_576 })
  const join = { groupId: 'g', memberEpoch: 0, rebalanceTimeoutMs: 10_000, topicPartitions: [] }
  const joinWith = (memberId: string, count: number) => {
    const subscribedTopicNames = Array.from({ length: count }, (_, i) => `${i}`.padEnd(200, 'x'))
    return client.request(ConsumerGroupHeartbeat, 1, { ...join, memberId, subscribedTopicNames })
  }
  expect(await joinWith('a', 2_000)).toMatchObject({
    errorCode: ErrorCode.GROUP_MAX_SIZE_REACHED,
    errorMessage: expect.stringContaining(`of 1048576 bytes. Delete empty groups, or increase ${limit}`),
  })
  expect((await joinWith('b', 200)).errorCode).toBe(0)
  expect(await hitsOf(broker, limit)).toBe(1)
  expect(await gaugeOf(broker, 'loggerhead_groups_bytes')).toBeGreaterThan(200 * 200)
})

test('drops the oldest unused member id when there are twice as many as allowed members', async () => {
  const { broker, client } = await startGroups({ 'group.max.size': 1 })
  for (let i = 0; i < 2; i++)
    expect((await join(client, 'g', 4)).errorCode).toBe(ErrorCode.MEMBER_ID_REQUIRED)
  expect(await hitsOf(broker, 'group.max.size')).toBe(0)
  expect((await join(client, 'g', 4)).errorCode).toBe(ErrorCode.MEMBER_ID_REQUIRED)
  expect(await hitsOf(broker, 'group.max.size')).toBe(1)
})

test('one producer too many replaces the one that has been silent for longest', async () => {
  const { broker, client } = await startLiveBroker({
    topics: ['t'],
    config: { 'loggerhead.producers.max': 3 },
  })
  const send = (producerId: number, baseSequence: number) =>
    produce(client, 't', ['x'], { batch: { producerId, producerEpoch: 0, baseSequence } })
  for (const producerId of [1, 2, 3, 4]) expect((await send(producerId, 0)).errorCode).toBe(0)
  expect(await hitsOf(broker, 'loggerhead.producers.max')).toBe(1)
  // The broker still knows the fourth producer. So it does not store the repeated batch again, and returns
  // the original offset.
  expect((await send(4, 0)).baseOffset).toBe(3)
  // The broker has forgotten the first producer. So it accepts any sequence number.
  expect((await send(1, 7)).errorCode).toBe(0)
})

test('one fetch session too many is served without a session', async () => {
  const config = { 'max.incremental.fetch.session.cache.slots': 1 }
  const { broker, client, connect } = await startLiveBroker({ topics: ['t'], config })
  await produce(client, 't', ['a'])
  const fetch = (by: RawClient) => {
    const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000 }]
    const topics = [{ topic: 't', partitions }]
    return by.request(Fetch, 11, { maxWaitMs: 0, minBytes: 0, sessionEpoch: 0, topics })
  }
  expect((await fetch(client)).sessionId).not.toBe(0)
  const second = await fetch(await connect())
  expect([second.sessionId, second.errorCode, second.responses[0]!.partitions[0]!.highWatermark]).toEqual([
    0, 0, 1,
  ])
  expect(await hitsOf(broker, 'max.incremental.fetch.session.cache.slots')).toBe(1)
})

test('closes segment files when too many are open, and opens them again when needed', async () => {
  const { broker, client } = await startLiveBroker({
    topics: [{ name: 't', partitions: 6 }],
    config: { 'loggerhead.open.files.max': 2, 'loggerhead.tail.cache.bytes': 0 },
  })
  const value = 'x'.repeat(200_000)
  for (let partition = 0; partition < 6; partition++) await produce(client, 't', [value], { partition })
  for (let partition = 0; partition < 6; partition++) {
    expect(await fetchAll(client, 't', 0, partition)).toEqual([value])
  }
  expect(await hitsOf(broker, 'loggerhead.open.files.max')).toBeGreaterThan(0)
})

test('refuses producers when less disk space is free than the reserve, and still serves consumers', {
  tags: 'system',
}, async () => {
  const { broker, client } = await startLiveBroker({
    topics: ['t'],
    config: { 'loggerhead.disk.reserve.bytes': 2 ** 50, 'loggerhead.disk.reserve.ratio': 1 },
  })
  await until(async () => (await broker.metrics()).includes('loggerhead_disk_refusing{directory="/data"} 1'))
  expect((await produce(client, 't', ['a'])).errorCode).toBe(ErrorCode.KAFKA_STORAGE_ERROR)
  expect(await fetchAll(client, 't')).toEqual([])
  expect(await hitsOf(broker, 'loggerhead.disk.reserve.bytes')).toBe(1)
})
