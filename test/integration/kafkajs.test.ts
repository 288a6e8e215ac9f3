/** A round trip with a real client over real sockets. `compat-tests/` has the thorough scenarios. */
import kafkajs from 'kafkajs'
import { beforeEach, expect, test, vi } from 'vitest'
import { createBroker, createCluster } from '../../src/index.ts'

const { CompressionTypes, Kafka, logLevel } = kafkajs
const topics = [{ name: 'orders', partitions: 3 }]

// kafkajs sets timers with a negative delay, with any broker, and Node would warn about that.
beforeEach(() => {
  const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  return () => emitWarning.mockRestore()
})

test.each([
  ['one broker', () => createBroker({ topics })],
  ['three brokers', () => createCluster({ topics })],
])('a kafkajs consumer gets what a producer has sent to %s, and commits its offsets', async (_, start) => {
  await using loggerhead = await start()
  await using clients = new AsyncDisposableStack()
  const brokers = 'brokers' in loggerhead ? loggerhead.brokers : [loggerhead.address]
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING })
  const producer = kafka.producer()
  const consumer = kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 50 })
  const admin = kafka.admin()
  for (const client of [producer, consumer, admin]) {
    await client.connect()
    clients.defer(() => client.disconnect())
  }

  const sent = [0, 1, 2].map(partition => ['created', 'paid'].map(state => `order ${partition} ${state}`))
  const messages = sent.flatMap((values, partition) => values.map(value => ({ partition, value })))
  await producer.send({ topic: 'orders', messages, compression: CompressionTypes.GZIP })

  const received: string[][] = [[], [], []]
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ partition, message }) => void received[partition]!.push(String(message.value)),
  })
  await expect.poll(() => received).toEqual(sent)
  await expect
    .poll(() => admin.fetchOffsets({ groupId: 'billing', topics: ['orders'] }))
    .toMatchObject([{ partitions: [{ offset: '2' }, { offset: '2' }, { offset: '2' }] }])
})
