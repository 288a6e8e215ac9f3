/**
 * @module-tag system
 */
import { expect, onTestFinished, test } from 'vitest'
import { readFetched } from '../../src/client/fetched-records.ts'
import { AcquiredReader } from '../../src/client/share/acquired-records.ts'
import { createBroker } from '../../src/index.ts'
import { Decompressor } from '../../src/protocol/decompressor.ts'
import { ErrorCode } from '../../src/protocol/errors.ts'
import { ListOffsets } from '../../src/protocol/messages/list-offsets.ts'
import { Produce } from '../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../src/protocol/record.ts'
import { RawClient } from '../support/clients/raw-client.ts'
import { ManualClock } from '../support/fakes/manual-clock.ts'
import { batchOfHeaders, batchOfRecords, countWalkedItems } from '../support/fixtures/dense-batches.ts'
import {
  createTopic,
  fetchOnce,
  produce,
  startLiveBroker,
  valuesOf,
} from '../support/fixtures/live-broker.ts'

const MIB = 1 << 20

async function start(partitions = 1, configs: Record<string, string> = {}, config = {}) {
  const { client } = await startLiveBroker({ config })
  await createTopic(client, 't', { partitions, configs: { 'retention.ms': '-1', ...configs } })
  const send = async (...topics: { index: number; records: Buffer }[][]) => {
    const topicData = topics.map(partitionData => ({ name: 't', partitionData }))
    const { responses } = await client.request(Produce, 9, { acks: 1, timeoutMs: 30_000, topicData })
    return responses.flatMap(topic => topic.partitionResponses)
  }
  const offsetAt = async (timestamp: number) => {
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, timestamp }] }]
    return (await client.request(ListOffsets, 7, { replicaId: -1, topics })).topics[0]!.partitions[0]
  }
  return { client, send, offsetAt }
}

const toEach = (length: number, records: Buffer) => Array.from({ length }, (_, index) => ({ index, records }))

test('9,000 batches of 125,000 headers for one partition cost as much as one, or nothing if they differ', async () => {
  const { client, send } = await start()
  const repeats = Array(9_000).fill({ index: 0, records: batchOfHeaders(125_000) })
  const mixed = await countWalkedItems(() => send(repeats, toEach(1, buildBatch([{ value: 'last' }]))))
  expect(mixed).toMatchObject({ result: [{ errorCode: ErrorCode.INVALID_RECORD }], items: 0 })
  expect(valuesOf((await fetchOnce(client, 't', 0)).records)).toEqual([])
  const one = await countWalkedItems(() => send(repeats.slice(0, 1)))
  const all = await countWalkedItems(() => send(repeats))
  expect(all).toMatchObject({ result: [{ errorCode: 0, baseOffset: 1 }], items: one.items })
})

test.each([15, 45])(
  'the batches for %i partitions share one budget, and the rest can be sent again',
  async count => {
    const { send } = await start(count, {}, { 'loggerhead.decompressed.batch.max.bytes': MIB })
    const batches = toEach(count, batchOfHeaders(125_000))
    const { result, items, itemsMax } = await countWalkedItems(() => send(batches))
    expect(items).toBeLessThan(1_100_000)
    expect(itemsMax).toBeLessThan(items)
    expect([...new Set(result.map(({ errorCode }) => errorCode))]).toEqual([0, ErrorCode.REQUEST_TIMED_OUT])
    expect(await send(batches.slice(-1))).toMatchObject([{ errorCode: 0, baseOffset: 0 }])
  },
)

test('a request with a megabyte of zeros for each of 40 partitions is accepted', async () => {
  const { send } = await start(40)
  const results = await send(toEach(40, buildBatch([{ value: Buffer.alloc(1e6) }], { compression: 'zstd' })))
  expect(results.map(({ errorCode }) => errorCode)).toEqual(Array(40).fill(0))
})

test.each([
  ['zstd', 1e6],
  ['zstd', 4e6],
  ['none', 1e6],
] as const)('one record (%s) with %i headers is checked in steps', async (compression, headers) => {
  const { client } = await start(1, { 'max.message.bytes': '9000000' })
  const batch = batchOfHeaders(headers, { compression })
  const { result, items, itemsMax } = await countWalkedItems(() => produce(client, 't', batch))
  expect(result.errorCode).toBe(0)
  expect(items).toBeGreaterThan(headers)
  expect(itemsMax).toBeLessThan(400_000)
})

