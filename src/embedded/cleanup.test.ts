import kafkajs from 'kafkajs'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { runCommand } from '../../test/support/clients/command-line.ts'
import { fetchOnce, startLiveBroker, temporaryFolder } from '../../test/support/fixtures/live-broker.ts'
import { type Contents, createBroker, createCluster, type NewRecord, type TopicSettings } from '../index.ts'
import { lastOffsetOf } from '../protocol/record-batch.ts'

const system = { tags: ['system'] }
const HOUR_MS = 3_600_000
const COMPACTED: TopicSettings = { 'cleanup.policy': ['compact'] }
const FOR_AN_HOUR: TopicSettings = { 'retention.ms': HOUR_MS }
const withPrices = (config: TopicSettings, partitions = 1) => ({
  topics: [{ name: 'prices', partitions, config }],
})

/** Returns a record for each `key=value`. `key=` is a tombstone, and `key=value!` is two hours old. */
function recordsOf(texts: string) {
  return texts.split(' ').map(text => {
    const [key, value] = text.replace('!', '').split('=')
    const timestamp = Date.now() - (text.endsWith('!') ? 2 * HOUR_MS : 0)
    return { key: key!, value: value || null, timestamp } satisfies NewRecord
  })
}

async function write(broker: Contents, ...batches: string[]): Promise<void> {
  for (const texts of batches) await broker.produce('prices', recordsOf(texts))
}

async function read(broker: Contents, isolation?: 'read_uncommitted'): Promise<string> {
  const records = await broker.records('prices', isolation && { isolation })
  return records.map(({ key, value }) => `${key}=${value ?? ''}`).join(' ')
}

function kafkaOf(address: string) {
  // kafkajs sets timers with a negative delay, with any broker, and Node would warn about that.
  const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  onTestFinished(() => emitWarning.mockRestore())
  return new kafkajs.Kafka({ brokers: [address], logLevel: kafkajs.logLevel.NOTHING })
}

async function begin(address: string, transactionalId: string, texts: string) {
  const producer = kafkaOf(address).producer({ transactionalId })
  await producer.connect()
  onTestFinished(() => producer.disconnect())
  const transaction = await producer.transaction()
  const messages = recordsOf(texts).map(record => ({ ...record, timestamp: String(record.timestamp) }))
  await transaction.send({ topic: 'prices', messages, compression: kafkajs.CompressionTypes.GZIP })
  return transaction
}

