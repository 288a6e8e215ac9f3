/**
 * @module-tag system
 */
import { describe, expect, onTestFinished, test } from 'vitest'
import { gaugeOf } from '../../../test/support/checkers/limit-hits.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { slowDown } from '../../../test/support/harness/simulation/slow-links.ts'
import { silentLogger } from '../../base/logger.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { newCertificate } from '../../base/node/authority.ts'
import { nodeWorld } from '../../base/node/node-world.ts'
import { createAcls } from '../../client/admin/acls.ts'
import { alterQuotas } from '../../client/admin/quotas.ts'
import { deleteUser, listUsers, setPassword } from '../../client/admin/users.ts'
import { GroupMembership } from '../../client/group-membership.ts'
import { describeGroup } from '../../client/groups.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { OffsetSpec, requireOffsets } from '../../client/offsets.ts'
import { PartitionFetcher } from '../../client/partition-fetcher.ts'
import { Producer, type ProducerOptions } from '../../client/producer.ts'
import { createTopics } from '../../client/topics.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { AssignReplicasToDirs } from '../../protocol/messages/assign-replicas-to-dirs.ts'
import { CreateDelegationToken } from '../../protocol/messages/create-delegation-token.ts'
import { CreateTopics } from '../../protocol/messages/create-topics.ts'
import { Fetch } from '../../protocol/messages/fetch.ts'
import { Produce } from '../../protocol/messages/produce.ts'
import { buildBatch } from '../../protocol/record.ts'
import { AclOperation, AclPermission, PatternType, ResourceType } from '../../security/acl.ts'
import { loadConfigWithSecrets } from '../../settings/secret-files.ts'
import { type Broker, startBroker } from '../broker.ts'

const NODES = [1, 2, 3]
const ALICE = { user: 'alice', host: '10.0.0.1' }
const SETTINGS = {
  'offsets.topic.num.partitions': 1,
  'offsets.topic.replication.factor': 3,
  'group.initial.rebalance.delay.ms': 0,
  'auto.leader.rebalance.enable': false,
}
const WITH_RULES = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
}

const clientOn = ({ brokers }: SimulatedCluster, nodeId: number, principal = ALICE, clientId = 'service') =>
  brokers.get(nodeId)!.clientFor(principal, { clientId })

const newTopic = (name: string) => ({ name, partitions: 1, replicationFactor: -1, configs: new Map() })

/** Plays a story with the topic `t`. Broker 2 leads its only partition. */
const play = (story: (cluster: SimulatedCluster) => Promise<void>, settings = {}) =>
  SimulatedCluster.play(
    async cluster => {
      await cluster.createTopic('t', [[2, 1, 3]])
      await story(cluster)
    },
    { ...SETTINGS, ...settings },
  )

async function produce(client: KafkaClient, values: string[], options: ProducerOptions = {}, topic = 't') {
  await client.requireTopic(topic)
  const producer = new Producer(client, options)
  const timestamp = client.clock.wall()
  for (const value of values)
    await producer.send(topic, { key: null, value: Buffer.from(value), headers: [], timestamp, partition: 0 })
  await producer.flush()
}

async function read(client: KafkaClient, endOffset: number, maxWaitMs = 500, topic = 't'): Promise<string[]> {
  const values: string[] = []
  const reader = new PartitionFetcher(client, [{ topic, partition: 0, offset: 0, endOffset }], { maxWaitMs })
  for await (const { records } of reader.batches()) values.push(...records.map(({ value }) => `${value}`))
  return values
}

/** Sends a Fetch request for `t` to broker 2. */
async function fetch(client: KafkaClient, maxWaitMs: number) {
  const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 50 << 20 }]
  const request = { maxWaitMs, minBytes: 1, topics: [{ topic: 't', partitions }] }
  return (await client.toBroker(2)).request(Fetch, request, { version: 11, timeoutMs: maxWaitMs + 60_000 })
}

const connectionsOf = (broker: Broker) => gaugeOf(broker, 'loggerhead_connections')

