import { expect, onTestFinished, test, vi } from 'vitest'
import { RawClient } from '../../../test/support/clients/raw-client.ts'
import {
  createTopic,
  fetchOnce,
  produce,
  startLiveBroker,
  temporaryFolder,
  valuesOf,
} from '../../../test/support/fixtures/live-broker.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { silentLogger } from '../../base/logger.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { nodeWorld } from '../../base/node/node-world.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { CreatePartitions } from '../../protocol/messages/create-partitions.ts'
import { CreateTopics } from '../../protocol/messages/create-topics.ts'
import { DeleteRecords } from '../../protocol/messages/delete-records.ts'
import { DeleteTopics } from '../../protocol/messages/delete-topics.ts'
import { DescribeConfigs } from '../../protocol/messages/describe-configs.ts'
import { FindCoordinator } from '../../protocol/messages/find-coordinator.ts'
import { ListOffsets } from '../../protocol/messages/list-offsets.ts'
import { Metadata } from '../../protocol/messages/metadata.ts'
import { ZERO_UUID } from '../../protocol/schema.ts'
import { loadConfig } from '../../settings/load.ts'
import { startBroker } from '../broker.ts'
import { WorkingMemory } from '../requests/working-memory.ts'

test('a created topic can be used at once', async () => {
  const { client } = await startLiveBroker()
  expect(await createTopic(client, 't', { partitions: 3 })).toMatchObject({ errorCode: 0, numPartitions: 3 })
  const { topics } = await client.request(Metadata, 9, { topics: [{ name: 't' }] })
  expect(topics[0]!.errorCode).toBe(0)
  expect(topics[0]!.partitions.map(one => [one.errorCode, one.leaderId])).toEqual([
    [0, 1],
    [0, 1],
    [0, 1],
  ])
  expect((await produce(client, 't', ['a'], { partition: 2 })).errorCode).toBe(0)
})

test.each([
  ['..', ErrorCode.INVALID_TOPIC_EXCEPTION],
  ['a/b', ErrorCode.INVALID_TOPIC_EXCEPTION],
  ['', ErrorCode.INVALID_TOPIC_EXCEPTION],
  ['nul\0', ErrorCode.INVALID_TOPIC_EXCEPTION],
  ['x'.repeat(250), ErrorCode.INVALID_TOPIC_EXCEPTION],
  ['__cluster_metadata', ErrorCode.INVALID_TOPIC_EXCEPTION],
  ['constructor', ErrorCode.NONE],
  ['__proto__', ErrorCode.NONE],
])('creating a topic named %j returns error code %i', async (name, errorCode) => {
  const { client } = await startLiveBroker()
  expect((await createTopic(client, name)).errorCode).toBe(errorCode)
  if (errorCode === 0) expect((await produce(client, name, ['a'])).errorCode).toBe(0)
})

test('refuses a name that is the same as another one in metrics', async () => {
  const { client } = await startLiveBroker()
  await createTopic(client, 'a.b')
  expect((await createTopic(client, 'a_b')).errorCode).toBe(ErrorCode.INVALID_TOPIC_EXCEPTION)
  expect((await createTopic(client, 'a.b')).errorCode).toBe(ErrorCode.TOPIC_ALREADY_EXISTS)
})

test.each([
  ['.schemas', '_schemas'],
  ['_.kv', '__kv'],
])('a topic %s does not take the name %s away', async (similar, internal) => {
  const { client } = await startLiveBroker()
  await createTopic(client, similar)
  expect((await createTopic(client, internal)).errorCode).toBe(ErrorCode.NONE)
})

test('refuses a name that collides with another one, although it begins like an internal topic', async () => {
  const { client } = await startLiveBroker()
  await createTopic(client, '_.mine')
  expect((await createTopic(client, '__mine')).errorCode).toBe(ErrorCode.INVALID_TOPIC_EXCEPTION)
})

test('the topics of the brokers are created although clients have reached the limits', async () => {
  const config = { 'loggerhead.topics.max': 1, 'loggerhead.partitions.max': 1 }
  const { client } = await startLiveBroker({ config })
  await createTopic(client, 't')
  for (const name of ['_schemas', '__consumer_offsets'])
    expect((await createTopic(client, name, { partitions: 1 })).errorCode).toBe(ErrorCode.NONE)
  expect((await createTopic(client, '__other')).errorCode).toBe(ErrorCode.POLICY_VIOLATION)
})