describe('compact', () => {
  test('leaves the last record of each key at its offset, each time, and spares other topics', async () => {
    await using broker = await createBroker(withPrices(COMPACTED, 2))
    await broker.createTopic('other', { config: COMPACTED })
    await broker.produce('other', recordsOf('a=1 a=2'))
    await broker.compact('prices') // it has no segment yet
    for (const partition of [0, 1])
      await broker.produce(
        'prices',
        recordsOf('a=1 b=1 c=1 a=2').map(record => ({ ...record, partition })),
      )
    await broker.compact('prices')
    expect((await broker.records('prices')).map(({ offset }) => offset)).toEqual([1, 2, 3, 1, 2, 3])
    await broker.produce('prices', { partition: 1, key: 'b', value: '2' }) // far below the dirty ratio
    await broker.compact('prices')
    expect(await read(broker)).toBe('b=1 c=1 a=2 c=1 a=2 b=2')
    expect(await broker.records('other')).toHaveLength(2)
  })

  test('keeps a tombstone for delete.retention.ms, and then removes it without a new record', async () => {
    await using broker = await createBroker(withPrices(COMPACTED))
    await broker.createTopic('brief', { config: { ...COMPACTED, 'delete.retention.ms': 50 } })
    for (const topic of ['prices', 'brief']) await broker.produce(topic, recordsOf('a=1 a= b=1'))
    await expect.poll(() => broker.compact('brief').then(() => broker.records('brief'))).toHaveLength(1)
    for (const _ of [1, 2]) await broker.compact('prices')
    expect(await read(broker)).toBe('a= b=1')
  })

  test('removes a tombstone at once if it gets no time, and a fetch still reaches the end', async () => {
    const { broker, client } = await startLiveBroker(withPrices({ ...COMPACTED, 'delete.retention.ms': 0 }))
    await write(broker, 'a=1 b=1', 'a=')
    await broker.compact('prices')
    expect(await read(broker)).toBe('b=1')
    const { records, highWatermark } = await fetchOnce(client, 'prices', 2)
    expect(lastOffsetOf(records!, 0) + 1).toBe(highWatermark)
  })

  test('ends at the first batch that is younger than min.compaction.lag.ms', async () => {
    await using broker = await createBroker(withPrices({ ...COMPACTED, 'min.compaction.lag.ms': HOUR_MS }))
    await write(broker, 'a=1! a=2!', 'a=3', 'a=4')
    await broker.compact('prices')
    expect(await read(broker)).toBe('a=2 a=3 a=4')
  })

  test('takes several rounds if the keys do not fit into the table', system, async () => {
    const config = { 'log.cleaner.dedupe.buffer.size': 1 << 20, 'log.cleaner.enable': false }
    await using broker = await createBroker({ ...withPrices(COMPACTED), config })
    const keys = Array.from({ length: 25_000 }, (_, key) => key)
    await write(broker, ...['old', 'new'].map(value => keys.map(key => `${key}=${value}`).join(' ')))
    await broker.compact('prices')
    expect((await broker.records('prices')).map(({ value }) => value)).toEqual(keys.map(() => 'new'))
  })

  test.each([
    ['commit', 'a=3 b=1'],
    ['abort', 'a=2 b=1'],
  ] as const)('ends at an open transaction, and goes on after its %s', system, async (end, expected) => {
    const options = { ...withPrices(COMPACTED), dataDir: await temporaryFolder(), dev: true }
    await using broker = await createBroker(options)
    await write(broker, 'a=1 a=2')
    await (await begin(broker.address, 'before', 'a=aborted')).abort()
    const open = await begin(broker.address, 'open', 'a=3')
    await (await begin(broker.address, 'after', 'b=aborted')).abort()
    await write(broker, 'b=0 b=1')
    await broker.compact('prices')
    expect(await read(broker)).toBe('a=2')
    expect(await read(broker, 'read_uncommitted')).toBe('a=2 a=3 b=0 b=1')
    await open[end]()
    expect(await read(broker)).toBe(end === 'commit' ? 'a=2 a=3 b=0 b=1' : 'a=2 b=0 b=1')
    await broker.close()
    await using reopened = await createBroker(options)
    await reopened.compact('prices')
    expect(await read(reopened, 'read_uncommitted')).toBe(expected)
  })

  test('loses no record of a producer while it takes turns with the background cleaner', system, async () => {
    const eager = { ...COMPACTED, 'segment.ms': 1, 'min.cleanable.dirty.ratio': 0 }
    await using cluster = await createCluster({
      ...withPrices(eager),
      config: { 'log.cleaner.backoff.ms': 1 },
    })
    const writing = (async () => {
      for (let value = 1; value <= 60; value++) await write(cluster, `a=${value} ${value % 3}=${value}`)
    })()
    for (let round = 0; round < 5; round++) await Promise.all([1, 2].map(() => cluster.compact('prices')))
    await writing
    await cluster.compact('prices')
    expect(await read(cluster)).toBe('1=58 2=59 a=60 0=60')
  })

  test('lets a replica catch up with a log whose last record is gone', system, async () => {
    await using cluster = await createCluster()
    const config = { ...COMPACTED, 'delete.retention.ms': 0 }
    const admin = kafkaOf(cluster.brokers[0]!).admin()
    const configEntries = Object.entries(config).map(([name, value]) => ({ name, value: String(value) }))
    const assignedTo = (replicas: number[]) => [{ partition: 0, replicas }]
    await admin.createTopics({
      topics: [{ topic: 'prices', replicaAssignment: assignedTo([1]), configEntries }],
    })
    await write(cluster, 'a=1 b=1')
    // The last batch of an idempotent producer would stay anyway.
    const producer = kafkaOf(cluster.brokers[0]!).producer({
      createPartitioner: kafkajs.Partitioners.DefaultPartitioner,
    })
    await producer.connect()
    await producer.send({ topic: 'prices', messages: [{ key: 'a', value: null }] })
    await producer.disconnect()
    await cluster.compact('prices')
    await admin.alterPartitionReassignments({
      topics: [{ topic: 'prices', partitionAssignment: assignedTo([2]) }],
    })
    await admin.disconnect()
    await expect.poll(() => cluster.leaderOf('prices', 0), { timeout: 20_000 }).toBe(2)
    expect(await read(cluster)).toBe('b=1')
  })

  test('shows kafkajs the result', system, async () => {
    await using broker = await createBroker(withPrices({ ...COMPACTED, 'delete.retention.ms': 0 }))
    await write(broker, 'a=1 b=1 a=2', 'b=')
    await broker.compact('prices')
    const consumer = kafkaOf(broker.address).consumer({ groupId: 'cache', maxWaitTimeInMs: 50 })
    await consumer.subscribe({ topic: 'prices', fromBeginning: true })
    const seen: string[] = []
    await consumer.run({ eachMessage: async ({ message }) => void seen.push(`${message.value}`) })
    await expect.poll(() => seen).toEqual(['2'])
    await write(broker, 'c=3')
    await expect.poll(() => seen).toEqual(['2', '3'])
    await consumer.disconnect()
  })
})

