/** Fills the ports of services, and checks that Kafka's clients and health checks still get in. */
import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { NodeHostProcess } from '../../src/base/node/node-host-process.ts'
import { forEachConcurrently } from '../../src/base/semaphore.ts'
import { hitsOf, until } from '../support/checkers/limit-hits.ts'
import { RawClient } from '../support/clients/raw-client.ts'
import { createTopic, produce } from '../support/fixtures/live-broker.ts'
import { isServing, startBroker } from '../support/harness/broker.ts'
import { freePort } from '../support/harness/process.ts'

const STREAM = '/events/v1/topics/orders/stream'
const SYSTEM = { tags: 'system', timeout: 120_000 }

async function start(descriptors?: number) {
  const [events, http] = [await freePort(), await freePort()]
  const broker = await startBroker('loggerhead', {
    under: descriptors ? ['sh', '-c', `ulimit -n ${descriptors} && exec "$@"`, 'sh'] : [],
    settings: {
      'loggerhead.events.listeners': `http://127.0.0.1:${events}`,
      'loggerhead.events.push.allowed.networks': '127.0.0.0/8',
      'loggerhead.http.port': String(http),
    },
  })
  onTestFinished(() => broker.remove())
  const client = await RawClient.connect(broker.port)
  await createTopic(client, 'orders')
  const get = (path: string) => fetch(`http://127.0.0.1:${http}${path}`, { headers: { connection: 'close' } })
  const expectRoom = async () => {
    expect(await isServing(broker.host, broker.port)).toBe(true)
    expect((await get('/health/ready')).status).toBe(200)
  }
  return { events, http, client, expectRoom, metrics: async () => (await get('/metrics')).text() }
}

/** Opens connections that stay until the test ends. Returns how many have got status 200. */
async function occupy(port: number, path: string, count: number): Promise<number> {
  const sockets: Socket[] = []
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy()
  })
  let served = 0
  await forEachConcurrently(100, Array(count), async () => {
    const socket = connect(port, '127.0.0.1').on('error', () => {})
    sockets.push(socket)
    socket.write(`GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`)
    const response = await new Promise(resolve => socket.on('data', resolve).on('close', resolve))
    if (String(response).startsWith('HTTP/1.1 200')) served++
  })
  return served
}

test.skipIf((new NodeHostProcess().openFilesMax ?? 0) < 20_000)(
  "10,000 event streams leave room for Kafka's clients, and for other requests to the bus",
  SYSTEM,
  async () => {
    const { events, expectRoom } = await start()
    const streams = await occupy(events, STREAM, 10_000)
    await expectRoom()
    expect(streams).toBe(10_000)
    expect(await occupy(events, '/topics', 1)).toBe(1)
  },
)

test("with few descriptors, streams and the console leave some for Kafka's clients", SYSTEM, async () => {
  const { events, http, expectRoom } = await start(256)
  expect(await occupy(events, STREAM, 300)).toBeGreaterThan(20)
  await occupy(http, '/api/v1/topics', 300)
  await expectRoom()
})

test("with few descriptors, webhooks that hang leave some for Kafka's clients", SYSTEM, async () => {
  const { events, client, expectRoom, metrics } = await start(256)
  const port = await freePort()
  const sink = createServer(socket => socket.on('error', () => {}).resume())
  await once(sink.listen(port, '127.0.0.1'), 'listening')
  onTestFinished(() => void sink.close())
  const created = await fetch(`http://127.0.0.1:${events}/events/v1/subscriptions/slow`, {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ topics: ['orders'], sink: `http://127.0.0.1:${port}`, concurrency: 256 }),
  })
  expect(created.status).toBe(201)
  await produce(client, 'orders', Array(300).fill('{}'))
  await until(async () => (await hitsOf({ metrics }, 'loggerhead.open.files.reserve')) > 0)
  await expectRoom()
})
