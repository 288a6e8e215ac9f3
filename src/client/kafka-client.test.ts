import { afterEach, describe, expect, test } from 'vitest'
import { startLiveBroker, temporaryFolder } from '../../test/support/fixtures/live-broker.ts'
import { SimulatedCluster } from '../../test/support/fixtures/simulated-cluster.ts'
import { SimulatedHost } from '../../test/support/harness/simulation/simulation.ts'
import { NodeClock } from '../base/node/node-clock.ts'
import { NodeNetwork } from '../base/node/node-network.ts'
import { NodeRandom } from '../base/node/node-random.ts'
import { createBroker, createCluster } from '../index.ts'
import { Compression, type CompressionName } from '../protocol/compression.ts'
import { encodeResponse } from '../protocol/header.ts'
import { ApiVersions } from '../protocol/messages/api-versions.ts'
import { ElectLeaders } from '../protocol/messages/elect-leaders.ts'
import { Fetch } from '../protocol/messages/fetch.ts'
import { ListGroups } from '../protocol/messages/list-groups.ts'
import { ApiRanges, BrokerConnection } from './broker-connection.ts'
import { GroupMembership } from './group-membership.ts'
import { commitOffsets, fetchCommitted } from './group-offsets.ts'
import { deleteGroup, describeGroup, listGroups } from './groups.ts'
import { KafkaClient } from './kafka-client.ts'
import { OffsetSpec, requireOffsets } from './offsets.ts'
import { PartitionFetcher, type ReadPosition } from './partition-fetcher.ts'
import { type OutgoingRecord, Producer, type ProducerOptions } from './producer.ts'
import { createTopics, deleteTopics, trimPartitions } from './topics.ts'

const world = { clock: new NodeClock(), network: new NodeNetwork(), random: new NodeRandom() }
const open: { close(): Promise<void> | void }[] = []

afterEach(async () => {
  for (const one of open.splice(0).reverse()) await one.close()
})

function connect(port: number, timeoutMs = 3_000): KafkaClient {
  const client = new KafkaClient({ bootstrap: [{ host: '127.0.0.1', port }], world, timeoutMs })
  open.push(client)
  return client
}

async function withTopic(partitions = 1, configs: Record<string, string> = {}) {
  const { broker } = await startLiveBroker()
  const client = connect(broker.port)
  const [made] = await createTopics(client, [
    { name: 't', partitions, replicationFactor: 1, configs: new Map(Object.entries(configs)) },
  ])
  expect(made).toMatchObject({ topic: 't', error: undefined, partitions })
  await client.requireTopic('t')
  return { broker, client }
}

const record = (value: string, more: Partial<OutgoingRecord> = {}): OutgoingRecord => ({
  key: null,
  value: Buffer.from(value),
  headers: [],
  timestamp: 1_700_000_000_000,
  ...more,
})

async function sendAll(
  client: KafkaClient,
  records: readonly OutgoingRecord[],
  options: ProducerOptions = {},
) {
  const producer = new Producer(client, options)
  for (const one of records) await producer.send('t', one)
  await producer.flush()
}

async function readAll(client: KafkaClient, positions: readonly ReadPosition[]) {
  const found: { partition: number; offset: number; value: string }[] = []
  for await (const { partition, records } of new PartitionFetcher(client, positions).batches())
    for (const { offset, value } of records) found.push({ partition, offset, value: String(value) })
  return found
}

