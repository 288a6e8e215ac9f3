/**
 * @module-tag system
 */
import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { connect as connectHttp2, type OutgoingHttpHeaders } from 'node:http2'
import { connect, type Socket } from 'node:net'
import { buffer, text } from 'node:stream/consumers'
import { connect as connectTls } from 'node:tls'
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { PREFACE } from '../../../../test/support/clients/frame-client.ts'
import { FrameType, frameOf, settingsFrame } from '../../../../test/support/clients/http2/http2-frames.ts'
import type { SentHeaders } from '../../../../test/support/clients/port-client.ts'
import { admitAll } from '../../../../test/support/fakes/admit-all.ts'
import { ManualClock } from '../../../../test/support/fakes/manual-clock.ts'
import { certificateText } from '../../../../test/support/fixtures/certificates.ts'
import type { Clock } from '../../clock.ts'
import { ConnectionQueue } from '../../connection-queue.ts'
import { describeHttpServer, type Exchange } from '../../http/http.contract.ts'
import type { HttpHandler, ServeOptions, WritePart } from '../../http/http.ts'
import type { Address, AdmitConnection, Listener } from '../../network.ts'
import { CLIENT_HOST, DEFAULT_RPC_LIMITS } from '../../rpc.ts'
import type { TlsServer } from '../../tls.ts'
import { NodeNetwork } from '../node-network.ts'
import { RpcClient } from '../rpc-client.ts'
import { NodeHttpServer } from './node-http-server.ts'

const listeners: Listener[] = []
const sockets: Socket[] = []
afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy()
  for (const listener of listeners.splice(0)) await listener.close()
})

/** Returns a handler that answers with the request, if its body is not too large. */
const echoUpTo =
  (bytesMax: number): HttpHandler =>
  async ({ method, url, body }) => ({ status: 200, body: `${method} ${url} ${await body.read(bytesMax)}` })

/** The procedure returns what it has received, and so does every path of HTTP. */
const echo = {
  admit: admitAll,
  http2: async () => ({
    methods: new Map([['/test/Echo', { unary: async (request: Buffer) => request }]]),
    limits: DEFAULT_RPC_LIMITS,
  }),
  handler: echoUpTo(1 << 20),
} satisfies ServeOptions

const certificate = certificateText('server.pem')
const context = { key: certificate, certificate, versions: { oldest: 'TLSv1.2', newest: 'TLSv1.3' } } as const
const TLS: TlsServer = { context: () => context, clientCertificates: 'none', handshakeMs: 5_000 }

const endOf = (signal: AbortSignal) =>
  new Promise<void>(resolve => signal.addEventListener('abort', () => resolve()))

async function serve(
  services: Partial<ServeOptions> = {},
  limits?: ConstructorParameters<typeof NodeHttpServer>[0],
  tls?: TlsServer,
) {
  const address = { host: '127.0.0.1', port: 0 }
  const listener = await new NodeHttpServer(limits).serve(address, { ...echo, ...services, tls })
  listeners.push(listener)
  const { port } = listener.address
  return {
    url: `http://127.0.0.1:${port}`,
    port,
    open() {
      const socket = connect(port, '127.0.0.1')
      sockets.push(socket)
      return socket
    },
  }
}

async function call(port: number, message: string): Promise<string> {
  const client = await RpcClient.connect([`127.0.0.1:${port}`], 5_000)
  try {
    return String(await client.call('/test/Echo', Buffer.from(message)))
  } finally {
    client.close()
  }
}

/** Begins a request with Node's client for HTTP/1.1. */
async function openHttp1(address: Address, line: string, sent: SentHeaders): Promise<Exchange> {
  const [method, path] = line.split(' ')
  const asking = request({
    ...address,
    method,
    path,
    agent: false,
    headers: { connection: 'keep-alive', ...sent },
  })
  const responded = once(asking, 'response') as Promise<[IncomingMessage]>
  responded.catch(() => {}) // some tests never look at the response
  asking.on('error', () => {}).flushHeaders()
  const exchange: Exchange = {
    headers: {},
    write: (bytes, isLast) =>
      new Promise(resolve => (isLast ? asking.end(bytes, resolve) : asking.write(bytes, () => resolve()))),
    async *body() {
      yield* (await responded)[0]
    },
    async whole() {
      const [response] = await responded
      return {
        status: response.statusCode!,
        headers: response.headers as SentHeaders,
        body: await buffer(response),
      }
    },
    cancel: () => void asking.destroy(),
  }
  asking.on('continue', () => (exchange.headers = { ':status': '100' }))
  return exchange
}

