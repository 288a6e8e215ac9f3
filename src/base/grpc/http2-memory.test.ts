/**
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import {
  callFrames,
  callHeaders,
  FrameClient,
  Http2Clock,
  PREFACE,
  type ReceivedFrame,
} from '../../../test/support/clients/frame-client.ts'
import { HeaderDecoder } from '../../../test/support/clients/http2/header-decoder.ts'
import { encodeHeaders, type HeaderList } from '../../../test/support/clients/http2/header-encoder.ts'
import {
  Flag,
  FrameType,
  frameOf,
  Http2Error,
  numberFrame,
  Setting,
  settingsFrame,
} from '../../../test/support/clients/http2/http2-frames.ts'
import { untilLoopIsIdle } from '../../../test/support/harness/idle-loop.ts'
import { pause } from '../clock.ts'
import type { HttpHandler } from '../http/http.ts'
import type { RpcMethod, StreamedBytes } from '../rpc.ts'
import { frameMessage, GrpcError } from './grpc-messages.ts'
import { GrpcServer } from './grpc-server.ts'

const MEMORY_BYTES = 48 << 20
const PART = Buffer.alloc(100_000)
const { DATA, HEADERS, RST_STREAM, SETTINGS, WINDOW_UPDATE } = FrameType

/** Starts a server with the procedure `/test/It`, and with `/test/Echo`. */
function serve(method: RpcMethod, handler?: HttpHandler) {
  const clock = new Http2Clock()
  const methods = new Map([
    ['/test/It', method],
    ['/test/Echo', { unary: async (request: Buffer) => request }],
  ])
  const limits = {
    ...{ calls: 5_000, memoryBytes: MEMORY_BYTES, messageBytes: 2 << 20, idleMs: 600_000 },
    ...{ onFullMemory() {}, onIdle() {} },
  }
  const server = new GrpcServer(methods, clock, limits, handler && { handler })
  const used = () => Object.values(server.memory).reduce((sum, { usedBytes }) => sum + usedBytes, 0)
  let peakBytes = 0
  const connect = (window = 65_535) => {
    const client = new FrameClient(server)
    client.send(PREFACE, settingsFrame([[Setting.INITIAL_WINDOW_SIZE, window]]))
    return client
  }
  /** Lets the clients read until a number of calls has ended. Returns the frames. */
  async function readAll(clients: readonly FrameClient[], calls: number, stepMs = 0) {
    const frames: ReceivedFrame[] = []
    for (let ended = 0; ended < calls;) {
      await clock.advance(stepMs)
      peakBytes = Math.max(peakBytes, used())
      const more = clients.flatMap(client => client.read())
      expect([clients.some(({ isClosed }) => isClosed), resetsOf(more)]).toEqual([false, []])
      ended += more.filter(isEnd).length
      frames.push(...more)
    }
    await clock.settle()
    return frames
  }
  async function isServed() {
    const polite = connect()
    polite.send(...callFrames(1, '/test/Echo', Buffer.from('x')))
    await clock.settle()
    return polite.receive().some(isEnd)
  }
  return { server, clock, used, peak: () => peakBytes, connect, readAll, isServed }
}

const idsOf = (count: number) => Array.from({ length: count }, (_, i) => 2 * i + 1)
const calls = (count: number) => idsOf(count).flatMap(id => callFrames(id, '/test/It', Buffer.alloc(0)))
const isEnd = ({ type, flags }: ReceivedFrame) => type === HEADERS && (flags & Flag.END_STREAM) !== 0
const ofType = (frames: readonly ReceivedFrame[], wanted: number) =>
  frames.filter(({ type }) => type === wanted)
const contentOf = (frames: readonly ReceivedFrame[]) =>
  Buffer.concat(ofType(frames, DATA).map(one => one.payload))
const resetsOf = (frames: readonly ReceivedFrame[]) =>
  ofType(frames, RST_STREAM).map(({ payload }) => payload.readUInt32BE())

/** Makes streamed responses, and counts what the server does with them. */
class Responses {
  measured = 0
  pulled = 0
  released = 0

