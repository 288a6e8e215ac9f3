/**
 * @module-tag system
 */

import { expect, test } from 'vitest'
import { hitsOf } from '../../../../test/support/checkers/limit-hits.ts'
import { storedRecords } from '../../../../test/support/clients/stored-records.ts'
import { type BusClient, BusFixture } from '../../../../test/support/fixtures/bus-fixture.ts'
import { basicLogin } from '../../../../test/support/fixtures/console-users.ts'
import { alterConfigs } from '../../../client/admin/configs.ts'
import { electLeaders } from '../../../client/admin/elections.ts'
import { setPassword } from '../../../client/admin/users.ts'
import { partitionOfKey } from '../../../client/murmur2.ts'
import { Producer } from '../../../client/producer.ts'
import { createTopics, deleteTopics, growTopics } from '../../../client/topics.ts'
import { ElectionType } from '../../../protocol/messages/elect-leaders.ts'

const ORDERS = 'POST /events/v1/topics/orders'
const BATCH = { 'content-type': 'application/cloudevents-batch+json' }
const eventWith = (more: object) => ({
  specversion: '1.0',
  id: '1',
  source: '/s',
  type: 't',
  data: 1,
  ...more,
})
/** Events for the partitions 0, 2 and 0 of three. */
const SPREAD = ['1', '2', '5'].map((partitionkey, data) => eventWith({ partitionkey, data }))

const stored = (fixture: BusFixture) => storedRecords(fixture.cluster.client, 'orders')
const values = async (fixture: BusFixture) => (await stored(fixture)).map(({ value }) => value)
const once = (client: BusClient, key: string, body: string) =>
  client.fetch(ORDERS, body, { 'idempotency-key': key })

async function createOrders({ cluster }: BusFixture, partitions: number, configs = {}): Promise<void> {
  const topic = {
    name: 'orders',
    partitions,
    replicationFactor: 1,
    configs: new Map(Object.entries<string>(configs)),
  }
  expect((await createTopics(cluster.client, [topic]))[0]!.error).toBeUndefined()
}

test('a plain body and an event in binary mode become records of a new topic', () =>
  BusFixture.play(async fixture => {
    const plain = await fixture.fetch(`${ORDERS}?key=k`, '0.10', { 'content-type': 'text/plain' })
    expect([plain.status, plain.json]).toEqual([200, { partition: 0, offset: 0 }])
    const ce = { 'ce-specversion': '1.0', 'ce-id': '1', 'ce-source': '/s', 'ce-type': 't' }
    await fixture.fetch(ORDERS, 'x', { ...ce, 'ce-partitionkey': '%C3%A4' })
    await fixture.fetch(ORDERS, '', ce)
    expect(await stored(fixture)).toMatchObject([
      { key: 'k', value: '0.10', headers: { 'content-type': 'text/plain' } },
      { key: 'ä', value: 'x', headers: { ce_specversion: '1.0', ce_id: '1', ce_partitionkey: 'ä' } },
      { key: null, value: '{"specversion":"1.0","id":"1","source":"/s","type":"t"}' },
    ])
    expect((await fixture.fetch(ORDERS, 'x', { 'ce-id': '1' })).json.message).toMatch(
      /^specversion is missing: .*source/,
    )
    expect((await fixture.fetch(ORDERS, 'x', { 'content-encoding': 'gzip' })).status).toBe(415)
  }))

test('a batch gets the place of each event, and a bad batch writes nothing', () =>
  BusFixture.play(async fixture => {
    await createOrders(fixture, 3, { 'max.message.bytes': '1000', 'cleanup.policy': 'compact' })
    const refusalOf = async (last: object) =>
      (await fixture.fetch(ORDERS, [...SPREAD, eventWith(last)], BATCH)).json
    expect(await refusalOf({ id: '' })).toEqual({
      error: 'INVALID_EVENT',
      message: 'event 3: id must not be empty',
    })
    expect(await refusalOf({ partitionkey: '2', data: 'x'.repeat(1000) })).toMatchObject({
      error: 'MESSAGE_TOO_LARGE',
    })
    expect(await refusalOf({})).toEqual({
      error: 'INVALID_RECORD',
      message: expect.stringMatching(/^event 3: .*key/),
    })
    expect(await values(fixture)).toEqual([])
    expect((await fixture.fetch(ORDERS, SPREAD, BATCH)).json).toEqual([
      { partition: 0, offset: 0 },
      { partition: 2, offset: 0 },
      { partition: 0, offset: 1 },
    ])
  }))

test('a batch writes nothing if one of its events fails the schema check', () =>
  BusFixture.play(async fixture => {
    await createOrders(fixture, 3, { 'confluent.key.schema.validation': 'true' })
    // The Idempotency-Key sends the valid event, which has no key, to partition 0.
    const { json } = await fixture.fetch(ORDERS, [eventWith({}), SPREAD[1]], {
      ...BATCH,
      'idempotency-key': '1',
    })
    expect(json.message).toMatch(/^event 1: its key has no schema id/)
    expect(await values(fixture)).toEqual([])
  }))

