// Starts the application once for all tests. Its clients stay connected while the broker is emptied.
import { createBroker } from 'loggerhead'
import { afterAll, beforeEach, expect, test } from 'vitest'
import { startBilling } from './billing.ts'

// NestJS appends "-server" to the id of the group.
const group = 'billing-server'

const broker = await createBroker({ topics: ['orders', 'invoices'] })
const app = await startBilling([broker.address])
await broker.waitForGroup(group)

beforeEach(() => broker.reset({ keepClients: true }))
afterAll(async () => {
  await app.close()
  await broker.close()
})

test('answers an order with an invoice', async () => {
  await broker.produce('orders', { value: { id: 'o-1', price: 4, quantity: 3 } })

  const invoices = await broker.waitForRecords('invoices', 1, { as: 'json' })
  expect(invoices).toMatchObject([{ key: 'o-1', value: { total: 12 } }])
})

test('writes no invoice for an empty order', async () => {
  await broker.produce('orders', { value: { id: 'o-2', price: 4, quantity: 0 } })

  // The group commits an order after it has handled it. So no invoice can come later.
  await broker.waitForNoLag(group)
  expect(await broker.records('invoices')).toEqual([])
})
