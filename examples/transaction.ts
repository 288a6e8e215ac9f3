// Writes to two topics in a transaction. A consumer sees all records of a transaction, or none of them.
import { Kafka, logLevel } from 'kafkajs'
import { createBroker } from 'loggerhead'

await using broker = await createBroker({ topics: ['orders', 'invoices'] })
const kafka = new Kafka({ brokers: [broker.address], logLevel: logLevel.NOTHING })

const producer = kafka.producer({ transactionalId: 'shop-1', idempotent: true, maxInFlightRequests: 1 })
await producer.connect()

async function sell(item: string, price: number) {
  const transaction = await producer.transaction()
  try {
    await transaction.send({ topic: 'orders', messages: [{ value: item }] })
    if (price > 100) throw new Error('the card was declined')
    await transaction.send({ topic: 'invoices', messages: [{ value: `${price} euros for ${item}` }] })
    await transaction.commit()
  } catch (error) {
    await transaction.abort()
    console.log(`aborted the sale of ${item}: ${(error as Error).message}`)
  }
}

await sell('a piano', 4_000)
await sell('tea', 4)
await producer.disconnect()

// The order for the piano is in the log too, but kafkajs reads only committed records by default.
const consumer = kafka.consumer({ groupId: 'accounting', maxWaitTimeInMs: 100 })
const seen: string[] = []
const bothRead = Promise.withResolvers<void>()
await consumer.connect()
await consumer.subscribe({ topics: ['orders', 'invoices'], fromBeginning: true })
await consumer.run({
  eachMessage: async ({ topic, message }) => {
    if (seen.push(`${topic}: ${message.value}`) === 2) bothRead.resolve()
  },
})
await bothRead.promise
await consumer.disconnect()
console.log(seen.sort().join('\n'))
