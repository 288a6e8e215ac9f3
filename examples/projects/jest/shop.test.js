// Tests with jest, against the broker that the global setup has started.
const { connectBroker } = require('loggerhead')
const { placeOrder } = require('./shop.js')

let broker
beforeAll(async () => {
  broker = await connectBroker()
})
beforeEach(() => broker.reset())

test('publishes an order', async () => {
  await placeOrder({ id: 'o-1', total: 5 })

  const orders = await broker.waitForRecords('orders', 1, { as: 'json' })
  expect(orders).toMatchObject([{ key: 'o-1', value: { total: 5 } }])
})

test('fails when it may not write to the topic', async () => {
  await broker.createTopic('orders')
  broker.faults.error('Produce', 'TOPIC_AUTHORIZATION_FAILED')

  await expect(placeOrder({ id: 'o-2', total: 7 })).rejects.toThrow(/Not authorized/)
  expect(await broker.records('orders')).toEqual([])
})
