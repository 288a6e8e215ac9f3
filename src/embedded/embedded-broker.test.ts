import { truncate } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { commit, joinGroup } from '../../test/support/clients/orders-group.ts'
import { rawTransactions } from '../../test/support/clients/raw-transactions.ts'
import {
  createTopic,
  fetchAll,
  fetchOnce,
  produce,
  startLiveBroker,
  temporaryFolder,
} from '../../test/support/fixtures/live-broker.ts'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import { createBroker, type ReadOptions } from '../index.ts'
import { ErrorCode } from '../protocol/errors.ts'
import { AlterClientQuotas } from '../protocol/messages/alter-client-quotas.ts'
import { DescribeClientQuotas } from '../protocol/messages/describe-client-quotas.ts'
import { DescribeProducers } from '../protocol/messages/describe-producers.ts'
import { FindCoordinator } from '../protocol/messages/find-coordinator.ts'
import { Heartbeat } from '../protocol/messages/heartbeat.ts'
import { IncrementalAlterConfigs } from '../protocol/messages/incremental-alter-configs.ts'
import { InitProducerId } from '../protocol/messages/init-producer-id.ts'
import { Metadata } from '../protocol/messages/metadata.ts'
import { buildBatch } from '../protocol/record.ts'

const FEW_PARTITIONS = { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1 }

describe('topics', () => {
  test('from the options exist when createBroker resolves', async () => {
    const { broker, client } = await startLiveBroker({
      topics: ['plain', { name: 'orders', partitions: 3, config: { 'cleanup.policy': 'compact' } }],
    })
    expect(broker.topics().map(({ name, partitions }) => [name, partitions.length])).toEqual([
      ['orders', 3],
      ['plain', 1],
    ])
    expect(broker.topic('orders')!.config).toEqual({ 'cleanup.policy': 'compact' })
    const { topics } = await client.request(Metadata, 8, { topics: [{ name: 'orders' }] })
    expect(topics[0]!.partitions).toHaveLength(3)
  })

  test('from the options may already exist', async () => {
    const dataDir = await temporaryFolder()
    const first = await startLiveBroker({ dataDir, topics: ['t'] })
    await first.broker.produce('t', [{ value: 'kept' }])
    await first.broker.close()
    const second = await startLiveBroker({ dataDir, topics: ['t', 'u'] })
    expect(await second.broker.records('t')).toMatchObject([{ value: 'kept' }])
    expect(second.broker.topics()).toHaveLength(2)
  })

  test('from the options prevent the start if they are invalid', async () => {
    await expect(createBroker({ topics: ['good', 'a/b'] })).rejects.toThrow(
      'topic a/b: a topic name can contain only',
    )
  })

  test('have the offsets and sizes of their partitions', async () => {
    const { broker, client } = await startLiveBroker({ topics: [{ name: 't', partitions: 2 }] })
    await produce(client, 't', ['a', 'b'], { partition: 1 })
    const { partitions, id, isInternal } = broker.topic('t')!
    expect(id).toHaveLength(22)
    expect(isInternal).toBe(false)
    expect(partitions).toMatchObject([
      { partition: 0, startOffset: 0, endOffset: 0, bytes: 0 },
      { partition: 1, startOffset: 0, endOffset: 2 },
    ])
    expect(partitions[1]!.bytes).toBeGreaterThan(61)
    expect(broker.topic('unknown')).toBeUndefined()
  })

  test('are created and deleted without a client', async () => {
    const { broker } = await startLiveBroker()
    expect(await broker.createTopic('t', { partitions: 2 })).toMatchObject({ name: 't' })
    await expect(broker.createTopic('t')).rejects.toMatchObject({ error: 'TOPIC_ALREADY_EXISTS' })
    await broker.deleteTopic('t')
    expect(broker.topics()).toEqual([])
    await expect(broker.deleteTopic('t')).rejects.toThrow('there is no topic t')
  })

  test('of the broker itself are shown on request', async () => {
    const { broker, client } = await startLiveBroker()
    await client.request(FindCoordinator, 3, { key: 'g' })
    expect(broker.topics()).toEqual([])
    expect(broker.topics({ internal: true })).toMatchObject([
      { name: '__consumer_offsets', isInternal: true },
    ])
    expect(broker.topic('__consumer_offsets')!.partitions).toHaveLength(50)
  })
})

