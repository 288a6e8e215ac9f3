/**
 * Attacks on the port of the key-value store. During each of them, another client of the store writes and
 * reads a key.
 */
import { connect } from 'node:net'
import { frameMessage } from '../../../src/base/grpc/grpc-messages.ts'
import { RpcClient, RpcError } from '../../../src/base/node/rpc-client.ts'
import { forEachConcurrently } from '../../../src/base/semaphore.ts'
import { PutRequest, RangeRequest, RangeResponse, TxnRequest } from '../../../src/kv/messages.ts'
import { decodeMessage, encodeMessage, id64, int64 } from '../../../src/protocol/protobuf/protobuf-message.ts'
import { callFrames, callHeaders, PREFACE } from '../../support/clients/frame-client.ts'
import { encodeHeaders } from '../../support/clients/http2/header-encoder.ts'
import { Flag, FrameType, frameOf, numberFrame } from '../../support/clients/http2/http2-frames.ts'
import { sleep } from '../../support/harness/process.ts'
import { Stopwatch } from '../../support/harness/stopwatch.ts'
import type { Attack } from '../attack.ts'
import type { Target } from '../target.ts'

const PUT = '/etcdserverpb.KV/Put'
const RANGE = '/etcdserverpb.KV/Range'
const WATCH = '/etcdserverpb.Watch/Watch'
const LARGE = Buffer.from('large')
const CANCEL = 8
const STEP_MS = 20
/** The store syncs each write, and the disk may be busy. */
const ANSWER_MS_MAX = 3_000
/** Time after which a call counts as lost. On a busy machine, it can take long. */
const LOST_MS = 60_000

const connectClient = ({ storePort }: Target) => RpcClient.connect([`127.0.0.1:${storePort}`], LOST_MS)

/** Writes and reads a key until `isOver` returns true. Returns what was wrong. */
async function beUsual(target: Target, isOver: () => boolean): Promise<string[]> {
  const client = await connectClient(target)
  const key = Buffer.from('polite')
  try {
    const stopwatch = new Stopwatch(target.pid)
    for (let i = 0; !isOver(); i++) {
      stopwatch.lap()
      await client.call(PUT, encodeMessage(PutRequest, { key, value: Buffer.from(`${i}`) }), LOST_MS)
      const answer = await client.call(RANGE, encodeMessage(RangeRequest, { key }), LOST_MS)
      const { kvs } = decodeMessage(RangeResponse, answer)
      if (String(kvs[0]?.value) !== `${i}`) return [`the store returns ${kvs[0]?.value} instead of ${i}`]
      const ms = stopwatch.lap()
      if (ms > ANSWER_MS_MAX) return [`a write and a read of the store took ${ms} ms`]
      await sleep(STEP_MS)
    }
    return []
  } catch (error) {
    return [`another client of the store was not served: ${error}`]
  } finally {
    client.close()
  }
}

function besideOthers(play: (target: Target) => Promise<string[]>) {
  return async (target: Target): Promise<string[]> => {
    let isOver = false
    const others = beUsual(target, () => isOver)
    const problems = await play(target).finally(() => {
      isOver = true
    })
    return [...problems, ...(await others)]
  }
}

const FLOOD_MS = 1_000

/** Sends bytes on many connections for a second, and closes them. Reads nothing. */
async function flood(
  { storePort }: Target,
  connections: number,
  chunks: () => Iterable<Buffer>,
): Promise<string[]> {
  const end = performance.now() + FLOOD_MS
  const sockets = Array.from({ length: connections }, () => connect({ host: '127.0.0.1', port: storePort }))
  await Promise.all(
    sockets.map(async socket => {
      socket.on('error', () => {}).write(PREFACE)
      for (const chunk of chunks()) {
        // The event loop must turn, so that bytes are sent.
        while (!socket.write(EMPTY) && performance.now() < end) await sleep(1)
        if (performance.now() > end || socket.destroyed) return
        socket.write(chunk)
      }
    }),
  )
  await sleep(Math.max(0, end - performance.now()))
  for (const socket of sockets) socket.destroy()
  return []
}

const EMPTY = Buffer.alloc(0)

const setWindow = (bytes: number) => {
  const payload = Buffer.from('000400000000', 'hex')
  payload.writeUInt32BE(bytes, 2)
  return payload
}

function* unread(): Iterable<Buffer> {
  yield frameOf(FrameType.SETTINGS, 0, 0, setWindow(0))
  for (let stream = 1; stream < 1_000; stream += 2)
    yield Buffer.concat(callFrames(stream, RANGE, encodeMessage(RangeRequest, { key: LARGE })))
}

