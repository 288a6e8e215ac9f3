import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { bareContext } from '../../../test/support/fakes/bare-context.ts'
import { FakeConnection } from '../../../test/support/fakes/fake-connection.ts'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import {
  createTopic,
  fetchAll,
  produce,
  startLiveBroker,
} from '../../../test/support/fixtures/live-broker.ts'
import { invariant } from '../../base/assert.ts'
import { BufferPool } from '../../base/buffer-pool.ts'
import { type LogFields, silentLogger } from '../../base/logger.ts'
import type { Address, Connection, ConnectionEvents, Network } from '../../base/network.ts'
import { decode } from '../../protocol/codec.ts'
import { encodeRequest } from '../../protocol/header.ts'
import { ApiVersions } from '../../protocol/messages/api-versions.ts'
import { Fetch } from '../../protocol/messages/fetch.ts'
import { Metadata } from '../../protocol/messages/metadata.ts'
import { type AnyApi, type AnyField, type Fields, ZERO_UUID } from '../../protocol/schema.ts'
import { LimitHits } from '../../settings/limit-hits.ts'
import { loadConfig } from '../../settings/load.ts'
import { Dispatcher } from '../dispatch/dispatch.ts'
import { handler, type KafkaHandler } from '../dispatch/handler.ts'
import { handlers } from '../handlers/index.ts'
import { ResponseMemory } from '../requests/response-memory.ts'
import { wireErrorOf } from '../requests/wire-error.ts'
import { BrokerAuthenticator, type BrokerAuthenticatorOptions } from './broker-authenticator.ts'
import { ConnectionLimiter } from './connection-limiter.ts'
import { DescriptorBudget } from './descriptor-budget.ts'
import { SocketServer } from './socket-server.ts'