  of(parts: number, changes: Partial<StreamedBytes> = {}): StreamedBytes {
    const counts = this
    return {
      measure: async () => {
        this.measured++
        return parts * PART.length
      },
      async *parts() {
        for (let i = 0; i < parts; i++) {
          counts.pulled++
          yield Buffer.from(PART)
        }
      },
      release: () => void this.released++,
      ...changes,
    }
  }
}

function serveParts(parts: number, changes?: Partial<StreamedBytes>) {
  const responses = new Responses()
  return { responses, ...serve({ unary: async () => responses.of(parts, changes) }) }
}

describe('a streamed response', () => {
  test('is made only as far as the client reads it', async () => {
    const { responses, clock, connect, readAll, used } = serveParts(30)
    const client = connect(0)
    client.send(...calls(1))
    await clock.settle()
    expect(responses).toMatchObject({ measured: 0, pulled: 0 })
    client.send(numberFrame(WINDOW_UPDATE, 1, 30_000))
    await clock.settle()
    expect(responses).toMatchObject({ measured: 1, pulled: 1, released: 0 })
    const content = contentOf(await readAll([client], 1))
    expect(content.equals(frameMessage(Buffer.alloc(3_000_000)))).toBe(true)
    expect([responses.released, used()]).toEqual([1, 0])
  })

  test('reaches each of many slow clients, although all together are larger than the memory', async () => {
    const { responses, connect, readAll, used, peak } = serveParts(2)
    const clients = Array.from({ length: 20 }, () => connect())
    for (const client of clients) client.send(...calls(10))
    expect(contentOf(await readAll(clients, 200, 3_000)).length).toBe(200 * 200_005)
    expect(peak()).toBeLessThan(MEMORY_BYTES / 3)
    expect([responses.released, used()]).toEqual([200, 0])
  })

  test.each([5, 15, 30])('that is short does not wait for slow readers of %i00 kB', async parts => {
    const responses = new Responses()
    const { clock, connect, readAll, used } = serve({
      unary: async ({ length }) => responses.of(length > 0 ? 2 : parts),
    })
    const clients = Array.from({ length: 60 }, () => connect())
    for (const client of clients) client.send(...calls(1))
    for (let i = 0; i < 5; i++) await clock.advance(1_000)
    expect(responses.measured).toBe(60)
    expect(used()).toBeLessThan(MEMORY_BYTES / 2)
    const polite = connect()
    polite.send(...callFrames(1, '/test/It', Buffer.from('short')))
    expect(contentOf(await readAll([polite], 1)).length).toBe(200_005)
  })

  test('does not keep a small call of the same connection waiting', async () => {
    const { clock, connect, readAll } = serveParts(1_000)
    const client = connect(1 << 30)
    client.send(...calls(50))
    await clock.settle()
    client.send(...callFrames(101, '/test/Echo', Buffer.from('x')))
    expect(contentOf(await readAll([client], 1)).length).toBeLessThan(1_000_000)
  })

  test('precedes the messages that are sent after it', async () => {
    const responses = new Responses()
    const { connect, readAll } = serve({
      stream: async ({ send }) => {
        for (const message of [responses.of(2), Buffer.from('a'), responses.of(0), Buffer.from('b')])
          void send(message)
      },
    })
    const client = connect()
    client.send(...calls(1))
    const expected = [Buffer.alloc(200_000), 'a', '', 'b'].map(one => frameMessage(Buffer.from(one)))
    expect(contentOf(await readAll([client], 1)).equals(Buffer.concat(expected))).toBe(true)
  })

  test('is released at once when the client goes, wherever it waits', async () => {
    const { responses, clock, connect, used } = serveParts(30)
    const clients = [connect(0), connect(1), connect()]
    for (const client of clients) client.send(...calls(100))
    await clock.settle()
    clients[0]!.send(numberFrame(RST_STREAM, 1, Http2Error.CANCEL))
    expect(responses.released).toBe(1)
    for (const client of clients) client.close()
    expect(responses.released).toBe(300)
    await clock.settle()
    expect([responses.released, used()]).toEqual([300, 0])
  })

  test('is released if it is made after the client has gone', async () => {
    const responses = new Responses()
    const { clock, connect } = serve({
      async unary() {
        await pause(clock, 1)
        return responses.of(30)
      },
    })
    const client = connect()
    client.send(...calls(1))
    await clock.settle()
    client.send(numberFrame(RST_STREAM, 1, Http2Error.CANCEL))
    await clock.advance(1)
    expect(responses).toMatchObject({ measured: 0, released: 1 })
  })

  test.each([
    ['its stream', 1_000],
    ['its connection', 1 << 30],
  ])('ends after a minute if the window of %s stays closed', async (_, window) => {
    const { responses, clock, connect } = serveParts(30)
    const client = connect(window)
    client.send(...calls(1))
    await clock.advance(58_000)
    expect(responses.released).toBe(0)
    await clock.advance(8_000)
    expect(responses.released).toBe(1)
    expect([client.isClosed, resetsOf(client.receive())]).toEqual([false, [Http2Error.INTERNAL_ERROR]])
  })

  test.each<[string, Partial<StreamedBytes>, string, string]>([
    ['is too large', { measure: async () => 2 ** 31 }, '8', 'larger than max (2147483648 vs. 2147483647)'],
    [
      'cannot be measured',
      { measure: () => Promise.reject(new GrpcError(11, 'compacted')) },
      '11',
      'compacted',
    ],
    ['is longer than measured', { measure: async () => 5 }, '13', 'changed its length'],
  ])('that %s becomes an error', async (_, changes, status, text) => {
    const { responses, connect, readAll } = serveParts(1, changes)
    const client = connect()
    client.send(...calls(1))
    const frames = (await readAll([client], 1)).filter(({ stream }) => stream === 1)
    const trailers = new HeaderDecoder().decode(frames[0]!.payload)
    expect([frames.length, trailers.get('grpc-status'), responses.released]).toEqual([1, status, 1])
    expect(trailers.get('grpc-message')).toContain(text)
  })

  test.each<[string, HeaderList, number]>([
    ['fails', [], Http2Error.INTERNAL_ERROR],
    ['passes its deadline', [['grpc-timeout', '1S']], Http2Error.CANCEL],
  ])('that %s in its middle resets the stream', async (_, headers, code) => {
    const { responses, clock, connect, used } = serveParts(1, { measure: async () => 3_000_000 })
    const client = connect()
    client.send(callHeaders(1, '/test/It', headers), calls(1)[1]!)
    await clock.advance(2_000)
    const frames = client.read()
    await clock.settle()
    frames.push(...client.read())
    expect([resetsOf(frames), frames.some(isEnd), responses.released, used()]).toEqual([[code], false, 1, 0])
  })

  test.each([10, 30])('of %i parts gets the memory of clients that have stopped reading', async parts => {
    const { clock, connect, readAll, isServed } = serveParts(parts)
    const stalled = Array.from({ length: 12 }, () => connect(1 << 30))
    for (const client of stalled) client.send(...calls(1))
    await clock.advance(8_000)
    expect([stalled.some(({ isClosed }) => isClosed), await isServed()]).toEqual([false, true])
    const polite = connect()
    polite.send(...calls(1))
    await clock.advance(10_000)
    await readAll([polite], 1)
    expect(stalled.some(({ isClosed }) => isClosed)).toBe(true)
  })
})