const subjectOf = (clock: Clock) => ({ server: new NodeHttpServer({ clock }), network: new NodeNetwork() })
describeHttpServer('HTTP/2', subjectOf)
describeHttpServer('HTTP/1.1', clock => ({ ...subjectOf(clock), open: openHttp1 }))

test('each part of an answer has a chunk of its own', async () => {
  const parts = ['one\n', 'two\n', 'three\n']
  const body = async (write: WritePart) => {
    for (const part of parts) await write(part)
  }
  const { open } = await serve({ handler: async () => ({ status: 200, body }) })
  const socket = open()
  socket.write('GET / HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n')
  const [, chunks] = (await text(socket)).split(/\r\n\r\n(.*)/s)
  expect(chunks).toBe('4\r\none\n\r\n4\r\ntwo\n\r\n6\r\nthree\n\r\n0\r\n\r\n')
})

test.each([false, true])('a slow client gets parts that change once they are sent (TLS: %s)', async isTls => {
  const parts = Array.from({ length: 60 }, (_, at) => Buffer.alloc(at % 3 ? 300_000 : 100, at + 1))
  const whole = Buffer.concat(parts)
  const body = async (write: WritePart) => {
    for (const part of parts) await write(part, () => part.fill(0))
  }
  const handler = async () => ({ status: 200, headers: { 'content-length': `${whole.length}` }, body })
  const { open } = await serve({ handler }, undefined, isTls ? TLS : undefined)
  const socket = isTls ? connectTls({ socket: open(), rejectUnauthorized: false }) : open()
  socket.write('GET / HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n')
  await expect.poll(() => parts[1]![0]).toBe(0)
  expect((await buffer(socket)).subarray(-whole.length).equals(whole)).toBe(true)
  expect(parts.filter(part => part[0] !== 0)).toHaveLength(0)
})

describe.each([false, true])('a streamed body for a client of HTTP/1.0 (TLS: %s)', isTls => {
  async function download() {
    const end = Promise.withResolvers<void>()
    const body = () => end.promise
    const handler = async () => ({ status: 200, body })
    const { open } = await serve({ handler }, undefined, isTls ? TLS : undefined)
    const socket = isTls ? connectTls({ socket: open(), rejectUnauthorized: false }) : open()
    socket.write('GET / HTTP/1.0\r\n\r\n')
    await once(socket, 'readable')
    return { end, socket, outcome: text(socket).catch(error => error.code) }
  }

  test('ends with the connection', async () => {
    const { end, outcome } = await download()
    end.resolve()
    expect(await outcome).toContain('200 OK')
  })

  test('does not look complete if it fails', async () => {
    const { end, outcome } = await download()
    end.reject(new Error('failed'))
    expect(await outcome).toBe('ECONNRESET')
  })

  test('does not look complete if the client closes its own half', async () => {
    const { socket, outcome } = await download()
    socket.end()
    expect(await outcome).toBe('ECONNRESET')
  })

  test('does not look complete if the server stops', async () => {
    const { outcome } = await download()
    await listeners.pop()!.close()
    expect(await outcome).toBe('ECONNRESET')
  })
})

