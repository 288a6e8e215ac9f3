import { expect, test } from 'vitest'
import { readPrometheusText } from '../../../test/support/checkers/prometheus-text.ts'
import {
  createTopic,
  type LiveBroker,
  produce,
  startLiveBroker,
} from '../../../test/support/fixtures/live-broker.ts'
import { append, type OneLog, openOneLog } from '../../../test/support/fixtures/one-log.ts'
import { HyperLogLog } from '../../base/collections/hyper-log-log.ts'
import type { Logger } from '../../base/logger.ts'
import { silentLogger } from '../../base/logger.ts'
import { DescribeLogDirs } from '../../protocol/messages/describe-log-dirs.ts'
import { buildBatch } from '../../protocol/record.ts'
import { TopicKeyCounter } from './topic-key-counter.ts'

const keyed = (...keys: string[]) => buildBatch(keys.map(key => ({ key, value: 'v', timestamp: Date.now() })))

/** Options for a condition that a busy machine may reach late. */
const patiently = { timeout: 30_000, interval: 5 }

async function metricOf({ broker }: LiveBroker, topic: string): Promise<number | undefined> {
  const family = readPrometheusText(await broker.metrics()).get('loggerhead_topic_keys')
  return family?.samples.find(({ labels }) => labels.topic === topic)?.value
}

/** Returns a counter for one log, which needs 30 ms for each step. Collects the messages that it logs. */
function counterFor(
  { log, disk, clock }: OneLog,
  ratio: number,
): { counter: TopicKeyCounter; logged: string[] } {
  const logged: string[] = []
  const logger: Logger = { ...silentLogger, limited: (_cause, { event }) => void logged.push(`${event}`) }
  const slow = Object.assign(Object.create(disk), {
    async open(...args: Parameters<typeof disk.open>) {
      clock.freeze(30)
      return disk.open(...args)
    },
  })
  const topics = () => [{ name: 't', topicId: 'id', logs: [log] }]
  return { counter: new TopicKeyCounter({ disk: slow, clock, logger, ratio, topics }), logged }
}

test('a client that asks gets the keys of a topic, and others get none', async () => {
  const { client } = await startLiveBroker()
  await createTopic(client, 't', { partitions: 2 })
  await produce(client, 't', keyed('a', 'b'))
  await produce(client, 't', keyed('b', 'c'), { partition: 1 })
  const topics = [{ topic: 't', partitions: [0, 1] }]
  const ask = async (keysTimeoutMs: number) =>
    (await client.request(DescribeLogDirs, 4, { topics, keysTimeoutMs })).results[0]!.topics[0]!.keys
  const { sketch, isComplete } = await ask(30_000)
  const keys = new HyperLogLog()
  keys.mergeBytes(sketch)
  expect([keys.estimate(), isComplete]).toEqual([3, true])
  expect(await ask(0)).toEqual({ sketch: Buffer.alloc(0), isComplete: false })
})

test('the metrics have the keys of each topic soon after somebody reads them', async () => {
  const live = await startLiveBroker({ config: { 'loggerhead.keys.count.ratio': 1 } })
  await createTopic(live.client, 't', { partitions: 2 })
  await produce(live.client, 't', keyed('a', 'b'))
  await expect.poll(() => metricOf(live, 't'), patiently).toBe(2)
  await produce(live.client, 't', keyed('b', 'c'), { partition: 1 })
  await expect.poll(() => metricOf(live, 't'), patiently).toBe(3)
})

test('nothing is counted for the metrics if the setting is 0', async () => {
  const one = await openOneLog()
  await append(one, [{ key: 'a', value: 'v' }])
  const { counter } = counterFor(one, 0)
  counter.refresh()
  await counter.close()
  expect([...counter.estimates()]).toEqual([])
})

test('rests between the steps, so that counting for the metrics takes only its share of the time', async () => {
  const one = await openOneLog()
  const { counter } = counterFor(one, 0.01)
  const estimate = () => [...counter.estimates()][0]?.keys
  await append(one, [{ key: 'a', value: 'v' }])
  counter.refresh()
  await expect.poll(estimate, patiently).toBe(1)
  await append(one, [{ key: 'b', value: 'v' }])
  const before = one.clock.timers
  counter.refresh()
  await expect.poll(() => one.clock.timers, patiently).toBe(before + 1)
  await one.clock.advance(30 * 99 - 1)
  expect(estimate()).toBe(1)
  await one.clock.advance(1)
  await expect.poll(estimate, patiently).toBe(2)
  await counter.close()
})

test('closing ends a rest', async () => {
  const one = await openOneLog()
  const { counter } = counterFor(one, 0.01)
  await append(one, [{ key: 'a', value: 'v' }])
  counter.refresh()
  await expect.poll(() => [...counter.estimates()], patiently).toHaveLength(1)
  await append(one, [{ key: 'b', value: 'v' }])
  const before = one.clock.timers
  counter.refresh()
  await expect.poll(() => one.clock.timers, patiently).toBe(before + 1)
  await counter.close()
  expect(one.clock.timers).toBe(before)
})

test('a client that does not wait gets what is counted, and the counting goes on', async () => {
  const one = await openOneLog()
  await append(one, [{ key: 'a', value: 'v' }])
  const { counter } = counterFor(one, 0)
  const { isComplete } = await counter.ask([one.log], Promise.resolve())
  expect(isComplete).toBe(false)
  const later = await counter.ask([one.log], new Promise(() => {}))
  expect(later).toMatchObject({ isComplete: true, sketch: { length: 4 } })
  await counter.close()
})

test('logs a log that cannot be read, and says that not all is counted', async () => {
  const one = await openOneLog()
  await append(one, [{ key: 'a', value: 'v' }])
  one.log.markDamaged(new Error('a bad disk'))
  const { counter, logged } = counterFor(one, 0)
  expect(await counter.ask([one.log], new Promise(() => {}))).toMatchObject({ isComplete: false })
  expect(logged).toEqual(['keys-not-counted'])
})
