/** Produces and consumes with `kafka-rest`, Confluent's client of its REST Proxy for Node. */
import { once } from 'node:events'
import { createRequire } from 'node:module'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { startBus } from './servers.ts'

// The package has no types.
const KafkaRest = createRequire(import.meta.url)('kafka-rest')

test('a second instance goes on where the first one has committed', async () => {
  const bus = await startBus(1)
  onTestFinished(() => bus.remove())
  const kafka = new KafkaRest({ url: bus.urls[0] })
  const [topic, group] = [kafka.topic('orders'), kafka.consumer('billing')]

  for (const [offset, value] of ['first', 'second'].entries()) {
    const produced = await promisify(topic.produce).call(topic, { key: 'ada', value })
    expect(produced.offsets).toMatchObject([{ partition: 0, offset }])

    const config = { format: 'binary', 'auto.offset.reset': 'smallest', 'auto.commit.enable': 'false' }
    const instance = await promisify(group.join).call(group, config)
    const [records] = await once(instance.subscribe('orders'), 'data')
    expect(records).toEqual([{ key: Buffer.from('ada'), value: Buffer.from(value), partition: 0, offset }])
    await promisify(instance.commit).call(instance)
    await promisify(instance.shutdown).call(instance)
  }
})