describe('producing and reading', () => {
  test.each(Object.keys(Compression) as CompressionName[])(
    'records with compression %s are read as they were sent',
    async compression => {
      const { client } = await withTopic()
      const texts = Array.from({ length: 300 }, (_, i) => `record ${i}`)
      await sendAll(
        client,
        texts.map(text => record(text)),
        { compression, batchBytes: 2_000 },
      )
      const found = await readAll(client, [{ topic: 't', partition: 0, offset: 0, endOffset: 300 }])
      expect(found.map(({ value }) => value)).toEqual(texts)
    },
  )

  test('partitions are chosen by number, then by key, then in turn', async () => {
    const { client } = await withTopic(3)
    const partitions = new Map<string, number>()
    const delivered: NonNullable<ProducerOptions['delivered']> = ({ partition, records }) => {
      for (const { value } of records) partitions.set(String(value), partition)
    }
    const keyed = ['a', 'b', 'a'].map((key, i) => record(`${key}${i}`, { key: Buffer.from(key) }))
    const nulls = ['x', 'y', 'z'].map(value => record(value))
    await sendAll(client, [...keyed, ...nulls, record('n', { key: Buffer.from('a'), partition: 2 })], {
      delivered,
    })
    expect(partitions.get('a0')).toBe(partitions.get('a2'))
    expect(new Set(['x', 'y', 'z'].map(value => partitions.get(value))).size).toBe(3)
    expect(partitions.get('n')).toBe(2)
  })

  test('a missing partition and a record that is too large are errors', async () => {
    const { client } = await withTopic(1, { 'max.message.bytes': '1000' })
    await expect(sendAll(client, [record('x', { partition: 1 })])).rejects.toMatchObject({
      error: 'UNKNOWN_TOPIC_OR_PARTITION',
    })
    const large = record('x'.repeat(5_000))
    await expect(sendAll(client, [large])).rejects.toMatchObject({ error: 'MESSAGE_TOO_LARGE' })
  })

  test.each([0, 1] as const)('records are stored with acks %i', async acks => {
    const { client } = await withTopic()
    await sendAll(client, [record('a'), record('b')], { acks })
    const found = await readAll(client, [{ topic: 't', partition: 0, offset: 0, endOffset: 2 }])
    expect(found.map(({ value }) => value)).toEqual(['a', 'b'])
  })

  test('a reader follows a partition until it is stopped, even while it waits', async () => {
    const { client } = await withTopic()
    await sendAll(client, [record('a')])
    const reader = new PartitionFetcher(client, [{ topic: 't', partition: 0, offset: 0 }], {
      maxWaitMs: 2_000,
    })
    const found: string[] = []
    for await (const { records } of reader.batches()) {
      found.push(...records.map(({ value }) => String(value)))
      if (found.length === 1) await sendAll(client, [record('b')])
      else setTimeout(() => reader.stop(), 10)
    }
    expect(found).toEqual(['a', 'b'])
  })

  test('an offset beyond the end is an error, and one before the start continues at the start', async () => {
    const { client } = await withTopic()
    await sendAll(client, [record('a'), record('b')])
    const beyond = readAll(client, [{ topic: 't', partition: 0, offset: 9, endOffset: 10 }])
    await expect(beyond).rejects.toThrow('offset 9 is out of range: t-0 has offsets 0 to 2')
    expect(await trimPartitions(client, [{ topic: 't', partition: 0, offset: 1 }])).toEqual([1])
    const found = await readAll(client, [{ topic: 't', partition: 0, offset: 0, endOffset: 2 }])
    expect(found).toEqual([{ partition: 0, offset: 1, value: 'b' }])
  })

  test('the producer waits for a restarting broker, and stores nothing twice', async () => {
    const dataDir = await temporaryFolder()
    const options = { dataDir, dev: true, host: '127.0.0.1' }
    const first = await createBroker(options)
    const client = connect(first.port)
    await createTopics(client, [{ name: 't', partitions: 1, replicationFactor: 1, configs: new Map() }])
    await client.requireTopic('t')
    const producer = new Producer(client)
    await producer.send('t', record('before'))
    await producer.flush()
    await first.close()
    const sent = producer.send('t', record('after')).then(() => producer.flush())
    const second = await createBroker({ ...options, port: first.port })
    open.push(second)
    await sent
    const found = await readAll(client, [{ topic: 't', partition: 0, offset: 0, endOffset: 2 }])
    expect(found.map(({ value }) => value)).toEqual(['before', 'after'])
  })
})

