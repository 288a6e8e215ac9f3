import { Kafka } from 'kafkajs'
import { brokerTest } from 'loggerhead/vitest'
import { expect } from 'vitest'

const test = brokerTest({ topics: ['orders'] })

test('bills every order', async ({ broker }) => {
  await broker.produce('orders', [{ value: { total: 5 } }, { value: { total: 7 } }])
  const kafka = new Kafka({ brokers: [broker.address] })
  const consumer = kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 100 })
  let billed = 0
  await consumer.connect()
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ message }) => {
      billed += JSON.parse(String(message.value)).total
    },
  })
  await broker.waitForNoLag('billing')
  expect(billed).toBe(12)
  await consumer.disconnect()
})
