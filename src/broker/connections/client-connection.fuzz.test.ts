/**
 * Lets clients compete for a small request memory. They pipeline requests of all sizes, log in, get
 * throttled, stall and leave. Those that behave must be served, and no memory may stay counted.
 */
import { expect, test } from 'vitest'
import { FakeConnection } from '../../../test/support/fakes/fake-connection.ts'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { byEffort } from '../../../test/support/harness/effort.ts'
import { forEachSeed } from '../../../test/support/harness/seeds.ts'
import { BufferPool } from '../../base/buffer-pool.ts'
import { silentLogger } from '../../base/logger.ts'
import { SOCKET_READ_BYTES_MIN } from '../../base/network.ts'
import { pick } from '../../base/random.ts'
import { ReceivedBytes } from '../../base/received-bytes.ts'
import { LimitHits } from '../../settings/limit-hits.ts'
import { loadConfig } from '../../settings/load.ts'
import type { EncodedResponse } from '../dispatch/dispatch.ts'
import type { KafkaHandler } from '../dispatch/handler.ts'
import { ResponseMemory } from '../requests/response-memory.ts'
import { ClientConnection } from './client-connection.ts'
import { connectionLimitsOf } from './connection-limits.ts'
import { RequestMemory } from './request-memory.ts'
import type { SaslGate } from './sasl-gate.ts'

/** The first byte of a frame is an index into this list. All other bytes are the number of the request. */
const HANDLERS = [
  { api: { name: 'Produce' }, overlaps: true, keepsFrame: true },
  { api: { name: 'Fetch' }, waits: true },
  { api: { name: 'Metadata' } },
] as object[] as KafkaHandler[]
const SIZES = [12, 12, 500, 4_092, 4_093, 8_184, 10_000, 30_000, 65_536, 65_537, 300_000]
const ROLES = ['stays', 'stays', 'stays', 'sends with acks=0', 'stalls', 'leaves', 'parks'] as const
const ROUND_MS = 200
const ROUNDS_MAX = 2_500
const limits = connectionLimitsOf(loadConfig())

function createWorld(seed: number) {
  const random = new SeededRandom(seed)
  const clock = new ManualClock()
  const pool = new BufferPool()
  return {
    random,
    clock,
    pool,
    memory: new RequestMemory(pick(random, [20_000, 200_000, 2_000_000])),
    loginMemory: new RequestMemory(40_000),
    responses: new ResponseMemory(1 << 20),
    scheduler: clock.scheduler.requests,
    received: new ReceivedBytes(pool),
    counters: { refusedRequests: 0, idle: 0, slowRequests: 0, stalled: 0 },
    limitHits: new LimitHits(),
    limits: { ...limits, requestsMax: pick(random, [1, 8, 1_000]) },
    logger: silentLogger,
  }
}
type World = ReturnType<typeof createWorld>

class Client {
  readonly role: (typeof ROLES)[number]
  readonly connection: ClientConnection
  readonly #world: World
  readonly #peer: FakeConnection
  readonly #frames: Buffer[]
  #unsent: Buffer
  #served = 0

  constructor(world: World) {
    const { random } = world
    this.#world = world
    this.role = pick(random, ROLES)
    // A stall may close other connections of the same owner, so clients that misbehave have their own.
    this.#peer = new FakeConnection(`10.0.${this.behaves ? 0 : 1}.${random.below(2)}`)
    this.#peer.nextReadBytes = SOCKET_READ_BYTES_MIN
    this.#frames = Array.from({ length: 1 + random.below(15) }, (_, index) => this.#buildFrame(index))
    this.#unsent = Buffer.concat(this.#frames)
    if (!this.behaves) this.#unsent = this.#unsent.subarray(0, random.below(this.#unsent.length))
    const gate = { guard: () => {}, closed: () => {} } as object as SaslGate
    this.connection = new ClientConnection({
      ...world,
      connection: this.#peer,
      dispatcher: {
        handlerOf: frame => HANDLERS[frame[0]!],
        dispatch: frame => this.#serve(frame),
        record: () => {},
      },
      gate: pick(random, [gate, undefined]),
      listenerName: 'PLAINTEXT',
      advertised: this.#peer.local,
      onBroken: error => expect.unreachable(error.message),
      onClosed: () => {},
      onSettled: () => {},
    })
    this.connection.producesWithoutAcks = this.role === 'sends with acks=0'
  }

