/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { frameMessage } from '../../src/base/grpc/grpc-messages.ts'
import { MemoryDisk } from '../../src/base/memory/memory-disk.ts'
import { NodeHttpServer } from '../../src/base/node/http/node-http-server.ts'
import { nodeWorld } from '../../src/base/node/node-world.ts'
import { RangeRequest } from '../../src/kv/messages.ts'
import { bytes, encodeMessage, message } from '../../src/protocol/protobuf/protobuf-message.ts'
import { gaugeOf, hitsOf, until } from '../support/checkers/limit-hits.ts'
import type { PortClient } from '../support/clients/port-client.ts'
import { ManualClock } from '../support/fakes/manual-clock.ts'
import { startLiveBroker } from '../support/fixtures/live-broker.ts'
import { StoreBroker } from '../support/fixtures/store-broker.ts'

const TOO_MANY = 'etcdserver: too many requests'
const FULL = 'etcdserver: mvcc: database space exceeded'
/** The number of the alarm NOSPACE. */
const NO_SPACE = 1

test('a write that is too large is refused', async () => {
  const store = await StoreBroker.start({ 'loggerhead.kv.request.max.bytes': 1_000 })
  const { broker } = store
  await store.put('a', 'x'.repeat(900))
  await expect(store.put('b', 'x'.repeat(1_000))).rejects.toThrow('etcdserver: request is too large')
  expect(await hitsOf(broker, 'loggerhead.kv.request.max.bytes')).toBe(1)
})

test('a write over HTTP can be as large as one with gRPC, and memory is limited', async () => {
  const requestBytes = 6_000_000
  const config = { 'loggerhead.kv.request.max.bytes': requestBytes }
  const { broker } = await startLiveBroker({ kv: true, config })
  const put = (path: string, method: string, body: string | Buffer) =>
    fetch(`${broker.kvUrl}${path}`, { method, body }).then(async one => [one.status, await one.text()])
  const plain = (bytes: number) => put('/kv/v1/keys/plain', 'PUT', Buffer.alloc(bytes))
  const json = (bytes: number) => {
    const [key, value] = [Buffer.from('json'), Buffer.alloc(bytes)].map(one => one.toString('base64'))
    return put('/v3/kv/put', 'POST', JSON.stringify({ key, value }))
  }
  expect(await plain(requestBytes - 100)).toEqual([201, ''])
  expect(await json(requestBytes - 100)).toEqual([200, expect.stringContaining('header')])
  for (const write of [plain, json])
    expect(await write(requestBytes)).toEqual([400, expect.stringContaining('request is too large')])
  expect(await plain(2 * requestBytes)).toEqual([413, 'the request body is too large\n'])
})

test('one lease too many is refused', async () => {
  const store = await StoreBroker.start({ 'loggerhead.kv.leases.max': 2 })
  const { broker } = store
  await store.grant(1n)
  await store.grant(2n)
  await expect(store.grant(3n)).rejects.toThrow(TOO_MANY)
  expect(await hitsOf(broker, 'loggerhead.kv.leases.max')).toBe(1)
})

test('requests are refused while too many others wait', async () => {
  const store = await StoreBroker.start({ 'loggerhead.kv.requests.max': 5 })
  const { broker } = store
  await store.put('a')
  const results = await Promise.allSettled(Array.from({ length: 12 }, () => store.put('a')))
  const refused = results.flatMap(one => (one.status === 'rejected' ? String(one.reason) : []))
  expect(refused).toEqual(Array.from({ length: 7 }, () => `RpcError: ${TOO_MANY}`))
  expect(await hitsOf(broker, 'loggerhead.kv.requests.max')).toBe(7)
  await store.put('a')
})

test('a transaction with too many operations is refused', async () => {
  const store = await StoreBroker.start({ 'loggerhead.kv.transaction.operations.max': 3 })
  const { broker } = store
  await store.transact(3)
  await expect(store.transact(4)).rejects.toThrow('etcdserver: too many operations in txn request')
  expect(await hitsOf(broker, 'loggerhead.kv.transaction.operations.max')).toBe(1)
})