describe('records', () => {
  test('are returned as clients wrote them', async () => {
    const { broker, client } = await startLiveBroker({ topics: ['t'] })
    const timestamp = Date.now()
    const batch = buildBatch(
      [
        {
          key: 'k',
          value: '{"total":5}',
          timestamp,
          headers: [
            { key: 'source', value: 'web' },
            { key: 'tag', value: 'a' },
            { key: 'tag', value: null },
            { key: '__proto__', value: 'x' },
          ],
        },
        { key: null, value: null, timestamp: timestamp + 1 },
      ],
      { compression: 'gzip' },
    )
    await produce(client, 't', batch)
    const records = await broker.records('t')
    expect(records).toEqual([
      {
        partition: 0,
        offset: 0,
        key: 'k',
        value: '{"total":5}',
        headers: Object.fromEntries<unknown>([
          ['source', 'web'],
          ['tag', ['a', null]],
          ['__proto__', 'x'],
        ]),
        timestamp,
      },
      { partition: 0, offset: 1, key: null, value: null, headers: {}, timestamp: timestamp + 1 },
    ])
    const [parsed, empty] = await broker.records<{ total: number } | null>('t', { as: 'json' })
    expect(parsed!.value!.total).toBe(5)
    expect(empty!.value).toBeNull()
    const [raw] = await broker.records('t', { as: 'buffer' })
    expect(raw!.key).toEqual(Buffer.from('k'))
    expect(raw!.headers.source).toEqual(Buffer.from('web'))
  })

  test('are sorted by partition, and start at the given offset', async () => {
    const { broker, client } = await startLiveBroker({ topics: [{ name: 't', partitions: 2 }] })
    for (const partition of [1, 0]) await produce(client, 't', ['a', 'b', 'c'], { partition })
    const places = (await broker.records('t', { from: 1 })).map(({ partition, offset }) => [
      partition,
      offset,
    ])
    expect(places).toEqual([
      [0, 1],
      [0, 2],
      [1, 1],
      [1, 2],
    ])
    expect(await broker.records('t', { partition: 1, from: 2 })).toMatchObject([{ value: 'c' }])
    expect(await broker.records('t', { from: 99 })).toEqual([])
    await expect(broker.records('t', { partition: 2 })).rejects.toThrow('no partition 2 of topic t')
    await expect(broker.records('unknown')).rejects.toThrow('no topic unknown')
  })

  test('are also read from files', async () => {
    const { broker } = await startLiveBroker({
      dataDir: await temporaryFolder(),
      config: { 'loggerhead.tail.cache.bytes': 0 },
      topics: ['t'],
    })
    for (let i = 0; i < 20; i++) await broker.produce('t', [{ value: `${i} ${'x'.repeat(100_000)}` }])
    const values = (await broker.records('t')).map(({ value }) => Number.parseInt(value!, 10))
    expect(values).toEqual(Array.from({ length: 20 }, (_, i) => i))
  })

  test('are written to the partitions that a client would choose', async () => {
    const { broker, client } = await startLiveBroker({ topics: [{ name: 't', partitions: 3 }] })
    const places = await broker.produce('t', [
      { key: 'foobar', value: 'keyed', headers: { source: 'test', tag: ['a', 'b'] } },
      { key: 'foobar', value: Buffer.from('again') },
      { value: 'first without a key' },
      { value: 'second' },
      { value: 'chosen', partition: 2, timestamp: 1_700_000_000_000 },
    ])
    // murmur2('foobar') & 0x7fffffff is 1_357_151_166. This number is divisible by 3, so the partition is 0.
    expect(places.map(({ partition }) => partition)).toEqual([0, 0, 0, 1, 2])
    expect(places[1]).toEqual({ partition: 0, offset: 1 })
    expect(await fetchAll(client, 't', 0, 0)).toEqual(['keyed', 'again', 'first without a key'])
    expect(await broker.records('t', { partition: 0 })).toMatchObject([
      { headers: { source: 'test', tag: ['a', 'b'] } },
      {},
      {},
    ])
    expect(await broker.records('t', { partition: 2 })).toMatchObject([{ timestamp: 1_700_000_000_000 }])
    await expect(broker.produce('t', [{ partition: 9 }])).rejects.toThrow('no partition 9 of topic t')
  })

  test('are written one at a time, with values as JSON', async () => {
    const { broker } = await startLiveBroker({ topics: ['t'] })
    const values = [{ total: 5 }, [1], 0, false, {}, 'text', Uint8Array.of(65), null]
    for (const [offset, value] of values.entries())
      expect(await broker.produce('t', { value })).toEqual({ partition: 0, offset })
    const stored = (await broker.records('t')).map(({ value }) => value)
    expect(stored).toEqual(['{"total":5}', '[1]', '0', 'false', '{}', 'text', 'A', null])
  })

  test('are refused if a part of them would be lost', async () => {
    const { broker } = await startLiveBroker({ topics: ['t'] })
    for (const value of [Number.NaN, new Map([[1, 2]]), new ArrayBuffer(1), Int16Array.of(1), () => {}])
      await expect(broker.produce('t', { value })).rejects.toThrow('a JSON-serializable value')
    await expect(broker.produce('t', { total: 5 } as never)).rejects.toThrow(
      'total is not an option of a record',
    )
    await expect(broker.produce('t', 'tea' as never)).rejects.toThrow('a record is "tea", but must be')
  })

  test('that are not JSON are named by their place', async () => {
    const { broker } = await startLiveBroker({ topics: ['t'] })
    await broker.produce('t', [{ value: {} }, { value: 'tea' }])
    await expect(broker.records('t', { as: 'json' })).rejects.toThrow(
      'in partition 0 at offset 1 is not JSON',
    )
  })

  test('of a transaction are there as soon as its producer has committed', async () => {
    const disk = new MemoryDisk()
    const { broker, client } = await startLiveBroker(
      { topics: ['t'], dev: false, config: FEW_PARTITIONS },
      disk,
    )
    const producer = await rawTransactions(client, 't')
    await producer.send('committed')
    disk.fail({ on: 'write', path: 'journal', times: Infinity, wait: () => setTimeout(10) })
    await producer.end(true)
    expect(await broker.records('t')).toHaveLength(1)
  })

  test('of aborted and open transactions are shown only on request', async () => {
    const { broker, client } = await startLiveBroker({ topics: ['t'], config: FEW_PARTITIONS })
    const producer = await rawTransactions(client, 't')
    await producer.send('aborted')
    await producer.end(false)
    await producer.send('committed')
    await producer.end(true)
    await producer.send('open')
    await broker.produce('t', { value: 'later' })
    const valuesWith = async (options: ReadOptions) =>
      (await broker.records('t', options)).map(({ value }) => value)
    expect(await valuesWith({})).toEqual(['committed'])
    expect(await valuesWith({ isolation: 'read_uncommitted' })).toEqual([
      'aborted',
      'committed',
      'open',
      'later',
    ])
    await expect(valuesWith({ isolation: 'all' as never })).rejects.toThrow(
      'read_committed or read_uncommitted',
    )
  })

  test('create their topic if the broker allows it', async () => {
    const { broker } = await startLiveBroker()
    await broker.produce('new', [{ value: 'a' }])
    expect(await broker.records('new')).toHaveLength(1)
    const strict = await startLiveBroker({ config: { 'auto.create.topics.enable': false } })
    await expect(strict.broker.produce('new', [{ value: 'a' }])).rejects.toThrow('there is no topic new')
  })
})

