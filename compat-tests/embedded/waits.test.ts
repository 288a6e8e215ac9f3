/**
 * Tests that the waits of an embedded broker know when each of the three clients for Node is ready, and done.
 */
import { execFileSync } from 'node:child_process'
import { Consumer, stringDeserializers } from '@platformatic/kafka'
import kafkajs from 'kafkajs'
import { brokerTest } from 'loggerhead/vitest'
import { describe, expect } from 'vitest'
import { confluent, confluentMissing } from '../confluent/client.ts'

const test = brokerTest({ thread: true, topics: [{ name: 'orders', partitions: 2 }] })
const LONG = { timeoutMs: 20_000 }

/** Starts a consumer of `orders` that begins at the end. Returns the function that stops it. */
type Start = (address: string, receive: (value: string) => void) => Promise<() => Promise<void>>

const confluentWith =
  (settings: object): Start =>
  async (address, receive) => {
    const consumer = new confluent.KafkaJS.Kafka().consumer({
      'bootstrap.servers': address,
      'group.id': 'billing',
      log_level: 0,
      'auto.commit.interval.ms': 50,
      ...settings,
    })
    await consumer.connect()
    await consumer.subscribe({ topic: 'orders' })
    await consumer.run({ eachMessage: async ({ message }) => receive(String(message.value)) })
    return () => consumer.disconnect()
  }

const clients: Record<string, Start> = {
  async kafkajs(address, receive) {
    const kafka = new kafkajs.Kafka({ brokers: [address], logLevel: kafkajs.logLevel.NOTHING })
    const consumer = kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 100, heartbeatInterval: 100 })
    await consumer.connect()
    await consumer.subscribe({ topic: 'orders' })
    await consumer.run({ eachMessage: async ({ message }) => receive(String(message.value)) })
    return () => consumer.disconnect()
  },

  async platformatic(address, receive) {
    const consumer = new Consumer({
      clientId: 'shop',
      groupId: 'billing',
      bootstrapBrokers: [address],
      deserializers: stringDeserializers,
      maxWaitTime: 100,
      heartbeatInterval: 100,
    })
    // The other member's exit starts a rebalance. If `close` interrupts that, the client reports an error.
    consumer.on('error', error => {
      if (!consumer.closed) throw error
    })
    const stream = await consumer.consume({ topics: ['orders'], autocommit: true })
    stream.on('data', ({ value }) => receive(value))
    return () => consumer.close(true)
  },

  confluent: confluentWith({ 'heartbeat.interval.ms': 100 }),
  'confluent with group.protocol=consumer': confluentWith({ 'group.protocol': 'consumer' }),
}

describe.for(Object.entries(clients))('%s', ([name, start]) => {
  test.skipIf(name.startsWith('confluent') && confluentMissing).for([1, 2])(
    'misses no record that is written when its group of %i is ready',
    async (members, { broker, onTestFinished }) => {
      // The group is then stable long before its members know where the partitions end.
      broker.faults.delay('ListOffsets', 200)
      const received: string[] = []
      for (let count = 0; count < members; count++)
        onTestFinished(await start(broker.address, value => received.push(value)))

      await broker.waitForGroup('billing', { members, ...LONG })
      await broker.produce('orders', [{ value: 'tea' }, { value: 'milk' }])
      await broker.waitForNoLag('billing', LONG)
      await expect.poll(() => received.toSorted()).toEqual(['milk', 'tea'])
    },
  )
})

test.skipIf(confluentMissing)(
  'an expired member of a consumer group joins again, and reads on',
  async ({ broker, onTestFinished }) => {
    const received: string[] = []
    const start = confluentWith({ 'group.protocol': 'consumer' })
    onTestFinished(await start(broker.address, value => received.push(value)))
    const { type, members } = await broker.waitForGroup('billing', LONG)
    expect(type).toBe('consumer')
    await broker.expireMember('billing', members[0]!.id)
    await broker.waitForGroup('billing', LONG)
    await broker.produce('orders', { value: 'tea' })
    await expect.poll(() => received, { timeout: LONG.timeoutMs }).toEqual(['tea'])
  },
)

test('a broker in a thread serves kcat while the test blocks', async ({ broker }) => {
  execFileSync('kcat', ['-b', broker.address, '-P', '-t', 'orders'], { input: 'tea' })
  expect(await broker.waitForRecords('orders', 1)).toMatchObject([{ value: 'tea' }])
})
