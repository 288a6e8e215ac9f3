import { expect, test } from 'vitest'
import { MemorySink, SINK_IP } from '../../../../test/support/fakes/memory-sink.ts'
import { SimulatedCluster } from '../../../../test/support/fixtures/simulated-cluster.ts'
import { etcd } from '../../etcd/definition.ts'
import { WEBHOOK_HEADER } from '../../port.ts'
import { open } from '../bus.ts'
import { Bus, type BusHost } from '../core/context.ts'
import { eventBus } from '../definition.ts'
import { checkSink, type SinkResponse, WebhookSender } from './webhook-sender.ts'

interface Scene {
  readonly cluster: SimulatedCluster
  /** The bus of broker 1. */
  readonly bus: Bus
  readonly sink: MemorySink
  /** Sends a request on a new connection. */
  send(url: string): Promise<SinkResponse>
}

/** The ports for HTTP differ from broker to broker, and none of them is registered. */
const settingsOf = (nodeId: number) => ({
  'loggerhead.events.listeners': `http://broker-${nodeId}:${8080 + nodeId}`,
  'loggerhead.http.host': `broker-${nodeId}`,
  'loggerhead.http.port': 9400 + nodeId,
  'loggerhead.events.push.allowed.networks': '127.0.0.0/8,10.1.0.0/16',
})

function play(story: (fixture: Scene) => Promise<void>): Promise<void> {
  const hosts: BusHost[] = []
  const load = async () => ({ open: (host: BusHost) => hosts.push(host) && open(host) }) as never
  const begin = async (cluster: SimulatedCluster) => {
    await cluster.portOf(1, 8081).fetch('GET /openapi.json')
    const bus = new Bus(hosts[0]!)
    const address = { host: SINK_IP, port: 80 }
    const sink = await MemorySink.listen(cluster.simulation.network, bus.host.clock, () => 200, address)
    const send = (url: string) => {
      const sender = new WebhookSender(bus)
      const request = { url: new URL(url), headers: [], body: Buffer.alloc(0) }
      return sender.send(request, 1_000).finally(() => sender.close())
    }
    await story({ cluster, bus, sink, send })
  }
  return SimulatedCluster.playWith([etcd, { ...eventBus, load }], begin, settingsOf)
}

test('a name that has passed the check gets no connection once it stands for a private address', () =>
  play(async ({ cluster, bus, send }) => {
    const { network } = cluster.simulation
    const inner = await MemorySink.listen(network, bus.host.clock, () => 200, { host: '10.2.0.1', port: 80 })
    network.aliases.set('sink.example', [SINK_IP])
    expect(await checkSink(bus, 'http://sink.example')).toBeUndefined()
    network.aliases.set('sink.example', ['10.2.0.1'])
    const text = expect.stringMatching(
      /sink.example has a private address.*loggerhead.events.push.allowed.networks/,
    )
    expect(await send('http://sink.example')).toMatchObject({ status: 0, text })
    expect(await checkSink(bus, 'http://sink.example')).toEqual(text)
    expect(await send('http://0xa.2.1')).toMatchObject({ status: 0 })

    // The connection goes to the address that was checked, and not to the first one of the name.
    network.aliases.set('sink.example', ['10.2.0.1', SINK_IP])
    expect(await send('http://sink.example')).toMatchObject({ status: 200 })
    expect(inner.requests).toEqual([])
  }))

test('no port of any broker can be a sink, although its range is open', () =>
  play(async ({ cluster, bus, sink, send }) => {
    const text = expect.stringContaining('a broker of this cluster')
    const known = 'localhost:8081 127.0.0.7:9092 [::1]:9401 broker-2:9092 broker-2:9093 broker-3:2379'
    cluster.simulation.network.aliases.set('localhost', ['127.0.0.1'])
    for (const address of known.split(' '))
      expect(await send(`http://${address}`), address).toMatchObject({ status: 0, text })
    for (const address of ['broker-2:8082', 'broker-3:9403', '127.0.0.1:9402'])
      expect(await checkSink(bus, `http://${address}`), address).toEqual(text)
    expect(await checkSink(bus, 'http://127.0.0.1:3000')).toBeUndefined()

    // A load balancer leads to a port from an address that no broker knows.
    await send(sink.url)
    const mark = { [WEBHOOK_HEADER]: sink.requests[0]!.headers[WEBHOOK_HEADER]! }
    for (const port of [8082, 9402, 2379]) {
      const { status, body } = await cluster.portOf(2, port).fetch('POST /v3/kv/put', '{"key":"YQ=="}', mark)
      expect([status, String(body)]).toEqual([403, expect.stringContaining('SINK_IS_BROKER')])
    }
  }))

test('a response counts with its first 4 kB and its Retry-After, and a redirect is not followed', () =>
  play(async ({ bus, sink, send }) => {
    sink.respond = () => ({ status: 307, headers: { location: '/other' }, body: 'x'.repeat(100_000) })
    expect(await send(sink.url)).toEqual({ status: 307, text: 'x'.repeat(4_096), retryAfterMs: undefined })
    expect(sink.requests).toHaveLength(1)
    const waitFor = async (value: string) => {
      sink.respond = () => ({ status: 429, headers: { 'retry-after': value } })
      return (await send(sink.url)).retryAfterMs
    }
    expect([await waitFor('120'), await waitFor('-1'), await waitFor('soon')]).toEqual([
      120_000,
      undefined,
      undefined,
    ])
    expect(await waitFor(new Date(bus.host.clock.wall() + 60_000).toUTCString())).toBeCloseTo(60_000, -4)
  }))
