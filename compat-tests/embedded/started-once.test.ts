import { Kafka } from 'kafkajs'
import { brokerTest } from 'loggerhead/vitest'
import { expect } from 'vitest'

const test = brokerTest({ topics: ['orders'], keepClients: true })
const received: string[] = []

test.beforeAll(async ({ broker }) => {
  const kafka = new Kafka({ brokers: [broker.address] })
  const consumer = kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 100 })
  await consumer.subscribe({ topic: 'orders' })
  await consumer.run({ eachMessage: async ({ message }) => void received.push(`${message.value}`) })
  await broker.waitForGroup('billing')
  return () => consumer.disconnect()
})

test.for(['tea', 'milk'])('bills %s', async (value, { broker }) => {
  await broker.produce('orders', { value })
  await broker.waitForNoLag('billing')
  expect(received.at(-1)).toBe(value)
  expect(await broker.records('orders')).toHaveLength(1)
})