describe('a connection', () => {
  const addressOf = (port: number) => ({ host: '127.0.0.1', port })

  /**
   * Starts a simulated broker, and returns its port. The broker responds to each request with the result of
   * `answer`, or not at all if the result is undefined.
   */
  async function peer(answer: (frame: Buffer) => Buffer[] | undefined): Promise<number> {
    const listener = await world.network.listen(addressOf(0), connection => ({
      data: bytes => {
        const parts = answer(Buffer.from(bytes.subarray(4)))
        if (parts) connection.send(parts)
      },
      drain() {},
      close() {},
    }))
    open.push(listener)
    return listener.address.port
  }

  const settings = { clientId: 'test', timeoutMs: 100, world }

  test('asks again in version 0 if an old broker does not support our version', async () => {
    const asked: number[] = []
    const ranges = [{ apiKey: Fetch.key, minVersion: 4, maxVersion: 11 }]
    const port = await peer(frame => {
      const version = frame.readInt16BE(2)
      asked.push(version)
      const errorCode = version === 0 ? 0 : 35
      const correlationId = frame.readInt32BE(4)
      return encodeResponse(ApiVersions, 0, correlationId, {
        errorCode,
        apiKeys: version === 0 ? ranges : [],
      })
    })
    const connection = await BrokerConnection.open(addressOf(port), settings)
    expect(asked).toEqual([5, 0])
    expect(connection.versionFor(Fetch)).toBe(11)
    expect(connection.supports(ListGroups)).toBe(false)
    await expect(connection.request(ListGroups, {})).rejects.toThrow(/does not support ListGroups/)
    connection.close()
  })

  test('fails with a clear message if the peer is missing, silent or not a broker', async () => {
    const silent = await peer(() => undefined)
    await expect(BrokerConnection.open(addressOf(silent), settings)).rejects.toThrow(
      /no response to ApiVersions in 0.1 s/,
    )
    const web = await peer(() => [Buffer.from('HTTP/1.1 400 Bad Request\r\n\r\n')])
    await expect(BrokerConnection.open(addressOf(web), settings)).rejects.toMatchObject({
      code: 'not-kafka',
      message: expect.stringContaining('looks like HTTP'),
    })
    const gone = await world.network.listen(addressOf(0), () => ({ data() {}, drain() {}, close() {} }))
    await gone.close()
    await expect(BrokerConnection.open(gone.address, settings)).rejects.toMatchObject({
      code: 'ECONNREFUSED',
    })
  })

  test('fails pending requests when the broker closes it', async () => {
    const { broker, client } = await withTopic()
    const connection = await client.toAny()
    const body = { maxWaitMs: 2_000, minBytes: 1, topics: [] }
    const waiting = connection.request(Fetch, body, { version: 11 }).catch(error => error)
    await broker.close()
    const answer = await waiting
    if (answer instanceof Error) expect(answer).toMatchObject({ name: 'ConnectionError', isTemporary: true })
    await expect(connection.request(ListGroups, {})).rejects.toThrow(/closed/)
    expect(connection.isOpen).toBe(false)
  })

  test('lets other pending requests be sent again when one request gets no answer in time', async () => {
    const port = await peer(frame => {
      const isFirst = frame.readInt16BE(0) === ApiVersions.key
      const answer = { errorCode: 0, apiKeys: [{ apiKey: ListGroups.key, minVersion: 0, maxVersion: 4 }] }
      return isFirst ? encodeResponse(ApiVersions, 3, frame.readInt32BE(4), answer) : undefined
    })
    const connection = await BrokerConnection.open(addressOf(port), { ...settings, timeoutMs: 5_000 })
    const patient = connection.request(ListGroups, {}).catch(error => error)
    const late = connection.request(ListGroups, {}, { timeoutMs: 20 }).catch(error => error)
    expect(await late).toMatchObject({ code: 'ETIMEDOUT', isTemporary: false })
    expect(await patient).toMatchObject({ name: 'ConnectionError', isTemporary: true })
  })

  test('uses the highest version that both sides support', () => {
    const [first, last] = Fetch.versions
    const versionFor = (minVersion: number, maxVersion: number) =>
      new ApiRanges([{ apiKey: Fetch.key, minVersion, maxVersion }]).versionFor(Fetch)
    expect(versionFor(0, 9)).toBe(9)
    expect(versionFor(0, 99)).toBe(last)
    expect(versionFor(last + 1, 99)).toBeUndefined()
    expect(versionFor(0, first - 1)).toBeUndefined()
    expect(new ApiRanges([]).versionFor(ApiVersions)).toBeUndefined()
  })
})

