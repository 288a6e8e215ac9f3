/**
 * Contains the tests that every implementation of `HttpServer` must pass. They run with `NodeHttpServer` over
 * HTTP/1.1 and HTTP/2, and with `MemoryHttpServer`.
 */
import { describe, expect, onTestFinished, test } from 'vitest'
import { PortClient, type SentHeaders } from '../../../test/support/clients/port-client.ts'
import { admitAll } from '../../../test/support/fakes/admit-all.ts'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import type { Clock } from '../clock.ts'
import type { Address, Network } from '../network.ts'
import { DEFAULT_RPC_LIMITS, type RpcMethod } from '../rpc.ts'
import {
  HttpError,
  type HttpHandler,
  type HttpResponse,
  type HttpServer,
  type ServeOptions,
  type WritePart,
} from './http.ts'

/** A request and its response, as a client sees them. */
export type Exchange = Pick<
  Awaited<ReturnType<PortClient['open']>>,
  'headers' | 'write' | 'body' | 'whole' | 'cancel'
>

interface Subject {
  readonly server: HttpServer
  /** The network of the clients. */
  readonly network: Network
  /** Begins a request with HTTP/1.1. Without it, the tests use HTTP/2. */
  readonly open?: (address: Address, line: string, headers: SentHeaders) => Promise<Exchange>
}

const MEGABYTE = Buffer.alloc(1 << 20, 'abc')
/** More than any system buffers between two sockets. */
const BUFFERED_BYTES_MAX = 16 << 20
const NOTHING = Buffer.alloc(0)

const until = (condition: () => boolean) => expect.poll(condition, { timeout: 5_000, interval: 5 }).toBe(true)

const echo: HttpHandler = async ({ body }) => ({ status: 200, body: await body.read(200_000) })

const methods = new Map<string, RpcMethod>([
  ['/test/Echo', { unary: async request => request }],
  ['/test/Fail', { unary: () => Promise.reject(Object.assign(new Error('no'), { code: 7 })) }],
  [
    '/test/Chat',
    {
      async stream({ requests, send }) {
        for await (const request of requests) await send(request)
      },
    },
  ],
])

/** Writes 100 parts, each of which takes a millisecond. Returns the most that one turn has written. */
async function partsPerTurn(clock: ManualClock, write: () => Promise<void>): Promise<number> {
  let [parts, most] = [0, 0]
  for (let i = 0; i < 100; i++) {
    if (parts === 0) clock.soon(() => (parts = 0))
    most = Math.max(most, ++parts)
    clock.freeze(1)
    await write()
  }
  return most
}