describe.each([
  ['stream', 1_000],
  ['connection', 1 << 30],
])('a download that may stall for five minutes, and whose %s does,', (_, window) => {
  function download(clients: number) {
    const counts = { ended: 0 }
    const { clock, connect } = serve({ unary: async () => PART }, async () => ({
      status: 200,
      stallMs: 300_000,
      body: write => write(new Responses().of(30).parts()).finally(() => counts.ended++),
    }))
    const head = { ':method': 'GET', ':scheme': 'http', ':authority': 'a', ':path': '/' }
    const request = frameOf(
      HEADERS,
      Flag.END_HEADERS | Flag.END_STREAM,
      1,
      encodeHeaders(Object.entries(head)),
    )
    for (let i = 0; i < clients; i++) connect(window).send(request)
    return { clock, counts }
  }

  test('is ended only after that time', async () => {
    const { clock, counts } = download(1)
    await clock.advance(290_000)
    expect(counts.ended).toBe(0)
    await clock.advance(20_000)
    expect(counts.ended).toBe(1)
  })

  test('is ended soon if others need its memory', async () => {
    const { clock, counts } = download(30)
    await clock.advance(20_000)
    expect(counts.ended).toBeGreaterThan(0)
  })
})

describe('whole responses', () => {
  test('count once if many clients get the same bytes', async () => {
    const event = Buffer.alloc(300_000)
    const { clock, connect, readAll, used } = serve({ stream: ({ send }) => send(event) })
    const clients = Array.from({ length: 30 }, () => connect())
    for (const client of clients) client.send(...calls(2))
    await clock.settle()
    expect(used()).toBeLessThan(600_000)
    expect(contentOf(await readAll(clients, 60)).length).toBe(60 * 300_005)
    expect(used()).toBe(0)
  })

  test('are not copied for all streams at once', async () => {
    const event = Buffer.alloc(100_000)
    const { clock, connect } = serve({ stream: ({ send }) => send(event) })
    const client = connect(0)
    client.send(...calls(200), numberFrame(WINDOW_UPDATE, 0, 1 << 30))
    await clock.settle()
    client.send(settingsFrame([[Setting.INITIAL_WINDOW_SIZE, 1 << 30]]))
    await clock.settle()
    expect(contentOf(client.receive()).length).toBe(200 * 100_005)
    expect(client.largestWriteBytes).toBeLessThan(1_200_000)
  })

  test('let the next calls of their client wait, and no others', async () => {
    let made = 0
    const { clock, connect, readAll, isServed } = serve({ unary: async () => Buffer.alloc(60_000, made++) })
    const client = connect()
    for (const id of idsOf(200)) {
      client.send(...callFrames(id, '/test/It', Buffer.alloc(0)))
      await clock.settle()
    }
    await clock.settle()
    expect(made).toBeLessThan(60)
    expect(await isServed()).toBe(true)
    await readAll([client], 200, 1_000)
  })

  test('are refused if far too many were begun at once, and are not read', async () => {
    const { clock, connect, used, isServed } = serve({ unary: async () => Buffer.alloc(1 << 20) })
    connect(0).send(...calls(100))
    await clock.settle()
    expect(used()).toBeLessThan(MEMORY_BYTES)
    expect(await isServed()).toBe(true)
  })

  test('may stay unread for any time while nobody needs their memory', async () => {
    const { clock, connect, readAll } = serve({ unary: async () => PART })
    const client = connect()
    client.send(...calls(3))
    await clock.advance(200_000)
    await readAll([client], 3)
  })

  test('end only the stream that is not read, if others need the memory', async () => {
    const { clock, connect, used } = serve({ unary: async () => Buffer.alloc(5 << 20) })
    const client = connect(1)
    client.send(...calls(1))
    await clock.advance(14_000)
    expect([client.isClosed, resetsOf(client.receive()), used()]).toEqual([
      false,
      [Http2Error.INTERNAL_ERROR],
      0,
    ])
  })
})

