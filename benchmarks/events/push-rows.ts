/** The rows in which subscriptions push events to a sink in this process. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { sleep, until } from '../../test/support/harness/process.ts'
import type { Broker } from '../brokers.ts'
import { load } from '../load.ts'
import { atLeast, atMost, finding, inTurn, REST_MS } from '../rounds.ts'
import { type Bus, newName, type Row, send } from './bench.ts'
import { Arrivals, MARK, writeEvents } from './source.ts'

/** Returns the status for an event. */
type Answer = (number: number) => number | Promise<number>

/** Starts a sink. It refuses a request without a signature. Its `answer` may be replaced. */
async function startSink(answer: Answer = () => 204) {
  const server = createServer((request, response) => {
    let body = ''
    request.setEncoding('latin1').on('data', (text: string) => {
      body += text
    })
    request.on('end', async () => {
      const number = Number.parseInt(body.slice(body.indexOf(MARK) + 1), 10)
      response.statusCode = request.headers['webhook-signature'] ? await sink.answer(number) : 401
      response.end()
    })
  })
  server.keepAliveTimeout = 0
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const sink = {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    answer,
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  }
  return sink
}

type Sink = Awaited<ReturnType<typeof startSink>>

/** Creates a subscription with the default settings, and returns its URL. */
async function subscribe(bus: Bus, topic: string, sink: Sink): Promise<string> {
  const url = `${bus.url}/events/v1/subscriptions/${newName()}`
  await send('PUT', url, { topics: [topic], sink: sink.url })
  return url
}

/** Writes events, and measures how they reach the sink. The sink always fails for every `badEvery`th one. */
async function deliver(
  broker: Broker,
  topic: string,
  sink: Sink,
  count: number,
  { perSecond = 0, badEvery = Infinity } = {},
) {
  const arrivals = new Arrivals(count - Math.floor(count / badEvery))
  sink.answer = number => {
    if ((number + 1) % badEvery === 0) return 500
    if (number >= 0) arrivals.note(number)
    return 204
  }
  return arrivals.measure(await writeEvents(broker, topic, count, perSecond))
}

export const push: Row = async bench => {
  const topic = newName()
  using sink = await startSink()
  using relay = await bench.startRelay('push', topic, sink.url)
  await using bus = await bench.startBus()
  await bus.broker.createTopic(topic)
  await subscribe(bus, topic, sink)
  const sides = [bus, relay]
  const rates = await bench.warmInTurn(sides, 4, ({ broker }) =>
    deliver(broker, topic, sink, bench.scaled(20_000)),
  )
  const count = Math.ceil(500 * bench.options.seconds)
  const latencies = await bench.warmInTurn(sides, 1, ({ broker }) =>
    deliver(broker, topic, sink, count, { perSecond: 500 }),
  )
  const what = 'signed push to a local sink, against kafkajs and undici'
  return [
    finding(what, 'events/s', rates, ({ perSecond }) => perSecond, atLeast(1, 2)),
    finding(what, 'p99 at 500 events/s in ms', latencies, ({ p99Ms }) => p99Ms, atMost(1, 1 / 2)),
  ]
}

/** Each run has subscriptions of its own, so that their retries do not disturb the next one. */
export const isolation: Row = async bench => {
  using sink = await startSink()
  using hanging = await startSink(() => new Promise(() => {}))
  await using bus = await bench.startBus()
  const cases = [
    { sinks: [sink], badEvery: Infinity },
    { sinks: [hanging, sink], badEvery: Infinity },
    { sinks: [sink], badEvery: 100 },
  ]
  const sides = cases.map(one => ({ ...bus, ...one }))
  const [alone, beside, bad] = await bench.warmInTurn(sides, 1, async ({ sinks, badEvery }) => {
    const topic = newName()
    await bus.broker.createTopic(topic)
    const urls = await Promise.all(sinks.map(one => subscribe(bus, topic, one)))
    await deliver(bus.broker, topic, sink, 1)
    const { perSecond } = await deliver(bus.broker, topic, sink, bench.scaled(20_000), { badEvery })
    for (const url of urls) await send('DELETE', url)
    return perSecond
  })
  return [
    finding(
      'a subscription beside a hanging sink, against alone',
      'events/s',
      [beside!, alone!],
      Number,
      atLeast(0.9),
    ),
    finding(
      'a subscription with 1 % of bad events, against none',
      'good events/s',
      [bad!, alone!],
      Number,
      atLeast(0.9),
    ),
  ]
}

/** Both brokers get the same events and have a subscription. That of the second one reads another topic. */
export const sinkDown: Row = async bench => {
  const count = bench.scaled(1_000_000)
  const [down, idle] = await inTurn(['written', 'ready'], bench.options.rounds, async subscribed => {
    let attempts = 0
    using sink = await startSink(() => {
      attempts++
      return 500
    })
    await using bus = await bench.startBus()
    await bus.broker.createTopic('written')
    await subscribe(bus, subscribed, sink)
    await writeEvents(bus.broker, 'written', count)
    await sleep(REST_MS)
    if (subscribed === 'written' && attempts === 0) throw new Error('void: the sink has got no request')
    return (await load('usage', bus)).residentBytes / 1e6
  })
  const added = down!.map((megabytes, round) => megabytes - idle![round]!)
  const what = `a sink that is down for ${count.toLocaleString('en-US')} events`
  return [finding(what, 'added MB', [added], Number, { of: 'value', atMost: 20 })]
}

/** A slow sink works through a backlog, so its longest silence is the gap. */
export const failover: Row = async bench => {
  const gaps = await inTurn([3], bench.options.rounds, async nodes => {
    const times: number[] = []
    using sink = await startSink(async () => {
      times.push(performance.now())
      await sleep(20)
      return 204
    })
    await using bus = await bench.startBus(nodes)
    const url = await subscribe(bus, 'ready', sink)
    await writeEvents(bus.broker, 'ready', 20_000)
    await until('the first deliveries', () => times.length > 1_000)
    const { broker: owner } = (await send<{ status: { broker: number } }>('GET', url)).status
    await bus.broker.nodes[owner - 1]!.end('SIGKILL')
    const before = times.length
    await until('deliveries by the next owner', () => times.length > before + 200, 60_000)
    return Math.max(...times.slice(before).map((time, index) => time - times[before + index - 1]!))
  })
  return [
    finding('the gap after kill -9 of the owner, three nodes', 'ms', gaps, Number, {
      of: 'value',
      atMost: 5_000,
      aim: 2_000,
    }),
  ]
}
