import { expect, test } from 'vitest'
import { type LogFields, silentLogger } from '../base/logger.ts'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import { nodeWorld } from '../base/node/node-world.ts'
import { createBroker, createCluster } from '../index.ts'
import { startEmbeddedBroker } from './embedded-broker.ts'

async function register(url: string, subject: string, schema: unknown, more = {}): Promise<number> {
  const body = JSON.stringify({
    schema: typeof schema === 'string' ? schema : JSON.stringify(schema),
    ...more,
  })
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(`${url}/subjects/${subject}/versions`, { method: 'POST', headers, body })
  if (!response.ok) throw new Error(await response.text())
  return ((await response.json()) as { id: number }).id
}

const subjectsOf = async (url: string) => (await fetch(`${url}/subjects?deleted=true`)).json()

test('the registry listens only with its option, and the error names that', async () => {
  await using broker = await createBroker()
  expect(() => broker.schemaRegistryUrl).toThrow('with the option `schemaRegistry: true`')
  expect(broker.env).not.toHaveProperty('SCHEMA_REGISTRY_URL')
  await expect(createBroker({ schemaRegistry: 'yes' as never })).rejects.toThrow('true, false or a port')
  await expect(createCluster({ schemaRegistry: 65_535 })).rejects.toThrow('schemaRegistry is 65535')
})

test.each([false, true])(
  'a broker has the URL of its registry (thread: %s)',
  { tags: 'system' },
  async thread => {
    await using broker = await createBroker({ schemaRegistry: true, thread })
    expect(await register(broker.schemaRegistryUrl, 'a', '"int"')).toBe(1)
    expect(broker.env.SCHEMA_REGISTRY_URL).toBe(broker.schemaRegistryUrl)
  },
)

const ORDER = {
  type: 'record',
  name: 'Order',
  fields: [
    { name: 'item', type: 'Item' },
    { name: 'cents', type: 'long' },
  ],
}
const tagged = (id: number, ...payload: number[]) => Buffer.of(0, 0, 0, 0, id, ...payload)

test.each([false, true])(
  'records are decoded with their schemas (thread: %s)',
  { tags: 'system' },
  async thread => {
    await using broker = await createBroker({ schemaRegistry: true, thread })
    const url = broker.schemaRegistryUrl
    await register(url, 'item', { type: 'fixed', name: 'Item', size: 1 })
    const order = await register(url, 'orders-value', ORDER, {
      references: [{ name: 'Item', subject: 'item', version: 1 }],
    })
    const key = await register(url, 'orders-key', '"int"')
    const proto = 'syntax = "proto3"; message A { int32 a = 1; } message B { string b = 1; }'
    const message = await register(url, 'notes', proto, { schemaType: 'PROTOBUF' })
    const { guid } = (await (await fetch(`${url}/schemas/ids/${message}`)).json()) as { guid: string }
    const header = Buffer.from(`01${guid.replaceAll('-', '')}0202`, 'hex')
    await broker.produce('orders', [
      { key: tagged(key, 14), value: tagged(order, 9, ...Array(8).fill(0x80), 0x20) },
      { key: 'with indexes', value: tagged(message, 2, 2, 10, 1, 120) },
      { key: 'as kafkajs writes it', value: tagged(message, 8, 5) },
      { key: '\0\0\0\0c', value: Buffer.of(10, 1, 121), headers: { __value_schema_id: header } },
      { value: null },
    ])
    const records = await broker.waitForRecords('orders', 5, { as: 'schema' })
    expect(records.map(({ key, value }) => [key, value])).toEqual([
      [7, { item: Buffer.of(9), cents: 2n ** 60n }],
      ['with indexes', { b: 'x' }],
      ['as kafkajs writes it', { a: 5 }],
      ['\0\0\0\0c', { b: 'y' }],
      [null, null],
    ])
    await expect(broker.waitForRecord('orders', () => false, { as: 'schema', timeoutMs: 0 })).rejects.toThrow(
      '"cents":"1152921504606846976n"',
    )
  },
)

test('a value that cannot be decoded is named, with the reason', { tags: 'system' }, async () => {
  await using broker = await createBroker({ schemaRegistry: true })
  await register(broker.schemaRegistryUrl, 'a', '"int"')
  const reasons = {
    plain: 'has no schema id',
    [`${tagged(9, 1)}`]:
      'has the schema 9, which is not registered: a client may have cached it before a reset',
    [`${tagged(1, 2, 2)}`]: 'does not match its schema 1: ',
  }
  for (const [value, reason] of Object.entries(reasons)) {
    const { offset } = await broker.produce('orders', { value })
    await expect(broker.records('orders', { as: 'schema', from: offset })).rejects.toThrow(
      `the value in partition 0 at offset ${offset} ${reason}`,
    )
  }
  await expect(broker.records('orders', { as: 'json', from: 1 })).rejects.toThrow("read it with as: 'schema'")
})

test('a reset empties the registry, ids go on, and only a deletion of the topic is a warning', {
  tags: 'system',
}, async () => {
  const warnings: unknown[] = []
  const logger = Object.assign(Object.create(silentLogger), {
    warn: ({ event }: LogFields) => warnings.push(event),
  })
  await using broker = await startEmbeddedBroker(
    { schemaRegistry: true },
    { ...nodeWorld(), disk: new MemoryDisk(), logger },
  )
  const url = broker.schemaRegistryUrl
  for (const id of [1, 2, 3]) {
    expect([await register(url, 'a', '"int"'), await register(url, ':.lab:a', '"long"')]).toEqual([id, id])
    await broker.reset()
    expect((await fetch(`${url}/schemas/ids/${id}`)).status).toBe(404)
    expect([await subjectsOf(url), broker.topics()]).toEqual([[], []])
  }
  expect(warnings).not.toContain('schemas-deleted')
  await register(url, 'a', '"int"')
  await broker.deleteTopic('_schemas')
  await subjectsOf(url)
  expect(warnings).toContain('schemas-deleted')
})

test('ids go on after the reset of a cluster, even on brokers that have never seen the old ones', {
  tags: 'system',
}, async () => {
  await using cluster = await createCluster({ schemaRegistry: true })
  const restartAll = async () => {
    await Promise.all([1, 2, 3].map(id => cluster.kill(id)))
    await cluster.start()
  }
  expect(await register(cluster.schemaRegistryUrl, 'a', '"int"')).toBe(1)
  await restartAll()
  await cluster.reset()
  await restartAll()
  expect(await register(cluster.node(3).schemaRegistryUrl, 'b', '"string"')).toBe(2)
  await cluster.produce('words', { value: tagged(2, 2, 120) })
  await cluster.kill(cluster.leaderOf('_schemas', 0)!)
  expect(await cluster.records('words', { as: 'schema' })).toMatchObject([{ value: 'x' }])
})
