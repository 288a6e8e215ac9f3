/** Tests the option `console` of `createBroker` and `createCluster`. */
import { expect, test } from 'vitest'
import { produce, startLiveBroker } from '../../test/support/fixtures/live-broker.ts'
import { createBroker, createCluster } from '../index.ts'

const statusOf = async (url: string) => (await fetch(`${url}/api/v1/session`)).status

test('a broker serves the console at consoleUrl', async () => {
  await using broker = await createBroker({ console: true })
  expect(await statusOf(broker.consoleUrl)).toBe(200)
})

test('consoleUrl names the option that is missing', async () => {
  await using broker = await createBroker()
  expect(() => broker.consoleUrl).toThrow('start the broker with the option `console: true`')
})

test('the console cannot have another port than health and metrics', async () => {
  await expect(createBroker({ console: 9000, httpPort: 9001 })).rejects.toThrow('shares httpPort')
})

test('a broker of a cluster keeps its console when it starts again', { tags: ['system'] }, async () => {
  await using cluster = await createCluster({ console: true, thread: true })
  const first = cluster.consoleUrl
  await cluster.kill(1)
  expect(cluster.consoleUrl).toBe(cluster.node(2).consoleUrl)
  await cluster.start(1)
  expect(await statusOf(first)).toBe(200)
})

test.for([false, true])(
  'a reset with keepClients=%s empties the charts',
  { tags: ['system'] },
  async keepClients => {
    const { broker, client } = await startLiveBroker({ console: true, topics: ['orders'] })
    const hasTraffic = async () => {
      const { points } = (await (await fetch(`${broker.consoleUrl}/api/v1/traffic`)).json()) as {
        points: number[][]
      }
      return points.some(([, recordsIn]) => recordsIn)
    }
    await produce(client, 'orders', ['tea'])
    await expect.poll(hasTraffic, { timeout: 20_000, interval: 200 }).toBe(true)
    await broker.reset({ keepClients })
    expect(await hasTraffic()).toBe(false)
  },
)