test('a leader that has left the cluster is an error after which clients try again', async () => {
  const { broker } = await startLiveBroker()
  const leaving = connect(broker.port).toLeader(7)
  await expect(leaving).rejects.toMatchObject({ error: 'LEADER_NOT_AVAILABLE', isRetriable: true })
})

test('offsets are committed for a topic that was created again, and not for one that is gone', async () => {
  const { broker, client } = await withTopic()
  const admin = connect(broker.port)
  await deleteTopics(admin, ['t'])
  const offsets = [{ topic: 't', partition: 0, offset: 5 }]
  await expect(commitOffsets(client, 'g', offsets)).rejects.toThrow('there is no topic t')
  await createTopics(admin, [{ name: 't', partitions: 1, replicationFactor: 1, configs: new Map() }])
  await commitOffsets(client, 'g', offsets)
  expect(await fetchCommitted(client, 'g')).toEqual(offsets)
})

test('a record for a partition that a new topic of the same name lacks is refused at once', async () => {
  const { broker, client } = await withTopic(3)
  const admin = connect(broker.port)
  const producer = new Producer(client)
  await producer.send('t', record('first', { partition: 0 }))
  await producer.flush()
  await deleteTopics(admin, ['t'])
  await createTopics(admin, [{ name: 't', partitions: 1, replicationFactor: 1, configs: new Map() }])
  const begun = performance.now()
  await producer.send('t', record('second', { partition: 2 }))
  await expect(producer.flush()).rejects.toThrow('has no partition 2')
  expect(performance.now() - begun).toBeLessThan(client.timeoutMs / 2)
})

test('a group is not deleted in another cluster because its coordinator is silent', {
  tags: ['system'],
}, async () => {
  await using own = await createCluster()
  await using foreign = await createBroker({ topics: ['t'] })
  await commitOffsets(connect(foreign.port), 'g', [{ topic: 't', partition: 0, offset: 0 }])
  const nodes = [1, 2, 3].map(nodeId => own.node(nodeId))
  await connect(nodes[0]!.port, 30_000).findCoordinator('g')
  for (const { faults } of nodes) {
    faults.delay('DeleteGroups', 60_000)
    faults.delay('Metadata', 200)
  }
  const bootstrap = [nodes[0]!, foreign].map(({ port }) => ({ host: '127.0.0.1', port }))
  const client = new KafkaClient({ bootstrap, world, timeoutMs: 2_000 })
  open.push(client)
  await expect(deleteGroup(client, 'g')).rejects.toThrow('no response')
  expect(await foreign.group('g')).toBeDefined()
})