test('the name of a deleted topic can be used again, also in metrics', async () => {
  const { client } = await startLiveBroker()
  await createTopic(client, 'a.b')
  await client.request(DeleteTopics, 3, { topicNames: ['a.b'], timeoutMs: 1_000 })
  expect((await createTopic(client, 'a_b')).errorCode).toBe(ErrorCode.NONE)
})

test('refuses more topics than the broker may have without checking each of them', async () => {
  const { client } = await startLiveBroker()
  const topics = Array.from({ length: 2_001 }, (_, i) => ({
    name: `t.${i}`,
    numPartitions: 1,
    replicationFactor: 1,
    assignments: [],
    configs: [],
  }))
  const answer = await client.request(CreateTopics, 5, { topics, timeoutMs: 1_000 })
  expect(new Set(answer.topics.map(({ errorCode }) => errorCode))).toEqual(
    new Set([ErrorCode.POLICY_VIOLATION]),
  )
  expect((await client.request(Metadata, 1, { topics: null })).topics).toEqual([])
})

test('returns a repeated topic once', async () => {
  const { client } = await startLiveBroker()
  await createTopic(client, 't')
  const asked = Array.from({ length: 30_000 }, () => ({ name: 't' }))
  expect((await client.request(Metadata, 9, { topics: asked })).topics).toHaveLength(1)
  const more = client.request(Metadata, 9, { topics: [...asked, { name: 't' }] })
  await expect(more).rejects.toThrow('closed')
})

test.each([
  [{ numPartitions: 0 }, ErrorCode.INVALID_PARTITIONS],
  [{ numPartitions: -5 }, ErrorCode.INVALID_PARTITIONS],
  [{ numPartitions: 1_000_000 }, ErrorCode.POLICY_VIOLATION],
  [{ numPartitions: 0x7fff_ffff }, ErrorCode.POLICY_VIOLATION],
  [{ replicationFactor: 3 }, ErrorCode.INVALID_REPLICATION_FACTOR],
  [{ replicationFactor: 0 }, ErrorCode.INVALID_REPLICATION_FACTOR],
  [{ configs: [{ name: 'nonsense', value: '1' }] }, ErrorCode.INVALID_CONFIG],
  [{ configs: [{ name: 'retention.ms', value: 'soon' }] }, ErrorCode.INVALID_CONFIG],
  [{ configs: [{ name: 'cleanup.policy', value: null }] }, ErrorCode.INVALID_CONFIG],
  [{ assignments: [{ partitionIndex: 0, brokerIds: [9] }] }, ErrorCode.INVALID_REQUEST],
  [
    { numPartitions: -1, replicationFactor: -1, assignments: [{ partitionIndex: 0, brokerIds: [9] }] },
    ErrorCode.INVALID_REPLICA_ASSIGNMENT,
  ],
  [
    { numPartitions: -1, replicationFactor: -1, assignments: [{ partitionIndex: 1, brokerIds: [1] }] },
    ErrorCode.INVALID_REPLICA_ASSIGNMENT,
  ],
  [
    {
      numPartitions: -1,
      replicationFactor: -1,
      assignments: [
        { partitionIndex: 0, brokerIds: [1] },
        { partitionIndex: 0, brokerIds: [1] },
      ],
    },
    ErrorCode.INVALID_REPLICA_ASSIGNMENT,
  ],
])('a topic that asks for %j is refused with %i, and nothing of it is there', async (change, errorCode) => {
  const { client } = await startLiveBroker()
  const plain = { name: 't', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }
  const answer = await client.request(CreateTopics, 5, {
    topics: [{ ...plain, ...change }],
    timeoutMs: 1_000,
  })
  expect(answer.topics[0]!.errorCode).toBe(errorCode)
  expect((await client.request(Metadata, 1, { topics: null })).topics).toEqual([])
})

test('checks the name of a topic before its settings', async () => {
  const { client } = await startLiveBroker()
  const configs = { nonsense: '1' }
  expect((await createTopic(client, 't', { configs })).errorCode).toBe(ErrorCode.INVALID_CONFIG)
  await createTopic(client, 't')
  await createTopic(client, 'a.b')
  expect((await createTopic(client, 't', { configs })).errorCode).toBe(ErrorCode.TOPIC_ALREADY_EXISTS)
  expect((await createTopic(client, 'a/b', { configs })).errorCode).toBe(ErrorCode.INVALID_TOPIC_EXCEPTION)
  expect((await createTopic(client, 'a_b', { configs })).errorCode).toBe(ErrorCode.INVALID_TOPIC_EXCEPTION)
})

