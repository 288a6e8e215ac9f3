/**
 * The application of the production guide. It writes orders in transactions, aborts every tenth, and reads
 * them in the group `billing`. Its argument is the id of the first order.
 *
 * It prints `committed ID`, `aborted ID` and `billed ID`. After a failure, it prints nothing for the order,
 * whose outcome is unknown. When its input ends, it waits until the group has read all committed orders.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { kafka } from './kafka.mjs'

let isOpen = true
process.stdin.resume().on('end', () => {
  isOpen = false
})
const committed = []
const billed = new Set()

const consumer = kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 500 })
await consumer.subscribe({ topic: 'orders', fromBeginning: true })
await consumer.run({
  async eachMessage({ message }) {
    const { id } = JSON.parse(message.value)
    billed.add(id)
    console.log(`billed ${id}`)
  },
})

let producer
for (let id = Number(process.argv[2]); isOpen; id++) {
  try {
    if (!producer) {
      producer = kafka.producer({ transactionalId: 'orders-1', maxInFlightRequests: 1, idempotent: true })
      await producer.connect()
    }
    await placeOrder(id)
  } catch (error) {
    console.error(`order ${id}: ${error.message}`)
    await producer.disconnect()
    producer = undefined
  }
  await sleep(50)
}
while (!committed.every(id => billed.has(id))) await sleep(100)
await consumer.disconnect()
// After a broker has restarted, kafkajs can keep a connection open that `disconnect` does not close.
process.exit(0)

async function placeOrder(id) {
  const value = JSON.stringify({ id })
  const transaction = await producer.transaction()
  await transaction.send({ topic: 'orders', messages: [{ key: `${id}`, value }] })
  await transaction.send({ topic: 'customers', messages: [{ key: `${id % 7}`, value }] })
  if (id % 10 === 0) {
    console.log(`aborted ${id}`)
    return transaction.abort()
  }
  await transaction.commit()
  committed.push(id)
  console.log(`committed ${id}`)
}