describe.each([
  ['that leads', 2],
  ['that does not lead', 1],
])('a client on the broker %s', (_, nodeId) => {
  test('creates a topic, produces, reads, and is a member of a group', () =>
    play(async cluster => {
      const client = await clientOn(cluster, nodeId)
      expect(await createTopics(client, [newTopic('other')])).toMatchObject([{ error: undefined }])
      const values = ['a', 'b'.repeat(500_000), 'c']
      await produce(client, values)
      expect(await read(client, 3)).toEqual(values)
      const member = new GroupMembership(client, { group: 'g', topics: ['t'] })
      expect(await member.join()).toEqual([{ topic: 't', partition: 0 }])
      const { members } = await describeGroup(client, 'g')
      expect(members).toMatchObject([{ clientId: 'service', host: ALICE.host }])
    }))

  test('has the rights of its user at its host, also in a request for the controller', () =>
    play(async cluster => {
      const topic = { resourceType: ResourceType.TOPIC, resourceName: 't', patternType: PatternType.PREFIXED }
      const rule = { ...topic, principal: 'User:alice', host: ALICE.host, permission: AclPermission.ALLOW }
      await createAcls(cluster.client, [{ ...rule, operation: AclOperation.ALL }])
      const refused = { error: 'TOPIC_AUTHORIZATION_FAILED' }
      for (const stranger of [
        { ...ALICE, host: '10.0.0.2' },
        { ...ALICE, user: 'bob' },
        { user: '', host: '' },
      ])
        await expect(fetch(await clientOn(cluster, nodeId, stranger), 0)).resolves.toMatchObject({
          responses: [{ partitions: [{ errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED }] }],
        })
      const client = await clientOn(cluster, nodeId, { ...ALICE, host: `/${ALICE.host}` })
      await produce(client, ['a'])
      for (const id of NODES) {
        client.view.controllerId = id
        const created = await createTopics(client, [newTopic(`t${id}`), newTopic(`u${id}`)])
        expect(created).toMatchObject([{ error: undefined }, { error: refused }])
      }
    }, WITH_RULES))

  test('is throttled by the quota of its user', () =>
    play(async cluster => {
      const quota = new Map([['producer_byte_rate', 10_000]])
      await alterQuotas(cluster.client, [{ type: 'user', name: 'alice' }], quota)
      const msOf = async (user: string) => {
        const client = await clientOn(cluster, nodeId, { ...ALICE, user })
        const begin = client.clock.mono()
        await produce(client, Array(20).fill('x'.repeat(10_000)), { batchBytes: 1 })
        return client.clock.mono() - begin
      }
      expect(await msOf('alice')).toBeGreaterThan(5_000)
      expect(await msOf('bob')).toBeLessThan(1_000)
    }))

  test('keeps the order of large and small requests that are in flight together', () =>
    play(async cluster => {
      const client = await clientOn(cluster, nodeId)
      const connection = await client.toBroker(2)
      const values = Array.from({ length: 6 }, (_, i) => `${i}`.repeat(i % 2 === 0 ? 200_000 : 1))
      const requests = values.map((value, baseSequence) => {
        const producer = { producerId: 7, producerEpoch: 0, baseSequence }
        const records = buildBatch([{ value, timestamp: client.clock.wall() }], producer)
        const topicData = [{ name: 't', partitionData: [{ index: 0, records }] }]
        return connection.request(Produce, { acks: -1, timeoutMs: 5_000, topicData }, { version: 9 })
      })
      const results = (await Promise.all(requests)).map(one => one.responses[0]!.partitionResponses[0]!)
      expect(results.map(({ baseOffset }) => baseOffset)).toEqual([0, 1, 2, 3, 4, 5])
    }))

  test('loses no record with acks=0, although it closes at once', () =>
    play(async cluster => {
      const client = await clientOn(cluster, nodeId)
      const values = ['a'.repeat(200_000), 'b', 'c']
      await produce(client, values, { acks: 0, batchBytes: 1 })
      await client.close()
      expect(await read(cluster.client, 3)).toEqual(values)
    }))

  test('meets injected faults, and connects again if one closes the connection', () =>
    play(async cluster => {
      let failures = 0
      cluster.brokers.get(2)!.context.interceptor = {
        serve({ api, request, handle }) {
          if (api.key === Produce.key && ++failures <= 2) throw new Error('injected')
          return handle(request)
        },
      }
      await produce(await clientOn(cluster, nodeId), ['a'])
      expect(failures).toBe(3)
    }))

  test('ends with its user, and gets no records that it has waited for', () =>
    play(async cluster => {
      await setPassword(cluster.client, 'alice', 'secret', new SeededRandom(1))
      const [idle, waiting] = [await clientOn(cluster, nodeId), await clientOn(cluster, nodeId)]
      await idle.requireTopic('t')
      const records = read(waiting, 1, 60_000).catch(error => error)
      await cluster.pause(1_000)
      await deleteUser(cluster.client, (await listUsers(cluster.client))[0]!)
      await produce(cluster.client, ['secret'])
      const deleted = { error: 'SASL_AUTHENTICATION_FAILED' }
      expect(await records).toMatchObject(deleted)
      await expect(idle.refresh([])).rejects.toMatchObject(deleted)
    }))

  test('ends its long poll when it closes', () =>
    play(async cluster => {
      const client = await clientOn(cluster, nodeId)
      const leader = cluster.brokers.get(2)!
      const before = await connectionsOf(leader)
      const polled = fetch(client, 600_000).catch(() => 'failed')
      await cluster.pause(1_000)
      expect(await connectionsOf(leader)).toBe(before + 1)
      await client.close()
      await cluster.pause(100)
      expect([await polled, await connectionsOf(leader)]).toEqual(['failed', before])
    }))

  test('fails when its broker closes, and leaves no timer there', () =>
    play(async cluster => {
      const client = await clientOn(cluster, nodeId)
      const records = read(client, 1, 60_000).catch(error => error.message)
      await cluster.pause(1_000)
      // The receipts for the last chunks are still on their way when the broker stops.
      const link = slowDown(cluster.simulation, 'broker-2', ['broker-1', 'broker-3'])
      void fetch(await clientOn(cluster, 3), 60_000).catch(() => {})
      await cluster.pause(1_000)
      await cluster.brokers.get(nodeId)!.close()
      link.heal()
      await cluster.pause(1_500)
      expect(cluster.hosts.get(nodeId)!.clock.timers).toBe(0)
      expect(await records).toMatch('the broker has stopped')
      await expect(clientOn(cluster, nodeId)).rejects.toThrow('the broker has stopped')
    }))
})