describe('requests', () => {
  const listen: RpcMethod = {
    stream: async ({ requests }) => {
      for await (const _ of requests);
    },
  }
  const large = frameMessage(Buffer.alloc(1 << 20))
  const part = (id: number, at: number) => frameOf(DATA, 0, id, large.subarray(at, at + 16_000))
  /** Sends all but the first part, no faster than the narrow window grows. */
  async function sendRest(client: FrameClient, id: number) {
    for (let at = 16_000; at < large.length; at += 8_000) {
      client.send(frameOf(DATA, 0, id, large.subarray(at, at + 8_000)))
      await untilLoopIsIdle()
    }
  }
  const grantedOf = (client: FrameClient) =>
    ofType(client.receive(), WINDOW_UPDATE).flatMap(({ stream }) => (stream > 0 ? stream : []))
  const limitsOf = (frames: readonly ReceivedFrame[]) =>
    ofType(frames, SETTINGS).flatMap(({ payload }) => (payload.length === 6 ? payload.readUInt32BE(2) : []))

  test('with large headers are refused when their client holds its share, and it is told to wait', async () => {
    const { clock, connect, used, isServed } = serve(listen)
    const client = connect()
    client.send(...idsOf(300).map(id => callHeaders(id, '/test/It', [['token', 'x'.repeat(16_000)]])))
    for (let i = 0; i < 10; i++) await clock.settle()
    const frames = client.receive()
    const open = 300 - resetsOf(frames).length
    expect(new Set(resetsOf(frames))).toEqual(new Set([Http2Error.REFUSED_STREAM]))
    expect(open * 16_000).toBeLessThan(MEMORY_BYTES / 4)
    expect(limitsOf(frames).at(-1)).toBeLessThan(open)
    expect(await isServed()).toBe(true)
    client.send(...idsOf(open).map(id => numberFrame(RST_STREAM, id, Http2Error.CANCEL)))
    await clock.advance(2_000)
    expect([limitsOf(client.receive()), used()]).toEqual([[5_000], 0])
  })

  test('that are large get their windows one after another, and lose them if they stall', async () => {
    const { clock, connect, isServed } = serve({ unary: async () => Buffer.alloc(0) })
    const client = connect()
    client.send(...idsOf(10).flatMap(id => [callHeaders(id, '/test/It'), part(id, 0)]))
    await clock.settle()
    expect(grantedOf(client)).toEqual([1, 3])
    await sendRest(client, 1)
    client.send(frameOf(DATA, Flag.END_STREAM, 1, Buffer.alloc(0)))
    await clock.advance(2_000)
    expect([new Set(grantedOf(client)), await isServed()]).toEqual([new Set([1, 5]), true])
    await clock.advance(12_000)
    expect([grantedOf(client), client.isClosed]).toEqual([[7, 9], false])
  })

  test('that are large get a wide window, but not while another one is held back', async () => {
    const { clock, connect } = serve(listen)
    const client = connect()
    const windowsAfter = async (...frames: Buffer[]) => {
      client.send(...frames)
      await clock.settle()
      return limitsOf(client.receive())
    }
    const begin = (id: number) => windowsAfter(callHeaders(id, '/test/It'), part(id, 0))
    const cancel = (id: number) => windowsAfter(numberFrame(RST_STREAM, id, Http2Error.CANCEL))
    expect(await begin(1)).toEqual([512 << 10])
    await begin(3)
    expect(await begin(5)).toEqual([16 << 10])
    expect([await cancel(5), await cancel(3), await cancel(1)]).toEqual([[512 << 10], [], [16 << 10]])
  })

  test('count while the stream that has taken them is open, but only the largest of each', async () => {
    const { clock, connect, used } = serve(listen)
    const client = connect()
    const upload = async (id: number) => {
      client.send(part(id, 0))
      await clock.settle()
      await sendRest(client, id)
      await clock.settle()
    }
    client.send(...idsOf(12).map(id => callHeaders(id, '/test/It')))
    for (let i = 0; i < 12; i++) await upload(1)
    expect(resetsOf(client.receive())).toEqual([])
    for (const id of idsOf(12)) await upload(id)
    expect(resetsOf(client.receive()).length).toBeGreaterThan(2)
    expect(used()).toBeLessThan(MEMORY_BYTES / 3)
  })
})