test('with validateOnly checks everything and creates nothing', async () => {
  const { client } = await startLiveBroker()
  const topic = { name: 't', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }
  const answer = await client.request(CreateTopics, 5, {
    topics: [topic],
    timeoutMs: 1_000,
    validateOnly: true,
  })
  expect(answer.topics[0]!.errorCode).toBe(0)
  expect((await client.request(Metadata, 1, { topics: null })).topics).toEqual([])
})

test('refuses a repeated name, and creates the other topics', async () => {
  const { client } = await startLiveBroker()
  const topic = (name: string) => ({
    name,
    numPartitions: 1,
    replicationFactor: 1,
    assignments: [],
    configs: [],
  })
  const answer = await client.request(CreateTopics, 5, {
    topics: [topic('a'), topic('b'), topic('a')],
    timeoutMs: 1_000,
  })
  expect(answer.topics.map(one => [one.name, one.errorCode])).toEqual([
    ['b', ErrorCode.NONE],
    ['a', ErrorCode.INVALID_REQUEST],
  ])
})

test('Metadata creates missing topics with num.partitions partitions, when the client and the broker allow it', async () => {
  const { client } = await startLiveBroker({ config: { 'num.partitions': 4 } })
  const ask = (name: string, allowAutoTopicCreation: boolean) =>
    client.request(Metadata, 8, { topics: [{ name }], allowAutoTopicCreation })
  expect((await ask('t', false)).topics[0]!.errorCode).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  expect((await ask('t', true)).topics[0]!.errorCode).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  const created = (await ask('t', false)).topics[0]!
  expect(created.errorCode).toBe(ErrorCode.NONE)
  expect(created.partitions).toHaveLength(4)
  for (const mayCreate of [true, false]) {
    const answer = await ask('not/valid', mayCreate)
    expect(answer.topics[0]!.errorCode).toBe(ErrorCode.INVALID_TOPIC_EXCEPTION)
  }
})

test('clients that create the same topic at the same time can all use it after their first response', async () => {
  const { connect } = await startLiveBroker({ dataDir: await temporaryFolder() })
  const clients = await Promise.all(Array.from({ length: 6 }, connect))
  for (let round = 0; round < 5; round++) {
    const name = `t${round}`
    const errorCodes = clients.map(async (client, index) => {
      // With `topics: null`, the client requests all topics, even those that are being created.
      const topics = index % 3 === 2 ? null : [{ name }]
      const ask = () => client.request(Metadata, 8, { topics, allowAutoTopicCreation: true })
      const first = await ask()
      const isCreator = topics && first.topics[0]!.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
      const answer = isCreator ? await ask() : first
      const topic = answer.topics.find(one => one.name === name)
      if (!topic && topics === null) return [0, 0]
      return [topic!.errorCode, (await produce(client, name, ['a'])).errorCode]
    })
    expect(await Promise.all(errorCodes)).toEqual(Array(clients.length).fill([0, 0]))
  }
})

test('Metadata returns all topics, none, or one by its id', async () => {
  const { client } = await startLiveBroker()
  await createTopic(client, 'a')
  await createTopic(client, 'b')
  for (let version = 0; version <= 13; version++) {
    const answer = await client.request(Metadata, version, { topics: version === 0 ? [] : null })
    expect(answer.topics.map(topic => topic.name).sort()).toEqual(['a', 'b'])
    expect(answer.brokers).toMatchObject([{ nodeId: 1, host: '127.0.0.1' }])
  }
  expect((await client.request(Metadata, 1, { topics: [] })).topics).toEqual([])
  const { topicId } = (await client.request(Metadata, 12, { topics: [{ name: 'a' }] })).topics[0]!
  expect((await client.request(Metadata, 12, { topics: [{ topicId, name: null }] })).topics[0]!.name).toBe(
    'a',
  )
  const unknown = await client.request(Metadata, 12, {
    topics: [{ topicId: '0123456789abcdefABCDEA', name: null }],
  })
  expect(unknown.topics[0]!.errorCode).toBe(ErrorCode.UNKNOWN_TOPIC_ID)
})

