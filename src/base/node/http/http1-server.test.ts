/**
 * @module-tag system
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { afterEach, expect, test } from 'vitest'
import { admitAll } from '../../../../test/support/fakes/admit-all.ts'
import { ManualClock } from '../../../../test/support/fakes/manual-clock.ts'
import type { HttpRequest, HttpResponse, ServeOptions } from '../../http/http.ts'
import type { Listener } from '../../network.ts'
import { SchedulingGroup } from '../../scheduling/scheduling-group.ts'
import type { Http1ServerLimits } from './http1-server.ts'
import { NodeHttpServer } from './node-http-server.ts'

const listeners: Listener[] = []
afterEach(async () => {
  for (const listener of listeners.splice(0)) await listener.close()
})

async function serve(
  respond: (request: HttpRequest) => HttpResponse | Promise<HttpResponse>,
  limits: Partial<Http1ServerLimits> = {},
  http2?: ServeOptions['http2'],
): Promise<{ url: string; listener: Listener }> {
  const handler = async (request: HttpRequest) => respond(request)
  const listener = await new NodeHttpServer(limits).serve(
    { host: '127.0.0.1', port: 0 },
    { handler, admit: admitAll, http2 },
  )
  listeners.push(listener)
  return { url: `http://127.0.0.1:${listener.address.port}`, listener }
}

const hello = { status: 200, headers: { 'content-type': 'text/plain' }, body: 'hellö' }

test('answers HEAD without a body', async () => {
  const { url } = await serve(() => hello)
  const response = await fetch(url, { method: 'HEAD' })
  expect(response.headers.get('content-length')).toBe('6')
  expect(await response.text()).toBe('')
})

test('closes the connection after the response if the handler has not read the body', async () => {
  const { url } = await serve(() => hello)
  const response = await fetch(url, { method: 'POST', body: 'x'.repeat(1_000) })
  expect(response.headers.get('connection')).toBe('close')
})

test('takes the body of a refused client that does not wait for the status 100 that it has asked for', async () => {
  const { listener } = await serve(() => hello)
  const socket = connect({ port: listener.address.port, host: '127.0.0.1', allowHalfOpen: true })
  const body = Buffer.alloc(8 << 20)
  socket.write(`PUT / HTTP/1.1\r\nhost: a\r\nexpect: 100-continue\r\ncontent-length: ${body.length}\r\n\r\n`)
  expect(String(await once(socket, 'data'))).toContain('200 OK')
  socket.end(body)
  expect(await once(socket.resume(), 'close')).toEqual([false])
})

test.each([
  ['bytes that are not HTTP', Buffer.from('0000000e0003000100000001ffff00000000', 'hex'), '400'],
  ['headers without end', Buffer.from(`GET / HTTP/1.1\r\nx: ${'y'.repeat(20_000)}`), '431'],
])('refuses %s', async (_, bytes, status) => {
  const { listener } = await serve(() => hello)
  const socket = connect(listener.address.port, '127.0.0.1')
  socket.on('error', () => {})
  let answer = ''
  socket.on('data', chunk => {
    answer += chunk
  })
  socket.write(bytes)
  await once(socket, 'close')
  expect(answer).toContain(status)
})

/** Connects to the server and sends bytes. `closed` resolves when the connection is closed. */
async function dial(
  { address }: Listener,
  bytes: string,
  localAddress = '127.0.0.1',
): Promise<{ socket: Socket; closed: Promise<unknown> }> {
  const socket = connect({ port: address.port, host: '127.0.0.1', localAddress })
  socket.on('error', () => {})
  const closed = once(socket, 'close')
  await once(socket, 'connect')
  socket.write(bytes)
  return { socket, closed }
}

test('closes connections with an unfinished request or an unread response', async () => {
  const large = { ...hello, body: 'x'.repeat(20 << 20) }
  const { listener } = await serve(() => large, { requestMs: 50, stalledMs: 100 })
  const slow = await dial(listener, 'GET / HTTP/1.1\r\n')
  slow.socket.resume()
  const deaf = await dial(listener, 'GET / HTTP/1.1\r\nhost: a\r\n\r\n')
  await slow.closed
  // The client does not read until the server has had enough time to close the connection. Then the client
  // must read all received bytes. Otherwise it would not notice that the connection was closed.
  await new Promise(resolve => setTimeout(resolve, 300))
  deaf.socket.resume()
  await deaf.closed
  expect(deaf.socket.bytesRead).toBeLessThan(20 << 20)
})