describe('behind a leader that goes silent', { tags: ['system'] }, () => {
  function silence({ nodes, simulation }: SimulatedCluster, nodeId: number): void {
    const others = nodes.filter(other => other !== nodeId).map(other => `broker-${other}`)
    for (const host of ['client', ...others]) simulation.network.cut(host, `broker-${nodeId}`)
  }

  /** Writes and reads a record in each of two partitions, cuts brokers off, and does so again. */
  async function sendAndRead(cluster: SimulatedCluster, silent: readonly number[]): Promise<void> {
    await cluster.createTopic('t', [cluster.nodes, cluster.nodes])
    const [writer, reader] = [cluster.client.clone(), cluster.client.clone()]
    await writer.requireTopic('t')
    const producer = new Producer(writer)
    const positions = [0, 1].map(partition => ({ topic: 't', partition, offset: 0, endOffset: 2 }))
    const values: string[] = []
    const read = async () => {
      for await (const { records } of new PartitionFetcher(reader, positions).batches())
        values.push(...records.map(({ value }) => String(value)))
    }
    const send = async (value: string) => {
      for (const partition of [0, 1]) {
        await producer.send('t', record(value, { partition }))
        await cluster.pause(100)
      }
      await producer.flush()
    }
    const write = async () => {
      await send('before')
      await cluster.until(() => values.length === 2)
      for (const nodeId of silent) silence(cluster, nodeId)
      await send('after')
    }
    const failures = (await Promise.allSettled([write(), read()])).filter(one => one.status === 'rejected')
    if (failures.length > 0) throw new AggregateError(failures, `${failures.length} have failed`)
    expect(values).toEqual(['before', 'before', 'after', 'after'])
  }

  test('a producer and a fetcher go on with its successor', () =>
    SimulatedCluster.play(cluster => sendAndRead(cluster, [1])))

  test.each<[string, (client: KafkaClient) => Promise<unknown>]>([
    ['metadata', client => client.refresh(['t'])],
    ['offsets', client => requireOffsets(client, [{ topic: 't', partition: 0 }], OffsetSpec.END)],
    ['a producer id', client => new Producer(client).submit('t', 0, [record('a')])],
    ['a coordinator', client => client.findCoordinator('g')],
  ])('a client that was connected only to it asks another broker for %s', (_, ask) =>
    SimulatedCluster.play(async cluster => {
      await cluster.createTopic('t', [cluster.nodes])
      const client = cluster.client.clone()
      await client.requireTopic('t')
      silence(cluster, 1)
      await ask(client)
    }),
  )

  /** Creates a group, and returns it with its coordinator, which is not the first broker. */
  async function createGroup(cluster: SimulatedCluster) {
    await cluster.createTopic('t', [cluster.nodes])
    for (let number = 0; ; number++) {
      const group = `g${number}`
      await commitOffsets(cluster.client, group, [{ topic: 't', partition: 0, offset: 0 }])
      const coordinator = await cluster.client.findCoordinator(group)
      if (coordinator !== 1) return { group, coordinator }
    }
  }

  test.each<[string, (client: KafkaClient, group: string) => Promise<unknown>]>([
    ['reads offsets', fetchCommitted],
    ['describes a group', describeGroup],
    ['joins a group', (client, group) => new GroupMembership(client, { group, topics: ['t'] }).join()],
  ])('a client that knows it as the coordinator %s with its successor', (_, ask) =>
    SimulatedCluster.play(async cluster => {
      const { group, coordinator } = await createGroup(cluster)
      silence(cluster, coordinator)
      await ask(cluster.client, group)
    }),
  )

  test.each(Object.entries({ describeGroup, fetchCommitted }))(
    'a new client finds the next coordinator for %s',
    (_, ask) =>
      SimulatedCluster.play(async cluster => {
        const { group, coordinator } = await createGroup(cluster)
        const world = new SimulatedHost(cluster.simulation, 'new').boot()
        const client = new KafkaClient({ bootstrap: [{ host: 'broker-1', port: 9092 }], world })
        silence(cluster, coordinator)
        cluster.simulation.network.cut('new', `broker-${coordinator}`)
        await ask(client, group)
      }),
  )

  test('a deletion whose response was lost says that it may have taken effect', () =>
    SimulatedCluster.play(async cluster => {
      const { client, simulation } = cluster
      const { group, coordinator } = await createGroup(cluster)
      simulation.network.cut(`broker-${coordinator}`, 'client', { oneWay: true })
      void cluster.pause(client.timeoutMs + 1_000).then(() => simulation.network.heal())
      expect([await deleteGroup(client, group), await listGroups(client)]).toEqual([
        expect.objectContaining({ message: expect.stringContaining('may have deleted it') }),
        expect.not.arrayContaining([expect.objectContaining({ group })]),
      ])
      expect(await deleteGroup(client, group)).toMatchObject({ message: 'GROUP_ID_NOT_FOUND' })
    }))

  test('a fetcher goes on if it leads again, and goes silent before its first response', () =>
    SimulatedCluster.play(async cluster => {
      await cluster.createTopic('t', [[2, 1, 3]])
      const position = { topic: 't', partition: 0, offset: 0 }
      const batches = new PartitionFetcher(cluster.client.clone(), [position], { maxWaitMs: 5_000 }).batches()
      const next = batches.next()
      await cluster.pause(1_000)
      silence(cluster, 2)
      await cluster.pause(20_000)
      cluster.simulation.network.heal()
      await cluster.pause(5_000)
      const topicPartitions = [{ topic: 't', partitions: [0] }]
      await cluster.client.ask(ElectLeaders, { electionType: 0, topicPartitions, timeoutMs: 5_000 })
      await cluster.pause(500)
      silence(cluster, 2)
      await cluster.pause(5_000)
      await cluster.produce('t', ['a'])
      expect((await next).value?.records).toHaveLength(1)
    }))

  test.each([
    [40_000, 'goes on'],
    [140_000, 'gives up'],
  ])('if all are silent for %i ms, a fetcher with a timeout of a minute %s', (ms, outcome) =>
    SimulatedCluster.play(async cluster => {
      await cluster.createTopic('t', [cluster.nodes])
      const world = new SimulatedHost(cluster.simulation, 'reader').boot()
      const client = new KafkaClient({
        bootstrap: [{ host: 'broker-1', port: 9092 }],
        world,
        timeoutMs: 60_000,
      })
      const batches = new PartitionFetcher(client, [{ topic: 't', partition: 0, offset: 0 }]).batches()
      const next = batches.next().then(
        () => 'goes on',
        () => 'gives up',
      )
      await cluster.pause(1_000)
      for (const nodeId of cluster.nodes) cluster.simulation.network.cut('reader', `broker-${nodeId}`)
      await cluster.pause(ms)
      cluster.simulation.network.heal()
      await cluster.pause(5_000)
      await cluster.produce('t', ['a'])
      expect(await next).toBe(outcome)
    }),
  )

  test.each([0, 15_000, 40_000])('a fetcher stops at once after all have been silent for %i ms', ms =>
    SimulatedCluster.play(async cluster => {
      await cluster.createTopic('t', [cluster.nodes])
      const world = new SimulatedHost(cluster.simulation, 'reader').boot()
      const client = new KafkaClient({
        bootstrap: [{ host: 'broker-1', port: 9092 }],
        world,
        timeoutMs: 60_000,
      })
      const fetcher = new PartitionFetcher(client, [{ topic: 't', partition: 0, offset: 0 }])
      const next = fetcher.batches().next()
      if (ms > 0) await cluster.pause(1_000)
      for (const nodeId of cluster.nodes) cluster.simulation.network.cut('reader', `broker-${nodeId}`)
      await cluster.pause(ms)
      fetcher.stop()
      expect(await Promise.race([next, cluster.pause(100)])).toMatchObject({ done: true })
    }),
  )

  test.each([4_000, 30_000])(
    'a fetcher goes on although the other brokers hold its fetches for %i ms',
    maxWaitMs =>
      SimulatedCluster.playOn({ brokers: 3 }, async cluster => {
        await cluster.createTopic('t', [
          [3, 1, 2],
          [1, 2, 3],
          [2, 1, 3],
        ])
        const client = new KafkaClient({
          bootstrap: [{ host: 'broker-1', port: 9092 }],
          world: new SimulatedHost(cluster.simulation, 'reader').boot(),
        })
        const positions = [0, 1, 2].map(partition => ({ topic: 't', partition, offset: 0 }))
        const next = new PartitionFetcher(client, positions, { maxWaitMs }).batches().next()
        await cluster.pause(700)
        for (const host of ['reader', 'client', 'broker-1', 'broker-2'])
          cluster.simulation.network.cut(host, 'broker-3')
        await Promise.race([next, cluster.pause(90_000)])
        await cluster.client.refresh(['t'])
        await cluster.produce('t', ['a'])
        expect((await Promise.race([next, cluster.pause(60_000)]))?.value?.records).toHaveLength(1)
      }),
  )

  test('a fetcher stops at once while it waits for brokers that hold its fetches', () =>
    SimulatedCluster.play(async cluster => {
      await cluster.createTopic('t', [[1], [2], [3]])
      const positions = [0, 1, 2].map(partition => ({ topic: 't', partition, offset: 0 }))
      const fetcher = new PartitionFetcher(cluster.client.clone(), positions, { maxWaitMs: 30_000 })
      const next = fetcher.batches().next()
      await cluster.pause(700)
      silence(cluster, 3)
      await cluster.pause(42_000)
      fetcher.stop()
      expect(await Promise.race([next, cluster.pause(100)])).toMatchObject({ done: true })
    }))

  test('a fetcher with its own client does not wait for its held fetches to find the new leader', () =>
    SimulatedCluster.play(async cluster => {
      await cluster.createTopic('t', [[3, 1, 2]])
      await cluster.createTopic('idle', [[1], [2]])
      const idle = [0, 1].map(partition => ({ topic: 'idle', partition, offset: 0 }))
      const positions = [{ topic: 't', partition: 0, offset: 0 }, ...idle]
      const options = { maxWaitMs: 60_000, ownsClient: true }
      const next = new PartitionFetcher(cluster.client.clone(), positions, options).batches().next()
      await cluster.pause(700)
      silence(cluster, 3)
      await cluster.pause(10_000)
      await cluster.produce('t', ['a'])
      expect(await Promise.race([next, cluster.pause(75_000)])).toMatchObject({ value: { nextOffset: 1 } })
    }))

  test('a fetcher reads from the leaders if it cannot reach the follower in its rack', () => {
    const settings = (nodeId: number) => ({
      'broker.rack': `rack-${nodeId}`,
      'replica.selector.class': 'org.apache.kafka.common.replica.RackAwareReplicaSelector' as const,
    })
    return SimulatedCluster.playOn({ brokers: 3, settings }, async cluster => {
      await cluster.createTopic('t', [cluster.nodes, [2, 1, 3]])
      for (const partition of [0, 1]) await cluster.produce('t', ['a'], partition)
      await cluster.pause(2_000)
      cluster.simulation.network.cut('client', 'broker-3')
      const positions = [0, 1].map(partition => ({ topic: 't', partition, offset: 0, endOffset: 1 }))
      const batches = new PartitionFetcher(cluster.client, positions, { rackId: 'rack-3' }).batches()
      expect(await Promise.race([Array.fromAsync(batches), cluster.pause(30_000)])).toHaveLength(2)
    })
  })

  test('the list of groups comes from the other brokers', () =>
    SimulatedCluster.play(async cluster => {
      await cluster.client.refresh([])
      silence(cluster, 2)
      expect(await listGroups(cluster.client)).toEqual([])
    }))

  test('nested retries together take two timeouts', () =>
    SimulatedCluster.play(async cluster => {
      const { client } = cluster
      await client.refresh([])
      const beganMs = client.clock.mono()
      cluster.simulation.network.cut('client', 'broker-2')
      await expect(client.retry(() => client.retry(() => client.toBroker(2)))).rejects.toThrow('broker-2')
      expect(Math.round((client.clock.mono() - beganMs) / client.timeoutMs)).toBe(2)
    }))

  test('a fetcher fails if it stays the leader, although the other leaders answer', () =>
    SimulatedCluster.play(async cluster => {
      await cluster.createTopic('t', [[1], [2]])
      await cluster.produce('t', ['a'], 1)
      const positions = [0, 1].map(partition => ({ topic: 't', partition, offset: 0 }))
      const batches = new PartitionFetcher(cluster.client, positions).batches()
      await batches.next()
      cluster.simulation.network.cut('client', 'broker-2')
      await expect(Promise.race([batches.next(), cluster.pause(30_000)])).rejects.toThrow('broker-2')
    }))

  test('a client that may not choose its brokers sends the next batch to its successor', () =>
    SimulatedCluster.play(async cluster => {
      await cluster.createTopic('t', [cluster.nodes])
      const route = (nodeId = 2) => ({ host: `broker-${nodeId}`, port: 9092 })
      const world = new SimulatedHost(cluster.simulation, 'service').boot()
      const client = new KafkaClient({ bootstrap: [route()], world, route })
      await client.requireTopic('t')
      const producer = new Producer(client)
      await producer.submit('t', 0, [record('before')])
      silence(cluster, 1)
      cluster.simulation.network.cut('service', 'broker-1')
      await expect(producer.submit('t', 0, [record('unanswered')])).rejects.toThrow('no response')
      await producer.submit('t', 0, [record('after')])
    }))

  test('a producer and a fetcher fail soon after one timeout if no broker answers', () =>
    SimulatedCluster.play(async cluster => {
      const { clock, timeoutMs } = cluster.client
      const beganMs = clock.mono()
      await expect(sendAndRead(cluster, cluster.nodes)).rejects.toThrow('2 have failed')
      expect(clock.mono() - beganMs).toBeLessThan(1.5 * timeoutMs)
    }))
})
