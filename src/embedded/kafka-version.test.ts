/** Tests the option `kafkaVersion`. `compat-tests/releases` compares it with real brokers. */
import { expect, onTestFinished, test } from 'vitest'
import { runCommand } from '../../test/support/clients/command-line.ts'
import { RawClient } from '../../test/support/clients/raw-client.ts'
import { openLiveSink } from '../../test/support/fakes/live-sink.ts'
import { silentLogger } from '../base/logger.ts'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import { nodeWorld } from '../base/node/node-world.ts'
import { handlers } from '../broker/handlers/index.ts'
import { createBroker, createCluster } from '../index.ts'
import { ErrorCode } from '../protocol/errors.ts'
import { findKafkaRelease } from '../protocol/kafka-releases.ts'
import { ApiVersions } from '../protocol/messages/api-versions.ts'
import { ConsumerGroupHeartbeat } from '../protocol/messages/consumer-group-heartbeat.ts'
import { CreateTopics } from '../protocol/messages/create-topics.ts'
import { FindCoordinator } from '../protocol/messages/find-coordinator.ts'
import { Metadata } from '../protocol/messages/metadata.ts'
import { StreamsGroupHeartbeat } from '../protocol/messages/streams-group-heartbeat.ts'
import { isOwnApi } from '../protocol/schema.ts'
import { openQueue, work } from '../queue.ts'
import { loggerheadSettings } from '../settings/loggerhead-settings.ts'
import { startEmbeddedBroker } from './embedded-broker.ts'

const software = { clientSoftwareName: 'test', clientSoftwareVersion: '1' }
const join = { groupId: 'g', memberId: '', memberEpoch: 0 }

async function connect({ port }: { port: number }): Promise<RawClient> {
  const client = await RawClient.connect(port)
  onTestFinished(() => client.close())
  return client
}

async function lastVersionOfMetadata(broker: { port: number }) {
  const { apiKeys } = await (await connect(broker)).request(ApiVersions, 3, software)
  return apiKeys.find(({ apiKey }) => apiKey === Metadata.key)!.maxVersion
}

async function startLogging(kafkaVersion: string) {
  const lines: unknown[] = []
  const limited = (_cause: string, fields: object, text: string) => void lines.push({ ...fields, text })
  const world = { ...nodeWorld(), disk: new MemoryDisk(), logger: { ...silentLogger, limited } }
  const broker = await startEmbeddedBroker({ kafkaVersion }, world)
  onTestFinished(() => broker.close())
  return { broker, lines }
}

test('a request that the release lacks closes the connection, and the log says why', async () => {
  const { broker, lines } = await startLogging('2.8')
  const client = await connect(broker)
  expect((await client.request(Metadata, 11, { topics: [] })).brokers).toHaveLength(1)
  await expect(client.request(Metadata, 12, { topics: [] })).rejects.toThrow('closed the connection')
  await expect((await connect(broker)).request(ConsumerGroupHeartbeat, 0, join)).rejects.toThrow('closed')
  expect(lines).toMatchObject([
    { reason: 'Kafka 2.8 (loggerhead.kafka.version) does not support version 12 of Metadata' },
    { reason: 'Kafka 2.8 (loggerhead.kafka.version) does not support ConsumerGroupHeartbeat' },
  ])
})

test('an API that the release has disabled answers UNSUPPORTED_VERSION, and the log says why', async () => {
  const { broker, lines } = await startLogging('3.9')
  const text = 'Kafka 3.9 (loggerhead.kafka.version) has ConsumerGroupHeartbeat disabled by default'
  const answer = await (await connect(broker)).request(ConsumerGroupHeartbeat, 0, join)
  expect(answer).toMatchObject({ errorCode: ErrorCode.UNSUPPORTED_VERSION, errorMessage: text })
  expect(lines).toMatchObject([{ event: 'api-disabled', clientId: 'test', text }])
})