describe.each([
  ['that leads', 2],
  ['that does not lead', 1],
])('with a new client for each request, on the broker %s', (_, nodeId) => {
  const LARGE = 'x'.repeat(200_000)
  const TIMED_OUT = 'ETIMEDOUT'

  async function limit(cluster: SimulatedCluster, key: string, value: number | undefined): Promise<void> {
    await alterQuotas(cluster.client, [{ type: 'user', name: 'alice' }], new Map([[key, value]]))
    await cluster.pause(500)
  }

  /** Acts with a client of its own, and returns `done` or the name of the error. */
  async function visit(
    cluster: SimulatedCluster,
    act: (client: KafkaClient) => Promise<unknown>,
    user = 'alice',
  ) {
    const client = await clientOn(cluster, nodeId, { ...ALICE, user })
    try {
      await act(client)
      return 'done'
    } catch (error) {
      return (error as { code?: string }).code ?? String(error)
    } finally {
      await client.close()
    }
  }

  const post = (cluster: SimulatedCluster, user?: string) =>
    visit(cluster, one => produce(one, [LARGE]), user)

  async function msOf({ client: { clock } }: SimulatedCluster, run: () => Promise<unknown>): Promise<number> {
    const begin = clock.mono()
    await run()
    return clock.mono() - begin
  }

  test('a user produces at the rate of its quota', () =>
    play(async cluster => {
      await limit(cluster, 'producer_byte_rate', 100_000)
      const ms = await msOf(cluster, async () => {
        for (let count = 0; count < 4; count++) expect(await post(cluster)).toBe('done')
      })
      expect(ms).toBeGreaterThan(6_000)
      expect(ms).toBeLessThan(7_000)
    }))

  test('a wait outlasts the windows of the quota, and holds up neither reads nor other users', () =>
    play(async cluster => {
      await limit(cluster, 'producer_byte_rate', 5_000)
      const posts = await Promise.all([post(cluster), post(cluster), post(cluster)])
      expect(posts.sort()).toEqual([TIMED_OUT, TIMED_OUT, 'done'])
      await cluster.pause(5_000)
      expect(await post(cluster)).toBe(TIMED_OUT)
      const others = () => Promise.all([post(cluster, 'bob'), visit(cluster, one => read(one, 1))])
      expect(await msOf(cluster, others)).toBeLessThan(500)
      await cluster.pause(10_000)
      expect(await post(cluster)).toBe('done')
      expect(await requireOffsets(cluster.client, [{ topic: 't', partition: 0 }], OffsetSpec.END)).toEqual([
        3,
      ])
    }))

  test('the requests that wait take none of the memory for requests', () =>
    play(async cluster => {
      await limit(cluster, 'producer_byte_rate', 1_000)
      await post(cluster)
      const posts = Promise.all([post(cluster), post(cluster)])
      await cluster.pause(2_500)
      expect(await gaugeOf(cluster.brokers.get(2)!, 'loggerhead_request_bytes_held')).toBe(0)
      expect(await posts).toEqual([TIMED_OUT, TIMED_OUT])
    }))

  test.each([
    ['removed', undefined],
    ['raised', 1_000_000],
  ])('a wait ends for old and new clients when the quota is %s', (_, value) =>
    play(async cluster => {
      await limit(cluster, 'producer_byte_rate', 1_000)
      const first = await clientOn(cluster, nodeId)
      await produce(first, [LARGE])
      const waiting = Promise.all([post(cluster), produce(first, ['a'])])
      expect(await Promise.race([waiting, cluster.pause(2_000)])).toBeUndefined()
      await limit(cluster, 'producer_byte_rate', value)
      expect(await msOf(cluster, () => waiting)).toBeLessThan(1_000)
      expect(await waiting).toEqual(['done', undefined])
    }),
  )

  test('a user who has fetched too much waits to fetch again, but may produce', () =>
    play(async cluster => {
      await limit(cluster, 'consumer_byte_rate', 1_000)
      await post(cluster)
      const get = () => visit(cluster, one => read(one, 1))
      expect(await get()).toBe('done')
      for (let count = 0; count < 3; count++) expect(await get()).toBe(TIMED_OUT)
      expect(await post(cluster)).toBe('done')
    }))

  test('a user whose requests take too much time waits before each', () =>
    play(async cluster => {
      await limit(cluster, 'request_percentage', 0.1)
      // No virtual time passes while a handler runs. So each Fetch puts the broker's clock forward.
      const { clock } = cluster.hosts.get(2)!
      const mono = clock.mono.bind(clock)
      let busyMs = 0
      clock.mono = () => mono() + busyMs
      const startTimes: number[] = []
      cluster.brokers.get(2)!.context.interceptor = {
        serve({ api, request, context, handle }) {
          if (context.session.user === 'alice') startTimes.push(mono())
          if (api.key === Fetch.key) busyMs += 20
          return handle(request)
        },
      }
      const get = (user: string) => visit(cluster, one => fetch(one, 0), user)
      await get('alice')
      expect(await msOf(cluster, () => get('bob'))).toBeLessThan(100)
      const [lastStart] = startTimes.splice(0).reverse()
      expect(await get('alice')).toBe('done')
      expect(startTimes[0]! - lastStart!).toBeGreaterThan(900)
    }))

  test('a user creates no partitions beyond its quota, whatever the version and the broker', () =>
    play(async cluster => {
      await limit(cluster, 'controller_mutation_rate', 0.01)
      const errorCodes: number[] = []
      for (const [index, id] of [1, ...NODES].entries())
        await visit(cluster, async client => {
          const topic = {
            name: `t${index}`,
            numPartitions: 1,
            replicationFactor: 1,
            assignments: [],
            configs: [],
          }
          const request = { topics: [topic], timeoutMs: 5_000 }
          const { topics } = await (await client.toBroker(id)).request(CreateTopics, request, { version: 5 })
          errorCodes.push(topics[0]!.errorCode)
        })
      expect(errorCodes).toEqual([0, ...NODES.map(() => ErrorCode.THROTTLING_QUOTA_EXCEEDED)])
    }))
})

