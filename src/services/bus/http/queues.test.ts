/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { hitsOf } from '../../../../test/support/checkers/limit-hits.ts'
import { type BusClient, BusFixture } from '../../../../test/support/fixtures/bus-fixture.ts'
import { deleteTopics } from '../../../client/topics.ts'

const QUEUE = 'POST /events/v1/queues/mailer'
const DEMAND = { topics: ['mails'], waitMs: 0 }
const settings = { 'group.share.record.lock.duration.ms': 2_000 }

interface Delivered {
  readonly receipt: string
  readonly deliveryCount: number
  readonly event: { readonly data: string }
}

async function receive(client: BusClient, demand: object = {}): Promise<Delivered[]> {
  const { status, json } = await client.fetch(`${QUEUE}/receive`, { ...DEMAND, ...demand })
  expect(status, json.message).toBe(200)
  return json.deliveries
}

const settle = (client: BusClient, action: string, ...some: readonly Pick<Delivered, 'receipt'>[]) =>
  client.fetch(`${QUEUE}/${action}`, { receipts: some.map(({ receipt }) => receipt) })
const shown = (some: Delivered[]) => some.map(({ event, deliveryCount }) => `${event.data}#${deliveryCount}`)

test('a released event comes again after a backoff, and a rejected one becomes a dead letter', () =>
  BusFixture.play(async fixture => {
    await fixture.console.createTopic('mails')
    await fixture.console.produce('mails', ['a', 'b', 'c', '9223372036854775807'])
    const [a, b, c] = await receive(fixture, { max: 3 })
    expect(a).toMatchObject({ topic: 'mails', partition: 0, offset: 0, event: { type: 'loggerhead.record' } })
    expect((await fixture.fetch(`${QUEUE}/receive`, DEMAND)).text).toContain('"data":9223372036854775807')
    expect((await settle(fixture, 'release', b!)).status).toBe(204)
    expect((await settle(fixture, 'reject', c!)).status).toBe(204)
    expect(await receive(fixture, { max: 10 })).toEqual([])
    expect(shown(await receive(fixture, { max: 10, waitMs: 1_000 }))).toEqual(['b#2'])
    const letters = await fixture.fetch('POST /events/v1/queues/reader/receive', { topics: ['dlq.mailer'] })
    expect(shown(letters.json.deliveries)).toEqual(['c#1'])
    const forged = { receipt: a!.receipt.replace(/[^.]+$/, 'A'.repeat(22)) }
    const { status, json } = await settle(fixture, 'ack', a!, b!, forged, { receipt: '__proto__' })
    expect([status, json.receipts]).toEqual([409, [b!.receipt, forged.receipt, '__proto__']])
  }))

test('the events of a dead worker come again after their lock, which only extend renews', () =>
  BusFixture.play(
    async fixture => {
      await fixture.console.createTopic('mails')
      await fixture.console.produce('mails', ['slow', 'dead'])
      const [slow, dead] = await receive(fixture, { max: 2 })
      await fixture.cluster.pause(1_500)
      expect((await settle(fixture, 'extend', slow!)).status).toBe(204)
      expect(shown(await receive(fixture, { max: 2, waitMs: 1_800 }))).toEqual(['dead#2'])
      expect((await settle(fixture, 'ack', dead!)).json.error).toBe('STALE_RECEIPT')
      expect((await settle(fixture, 'ack', slow!)).status).toBe(204)
    },
    { settings },
  ))

