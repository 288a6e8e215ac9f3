import { expect, test } from 'vitest'
import { MemorySink, SINK_IP } from '../../../test/support/fakes/memory-sink.ts'
import { SimulatedHost, Simulation } from '../../../test/support/harness/simulation/simulation.ts'
import { pause } from '../clock.ts'
import { HttpClient, type OutgoingRequest } from './http-client.ts'

const TIMEOUT_MS = 1_000

async function setUp(simulation: Simulation) {
  const { clock, network } = new SimulatedHost(simulation, 'client').boot()
  const sink = await MemorySink.listen(simulation.network, clock, () => 200, { host: SINK_IP, port: 80 })
  simulation.network.aliases.set('sink.example', [SINK_IP])
  const client = new HttpClient({ network, clock, bodyBytesMax: 100 })
  const usual = {
    method: 'POST',
    url: new URL('http://sink.example/a?b'),
    headers: [],
    body: Buffer.from('hi'),
  }
  /** Returns the status, or the code of the error. */
  const send = (request: Partial<OutgoingRequest> = {}) =>
    client.send({ ...usual, ...request }, TIMEOUT_MS).then(
      ({ status }) => status,
      ({ code }) => code,
    )
  return { clock, network: simulation.network, sink, client, send }
}

function play(story: (fixture: Awaited<ReturnType<typeof setUp>>) => Promise<void>): Promise<void> {
  const simulation = new Simulation(1)
  return simulation.schedule.finish(setUp(simulation).then(story), 600_000)
}

test('requests share a connection, which closes when it has been idle for a while', () =>
  play(async ({ clock, sink, send }) => {
    expect([await send({ headers: [['x-a', 'b']] }), await send()]).toEqual([200, 200])
    const headers = { host: 'sink.example', 'x-a': 'b', 'content-length': '2' }
    expect(sink.requests[0]).toEqual({ path: '/a?b', headers, body: Buffer.from('hi') })
    expect(sink.connections.size).toBe(1)
    await pause(clock, 5_000)
    expect([sink.connections.size, clock.timers]).toEqual([0, 0])
  }))

test('a connection to another server takes the place of an idle one', () =>
  play(async ({ client, send }) => {
    await send()
    await send({ url: new URL(`http://${SINK_IP}/`) })
    expect(client.connections).toBe(1)
  }))

test.each(['hang', 'trickle'] as const)('a server that would %s forever is left at the deadline', action =>
  play(async ({ clock, sink, send }) => {
    sink.respond = () => action
    const beganMs = clock.mono()
    expect(await send()).toBe('ETIMEDOUT')
    expect(clock.mono() - beganMs).toBeCloseTo(TIMEOUT_MS)
    await pause(clock, 100)
    expect(sink.connections.size).toBe(0)
  }),
)

test('a kept connection that the server has closed is replaced, but a new one is not', () =>
  play(async ({ sink, send }) => {
    await send()
    for (const connection of sink.connections) connection.destroy()
    expect(await send()).toBe(200)
    sink.respond = () => 'reset'
    expect(await send()).toBe('ECONNRESET')
    expect(sink.requests).toHaveLength(4)
  }))

test('the next address of a name is tried if one refuses or is silent', () =>
  play(async ({ network, send }) => {
    network.aliases.set('sink.example', ['192.0.2.1'])
    expect(await send()).toBe('ECONNREFUSED')
    network.aliases.set('sink.example', ['192.0.2.1', '192.0.2.2', SINK_IP])
    network.cut('client', '192.0.2.2')
    expect(await send()).toBe(200)
  }))

test('a busy client follows a changed name after a minute', () =>
  play(async ({ clock, network, send }) => {
    await send()
    network.aliases.set('sink.example', ['192.0.2.1'])
    while ((await send()) === 200) await pause(clock, 3_000)
    expect(clock.mono()).toBeLessThan(70_000)
  }))

test('nothing is sent if a header or the path could begin another request', () =>
  play(async ({ sink, send }) => {
    const requests = [
      { headers: [['a', 'b\r\nc: d']] },
      { headers: [['a: b', 'c']] },
      { path: '/ x' },
    ] as const
    for (const request of requests) expect(await send(request)).toBe('EINVAL')
    expect(sink.requests).toEqual([])
  }))

test('closing ends the requests in flight, also those that still connect, and leaves no timer', () =>
  play(async ({ clock, sink, client, send }) => {
    sink.respond = () => 'hang'
    const first = send()
    await pause(clock, 100)
    const second = send()
    client.close()
    expect([await first, await second, await send()]).toEqual(Array(3).fill('ECANCELED'))
    await pause(clock, 100)
    expect([sink.connections.size, clock.timers]).toEqual([0, 0])
  }))