test('records are written without the id of a producer', async () => {
  const { broker, client } = await startLiveBroker({ topics: ['orders'] })
  await broker.produce('orders', [{ value: 'a' }])
  const topics = [{ name: 'orders', partitionIndexes: [0] }]
  const described = await client.request(DescribeProducers, 0, { topics })
  expect(described.topics[0]!.partitions).toMatchObject([{ errorCode: 0, activeProducers: [] }])
})

test('a damaged partition refuses records with the reason', async () => {
  const dataDir = await temporaryFolder()
  const first = await startLiveBroker({ dataDir, topics: ['orders'] })
  await first.broker.produce('orders', [{ value: 'a' }, { value: 'b' }])
  await first.broker.close()
  await truncate(join(dataDir, 'orders-0', '00000000000000000000.log'), 20)
  const { broker } = await startLiveBroker({ dataDir })
  await expect(broker.produce('orders', [{ value: 'c' }])).rejects.toThrow('is corrupt at position')
})

test('appends records to a topic that a client is just creating', async () => {
  const { broker, client } = await startLiveBroker({ dataDir: await temporaryFolder() })
  const names = Array.from({ length: 20 }, (_, i) => `t${i}`)
  const created = names.map(name => createTopic(client, name, { partitions: 3 }))
  const [last] = names.slice(-1)
  while (!broker.topic(last!)) await new Promise(resolve => setImmediate(resolve))
  await Promise.all(names.map(name => broker.produce(name, [{ value: name }])))
  for (const name of names) expect(await broker.records(name)).toMatchObject([{ value: name }])
  await Promise.all(created)
})