describe('applyRetention', () => {
  test('deletes the records before the first one that is young enough, and spares other topics', async () => {
    await using broker = await createBroker(withPrices(FOR_AN_HOUR))
    await broker.createTopic('other', { config: FOR_AN_HOUR })
    await broker.produce('other', recordsOf('a=1!'))
    await broker.applyRetention('prices')
    await write(broker, 'a=1!', 'b=1! c=1 d=1!')
    await broker.applyRetention('prices')
    expect(await read(broker)).toBe('c=1 d=1')
    expect(await broker.records('other')).toHaveLength(1)
  })

  test('can empty a partition, which stays empty after a restart and keeps its offsets', async () => {
    const options = { ...withPrices(FOR_AN_HOUR), dataDir: await temporaryFolder() }
    await using broker = await createBroker(options)
    await write(broker, 'a=1! b=1!')
    await broker.applyRetention('prices')
    expect(broker.topic('prices')!.partitions).toMatchObject([{ startOffset: 2, endOffset: 2, bytes: 0 }])
    await broker.close()
    await using reopened = await createBroker(options)
    await write(reopened, 'c=1')
    expect(await reopened.records('prices')).toMatchObject([{ offset: 2 }])
  })

  test('keeps the newest records that have at least retention.bytes, however often it runs', async () => {
    await using broker = await createBroker(withPrices({ 'retention.bytes': 2_500, 'retention.ms': -1 }))
    const records = Array.from({ length: 5 }, () => ({ value: 'x'.repeat(1_000), timestamp: 1 }))
    for (const _ of [1, 2]) await broker.produce('prices', records)
    for (const _ of [1, 2]) await broker.applyRetention('prices')
    expect((await broker.records('prices')).map(({ offset }) => offset)).toEqual([7, 8, 9])
  })

  test('passes the markers between old transactions, and leaves an open one intact', system, async () => {
    await using broker = await createBroker(withPrices(FOR_AN_HOUR))
    await (await begin(broker.address, 'first', 'a=1!')).commit()
    await read(broker) // waits for the marker
    const open = await begin(broker.address, 'second', 'b=1! c=1')
    await broker.applyRetention('prices')
    expect(await read(broker)).toBe('')
    await open.commit()
    expect(await read(broker)).toBe('c=1')
  })

  test('also deletes records that are only in the bucket', system, async () => {
    const config = {
      'remote.log.storage.system.enable': true,
      'loggerhead.remote.url': `file://${await temporaryFolder()}`,
      'loggerhead.remote.upload.interval.ms': 0,
      'remote.log.manager.task.interval.ms': 10,
      'log.retention.check.interval.ms': 10,
    }
    const tiered = { ...FOR_AN_HOUR, 'remote.storage.enable': true, 'local.retention.ms': 1 }
    const topic = withPrices({ ...tiered, 'cleanup.policy': ['compact', 'delete'] })
    await using broker = await createBroker({ ...topic, config, dataDir: await temporaryFolder() })
    await write(broker, 'a=1! b=1')
    await expect
      .poll(() => broker.topic('prices')!.partitions, { timeout: 10_000 })
      .toMatchObject([{ bytes: 0 }])
    expect(await read(broker)).toBe('a=1 b=1')
    await broker.applyRetention('prices')
    expect(await read(broker)).toBe('b=1')
    await expect(broker.compact('prices')).rejects.toThrow('prices has remote.storage.enable=true')
  })
})