test('sends a part that many responses share between their own parts', async () => {
  const shared = Buffer.alloc(100_000, 'x')
  const { url } = await serve(request => ({
    status: 200,
    async body(write) {
      for (let count = 0; count < 20; count++) for (const part of [request.url, shared]) await write(part)
    },
  }))
  for (const path of ['/a', '/b']) {
    const text = await (await fetch(url + path)).text()
    expect(text.replaceAll(String(shared), '*')).toBe(`${path}*`.repeat(20))
  }
})

test('limits the number of connections', async () => {
  const { url, listener } = await serve(() => hello, { connectionsMax: 2 })
  const held = [await dial(listener, ''), await dial(listener, '')]
  const refused = await dial(listener, '')
  refused.socket.resume()
  await refused.closed
  for (const { socket, closed } of held) {
    socket.destroy()
    await closed
  }
  const status = async () => (await fetch(url).catch(() => undefined))?.status
  await expect.poll(status, { timeout: 10_000 }).toBe(200)
})

test.runIf(process.platform === 'linux')('one address cannot keep the others from a full port', async () => {
  const { url, listener } = await serve(
    () => hello,
    { connectionsMax: 2 },
    () => Promise.reject(),
  )
  const hold = async () => {
    const held = await dial(listener, 'GET / HTTP/1.1\r\nhost: a\r\n\r\n', '127.0.0.2')
    await once(held.socket, 'data')
    return held
  }
  const [oldest] = [await hold(), await hold()]
  expect((await fetch(url)).status).toBe(200)
  await oldest.closed
})

test('clients of a full port wait, and busy or idle connections of their address make room', async () => {
  const { listener } = await serve(
    () => hello,
    { connectionsMax: 2 },
    () => Promise.reject(),
  )
  const request = 'GET / HTTP/1.1\r\nhost: a\r\n\r\n'
  const ask = async () => {
    const client = await dial(listener, request)
    const [answer] = await Promise.race([once(client.socket, 'data'), client.closed.then(() => [''])])
    return { ...client, status: String(answer).slice(9, 12) }
  }
  const [busy, idle] = [await ask(), await ask()]
  busy.socket
    .on('data', bytes => /connection: close/i.test(String(bytes)) || busy.socket.write(request))
    .write(request)
  const clients = await Promise.all(Array.from({ length: 40 }, ask))
  expect(new Set(clients.map(({ status }) => status))).toEqual(new Set(['200']))
  await busy.closed
  await Promise.all([ask(), ask()])
  await idle.closed
})

test('bodies in tiny chunks arrive whole, and take turns', async () => {
  const turn = { bytes: 0, bytesMax: 0 }
  let parts = 0
  const { listener } = await serve(async ({ body }) => {
    let bytes = 0
    for await (const { length } of body) {
      if (turn.bytes === 0) setImmediate(() => (turn.bytes = 0))
      turn.bytes += length
      turn.bytesMax = Math.max(turn.bytesMax, turn.bytes)
      bytes += length
      parts++
    }
    return { status: 200, body: `${bytes} bytes` }
  })
  const chunks = '1\r\na\r\n'.repeat(10_000)
  const request = `PUT / HTTP/1.1\r\nhost: a\r\ntransfer-encoding: chunked\r\n\r\n`
  const clients = await Promise.all(
    [0, 1, 2, 3, 4, 5].map(number => dial(listener, number < 3 ? request : '')),
  )
  const answers = clients.map(({ socket }) => once(socket, 'data'))
  for (const { socket } of clients) socket.write(`${socket.bytesWritten ? '' : request}${chunks}0\r\n\r\n`)
  for (const answer of answers) expect(String(await answer)).toContain('10000 bytes')
  expect(turn.bytesMax).toBeLessThan(25_000)
  expect(parts).toBeLessThan(15_000)
})

test('closes a connection that sends another request before the response', async () => {
  let asked = 0
  let letGo = () => {}
  const gate = new Promise<void>(resolve => {
    letGo = resolve
  })
  const { listener } = await serve(async () => {
    asked++
    await gate
    return hello
  })
  let parsed = 0
  const count = () => void parsed++
  subscribe('http.server.request.start', count)
  const socket = connect(listener.address.port, '127.0.0.1')
  socket.on('error', () => {})
  socket.write('GET / HTTP/1.1\r\nHost: x\r\n\r\n'.repeat(50))
  await once(socket.resume(), 'close')
  unsubscribe('http.server.request.start', count)
  letGo()
  expect({ asked, parsed }).toEqual({ asked: 1, parsed: 2 })
})