describe('connections', () => {
  /** A network on which the test opens connections from any address. */
  class Door implements Network {
    accept!: (connection: Connection) => ConnectionEvents
    isOpen = true

    fail!: (error: Error) => void

    async listen(
      address: Address,
      accept: (connection: Connection) => ConnectionEvents,
      failed: (error: Error) => void,
    ) {
      this.accept = accept
      this.fail = failed
      return { address: { ...address, port: 9092 }, close: () => this.#shut() }
    }

    lookUp = this.connect

    async connect(): Promise<never> {
      throw new Error('a server does not connect to others')
    }

    async #shut() {
      this.isOpen = false
    }

    enter(host: string) {
      const connection = new FakeConnection(host)
      return { connection, events: this.accept(connection) }
    }
  }

  async function open(
    overrides: { [name: string]: number | string },
    served: KafkaHandler[] = [],
    connected: (host: string) => number = () => 0,
  ) {
    const door = new Door()
    const broken: Error[] = []
    const lines: LogFields[] = []
    const clock = new ManualClock()
    const limitHits = new LimitHits()
    const config = loadConfig({
      overrides: {
        listeners: 'PLAINTEXT://0.0.0.0:0',
        'advertised.listeners': 'PLAINTEXT://h:1',
        ...overrides,
      },
    })
    const dispatcher = new Dispatcher(bareContext(config), served)
    const logins = new BrokerAuthenticator({
      config,
      clock,
      dispatcher,
      random: new SeededRandom(1),
      logger: silentLogger,
      loginMs: 600_000, // clients that do not log in keep their places
    } as unknown as BrokerAuthenticatorOptions)
    const descriptors = new DescriptorBudget({
      max: 100_000,
      reserve: 16,
      filesMax: 20,
      unopenedFiles: () => 20,
    })
    const logger = { ...silentLogger, limited: (_cause: string, fields: LogFields) => lines.push(fields) }
    const limiter = new ConnectionLimiter({
      settings: config,
      clock,
      logger,
      limitHits,
      descriptors,
      tlsMemoryBytes: () => Infinity,
    })
    const clientMemory = () => ({
      resources: bareContext(config).resources,
      responses: new ResponseMemory(128 << 20),
    })
    const server = new SocketServer({
      config,
      network: door,
      dispatcher,
      logins,
      onBroken: error => broken.push(error),
      pool: new BufferPool(),
      throttle: { connected },
      ...clientMemory(),
      serviceMemory: clientMemory(),
      limitHits,
      limiter,
      clock,
      logger,
    })
    await server.listen()
    const enter = (host: string, times = 1) => Array.from({ length: times }, () => door.enter(host))
    const refused = (entered: { connection: FakeConnection }[]) =>
      entered.filter(({ connection }) => connection.isDestroyed).length
    const waiting = (entered: { connection: FakeConnection }[]) =>
      entered.filter(({ connection }) => connection.isPaused && !connection.isDestroyed).length
    return { server, door, clock, lines, limitHits, enter, refused, waiting, broken }
  }

  test("of services do not fill the request memory of Kafka's clients", async () => {
    const { server, enter } = await open({ 'loggerhead.requests.memory.bytes': 1 << 20 })
    const unfinished = Buffer.alloc(100_000)
    unfinished.writeInt32BE(200_000)
    const tunnels = Array.from({ length: 20 }, () => new FakeConnection('127.0.0.1'))
    for (const tunnel of tunnels) server.acceptService(tunnel, { user: 'alice' }, () => 0).data(unfinished)
    const [client] = enter('127.0.0.1')
    client!.events.data(unfinished)
    expect([tunnels.at(-1)!.isPaused, client!.connection.isPaused]).toEqual([true, false])
  })

  test('are limited in total', async () => {
    const { server, enter, refused, lines } = await open({ 'max.connections': 3 })
    const entered = enter('127.0.0.1', 5)
    expect(refused(entered)).toBe(2)
    expect(server.connectionCount).toBe(3)
    expect(server.counters).toMatchObject({ accepted: 3, refused: 2 })
    expect(lines[0]).toMatchObject({ event: 'connection-limit' })
    entered[0]!.events.close()
    expect(refused(enter('127.0.0.1', 2))).toBe(1)
  })

  test.each([
    ['max.connections.per.ip', {}],
    ['loggerhead.logins.per.ip.max', { 'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT' }],
  ])('above %s wait for a place, at most for a minute, except from loopback', async (limit, settings) => {
    const { server, clock, enter, refused, waiting, limitHits } = await open({
      ...settings,
      [limit]: 2,
    })
    const entered = enter('192.0.2.1', 4)
    const others = [...enter('192.0.2.2', 2), ...enter('127.0.0.1', 9), ...enter('::1', 9)]
    expect([waiting(entered), waiting(others), refused([...entered, ...others])]).toEqual([2, 0, 0])
    entered[0]!.events.close()
    await clock.advance(100)
    expect([waiting(entered), server.connectionCount, new Map(limitHits).get(limit)]).toEqual([1, 22, 0])
    await clock.advance(60_000)
    expect([
      entered[2]!.connection.isDestroyed,
      new Map(limitHits).get(limit),
      server.counters.refused,
    ]).toEqual([true, 1, 1])
  })

  test('that wait take no place of other clients, and are closed with the server', async () => {
    const { server, enter, refused, waiting } = await open({
      'max.connections': 3,
      'max.connections.per.ip': 1,
    })
    const flood = enter('192.0.2.1', 5_000)
    expect([waiting(flood), refused(flood)]).toEqual([4_096, 903])
    const other = enter('192.0.2.2')
    expect([waiting(other), refused(other)]).toEqual([0, 0])
    void server.close(5_000)
    await expect.poll(() => waiting(flood)).toBe(0)
  })

  test('have separate limits for listed addresses, including loopback', async () => {
    const overrides = '192.0.2.1:3, 127.0.0.1:1,::1:0'
    const { enter, refused } = await open({
      'max.connections.per.ip': 0,
      'max.connections.per.ip.overrides': overrides,
    })
    expect([refused(enter('192.0.2.1', 4)), refused(enter('192.0.2.2', 4))]).toEqual([1, 4])
    expect([refused(enter('127.0.0.1', 4)), refused(enter('::1', 4))]).toEqual([3, 4])
  })

  test('above the rate wait, so that 2,000 clients behind one address are all served', async () => {
    const { server, clock, enter, refused, waiting } = await open({})
    const entered = enter('192.0.2.1', 2_000)
    expect([waiting(entered), waiting(enter('127.0.0.1', 200))]).toEqual([1_900, 0])
    await clock.advance(1_500)
    expect(waiting(entered)).toBe(1_800)
    await clock.advance(18_000)
    expect([waiting(entered), refused(entered), server.connectionCount]).toEqual([0, 0, 2_200])
  })

  test('that have waited too long count as a hit of the limit that made them wait', async () => {
    const { clock, enter, limitHits } = await open({
      'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT',
      'loggerhead.logins.per.ip.max': 70,
      'max.connection.creation.rate': 2,
    })
    for (const times of [100, 30, 5]) {
      enter('192.0.2.1', times)
      await clock.advance(60_100)
    }
    const hits = new Map(limitHits)
    expect([hits.get('max.connection.creation.rate'), hits.get('loggerhead.logins.per.ip.max')]).toEqual([
      60, 5,
    ])
  })

  test('from networks that open very many do not hold up the others', async () => {
    const { enter, waiting } = await open({ 'max.connection.creation.rate': 200 })
    const network = Array.from({ length: 1_000 }, (_, i) => `2001:db8::${i.toString(16)}`)
    expect(waiting(enter('192.0.2.1', 1_000))).toBe(900)
    expect(waiting(network.flatMap(host => enter(host)))).toBe(950)
    expect(waiting(enter('192.0.2.2', 20))).toBe(0)
  })

  test('above the quota of their address are closed after the throttle time, even from loopback', async () => {
    const { server, clock, enter, refused } = await open({}, [], host => (host === '127.0.0.1' ? 800 : 0))
    const entered = enter('127.0.0.1', 2)
    expect([refused(entered), refused(enter('192.0.2.1'))]).toEqual([0, 0])
    expect(server.counters).toMatchObject({ accepted: 1, refused: 2 })
    await clock.advance(799)
    expect(refused(entered)).toBe(0)
    await clock.advance(1)
    expect(refused(entered)).toBe(2)
  })

  test('that wait to be closed are at most a thousand, and do not delay the server’s close', async () => {
    const { server, clock, enter, refused } = await open(
      { 'max.connection.creation.rate': 5_000 },
      [],
      () => 60_000,
    )
    const entered = enter('192.0.2.1', 1_002)
    expect(refused(entered)).toBe(2)
    entered[0]!.events.close()
    expect(refused(enter('192.0.2.1', 2))).toBe(1)
    await server.close(5_000)
    expect([refused(entered), clock.timers]).toEqual([1_001, 1_000])
  })

  test('that cannot be accepted are counted and logged, and the server continues', async () => {
    const { server, door, lines, enter, refused } = await open({})
    for (let i = 0; i < 3; i++) door.fail(new Error('accept EMFILE'))
    expect(server.counters.refused).toBe(3)
    expect(lines[0]).toMatchObject({ event: 'accept-failed', error: 'accept EMFILE' })
    expect(refused(enter('127.0.0.1'))).toBe(0)
  })

  test('all end when an invariant is broken, and no new ones are accepted', async () => {
    const wrong = handler(ApiVersions, {
      versions: [0, 0],
      handle() {
        try {
          invariant(2 + 2 === Number('5'), 'two and two are five')
        } catch (error) {
          return { ...wireErrorOf(error, { logger: silentLogger, limitHits: new LimitHits() }), apiKeys: [] }
        }
        return { errorCode: 0, apiKeys: [] }
      },
    })
    const { enter, refused, broken } = await open({}, [wrong])
    const entered = enter('127.0.0.1', 2)
    const request = encodeRequest(ApiVersions, 0, { correlationId: 1, clientId: 'c' }, {})
    entered[0]!.events.data(Buffer.concat(request))
    expect(broken.map(error => error.message)).toEqual(['two and two are five'])
    expect([refused(entered), refused(enter('127.0.0.1'))]).toEqual([2, 1])
    expect(entered[0]!.connection.sent).toEqual([])
  })

  test('are refused while the server closes, which waits for existing ones until its deadline', async () => {
    const { server, clock, door, enter, refused } = await open({})
    const entered = enter('127.0.0.1', 2)
    const closing = server.close(2_000)
    await clock.settle()
    expect(door.isOpen).toBe(false)
    expect(refused(enter('127.0.0.1'))).toBe(1)
    expect(entered.map(({ connection }) => connection.isEnded)).toEqual([true, true])
    entered[0]!.events.close()
    await clock.advance(2_000)
    await closing
    expect(entered[1]!.connection.isDestroyed).toBe(true)
    expect([server.connectionCount, clock.timers]).toEqual([0, 0])
  })
})