function* unfinished(): Iterable<Buffer> {
  const start = frameMessage(Buffer.alloc(1_500_000))
  for (let stream = 1; stream < 10_000; stream += 2) {
    yield callHeaders(stream, PUT)
    // More would break the rules of flow control, and end the connection.
    for (let at = 0; at < 64_000; at += 16_000)
      yield frameOf(FrameType.DATA, 0, stream, start.subarray(at, at + 16_000))
  }
}

function* cancelled(): Iterable<Buffer> {
  const request = encodeMessage(RangeRequest, { key: LARGE })
  for (let stream = 1; stream < 20_000;) {
    const frames: Buffer[] = []
    for (const end = stream + 200; stream < end; stream += 2)
      frames.push(...callFrames(stream, RANGE, request), numberFrame(FrameType.RST_STREAM, stream, CANCEL))
    yield Buffer.concat(frames)
  }
}

/** Changes the windows of many streams, again and again, and asks for answers to pings. */
function* windows(): Iterable<Buffer> {
  yield frameOf(FrameType.SETTINGS, 0, 0, setWindow(0))
  for (let stream = 1; stream < 8_000; stream += 2) yield callHeaders(stream, WATCH)
  // A frame with more settings would end the connection at once.
  const settings = frameOf(
    FrameType.SETTINGS,
    0,
    0,
    Buffer.concat(Array.from({ length: 32 }, () => setWindow(1))),
  )
  const pings = Buffer.concat(
    Array.from({ length: 500 }, () => frameOf(FrameType.PING, 0, 0, Buffer.alloc(8))),
  )
  const updates = Buffer.concat(Array.from({ length: 500 }, () => numberFrame(FrameType.WINDOW_UPDATE, 0, 1)))
  for (let i = 0; i < 100; i++) yield Buffer.concat([...Array(64).fill(settings), pings, updates])
}

function* endlessHeaders(): Iterable<Buffer> {
  yield frameOf(FrameType.HEADERS, 0, 1, Buffer.alloc(16_000, 0x82))
  for (let i = 0; i < 1_000; i++) yield frameOf(FrameType.CONTINUATION, 0, 1, Buffer.alloc(16_000, 0x82))
}

/** Opens streams whose headers are large. With `isBomb`, they are small until they are decoded. */
function* largeHeaders(isBomb: boolean): Iterable<Buffer> {
  const open = (stream: number, more: Buffer) => {
    const block = Buffer.concat([callHeaders(stream, WATCH).subarray(9), more])
    return frameOf(FrameType.HEADERS, Flag.END_HEADERS, stream, block)
  }
  // Adds a header of 4,000 bytes to the table. One byte stands for it from then on.
  const added = Buffer.concat([Buffer.from('4001617fa11e', 'hex'), Buffer.alloc(4_000, 'x')])
  yield open(1, added)
  const more = isBomb ? Buffer.alloc(15, 0xbe) : encodeHeaders([['token', 'x'.repeat(16_000)]])
  for (let stream = 3; stream < 10_000; stream += 2) yield open(stream, more)
}

/** Lets the server reset each call, so that the client never cancels one. */
function* provokedResets(): Iterable<Buffer> {
  const request = encodeMessage(RangeRequest, { key: LARGE })
  for (let stream = 1; stream < 20_000; stream += 2)
    yield Buffer.concat([
      ...callFrames(stream, RANGE, request),
      numberFrame(FrameType.WINDOW_UPDATE, stream, 0),
    ])
}

/** Calls procedures with random bytes and extreme numbers. The broker must answer every call. */
async function malformed(target: Target): Promise<string[]> {
  const { random } = target
  const client = await connectClient(target)
  const numbers = [-1, -(2 ** 53), 2 ** 53, 0, 1]
  const fields = Object.fromEntries(Array.from({ length: 13 }, (_, i) => [`field${i}`, int64(i + 1)]))
  const methods = [
    ...[
      'KV/Range',
      'KV/Put',
      'KV/DeleteRange',
      'KV/Txn',
      'KV/Compact',
      'Lease/LeaseGrant',
      'Lease/LeaseRevoke',
    ],
    ...['Lease/LeaseTimeToLive', 'Maintenance/HashKV', 'Maintenance/MoveLeader', 'Cluster/MemberAdd'],
  ].map(name => `/etcdserverpb.${name}`)
  // A random request to restore a snapshot could be valid, and remove the keys of the other client.
  const paths = [...methods, '/v3lockpb.Lock/Unlock', '/v3electionpb.Election/Resign']
  const request = () => {
    if (random.below(2) === 0) return random.bytes(random.below(60))
    const value = Object.fromEntries(Object.keys(fields).map(name => [name, numbers[random.below(5)]]))
    return encodeMessage(fields, value)
  }
  const problems: string[] = []
  await forEachConcurrently(20, Array.from({ length: 2_000 }), async () => {
    const path = paths[random.below(paths.length)]!
    await client.call(path, request(), LOST_MS).catch(error => {
      if (!(error instanceof RpcError) || /deadline|stopped/.test(error.message))
        problems.push(`${path}: ${error}`)
    })
  })
  client.close()
  return problems.slice(0, 5)
}