describe('before the server knows that a download has ended', () => {
  async function askEarly(requests: number) {
    const steps: string[] = []
    const end = Promise.withResolvers<void>()
    const handler: HttpHandler = async ({ url }) => {
      steps.push(url)
      if (url !== '/download') return { status: 200, body: url }
      const body = (write: WritePart) => end.promise.then(() => write('done'))
      return { status: 200, headers: { 'content-length': '4' }, body }
    }
    const { open, url } = await serve({ handler })
    const socket = open()
    socket.write('GET /download HTTP/1.1\r\nhost: a\r\n\r\n')
    await once(socket, 'readable')
    const received = text(socket).catch(() => '')
    const head = 'GET /next HTTP/1.1\r\nhost: a\r\n'
    socket.write(`${`${head}\r\n`.repeat(requests - 1)}${head}connection: close\r\n\r\n`)
    await fetch(`${url}/other`)
    end.resolve()
    return { steps, received: await received }
  }

  test('the next request of its client waits for that', async () => {
    const { steps, received } = await askEarly(1)
    expect(steps).toEqual(['/download', '/other', '/next'])
    expect(received).toMatch(/doneHTTP.*\/next$/s)
  })

  test.each([false, true])('an upload waits while the socket is full (TLS: %s)', async isTls => {
    const handler: HttpHandler = async request =>
      request.url === '/download' ? { status: 200, body: Buffer.alloc(16 << 20) } : echo.handler(request)
    const { open } = await serve({ handler }, undefined, isTls ? TLS : undefined)
    const socket = isTls ? connectTls({ socket: open(), rejectUnauthorized: false }) : open()
    socket.write('GET /download HTTP/1.1\r\nhost: a\r\n\r\n')
    await once(socket, 'readable')
    const body = 'abcde'.repeat(40_000)
    const head = `PUT / HTTP/1.1\r\nhost: a\r\nconnection: close\r\ncontent-length: ${body.length}\r\n\r\n`
    socket.write(head + body)
    expect((await buffer(socket)).includes(`PUT / ${body}`)).toBe(true)
  })

  test('a client that sends two more requests is disconnected', async () => {
    expect((await askEarly(2)).steps).toEqual(['/download', '/other'])
  })
})

test.each([
  [200, '0'],
  [204, null],
  [304, null],
])('an answer with status %i has the length %s', async (status, length) => {
  const { url } = await serve({ handler: async () => ({ status }) })
  expect((await fetch(url)).headers.get('content-length')).toBe(length)
  expect((await fetch(url)).status).toBe(status)
})

test('tells the address of a client of HTTP/1.1 like that of others', async () => {
  const { url } = await serve({
    handler: async ({ header }) => ({ status: 200, body: `${header(CLIENT_HOST)}` }),
  })
  expect(await (await fetch(url)).text()).toBe('127.0.0.1')
})

test('a client of HTTP/1.1 does not open the procedures', async () => {
  let opened = 0
  const open = async () => {
    opened++
    return echo.http2()
  }
  const { url, port } = await serve({ http2: open })
  await fetch(url)
  expect(opened).toBe(0)
  await call(port, 'hello')
  expect(opened).toBe(1)
})

test('closes while the procedures open, which may take any time', async () => {
  const opening = Promise.withResolvers<void>()
  const open = () => {
    opening.resolve()
    return new Promise<never>(() => {})
  }
  const listener = await new NodeHttpServer().serve({ host: '127.0.0.1', port: 0 }, { ...echo, http2: open })
  const calling = call(listener.address.port, 'hello')
  calling.catch(() => {})
  await opening.promise
  await listener.close()
  await expect(calling).rejects.toThrow()
})

test.each(['without', 'with'])(
  'no frame is lost that arrives while the procedures open, %s TLS',
  async kind => {
    const opening = Promise.withResolvers<void>()
    const http2 = () => opening.promise.then(echo.http2)
    const { port } = await serve({ http2 }, {}, kind === 'with' ? TLS : undefined)
    const address = { port, host: '127.0.0.1', rejectUnauthorized: false }
    const socket = kind === 'with' ? connectTls(address) : connect(address)
    sockets.push(socket.setNoDelay())
    let received = ''
    socket.on('data', bytes => {
      received += bytes
    })
    for (const part of [PREFACE, settingsFrame([]), frameOf(FrameType.PING, 0, 0, Buffer.from('is there'))]) {
      await new Promise(resolve => socket.write(part, resolve))
      await new Promise(resolve => setTimeout(resolve, 20)) // so that the server reads each part by itself
    }
    opening.resolve()
    await expect.poll(() => received, { timeout: 5_000 }).toContain('is there')
  },
)