test('requests share a producer, and a refused record fails only its own', () =>
  BusFixture.play(async fixture => {
    await createOrders(fixture, 1, { 'max.message.bytes': '300', 'cleanup.policy': 'compact' })
    const sent = Array.from({ length: 20 }, (_, n) => ({
      key: n !== 5,
      value: n === 12 ? 'x'.repeat(300) : `${n}`,
    }))
    const responses = await Promise.all(
      sent.map(({ key, value }) => fixture.fetch(`${ORDERS}${key ? '?key=k' : ''}`, value)),
    )
    expect(responses.map(({ status }) => status)).toEqual(sent.map((_, n) => ({ 5: 400, 12: 413 })[n] ?? 200))
    const records = await stored(fixture)
    expect(records).toHaveLength(18)
    for (const [n, { status, json }] of responses.entries())
      if (status === 200) expect(records[json.offset]!.value).toBe(`${n}`)
    expect(new Set(records.map(({ producerId }) => producerId)).size).toBe(1)
  }))

test('new partitions, a deleted topic and its successor count at once', () =>
  BusFixture.play(
    async fixture => {
      const { client } = fixture.cluster
      await createOrders(fixture, 1)
      expect((await fixture.fetch(`${ORDERS}?partition=2`, 'a')).status).toBe(404)
      await once(fixture, 'k', 'b')
      await growTopics(client, new Map([['orders', 3]]))
      expect((await fixture.fetch(`${ORDERS}?key=2`, 'c')).json.partition).toBe(
        partitionOfKey(Buffer.from('2'), 3),
      )
      await deleteTopics(client, ['orders'])
      expect((await fixture.fetch(ORDERS, 'd')).status).toBe(404)
      await createOrders(fixture, 1)
      await once(fixture, 'k', 'b')
      await fixture.fetch(ORDERS, 'e')
      expect(await values(fixture)).toEqual(['b', 'e'])
    },
    { settings: { 'auto.create.topics.enable': 'false' } },
  ))

test('a user needs WRITE, and CREATE for a new topic, and has keys of its own', () =>
  BusFixture.play(
    async fixture => {
      const { client } = fixture.cluster
      expect((await fixture.as('ada').fetch(ORDERS, 'a')).status).toBe(403)
      await createOrders(fixture, 1)
      expect((await once(fixture.as('bob'), 'k', 'b')).json.message).toContain('WRITE on the topic orders')
      await fixture.console.grant({ bob: ['WRITE TOPIC orders'] })
      for (const user of ['ada', 'bob', 'ada']) await once(fixture.as(user), 'k', 'same')
      await setPassword(client, 'ada', 'another', client.random)
      await fixture.fetch(ORDERS, 'c', { authorization: basicLogin('ada', 'another') })
      expect(await values(fixture)).toEqual(['same', 'same', 'c'])
    },
    { users: { ada: ['WRITE TOPIC orders'], bob: [] } },
  ))

test('retries with a key get the first response for two minutes, and other events under it are refused', () =>
  BusFixture.play(async fixture => {
    await createOrders(fixture, 3)
    const send = async (batch: object[]) =>
      (await fixture.fetch(ORDERS, batch, { ...BATCH, 'idempotency-key': 'k' })).json
    const [first, ...concurrent] = await Promise.all([send(SPREAD), send(SPREAD), send(SPREAD)])
    await fixture.cluster.pause(120_000)
    expect([...concurrent, await send(SPREAD)]).toEqual([first, first, first])
    expect((await send(SPREAD.slice(0, 1))).error).toBe('IDEMPOTENCY_KEY_REUSED')
    expect(await values(fixture)).toEqual(['0', '2', '1'])
    await fixture.cluster.pause(61_000)
    expect(await send(SPREAD)).not.toEqual(first)
  }))

test('a restarted broker finds the keys in its log, and a forged header does not count as the event', () =>
  BusFixture.play(async fixture => {
    const { cluster } = fixture
    await createOrders(fixture, 1, { 'compression.type': 'gzip' })
    const send = async () => (await fixture.fetch(ORDERS, SPREAD, { ...BATCH, 'idempotency-key': 'k' })).json
    const first = await send()
    await fixture.fetch('POST /events/v1/topics/spied', 'real', { 'idempotency-key': 'next' })
    const { headers } = (await storedRecords(cluster.client, 'spied'))[0]!
    await cluster.client.requireTopic('orders')
    const forged = Object.entries(headers).map(([key, value]) => ({ key, value }))
    const record = {
      key: null,
      value: Buffer.from('forged'),
      headers: forged,
      timestamp: cluster.client.clock.wall(),
    }
    await new Producer(cluster.client, { acks: 1 }).submit('orders', 0, [record])
    await cluster.brokers.get(1)!.close()
    await cluster.start(1)
    expect(await send()).toEqual(first)
    expect((await once(fixture, 'next', 'real')).status).toBe(422)
  }))