test('the name of a deleted topic is free for a new one, which gets a new id', async () => {
  const { client } = await startLiveBroker()
  await createTopic(client, 't')
  await produce(client, 't', ['old'])
  const idOf = async () =>
    (await client.request(Metadata, 12, { topics: [{ name: 't' }] })).topics[0]!.topicId
  const before = await idOf()
  const answer = await client.request(DeleteTopics, 6, {
    topics: [{ name: 't', topicId: ZERO_UUID }],
    timeoutMs: 1_000,
  })
  expect(answer.responses[0]).toMatchObject({ name: 't', topicId: before, errorCode: 0 })
  expect((await produce(client, 't', ['x'])).errorCode).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  await createTopic(client, 't')
  expect(await idOf()).not.toBe(before)
  expect(await produce(client, 't', ['new'])).toMatchObject({ baseOffset: 0 })
  expect(valuesOf((await fetchOnce(client, 't', 0)).records)).toEqual(['new'])
})

test('returns errors for unknown names and ids when deleting', async () => {
  const { client } = await startLiveBroker()
  const byName = await client.request(DeleteTopics, 1, { topicNames: ['nope'], timeoutMs: 1_000 })
  expect(byName.responses[0]!.errorCode).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  const byId = await client.request(DeleteTopics, 6, {
    topics: [{ name: null, topicId: '0123456789abcdefABCDEA' }],
    timeoutMs: 1_000,
  })
  expect(byId.responses[0]!.errorCode).toBe(ErrorCode.UNKNOWN_TOPIC_ID)
})

test('does not delete a topic that is named twice or ambiguously', async () => {
  const { client } = await startLiveBroker()
  await createTopic(client, 't')
  await createTopic(client, 'u')
  const idOf = async (name: string) =>
    (await client.request(Metadata, 12, { topics: [{ name }] })).topics[0]!.topicId
  const topicId = await idOf('t')
  const byName = { name: 't', topicId: ZERO_UUID }
  const byId = { name: null, topicId }
  const remove = async (...topics: { name: string | null; topicId: string }[]) => {
    const { responses } = await client.request(DeleteTopics, 6, { topics, timeoutMs: 1_000 })
    return responses
  }
  const refused = { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: expect.any(String) }
  expect(await remove({ name: null, topicId: ZERO_UUID })).toMatchObject([{ name: null, ...refused }])
  expect(await remove({ name: 't', topicId })).toMatchObject([{ name: 't', topicId, ...refused }])
  expect(await remove(byName, byName, byName)).toMatchObject([{ ...byName, ...refused }])
  expect(await remove(byId, byId)).toMatchObject([{ ...byId, ...refused }])
  expect(await remove(byId, byName)).toMatchObject([{ name: 't', topicId, ...refused }])
  const topicNames = ['t', 'u', 't']
  const { responses } = await client.request(DeleteTopics, 1, { topicNames, timeoutMs: 1_000 })
  expect(responses.map(({ name, errorCode }) => [name, errorCode])).toEqual([
    ['t', ErrorCode.INVALID_REQUEST],
    ['u', ErrorCode.NONE],
  ])
  expect(await idOf('t')).toBe(topicId)
  expect(await remove(byId)).toMatchObject([{ name: 't', topicId, errorCode: 0 }])
})

test('when deletion is disabled, old clients get an error code that they know', async () => {
  const { client } = await startLiveBroker({ config: { 'delete.topic.enable': false } })
  await createTopic(client, 't')
  const remove = async (version: number) => {
    const body = version < 6 ? { topicNames: ['t'] } : { topics: [{ name: 't', topicId: ZERO_UUID }] }
    const { responses } = await client.request(DeleteTopics, version, { ...body, timeoutMs: 1_000 })
    return responses.map(({ errorCode }) => errorCode)
  }
  for (const version of [1, 2]) expect(await remove(version)).toEqual([ErrorCode.INVALID_REQUEST])
  for (const version of [3, 6]) expect(await remove(version)).toEqual([ErrorCode.TOPIC_DELETION_DISABLED])
})

test('partitions can be added but not removed', async () => {
  const { client } = await startLiveBroker()
  await createTopic(client, 't', { partitions: 2 })
  const grow = async (count: number, name = 't') => {
    const body = { topics: [{ name, count, assignments: null }], timeoutMs: 1_000, validateOnly: false }
    return (await client.request(CreatePartitions, 3, body)).results[0]!.errorCode
  }
  expect(await grow(2)).toBe(ErrorCode.INVALID_PARTITIONS)
  expect(await grow(1)).toBe(ErrorCode.INVALID_PARTITIONS)
  expect(await grow(5, 'nope')).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  expect(await grow(4)).toBe(ErrorCode.NONE)
  expect((await produce(client, 't', ['a'], { partition: 3 })).errorCode).toBe(0)
})

