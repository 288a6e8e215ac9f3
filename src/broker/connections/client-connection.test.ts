/**
 * @module-tag system
 */

import { beforeEach, describe, expect, test, vi } from 'vitest'
import { bareContext } from '../../../test/support/fakes/bare-context.ts'
import { FakeConnection } from '../../../test/support/fakes/fake-connection.ts'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { BufferPool } from '../../base/buffer-pool.ts'
import { type LogFields, silentLogger } from '../../base/logger.ts'
import { SOCKET_READ_BYTES_MAX, SOCKET_READ_BYTES_MIN } from '../../base/network.ts'
import { ReceivedBytes } from '../../base/received-bytes.ts'
import type { RunQueue } from '../../base/scheduling/run-queue.ts'
import { encodeRequest } from '../../protocol/header.ts'
import { ApiVersions } from '../../protocol/messages/api-versions.ts'
import { Heartbeat } from '../../protocol/messages/heartbeat.ts'
import { Produce } from '../../protocol/messages/produce.ts'
import { LimitHits } from '../../settings/limit-hits.ts'
import { loadConfig } from '../../settings/load.ts'
import { Dispatcher } from '../dispatch/dispatch.ts'
import { handler, type KafkaHandler } from '../dispatch/handler.ts'
import { ResponseMemory } from '../requests/response-memory.ts'
import { ClientConnection } from './client-connection.ts'
import { type ConnectionLimits, connectionLimitsOf } from './connection-limits.ts'
import type { CloseCounters } from './connection-monitor.ts'
import { RequestMemory } from './request-memory.ts'
import type { SaslGate } from './sasl-gate.ts'

/**
 * Provides handlers that do not respond until the test allows it. The broker runs ApiVersions requests one at
 * a time, and lets Produce requests overlap.
 */
class Desk {
  readonly begun: number[] = []
  #waiting: (() => void)[] = []
  isOpen = true