test.each(['killed', 'cut off'])('retries write each event once when the leader is %s', fault =>
  BusFixture.play(
    async fixture => {
      const { cluster } = fixture
      const { network } = cluster.simulation
      await fixture.console.createTopic('orders')
      const leader = cluster.leadersOf('orders', 1)[0]!
      const others = cluster.nodes.filter(nodeId => nodeId !== leader)
      await once(fixture.on(others[0]!), 'first', 'first')
      const keys = Array.from({ length: 12 }, (_, n) => `${n}`)
      const attempts = []
      for (const [n, key] of keys.entries()) {
        attempts.push(once(fixture.on(fault === 'killed' ? others[0]! : leader), key, key))
        await cluster.pause(1)
        if (n !== 8) continue
        if (fault === 'killed') cluster.hosts.get(leader)!.cutPower()
        else for (const other of others) network.cut(`broker-${leader}`, `broker-${other}`)
      }
      const retries = await Promise.all(keys.map(key => once(fixture.on(others[1]!), key, key)))
      network.heal()
      for (const [n, { status, json }] of (await Promise.all(attempts)).entries())
        if (status === 200) expect(json).toEqual(retries[n]!.json)
      await cluster.pause(3_000)
      const found = await values(fixture)
      expect(found).toHaveLength(keys.length + 1)
      expect(retries.map(({ json }) => found[json.offset])).toEqual(keys)
    },
    { brokers: 3 },
  ),
)

test('a key counts after a timeout, and after another broker has led in between', () =>
  BusFixture.play(
    async fixture => {
      const { cluster } = fixture
      const { client, simulation } = cluster
      const cutOff = (nodeId: number) => {
        for (const other of cluster.nodes)
          if (other !== nodeId) simulation.network.cut(`broker-${nodeId}`, `broker-${other}`)
      }
      const requireReplicas = (value: string) =>
        alterConfigs(client, { type: 'topic', name: 'orders' }, [
          { operation: 'set', name: 'min.insync.replicas', value },
        ])
      await fixture.console.createTopic('orders')
      await requireReplicas('3')
      await once(fixture, 'a', 'a')
      // The record is stored, but its append fails for lack of the third replica.
      cutOff(3)
      await once(fixture, 'b', 'b')
      simulation.network.heal()
      await cluster.pause(3_000)
      await requireReplicas('2')
      expect((await once(fixture, 'b', 'b')).json.offset).toBe(1)
      cutOff(1)
      const { json } = await once(fixture.on(2), 'c', 'c')
      simulation.network.heal()
      await cluster.pause(3_000)
      await electLeaders(client, ElectionType.PREFERRED, null)
      await cluster.until(() => cluster.leadersOf('orders', 1)[0] === 1)
      expect((await once(fixture, 'c', 'c')).json).toEqual(json)
      expect(await values(fixture)).toEqual(['a', 'b', 'c'])
    },
    { brokers: 3 },
  ))

test('a delayed append is not stored after another leader has stored its retry', () =>
  BusFixture.play(
    async fixture => {
      const { cluster } = fixture
      const { network } = cluster.simulation
      await fixture.console.createTopic('orders')
      await once(fixture, 'a', 'a')
      const gate = Promise.withResolvers<void>()
      cluster.brokers.get(1)!.context.interceptor = {
        serve: call =>
          call.api.name === 'Produce'
            ? gate.promise.then(() => call.handle(call.request))
            : call.handle(call.request),
      }
      const delayed = once(fixture, 'b', 'b')
      await cluster.pause(10)
      for (const other of [2, 3]) network.cut('broker-1', `broker-${other}`)
      const { json } = await once(fixture.on(2), 'b', 'b')
      network.heal()
      await cluster.pause(2_000)
      await electLeaders(cluster.client, ElectionType.PREFERRED, null)
      await cluster.until(() => cluster.leadersOf('orders', 1)[0] === 1)
      await cluster.pause(100)
      gate.resolve()
      expect((await delayed).json).toEqual(json)
      expect(await values(fixture)).toEqual(['a', 'b'])
    },
    { brokers: 3 },
  ))

test('a large body, a full buffer and a full table are refused with their settings', () =>
  BusFixture.play(
    async fixture => {
      const broker = fixture.cluster.brokers.get(1)!
      expect((await fixture.fetch(ORDERS, 'x'.repeat(201))).json.message).toContain(
        'request.max.bytes is 200',
      )
      expect(await hitsOf(broker, 'loggerhead.events.request.max.bytes')).toBe(1)
      await once(fixture, 'a', 'a')
      expect((await once(fixture, 'b', 'b')).json.message).toContain('idempotency.keys.max is 1')
      expect((await once(fixture, 'a', 'a')).status).toBe(200)
      expect(await hitsOf(broker, 'loggerhead.events.idempotency.keys.max')).toBe(1)
      const both = await Promise.all([1, 2].map(() => fixture.fetch(ORDERS, 'x'.repeat(200))))
      expect(both.map(({ status }) => status).sort()).toEqual([200, 503])
      expect(await hitsOf(broker, 'loggerhead.events.requests.memory.bytes')).toBe(1)
      expect((await fixture.fetch(ORDERS, 'x')).status).toBe(200)
    },
    {
      settings: {
        'loggerhead.events.request.max.bytes': 200,
        'loggerhead.events.requests.memory.bytes': 400,
        'loggerhead.events.idempotency.keys.max': 1,
      },
    },
  ))
