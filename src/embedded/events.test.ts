/** Tests the event bus of embedded brokers and clusters, and its helpers. */
import { expect, test } from 'vitest'
import { createBroker, createCluster } from '../index.ts'

const textOf = async (url: string) => (await fetch(`${url}/events/v1/nothing`)).text()

test('a broker serves the event bus at eventsUrl', async () => {
  await using broker = await createBroker({ events: true })
  expect(await textOf(broker.eventsUrl)).toContain('there is no such route')
  expect(broker.env.LOGGERHEAD_EVENTS_URL).toBe(broker.eventsUrl)
})

test('without the option, the port is closed even in development mode', async () => {
  await using broker = await createBroker({ dev: true })
  expect(() => broker.eventsUrl).toThrow('start the broker with the option `events: true`')
  expect(broker.env).not.toHaveProperty('LOGGERHEAD_EVENTS_URL')
})

test('a broker of a cluster keeps the port of its bus when it starts again', {
  tags: ['system'],
}, async () => {
  await using cluster = await createCluster({ events: true, thread: true })
  const first = cluster.eventsUrl
  await cluster.kill(1)
  expect(cluster.eventsUrl).toBe(cluster.node(2).eventsUrl)
  await cluster.start(1)
  expect(await textOf(first)).toContain('there is no such route')
})