describe('groups', () => {
  test('have members, assignments, offsets and lag', async () => {
    const { broker, client } = await startLiveBroker({ topics: [{ name: 'orders', partitions: 2 }] })
    await broker.produce(
      'orders',
      [{ value: 'a' }, { value: 'b' }, { value: 'c' }].map(to => ({ ...to, partition: 0 })),
    )
    expect(await broker.groups()).toEqual([])
    expect(await broker.group('billing')).toBeUndefined()
    const memberId = await joinGroup(client, 'billing')
    await client.request(FindCoordinator, 3, { key: 'audit' })
    await commit(client, 'audit', 1)
    expect(await broker.group('billing')).toEqual({
      id: 'billing',
      type: 'classic',
      state: 'Stable',
      protocolType: 'consumer',
      assignor: 'range',
      members: [
        {
          id: memberId,
          clientId: 'test',
          clientHost: '127.0.0.1',
          instanceId: undefined,
          isReading: false,
          assignment: [
            { topic: 'orders', partition: 0 },
            { topic: 'orders', partition: 1 },
          ],
        },
      ],
      offsets: [],
      uncommitted: [
        { topic: 'orders', partition: 0, lag: 3 },
        { topic: 'orders', partition: 1, lag: 0 },
      ],
      lag: 3,
    })
    expect(await broker.groups()).toMatchObject([
      {
        id: 'audit',
        state: 'Empty',
        offsets: [{ topic: 'orders', partition: 0, offset: 1, metadata: 'note', lag: 2 }],
        lag: 2,
      },
      { id: 'billing' },
    ])
    expect(await broker.group('unknown')).toBeUndefined()
  })

  test('have no lag for markers, aborted records and open transactions', async () => {
    const { broker, client } = await startLiveBroker({ topics: ['orders'], config: FEW_PARTITIONS })
    const producer = await rawTransactions(client, 'orders')
    for (const isCommit of [true, false]) {
      await producer.send('ended')
      await producer.end(isCommit)
    }
    await producer.send('open')
    await client.request(FindCoordinator, 3, { key: 'g' })
    await commit(client, 'g', 0)
    expect((await broker.group('g'))!.lag).toBe(1)
    await commit(client, 'g', 1)
    expect((await broker.group('g'))!.lag).toBe(0)
  })

  test('have the exact lag in a long partition', async () => {
    const { broker, client } = await startLiveBroker({ topics: ['orders'], config: FEW_PARTITIONS })
    for (let i = 0; i < 4; i++) await broker.produce('orders', Array(800).fill({ value: 'x'.repeat(100) }))
    await client.request(FindCoordinator, 3, { key: 'g' })
    await commit(client, 'g', 7)
    expect((await broker.group('g'))!.lag).toBe(3_193)
  })

  test('form without delay in development mode', async () => {
    const { client } = await startLiveBroker({ topics: ['orders'] })
    await client.request(FindCoordinator, 3, { key: 'warm-up' })
    const began = performance.now()
    await joinGroup(client, 'g')
    // By default, Apache Kafka waits 3 s for more members to join. In development mode, the broker must not
    // wait.
    expect(performance.now() - began).toBeLessThan(500)
  })
})

