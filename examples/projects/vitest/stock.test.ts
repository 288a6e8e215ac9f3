// Tests with vitest, against the broker that the global setup has started. Test files run at the same time,
// so no test resets the broker. Each has a topic and a group of its own instead.
import { randomUUID } from 'node:crypto'
import { connectBroker } from 'loggerhead'
import { expect, test } from 'vitest'
import { watchStock } from './stock.ts'

const broker = await connectBroker()

test('adds up the deliveries of each item', async () => {
  const name = randomUUID()
  await broker.createTopic(name, { partitions: 2 })
  await using stock = await watchStock(name, name)
  await broker.waitForGroup(name)

  await broker.produce(name, [
    { key: 'tea', value: '3' },
    { key: 'milk', value: '1' },
    { key: 'tea', value: '4' },
  ])

  await broker.waitForNoLag(name)
  expect(stock.counts).toEqual({ tea: 7, milk: 1 })
})

test('continues after a restart where it has stopped', async () => {
  const name = randomUUID()
  await broker.createTopic(name)
  {
    await using _before = await watchStock(name, name)
    await broker.waitForGroup(name)
    await broker.produce(name, { key: 'tea', value: '3' })
    await broker.waitForNoLag(name)
  }
  await broker.produce(name, { key: 'milk', value: '1' })

  await using after = await watchStock(name, name)

  await broker.waitForNoLag(name)
  expect(after.counts).toEqual({ milk: 1 })
})
