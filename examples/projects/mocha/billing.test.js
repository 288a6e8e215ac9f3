// Tests a service with mocha. The broker and the service start once, and each test begins without records.
import assert from 'node:assert/strict'
import { createBroker } from 'loggerhead'
import { startBilling } from './billing.js'

describe('billing', () => {
  let broker
  let stopBilling

  before(async () => {
    broker = await createBroker({ topics: ['orders', 'invoices'] })
    stopBilling = await startBilling([broker.address])
    // A new group begins at the end of its topic, so it would miss an order that came before it is ready.
    await broker.waitForGroup('billing')
  })
  beforeEach(() => broker.reset({ keepClients: true }))
  after(async () => {
    await stopBilling()
    await broker.close()
  })

  it('answers an order with an invoice', async () => {
    await broker.produce('orders', { key: 'o-1', value: { price: 4, quantity: 3 } })

    const invoice = await broker.waitForRecord('invoices', ({ key }) => key === 'o-1', { as: 'json' })
    assert.deepEqual(invoice.value, { total: 12 })
    await broker.waitForNoLag('billing')
  })

  it('tries again when the broker refuses an invoice', async () => {
    const fault = broker.faults.error('Produce', 'NOT_LEADER_OR_FOLLOWER', { times: 1 })
    await broker.produce('orders', { key: 'o-2', value: { price: 5, quantity: 1 } })

    await broker.waitForNoLag('billing')
    assert.equal(fault.hits, 1)
    assert.equal((await broker.records('invoices')).length, 1)
  })
})
