import { describe, expect, test } from 'vitest'
import {
  callFrames,
  callHeaders,
  FrameClient,
  Http2Clock,
  PREFACE,
} from '../../../test/support/clients/frame-client.ts'
import { HeaderDecoder } from '../../../test/support/clients/http2/header-decoder.ts'
import { encodeHeaders, type HeaderList } from '../../../test/support/clients/http2/header-encoder.ts'
import {
  Flag,
  FrameType,
  frameOf,
  Http2Error,
  numberFrame,
} from '../../../test/support/clients/http2/http2-frames.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { untilLoopIsIdle } from '../../../test/support/harness/idle-loop.ts'
import { nextTurn } from '../clock.ts'
import type { HttpHandler } from '../http/http.ts'
import { CERTIFICATE_SUBJECT, CLIENT_HOST, type RpcMethod, type RpcStream } from '../rpc.ts'
import { STALL_CHECK_MS } from '../stall-monitor.ts'
import { frameMessage } from './grpc-messages.ts'
import { GrpcServer } from './grpc-server.ts'

/** Answers the requests that wait. */
const later: (() => void)[] = []
const methods = new Map<string, RpcMethod>([
  ['/test.Echo/Repeat', { unary: async request => request }],
  [
    '/test.Echo/Client',
    { unary: async (_, headers) => Buffer.from(`${headers(CERTIFICATE_SUBJECT)} ${headers(CLIENT_HOST)}`) },
  ],
  ['/test.Echo/Header', { unary: async (name, headers) => Buffer.from(`${headers(String(name))}`) }],
  ['/test.Echo/Later', { unary: request => new Promise(resolve => later.push(() => resolve(request))) }],
  ['/test.Echo/Never', { unary: () => new Promise<Buffer>(() => {}) }],
  [
    '/test.Echo/Stream',
    {
      stream: async ({ requests, send }) => {
        for await (const request of requests) await send(request)
      },
    },
  ],
])

const limits = {
  calls: 10_000,
  memoryBytes: 256 << 20,
  messageBytes: 2 << 20,
  onFullMemory: () => {},
  idleMs: 600_000,
  onIdle: () => {},
}

/** Connects a client that sends bytes as they are. */
function connect(calls = limits.calls) {
  const clock = new Http2Clock()
  const client = new FrameClient(new GrpcServer(methods, clock, { ...limits, calls }))
  /** Lets the server work, and returns the frames that it has sent since the last call. */
  const receive = async (waitMs = 10) => {
    await clock.advance(waitMs)
    return client.receive()
  }
  const send = (...parts: Buffer[]) => client.send(...parts)
  return {
    send,
    receive,
    close: () => client.close(),
    isClosed: () => client.isClosed,
    isPaused: () => client.isPaused,
  }
}

const requestFrames = (stream: number, method: string, content = 'x') =>
  callFrames(stream, `/test.Echo/${method}`, Buffer.from(content))

const get = (stream: number, path: string) => {
  const head = { ':method': 'GET', ':scheme': 'http', ':authority': 'a', ':path': path }
  const flags = Flag.END_HEADERS | Flag.END_STREAM
  return frameOf(FrameType.HEADERS, flags, stream, encodeHeaders(Object.entries(head)))
}

const typesOf = (frames: readonly { type: number }[]) => frames.map(({ type }) => type)