describe('over a real socket', () => {
  test('a thousand requests in one chunk are answered in order', async () => {
    const { client } = await startLiveBroker()
    const ids = Array.from({ length: 1_000 }, (_, i) => 10_000 + i)
    const order: number[] = []
    const answers = ids.map(id => client.answerBytes(id).then(() => order.push(id)))
    client.send(
      Buffer.concat(
        ids.flatMap(correlationId => encodeRequest(ApiVersions, 0, { correlationId, clientId: 'c' }, {})),
      ),
    )
    await Promise.all(answers)
    expect(order).toEqual(ids)
  })

  test('requests that arrive byte by byte are answered, and do not delay other clients', async () => {
    const { client, connect } = await startLiveBroker()
    const other = await connect()
    const bytes = Buffer.concat(encodeRequest(ApiVersions, 0, { correlationId: 77, clientId: 'c' }, {}))
    const answer = client.answerBytes(77)
    for (const byte of bytes) {
      client.send(Buffer.of(byte))
      await other.request(ApiVersions, 0, {})
    }
    await answer
  })

  test.each([
    ['an unknown API key', '0000000a7fff0000000000010000'],
    ['a negative API key', '0000000affff0000000000010000'],
    ['a version that is not served', '0000000a00030063000000010000'],
    ['a negative version', '0000000a0003ffff000000010000'],
    ['a truncated header', '0000000800030001000000ff'],
    ['a truncated body', '0000000c0003000100000001ffff7fff'],
    ['a count that is too large for the frame', '0000000e0003000100000001ffff7fffffff'],
    ['a length of -2', '0000000f0003000100000001ffff00000001fffe00'],
    ['TLS', '16030100f8010000f40303'],
    ['a negative size', '80000000'],
  ])('%s closes the connection, and the broker continues', async (_name, hex) => {
    const { client, connect } = await startLiveBroker()
    client.send(Buffer.from(hex, 'hex'))
    await client.closed
    expect((await (await connect()).request(Metadata, 1, { topics: null })).brokers).toHaveLength(1)
  })

  test('extra bytes after a request are ignored, since librdkafka sends three when it asks for all topics', async () => {
    const { client } = await startLiveBroker()
    await createTopic(client, 't')
    const answer = client.answerBytes(3)
    const allTopics = '000000190003000d00000003000772646b61666b610000000000010000'
    client.send(Buffer.from(allTopics, 'hex'))
    const { topics } = decode(Metadata.response, 13, (await answer).subarray(1))
    expect(topics?.map(({ name }) => name)).toEqual(['t'])
  })

  test('a million tagged fields close the connection quickly', async () => {
    const { client, connect } = await startLiveBroker()
    const header = Buffer.from('0003000c00000001ffff', 'hex')
    const count = Buffer.from('c0843d', 'hex') // 1,000,000 tagged fields
    const fields = Buffer.alloc(2_000_000)
    const size = Buffer.alloc(4)
    size.writeInt32BE(header.length + count.length + fields.length)
    const before = performance.now()
    client.send(Buffer.concat([size, header, count, fields]))
    await client.closed
    expect(performance.now() - before).toBeLessThan(1_000)
    await (await connect()).request(ApiVersions, 0, {})
  })

  test('a connection reset in the middle of a request has no effect on others', async () => {
    const { client, connect, broker } = await startLiveBroker()
    await createTopic(client, 't')
    for (let i = 0; i < 20; i++) {
      const other = await connect()
      other.send(Buffer.concat([Buffer.from([0, 1, 0, 0]), Buffer.alloc(20_000 + i)]))
      await other.close()
    }
    expect(await produce(client, 't', ['a'])).toMatchObject({ errorCode: 0 })
    expect(await fetchAll(client, 't')).toEqual(['a'])
    await broker.close()
  })

  test('a client that never reads is no longer served, and does not affect others', async () => {
    const { client, connect } = await startLiveBroker()
    await createTopic(client, 't')
    for (let i = 0; i < 16; i++) await produce(client, 't', [String(i).repeat(500_000)])
    const greedy = await connect()
    greedy.stopReading()
    const topics = [
      { topic: 't', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 20 << 20 }] },
    ]
    const before = process.memoryUsage().rss
    for (let i = 0; i < 200; i++)
      greedy.tell(Fetch, 11, { maxWaitMs: 0, minBytes: 1, maxBytes: 20 << 20, topics })
    for (let i = 0; i < 20; i++) {
      await sleep(10)
      await client.request(ApiVersions, 0, {})
    }
    // All 200 responses together are larger than 2 GB.
    expect(process.memoryUsage().rss - before).toBeLessThan(256 << 20)
    await greedy.close()
  })
})