test('a port with TLS answers the challenge of ACME, and still offers HTTP/2', async () => {
  const { port } = await serve({}, {}, { ...TLS, answerChallenge: () => context })
  for (const protocol of ['acme-tls/1', 'h2', 'http/1.1']) {
    const socket = connectTls({
      port,
      host: '127.0.0.1',
      servername: 'a.test',
      ALPNProtocols: [protocol],
      rejectUnauthorized: false,
    })
    sockets.push(socket.on('error', () => {}))
    await new Promise(resolve => socket.once('secureConnect', resolve))
    expect(socket.alpnProtocol).toBe(protocol)
    if (protocol === 'h2') continue
    socket.write('GET /a HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n')
    expect((await text(socket).catch(String)).includes('GET /a')).toBe(protocol === 'http/1.1')
  }
})

test('the protocol is found when the first bytes come one by one', async () => {
  const { open } = await serve()
  const socket = open()
  for (const byte of 'PUT /slow HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n') {
    await new Promise(resolve => socket.write(byte, resolve))
  }
  expect(await text(socket)).toContain('PUT /slow')
})

test('clients that are silent or slow are disconnected', async () => {
  const { open } = await serve({}, { silenceMs: 100, requestMs: 100 })
  const starts = ['', 'PR', 'GET / HTTP/1.1\r\n', 'POST / HTTP/1.1\r\nhost: a\r\ncontent-length: 5\r\n\r\nab']
  const ends = starts.map(async start => {
    const socket = open()
    socket.write(start)
    return text(socket)
  })
  for (const end of await Promise.all(ends)) expect(end).toMatch(/^$|^HTTP\/1.1 408/)
})

describe('the place of a connection', () => {
  /** Serves clients, of whom one at a time may stay connected. */
  async function serveOne(tls?: TlsServer) {
    let taken = 0
    let freed = 0
    let seen = 0
    const admit: AdmitConnection = ({ remote, descriptor }) => {
      expect([remote.host, descriptor]).toEqual(['127.0.0.1', expect.any(Number)])
      if (taken > 0) return undefined
      taken++
      return () => {
        taken--
        freed++
      }
    }
    const served = await serve({ admit }, {}, tls)
    /** Resolves when one more client has come and gone than at the last call. */
    const whenFree = async () => {
      for (seen++; freed < seen;) await new Promise(resolve => setTimeout(resolve, 5))
    }
    return { ...served, whenFree }
  }

  test('is free again when a client has gone, whatever it speaks', async () => {
    const { open, port, url, whenFree } = await serveOne()
    for (let i = 0; i < 2; i++) {
      open().end()
      await whenFree()
      const socket = open()
      socket.write('GET / HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n')
      expect(await text(socket)).toContain('200')
      await whenFree()
      const client = await RpcClient.connect([`127.0.0.1:${port}`], 5_000)
      expect(String(await client.call('/test/Echo', Buffer.from('a')))).toBe('a')
      await expect(fetch(url)).rejects.toThrow()
      expect(await text(open())).toBe('')
      expect(String(await client.call('/test/Echo', Buffer.from('b')))).toBe('b')
      client.close()
      await whenFree()
    }
  })

  test('is free again after a connection with TLS, or a handshake that has failed', async () => {
    const certificate = certificateText('server.pem')
    const versions = { oldest: 'TLSv1.2', newest: 'TLSv1.3' } as const
    const context = { key: certificate, certificate, versions }
    const { open, port, whenFree } = await serveOne({
      ...{ context: () => context, clientCertificates: 'none', handshakeMs: 5_000 },
    })
    for (let i = 0; i < 2; i++) {
      open().end('no TLS')
      await whenFree()
      const client = await RpcClient.connect([`https://127.0.0.1:${port}`], 5_000, {
        ...{
          context: () => ({ versions, authorities: certificateText('authority.pem') }),
          checksName: false,
        },
      })
      expect(String(await client.call('/test/Echo', Buffer.from('a')))).toBe('a')
      expect(await text(open())).toBe('')
      client.close()
      await whenFree()
    }
  })
})

