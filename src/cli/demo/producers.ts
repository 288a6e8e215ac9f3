/** The programs of the demo's shop that write records. Together they send about 50 each second. */
import { pick } from '../../base/random.ts'
import { type OutgoingRecord, Producer } from '../../client/producer.ts'
import { TransactionalProducer } from '../../client/records/transactional-producer.ts'
import type { DemoActor, DemoActors } from './actors.ts'
import type { Encoders } from './schemas.ts'
import { CUSTOMERS, demand, newOrder, PRODUCTS, toJson } from './shop.ts'

/** A record with its topic. An object is sent as JSON. */
interface Message {
  readonly topic: string
  readonly key: string
  readonly value: object | null
  readonly headers?: Readonly<Record<string, string>>
}

/** Returns what a program sends in one step. */
type Step = (actor: DemoActor, timestamp: number, encoders: Encoders) => Message[]

const STEP_MS = 1_000
/** The shop begins with a past, so that no page is empty at first. */
const PAST_STEPS = 90

export function startProducers(actors: DemoActors, encoders: Encoders): void {
  const start = (name: string, topics: string[], step: Step, pastSteps = PAST_STEPS) =>
    actors.start(name, async actor => {
      const { client } = actor
      for (const topic of topics) await client.requireTopic(topic)
      const producer = new Producer(client, { compression: topics.includes('clicks') ? 'gzip' : 'none' })
      for (;;) {
        const timestamp = client.clock.wall() - pastSteps * STEP_MS
        for (const message of step(actor, timestamp, encoders))
          await producer.send(message.topic, recordOf(message, timestamp))
        if (pastSteps > 0) pastSteps--
        else await producer.flush().then(() => actor.sleep(STEP_MS))
      }
    })
  start('storefront', ['clicks'], browse, 0)
  start('checkout', ['orders', 'emails'], checkOut)
  start('warehouse', ['shipments', 'inventory'], ship)
  start('accounts', ['customers'], updateCustomer)
  actors.start('payment-gateway', actor => takePayments(actor, encoders))
  actors.start('legacy-export', writeToArchive)
}

function recordOf({ key, value, headers = {} }: Omit<Message, 'topic'>, timestamp: number): OutgoingRecord {
  return {
    key: Buffer.from(key),
    value: value === null || Buffer.isBuffer(value) ? value : Buffer.from(toJson(value)),
    headers: Object.entries(headers).map(([key, value]) => ({ key, value })),
    timestamp,
  }
}

const browse: Step = ({ random }, timestamp) =>
  Array.from({ length: demand(random, timestamp, 35) }, () => ({
    topic: 'clicks',
    key: pick(random, CUSTOMERS).id,
    value: {
      path: pick(random, ['/', '/cart', '/search', ...PRODUCTS.map(({ sku }) => `/products/${sku}`)]),
      device: pick(random, ['phone', 'phone', 'laptop', 'tablet']),
      loadMs: 40 + random.below(400),
    },
  }))

const checkOut: Step = ({ random }, timestamp) =>
  Array.from({ length: demand(random, timestamp, 3) }).flatMap(() => {
    const { id, customer, items, cents } = newOrder(random, timestamp)
    const { region, currency, email } = customer
    const traceparent = `00-${random.bytes(16).toString('hex')}-${random.bytes(8).toString('hex')}-01`
    const order = { id, customer: customer.id, total: cents / 100, currency, items }
    const event = {
      ce_specversion: '1.0',
      ce_type: 'shop.order.confirmed',
      ce_source: '/checkout',
      ce_id: String(id),
      ce_time: new Date(timestamp).toISOString(),
      'content-type': 'application/json',
    }
    // The mailer cannot deliver to an address with a typo, so the broker makes a dead letter of it.
    const to = random.below(40) === 0 ? email.replace('@', '.') : email
    return [
      { topic: 'orders', key: customer.id, value: order, headers: { region, traceparent } },
      {
        topic: 'emails',
        key: customer.id,
        value: { to, subject: 'Your tea is on its way', order: id },
        headers: event,
      },
    ]
  })

const ship: Step = ({ random }, timestamp, encoders) =>
  Array.from({ length: demand(random, timestamp, 2) }).flatMap(() => {
    const { id, customer, items } = newOrder(random, timestamp)
    const { sku } = items[0]!
    const shipment = {
      orderId: String(id),
      carrier: pick(random, ['post', 'courier', 'freight']),
      to: { city: customer.city, country: customer.country },
      grams: 100 + random.below(1_900),
      express: random.below(5) === 0,
    }
    const isSoldOut = random.below(20) === 0
    return [
      { topic: 'shipments', key: String(id), value: encoders.shipment(shipment) },
      { topic: 'inventory', key: sku, value: isSoldOut ? null : { sku, inStock: 1 + random.below(250) } },
    ]
  })

const updateCustomer: Step = ({ random }, _, encoders) => {
  const { id, name, email, city } = pick(random, CUSTOMERS)
  const tier = pick(random, ['new', 'regular', 'gold'])
  return [{ topic: 'customers', key: id, value: encoders.customer({ name, email, city, tier }) }]
}

/** Writes payments in transactions, and aborts those with a suspicious one. */
async function takePayments({ client, random, sleep }: DemoActor, encoders: Encoders): Promise<void> {
  await client.requireTopic('payments')
  const options = { transactionalId: 'payment-gateway', timeoutMs: 20_000 }
  const producer = await TransactionalProducer.open(client, options)
  for (;;) {
    const riskScores = Array.from({ length: 2 + random.below(4) }, () => random.below(97))
    for (const riskScore of riskScores) {
      const { id, cents, customer } = newOrder(random, client.clock.wall())
      const method = pick(random, ['CARD', 'CARD', 'TRANSFER', 'WALLET'])
      const value = encoders.payment({ orderId: id, cents, currency: customer.currency, method, riskScore })
      await producer.send('payments', recordOf({ key: customer.id, value }, client.clock.wall()))
    }
    await producer.flush()
    await sleep(STEP_MS)
    await (riskScores.every(score => score <= 90) ? producer.commit() : producer.abort())
    await sleep(STEP_MS / 2)
  }
}

/** Tries what a rule forbids, so that the console has a refusal to explain. */
async function writeToArchive({ client, sleep }: DemoActor): Promise<void> {
  const producer = new Producer(client, { acks: 1 })
  await client.requireTopic('payments-archive')
  const record = recordOf({ key: 'totals', value: { closed: true } }, client.clock.wall())
  await producer
    .send('payments-archive', record)
    .then(() => producer.flush())
    .finally(() => sleep(30_000))
}