  handlers(): KafkaHandler[] {
    const wait = (correlationId: number) => {
      this.begun.push(correlationId)
      return this.isOpen ? Promise.resolve() : new Promise<void>(resolve => this.#waiting.push(resolve))
    }
    return [
      handler(ApiVersions, {
        versions: [0, 4],
        handle: (_request, { correlationId }) =>
          wait(correlationId).then(() => ({ errorCode: 0, apiKeys: [] })),
      }),
      handler(Produce, {
        versions: [3, 9],
        overlaps: true,
        handle: (_request, { correlationId }) => wait(correlationId).then(() => ({ responses: [] })),
      }),
      handler(Heartbeat, {
        versions: [0, 4],
        handle: () => Promise.reject(new Error('a defect')),
      }),
    ]
  }

  answerOne(): void {
    this.#waiting.shift()!()
  }
}

let clock: ManualClock
let desk: Desk
let memory: RequestMemory
let scheduler: RunQueue
let pool: BufferPool
let received: ReceivedBytes
let lines: LogFields[]
let counters: CloseCounters
let responses: ResponseMemory
let limitHits: LimitHits
const config = loadConfig()
beforeEach(() => {
  clock = new ManualClock()
  scheduler = clock.scheduler.requests
  desk = new Desk()
  memory = new RequestMemory(1 << 20)
  pool = new BufferPool()
  received = new ReceivedBytes(pool)
  responses = new ResponseMemory(128 << 20)
  limitHits = new LimitHits()
  lines = []
  counters = { refusedRequests: 0, idle: 0, slowRequests: 0, stalled: 0 }
})

function open(limits: Partial<ConnectionLimits> = {}, handlers = desk.handlers(), gate?: SaslGate) {
  const peer = new FakeConnection()
  const { frameBytesMax = 1 << 20 } = limits
  let closedTimes = 0
  const onSettled = vi.fn()
  const client = new ClientConnection({
    connection: peer,
    dispatcher: new Dispatcher(bareContext(config), handlers),
    gate,
    pool,
    clock,
    logger: { ...silentLogger, limited: (_cause, fields) => lines.push(fields) },
    memory,
    loginMemory: new RequestMemory(1 << 20),
    scheduler,
    counters,
    received,
    responses,
    limitHits,
    limits: { ...connectionLimitsOf(config), frameBytesMax, requestBytesMax: 2 * frameBytesMax, ...limits },
    listenerName: 'PLAINTEXT',
    advertised: peer.local,
    onBroken: error => expect.unreachable(error.message),
    onClosed: () => closedTimes++,
    onSettled,
  })
  return { peer, client, onSettled, closedTimes: () => closedTimes }
}

const apiVersions = (correlationId: number) =>
  Buffer.concat(encodeRequest(ApiVersions, 0, { correlationId, clientId: 'c' }, {}))

function produce(correlationId: number, bytes = 0, fill = 0, acks = -1) {
  const records = Buffer.alloc(bytes, fill)
  const body = { acks, timeoutMs: 0, topicData: [{ name: 't', partitionData: [{ index: 0, records }] }] }
  return Buffer.concat(encodeRequest(Produce, 9, { correlationId, clientId: 'c' }, body))
}

const ids = (answers: Buffer[]) => answers.map(answer => answer.readInt32BE(0))
const range = (from: number, to: number) => Array.from({ length: to - from + 1 }, (_, i) => from + i)

describe('requests', () => {
  test('are logged if they block the event loop', async () => {
    const { client } = open()
    client.receive(apiVersions(1))
    await clock.settle()
    expect(lines).toEqual([])
    clock.msPerReading = 201
    client.receive(apiVersions(2))
    await clock.settle()
    expect(lines).toMatchObject([{ event: 'request-blocked', api: 'ApiVersions' }])
  })

  test('may arrive one byte at a time, or several in one chunk', async () => {
    const { peer, client } = open()
    for (const byte of apiVersions(1)) client.receive(Buffer.of(byte))
    client.receive(Buffer.concat([apiVersions(2), apiVersions(3), apiVersions(4).subarray(0, 9)]))
    client.receive(apiVersions(4).subarray(9))
    expect(ids(await peer.answers(4))).toEqual([1, 2, 3, 4])
  })

  test('of a producer that has left still start in order, if they only waited for a turn', async () => {
    const { client, closedTimes } = open()
    vi.spyOn(scheduler, 'hasTime').mockReturnValue(false)
    client.receive(Buffer.concat([produce(1), produce(2), produce(3)]))
    client.disconnected()
    expect(desk.begun).toEqual([])
    await expect.poll(() => [desk.begun, closedTimes(), memory.bytes]).toEqual([[1, 2, 3], 1, 0])
  })

  test.each([false, true])(
    'of a producer that has left start after another request (a long poll: %s)',
    async waits => {
      const { client, closedTimes } = open(
        {},
        desk.handlers().map(one => ({ ...one, waits: waits && !one.overlaps })),
      )
      desk.isOpen = false
      client.receive(Buffer.concat([apiVersions(1), produce(2)]))
      client.disconnected()
      desk.isOpen = true
      desk.answerOne()
      await clock.settle()
      await vi.waitUntil(closedTimes)
      expect(desk.begun).toEqual([1, 2])
    },
  )

  test('that a client has left behind a long poll are dropped like an idle connection', async () => {
    const { client, closedTimes } = open(
      { idleMs: 60_000 },
      desk.handlers().map(one => ({ ...one, waits: !one.overlaps })),
    )
    desk.isOpen = false
    client.receive(Buffer.concat([apiVersions(1), produce(2)]))
    client.disconnected()
    await clock.advance(70_000)
    expect(closedTimes()).toBe(1)
  })

  test('that still run count towards the limits after their client has left', async () => {
    const { client, onSettled } = open()
    desk.isOpen = false
    client.receive(Buffer.concat([produce(1, 1_000), produce(2, 1_000), apiVersions(3)]))
    client.disconnected()
    desk.answerOne()
    await clock.settle()
    expect(memory.bytes).toBeGreaterThan(1_000)
    expect(onSettled).not.toHaveBeenCalled()
    desk.answerOne()
    await clock.settle()
    expect([memory.bytes, desk.begun]).toEqual([0, [1, 2]])
    expect(onSettled).toHaveBeenCalledOnce()
  })

  test('with acks=0 all start, even if their throttled producer has left', async () => {
    const { client, closedTimes } = open()
    client.producesWithoutAcks = true
    client.mute(1_000)
    client.receive(Buffer.concat(range(1, 20).map(id => produce(id, 10_000))))
    client.disconnected()
    await clock.advance(1_000)
    await vi.waitUntil(closedTimes)
    expect([desk.begun, memory.bytes]).toEqual([range(1, 20), 0])
  })

  test.each([
    ['large ones', 3, (id: number) => produce(id, 70_000), 100],
    ['tiny ones', 2_000, apiVersions, 12_000],
  ])(
    'behind one that waits stay out of the queue if a chunk has too many %s',
    async (_, count, build, bytesMax) => {
      const { peer, client } = open({ requestsMax: 50 })
      desk.isOpen = false
      const chunk = Buffer.concat([apiVersions(0), ...range(1, count).map(build)])
      client.receive(chunk)
      chunk.fill(0)
      expect(memory.bytes).toBeLessThan(bytesMax)
      desk.isOpen = true
      desk.answerOne()
      expect(ids(await peer.answers(count + 1))).toEqual(range(0, count))
      await clock.settle()
      expect([peer.isPaused, memory.bytes]).toEqual([false, 0])
    },
  )

  test('are read in large chunks once their client has sent much', () => {
    memory = new RequestMemory(64 << 20)
    const sender = open()
    send(sender, produce(1, 700_000))
    expect(sender.peer.nextReadBytes).toBe(SOCKET_READ_BYTES_MAX)
  })

  test('that wait get no response after their user is revoked', async () => {
    const { peer, client } = open(
      {},
      desk.handlers().map(one => ({ ...one, waits: true })),
    )
    let isRevoked = false
    client.admit({ user: 'ann', isRevoked: () => isRevoked })
    desk.isOpen = false
    client.receive(apiVersions(1))
    isRevoked = true
    desk.answerOne()
    await clock.settle()
    expect([peer.sent, peer.isDestroyed]).toEqual([[], true])
  })

  test('are served in order, one at a time', async () => {
    const { peer, client } = open()
    desk.isOpen = false
    client.receive(Buffer.concat([apiVersions(1), apiVersions(2)]))
    expect(desk.begun).toEqual([1])
    desk.answerOne()
    await peer.answers(1)
    expect(desk.begun).toEqual([1, 2])
  })

  test('overlap if they are Produce, and their responses keep the order', async () => {
    const { peer, client } = open()
    desk.isOpen = false
    client.receive(Buffer.concat([produce(1), produce(2), produce(3), apiVersions(4), produce(5)]))
    expect(desk.begun).toEqual([1, 2, 3])
    for (let i = 0; i < 3; i++) desk.answerOne()
    expect(ids(await peer.answers(3))).toEqual([1, 2, 3])
    expect(desk.begun).toEqual([1, 2, 3, 4])
  })

  test('keep their records intact until they are answered, even if their API does not overlap', async () => {
    const stored: number[][] = []
    const storeLater = handler(Produce, {
      versions: [3, 9],
      async handle({ topicData }) {
        await clock.settle()
        stored.push([...new Set(topicData[0]!.partitionData[0]!.records)])
        return { responses: [] }
      },
    })
    const clients = [open({}, [storeLater]), open({}, [storeLater])]
    for (const [index, { client }] of clients.entries()) {
      // The frame arrives in two pieces, so it gets its own buffer. If the buffer of the first client's frame
      // were released too early, the second client's frame would overwrite it.
      const frame = produce(1, 100_000, [0xaa, 0xbb][index])
      client.receive(frame.subarray(0, 50_000))
      client.receive(frame.subarray(50_000))
    }
    await Promise.all(clients.map(({ peer }) => peer.answers(1)))
    expect(stored).toEqual([[0xaa], [0xbb]])
  })

  test('in progress are answered before the connection ends, and others are dropped', async () => {
    const { peer, client } = open()
    desk.isOpen = false
    client.receive(Buffer.concat([produce(1), produce(2), apiVersions(3)]))
    client.end()
    expect(peer.isEnded).toBe(false)
    client.receive(produce(4))
    desk.answerOne()
    desk.answerOne()
    expect(ids(await peer.answers(2))).toEqual([1, 2])
    await clock.settle()
    expect(peer.isEnded).toBe(true)
    expect([desk.begun, memory.bytes]).toEqual([[1, 2], 0])
  })

  test('after one that closes the connection are not served', async () => {
    const { peer, client, closedTimes } = open()
    const unknown = Buffer.concat([Buffer.from([0, 0, 0, 10, 0, 99]), Buffer.alloc(8)])
    client.receive(Buffer.concat([unknown, apiVersions(1), apiVersions(2), produce(3, 100_000)]))
    client.receive(apiVersions(4))
    await clock.settle()
    expect(peer.isDestroyed).toBe(true)
    expect([desk.begun, peer.sent, memory.bytes, closedTimes()]).toEqual([[], [], 0, 1])
    expect(lines).toHaveLength(1)
  })

  test('that fail because of a defect close the connection, and the log has the reason', async () => {
    const { peer, client } = open()
    const body = { groupId: 'g', generationId: 0, memberId: '' }
    client.receive(Buffer.concat(encodeRequest(Heartbeat, 0, { correlationId: 1, clientId: 'c' }, body)))
    await clock.settle()
    expect(peer.isDestroyed).toBe(true)
    expect(lines).toMatchObject([{ event: 'connection-refused', reason: 'a defect' }])
  })

  test('that are answered after the connection has closed are dropped', async () => {
    const { peer, client } = open()
    desk.isOpen = false
    client.receive(Buffer.concat([produce(1, 100_000), produce(2)]))
    client.closed()
    desk.answerOne()
    desk.answerOne()
    await clock.settle()
    expect([peer.sent, memory.bytes, lines]).toEqual([[], 0, []])
  })
})

describe('a client is not read', () => {
  test('while a thousand of its requests are waiting', async () => {
    const { peer, client } = open()
    desk.isOpen = false
    client.receive(Buffer.concat(range(1, 999).map(apiVersions)))
    expect(peer.isPaused).toBe(false)
    client.receive(apiVersions(1_000))
    expect(peer.isPaused).toBe(true)
    desk.isOpen = true
    desk.answerOne()
    expect(ids(await peer.answers(1_000))).toEqual(range(1, 1_000))
    await clock.settle()
    expect(peer.isPaused).toBe(false)
  })

  test('while its requests take twice the size of the largest request', async () => {
    const { peer, client } = open({ frameBytesMax: 1_000 })
    desk.isOpen = false
    client.receive(produce(1, 900))
    client.receive(produce(2, 900))
    expect(peer.isPaused).toBe(false)
    client.receive(produce(3, 900))
    expect(peer.isPaused).toBe(true)
    for (let i = 0; i < 3; i++) desk.answerOne()
    await peer.answers(3)
    await clock.settle()
    expect(peer.isPaused).toBe(false)
  })

  test('while its requests take as much as one may have before the login', async () => {
    const gate = { guard: () => {}, closed: () => {} } as object as SaslGate
    const { peer, client } = open({ loginFrameBytesMax: 1_000 }, desk.handlers(), gate)
    desk.isOpen = false
    client.receive(produce(1, 900))
    expect(peer.isPaused).toBe(false)
    client.receive(produce(2, 900))
    expect(peer.isPaused).toBe(true)
    client.admit({ user: 'ann' })
    for (let i = 0; i < 2; i++) desk.answerOne()
    await peer.answers(2)
    await clock.settle()
    expect(peer.isPaused).toBe(false)
    client.receive(produce(3, 5_000))
    expect(peer.isPaused).toBe(false)
  })

  test('while requests of other clients fill the memory', async () => {
    memory = new RequestMemory(40_000)
    const [first, second] = [open(), open()]
    desk.isOpen = false
    first.client.receive(produce(1, 9_000))
    second.client.receive(produce(1, 2_000))
    expect([first.peer.isPaused, second.peer.isPaused]).toEqual([false, true])
    first.client.receive(produce(2))
    expect(first.peer.isPaused).toBe(true)
    desk.answerOne()
    await first.peer.answers(1)
    await clock.settle()
    expect([first.peer.isPaused, second.peer.isPaused]).toEqual([false, false])
  })

  test('while unfinished requests fill the memory, except for one client, which may finish', async () => {
    memory = new RequestMemory(134_000)
    const frame = produce(1, 70_000)
    const clients = [open(), open(), open()]
    for (const { client } of clients) client.receive(frame.subarray(0, 50_000))
    // The second client's request has filled the memory. From now on, only this client may send the rest of
    // its request.
    expect(clients.map(({ peer }) => peer.isPaused)).toEqual([false, false, true])
    clients[0]!.client.receive(frame.subarray(50_000, 50_001))
    expect(clients.map(({ peer }) => peer.isPaused)).toEqual([true, false, true])
    expect(memory.large.isExhausted).toBe(true)
    // The broker reads from one client until its request is complete. Then it reads from the next client.
    for (let round = 0; round < 3; round++) {
      const next = clients.find(({ peer }) => !peer.isPaused && peer.sent.length === 0)!
      next.client.receive(frame.subarray(next === clients[0] ? 50_001 : 50_000))
      await next.peer.answers(1)
      await clock.settle()
    }
    expect(clients.map(({ peer }) => peer.sent.length)).toEqual([1, 1, 1])
    expect([memory.bytes, memory.large.isExhausted]).toEqual([0, false])
  })

  test('unless it sends small requests, while large ones fill the memory', async () => {
    memory = new RequestMemory(134_000)
    const frame = produce(1, 90_000)
    const large = [open(), open()]
    for (const { client } of large) client.receive(frame.subarray(0, 60_000))
    expect(memory.large.isExhausted).toBe(true)
    const small = open()
    small.client.receive(produce(1, 2_000))
    await small.peer.answers(1)
    expect([small.peer.isPaused, memory.small.bytes]).toEqual([false, 0])
  })

  test('after a large request while large ones fill the memory', async () => {
    memory = new RequestMemory(134_000)
    const { peer, client } = open()
    desk.isOpen = false
    client.receive(produce(1, 90_000))
    expect(peer.isPaused).toBe(false)
    const frame = produce(2, 90_000)
    client.receive(frame.subarray(0, 30_000))
    expect(peer.isPaused).toBe(true)
    desk.answerOne()
    await peer.answers(1)
    expect(peer.isPaused).toBe(false)
    client.receive(frame.subarray(30_000))
    expect(peer.isPaused).toBe(true)
    desk.answerOne()
    await peer.answers(2)
    await clock.settle()
    expect(peer.isPaused).toBe(false)
  })

  test('far ahead of a request that waits, so it cannot fill the memory of others', () => {
    const { peer, client } = open()
    desk.isOpen = false
    client.receive(apiVersions(1))
    for (let id = 2; !peer.isPaused; id++) client.receive(produce(id, 10_000))
    expect(memory.bytes).toBeLessThan(80_000)
  })

  test('unless it has no request, whatever others hold', async () => {
    memory = new RequestMemory(40_000)
    desk.isOpen = false
    open().client.receive(produce(1, 11_000))
    desk.isOpen = true
    const { peer, client } = open()
    client.receive(apiVersions(1))
    await peer.answers(1)
    expect(peer.isPaused).toBe(false)
  })

  test('while complete requests pile up, even if no other client is sending', () => {
    desk.isOpen = false
    const frame = produce(1, 900_000)
    for (let count = 0; count < 20; count++) {
      const { peer, client } = open()
      client.receive(frame.subarray(0, 10_000))
      if (!peer.isPaused) client.receive(frame.subarray(10_000))
    }
    expect(desk.begun).toHaveLength(5)
  })

  test('but closed when others wait for its large request and it sends only a trickle', async () => {
    memory = new RequestMemory(40_000)
    const frame = produce(1, 90_000)
    const [slow, waiting] = [open(), open()]
    for (const { client } of [slow, waiting]) client.receive(frame.subarray(0, 60_000))
    for (let second = 0; second < 12; second++) {
      slow.client.receive(Buffer.of(0))
      await clock.advance(1_000)
    }
    expect([slow.peer.isDestroyed, waiting.peer.isPaused]).toEqual([true, false])
  })

  test('but closed when others wait for its large request and it stops sending', async () => {
    memory = new RequestMemory(134_000)
    const frame = produce(1, 90_000)
    const [first, second, third] = [open(), open(), open()]
    for (const { client } of [first, second, third]) client.receive(frame.subarray(0, 60_000))
    expect([second.peer.isPaused, third.peer.isPaused]).toEqual([false, true])
    await clock.advance(2_000)
    second.client.receive(frame.subarray(60_000, 70_000))
    await clock.advance(2_500)
    expect(second.peer.isDestroyed).toBe(false)
    await clock.advance(2_000)
    expect([second.peer.isDestroyed, counters.slowRequests]).toEqual([true, 1])
    // Now the third client may send the rest of its request. Its time limit starts when the broker reads from
    // it again.
    expect([third.peer.isPaused, third.peer.isDestroyed]).toEqual([false, false])
    third.client.receive(frame.subarray(60_000))
    await third.peer.answers(1)
  })

  test('while it does not read its responses, and its requests do not start', async () => {
    const { peer, client } = open()
    peer.takes = false
    peer.pendingBytes = (8 << 20) + 1
    client.receive(apiVersions(1))
    expect(desk.begun).toEqual([])
    peer.take()
    client.drained()
    expect(desk.begun).toEqual([1])
  })
})

/** Sends bytes in the chunks that the broker asks for. Returns what is left when the broker stops reading. */
function send({ peer, client }: ReturnType<typeof open>, bytes: Buffer): Buffer {
  let left = bytes
  while (left.length > 0 && !peer.isPaused && !peer.isDestroyed) {
    const chunk = left.subarray(0, peer.nextReadBytes)
    left = left.subarray(chunk.length)
    client.receive(chunk)
  }
  return left
}

describe.each([50, 500])('behind %i clients that stall in requests of 20 MB', count => {
  const limits = { frameBytesMax: 100 << 20 }
  let stalled: FakeConnection[]
  const beginning = Buffer.alloc(100_000)
  beginning.writeInt32BE(20e6)
  const stall = () =>
    range(1, count).map(() => {
      const sender = open(limits)
      sender.client.admit({ user: 'mallory' })
      send(sender, beginning)
      return sender.peer
    })
  beforeEach(() => {
    stalled = stall()
  })

  test.each([
    ['a request of another user does not wait', 'ann', 20e6, 0],
    ['a smaller request of the same user does not wait', 'mallory', 8e6, 0],
    ['a like request of the same user waits only for the first of them', 'mallory', 20e6, 3],
  ])('%s', async (_, user, bytes, expectedSeconds) => {
    const sender = open(limits)
    sender.client.admit({ user })
    let seconds = 0
    for (let left = send(sender, produce(1, bytes)); left.length > 0 && seconds < 60; seconds++) {
      await clock.advance(1_000)
      left = send(sender, left)
    }
    expect(seconds).toBe(expectedSeconds)
    await sender.peer.answers(1)
  })

  test('records without acks are not evicted with the stalls of the same user around them', async () => {
    const sender = open(limits)
    sender.client.admit({ user: 'mallory' })
    let left = send(sender, produce(1, 20e6, 0, 0))
    stall()
    for (let second = 0; second < 20; second++) {
      await clock.advance(1_000)
      left = send(sender, left)
    }
    expect(sender.peer.isDestroyed).toBe(false)
    await expect.poll(() => desk.begun).toEqual([1])
  })

  test('the memory has room again after 15 seconds', async () => {
    await clock.advance(15_000)
    await expect.poll(() => stalled.filter(peer => peer.isPaused && !peer.isDestroyed)).toEqual([])
    expect(memory.large.isExhausted).toBe(false)
  })
})

describe('under memory pressure', () => {
  test('clients that send slowly but steadily all finish, although one of their address has stalled', async () => {
    memory = new RequestMemory(40_000)
    const frame = produce(1, 90_000)
    send(open(), frame.subarray(0, 50_000))
    const senders = range(1, 3).map(() => ({ ...open(), position: 0 }))
    for (let second = 0; second < 80; second++) {
      for (const sender of senders) {
        const piece = frame.subarray(sender.position, sender.position + 4_000)
        sender.position += piece.length - send(sender, piece).length
      }
      await clock.advance(1_000)
    }
    expect([senders.map(({ peer }) => peer.sent.length), counters.slowRequests]).toEqual([[1, 1, 1], 1])
  })

  test.each([50, 500])('%i paused connections keep 8 KiB each, beyond a fixed amount', async count => {
    const large = produce(1, 300_000)
    const senders = range(1, count).map(() => open())
    for (const sender of senders) {
      send(sender, large)
      await sender.peer.answers(1)
    }
    desk.isOpen = false
    const flood = Buffer.concat([apiVersions(2), large])
    const keptBytes = senders.reduce((sum, sender) => sum + flood.length - send(sender, flood).length, 0)
    expect(keptBytes).toBeLessThan(count * SOCKET_READ_BYTES_MIN + memory.bytesMax)
    for (const { client } of senders) client.closed()
    expect(memory.readAhead.bytes).toBe(0)
  })

  test.each([
    ['a request that waits', (client: ClientConnection) => client.receive(apiVersions(1))],
    ['a throttle', (client: ClientConnection) => client.mute(60_000)],
  ])('complete requests that are parked behind %s do not hold up others', (_, block) => {
    memory = new RequestMemory(40_000)
    desk.isOpen = false
    for (const { client } of range(1, 10).map(() => open())) {
      block(client)
      client.receive(produce(2, 8_000))
    }
    const sender = open()
    sender.peer.nextReadBytes = SOCKET_READ_BYTES_MIN
    send(sender, produce(3, 50_000))
    expect(desk.begun).toContain(3)
  })

  test("one user's requests that wait to be served leave room for another user's", () => {
    desk.isOpen = false
    for (let count = 0; count < 100; count++) {
      const sender = open()
      sender.peer.nextReadBytes = SOCKET_READ_BYTES_MIN
      send(sender, produce(1, 100_000))
    }
    const other = open()
    other.client.admit({ user: 'ann' })
    send(other, produce(2, 500_000))
    expect(desk.begun.at(-1)).toBe(2)
  })

  test('records without acks outlast the idle limit, and get their turn among stalls that keep coming', async () => {
    memory = new RequestMemory(40_000)
    const stall = () => send(open(), produce(1, 90_000, 0, 0).subarray(0, 50_000))
    for (let count = 0; count < 5; count++) stall()
    const sender = open({ idleMs: 5_000 })
    sender.peer.nextReadBytes = SOCKET_READ_BYTES_MIN
    let left: Buffer = produce(2, 90_000, 0, 0)
    for (let second = 0; second < 40; second++) {
      left = send(sender, left)
      stall()
      await clock.advance(1_000)
    }
    expect(desk.begun).toEqual([2])
  })

  test('ten users who send slowly do not hold up the request of another', () => {
    const frame = produce(1, 100_000)
    const sendAs = (user: string, bytes: Buffer) => {
      const sender = open()
      sender.client.admit({ user })
      sender.peer.nextReadBytes = SOCKET_READ_BYTES_MIN
      send(sender, bytes)
    }
    for (const user of range(1, 10))
      for (let count = 0; count < 10; count++) sendAs(`slow ${user}`, frame.subarray(0, 50_000))
    sendAs('ann', frame)
    expect(desk.begun).toEqual([1])
  })

  test('a request that has arrived with an overdraft is not parked behind unread responses', () => {
    memory = new RequestMemory(40_000)
    const sender = open()
    const frame = produce(1, 90_000)
    send(sender, frame.subarray(0, -1))
    sender.peer.pendingBytes = 100 << 20
    send(sender, Buffer.concat([frame.subarray(-1), produce(2)]))
    expect(desk.begun).toEqual([1])
  })

  test('tiny requests that wait do not keep a slab each', () => {
    desk.isOpen = false
    const traffic = Buffer.alloc(200_000)
    for (let count = 0; count < 400; count++) {
      open().client.receive(Buffer.concat([apiVersions(1), apiVersions(2)]))
      received.keep(traffic, 0)
    }
    expect(pool.counters.made).toBeLessThan(260)
  })
})

describe('a muted client', () => {
  test('gets responses to requests in progress, but no others are read or started', async () => {
    const { peer, client } = open()
    desk.isOpen = false
    client.receive(Buffer.concat([produce(1), produce(2)]))
    client.mute(5_000)
    client.receive(Buffer.concat([produce(3), apiVersions(4)]))
    desk.answerOne()
    desk.answerOne()
    expect(ids(await peer.answers(2))).toEqual([1, 2])
    await clock.advance(4_999)
    expect([desk.begun, peer.isPaused, client.isMuted, client.isPaused]).toEqual([[1, 2], true, true, false])
    desk.isOpen = true
    await clock.advance(1)
    expect(ids(await peer.answers(4))).toEqual([1, 2, 3, 4])
    expect([peer.isPaused, client.isMuted]).toEqual([false, false])
  })

  test('stays muted until the longest of several times is over', async () => {
    const { peer, client } = open()
    client.mute(5_000)
    client.mute(1_000)
    await clock.advance(3_000)
    client.mute(4_000)
    await clock.advance(3_999)
    expect(peer.isPaused).toBe(true)
    await clock.advance(1)
    expect(peer.isPaused).toBe(false)
  })

  test('is read again only when its other limits allow it', async () => {
    memory = new RequestMemory(40_000)
    const { peer, client } = open()
    const other = open()
    desk.isOpen = false
    other.client.receive(produce(1, 11_000))
    client.receive(produce(1))
    client.mute(1_000)
    await clock.advance(1_000)
    expect([peer.isPaused, client.isPaused]).toEqual([true, true])
    desk.answerOne()
    await other.peer.answers(1)
    await clock.settle()
    expect(peer.isPaused).toBe(false)
  })

  test('with an unfinished request lets another client finish first', async () => {
    memory = new RequestMemory(134_000)
    const frame = produce(2, 70_000)
    const [first, muted, last] = [open(), open(), open()]
    muted.client.receive(produce(1))
    for (const { client } of [first, muted]) client.receive(frame.subarray(0, 50_000))
    muted.client.mute(10_000)
    await muted.peer.answers(1)
    last.client.receive(frame.subarray(0, 50_000))
    expect([muted.peer.isPaused, last.peer.isPaused]).toEqual([true, false])
    last.client.receive(frame.subarray(50_000))
    await last.peer.answers(1)
  })

  test('is not closed for being idle, for a slow request or for unread responses', async () => {
    const { peer, client } = open({ idleMs: 60_000 })
    client.receive(Buffer.concat([apiVersions(1), apiVersions(2).subarray(0, 9)]))
    await peer.answers(1)
    peer.pendingBytes = 1
    client.mute(3_600_000)
    await clock.advance(3_599_000)
    expect(peer.isDestroyed).toBe(false)
    await clock.advance(60_000)
    expect([peer.isDestroyed, counters.stalled]).toEqual([true, 1])
  })

  test('does not delay the end of its connection', async () => {
    const { peer, client } = open()
    desk.isOpen = false
    client.receive(produce(1))
    client.mute(3_600_000)
    client.receive(produce(2))
    client.end()
    expect([peer.isPaused, peer.isEnded]).toEqual([false, false])
    desk.answerOne()
    await peer.answers(1)
    await clock.settle()
    expect([peer.isEnded, desk.begun]).toEqual([true, [1]])
    client.mute(1_000)
    client.closed()
    expect(clock.timers).toBe(0)
  })
})

describe('a client is closed', () => {
  test.each([
    ['a negative size', Buffer.from('ffffffff', 'hex'), /frame of -1 bytes/],
    ['no size at all', Buffer.from('00000000', 'hex'), /frame of 0 bytes/],
    ['a size too small for a header', Buffer.from('00000007', 'hex'), /frame of 7 bytes/],
    ['a size above the limit', Buffer.from('00100001', 'hex'), /the maximum is 1048576/],
    ['the largest size', Buffer.from('7fffffff', 'hex'), /the maximum is 1048576/],
    ['a TLS handshake', Buffer.from('16030100f8010000f4', 'hex'), /looks like TLS/],
    ['a TLS alert', Buffer.from('15030100020246', 'hex'), /looks like TLS/],
    ['an HTTP request', Buffer.from('GET / HTTP/1.1\r\n\r\n'), /looks like HTTP/],
  ])('at once for %s, and the log has the reason', async (_name, bytes, reason) => {
    const { peer, client } = open()
    client.receive(bytes)
    expect(peer.isDestroyed).toBe(true)
    expect(lines).toMatchObject([{ event: 'connection-refused', reason: expect.stringMatching(reason) }])
    expect(pool.counters.made).toBe(0)
  })

  test('when it is idle', async () => {
    const { peer, client } = open({ idleMs: 60_000 })
    await clock.advance(50_000)
    client.receive(apiVersions(1))
    await peer.answers(1)
    await clock.advance(59_000)
    expect(peer.isDestroyed).toBe(false)
    await clock.advance(11_000)
    expect(peer.isDestroyed).toBe(true)
    expect(counters.idle).toBe(1)
    expect(clock.timers).toBe(0)
  })

  test('when it is paused behind a long poll for the idle time, because it may have left unnoticed', async () => {
    const handlers = desk.handlers().map(one => ({ ...one, waits: true }))
    const [paused, polling] = [open({ idleMs: 60_000 }, handlers), open({ idleMs: 60_000 }, handlers)]
    desk.isOpen = false
    send(polling, apiVersions(1))
    send(paused, Buffer.concat([apiVersions(1), produce(2, 70_000)]))
    await clock.advance(59_000)
    expect(paused.peer.isDestroyed).toBe(false)
    await clock.advance(11_000)
    expect([paused.peer.isDestroyed, polling.peer.isDestroyed, counters.idle]).toEqual([true, false, 1])
  })

  test('when it sends a request too slowly', async () => {
    const { peer, client } = open()
    const frame = apiVersions(1)
    for (let i = 0; i < frame.length - 1; i++) {
      client.receive(frame.subarray(i, i + 1))
      await clock.advance(3_000)
    }
    expect(peer.isDestroyed).toBe(true)
    expect([memory.bytes, counters.slowRequests]).toEqual([0, 1])
  })

  test('later if a large request arrives slowly but steadily', async () => {
    const { peer, client } = open()
    const frame = produce(1, 1_000_000)
    for (let at = 0; at < frame.length; at += 20_000) {
      client.receive(frame.subarray(at, at + 20_000))
      await clock.advance(1_000)
    }
    expect(peer.isDestroyed).toBe(false)
    await peer.answers(1)
  })

  test('when it does not read its responses', async () => {
    const { peer, client } = open()
    peer.takes = false
    client.receive(apiVersions(1))
    await peer.answers(1)
    await clock.advance(20_000)
    peer.take(1)
    await clock.advance(29_000)
    expect(peer.isDestroyed).toBe(false)
    await clock.advance(12_000)
    expect(peer.isDestroyed).toBe(true)
    expect(counters.stalled).toBe(1)
  })
})