test('one transaction too many over HTTP is refused', async () => {
  const { broker } = await startLiveBroker({ kv: true })
  const begin = () => fetch(`${broker.kvUrl}/kv/v1/transactions`, { method: 'POST' })
  const { id } = (await (await begin()).json()) as { id: string }
  for (let count = 1; count < 1_000; count++) await (await begin()).text()
  expect((await begin()).status).toBe(429)
  await fetch(`${broker.kvUrl}/kv/v1/transactions/${id}`, { method: 'DELETE' })
  expect((await begin()).status).toBe(201)
})

test('one watch too many is refused, and the others go on', async () => {
  const store = await StoreBroker.start({ 'loggerhead.kv.watchers.max': 1 })
  const { broker } = store
  const watch = await store.watch()
  await watch.create('a')
  expect(await watch.next()).toMatchObject({ watchId: 0, created: true, canceled: false })
  await watch.create('b')
  expect(await watch.next()).toMatchObject({ watchId: -1, canceled: true, cancelReason: TOO_MANY })
  await store.put('a')
  expect(await watch.next()).toMatchObject({ watchId: 0, events: [{ kv: { key: Buffer.from('a') } }] })
  expect(await hitsOf(broker, 'loggerhead.kv.watchers.max')).toBe(1)
  watch.close()
})

test('a stream gets half of the watches, and another stream the rest', async () => {
  const store = await StoreBroker.start({ 'loggerhead.kv.watchers.max': 2 })
  const { broker } = store
  const [one, other] = [await store.watch(), await store.watch()]
  await one.create('a')
  expect(await one.next()).toMatchObject({ watchId: 0, canceled: false })
  await one.create('b')
  expect(await one.next()).toMatchObject({ watchId: -1, canceled: true, cancelReason: TOO_MANY })
  await other.create('b')
  expect(await other.next()).toMatchObject({ watchId: 0, canceled: false })
  expect(await hitsOf(broker, 'loggerhead.kv.watchers.max')).toBe(1)
  const third = await store.watch()
  await third.create('c')
  expect(await third.next()).toMatchObject({ watchId: -1, canceled: true, cancelReason: TOO_MANY })
  expect(await hitsOf(broker, 'loggerhead.kv.watchers.max')).toBe(2)
  for (const stream of [one, other, third]) stream.close()
})

test('a client that ignores its limit of calls is disconnected, and others go on', async () => {
  const { port } = await StoreBroker.start()
  const open = (client = port) => client.converse('/etcdserverpb.Watch/Watch')
  const first = await open(port.another())
  await Promise.all(Array.from({ length: 5_000 }, () => open()))
  await expect((await open()).responses.next()).rejects.toThrow('the connection was lost')
  await first.send(
    encodeMessage({ create: message(1, { key: bytes(1) }) }, { create: { key: Buffer.from('a') } }),
  )
  expect((await first.responses.next()).done).toBe(false)
})

test('a client that does not read large responses loses them, and others are served meanwhile', async () => {
  const clock = new ManualClock()
  const http = new NodeHttpServer({ clock })
  const settings = { 'loggerhead.kv.connections.memory.bytes': 8_388_608 }
  const store = await StoreBroker.start(settings, new MemoryDisk(), { ...nodeWorld(), http })
  const { broker } = store
  await store.put('a', 'x'.repeat(1_400_000))
  const request = frameMessage(encodeMessage(RangeRequest, { key: Buffer.from('a') }))
  const read = async (client: PortClient) => {
    const call = await client.open('POST /etcdserverpb.KV/Range', { 'content-type': 'application/grpc' })
    await call.write(request, true)
    return call
  }
  const silent = store.port.another(65_535)
  for (let i = 0; i < 7; i++) await read(silent)
  await (await read(store.port)).body().next()
  const { engine } = (await broker.context.store.open()).region.machine
  expect(engine.stats().openSnapshots).toBeGreaterThan(1)
  await until(() => clock.advance(2_000).then(() => engine.stats().openSnapshots === 0))
  expect(await hitsOf(broker, 'loggerhead.kv.connections.memory.bytes')).toBeGreaterThan(0)
})