test.for([
  ['3.5', 'LEADER_NOT_AVAILABLE'],
  ['3.6', 'UNKNOWN_TOPIC_OR_PARTITION'],
  [undefined, 'UNKNOWN_TOPIC_OR_PARTITION'],
] as const)('with Kafka %s, the request that creates a topic gets %s', async ([kafkaVersion, error]) => {
  await using broker = await createBroker({ kafkaVersion })
  const client = await connect(broker)
  const ask = async () => (await client.request(Metadata, 9, { topics: [{ name: 'orders' }] })).topics
  expect(await ask()).toMatchObject([{ errorCode: ErrorCode[error] }])
  expect(await ask()).toMatchObject([{ errorCode: ErrorCode.NONE, partitions: [{ partitionIndex: 0 }] }])
})

test('the helpers and loggerhead/queue still create a topic with its first record', async () => {
  await using broker = await createBroker({ kafkaVersion: '4.2' })
  await broker.produce('orders', { value: 'tea' })
  await using queue = await openQueue({ brokers: [broker.address], topic: 'mails' })
  await queue.add({ value: 'hello' })
  expect([await broker.records('orders'), await broker.records('mails')]).toMatchObject([[{}], [{}]])
})

test('clients see the features of the release, so they do not choose later protocols', async () => {
  await using broker = await createBroker({ kafkaVersion: '3.9' })
  const answer = await (await connect(broker)).request(ApiVersions, 4, software)
  expect(answer.supportedFeatures).toEqual([{ name: 'metadata.version', minVersion: 21, maxVersion: 21 }])
  expect(answer.finalizedFeatures).toMatchObject([{ name: 'metadata.version', maxVersionLevel: 21 }])
})

test('a streams group asks for no description, because the release would refuse it', async () => {
  const asks = async (kafkaVersion: string | undefined) => {
    await using broker = await createBroker({ kafkaVersion, topics: ['orders'] })
    const client = await connect(broker)
    const others = { stateChangelogTopics: [], repartitionSinkTopics: [], repartitionSourceTopics: [] }
    const sources = { sourceTopics: ['orders'], sourceTopicRegex: [], copartitionGroups: [] }
    const request = {
      ...{ ...join, memberId: 'ann', processId: 'p', rebalanceTimeoutMs: 1_000, endpointInformationEpoch: 0 },
      ...{ activeTasks: [], standbyTasks: [], warmupTasks: [], clientTags: [] },
      topology: { epoch: 0, subtopologies: [{ subtopologyId: '0', ...sources, ...others }] },
    }
    await client.request(FindCoordinator, 3, { key: join.groupId, keyType: 0, coordinatorKeys: [] })
    const answer = await client.request(StreamsGroupHeartbeat, 1, request)
    expect(answer.errorCode).toBe(ErrorCode.NONE)
    return answer.topologyDescriptionRequired
  }
  expect([await asks(undefined), await asks('4.4')]).toEqual([true, false])
})

test('the newest release hides no API of Kafka, so the table cannot fall behind the handlers', () => {
  const { apis } = findKafkaRelease('4.4')!
  const hidden = handlers.filter(({ api, versions }) => apis.get(api.name)?.[1] !== versions[1])
  expect(hidden.filter(({ api }) => !isOwnApi(api)).map(({ api }) => api.name)).toEqual([
    'AssignReplicasToDirs',
  ])
})

test('the setting allows exactly the releases of the table', () => {
  const { parse } = loggerheadSettings['loggerhead.kafka.version']
  const names = Array.from({ length: 120 }, (_, at) => `${Math.floor(at / 12)}.${at % 12}`)
  expect(names.filter(parse)).toEqual(names.filter(findKafkaRelease))
})

test.for(['2.7', '3.10', '5.0', '3', '3.6.x', 'latest', ''])(
  '"%s" is refused with the choices',
  async text => {
    const choices = 'must be an Apache Kafka release: 2.8, 3.0 to 3.9, or 4.0 to 4.4'
    const message = `kafkaVersion is "${text}", but ${choices}`
    await expect(createBroker({ kafkaVersion: text })).rejects.toThrow(message)
    await expect(createCluster({ kafkaVersion: text })).rejects.toThrow(message)
  },
)