test.each([false, true])('uploads that have waited for a full port arrive intact (TLS: %s)', async isTls => {
  const [count, held] = [90, Promise.withResolvers<void>()]
  // Out of order, the parser would take the empty lines for padding, and then run the request behind them.
  const content = `${'\n'.repeat(80_000)}GET /smuggled HTTP/1.1\r\nhost: a\r\n\r\n`.padEnd(300_000)
  const seen: string[] = []
  const handler: HttpHandler = async ({ url, body }) => {
    seen.push(`${url} ${(await body.read(content.length)).length}`)
    await held.promise
    return { status: 204 }
  }
  const { port } = await serve({ handler }, { connectionsMax: count }, isTls ? TLS : undefined)
  const postAll = (url: string, body: string) =>
    Array.from({ length: count }, () => {
      const socket = isTls ? connectTls({ port, rejectUnauthorized: false }) : connect(port, '127.0.0.1')
      sockets.push(socket.on('error', () => {}).resume())
      socket.write(`POST ${url} HTTP/1.1\r\nhost: a\r\nconnection: close\r\n`)
      socket.write(`content-length: ${body.length}\r\n\r\n${body}`)
      return new Promise(resolve => socket.once('close', resolve))
    })
  const add = vi.spyOn(ConnectionQueue.prototype, 'add')
  onTestFinished(() => add.mockRestore())
  postAll('/hold', '')
  await expect.poll(() => seen.length, { timeout: 20_000 }).toBe(count)
  const closed = postAll('/upload', content)
  await expect.poll(() => add.mock.calls.length, { timeout: 20_000 }).toBe(count)
  held.resolve()
  await Promise.all(closed)
  expect(seen.slice(count)).toEqual(Array(count).fill(`/upload ${content.length}`))
})

describe.each([false, true])('a request with Upgrade (TLS: %s)', isTls => {
  const upgrade = 'GET /upgrade HTTP/1.1\r\nhost: a\r\nconnection: upgrade\r\nupgrade: h2c\r\n'
  const body = 'DELETE /smuggled HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n'
  const length = `content-length: ${body.length}\r\n\r\n`
  const post = `POST /next HTTP/1.1\r\nhost: a\r\n${length}`

  /** Sends each part after the response to the last one. Returns the served requests at the close. */
  async function send(...parts: string[]): Promise<string[]> {
    const seen: string[] = []
    const handler: HttpHandler = async ({ url, body }) => {
      seen.push(`${url} ${(await body.read(1_000)).length}`)
      return { status: 204 }
    }
    const { port } = await serve({ handler }, { requestMs: 600_000 }, isTls ? TLS : undefined)
    const socket = isTls ? connectTls({ port, rejectUnauthorized: false }) : connect(port, '127.0.0.1')
    sockets.push(socket.on('error', () => {}).on('data', () => socket.write(parts.shift() ?? '')))
    socket.write(parts.shift()!)
    await new Promise(resolve => socket.once('close', resolve))
    return seen
  }

  test('is served as any other, and keeps its connection', async () => {
    expect(await send(`${upgrade}\r\n`, upgrade + length + body, post + body, body)).toEqual([
      '/upgrade 0',
      `/upgrade ${body.length}`,
      `/next ${body.length}`,
      '/smuggled 0',
    ])
  })

  test.each([
    ['in the first read', []],
    ['in a later read', ['GET / HTTP/1.1\r\nhost: a\r\n\r\n']],
  ])('%s does not let the body of the next request run', async (_, before) => {
    expect(await send(...before, `${upgrade}\r\n${post}`, body)).not.toContain('/smuggled 0')
  })

  test.each(['gzip', 'xchunked'])('and the transfer coding %s is not served', async coding => {
    expect(await send(`${upgrade}transfer-encoding: ${coding}\r\n\r\n`, body)).toEqual([])
  })

  test.each([
    ['Upgrade', `${upgrade}${'a: b\r\n'.repeat(1_100)}transfer-encoding: gzip\r\n\r\n`],
    ['no Upgrade', `POST / HTTP/1.1\r\nhost: a\r\n${'a: b\r\n'.repeat(1_100)}${length}`],
  ])('or %s cannot hide its body behind a thousand headers', async (_, head) => {
    expect(await send(head + body)).toEqual([])
  })

  test('does not hide that the next bytes are no request', async () => {
    expect(await send(`${upgrade}\r\n`, '\x01'.repeat(100))).toEqual(['/upgrade 0'])
  })
})

