/**
 * @module-tag system
 */
import { once } from 'node:events'
import { connect } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { connect as connectTls } from 'node:tls'
import { describe, expect, onTestFinished, test } from 'vitest'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { strictTasks } from '../../test/support/fakes/strict-tasks.ts'
import { certificateText } from '../../test/support/fixtures/certificates.ts'
import type { Clock } from '../base/clock.ts'
import { type LogFields, silentLogger } from '../base/logger.ts'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import { MemoryNetwork } from '../base/memory/memory-network.ts'
import type { Network } from '../base/network.ts'
import { NodeClock } from '../base/node/node-clock.ts'
import { NodeNetwork } from '../base/node/node-network.ts'
import { nodeWorld } from '../base/node/node-world.ts'
import { Certificates } from '../certificates/certificates.ts'
import { allSettings } from '../services/catalogue.ts'
import { portOf } from '../services/port.ts'
import { ProtocolViolation, type TcpHandler } from '../services/tcp-client.ts'
import { volumes } from '../services/volumes/definition.ts'
import { loadConfig } from '../settings/load.ts'
import { unavailable } from './port.ts'
import { openTcpPort } from './tcp-port.ts'

const MIB = 1 << 20
const never = new Promise<never>(() => {})

/** Opens a port that admits `limit.free` connections. */
async function open(network: Network, clock: Clock, tcp: TcpHandler, settings = {}) {
  const lines: string[] = []
  const limit = { free: 10 }
  const overrides = { 'loggerhead.volumes.listeners': 'nbd://127.0.0.1:0', ...settings }
  const config = loadConfig({ table: allSettings(), overrides })
  const admit = () => {
    if (limit.free === 0) return undefined
    limit.free--
    return () => void limit.free++
  }
  const limited = (_: string, { event, reason }: LogFields) => void lines.push(`${event}: ${reason}`)
  const context = {
    ...{ config, clock, network, disk: new MemoryDisk(), http: { serve: () => never } },
    ...{ logger: { ...silentLogger, limited }, hostNames: [], metrics: () => never },
    limiter: { admitTo: () => admit, admitFromReserve: admit, fitReserve: (wanted: number) => wanted },
  }
  const certificates = new Certificates({
    ...nodeWorld(),
    disk: context.disk,
    clock: context.clock,
    tasks: strictTasks(context.clock),
    config,
    logger: context.logger,
  })
  const port = await openTcpPort({ ...context, certificates }, portOf(volumes.port, config), {
    load: async () => ({ ...unavailable(''), tcp }),
    logBug: error => lines.push(`bug: ${error}`),
  })
  onTestFinished(() => port.close())
  return { port, address: port.addresses[0]!, lines, limit }
}

async function inMemory(tcp: TcpHandler) {
  const clock = new ManualClock()
  const machines = new MemoryNetwork({ clock })
  const network = machines.host('broker')
  const fixture = await open(network, clock, tcp, { 'loggerhead.requests.memory.bytes': 4 * MIB })
  const dial = (...parts: (string | Buffer)[]) => dialFrom('broker', ...parts)
  async function dialFrom(host: string, ...parts: (string | Buffer)[]) {
    const seen = { chunks: [] as Buffer[], isClosed: false }
    const dialling = machines
      .host(host)
      .connect(host === 'broker' ? fixture.address : { ...fixture.address, host: 'broker' }, () => ({
        data: bytes => void seen.chunks.push(Buffer.from(bytes)),
        drain() {},
        close: () => Object.assign(seen, { isClosed: true }),
      }))
    await clock.advance(1)
    const connection = await dialling
    for (const part of parts) connection.send([Buffer.from(part)])
    return Object.assign(seen, { connection })
  }
  /** Lets time pass, and then enough turns for some megabytes to arrive. */
  async function pass(ms = 0) {
    await clock.advance(ms)
    for (let i = 0; i < 100; i++) await clock.settle()
  }
  return { ...fixture, pass, dial, dialFrom }
}