test('a number is refused, because 3.10 would be 3.1', async () => {
  await expect(createBroker({ kafkaVersion: 3.6 as never })).rejects.toThrow(
    "kafkaVersion is 3.6, but must be a string such as '3.6'",
  )
})

test.for(['2.8', '4.0', '4.1'])('a worker of loggerhead/queue says that Kafka %s is too old', async name => {
  await using broker = await createBroker({ kafkaVersion: name, topics: ['mails'] })
  const options = { brokers: [broker.address], group: 'mailer', topics: ['mails'], from: 'start' } as const
  await expect(work(options, () => {})).rejects.toThrow('use Apache Kafka 4.2 or later')
})

test('a worker of loggerhead/queue gets its jobs from Kafka 4.2', async () => {
  await using broker = await createBroker({ kafkaVersion: '4.2', topics: ['mails'] })
  await broker.produce('mails', { value: 'hello' })
  const { promise, resolve } = Promise.withResolvers<unknown>()
  const options = { brokers: [broker.address], group: 'mailer', topics: ['mails'], from: 'start' } as const
  await using _worker = await work(options, job => resolve(String(job.value)))
  expect(await promise).toBe('hello')
})

test('the command keeps all APIs, but shows those of the release as kafka-broker-api-versions', async () => {
  await using broker = await createBroker({ kafkaVersion: '2.8', kv: true })
  const run = (...words: string[]) => runCommand([...words, '-b', broker.address])
  // The first needs ListTransactions of Kafka 3.0, and the second finds its port with an API of our own.
  expect(await run('transaction', 'list')).toMatchObject({ code: 0 })
  expect(await run('kv', 'put', 'a', '1')).toMatchObject({ code: 0 })
  const tool = ['kafka-tool', 'kafka-broker-api-versions', '--bootstrap-server', broker.address]
  const { lines } = await runCommand(tool)
  expect(lines).toContain('\tMetadata(3): 0 to 11 [usable: 11],')
})

test('the limit holds with TLS and a login', { tags: ['system'] }, async () => {
  await using broker = await createBroker({ kafkaVersion: '2.8.1', tls: true, users: { app: 'secret' } })
  const client = await RawClient.connect(broker.port, 'localhost', { ca: broker.authority })
  await client.logIn({ mechanism: 'SCRAM-SHA-256', user: 'app', password: 'secret' })
  expect((await client.request(Metadata, 11, { topics: [] })).brokers).toHaveLength(1)
  await expect(client.request(Metadata, 12, { topics: [] })).rejects.toThrow('closed the connection')
})

test('the limit holds in a thread, and after a reset', { tags: ['system'] }, async () => {
  await using broker = await createBroker({ kafkaVersion: '2.8', thread: true })
  await broker.reset()
  expect(await lastVersionOfMetadata(broker)).toBe(11)
})

test('in a cluster, services and brokers use what the clients lack', { tags: ['system'] }, async () => {
  await using cluster = await createCluster({ kafkaVersion: '2.8', schemaRegistry: true })
  await cluster.stop(3)
  await cluster.start(3)
  for (const id of [1, 2, 3]) {
    expect(await lastVersionOfMetadata(cluster.node(id))).toBe(11)
    // Two of the brokers pass this on to the controller.
    const topics = [{ name: `t${id}`, numPartitions: 3, replicationFactor: 3, assignments: [], configs: [] }]
    const answer = await (await connect(cluster.node(id))).request(CreateTopics, 7, { topics })
    expect(answer.topics).toMatchObject([{ errorCode: ErrorCode.NONE }])
  }
  // A subscription is a share group.
  const sink = await openLiveSink(200)
  await cluster.subscribe('billing', { topics: ['t1'], sink: sink.url, format: 'raw' })
  await cluster.produce('t1', { value: 'tea' })
  await expect.poll(() => sink.requests, { timeout: 20_000 }).toMatchObject([{ body: 'tea' }])
  const registered = await fetch(`${cluster.schemaRegistryUrl}/subjects/t1-value/versions`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ schema: '"string"' }),
  })
  expect(await registered.json()).toMatchObject({ id: 1 })
})