  get behaves(): boolean {
    return this.role === 'stays' || this.role === 'sends with acks=0'
  }

  get isSatisfied(): boolean {
    if (!this.behaves) return true
    if (this.role === 'stays') return Buffer.concat(this.#peer.sent).length === this.#frames.length
    return this.#served === this.#frames.length && this.connection.isClosed
  }

  send(): void {
    const { connection } = this
    for (let reads = 0; reads < 8 && this.#unsent.length > 0 && !this.#peer.isPaused; reads++) {
      const bytes = pick(this.#world.random, [3, 4_000, Infinity, Infinity])
      const chunk = Buffer.from(this.#unsent.subarray(0, Math.min(bytes, this.#peer.nextReadBytes)))
      this.#unsent = this.#unsent.subarray(chunk.length)
      connection.receive(chunk)
      chunk.fill(0xff)
    }
    const leaves = this.role === 'leaves' || connection.producesWithoutAcks
    if (leaves && this.#unsent.length === 0 && !connection.isDisconnected) connection.disconnected()
  }

  #buildFrame(index: number): Buffer {
    const { random } = this.#world
    const frame = Buffer.alloc(4 + pick(random, SIZES), index)
    frame.writeInt32BE(frame.length - 4)
    frame[4] = pick(random, this.role === 'sends with acks=0' ? [0, 0, 0, 2] : [0, 0, 1, 2])
    return frame
  }

  async #serve(frame: Buffer): Promise<EncodedResponse> {
    const { random, clock } = this.#world
    const { connection } = this
    const index = this.#served++
    const { waits, overlaps } = HANDLERS[frame[0]!]!
    if (!frame.equals(this.#frames[index]!.subarray(4))) throw new Error('a request was changed')
    if (waits && this.role === 'parks') await new Promise<void>(resolve => connection.onClose(resolve))
    if (random.below(10) === 0) connection.mute(pick(random, [100, 12_000]))
    const resume = random.below(10) === 0 ? connection.suspend(overlaps) : undefined
    await new Promise<void>(resolve => clock.after(pick(random, [0, 0, 300, 2_000]), resolve))
    resume?.()
    if (index === 0 && connection.login) connection.admit({ user: this.#peer.remote.host })
    if (random.below(10) === 0) connection.mute(1_000)
    return overlaps && connection.producesWithoutAcks ? null : [Buffer.of(index)]
  }
}

async function play(seed: number): Promise<void> {
  const world = createWorld(seed)
  const { clock, random, memory, loginMemory, counters } = world
  const clients = Array.from({ length: 2 + random.below(20) }, () => new Client(world))
  for (let round = 0; round < ROUNDS_MAX && !clients.every(client => client.isSatisfied); round++) {
    for (const client of clients) client.send()
    await clock.advance(ROUND_MS)
  }
  const unsatisfied = clients.filter(client => !client.isSatisfied)
  expect(unsatisfied.map(one => `${one.connection.isClosed ? 'closed' : 'stuck'}: ${one.role}`)).toEqual([])
  for (const { connection } of clients) connection.closed()
  await clock.advance(5_000)
  expect([memory.bytes, memory.readAhead.bytes, loginMemory.bytes]).toEqual([0, 0, 0])
  expect([counters.refusedRequests, clock.timers]).toEqual([0, 0])
}

test('clients that behave are served whatever the others do, and all memory is released', () =>
  forEachSeed(byEffort({ quick: 5, ci: 50, long: 3_000 }), play))
