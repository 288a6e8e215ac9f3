// Tests code that publishes to Kafka, with vitest. Each test gets an empty broker.
import { Kafka, logLevel } from 'kafkajs'
import { test } from 'loggerhead/vitest'
import { expect } from 'vitest'

// The code under test. A real test would import it.
async function placeOrder(brokers: string[], order: { id: string; total: number }) {
  const kafka = new Kafka({ brokers, retry: { initialRetryTime: 20 }, logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ idempotent: true })
  await producer.connect()
  try {
    await producer.send({ topic: 'orders', messages: [{ key: order.id, value: JSON.stringify(order) }] })
  } finally {
    await producer.disconnect()
  }
}

test('publishes an order', async ({ broker }) => {
  await placeOrder([broker.address], { id: 'o-1', total: 5 })

  expect(await broker.records('orders', { as: 'json' })).toMatchObject([{ key: 'o-1', value: { total: 5 } }])
})

test('publishes an order once when the response is lost', async ({ broker }) => {
  // The broker stores the record, and then drops the connection. So the producer sends the record again.
  const fault = broker.faults.disconnect('Produce', { when: 'after', times: 1 })

  await placeOrder([broker.address], { id: 'o-2', total: 7 })

  expect(fault.hits).toBe(1)
  expect(await broker.records('orders')).toHaveLength(1)
})

test('fails when it may not write to the topic', async ({ broker }) => {
  broker.faults.error('Produce', 'TOPIC_AUTHORIZATION_FAILED', { topic: 'orders' })

  await expect(placeOrder([broker.address], { id: 'o-3', total: 9 })).rejects.toThrow(/Not authorized/)
})