/** `create` returns a server whose time limits follow the clock. */
export function describeHttpServer(name: string, create: (clock: Clock) => Subject): void {
  async function serve(handler: HttpHandler, options: Partial<ServeOptions> = {}) {
    const clock = new ManualClock()
    const subject = create(clock)
    const http2 = async () => ({ methods, limits: DEFAULT_RPC_LIMITS })
    const all = { admit: admitAll, handler, http2, ...options }
    const listener = await subject.server.serve({ host: '127.0.0.1', port: 0 }, all)
    onTestFinished(() => listener.close())
    const client = new PortClient(subject.network, listener.address)
    const open = (line: string, headers: SentHeaders = {}): Promise<Exchange> =>
      subject.open?.(listener.address, line, headers) ?? client.open(line, headers)
    const fetch = async (line: string, body: Buffer = NOTHING, headers?: SentHeaders) => {
      const exchange = await open(line, headers)
      void exchange.write(body, true)
      return exchange.whole()
    }
    const serveAgain = () => subject.server.serve(listener.address, all)
    return { clock, listener, client, open, fetch, serveAgain }
  }

  /** Serves a handler that reads the body in one of the two ways, and notes how that has ended. */
  async function serveReader(way: string) {
    const reading = { hasBegun: false, outcome: undefined as string | undefined }
    const served = await serve(async ({ body }) => {
      reading.hasBegun = true
      reading.outcome = await (way === 'whole' ? body.read(1_000) : Array.fromAsync(body)).then(
        () => 'complete',
        () => 'error',
      )
      return { status: 200 }
    })
    return { ...served, reading }
  }

  /** Serves one response, and notes the errors that the server reports for it. */
  async function serveResponse(respond: (signal: AbortSignal) => HttpResponse) {
    const errors: string[] = []
    const onError = (error: unknown) => void errors.push(String(error))
    return { ...(await serve(async ({ signal }) => ({ ...respond(signal), onError }))), errors }
  }

  describe(`${name}: a listener`, () => {
    test('lists the names of the headers', async () => {
      const { fetch } = await serve(async ({ headerNames }) => ({
        status: 200,
        body: [...headerNames!()].join(),
      }))
      const names = String((await fetch('GET /', NOTHING, { 'x-in': 'a' })).body).split(',')
      expect(names.filter(name => /^(?:x-|:)/.test(name))).toEqual(['x-in'])
    })

    test('passes on the method, the raw path and the headers, and sends the response', async () => {
      const { fetch } = await serve(async ({ method, url, header }) => ({
        ...{ status: 418, headers: { 'x-out': 'yes' } },
        body: `${method} ${url} ${header('x-in')} ö`,
      }))
      const { status, headers, body } = await fetch('PUT /b/a/../c//%2f?x=1', NOTHING, { 'x-in': 'a' })
      expect([status, headers['x-out'], String(body)]).toEqual([418, 'yes', 'PUT /b/a/../c//%2f?x=1 a ö'])
    })

    test.each(['whole', 'streamed'])('sends the bytes of headers as they are, with a %s body', async way => {
      const headers = { 'content-length': '1', 'content-disposition': '\xe4\xc3\xa4', 'x-out': '\xe4' }
      const body = way === 'whole' ? 'a' : (write: WritePart) => write('a')
      const { fetch } = await serve(async () => ({ status: 200, headers, body }))
      expect((await fetch('GET /')).headers).toMatchObject(headers)
    })

    test('answers with the response of an HttpError, and hides any other error', async () => {
      const { fetch } = await serve(async ({ url }) => {
        throw url === '/known' ? new HttpError({ status: 409 }) : new Error('secret')
      })
      expect((await fetch('GET /known')).status).toBe(409)
      const { status, body } = await fetch('GET /other')
      expect([status, body.includes('secret')]).toEqual([500, false])
    })

    test('serves gRPC on the same port', async () => {
      const { client, fetch } = await serve(echo)
      expect((await client.call('/test/Echo', MEGABYTE)).equals(MEGABYTE)).toBe(true)
      await expect(client.call('/test/Fail')).rejects.toMatchObject({ code: 7, message: 'no' })
      const chat = await client.converse('/test/Chat')
      await chat.send(Buffer.from('a'))
      expect(String((await chat.responses.next()).value)).toBe('a')
      expect((await fetch('GET /')).status).toBe(200)
    })

    test('closes a connection that is not admitted', async () => {
      const { fetch } = await serve(echo, { admit: () => undefined })
      await expect(fetch('GET /')).rejects.toThrow()
    })

    test('has its port until it is closed, and then ends its requests and frees their places', async () => {
      const counts = { admitted: 0, running: 0 }
      const admit = () => {
        counts.admitted++
        return () => void counts.admitted--
      }
      const handler: HttpHandler = ({ signal }) => {
        counts.running++
        signal.addEventListener('abort', () => counts.running--)
        return new Promise(() => {})
      }
      const { fetch, listener, serveAgain } = await serve(handler, { admit })
      await expect(serveAgain()).rejects.toMatchObject({ code: 'EADDRINUSE' })
      const failed = expect(fetch('GET /')).rejects.toThrow()
      await until(() => counts.running === 1)
      await listener.close()
      await failed
      await until(() => counts.admitted === 0 && counts.running === 0)
    })
  })

  describe(`${name}: the body of a request`, () => {
    test.each([
      [0, 200],
      [20_000, 200],
      [200_000, 200],
      [200_001, 413],
    ])('with %i bytes is read whole with status %i, announced or not', async (bytes, status) => {
      const { fetch } = await serve(echo)
      const sent = MEGABYTE.subarray(0, bytes)
      for (const headers of [{}, { 'content-length': `${bytes}` }] as SentHeaders[]) {
        const response = await fetch('POST /', sent, headers)
        expect([response.status, response.body.equals(sent)]).toEqual([status, status === 200])
      }
    })

    test('is taken from the client only as fast as the handler reads it, for any time', async () => {
      const bytes = { sent: 0, read: 0, aheadMax: 0 }
      const slow = Promise.withResolvers<void>()
      const { open, clock } = await serve(async ({ body }) => {
        for await (const part of body) {
          bytes.read += part.length
          await slow.promise
        }
        return { status: 200, body: `${bytes.read}` }
      })
      const exchange = await open('PUT /')
      const send = async () => {
        for (; bytes.sent < 2 * BUFFERED_BYTES_MAX; bytes.sent += MEGABYTE.length) {
          bytes.aheadMax = Math.max(bytes.aheadMax, bytes.sent - bytes.read)
          await exchange.write(MEGABYTE)
        }
        await exchange.write(NOTHING, true)
      }
      void send()
      await until(() => bytes.read > 0)
      await clock.advance(300_000)
      slow.resolve()
      expect(String((await exchange.whole()).body)).toBe(`${2 * BUFFERED_BYTES_MAX}`)
      expect(bytes.aheadMax).toBeLessThan(BUFFERED_BYTES_MAX)
    })

    test('can be read while the response is written', async () => {
      const { fetch } = await serve(async ({ body }) => ({ status: 200, body: write => write(body) }))
      expect((await fetch('POST /', MEGABYTE)).body.equals(MEGABYTE)).toBe(true)
    })

    test('cannot be read twice', async () => {
      const { fetch } = await serve(async request => {
        for await (const _ of request.body) break
        return echo(request)
      })
      expect((await fetch('POST /', Buffer.from('a'))).status).toBe(500)
    })

    test.each(['whole', 'in parts'])('that breaks off is an error when it is read %s', async way => {
      for (const headers of [{}, { 'content-length': '10' }] as SentHeaders[]) {
        const { open, reading } = await serveReader(way)
        const exchange = await open('PUT /', headers)
        await exchange.write(Buffer.from('half'))
        await until(() => reading.hasBegun)
        exchange.cancel()
        await until(() => reading.outcome !== undefined)
        expect(reading.outcome).toBe('error')
      }
    })

    test.each(['whole', 'in parts'])('that drips is an error when it is read %s', async way => {
      const { open, reading, clock } = await serveReader(way)
      const exchange = await open('PUT /')
      await until(() => reading.hasBegun)
      while (reading.outcome === undefined && clock.mono() < 100_000) {
        await exchange.write(Buffer.from('a'))
        await clock.advance(5_000)
      }
      expect(reading.outcome).toBe('error')
      expect(clock.mono()).toBeGreaterThanOrEqual(30_000)
    })

    test('that nobody reads does not hold up the response, or the next request', async () => {
      const { open, fetch } = await serve(async () => ({ status: 403, body: 'no' }))
      const exchange = await open('PUT /')
      await exchange.write(MEGABYTE)
      expect(String((await exchange.whole()).body)).toBe('no')
      expect((await fetch('GET /')).status).toBe(403)
    })

    test('is an error for a handler that reads on after its response', async () => {
      let reading: Promise<unknown> | undefined
      const { open } = await serve(async ({ body }) => {
        reading = Array.fromAsync(body).catch(() => 'error')
        return { status: 202 }
      })
      const exchange = await open('PUT /')
      await exchange.write(Buffer.from('first'))
      expect((await exchange.whole()).status).toBe(202)
      void exchange.write(Buffer.from('second'), true)
      expect(await reading).toBe('error')
    })

    test('is asked for with status 100, unless it is refused first', async () => {
      const { open } = await serve(echo)
      const ask = (bytes: number) => open('PUT /', { expect: '100-continue', 'content-length': `${bytes}` })
      expect((await (await ask(200_001)).whole()).status).toBe(413)
      const exchange = await ask(1)
      await until(() => exchange.headers[':status'] === '100')
      await exchange.write(Buffer.from('a'), true)
      expect(String((await exchange.whole()).body)).toBe('a')
    })
  })

  describe(`${name}: a response`, () => {
    test.each<Partial<HttpResponse>>([
      { headers: { 'x-out': 'a\r\nx-more: b' } },
      { headers: { 'x-out': 'a\u010d\u010ax-more: b' } },
      { headers: { 'x-out': 'a ' } },
      { headers: { 'x out': 'a' } },
      { headers: { ':status': '200' } },
      { headers: { 'Transfer-Encoding': 'chunked' } },
      { headers: { 'content-length': '0x2' } },
      { headers: { 'content-length': '3' } },
      { status: 100 },
    ])('with %j is reported, and replaced by status 500', async invalid => {
      const { fetch, errors } = await serveResponse(() => ({ status: 200, body: 'ok', ...invalid }))
      const { status, headers } = await fetch('GET /')
      expect([status, headers['x-out'], errors.length]).toEqual([500, undefined, 1])
    })

    test('has each header once, whatever the case of its name', async () => {
      const sent = { 'Content-Length': '2', 'x-out': 'a', 'X-Out': 'ö' }
      const { fetch } = await serveResponse(() => ({ status: 200, headers: sent, body: 'ok' }))
      expect((await fetch('GET /')).headers).toMatchObject({ 'content-length': '2', 'x-out': 'ö' })
    })

    test('to HEAD can have a length without a body', async () => {
      const { fetch } = await serveResponse(() => ({ status: 200, headers: { 'content-length': '7' } }))
      expect(await fetch('HEAD /')).toMatchObject({ status: 200, headers: { 'content-length': '7' } })
    })

    test.each([204, 304])('with status %i has no body', async status => {
      const { fetch } = await serveResponse(() => ({ status, body: 'dropped' }))
      expect(await fetch('GET /')).toMatchObject({ status, body: NOTHING })
    })
  })

  describe(`${name}: a streamed response`, () => {
    test('has texts and bytes', async () => {
      async function* pieces() {
        yield* ['c', Uint8Array.of(0, 0xfe).subarray(1)]
      }
      const { fetch } = await serve(async () => ({
        status: 200,
        async body(write) {
          for (const part of ['a', Uint8Array.of(0xff), pieces()]) await write(part)
        },
      }))
      expect([...(await fetch('GET /')).body]).toEqual([0x61, 0xff, 0x63, 0xfe])
    })

    test('is made only as fast as the client reads it', async () => {
      const bytes = { made: 0, read: 0, aheadMax: 0 }
      async function* pieces() {
        for (; bytes.made < 2 * BUFFERED_BYTES_MAX; bytes.made += MEGABYTE.length) {
          bytes.aheadMax = Math.max(bytes.aheadMax, bytes.made - bytes.read)
          yield MEGABYTE
        }
      }
      const { open, clock } = await serve(async () => ({ status: 200, body: write => write(pieces()) }))
      const exchange = await open('GET /')
      await exchange.write(NOTHING, true)
      await clock.advance(20_000)
      for await (const part of exchange.body()) bytes.read += part.length
      expect([bytes.read, bytes.aheadMax < BUFFERED_BYTES_MAX]).toEqual([2 * BUFFERED_BYTES_MAX, true])
    })

    test.each([
      ['GET', 'a'],
      ['GET', ''],
      ['HEAD', 'a'],
    ])('to %s with the parts "%s" lets other work run', async (method, part) => {
      const most = Promise.withResolvers<number>()
      const { fetch, clock } = await serve(async () => ({
        status: 200,
        body: write => partsPerTurn(clock, () => write(part)).then(most.resolve),
      }))
      await fetch(`${method} /`)
      expect(await most.promise).toBeLessThan(10)
    })

    test('of gRPC lets other work run', async () => {
      let most = Number.NaN
      const flood: RpcMethod = {
        async stream({ send }) {
          most = await partsPerTurn(clock, () => send(NOTHING))
        },
      }
      const http2 = async () => ({ methods: new Map([['/test/Flood', flood]]), limits: DEFAULT_RPC_LIMITS })
      const { client, clock } = await serve(echo, { http2 })
      await client.call('/test/Flood')
      expect(most).toBeLessThan(10)
    })

    test.each([
      ['HEAD', 200, 200],
      ['GET', 204, 204],
      ['GET', 304, 304],
      ['GET', 99, 500],
    ])('to %s with status %i learns at once that nobody reads', async (method, status, sent) => {
      const seen: unknown[] = []
      async function* pieces() {
        yield `${seen.push('a piece')}`
      }
      const { fetch, errors } = await serveResponse(signal => ({
        ...{ status, headers: { 'content-length': '100' } },
        async body(write) {
          const { aborted } = signal
          for (const part of ['dropped', pieces()]) await write(part)
          seen.push(aborted)
          signal.throwIfAborted()
        },
      }))
      const response = await fetch(`${method} /`)
      expect([response.status, response.body.includes('dropped')]).toEqual([sent, false])
      await until(() => seen.length > 0)
      expect([seen, errors.length]).toEqual([[true], sent === 500 ? 1 : 0])
    })

    test.each([
      [['a', 'ö', ''], 'aö'],
      [['a', 'b'], 'error'],
      [['ab', 'cd'], 'error'],
      [['abc', 'd'], 'error'],
    ])('with the length 3 and the parts %j arrives as %s', async (parts, expected) => {
      const body = async (write: WritePart) => {
        for (const part of parts) await write(part).then(() => clock.settle())
      }
      const headers = { 'Content-Length': '3' }
      const { fetch, errors, clock } = await serveResponse(() => ({ status: 200, headers, body }))
      const { body: received } = await fetch('GET /').catch(() => ({ body: 'error' }))
      expect([String(received), errors.length]).toEqual([expected, expected === 'error' ? 1 : 0])
    })

    test('that fails is reported, and is an error for the client', async () => {
      const { fetch, errors } = await serveResponse(() => ({
        status: 200,
        body: write => write('a').then(() => Promise.reject(new Error('broken'))),
      }))
      await expect(fetch('GET /')).rejects.toThrow()
      expect(errors).toEqual(['Error: broken'])
    })

    test('that fails because its client has gone is not reported', async () => {
      const state = { hasBegun: false, hasEnded: false }
      const { open, errors, clock } = await serveResponse(signal => ({
        status: 200,
        async body() {
          state.hasBegun = true
          await new Promise(resolve => signal.addEventListener('abort', resolve))
          state.hasEnded = true
          throw new Error('gone')
        },
      }))
      const exchange = await open('GET /')
      await until(() => state.hasBegun)
      exchange.cancel()
      await until(() => state.hasEnded)
      await clock.settle()
      expect(errors).toEqual([])
    })
  })
}