test('a throttled socket does not hold up the clients that services have for its user', () =>
  play(async cluster => {
    const principal = { ...ALICE, user: 'ANONYMOUS' }
    await alterQuotas(
      cluster.client,
      [{ type: 'user', name: principal.user }],
      new Map([['producer_byte_rate', 1_000]]),
    )
    await cluster.pause(500)
    await produce(cluster.client, ['x'.repeat(200_000)])
    await expect(produce(await clientOn(cluster, 1, principal), ['a'])).resolves.toBeUndefined()
  }))

test('a client gets no delegation token, writes to no internal topic, and cannot act as a broker', () =>
  play(
    async cluster => {
      const client = await clientOn(cluster, 1, ALICE)
      await client.findCoordinator('g')
      const written = produce(client, ['a'], {}, '__consumer_offsets')
      await expect(written).rejects.toThrow('only the broker may write')
      for (const nodeId of NODES) {
        const connection = await client.toBroker(nodeId)
        const token = await connection.request(CreateDelegationToken, { renewers: [], maxLifetimeMs: -1 })
        expect(token.errorCode).toBe(ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED)
        const request = { brokerId: 1, brokerEpoch: -1, directories: [] }
        const { errorCode } = await connection.request(AssignReplicasToDirs, request, { version: 0 })
        expect(errorCode).toBe(ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
      }
    },
    { 'delegation.token.secret.key': 'key' },
  ))

test('a client reaches brokers that require a login, and all advertise the same wrong address', () =>
  SimulatedCluster.play(
    async cluster => {
      const client = await clientOn(cluster, 1)
      await cluster.pause(1_000)
      await client.refresh([])
      const addresses = [...client.view.brokers.values()].map(({ host, port }) => `${host}:${port}`)
      expect(addresses).toEqual(Array(3).fill('nowhere:1'))
      await createTopics(client, [{ ...newTopic('t'), partitions: 3 }])
      const { partitions } = await client.requireTopic('t')
      expect(partitions.map(({ leader }) => leader).sort()).toEqual(NODES)
      const places = partitions.map(({ partition }) => ({ topic: 't', partition }))
      expect(await requireOffsets(client, places, OffsetSpec.END)).toEqual([0, 0, 0])
      await new GroupMembership(client, { group: 'g', topics: ['t'] }).join()
    },
    nodeId => ({
      listeners: `SASL_PLAINTEXT://broker-${nodeId}:9092,CONTROLLER://broker-${nodeId}:9093`,
      'advertised.listeners': 'SASL_PLAINTEXT://nowhere:1',
      'listener.security.protocol.map': 'SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    }),
  ))

test('a client works on a broker that runs alone, with TLS on a port that the system has chosen', async () => {
  const { key, certificate } = newCertificate([])
  const env = {
    LOGGERHEAD_CONTAINER: 'true',
    KAFKA_LOG_DIRS: '/data',
    KAFKA_LISTENERS: 'SSL://127.0.0.1:0',
    KAFKA_SSL_KEYSTORE_TYPE: 'PEM',
    KAFKA_SSL_KEYSTORE_KEY: key,
    KAFKA_SSL_KEYSTORE_CERTIFICATE_CHAIN: certificate,
  }
  const disk = new MemoryDisk()
  const config = await loadConfigWithSecrets({ env }, disk)
  const broker = await startBroker({ ...nodeWorld(), disk, config, logger: silentLogger })
  onTestFinished(() => broker.close())
  const client = await broker.clientFor(ALICE, { clientId: 'service' })
  await createTopics(client, [newTopic('t')])
  await produce(client, ['a'])
  expect(await read(client, 1)).toEqual(['a'])
})

test("the serving broker ends a long poll when the client's broker is lost", () =>
  play(async cluster => {
    const leader = cluster.brokers.get(2)!
    const before = await connectionsOf(leader)
    void fetch(await clientOn(cluster, 1), 600_000)
    await cluster.pause(1_000)
    expect(await connectionsOf(leader)).toBe(before + 1)
    cluster.hosts.get(1)!.kill()
    await cluster.pause(3_000)
    expect(await connectionsOf(leader)).toBe(before)
  }))

test('a reader and a producer go on with the next leader, without waiting for their timeouts', () =>
  play(async cluster => {
    const records = read(await clientOn(cluster, 1), 1, 600_000)
    const client = await clientOn(cluster, 1)
    await client.toBroker(2)
    await cluster.pause(1_000)
    const begin = client.clock.mono()
    cluster.hosts.get(2)!.kill()
    await produce(client, ['a'])
    expect(await records).toEqual(['a'])
    expect(client.clock.mono() - begin).toBeLessThan(5_000)
  }))

test('a response counts only towards the memory of services, until it has arrived, or until the client closes', () =>
  play(async cluster => {
    await produce(cluster.client, Array(4).fill('x'.repeat(500_000)))
    slowDown(cluster.simulation, 'broker-1', ['broker-2', 'broker-3'])
    const { context } = cluster.brokers.get(2)!
    const { responses } = context.serviceMemory
    for (const closes of [false, true]) {
      const client = await clientOn(cluster, 1)
      const fetched = fetch(client, 0).catch(() => {})
      await cluster.until(() => responses.bytes > 1_000_000)
      expect(context.responses.bytes).toBe(0)
      await (closes ? client.close() : fetched)
      await cluster.until(() => responses.bytes === 0, 1_000)
    }
  }))

test('a thousand users leave no connection, timer or memory', () =>
  play(async cluster => {
    await produce(cluster.client, ['a'])
    const remains = async (nodeId: number) => {
      const broker = cluster.brokers.get(nodeId)!
      const requestBytes = await gaugeOf(broker, 'loggerhead_request_bytes_held')
      const hasManyTimers = cluster.hosts.get(nodeId)!.clock.timers > 100
      return [
        await connectionsOf(broker),
        requestBytes,
        broker.context.serviceMemory.responses.bytes,
        hasManyTimers,
      ]
    }
    const before = [await remains(1), await remains(2)]
    const visit = async (_: unknown, index: number) => {
      const client = await clientOn(cluster, 1, { ...ALICE, user: `user${index}` })
      expect(await read(client, 1)).toEqual(['a'])
      await client.close()
    }
    await Promise.all(Array.from({ length: 1_000 }, visit))
    await cluster.pause(100)
    expect([await remains(1), await remains(2)]).toEqual(before)
  }))

test('16 MB in each direction over a slow link cause no election, and let others pass', () =>
  play(async cluster => {
    const names = Array.from({ length: 8 }, (_, index) => `bulk${index}`)
    for (const name of names) await cluster.createTopic(name, [[2]])
    await cluster.createTopic('led', Array<number[]>(6).fill([1, 2, 3]))
    slowDown(cluster.simulation, 'broker-1', ['broker-2', 'broker-3'])
    await cluster.pause(1_000)
    const quorums = NODES.map(id => cluster.brokers.get(id)!.context.cluster.quorum!)
    const upheavals = () =>
      quorums.map(({ traffic, replicas }) => [
        replicas.counters.elections,
        ...traffic.map(one => one.timesLost),
      ])
    const before = upheavals()
    const values = Array<string>(20).fill('x'.repeat(100_000))
    let left = names.length
    const stream = async (name: string) => {
      const client = await clientOn(cluster, 1)
      await produce(client, values, {}, name)
      const reader = new PartitionFetcher(client, [{ topic: name, partition: 0, offset: 0, endOffset: 20 }], {
        partitionBytesMax: 256 << 10,
      })
      let count = 0
      for await (const { records } of reader.batches()) count += records.length
      expect(count).toBe(20)
    }
    const begin = cluster.client.clock.mono()
    const streams = Promise.all(names.map(name => stream(name).finally(() => left--)))
    const bystander = await clientOn(cluster, 1)
    await fetch(bystander, 0)
    while (left > 0) {
      const asked = bystander.clock.mono()
      await fetch(bystander, 0)
      expect(bystander.clock.mono() - asked).toBeLessThan(1_500)
      for (const { traffic } of quorums)
        expect(Math.max(...traffic.map(one => one.pendingBytes))).toBeLessThan(600_000)
    }
    await streams
    expect(upheavals()).toEqual(before)
    // The link needs 51 seconds for these bytes.
    expect(cluster.client.clock.mono() - begin).toBeLessThan(65_000)
  }))