describe('reset', () => {
  test('leaves only the topics from the options, without records', async () => {
    const { broker, client } = await startLiveBroker({ topics: ['orders'] })
    const id = broker.topic('orders')!.id
    await createTopic(client, 'other')
    await produce(client, 'orders', ['a'])
    await joinGroup(client, 'g')
    await commit(client, 'g2', 1)
    broker.faults.error('Produce', 'NOT_LEADER_OR_FOLLOWER')
    await broker.reset()
    expect(broker.topics({ internal: true }).map(({ name }) => name)).toEqual(['orders'])
    expect(broker.topic('orders')!.id).not.toBe(id)
    expect(await broker.records('orders')).toEqual([])
    expect(await broker.groups()).toEqual([])
    expect(await produce(client, 'orders', ['b'])).toMatchObject({ errorCode: 0, baseOffset: 0 })
  })

  test('keeps connections, whose clients notice the reset and start again', async () => {
    const { broker, client } = await startLiveBroker({ topics: ['orders'] })
    const { port } = broker
    const memberId = await joinGroup(client, 'g')
    await broker.reset()
    expect(broker.port).toBe(port)
    const beat = () => client.request(Heartbeat, 3, { groupId: 'g', generationId: 1, memberId })
    expect((await beat()).errorCode).toBe(ErrorCode.NOT_COORDINATOR)
    await client.request(FindCoordinator, 3, { key: 'g' })
    expect((await beat()).errorCode).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
    await joinGroup(client, 'g')
  })

  test('undoes changes of settings', async () => {
    const { broker, client } = await startLiveBroker({ topics: ['orders'], config: { 'num.partitions': 2 } })
    const set = (resourceType: number, resourceName: string, name: string, value: string) =>
      client.request(IncrementalAlterConfigs, 1, {
        resources: [{ resourceType, resourceName, configs: [{ name, configOperation: 0, value }] }],
        validateOnly: false,
      })
    await set(4, '', 'message.max.bytes', '100')
    await set(2, 'orders', 'max.message.bytes', '100')
    const large = () => produce(client, 'orders', ['x'.repeat(1_000)])
    expect((await large()).errorCode).toBe(ErrorCode.MESSAGE_TOO_LARGE)
    await broker.reset()
    expect((await large()).errorCode).toBe(ErrorCode.NONE)
    await createTopic(client, 'other')
    expect((await produce(client, 'other', ['x'.repeat(1_000)])).errorCode).toBe(ErrorCode.NONE)
    expect(broker.topic('orders')!.partitions).toHaveLength(2)
  })

  test('removes quotas', async () => {
    const { broker, client } = await startLiveBroker()
    const entity = [{ entityType: 'client-id', entityName: 'test' }]
    const ops = [{ key: 'producer_byte_rate', value: 1_000, remove: false }]
    await client.request(AlterClientQuotas, 1, { entries: [{ entity, ops }], validateOnly: false })
    const quotas = () => client.request(DescribeClientQuotas, 1, { components: [], strict: false })
    expect((await quotas()).entries).toHaveLength(1)
    await broker.reset()
    expect((await quotas()).entries).toEqual([])
  })

  test('forgets the sequences of producers', async () => {
    const { broker, client } = await startLiveBroker({ topics: ['orders'] })
    const init = () => client.request(InitProducerId, 4, { transactionalId: null, transactionTimeoutMs: 0 })
    const { producerId } = await init()
    const batch = () =>
      buildBatch([{ value: 'a', timestamp: Date.now() }], { producerId, producerEpoch: 0, baseSequence: 0 })
    await produce(client, 'orders', batch())
    expect(await produce(client, 'orders', batch())).toMatchObject({ errorCode: 0, baseOffset: 0 })
    await broker.reset()
    await produce(client, 'orders', batch())
    expect(await broker.records('orders')).toHaveLength(1)
    expect((await init()).producerId).toBeGreaterThan(producerId)
  })

  test('answers waiting requests', async () => {
    const { broker, client, connect } = await startLiveBroker()
    await createTopic(client, 't')
    const waiting = fetchOnce(await connect(), 't', 0, { maxWaitMs: 20_000 })
    // When the broker has answered this request, it has also received the earlier Fetch request.
    await client.request(Metadata, 8, { topics: [] })
    await broker.reset()
    expect((await waiting).errorCode).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  })

  test('may be called several times at once', async () => {
    const { broker } = await startLiveBroker({ topics: ['t'] })
    await Promise.all([broker.reset(), broker.reset(), broker.reset()])
    expect(broker.topics()).toHaveLength(1)
  })
})

test('several brokers in a process are independent', async () => {
  await using first = await createBroker({ topics: ['t'] })
  await using second = await createBroker({ topics: ['t'] })
  await first.produce('t', [{ value: 'a' }])
  first.faults.error('Metadata', 'UNKNOWN_SERVER_ERROR')
  expect(first.port).not.toBe(second.port)
  expect(await second.records('t')).toEqual([])
})

test('a topic in the shape of another library is refused', async () => {
  const { broker } = await startLiveBroker()
  const start = (topics: unknown) => startLiveBroker({ topics } as never)
  await expect(start('orders')).rejects.toThrow('topics is "orders", but must be an array')
  await expect(start([{ topic: 'orders' }])).rejects.toThrow('the name of a topic is undefined')
  await expect(start([{ name: 'orders', numPartitions: 3 }])).rejects.toThrow('did you mean partitions?')
  await expect(broker.createTopic('orders', 3 as never)).rejects.toThrow(
    'an object with partitions or config',
  )
})