test('DescribeConfigs returns every topic setting with its value and source', async () => {
  const { client } = await startLiveBroker({ dev: false })
  await createTopic(client, 't', { configs: { 'retention.ms': '1234' } })
  const describe = (resourceType: number, resourceName: string) =>
    client.request(DescribeConfigs, 4, {
      resources: [{ resourceType, resourceName, configurationKeys: null }],
      includeSynonyms: true,
    })
  const { configs } = (await describe(2, 't')).results[0]!
  expect(configs).toHaveLength(37)
  expect(configs.find(one => one.name === 'retention.ms')).toMatchObject({ value: '1234', configSource: 1 })
  expect(configs.find(one => one.name === 'flush.messages')).toMatchObject({ value: '1' })
  const broker = (await describe(4, '1')).results[0]!
  expect(broker.configs.find(one => one.name === 'num.partitions')).toMatchObject({ value: '1' })
  expect((await describe(2, 'nope')).results[0]!.errorCode).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  expect((await describe(4, '9')).results[0]!.errorCode).toBe(ErrorCode.INVALID_REQUEST)
})

test('DeleteRecords moves the log start offset permanently', async () => {
  const dataDir = await temporaryFolder()
  const first = await startLiveBroker({ dataDir })
  await createTopic(first.client, 't')
  await createTopic(first.client, 'kept', { configs: { 'cleanup.policy': 'compact' } })
  for (const value of ['a', 'b', 'c']) await produce(first.client, 't', [value])
  const cut = async (offset: number, name = 't', partitionIndex = 0) => {
    const topics = [{ name, partitions: [{ partitionIndex, offset }] }]
    return (await first.client.request(DeleteRecords, 2, { topics, timeoutMs: 1_000 })).topics[0]!
      .partitions[0]!
  }
  expect(await cut(2)).toMatchObject({ errorCode: 0, lowWatermark: 2 })
  expect((await fetchOnce(first.client, 't', 1)).errorCode).toBe(ErrorCode.OFFSET_OUT_OF_RANGE)
  expect(await fetchOnce(first.client, 't', 2)).toMatchObject({ errorCode: 0, logStartOffset: 2 })
  expect((await cut(9)).errorCode).toBe(ErrorCode.OFFSET_OUT_OF_RANGE)
  expect((await cut(0, 'nope')).errorCode).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  expect((await cut(0, 'kept')).errorCode).toBe(ErrorCode.POLICY_VIOLATION)
  await first.client.request(FindCoordinator, 3, { key: 'g' })
  expect((await cut(0, '__consumer_offsets')).errorCode).toBe(ErrorCode.INVALID_TOPIC_EXCEPTION)
  await first.broker.close()

  const second = await startLiveBroker({ dataDir })
  expect((await fetchOnce(second.client, 't', 1)).errorCode).toBe(ErrorCode.OFFSET_OUT_OF_RANGE)
  expect(valuesOf((await fetchOnce(second.client, 't', 2)).records)).toEqual(['c'])
})

test('ListOffsets returns the epoch that the first record of an empty log will have', async () => {
  const { client } = await startLiveBroker()
  await createTopic(client, 't')
  for (const timestamp of [-2, -4]) {
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, timestamp }] }]
    const answer = await client.request(ListOffsets, 8, { replicaId: -1, topics })
    expect(answer.topics[0]!.partitions[0]).toMatchObject({ errorCode: 0, offset: 0, leaderEpoch: 0 })
  }
})