describe('both helpers', () => {
  const BOTH: TopicSettings = { ...FOR_AN_HOUR, 'cleanup.policy': ['compact', 'delete'] }

  test('do their own half in a topic with both policies, also after a reset', async () => {
    await using broker = await createBroker(withPrices(BOTH))
    for (const keepClients of [true, false, true]) {
      await write(broker, 'a=1! b=1 b=2')
      await broker.compact('prices')
      expect(await read(broker)).toBe('a=1 b=2')
      await write(broker, 'b=3')
      await broker.applyRetention('prices')
      expect(await read(broker)).toBe('b=2 b=3')
      await broker.reset({ keepClients })
    }
  })

  test('refuse a topic that is missing or internal, or has the other policy', async () => {
    await using broker = await createBroker(withPrices(COMPACTED))
    await broker.createTopic('orders')
    await broker.kv.put('a', '1')
    await expect(broker.compact('orders')).rejects.toThrow(/orders has cleanup.policy=delete.*\['compact'\]/)
    await expect(broker.applyRetention('prices')).rejects.toThrow(/has cleanup.policy=compact.*\['delete'\]/)
    for (const helper of ['compact', 'applyRetention'] as const) {
      await expect(broker[helper]('price')).rejects.toMatchObject({ error: 'UNKNOWN_TOPIC_OR_PARTITION' })
      await expect(broker[helper]('__kv')).rejects.toMatchObject({ error: 'INVALID_TOPIC_EXCEPTION' })
    }
  })

  test('change all replicas, so a new leader has the same records', system, async () => {
    await using cluster = await createCluster(withPrices({ ...BOTH, 'delete.retention.ms': 0 }))
    await write(cluster, 'a=1! b=1 c=1 b=2', 'c=')
    await cluster.compact('prices')
    await cluster.applyRetention('prices')
    expect(await read(cluster)).toBe('b=2')
    await cluster.kill(cluster.leaderOf('prices', 0)!)
    expect(await read(cluster)).toBe('b=2')
  })

  test.each(['kill', 'cut'] as const)('keep tombstones for a replica that is away: %s', system, async way => {
    await using cluster = await createCluster(withPrices({ ...BOTH, 'delete.retention.ms': 0 }))
    await write(cluster, 'a=1! b=1 c=1')
    await cluster[way](cluster.leaderOf('prices', 0)!)
    await expect.poll(() => write(cluster, 'b='), { timeout: 10_000 }).toBeUndefined()
    await cluster.compact('prices')
    await cluster.applyRetention('prices')
    expect(await read(cluster)).toBe('c=1 b=')
    cluster.heal()
    await cluster.start()
    await cluster.compact('prices')
    expect(await read(cluster)).toBe('c=1')
  })
})

test('applyRetention deletes only the old jobs that all share groups have finished', system, async () => {
  const config: TopicSettings = { 'retention.ms': -1, 'loggerhead.finished.retention.ms': '1h' }
  await using cluster = await createCluster(withPrices(config))
  const finishUpTo = async (group: string, offset: number) => {
    const line = `group seek ${group} --share --topics prices --to ${offset} -b ${cluster.brokers.join()}`
    const { code, notes } = await runCommand(line.split(' '))
    expect(code, notes.join()).toBe(0)
  }
  const left = () => cluster.applyRetention('prices').then(() => read(cluster))
  await write(cluster, 'a=1! b=1! c=1! d=1')
  expect(await left()).toBe('a=1 b=1 c=1 d=1')
  await finishUpTo('slow', 1)
  await finishUpTo('fast', 4)
  expect(await left()).toBe('b=1 c=1 d=1')
  await finishUpTo('slow', 4)
  expect(await left()).toBe('d=1')
})