const sizeOf = (bytes: number) => Buffer.from(Uint32Array.of(bytes).buffer)

/** Reads messages that begin with their size, and returns each one after `work`. */
const echo =
  (work?: Promise<void>): TcpHandler =>
  async client => {
    for (;;) {
      const held = await client.allocate((await client.read(Buffer.alloc(4))).readUInt32LE())
      await client.read(held.buffer).catch(() => {})
      const answer = Promise.resolve(work).then(() => client.send([held.buffer]))
      answer.then(held.release, held.release)
    }
  }

test('messages arrive whole, however the network cuts them, and the answers of a turn are one write', async () => {
  const { pass, dial, port } = await inMemory(echo())
  const large = Buffer.alloc(MIB, 'abcdefg')
  const small = await dial(Buffer.concat([sizeOf(2), Buffer.from('ab'), sizeOf(1), Buffer.from('c')]))
  const cut = await dial(sizeOf(MIB).subarray(0, 1), sizeOf(MIB).subarray(1), large, sizeOf(MIB), large)
  await pass()
  expect(small.chunks.map(String)).toEqual(['abc'])
  expect(Buffer.concat(cut.chunks).equals(Buffer.concat([large, large]))).toBe(true)
  expect(port.heldBytes!()).toBe(0)
})

test('a client that sends faster than the service reads is slowed down', async () => {
  const { pass, dial } = await inMemory(() => never)
  const { connection } = await dial(Buffer.alloc(MIB))
  await pass()
  expect(connection.pendingBytes).toBeGreaterThan(MIB / 2)
})

test('bytes that were sent before a close can be read, and then all promises reject', async () => {
  const seen: unknown[] = []
  const { pass, dial, lines } = await inMemory(async client => {
    await once(client.signal, 'abort')
    seen.push(String(await client.read(Buffer.alloc(3))))
    for (const call of [client.read(Buffer.alloc(1)), client.send([sizeOf(0)]), client.allocate(1)])
      call.catch(error => seen.push(error === client.signal.reason))
    client.signal.throwIfAborted()
  })
  ;(await dial('bye')).connection.end()
  await pass()
  expect([seen, lines]).toEqual([['bye', true, true, true], []])
})

test.each([
  [new ProtocolViolation('wrong magic'), 'client-dropped: wrong magic'],
  [new TypeError('oops'), 'bug: TypeError: oops'],
])('%s is logged, and closes the connection after its last bytes', async (error, line) => {
  const { pass, dial, lines } = await inMemory(async client => {
    void client.send([Buffer.from('last')])
    throw error
  })
  const client = await dial()
  await pass()
  expect([String(client.chunks), client.isClosed, lines]).toEqual(['last', true, [line]])
})

test('a connection counts towards the limits until it closes, which a client cannot put off', async () => {
  const { pass, dial, limit } = await inMemory(async client => void client.send([Buffer.alloc(MIB)]))
  limit.free = 1
  ;(await dial()).connection.pause()
  const refused = await dial()
  await pass()
  expect([refused.isClosed, refused.chunks, limit.free]).toEqual([true, [], 0])
  await pass(5_000)
  expect(limit.free).toBe(1)
})

test.each([
  ['sends nothing of its request', []],
  ['does not read its answer', [Buffer.alloc(2 * MIB)]],
])('a client that %s is closed, but only when others need its memory', async (_, parts) => {
  const { pass, dial, lines } = await inMemory(echo())
  const idle = await dial()
  ;(await dial(sizeOf(2 * MIB), ...parts)).connection.pause()
  await pass(60_000)
  expect(lines).toEqual([])
  await dial(sizeOf(2 * MIB))
  const [large, small] = [await dial(sizeOf(MIB), Buffer.alloc(MIB)), await dial(sizeOf(1), 'a')]
  await pass()
  expect([large.chunks, String(small.chunks)]).toEqual([[], 'a'])
  await pass(2_000)
  expect(lines).toEqual([expect.stringContaining('is holding memory that other clients need')])
  expect([Buffer.concat(large.chunks).length, idle.isClosed]).toEqual([MIB, false])
})