describe('empty requests', () => {
  const cases = handlers.flatMap(({ api, versions: [, last], refusedBelow: first }) =>
    Array.from({ length: last - first + 1 }, (_, i) => ({ api, version: first + i })),
  )

  test.each(['empty', 'null', 'one'] as const)(
    '(arrays: %s) are answered in every API and version, and never end the broker',
    { tags: 'system' },
    async filling => {
      const { connect } = await startLiveBroker()
      const hanging: string[] = []
      const closed: string[] = []
      for (const { api, version } of cases) {
        const client = await connect()
        const answered = client.answerBytes(1).then(
          () => {},
          () => closed.push(`${api.name} ${version}`),
        )
        client.send(emptyRequest(api, version, filling))
        const isOver = await Promise.race([answered.then(() => true), sleep(5_000).then(() => false)])
        if (!isOver) hanging.push(`${api.name} ${version}`)
        await client.close()
      }
      await (await connect()).request(ApiVersions, 0, {})
      expect(hanging).toEqual([])
      expect(closed).toEqual([])
    },
  )
})

/**
 * Returns a request in which every field is zero or empty. If `filling` is `null`, every field that can be
 * null is null. If `filling` is `one`, each array has one element, whose fields are zero or empty.
 */
function emptyRequest(api: AnyApi, version: number, filling: 'empty' | 'null' | 'one'): Buffer {
  const emptyOf = (field: AnyField): unknown => {
    const { kind } = field
    if (filling === 'null' && version >= field.nullableFrom) return null
    if (kind === 'array') return filling === 'one' ? [emptyOf(field.element!)] : []
    if (kind === 'struct') return valuesOf(field.fields!)
    if (kind === 'string') return ''
    if (kind === 'bytes' || kind === 'records') return Buffer.alloc(0)
    if (kind === 'uuid') return ZERO_UUID
    return kind === 'bool' ? false : 0
  }
  const valuesOf = (fields: Fields) =>
    Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, emptyOf(field)]))
  // With acks=0, a Produce request would get no response, and the test would wait forever.
  const body = { ...valuesOf(api.request.fields), ...(api.name === 'Produce' && { acks: 1 }) }
  return Buffer.concat(encodeRequest(api, version, { correlationId: 1, clientId: '' }, body))
}