test('a watch whose client does not read takes a limited amount of memory, and misses nothing', async () => {
  const store = await StoreBroker.start()
  const { broker } = store
  const watch = await store.watch()
  await watch.create('a')
  await watch.next()
  for (let i = 0; i < 10; i++) await store.put('a', `${i}`.padStart(1_000_000))
  expect(await gaugeOf(broker, 'loggerhead_kv_slow_watchers')).toBe(1)
  const values: number[] = []
  while (values.length < 10) values.push(...(await watch.next()).events.map(({ kv }) => Number(kv!.value)))
  expect(values).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9])
  watch.close()
})

test('a full store takes no more keys, but everything else goes on, and room can be made', async () => {
  const store = await StoreBroker.start({ 'loggerhead.kv.quota.bytes': 200_000 })
  const { broker } = store
  const fill = async () => {
    for (let i = 0; i < 1_000; i++) await store.put('a', `${i}`.padStart(5_000))
  }
  await expect(fill()).rejects.toThrow(FULL)
  await expect(store.grant(1n)).rejects.toThrow(FULL)
  expect(await hitsOf(broker, 'loggerhead.kv.quota.bytes')).toBeGreaterThan(0)
  await until(async () => (await store.alarms()).length > 0)
  expect(await store.alarms()).toEqual([{ memberId: 1n, alarm: NO_SPACE }])
  expect(await gaugeOf(broker, 'loggerhead_kv_out_of_space')).toBe(1)
  expect(await store.get('a')).toBeDefined()
  await store.delete('a')
  await store.compact(await gaugeOf(broker, 'loggerhead_kv_revision'))
  await expect(store.put('b')).rejects.toThrow(FULL)
  expect(await store.alarms({ action: 2, memberId: 1n, alarm: NO_SPACE })).toHaveLength(1)
  expect(await store.alarms()).toEqual([])
  for (let i = 0; i < 10; i++) await store.put('b', `${i}`.padStart(5_000))
  expect(await store.alarms()).toEqual([])
  await expect(fill()).rejects.toThrow(FULL)
})

test('a disk that is full to the last byte takes no writes, until it has room again', async () => {
  const disk = new MemoryDisk({ quotaBytes: 400 << 20 })
  const store = await StoreBroker.start({ 'loggerhead.disk.reserve.bytes': 0 }, disk)
  await store.put('a', 'x')
  const { totalBytes, availableBytes } = await disk.space('/data')
  disk.quotaBytes = totalBytes - availableBytes
  let written = 0
  const fill = async () => {
    for (; ; written++) await store.put(`${written}`, 'x'.repeat(1_000_000))
  }
  for (let i = 0; i < 20; i++) await expect(fill()).rejects.toThrow(FULL)
  expect(await store.get('a')).toBe('x')
  disk.quotaBytes = 400 << 20
  await until(() =>
    store.put('a', 'y').then(
      () => true,
      () => false,
    ),
  )
  for (let i = 0; i < written; i++) expect(await store.get(`${i}`)).toHaveLength(1_000_000)
})

test('a nearly full disk takes no more keys, until it has room again', async () => {
  const disk = new MemoryDisk({ quotaBytes: 400 << 20 })
  const store = await StoreBroker.start(
    { 'loggerhead.disk.reserve.ratio': 1, 'loggerhead.disk.reserve.bytes': 10 << 20 },
    disk,
  )
  const { broker } = store
  await store.put('a', 'x')
  disk.quotaBytes = 9 << 20
  await until(async () => (await store.alarms()).length > 0)
  await expect(store.put('a', 'y')).rejects.toThrow(FULL)
  expect(await hitsOf(broker, 'loggerhead.disk.reserve.bytes')).toBe(1)
  expect(await store.get('a')).toBe('x')
  await store.delete('a')
  disk.quotaBytes = 400 << 20
  await until(async () => (await store.alarms()).length === 0)
  await store.put('a', 'z')
})
