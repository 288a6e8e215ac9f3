// Runs the whole shop on three brokers inside this process, and kills one of them at the worst moment.
import { GetObjectCommand, S3Client } from '@aws-sdk/client-s3'
import { createCluster, type EmbeddedCluster } from 'loggerhead'
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest'
import { startShop } from './shop.ts'

// The limits are generous, for busy machines. No test waits longer than it must.
const timeout = 120_000
const polling = { timeout, interval: 20 }
const waiting = { timeoutMs: timeout }

let cluster: EmbeddedCluster
let shop: Awaited<ReturnType<typeof startShop>>
const lines: string[] = []

beforeAll(async () => {
  cluster = await createCluster({ schemaRegistry: true, events: true, s3: true, kv: true })
  shop = await startShop(cluster.env, line => lines.push(line))
}, timeout)

afterEach(() => cluster.start(), timeout)

afterAll(async () => {
  await shop?.disposeAsync()
  await cluster.close()
}, timeout)

/** Orders two teas, and returns the id of the order. */
async function order(email: string) {
  const body = JSON.stringify({ email, item: 'tea', count: 2 })
  const response = await fetch(`${shop.url}/orders`, { method: 'POST', body })
  const text = await response.text()
  expect(response.status, text).toBe(202)
  return text.trim()
}

const mailed = (email: string) => `post office: mailed ${email} an invoice of 2 tea for $9.00`
const packed = (email: string) => `warehouse: packed 2 tea for ${email}`
const waitForLines = (...wanted: string[]) =>
  expect.poll(() => lines, polling).toEqual(expect.arrayContaining(wanted))

test('mails an invoice although the first attempt fails', { timeout }, async () => {
  const id = await order('busy@example.com')

  await waitForLines(
    expect.stringContaining('attempt 1: busy@example.com is busy'),
    mailed('busy@example.com'),
  )
  const invoice = new GetObjectCommand({ Bucket: 'invoices', Key: `${id}.txt` })
  const { Body } = await new S3Client(cluster.s3).send(invoice)
  expect(await Body!.transformToString()).toBe('2 tea for $9.00')
})

test('keeps an invoice that cannot be mailed as a dead letter', { timeout }, async () => {
  const id = await order('nobody@example.org')

  const letters = await cluster.waitForRecords('dlq.invoices', 1, waiting)
  expect(letters).toMatchObject([{ key: `invoices/${id}.txt` }])
})

test('refuses an order without a schema, and a webhook without a signature', { timeout }, async () => {
  const post = { method: 'POST', body: '{"item":"tea"}' }

  const published = await fetch(`${cluster.eventsUrl}/events/v1/topics/orders`, post)
  expect(await published.json()).toMatchObject({ error: 'INVALID_RECORD' })
  expect(await fetch(shop.webhookUrl, post)).toMatchObject({ status: 401 })
})

test.for([
  ['leader that has just stored', 'Produce', 'read_uncommitted', 'ada'],
  ['coordinator that has just committed', 'EndTxn', 'read_committed', 'bob'],
] as const)('pays once if the %s a payment dies', { timeout }, async ([, api, isolation, name]) => {
  const emails = Array.from({ length: 9 }, (_, index) => `${name}${index}@example.com`)
  await Promise.all(emails.slice(0, 3).map(order))
  await cluster.waitForNoLag('checkout', waiting)

  // The broker does the work, and dies before the checkout hears of it.
  const before = await cluster.records('payments', { isolation })
  const options = { when: 'after', clientId: 'shop' } as const
  const held = [1, 2, 3].map(id => cluster.node(id).faults.delay(api, timeout, options))
  const ordering = Promise.all(emails.slice(3, 6).map(order))
  await cluster.waitForRecords('payments', before.length + 1, { ...waiting, isolation })
  await expect.poll(() => held.some(fault => fault.hits > 0), polling).toBe(true)
  await cluster.kill(held.findIndex(fault => fault.hits > 0) + 1)
  for (const fault of held) fault.remove()
  await Promise.all([ordering, ...emails.slice(6).map(order)])

  await waitForLines(...emails.map(mailed), ...emails.map(packed))
  await cluster.waitForNoLag('checkout', waiting)
  const keysOf = async (topic: string) => (await cluster.records(topic)).map(({ key }) => key).sort()
  const orders = await keysOf('orders')
  expect(new Set(orders).size).toBe(orders.length)
  expect(await keysOf('payments')).toEqual(orders)
  expect(await keysOf('stock')).toEqual(orders.map(() => 'tea'))
  await cluster.waitForRecords('invoices', orders.length, waiting)
  expect(await keysOf('invoices')).toEqual(orders.map(id => `invoices/${id}.txt`))
})

test('leaves the service registry when it closes, and pays nothing again after a restart', {
  timeout,
}, async () => {
  const offices = () => cluster.kv.list({ prefix: 'services/post-office/' })
  await expect.poll(offices, polling).toHaveLength(1)
  await shop.disposeAsync()
  expect(await offices()).toEqual([])

  shop = await startShop(cluster.env, line => lines.push(line))
  await order('eve@example.com')
  await waitForLines(mailed('eve@example.com'), packed('eve@example.com'))
  expect(await cluster.records('payments')).toHaveLength((await cluster.records('orders')).length)
})
