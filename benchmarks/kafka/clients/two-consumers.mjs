/**
 * `node two-consumers.mjs ADDRESS TOPIC`: does what a test of a rebalance does. While records are written to
 * both partitions of the topic, it starts a consumer, and then a second one. Prints the milliseconds from the
 * start of the first one until both have records.
 */
import { once } from 'node:events'
import { Consumer, Producer } from '@platformatic/kafka'

const [address, topic] = process.argv.slice(2)
const options = { clientId: 'two-consumers', bootstrapBrokers: [address] }
const producer = new Producer(options)
const messages = [0, 1].map(partition => ({ topic, partition, value: Buffer.from('value') }))
await producer.send({ messages })
setInterval(() => producer.send({ messages }), 10)

async function startConsumer() {
  const consumer = new Consumer({ ...options, groupId: `two-${process.pid}`, groupProtocol: 'consumer' })
  const stream = await consumer.consume({ topics: [topic], mode: 'earliest' })
  await once(stream, 'data')
}

const began = performance.now()
await startConsumer()
await startConsumer()
console.log(performance.now() - began)
// To leave the group, a client would first wait for its last fetch.
process.exit()