test('a body that is too large is refused, and so are more bodies than fit into memory', async () => {
  const { url } = await serve({ handler: echoUpTo(1_000) }, { bodiesBytesMax: 900 })
  const statusOf = async (bytes: number) =>
    (await fetch(url, { method: 'POST', body: 'x'.repeat(bytes) })).status
  expect(await statusOf(1_001)).toBe(413)
  expect(await statusOf(901)).toBe(503)
  expect(await statusOf(900)).toBe(200)
  expect(await statusOf(900)).toBe(200)
})

test('a body of the size of a renewal is served while others take all the memory', async () => {
  const { url } = await serve({ handler: echoUpTo(1_000) }, { bodiesBytesMax: 0 })
  expect((await fetch(url, { method: 'POST', body: 'x'.repeat(100) })).status).toBe(200)
  expect((await fetch(url, { method: 'POST', body: 'x'.repeat(200) })).status).toBe(503)
})

test('a stream does not take the room for the bodies of others', async () => {
  const { url } = await serve(
    {
      handler: async ({ body, signal }) => {
        await body.read(900)
        return { status: 200, body: write => write('x').then(() => endOf(signal)) }
      },
    },
    { bodiesBytesMax: 900 },
  )
  const leaving = new AbortController()
  const open = async () =>
    (await fetch(url, { method: 'POST', body: 'x'.repeat(900), signal: leaving.signal })).status
  expect([await open(), await open()]).toEqual([200, 200])
  leaving.abort()
})

test('a stream ends when its client goes', async () => {
  const ended = Promise.withResolvers<void>()
  const { url } = await serve({
    handler: async ({ signal }) => ({
      status: 200,
      body: async write => {
        await write('first\n')
        await endOf(signal)
        ended.resolve()
      },
    }),
  })
  const leaving = new AbortController()
  const response = await fetch(url, { signal: leaving.signal })
  const reader = response.body!.getReader()
  expect(String(Buffer.from((await reader.read()).value!))).toBe('first\n')
  leaving.abort()
  await ended.promise
})

test('HEAD for a stream without end leaves the connection free for the next request', async () => {
  const { open } = await serve({
    handler: async () => ({ status: 200, body: () => new Promise(() => {}) }),
  })
  const socket = open().setEncoding('utf8')
  for (let i = 0; i < 2; i++) {
    socket.write('HEAD / HTTP/1.1\r\nhost: a\r\n\r\n')
    expect((await once(socket, 'data'))[0]).toMatch(/^HTTP\/1.1 200 OK.*\r\n\r\n$/s)
  }
})

test('a client with TLS that offers both protocols gets HTTP/2, as a proxy needs it', async () => {
  const { port } = await serve({}, {}, TLS)
  const chosen = async (...ALPNProtocols: string[]) => {
    const socket = connectTls({ host: '127.0.0.1', port, ALPNProtocols, rejectUnauthorized: false })
    sockets.push(socket)
    await once(socket, 'secureConnect')
    return socket.alpnProtocol
  }
  expect([await chosen('http/1.1', 'h2'), await chosen('http/1.1')]).toEqual(['h2', 'http/1.1'])
  expect(await chosen('http/1.0')).toBe('http/1.0')
})

