/** @module-tag system */
import { expect, test, vi } from 'vitest'
import { storedRecords } from '../../../../test/support/clients/stored-records.ts'
import { type BusClient, BusFixture } from '../../../../test/support/fixtures/bus-fixture.ts'
import { interceptCalls } from '../../../../test/support/harness/intercept-calls.ts'
import { growTopics } from '../../../client/topics.ts'
import { NotAppliedError } from '../../../protocol/call-error.ts'
import { peerMethod } from '../../../protocol/peer-method.ts'

const ORDERS = 'POST /events/v1/topics/orders'
const KEYS = [...'abcdefgh']

/** Sends single events without and with a record key, and a batch. Returns the responses. */
async function publishAll(client: BusClient, round: string) {
  const send = (request: string, key: string, body: unknown, headers = {}) =>
    client.fetch(request, body, { 'idempotency-key': `${round} ${key}`, ...headers })
  const batch = KEYS.map(partitionkey => ({
    specversion: '1.0',
    id: round,
    source: '/',
    type: 't',
    partitionkey,
  }))
  const responses = await Promise.all([
    ...KEYS.map(key => send(ORDERS, key, key)),
    ...KEYS.map(key => send(`${ORDERS}?key=${key}`, `keyed ${key}`, key)),
    send(ORDERS, 'batch', batch, { 'content-type': 'application/cloudevents-batch+json' }),
  ])
  for (const { status, text } of responses) expect(status, text).toBe(200)
  return responses.map(({ json }) => json)
}

async function grow({ cluster }: BusFixture, count: number): Promise<void> {
  await growTopics(cluster.client, new Map([['orders', count]]))
  await cluster.pause(1_000)
}

const countOf = async ({ cluster }: BusFixture) => {
  await cluster.client.refresh(['orders'])
  return (await storedRecords(cluster.client, 'orders')).length
}

test('a retry stores nothing after partitions were added, on any broker', () =>
  BusFixture.play(
    async fixture => {
      await fixture.console.createTopic('orders', 2)
      const first = await publishAll(fixture, 'first')
      await grow(fixture, 3)
      const second = await publishAll(fixture, 'second')
      expect(second.flat().map(({ partition }) => partition)).toContain(2)
      await grow(fixture, 7)
      for (const client of [fixture, fixture.on(2)]) {
        expect(await publishAll(client, 'first')).toEqual(first)
        expect(await publishAll(client, 'second')).toEqual(second)
      }
      expect(await countOf(fixture)).toBe(48)
    },
    { brokers: 3 },
  ))

test('a retry stores nothing after partitions were added and the broker has lost its memory', () =>
  BusFixture.play(async fixture => {
    await fixture.console.createTopic('orders', 1)
    const first = await publishAll(fixture, 'first')
    await grow(fixture, 4)
    fixture.cluster.hosts.get(1)!.cutPower()
    await fixture.cluster.start(1)
    expect(await publishAll(fixture.on(1), 'first')).toEqual(first)
    expect(await countOf(fixture)).toBe(24)
  }))

test('an attempt that was delayed until after partitions were added does not follow its retry', () =>
  BusFixture.play(
    async fixture => {
      const { cluster } = fixture
      await fixture.console.createTopic('orders', 1)
      const { promise: delay, resolve } = Promise.withResolvers<void>()
      const { leaders } = cluster.brokers.get(2)!.context.cluster
      const call = leaders.call.bind(leaders)
      vi.spyOn(leaders, 'call').mockImplementationOnce((...all) => delay.then(() => call(...all)))
      const send = (client: BusClient) => client.fetch(`${ORDERS}?key=2`, 'x', { 'idempotency-key': 'k' })
      const delayed = send(fixture.on(2))
      await cluster.pause(100)
      await grow(fixture, 3)
      expect((await send(fixture)).json).toEqual({ partition: 2, offset: 0 })
      resolve()
      expect([(await delayed).status, await countOf(fixture)]).toEqual([503, 1])
    },
    { brokers: 3 },
  ))

test('a leader of an earlier version, which knows no partition counts, holds up no request', () =>
  BusFixture.play(
    async fixture => {
      const { cluster } = fixture
      await fixture.console.createTopic('orders', 3)
      await cluster.pause(1_000)
      interceptCalls(
        cluster.brokers.get(1)!.context.cluster.peers,
        peerMethod('bus.findPartitionCounts'),
        () => Promise.reject(new NotAppliedError('NOT_CONTROLLER')),
      )
      const beganMs = cluster.client.clock.mono()
      await publishAll(fixture, 'first')
      expect(cluster.client.clock.mono() - beganMs).toBeLessThan(2_000)
    },
    { brokers: 3 },
  ))