test('any broker takes a receipt, and no event is locked for a receiver that has left', () =>
  BusFixture.play(
    async fixture => {
      await fixture.console.createTopic('mails', 3)
      expect(await receive(fixture, { max: 5 })).toEqual([])
      const gone = await fixture.open(`${QUEUE}/receive`, { ...DEMAND, waitMs: 20_000, max: 5 })
      await fixture.cluster.pause(300)
      gone.cancel()
      await fixture.cluster.pause(150)
      const waiting = receive(fixture, { max: 5, waitMs: 20_000 })
      await fixture.console.produce('mails', ['first'], 1)
      const first = await waiting
      for (const partition of [0, 1, 2]) await fixture.console.produce('mails', [`p${partition}`], partition)
      const others: Delivered[] = []
      while (others.length < 3) others.push(...(await receive(fixture.on(2), { max: 5, waitMs: 5_000 })))
      expect(shown([...first, ...others]).sort()).toEqual(['first#1', 'p0#1', 'p1#1', 'p2#1'])
      expect((await settle(fixture.on(3), 'ack', ...first, others[0]!)).status).toBe(204)

      fixture.cluster.hosts.get(2)!.cutPower()
      expect((await settle(fixture.on(3), 'ack', others[1]!)).json.error).toBe('UNCONFIRMED')
      const again: Delivered[] = []
      while (again.length < 2) again.push(...(await receive(fixture, { max: 5, waitMs: 20_000 })))
      const dataOf = (some: Delivered[]) => some.map(({ event }) => event.data).sort()
      expect(dataOf(again)).toEqual(dataOf(others.slice(1)))
    },
    { brokers: 3, settings },
  ))

test('an event that arrives just after its receiver has gone goes to the next one, as a first delivery', () =>
  BusFixture.play(async fixture => {
    await fixture.console.createTopic('mails')
    await fixture.console.produce('mails', ['warm'])
    await settle(fixture, 'ack', ...(await receive(fixture)))
    const gone = await fixture.open(`${QUEUE}/receive`, { ...DEMAND, waitMs: 20_000 })
    await fixture.cluster.pause(10)
    gone.cancel()
    await fixture.console.produce('mails', ['late'])
    await fixture.cluster.pause(300)
    expect(shown(await receive(fixture))).toEqual(['late#1'])
  }))

test('a user needs the permissions of a share consumer, and cannot use the receipt of another', () =>
  BusFixture.play(
    async fixture => {
      await fixture.console.createTopic('mails')
      await fixture.console.produce('mails', ['a'])
      const refusal = await fixture.as('bob').fetch(`${QUEUE}/receive`, DEMAND)
      expect([refusal.status, refusal.json.message]).toEqual([403, expect.stringContaining('ALTER_CONFIGS')])
      const [a] = await receive(fixture)
      expect(await receive(fixture.as('bob'))).toEqual([])
      expect((await settle(fixture.as('eve'), 'ack', a!)).status).toBe(409)
      const { status, json } = await fixture.as('eve').fetch(`${QUEUE}/receive`, { topics: ['mails'] })
      expect([status, json.message]).toEqual([
        403,
        'the user eve needs the permission READ on the topic mails',
      ])
      expect((await settle(fixture, 'ack', a!)).status).toBe(204)
    },
    { users: { eve: ['READ GROUP mailer'], bob: ['READ GROUP mailer', 'READ TOPIC mails'] } },
  ))

test('members are limited, leave their group when they are idle, and report a deleted topic', () =>
  BusFixture.play(
    async fixture => {
      await fixture.console.createTopic('mails')
      await fixture.console.produce('mails', ['a'])
      const [a] = await receive(fixture)
      const { status, json } = await fixture.fetch('POST /events/v1/queues/other/receive', DEMAND)
      expect([status, json.message]).toEqual([429, expect.stringContaining('queue.members.max')])
      const broker = fixture.cluster.brokers.get(1)!
      expect(await hitsOf(broker, 'loggerhead.events.queue.members.max')).toBe(1)
      await settle(fixture, 'ack', a!)
      await fixture.cluster.pause(36_000)
      expect(broker.context.shareGroups.sessions.size).toBe(0)
      await receive(fixture)
      await deleteTopics(fixture.cluster.client, ['mails'])
      expect((await fixture.fetch(`${QUEUE}/receive`, { topics: ['mails'] })).status).toBe(404)
    },
    { settings: { 'loggerhead.events.queue.members.max': 1 } },
  ))

test('idle members still leave their group after a reset', () =>
  BusFixture.play(async fixture => {
    const { sessions } = fixture.cluster.brokers.get(1)!.context.shareGroups
    await fixture.console.createTopic('mails')
    await receive(fixture)
    await fixture.cluster.served.get(1)!.resetServices()
    await fixture.console.produce('mails', ['a'])
    await settle(fixture, 'ack', ...(await receive(fixture, { waitMs: 5_000 })))
    expect(sessions.size).toBe(1)
    await fixture.cluster.pause(36_000)
    expect(sessions.size).toBe(0)
  }))