describe('a request with HTTP/2 that does not use gRPC', () => {
  async function serveHttp2(services: Partial<ServeOptions> = {}) {
    const { url } = await serve(services)
    const session = connectHttp2(url).on('error', () => {})
    onTestFinished(() => session.destroy())
    const begin = (headers: OutgoingHttpHeaders = {}, body = '') =>
      session.request({ ':method': 'POST', ':path': '/a?b=1', ...headers }, { endStream: false }).end(body)
    const ask = async (headers?: OutgoingHttpHeaders, body?: string) => {
      const stream = begin(headers, body)
      const [answered] = await once(stream, 'response')
      return { status: answered[':status'], headers: answered, body: await text(stream) }
    }
    return { begin, ask }
  }

  test.each([0, 20_000, 100_000])('is answered with its body of %i bytes, announced or not', async bytes => {
    const { ask } = await serveHttp2()
    const body = 'x'.repeat(bytes)
    for (const headers of [{}, { 'content-length': bytes }, { 'content-type': 'application/grpc-web' }])
      expect(await ask(headers, body)).toMatchObject({ status: 200, body: `POST /a?b=1 ${body}` })
  })

  test('has its authority as host, and gets headers of any size', async () => {
    const location = 'x'.repeat(40_000)
    const { ask } = await serveHttp2({
      handler: async ({ header, clientHost }) => ({
        ...{ status: 307, headers: { Location: location } },
        body: `${header('host')} ${clientHost}`,
      }),
    })
    const answer = { status: 307, headers: { location, 'content-length': '19' } }
    const body = 'a.example 127.0.0.1'
    expect(await ask({ ':authority': 'a.example', host: 'localhost' })).toMatchObject({ ...answer, body })
    expect(await ask({ ':authority': 'a.example', ':method': 'HEAD' })).toMatchObject({ ...answer, body: '' })
  })

  test('never gets status 200 if it is not served', async () => {
    const { ask } = await serveHttp2({
      handler: ({ body }) => body.read(10).then(() => Promise.reject(new Error('broken'))),
    })
    expect([(await ask()).status, (await ask({}, 'x'.repeat(11))).status]).toEqual([500, 413])
  })

  test('gets a stream part by part, until it goes', async () => {
    const ended = Promise.withResolvers<void>()
    const { begin } = await serveHttp2({
      handler: async ({ signal }) => ({
        status: 200,
        body: write =>
          write('first\n')
            .then(() => endOf(signal))
            .then(ended.resolve),
      }),
    })
    const stream = begin()
    expect(String(await once(stream, 'data'))).toBe('first\n')
    stream.close(8)
    await ended.promise
  })

  test('gets a large body in pieces, and an error if that breaks off', async () => {
    async function* pieces(isBroken: boolean) {
      for (let i = 0; i < 3; i++) yield `${i}`.repeat(100_000)
      if (isBroken) throw new Error('broken')
    }
    const { ask } = await serveHttp2({
      handler: async ({ body }) => ({
        status: 200,
        body: async write => write(pieces((await body.read(10)).length > 0)),
      }),
    })
    expect((await ask()).body).toBe((await Array.fromAsync(pieces(false))).join(''))
    await expect(ask({}, 'break')).rejects.toThrow('INTERNAL_ERROR')
  })
})

describe('clients of HTTP/1.1 that do not read a large body', () => {
  async function stall(clients: number, partsBytes: number, stallMs?: number) {
    const clock = new ManualClock()
    const counts = { begun: 0, ended: 0 }
    async function* endless() {
      counts.begun++
      try {
        // More than the buffers of a socket take.
        for (;;) yield 'x'.repeat(16 << 20)
      } finally {
        counts.ended++
      }
    }
    let asked = 0
    const answer = async () => {
      asked++
      return { status: 200, stallMs, body: (write: WritePart) => write(endless()) }
    }
    const { open } = await serve({ handler: answer }, { clock, partsBytes })
    for (let i = 0; i < clients; i++)
      open()
        .on('error', () => {})
        .write('GET / HTTP/1.1\r\nhost: a\r\n\r\n')
    await expect.poll(() => asked).toBe(clients)
    /** Returns the time at which the first one is disconnected. */
    const whenEnded = async () => {
      while (counts.ended === 0) await clock.advance(1_000)
      return clock.mono()
    }
    return { counts, whenEnded }
  }

  test('wait for each other, and are disconnected soon', async () => {
    const { counts, whenEnded } = await stall(5, 2 << 20)
    expect(counts.begun).toBe(1)
    expect(await whenEnded()).toBeLessThan(60_000)
  })

  test('are disconnected after a minute if nobody needs their memory', async () => {
    const { whenEnded } = await stall(1, 64 << 20)
    expect(await whenEnded()).toBeGreaterThan(60_000)
    expect(await whenEnded()).toBeLessThan(120_000)
  })

  test('have more time if the response grants it', async () => {
    const { whenEnded } = await stall(1, 64 << 20, 300_000)
    expect(await whenEnded()).toBeGreaterThan(300_000)
    expect(await whenEnded()).toBeLessThan(360_000)
  })
})