test('requests without a host get 400, and have the same limits as others', async () => {
  const { listener } = await serve(() => hello)
  const request = 'GET / HTTP/1.1\r\n\r\n'
  const { socket, closed } = await dial(listener, request)
  expect(String(await once(socket, 'data'))).toMatch(/^HTTP\/1\.1 400 /)
  await closed
  let parsed = 0
  const count = () => void parsed++
  subscribe('http.server.request.start', count)
  const flood = await dial(listener, request.repeat(50))
  flood.socket.resume()
  await flood.closed
  unsubscribe('http.server.request.start', count)
  expect(parsed).toBe(2)
})

test('answers several requests on one connection, one after another', async () => {
  const { listener } = await serve(() => hello)
  const socket = connect(listener.address.port, '127.0.0.1').setEncoding('utf8')
  for (let i = 0; i < 3; i++) {
    socket.write('GET / HTTP/1.1\r\nHost: x\r\n\r\n')
    const [answer] = await once(socket, 'data')
    expect(answer).toMatch(/^HTTP\/1\.1 200 OK/)
  }
  socket.destroy()
})

test('closes the connection with the oldest unread response when their memory is full', async () => {
  const body = Buffer.alloc(32 << 20)
  const { url } = await serve(() => ({ status: 200, body }), { unreadBytesMax: 2 * body.length })
  const responses = [await fetch(url), await fetch(url), await fetch(url)]
  const outcomes = await Promise.allSettled(responses.map(response => response.arrayBuffer()))
  expect(outcomes.map(({ status }) => status)).toEqual(['rejected', 'fulfilled', 'fulfilled'])
})

test('clients that hang up cannot queue any number of requests, nor keep out health checks', async () => {
  const work = Promise.withResolvers<HttpResponse>()
  const respond = ({ url, disconnect }: HttpRequest) => {
    if (url !== '/slow') return hello
    disconnect!()
    return work.promise
  }
  const { url, listener } = await serve(respond, {
    connectionsMax: 10,
    prefers: path => path === '/health',
    isUrgent: path => path === '/renew',
  })
  for (let count = 0; count < 110; count++) {
    const socket = connect(listener.address.port, '127.0.0.1').resume()
    socket.write('GET /slow HTTP/1.1\r\nhost: a\r\n\r\n')
    await once(socket, 'close')
  }
  expect((await fetch(url)).status).toBe(503)
  expect((await fetch(`${url}/health`)).status).toBe(200)
  expect((await fetch(`${url}/renew`)).status).toBe(200)
  work.resolve(hello)
  expect((await fetch(url)).status).toBe(200)
})

test('abandoned requests that only claim to be urgent do not keep out those that are', async () => {
  const work = Promise.withResolvers<HttpResponse>()
  const respond = ({ method, disconnect }: HttpRequest) => {
    if (method === 'GET') return hello
    disconnect!()
    return work.promise
  }
  const { url, listener } = await serve(respond, { connectionsMax: 10, isUrgent: () => true })
  for (let count = 0; count < 110; count++) {
    const { socket, closed } = await dial(
      listener,
      'POST / HTTP/1.1\r\nhost: a\r\ntransfer-encoding: chunked\r\n\r\n',
    )
    socket.resume()
    await closed
  }
  expect((await fetch(url)).status).toBe(200)
  work.resolve(hello)
})

test('answers an urgent request while background work has to wait, unless its body is large', async () => {
  const rest = Promise.withResolvers<() => void>()
  const core = { offer() {}, rest: (_ms: number, resume: () => void) => rest.resolve(resume) }
  const clock = Object.assign(new ManualClock(), { core })
  const begun: string[] = []
  const respond = async ({ url, body }: HttpRequest): Promise<HttpResponse> => {
    await body.read(1_000)
    begun.push(url)
    return { status: 200, body: write => write('a').then(() => write('b')) }
  }
  const { url } = await serve(respond, { clock, isUrgent: path => path === '/urgent' })
  clock.scheduler.clients.record(0, 0)
  const group = new SchedulingGroup(clock, 'background')
  for (let step = 0; step < 2; step++) void group.yield().then(() => clock.freeze(10))
  const resume = await rest.promise
  const post = (body: string | ReadableStream) =>
    fetch(`${url}/urgent`, { method: 'POST', body, duplex: 'half' })
  const chunked = (bytes: number) => ReadableStream.from([Buffer.alloc(bytes)])
  const others = [fetch(`${url}/other`), post('x'.repeat(1_000)), post(chunked(1_000))]
  await expect.poll(() => clock.scheduler.background.length).toBe(4)
  expect(await (await fetch(`${url}/urgent`)).text()).toBe('ab')
  expect(await (await post(chunked(20))).text()).toBe('ab')
  expect(begun).toEqual(['/urgent', '/urgent'])
  clock.freeze(1_000)
  resume()
  for (const other of others) expect(await (await other).text()).toBe('ab')
})
