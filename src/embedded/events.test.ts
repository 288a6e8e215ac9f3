/**
 * Tests the event bus of embedded brokers and clusters, and its helpers.
 *
 * @module-tag system
 */
import { setTimeout } from 'node:timers/promises'
import { expect, expectTypeOf, test } from 'vitest'
import { openLiveSink } from '../../test/support/fakes/live-sink.ts'
import { createBroker, createCluster } from '../index.ts'
import type * as access from '../services/bus/contract.ts'
import type { DescribedMirror } from '../services/bus/mirror/definition.ts'
import type {
  DeliveryAttempt,
  PushStatus,
  SubscriptionInput,
  SubscriptionView,
} from '../services/bus/push/schemas.ts'
import { WebhookSigner } from '../services/bus/push/signature.ts'

const statusOf = async (url: string) => (await fetch(`${url}/events/v1/subscriptions`)).status

test('a broker serves the event bus at eventsUrl', async () => {
  await using broker = await createBroker({ events: true })
  expect(await statusOf(broker.eventsUrl)).toBe(200)
  expect(broker.env.LOGGERHEAD_EVENTS_URL).toBe(broker.eventsUrl)
})

test('without the option, the port is closed even in development mode', async () => {
  await using broker = await createBroker({ dev: true })
  expect(() => broker.eventsUrl).toThrow('start the broker with the option `events: true`')
  expect(broker.env).not.toHaveProperty('LOGGERHEAD_EVENTS_URL')
})

test('the types for the helpers and the console agree with the schemas of the bus', () => {
  expectTypeOf<access.SubscriptionStatus>().toEqualTypeOf<PushStatus>()
  expectTypeOf<keyof access.SubscriptionOptions>().toEqualTypeOf<keyof SubscriptionInput>()
  expectTypeOf<SubscriptionInput>().toExtend<access.SubscriptionOptions>()
  expectTypeOf<SubscriptionView>().toExtend<access.DescribedSubscription>()
  expectTypeOf<DeliveryAttempt>().toExtend<access.DescribedAttempt>()
  expectTypeOf<DescribedMirror>().toExtend<access.ListedMirror>()
})

test('a test subscribes without a port or a login, and need not wait for a retry', async () => {
  await using broker = await createBroker({ topics: ['orders'], users: { app: 'secret' } })
  const sink = await openLiveSink(500)
  const options = { topics: ['orders'], sink: sink.url, format: 'raw' as const, retry: ['1h'] }
  const { secret } = await broker.subscribe('billing', options)
  await broker.produce('orders', { value: 'tea' })
  await expect.poll(() => broker.subscription('billing'), { interval: 5 }).toMatchObject({ retries: 1 })
  sink.status = 200
  await broker.retryNow('billing')
  await expect.poll(() => broker.subscription('billing'), { interval: 5 }).toMatchObject({ delivered: 1 })
  const { headers, body } = sink.requests[1]!
  expect(body).toBe('tea')
  expect(headers['webhook-signature']).toBe(
    new WebhookSigner([secret], String(headers['webhook-id']), Number(headers['webhook-timestamp']))
      .update(Buffer.from(body))
      .digest(),
  )
  expect((await broker.subscribe('billing', options)).secret).toMatch(/^whsec_/)

  await broker.reset()
  expect(await broker.subscription('billing')).toBeUndefined()
  await broker.subscribe('billing', options)
  await broker.produce('orders', { value: 'milk' })
  await expect
    .poll(() => sink.requests.map(({ body }) => body), { interval: 5 })
    .toEqual(['tea', 'tea', 'milk'])
})

test('the helpers name what is wrong', async () => {
  await using broker = await createBroker({ topics: ['orders'] })
  const options = { topics: ['orders'], sink: 'http://localhost:9/hook', timeout: '1 minute' }
  await expect(broker.subscribe('billing', options)).rejects.toThrow(/^timeout: a duration/)
  await expect(broker.subscribe('billing', { ...options, from: 'start' })).rejects.toThrow(
    /^from: must be earliest, latest, or a time/,
  )
  await expect(broker.subscription('')).rejects.toThrow(TypeError)
  await expect(broker.retryNow('billing')).rejects.toThrow('no subscription billing')
})

test('a cluster in a thread keeps its ports and its subscriptions when brokers die', {
  tags: ['system'],
}, async () => {
  await using cluster = await createCluster({ events: true, thread: true, topics: ['orders'] })
  const sink = await openLiveSink()
  await cluster.subscribe('billing', { topics: ['orders'], sink: sink.url })
  const { broker } = (await cluster.subscription('billing'))!
  const url = cluster.node(broker).eventsUrl
  await cluster.kill(broker)
  expect(await statusOf(cluster.eventsUrl)).toBe(200)
  await cluster.produce('orders', { value: 'tea' })
  await expect.poll(() => sink.requests.length, { timeout: 10_000 }).toBeGreaterThan(0)
  await cluster.start(broker)
  expect(await statusOf(url)).toBe(200)
  await cluster.reset()
  expect(await cluster.subscription('billing')).toBeUndefined()
})

test('a subscription that a reset has just ended does not bring its group back', async () => {
  await using broker = await createBroker({ topics: ['orders'] })
  const options = { topics: ['orders'], sink: 'http://localhost:9/hook' }
  await broker.subscribe('old', options)
  await broker.reset()
  await broker.subscribe('new', options)
  await expect.poll(() => broker.group('push.new'), { interval: 5 }).toBeDefined()
  await setTimeout(150) // the first back-off of a client
  expect(await broker.group('push.old')).toBeUndefined()
})