/** Sends the largest transactions that are possible, and keys that are not. */
async function heavy(target: Target): Promise<string[]> {
  const client = await connectClient(target)
  const nested = (depth: number): Buffer => {
    const txn = depth === 0 ? [] : [{ txn: nested(depth - 1) }]
    return encodeMessage(TxnRequest, { success: txn, failure: txn })
  }
  let chain: Buffer = Buffer.alloc(0)
  for (let depth = 0; depth < 1_000; depth++) chain = encodeMessage(TxnRequest, { success: [{ txn: chain }] })
  const huge = encodeMessage(PutRequest, { key: Buffer.alloc(10_000_000, 1) })
  const requests = [
    ['/etcdserverpb.KV/Txn', nested(15)],
    ['/etcdserverpb.KV/Txn', chain],
    [PUT, huge],
  ] as const
  const problems: string[] = []
  for (const [path, request] of requests) {
    const isRefused = await client.call(path, request, LOST_MS).then(
      () => false,
      error => error instanceof RpcError && !/deadline/.test(error.message),
    )
    if (!isRefused) problems.push(`${path} with ${request.length} bytes was not refused`)
  }
  client.close()
  return problems
}

/** Lets a thousand clients wait for one lock, and leaves. */
async function locks(target: Target): Promise<string[]> {
  const client = await connectClient(target)
  const lease = encodeMessage({ ttl: int64(1), id: id64(2) }, { ttl: 5 })
  await forEachConcurrently(50, Array.from({ length: 2_000 }), async () => {
    await client.call('/etcdserverpb.Lease/LeaseGrant', lease, LOST_MS)
  })
  for (let i = 0; i < 1_000; i++) {
    const conversation = client.converse('/v3lockpb.Lock/Lock')
    conversation.send(encodeMessage({ name: id64(1) }, {}))
    conversation.end()
    void Array.fromAsync(conversation.responses).catch(() => {})
  }
  await sleep(1_000)
  client.close()
  return []
}

/** Fills the caches of the store, and stores the large value that the attacks read. */
export async function fillStore(target: Target): Promise<void> {
  const client = await connectClient(target)
  for (let i = 0; i < 40; i++)
    await client.call(
      PUT,
      encodeMessage(PutRequest, { key: LARGE, value: Buffer.alloc(1_400_000, i) }),
      LOST_MS,
    )
  client.close()
}

const attacks: readonly Attack[] = [
  { name: 'the store: large answers that nobody reads', play: target => flood(target, 4, unread) },
  { name: 'the store: requests without an end', play: target => flood(target, 4, unfinished) },
  { name: 'the store: requests that are cancelled at once', play: target => flood(target, 2, cancelled) },
  { name: 'the store: windows that change all the time', play: target => flood(target, 2, windows) },
  { name: 'the store: headers without an end', play: target => flood(target, 20, endlessHeaders) },
  {
    name: 'the store: open calls with large headers',
    play: target => flood(target, 4, () => largeHeaders(false)),
  },
  {
    name: 'the store: headers that grow when decoded',
    play: target => flood(target, 4, () => largeHeaders(true)),
  },
  {
    name: 'the store: requests that the server must reset',
    play: target => flood(target, 2, provokedResets),
  },
  { name: 'the store: connections that say nothing', play: target => flood(target, 500, () => []) },
  { name: 'the store: malformed requests', play: malformed },
  { name: 'the store: huge keys and transactions', play: heavy },
  { name: 'the store: a thousand clients that want one lock', play: locks },
]

export const keyValueStore: readonly Attack[] = attacks.map(({ name, play }) => ({
  name,
  play: besideOthers(play),
}))
