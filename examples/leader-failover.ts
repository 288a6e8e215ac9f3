// Starts three brokers, and kills the leader of a partition while a producer writes to it.
import { Kafka, logLevel } from 'kafkajs'
import { createCluster } from 'loggerhead'

// Each partition has a replica on each broker. A record is acknowledged when two of them have it.
await using cluster = await createCluster({ nodes: 3, topics: ['orders'] })
const kafka = new Kafka({ brokers: cluster.brokers, logLevel: logLevel.NOTHING })
// If an idempotent producer has to send a record again, the broker still stores it only once.
const producer = kafka.producer({ idempotent: true })
await producer.connect()

await producer.send({ topic: 'orders', messages: [{ value: 'five apples' }] })

const leader = cluster.leaderOf('orders', 0)!
await cluster.kill(leader)
console.log(`killed broker ${leader}, the leader`)

// The other two elect a leader, and the producer finds it.
await producer.send({ topic: 'orders', messages: [{ value: 'two pears' }] })
console.log(`broker ${cluster.leaderOf('orders', 0)} leads now`)
await producer.disconnect()

await cluster.start(leader)
console.log(`broker ${leader} is back, and has caught up`)

for (const { offset, value } of await cluster.records('orders')) console.log(`offset ${offset}: ${value}`)
