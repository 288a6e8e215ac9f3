import { Kafka } from 'kafkajs'
import { brokerTest } from 'loggerhead/vitest'
import { expect } from 'vitest'

const test = brokerTest({ topics: ['orders'] })

// The code under test. A real test would import it.
async function placeOrder(kafka: Kafka, order: { id: string; total: number }) {
  const producer = kafka.producer()
  await producer.connect()
  await producer.send({ topic: 'orders', messages: [{ key: order.id, value: JSON.stringify(order) }] })
  await producer.disconnect()
}

test('publishes an order', async ({ broker }) => {
  const kafka = new Kafka({ brokers: [broker.address] })
  await placeOrder(kafka, { id: 'o-1', total: 5 })
  const records = await broker.records('orders', { as: 'json' })
  expect(records).toMatchObject([{ key: 'o-1', value: { total: 5 } }])
})

test('publishes an order once when the partition has no leader for a moment', async ({ broker }) => {
  const kafka = new Kafka({ brokers: [broker.address] })
  const fault = broker.faults.error('Produce', 'NOT_LEADER_OR_FOLLOWER', { topic: 'orders', times: 2 })
  await placeOrder(kafka, { id: 'o-2', total: 7 })
  expect(fault.hits).toBe(2)
  expect(await broker.records('orders')).toHaveLength(1)
})