test('a connection is still served after its client has cancelled more unread bytes than the memory holds', async () => {
  const { clock, connect, used } = serve({ unary: async () => PART })
  const client = connect(1)
  for (const id of idsOf(MEMORY_BYTES / (64 << 10) + 100)) {
    client.send(...callFrames(id, '/test/It', Buffer.alloc(0)))
    await clock.settle()
    const frames = client.receive()
    expect([resetsOf(frames), contentOf(frames).length]).toEqual([[], 1])
    client.send(numberFrame(RST_STREAM, id, Http2Error.CANCEL))
  }
  await clock.settle()
  expect(used()).toBe(0)
})

test.each([
  [16, []],
  [1_900, [Http2Error.ENHANCE_YOUR_CALM]],
])('a waiting call with %i trailers gets the resets %j', async (count, resets) => {
  const { clock, connect } = serve({ unary: async () => PART })
  const client = connect(0)
  const trailers = encodeHeaders(Array.from({ length: count }, () => ['a', '']))
  client.send(
    callHeaders(1, '/test/It'),
    frameOf(DATA, 0, 1, frameMessage(Buffer.alloc(0))),
    frameOf(HEADERS, Flag.END_HEADERS | Flag.END_STREAM, 1, trailers),
  )
  await clock.settle()
  expect(resetsOf(client.receive())).toEqual(resets)
})