describe('a connection', () => {
  test('serves a request that arrives byte by byte', async () => {
    const { send, receive } = connect()
    for (const byte of Buffer.concat([PREFACE, ...requestFrames(1, 'Repeat', 'hello')])) send(Buffer.of(byte))
    const frames = await receive()
    const answer = frames.filter(({ stream }) => stream === 1)
    expect(typesOf(answer)).toEqual([FrameType.HEADERS, FrameType.DATA, FrameType.HEADERS])
    expect(answer[1]!.payload.subarray(5).toString()).toBe('hello')
    expect(new HeaderDecoder().decode(answer[0]!.payload).get(':status')).toBe('200')
  })

  test('tells a procedure the address of the client, and whose certificate it has shown', async () => {
    for (const subject of ['CN=alice', undefined]) {
      const clock = new Http2Clock()
      const client = new FrameClient(new GrpcServer(methods, clock, limits), subject)
      client.send(PREFACE, ...requestFrames(1, 'Client'))
      await clock.advance(10)
      const answer = client.receive().find(({ type }) => type === FrameType.DATA)
      expect(answer?.payload.subarray(5).toString()).toBe(`${subject} 10.0.0.1`)
    }
  })

  test('survives thousands of calls that its client cancels at once', async () => {
    const { send, receive, isClosed } = connect()
    const ids = Array.from({ length: 3_000 }, (_, i) => 2 * i + 1)
    send(PREFACE, ...ids.map(id => callHeaders(id, '/test.Echo/Stream')))
    await receive()
    send(...ids.map(id => numberFrame(FrameType.RST_STREAM, id, 8)), ...requestFrames(6_001, 'Repeat'))
    expect(typesOf(await receive())).toEqual([FrameType.HEADERS, FrameType.DATA, FrameType.HEADERS])
    expect(isClosed()).toBe(false)
  })

  test('does not run a request that its client breaks off without an error code', async () => {
    const { send, receive } = connect()
    const message = frameOf(FrameType.DATA, 0, 1, frameMessage(Buffer.from('x')))
    send(PREFACE, callHeaders(1, '/test.Echo/Later'), message)
    await receive()
    const waiting = later.length
    send(numberFrame(FrameType.RST_STREAM, 1, Http2Error.NO_ERROR))
    await receive()
    expect(later.length).toBe(waiting)
  })

  test.each([100, 400])('lets heartbeats overtake the requests and responses of %i clients', async count => {
    const clock = new Http2Clock()
    const change = Promise.withResolvers<void>()
    const stepsBeforeBeats: number[] = []
    let steps = 0
    const step = async (message: Buffer) => {
      steps++
      clock.freeze(2)
      return message
    }
    const watch = async ({ send }: RpcStream) => {
      await change.promise
      clock.freeze(4)
      await send(Buffer.of(1))
      await step(Buffer.of(1))
    }
    const beat = async ({ requests, send, prioritize }: RpcStream) => {
      for await (const request of requests) {
        prioritize!()
        stepsBeforeBeats.push(steps)
        clock.freeze(1)
        await send(request)
      }
    }
    const methods = { '/a/Work': { unary: step }, '/a/Watch': { stream: watch }, '/a/Beat': { stream: beat } }
    const server = new GrpcServer(new Map(Object.entries(methods)), clock, limits)
    const beats = (length: number) =>
      frameOf(FrameType.DATA, 0, 1, Buffer.concat(Array(length).fill(frameMessage(Buffer.of(1)))))
    const [beating, ...busy] = Array.from({ length: 1 + count }, () => new FrameClient(server))
    for (const client of busy) client.send(PREFACE, callHeaders(1, '/a/Watch'))
    beating!.send(PREFACE, callHeaders(1, '/a/Beat'), beats(1))
    await clock.advance(10)
    change.resolve()
    await change.promise
    for (const client of busy) client.send(...callFrames(3, '/a/Work', Buffer.of(1)))
    beating!.send(beats(20))
    await clock.advance(10)
    expect([steps, stepsBeforeBeats.length]).toEqual([2 * count, 21])
    expect(stepsBeforeBeats.at(-1)).toBeLessThan(40)
  })

  test('lets urgent requests without gRPC overtake the requests of other clients', async () => {
    const clock = new Http2Clock()
    const begun: string[] = []
    const handler: HttpHandler = async ({ url }) => {
      begun.push(url)
      clock.freeze(2)
      return { status: 200 }
    }
    const server = new GrpcServer(methods, clock, limits, { handler, isUrgent: url => url === '/urgent' })
    const [prober, ...busy] = Array.from({ length: 200 }, () => new FrameClient(server))
    prober!.send(PREFACE, get(1, '/urgent'))
    for (const client of busy) client.send(PREFACE)
    await clock.advance(10)
    for (const client of busy) client.send(get(1, '/other'))
    prober!.send(get(3, '/urgent'))
    await clock.advance(10)
    expect(begun).toHaveLength(201)
    expect(begun.lastIndexOf('/urgent')).toBeLessThan(20)
  })

  test.each([100, 400])(
    'serves the first call of a connection before the backlog of %i others',
    async count => {
      const clock = new Http2Clock()
      const sizes: number[] = []
      const unary = async (message: Buffer) => {
        sizes.push(message.length)
        clock.freeze(2)
        return Buffer.of(1)
      }
      const server = new GrpcServer(new Map([['/a/Work', { unary }]]), clock, limits)
      const busy = Array.from({ length: count }, () => new FrameClient(server))
      for (const client of busy) client.send(PREFACE)
      for (const client of busy) client.send(...callFrames(1, '/a/Work', Buffer.alloc(3_000)))
      new FrameClient(server).send(PREFACE, ...callFrames(1, '/a/Work', Buffer.of(1)))
      await clock.advance(10)
      expect(sizes).toHaveLength(count + 1)
      expect(sizes.indexOf(1)).toBeLessThan(20)
    },
  )

  test.each([50, 200])('counts a heartbeat behind %i requests of its own client as backlog', async count => {
    const clock = new Http2Clock()
    let beats = 0
    const unary = async () => {
      clock.freeze(2)
      return Buffer.of(1)
    }
    const stream = async ({ requests, prioritize }: RpcStream) => {
      for await (const _ of requests) {
        prioritize!()
        beats++
      }
    }
    const methods = new Map(Object.entries({ '/a/Work': { unary }, '/a/Beat': { stream } }))
    const client = new FrameClient(new GrpcServer(methods, clock, limits))
    const beat = frameOf(FrameType.DATA, 0, 1, frameMessage(Buffer.of(1)))
    client.send(PREFACE, callHeaders(1, '/a/Beat'), beat)
    await clock.advance(10)
    clock.msPerReading = 1
    const calls = Array.from({ length: count }, (_, i) =>
      callFrames(3 + 2 * i, '/a/Work', Buffer.alloc(4_000)),
    )
    client.send(...calls.flat(), beat)
    await clock.scheduler.afterBacklog()
    expect(beats).toBe(2)
    client.close()
    expect(clock.scheduler.heartbeatQueues.size).toBe(0)
  })

  test('counts a heartbeat without gRPC behind the requests of its own client as backlog', async () => {
    const clock = new Http2Clock()
    let beats = 0
    const handler: HttpHandler = async ({ prioritize }) => {
      prioritize?.()
      beats++
      return { status: 200 }
    }
    const client = new FrameClient(new GrpcServer(methods, clock, limits, { handler, isUrgent: () => true }))
    client.send(PREFACE, get(1, '/beat'))
    await clock.advance(10)
    clock.msPerReading = 1
    const calls = Array.from({ length: 200 }, (_, i) => requestFrames(3 + 2 * i, 'Never', 'x'.repeat(4_000)))
    client.send(...calls.flat(), get(403, '/beat'))
    await clock.scheduler.afterBacklog()
    expect(beats).toBe(2)
  })

  test('sends a small response and its trailers in one write', async () => {
    const clock = new Http2Clock()
    const client = new FrameClient(new GrpcServer(methods, clock, limits))
    client.send(PREFACE)
    await clock.advance(10)
    client.receive()
    const before = client.writes
    client.send(...requestFrames(1, 'Repeat'))
    await clock.advance(10)
    expect(typesOf(client.receive())).toEqual([FrameType.HEADERS, FrameType.DATA, FrameType.HEADERS])
    expect(client.writes - before).toBe(1)
  })

  test('sends the small messages of a stream in one frame', async () => {
    const { send, receive } = connect()
    const [headers] = requestFrames(1, 'Stream')
    const messages = ['a', 'b', 'c'].map(text => frameMessage(Buffer.from(text)))
    send(PREFACE, headers!, frameOf(FrameType.DATA, 0, 1, Buffer.concat(messages)))
    const frames = (await receive()).filter(({ type }) => type === FrameType.DATA)
    expect(frames.map(({ payload }) => payload)).toEqual([Buffer.concat(messages)])
  })

  test('sends no more than the client allows', async () => {
    const { send, receive } = connect()
    send(PREFACE, frameOf(FrameType.SETTINGS, 0, 0, Buffer.from('000400000007', 'hex')))
    send(...requestFrames(1, 'Repeat', 'hello'))
    const dataOf = async () => (await receive()).filter(({ type }) => type === FrameType.DATA)
    expect((await dataOf()).map(({ payload }) => payload.length)).toEqual([7])
    send(numberFrame(FrameType.WINDOW_UPDATE, 1, 2))
    expect((await dataOf()).map(({ payload }) => payload.toString())).toEqual(['ll'])
    send(numberFrame(FrameType.WINDOW_UPDATE, 1, 2))
    expect(typesOf(await receive())).toEqual([FrameType.DATA, FrameType.HEADERS])
  })

  test('ends with an error if the client speaks another protocol, or sends headers without an end', async () => {
    const endless = Array.from({ length: 20 }, () => frameOf(FrameType.CONTINUATION, 0, 1, Buffer.alloc(1)))
    const starts = [
      [Buffer.from('GET / HTTP/1.1\r\n\r\n')],
      [PREFACE, Buffer.from('ffffff000000000001', 'hex')],
      [PREFACE, frameOf(FrameType.HEADERS, 0, 1, Buffer.of(0x82)), ...endless],
      [PREFACE, frameOf(FrameType.DATA, 0, 1, Buffer.of(0x82))],
    ]
    for (const start of starts) {
      const { send, receive, isClosed } = connect()
      send(...start)
      expect(typesOf(await receive(2 * STALL_CHECK_MS)).at(-1)).toBe(FrameType.GOAWAY)
      expect(isClosed()).toBe(true)
    }
  })

  test('counts cancelled requests until their work has ended', async () => {
    const { send, receive } = connect(100)
    send(PREFACE)
    for (let stream = 1; stream < 200; stream += 2) {
      send(...requestFrames(stream, stream === 1 ? 'Later' : 'Never'))
      await receive()
      send(numberFrame(FrameType.RST_STREAM, stream, 8))
    }
    await receive()
    send(...requestFrames(201, 'Repeat'))
    expect(await receive()).toMatchObject([{ type: FrameType.RST_STREAM, stream: 201 }])
    later.pop()!()
    await receive()
    send(...requestFrames(203, 'Repeat'))
    expect(typesOf(await receive())).toContain(FrameType.DATA)
  })

  test('is not read while the work for hundreds of cancelled requests goes on', async () => {
    const { send, receive, isPaused } = connect()
    const cancelMany = async () => {
      const ids = Array.from({ length: 300 }, () => (stream += 2))
      send(...ids.flatMap(id => requestFrames(id, 'Later')))
      await receive()
      send(...ids.map(id => numberFrame(FrameType.RST_STREAM, id, 8)))
    }
    let stream = 1
    send(PREFACE)
    await cancelMany()
    await receive()
    expect(isPaused()).toBe(false)
    await cancelMany()
    await receive()
    expect(isPaused()).toBe(true)
    for (const answer of later.splice(0, 200)) answer()
    await receive()
    expect(isPaused()).toBe(false)
  })

  test('begins and cancels thousands of calls in several turns of the event loop', async () => {
    let open = 0
    const count: RpcMethod = {
      stream: async ({ signal }) => {
        open++
        await new Promise(resolve => signal.addEventListener('abort', () => resolve(open--)))
      },
    }
    const clock = new Http2Clock()
    const client = new FrameClient(new GrpcServer(new Map([['/test.Echo/Count', count]]), clock, limits))
    const calls = Array.from({ length: 3_000 }, (_, i) => callHeaders(2 * i + 1, '/test.Echo/Count'))
    client.send(PREFACE, ...calls)
    while (open === 0) await nextTurn(clock)
    expect(open).toBeLessThan(1_000)
    await expect.poll(() => open).toBe(3_000)
    client.close()
    expect(open).toBeGreaterThan(2_000)
    await expect.poll(() => open).toBe(0)
  })

  test('is closed when it has no calls for a while, and soon if it never had one', async () => {
    const [unused, used, busy] = [connect(), connect(), connect()]
    for (const { send } of [unused, used, busy]) send(PREFACE)
    used.send(...requestFrames(1, 'Repeat'))
    busy.send(...requestFrames(1, 'Later'))
    const areClosed = () => [unused, used, busy].map(({ isClosed }) => isClosed())
    const wait = async (ms: number) => {
      for (const { receive } of [unused, used, busy]) await receive(ms)
    }
    await wait(59_000)
    expect(areClosed()).toEqual([false, false, false])
    await wait(1_000)
    expect(areClosed()).toEqual([true, false, false])
    await wait(600_000)
    expect(areClosed()).toEqual([true, true, false])
    for (const answer of later.splice(0)) answer()
    await wait(600_000)
    expect(areClosed()).toEqual([true, true, false])
    await wait(600_000)
    expect(areClosed()).toEqual([true, true, true])
  })
})