test('the connections of one machine do not hold up another machine', async () => {
  const { pass, dialFrom } = await inMemory(echo())
  for (let i = 0; i < 5; i++) await dialFrom('10.0.0.6', sizeOf(2 * MIB))
  const other = await dialFrom('10.0.0.7', sizeOf(MIB), Buffer.alloc(MIB))
  await pass()
  expect(Buffer.concat(other.chunks).length).toBe(MIB)
})

test('a client whose requests wait for the broker is not closed, although others need its memory', async () => {
  const leader = Promise.withResolvers<void>()
  const { pass, dial, lines } = await inMemory(echo(leader.promise))
  const clients = []
  for (let i = 0; i < 3; i++) clients.push(await dial(sizeOf(2 * MIB), Buffer.alloc(2 * MIB)))
  await pass(60_000)
  leader.resolve()
  await pass()
  expect(clients.map(({ chunks }) => Buffer.concat(chunks).length / MIB)).toEqual([2, 2, 2])
  expect(lines).toEqual([])
})

describe('STARTTLS', () => {
  const [server, ca] = [certificateText('server.pem'), certificateText('authority.pem')]

  async function dial(first: string) {
    const fixture = await open(
      new NodeNetwork(),
      new NodeClock(),
      async client => {
        await client.read(Buffer.alloc(2))
        const principal = await client.startTls!(Buffer.from('ok'))
        await client.send([Buffer.from(`${principal?.user} says `), await client.read(Buffer.alloc(2))])
      },
      {
        'loggerhead.volumes.listeners': 'nbds://127.0.0.1:0',
        'ssl.keystore.key': server,
        'ssl.keystore.certificate.chain': server,
        'ssl.truststore.certificates': ca,
        'ssl.principal.mapping.rules': 'RULE:^.*CN=(.*)$/$1/U',
        'listener.name.volumes.ssl.client.auth': 'requested',
      },
    )
    const socket = connect(fixture.address)
    socket.write(first)
    return { ...fixture, socket }
  }

  test.each([
    ['alice.pem', 'ALICE says hi'],
    [undefined, 'undefined says hi'],
    ['stranger.pem', ''],
  ])('with the certificate %s, the answer is "%s"', async (file, answer) => {
    const { socket, limit } = await dial('go')
    await once(socket, 'data')
    const pem = file && certificateText(file)
    const secured = connectTls({ socket, ca, servername: 'localhost', ...(pem && { key: pem, cert: pem }) })
    secured.write('hi')
    expect(String(await buffer(secured).catch(() => ''))).toBe(answer)
    await expect.poll(() => limit.free, { interval: 2 }).toBe(10)
  })

  test('plaintext that follows the request is never taken for encrypted', async () => {
    const early = await dial('gohi')
    expect(String(await buffer(early.socket))).toBe('')
    expect(early.lines).toEqual([expect.stringContaining('before the TLS handshake')])
    const late = await dial('go')
    await once(late.socket, 'data')
    late.socket.write('hi, in plain text')
    expect(String(await buffer(late.socket).catch(() => ''))).not.toContain('says')
    expect(late.lines).toEqual(['tls-failed: the client is not using TLS'])
  })
})

test('the bytes that wait in all connections have a bound, and one machine cannot take all of it', async () => {
  const { dialFrom, pass, limit } = await inMemory(() => never)
  limit.free = 1_000
  const flood = []
  for (let count = 0; count < 300; count++) flood.push(await dialFrom('flooder', Buffer.alloc(64 << 10)))
  const other = await dialFrom('other', Buffer.alloc(64 << 10))
  await pass(10)
  expect(flood.filter(({ isClosed }) => !isClosed).length).toBeLessThan((16 * MIB) / (64 << 10))
  expect([flood[0]!.isClosed, other.isClosed]).toEqual([false, false])
})
