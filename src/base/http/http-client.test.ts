/**
 * @module-tag system
 */
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { describe, expect, onTestFinished, test } from 'vitest'
import { MemorySink, SINK_IP } from '../../../test/support/fakes/memory-sink.ts'
import { certificateText } from '../../../test/support/fixtures/certificates.ts'
import { SimulatedHost, Simulation } from '../../../test/support/harness/simulation/simulation.ts'
import { pause } from '../clock.ts'
import { NodeClock } from '../node/node-clock.ts'
import { NodeNetwork } from '../node/node-network.ts'
import { HttpClient } from './http-client.ts'
import type { OutgoingRequest } from './http-round-trip.ts'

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

test('an idle connection on which the server sends bytes is closed', () =>
  play(async ({ clock, sink, client, send }) => {
    await send()
    for (const connection of sink.connections) connection.send([Buffer.from('HTTP/1.1 408 Timeout\r\n\r\n')])
    await pause(clock, 100)
    expect([client.connections, sink.connections.size, await send()]).toEqual([0, 0, 200])
  }))

describe.each(['http', 'https'])('on real sockets with %s', scheme => {
  async function serve(respond: RequestListener) {
    const pem = certificateText('server.pem')
    const server =
      scheme === 'http' ? createServer(respond) : createTlsServer({ key: pem, cert: pem }, respond)
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const context = {
      authorities: certificateText('authority.pem'),
      versions: { oldest: 'TLSv1.2', newest: 'TLSv1.3' },
    } as const
    const tls = { context: () => context, checksName: true }
    const client = new HttpClient({
      network: new NodeNetwork(),
      clock: new NodeClock(),
      tls,
      bodyBytesMax: 1e7,
    })
    onTestFinished(() => {
      client.close()
      server.close().closeAllConnections()
    })
    const url = new URL(`${scheme}://localhost:${(server.address() as AddressInfo).port}/`)
    const send = (body: OutgoingRequest['body']) =>
      client.send({ method: 'POST', url, headers: [], body }, 20_000)
    return { server, client, send }
  }

  test('large and streamed bodies share a connection, which is replaced when the server closes it', async () => {
    const { server, send } = await serve((request, response) => request.pipe(response))
    let connections = 0
    server.on('connection', () => connections++)
    const bytes = Buffer.alloc(2e6, 'abcdefg')
    async function* pieces() {
      yield* [bytes.subarray(0, 1e6), bytes.subarray(1e6)]
    }
    for (const body of [bytes, { length: bytes.length, pieces }, bytes])
      expect((await send(body)).body.equals(bytes)).toBe(true)
    expect(connections).toBe(1)
    server.closeAllConnections()
    expect([String((await send(Buffer.from('a'))).body), connections]).toEqual(['a', 2])
  })

  test('an early response ends a streamed body and its connection', async () => {
    const { client, send } = await serve((_, response) => response.writeHead(413).end())
    const ended = Promise.withResolvers<void>()
    async function* pieces() {
      try {
        for (;;) yield Buffer.alloc(1e6)
      } finally {
        ended.resolve()
      }
    }
    expect([(await send({ length: 1e12, pieces })).status, client.connections]).toEqual([413, 0])
    await ended.promise
  })
})