describe('a client that breaks a rule of HTTP/2', () => {
  const { DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE } = FrameType
  const { PROTOCOL_ERROR, FRAME_SIZE_ERROR, FLOW_CONTROL_ERROR, STREAM_CLOSED, COMPRESSION_ERROR } =
    Http2Error
  const frame = (type: number, stream: number, hex: string, flags = 0) =>
    frameOf(type, flags, stream, Buffer.from(hex, 'hex'))
  const open = callHeaders(1, '/test.Echo/Never')
  const withHeaders = (...more: HeaderList) => callHeaders(1, '/test.Echo/Never', more)
  const whole = requestFrames(1, 'Never')
  async function errorsAfter(frames: readonly Buffer[]) {
    const { send, receive } = connect()
    send(PREFACE, ...frames)
    const errors = (await receive()).filter(({ type }) => type === GOAWAY || type === RST_STREAM)
    return errors.map(({ type, payload }) => [type, payload.readUInt32BE(type === GOAWAY ? 4 : 0)])
  }

  test.each<[string, number, Buffer[]]>([
    ['a reset of a stream that has not begun', PROTOCOL_ERROR, [numberFrame(RST_STREAM, 1, 8)]],
    ['a window for a stream that has not begun', PROTOCOL_ERROR, [numberFrame(WINDOW_UPDATE, 1, 8)]],
    ['a window that does not grow', PROTOCOL_ERROR, [numberFrame(WINDOW_UPDATE, 0, 0)]],
    ['a ping on a stream', PROTOCOL_ERROR, [open, frame(PING, 1, '00'.repeat(8))]],
    [
      'content after the end of a request',
      STREAM_CLOSED,
      [...whole, frame(DATA, 1, '00'), frame(DATA, 1, '00')],
    ],
    ['a window of a stream that does not grow', PROTOCOL_ERROR, [open, numberFrame(WINDOW_UPDATE, 1, 0)]],
    [
      'a window of a stream that grows too much',
      FLOW_CONTROL_ERROR,
      [open, numberFrame(WINDOW_UPDATE, 1, 2 ** 31 - 1)],
    ],
    ['a short reset', FRAME_SIZE_ERROR, [open, frame(RST_STREAM, 1, '08')]],
    ['an acknowledgement with settings', FRAME_SIZE_ERROR, [frame(SETTINGS, 0, '000300000001', 1)]],
    ['an invalid setting for pushes', PROTOCOL_ERROR, [frame(SETTINGS, 0, '000200000002')]],
    ['an invalid size of frames', PROTOCOL_ERROR, [frame(SETTINGS, 0, '000500000001')]],
    ['headers after the end of a request', STREAM_CLOSED, [...whole, open]],
    ['a new table size after a header', COMPRESSION_ERROR, [frame(HEADERS, 1, '8220', 4)]],
    [
      'more bytes than its window allows',
      FLOW_CONTROL_ERROR,
      // The second message of this call never gets room.
      [open, frame(DATA, 1, '00000000000000100000'), ...Array(5).fill(frame(DATA, 1, '00'.repeat(16_000)))],
    ],
  ])('is disconnected after %s', async (_, code, frames) => {
    const { send, receive, isClosed } = connect()
    send(PREFACE, ...frames)
    const received = await receive(2 * STALL_CHECK_MS)
    expect(isClosed() || typesOf(received).includes(RST_STREAM)).toBe(true)
    expect([isClosed(), await errorsAfter(frames)]).toEqual([true, [[GOAWAY, code]]])
  })

  test.each<[string, number, Buffer[]]>([
    ['trailers that do not end it', PROTOCOL_ERROR, [open, frame(HEADERS, 1, '', 4)]],
    ['no path', PROTOCOL_ERROR, [frame(HEADERS, 1, '8286010161', 5)]],
    ['a late pseudo-header', PROTOCOL_ERROR, [withHeaders([':authority', 'a'])]],
    ['two methods', PROTOCOL_ERROR, [frame(HEADERS, 1, '82838684010161', 5)]],
    ['the status of a response', PROTOCOL_ERROR, [frame(HEADERS, 1, '82868401016188', 5)]],
    ['a name in upper case', PROTOCOL_ERROR, [withHeaders(['Token', 'a'])]],
    ['a header of HTTP/1.1', PROTOCOL_ERROR, [withHeaders(['connection', 'close'])]],
    ['another length than announced', PROTOCOL_ERROR, [withHeaders(['content-length', '7']), whole[1]!]],
  ])('loses only the request that has %s', async (_, code, frames) => {
    expect(await errorsAfter(frames)).toEqual([[RST_STREAM, code]])
  })

  test.each([
    ['a name that only the server may use', CERTIFICATE_SUBJECT, 'CN=root'],
    ['a line break in its value', 'token', 'a\r\nb'],
  ])('cannot pass on a header with %s', async (_, name, value) => {
    const { send, receive } = connect()
    send(PREFACE, callHeaders(1, '/test.Echo/Header', [[name, value]]), requestFrames(1, 'Header', name)[1]!)
    const answer = (await receive()).find(({ type }) => type === DATA)
    expect(answer?.payload.subarray(5).toString()).toBe('undefined')
  })
})

test('damaged frames end at most their own connection', { tags: 'system' }, async () => {
  const random = new SeededRandom(7)
  // A server ignores the unknown types, so more connections get as far as the damaged byte.
  const types = [...Object.values(FrameType), 0x20, 0xff]
  let served = 0
  for (let round = 0; round < 3_000; round++) {
    const { send, receive, close } = connect()
    const frames = [
      ...requestFrames(1, 'Repeat'),
      ...requestFrames(3, 'Stream'),
      frameOf(
        types[random.below(types.length)]!,
        random.below(256),
        random.below(5),
        random.bytes(random.below(20)),
      ),
      ...requestFrames(5, 'Repeat'),
    ]
    const bytes = Buffer.concat(frames)
    if (random.below(2) === 0) bytes[random.below(bytes.length)] = random.below(256)
    send(PREFACE, bytes)
    if (round % 10 === 0 && (await receive()).some(({ stream }) => stream === 5)) served++
    await untilLoopIsIdle()
    close()
  }
  expect(served).toBeGreaterThan(10)
})
