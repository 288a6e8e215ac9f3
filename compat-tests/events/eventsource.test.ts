/** Follows a topic with the npm package `eventsource`, while the brokers that serve it are killed. */
import { EventSource } from 'eventsource'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { expect, onTestFinished, test } from 'vitest'
import { startBus } from './servers.ts'

const PATIENCE = { timeout: 30_000 }

test('gets each event once, also if its broker is killed before the first one', async () => {
  const bus = await startBus(3)
  onTestFinished(() => bus.remove())
  const kafka = new Kafka({
    brokers: bus.brokers.map(({ host, port }) => `${host}:${port}`),
    logLevel: logLevel.NOTHING,
    retry: { retries: 20, maxRetryTime: 500 },
  })
  const admin = kafka.admin()
  await admin.createTopics({ topics: [{ topic: 'orders', numPartitions: 3, replicationFactor: 3 }] })
  await admin.disconnect()
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  onTestFinished(() => producer.disconnect())
  const sent: number[] = []
  const send = async (count: number) => {
    for (let left = count; left > 0; left--) {
      const number = sent.push(sent.length + 1)
      await producer.send({ topic: 'orders', messages: [{ value: `${number}`, partition: number % 3 }] })
    }
  }

  // This stands for a load balancer.
  let target: string | undefined = bus.urls[0]
  const source = new EventSource('http://bus.example/events/v1/topics/orders/stream', {
    fetch: (url, init) => fetch(`${target ?? 'http://127.0.0.1:1'}${new URL(url).pathname}`, init),
  })
  onTestFinished(() => source.close())
  const received: { id: string; data: number }[] = []
  source.onmessage = ({ data }) => received.push(JSON.parse(data))
  // A producer that retries may store a number twice, but each record has an id of its own.
  const numbers = () => [...new Set(received.map(({ data }) => data))].sort((a, b) => a - b)
  await new Promise(resolve => source.addEventListener('position', resolve))

  for (const killed of [0, 1]) {
    target = undefined
    await bus.brokers[killed]!.kill()
    await send(10)
    target = bus.urls[killed + 1]
    await expect.poll(numbers, PATIENCE).toEqual(sent)
    if (killed === 0) await bus.brokers[killed]!.start()
    await send(10)
  }
  await expect.poll(numbers, PATIENCE).toEqual(sent)
  expect(new Set(received.map(({ id }) => id)).size).toBe(received.length)
})