test('returns an error for a topic that cannot be opened, and keeps the connection open', async () => {
  const disk = new MemoryDisk({ folders: ['/data'] })
  const overrides = { listeners: 'PLAINTEXT://127.0.0.1:0', 'log.dirs': '/data' }
  const config = loadConfig({ overrides })
  const start = () => startBroker({ config, logger: silentLogger, ...nodeWorld(), disk })
  await (await start()).close()
  await disk.makeDirectory('/data/t-0')
  const broker = await start()
  const takeBack = disk.fail({ path: '/data/t-0', code: 'EIO', times: Number.POSITIVE_INFINITY })
  const client = await RawClient.connect(broker.listeners[0]!.port)
  expect((await createTopic(client, 't')).errorCode).toBe(ErrorCode.KAFKA_STORAGE_ERROR)
  const ask = async () => (await client.request(Metadata, 8, { topics: [{ name: 't' }] })).topics[0]!
  expect((await ask()).partitions[0]!.errorCode).toBe(ErrorCode.LEADER_NOT_AVAILABLE)
  takeBack()
  expect((await ask()).partitions[0]!.errorCode).toBe(ErrorCode.NONE)
  await client.close()
  await broker.close()
})

test('the response to CreateTopics has the replication factor of each topic', () =>
  SimulatedCluster.play(
    async cluster => {
      expect(await cluster.createTopic('two', [[1, 2]])).toMatchObject({ errorCode: 0, replicationFactor: 2 })
      const topic = { name: 'all', numPartitions: 4, replicationFactor: -1, assignments: [], configs: [] }
      const answer = await cluster.ask(2, CreateTopics, { topics: [topic], timeoutMs: 5_000 })
      expect(answer.topics[0]).toMatchObject({ numPartitions: 4, replicationFactor: 3 })
    },
    { 'default.replication.factor': 3 },
  ))

test('all partitions of a topic must have the same number of replicas', () =>
  SimulatedCluster.play(async cluster => {
    const { INVALID_REPLICA_ASSIGNMENT, NONE } = ErrorCode
    expect(await cluster.createTopic('uneven', [[1, 2], [3]])).toMatchObject({
      errorCode: INVALID_REPLICA_ASSIGNMENT,
    })
    await cluster.createTopic('even', [[1, 2]])
    const extend = async (brokerIds: number[]) => {
      const topics = [{ name: 'even', count: 2, assignments: [{ brokerIds }] }]
      const { results } = await cluster.ask(1, CreatePartitions, {
        topics,
        timeoutMs: 5_000,
        validateOnly: false,
      })
      return results[0]!.errorCode
    }
    expect(await extend([3])).toBe(INVALID_REPLICA_ASSIGNMENT)
    expect(await extend([3, 1])).toBe(NONE)
  }))

test('one request cannot make the controller plan more partitions than the cluster could hold', async () => {
  const { client } = await startLiveBroker()
  const options = { timeoutMs: 1_000, validateOnly: true }
  const create = async (...counts: number[]) => {
    const shape = { replicationFactor: 1, assignments: [], configs: [] }
    const topics = counts.map((numPartitions, i) => ({ name: `t${i}`, numPartitions, ...shape }))
    const response = await client.request(CreateTopics, 7, { topics, ...options })
    return response.topics.map(({ errorCode }) => errorCode)
  }
  const { NONE, POLICY_VIOLATION, TOPIC_ALREADY_EXISTS } = ErrorCode
  expect(await create(5_000, 5_000)).toEqual([NONE, NONE])
  expect(await create(5_000, 5_001, -9_000)).toEqual(Array(3).fill(POLICY_VIOLATION))
  expect(await create(2 ** 31 - 1, 1)).toEqual([POLICY_VIOLATION, NONE])

  await createTopic(client, 't0')
  await createTopic(client, 't1')
  expect(await create(6_000, 6_000, 1)).toEqual([TOPIC_ALREADY_EXISTS, TOPIC_ALREADY_EXISTS, NONE])
  const topics = ['t0', 't1'].map(name => ({ name, count: 5_002, assignments: null }))
  const { results } = await client.request(CreatePartitions, 3, { topics, ...options })
  expect(results.map(({ errorCode }) => errorCode)).toEqual([POLICY_VIOLATION, POLICY_VIOLATION])
})

test('a request reserves the memory that its topics take in the queue of the controller', async () => {
  const { client } = await startLiveBroker()
  const tryTake = vi.spyOn(WorkingMemory.prototype, 'tryTake')
  onTestFinished(() => tryTake.mockRestore())
  const shape = { numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }
  const topics = Array.from({ length: 300 }, (_, i) => ({ name: `t${i}`, ...shape }))
  await client.request(CreateTopics, 7, { topics, validateOnly: true })
  // A topic in that queue was measured at about 3 KiB.
  expect(tryTake.mock.calls[0]?.[0] ?? 0).toBeGreaterThan(topics.length * 3_072)
})