test.each([
  ['has no key', '0100'],
  ['ends early', '000000'],
  ['ends late', '0002'],
])('a record is refused if the last of 200,000 headers %s', async (_, last) => {
  const { client } = await start()
  const bytes = Buffer.concat([Buffer.alloc(399_998), Buffer.from(last, 'hex')])
  const batch = buildBatch([{ encodedHeaders: { count: 200_000, bytes } }, { value: 'next' }])
  expect((await produce(client, 't', batch)).errorCode).toBe(ErrorCode.INVALID_RECORD)
})

test('a small request does not overtake a large one of the same connection', async () => {
  const { client, send } = await start()
  const batch = (value: string) => buildBatch([{ value }])
  await Promise.all([send(toEach(600, batch('first')).reverse()), send(toEach(1, batch('second')))])
  expect(valuesOf((await fetchOnce(client, 't', 0)).records)).toEqual(['first', 'second'])
})

test('the response does not list each of 200,000 invalid records', async () => {
  const { client } = await start(1, { 'cleanup.policy': 'compact' })
  const { recordErrors, errorMessage } = await produce(client, 't', batchOfRecords(200_000))
  expect(errorMessage).toContain('200000 of 200000 records')
  expect(recordErrors.length).toBeLessThanOrEqual(10_000)
})

test.each([100_000, 300_000])('ListOffsets searches a batch of %i records in steps', async count => {
  const { client, offsetAt } = await start()
  await produce(client, 't', batchOfRecords(count))
  const { result, itemsMax } = await countWalkedItems(() => offsetAt(2))
  expect(result).toMatchObject({ errorCode: 0, offset: count - 1 })
  expect(itemsMax).toBeLessThan(70_000)
})

test("a batch stays readable if the topic's codec shrinks it beyond the ratio limit", async () => {
  const { client, offsetAt } = await start(1, { 'compression.type': 'zstd' })
  await produce(
    client,
    't',
    buildBatch([{ value: Buffer.alloc(2 * MIB), timestamp: 1 }], { compression: 'lz4' }),
  )
  expect(await offsetAt(1)).toMatchObject({ errorCode: 0, offset: 0 })
})

test('the readers of streams and queues find the last of a million headers in steps', async () => {
  const encodedHeaders = { count: 1e6, bytes: Buffer.alloc(2e6) }
  const batch = buildBatch([{ encodedHeaders, headers: [{ key: 'last', value: null }] }], {
    compression: 'zstd',
  })
  const limits = { headersMax: 1, decompressor: new Decompressor(new ManualClock()) }
  const { result, items, itemsMax } = await countWalkedItems(async () => [
    await Array.fromAsync(readFetched(batch, 0, [], limits)),
    await new AcquiredReader(limits).read(batch, [{ firstOffset: 0, lastOffset: 0, deliveryCount: 1 }]),
  ])
  const record = { headers: [{ key: Buffer.from('last') }] }
  expect(result).toMatchObject([[{ records: [record] }], [{ record }]])
  expect(items).toBeGreaterThan(1.9e6)
  expect(itemsMax).toBeLessThan(200_000)
})

test('the registry reads dense batches in _schemas in steps, and misses no record', {
  tags: 'system',
}, async () => {
  await using broker = await createBroker({ host: '127.0.0.1', schemaRegistry: true })
  const url = `${broker.schemaRegistryUrl}/config`
  await fetch(url, {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body: '{"compatibility":"NONE"}',
  })
  const client = await RawClient.connect(broker.port, '127.0.0.1')
  onTestFinished(() => client.close())
  const noop = { key: '{"keytype":"NOOP","magic":0}' }
  const config = {
    key: '{"keytype":"CONFIG","subject":null,"magic":0}',
    value: '{"compatibilityLevel":"FULL"}',
  }
  const many = buildBatch(Array(110_000).fill(noop).with(100_000, config), { compression: 'zstd' })
  const { result, itemsMax } = await countWalkedItems(async () => {
    for (const batch of [batchOfHeaders(2e6), many])
      expect((await produce(client, '_schemas', batch)).errorCode).toBe(0)
    return (await fetch(url)).json()
  })
  expect(result).toMatchObject({ compatibilityLevel: 'FULL' })
  expect(itemsMax).toBeLessThan(400_000)
})
