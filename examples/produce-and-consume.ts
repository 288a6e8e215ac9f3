// Starts a broker in this process, and writes and reads records with kafkajs.
import { Kafka, logLevel } from 'kafkajs'
import { createBroker } from 'loggerhead'

// The broker listens on a free port, and keeps its data in memory. With `dataDir`, the data is on disk.
await using broker = await createBroker({ topics: ['greetings'] })
const kafka = new Kafka({ brokers: [broker.address], logLevel: logLevel.NOTHING })

const messages = [
  { key: 'en', value: 'hello' },
  { key: 'fr', value: 'bonjour' },
  { key: 'sw', value: 'jambo' },
]
const producer = kafka.producer()
await producer.connect()
await producer.send({ topic: 'greetings', messages })
await producer.disconnect()

// A consumer waits for its last fetch when it disconnects. By default, that takes five seconds.
const consumer = kafka.consumer({ groupId: 'readers', maxWaitTimeInMs: 100 })
const allRead = Promise.withResolvers<void>()
await consumer.connect()
await consumer.subscribe({ topic: 'greetings', fromBeginning: true })
await consumer.run({
  eachMessage: async ({ message }) => {
    console.log(`offset ${message.offset}: ${message.key} = ${message.value}`)
    if (Number(message.offset) === messages.length - 1) allRead.resolve()
  },
})
await allRead.promise
await consumer.disconnect()

// The program can look into the broker without a client.
const group = await broker.group('readers')
console.log(`the group has committed offset ${group?.offsets[0]?.offset}, and its lag is ${group?.lag}`)
