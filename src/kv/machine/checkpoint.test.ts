/**
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { storeOf } from '../../../test/support/fakes/memory-region.ts'
import { MemoryRegionLog } from '../../../test/support/fakes/memory-region-log.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { storeLimits } from '../../../test/support/fakes/store-limits.ts'
import { silentLogger } from '../../base/logger.ts'
import { encodeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { openMemoryEngine } from '../../storage/engine/memory-engine.ts'
import type { KeyValueEngine } from '../../storage/engine.ts'
import { TxnResponse } from '../messages.ts'
import { sessionKey } from '../mvcc/keys.ts'
import type { RegionLog } from '../replica/region-log.ts'
import { RegionReplica } from '../replica/region-replica.ts'
import { Watches } from '../server/watches.ts'
import { LogCheckpointWriter } from './checkpoint.ts'
import { decodeCommand, encodeCommand, type NewKvCommand } from './command.ts'

const LOG_BYTES = 20_000
const LEASE = 7n

async function openReplica(clock: ManualClock, log: RegionLog, engine = openMemoryEngine()) {
  const options = { clock, logger: silentLogger, timeoutMs: 1_000, logBytesMin: LOG_BYTES }
  const region = await RegionReplica.open({ ...options, log, engine, random: new SeededRandom(1) })
  const propose = async (command: NewKvCommand) => {
    const done = region.propose(command)
    done.catch(() => {}) // until the caller looks at it
    await clock.settle()
    return done
  }
  const put = (key: string, value: string, more: object = {}) =>
    propose({ txn: { success: [{ put: { key: Buffer.from(key), value: Buffer.from(value) } }] }, ...more })
  return { region, engine, propose, put }
}

async function entriesOf(engine: KeyValueEngine): Promise<string[]> {
  const entries = await engine.scan({}).take(100_000)
  return entries.map(({ key, value }) => `${key.toString('hex')} ${value.toString('hex')}`)
}

/** Returns a log that was shortened, and its leader. */
async function shortenedLog() {
  const clock = new ManualClock()
  const log = new MemoryRegionLog()
  const leader = await openReplica(clock, log)
  await leader.propose({ grant: { lease: LEASE, ttl: 60 } })
  for (let i = 0; i < 300; i++) await leader.put(`key ${i % 50}`, `value ${i} ${'x'.repeat(100)}`)
  await clock.settle()
  expect(log.startOffset).toBeGreaterThan(100)
  return { clock, log, leader }
}

describe('a log that has grown', () => {
  test('is shortened, and a replica without a state gets all of it from the log', async () => {
    const { clock, log, leader } = await shortenedLog()
    const other = await openReplica(clock, log)
    expect(await entriesOf(other.engine)).toEqual(await entriesOf(leader.engine))
    expect(other.region.leases.ids).toEqual([LEASE])
    await leader.put('later', 'too')
    expect(await entriesOf(other.engine)).toEqual(await entriesOf(leader.engine))
  })

  test('is shortened again and again, but not with every command', async () => {
    const { clock, log, leader } = await shortenedLog()
    const starts = new Set<number>()
    for (let i = 0; i < 600; i++) {
      await leader.put(`key ${i % 50}`, `value ${i} ${'x'.repeat(100)}`)
      starts.add(log.startOffset)
    }
    await clock.settle()
    expect(log.sizeBytes).toBeLessThan(10 * LOG_BYTES)
    expect(starts.size).toBeGreaterThan(1)
    expect(starts.size).toBeLessThan(20)
  })

  test('is shortened only by the leader', async () => {
    const clock = new ManualClock()
    const log = new MemoryRegionLog()
    const { put } = await openReplica(clock, log)
    log.isLeading = false
    for (let i = 0; i < 300; i++) await put('key', 'x'.repeat(100))
    expect(log.startOffset).toBe(0)
  })

  test('restores no checkpoint that its leader has not finished', async () => {
    const { clock, log, leader } = await shortenedLog()
    const commands: { origin: Buffer; command: Buffer }[] = []
    for await (const part of log.read(0))
      for (const { origin, command } of part.commands)
        commands.push({ origin, command: Buffer.from(command) })
    // The log now begins with the first part of a checkpoint that has no end.
    const torn = new MemoryRegionLog()
    torn.startOffset = 5
    const isPart = ({ command }: { command: Buffer }) => command[0] === (6 << 3) + 2
    await torn.append([commands.find(isPart)!])
    await torn.append(commands.filter(isPart))
    expect((await openReplica(clock, torn)).region.machine.revision).toBeGreaterThan(100)
    await leader.region.close()
  })
})

test('a replica whose log begins where its commits end waits for the checkpoint', async () => {
  const { clock, log, leader } = await shortenedLog()
  let committedEnd = log.startOffset
  const view = new Proxy(log, {
    get: (target, name) => {
      const value = Reflect.get(target, name, target)
      if (name === 'isLeading') return false
      if (name === 'committedEnd') return committedEnd
      if (name === 'read') return (from: number) => (committedEnd > from ? target.read(from) : nothing())
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
  const opening = openReplica(clock, view)
  await clock.settle()
  committedEnd = log.committedEnd
  await leader.put('later', 'too')
  committedEnd = log.committedEnd
  await clock.advance(1_000)
  expect(await entriesOf((await opening).engine)).toEqual(await entriesOf(leader.engine))
})

test('a leader whose state is lost does not wait for a checkpoint that nobody will write', async () => {
  const log = new MemoryRegionLog()
  log.startOffset = 5
  const put = { key: Buffer.from('key'), value: Buffer.from('value') }
  await log.append([{ origin: Buffer.alloc(0), command: encodeCommand({ txn: { success: [{ put }] } }) }])
  await expect(openReplica(new ManualClock(), log)).rejects.toThrow('server stopped')
})

async function* nothing(): AsyncGenerator<never> {}

/** Returns a log as a follower sees it that can be cut off. */
function cuttable(log: MemoryRegionLog) {
  let end: number | undefined
  const view = new Proxy(log, {
    get: (target, name) => {
      const value = Reflect.get(target, name, target)
      if (name === 'isLeading') return false
      if (name === 'committedEnd' && end !== undefined) return end
      if (name === 'read' && end !== undefined) return nothing
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
  return { view, cut: () => (end = log.committedEnd), join: () => (end = undefined) }
}

test('a watch ends if a snapshot has replaced the store while its replica was away', async () => {
  const clock = new ManualClock()
  const log = new MemoryRegionLog()
  const leader = await openReplica(clock, log)
  const { view, cut, join } = cuttable(log)
  const follower = await openReplica(clock, view)
  for (let i = 0; i < 20; i++) await leader.put('a', 'before')
  const watches = new Watches(follower.region, storeLimits())
  const options = { span: { from: Buffer.from('a') }, startRevision: 0, isWanted: () => true }
  const next = watches.watch(options, new AbortController().signal)[Symbol.asyncIterator]().next()
  const ended = expect(next).rejects.toThrow('compacted')
  const end = cut()
  await leader.propose({ restore: { replaces: true, revision: 1 } })
  for (let i = 0; i < 300; i++) await leader.put(`key ${i % 50}`, 'x'.repeat(100))
  expect(log.startOffset).toBeGreaterThan(end)
  join()
  await leader.put('a', 'after')
  await clock.settle()
  await ended
})

test('no watch begins while a replica has no state, because it would repeat older changes', async () => {
  const { clock, log } = await shortenedLog()
  const { region } = await openReplica(clock, log)
  const store = storeOf(region, clock)
  await region.machine.clear() // as after a long absence, until the checkpoint arrives
  const refused = expect(store.whenWatchable(0)).rejects.toThrow('not capable')
  await clock.advance(10_000)
  await refused
  await store.close()
})

test('a watcher on a replica that was away for long gets every change', async () => {
  const clock = new ManualClock()
  const log = new MemoryRegionLog()
  const leader = await openReplica(clock, log)
  const { view, cut, join } = cuttable(log)
  const follower = await openReplica(clock, view)
  const watches = new Watches(follower.region, storeLimits())
  const abort = new AbortController()
  const options = { span: { from: Buffer.from('a') }, startRevision: 0, isWanted: () => true }
  const seen: number[] = []
  const watching = (async () => {
    for await (const { events } of watches.watch(options, abort.signal))
      seen.push(...events.map(({ kv }) => kv.modRevision))
  })()
  await leader.put('a', 'before')
  const end = cut()
  for (let i = 0; i < 300; i++) await leader.put(`key ${i % 50}`, 'x'.repeat(100))
  expect(log.startOffset).toBeGreaterThan(end)
  join()
  await leader.put('a', 'after')
  await clock.settle()
  abort.abort()
  await watching
  expect(seen).toEqual(Array.from({ length: 302 }, (_, i) => i + 2))
})

test('a checkpoint is passed over if the log lacks a command that came after its state', async () => {
  const clock = new ManualClock()
  const log = new MemoryRegionLog()
  const leader = await openReplica(clock, log)
  const append = log.append.bind(log)
  const success = [{ put: { key: Buffer.from('between'), value: Buffer.from('x') } }]
  log.append = async (commands, term) => {
    const isFirstPart = decodeCommand(commands[0]!.command).checkpoint?.number === 0
    if (isFirstPart) await append([{ origin: Buffer.of(), command: encodeCommand({ txn: { success } }) }])
    await append(commands, term)
  }
  const ends: number[] = []
  log.trim = async end => void ends.push(end)
  for (let i = 0; i < 900; i++) await leader.put(`key ${i % 50}`, `value ${i} ${'x'.repeat(100)}`)
  expect(ends.length).toBeGreaterThan(1)
  await MemoryRegionLog.prototype.trim.call(log, ends[0]! + 1)
  let reads = 0
  const read = log.read.bind(log)
  log.read = from => {
    if (++reads > 100) throw new Error('this has no end')
    return read(from)
  }
  log.isLeading = false // or the new replica would write a checkpoint, too
  const other = await openReplica(clock, log)
  expect(await entriesOf(other.engine)).toEqual(await entriesOf(leader.engine))
})

test('a log that was cut by a repair gets what it lacks from the state', async () => {
  const clock = new ManualClock()
  const log = new MemoryRegionLog()
  const first = await openReplica(clock, log)
  for (let i = 0; i < 50; i++) await first.put(`key ${i}`, 'value')
  await first.region.close()
  const cut = new MemoryRegionLog()
  for await (const { commands } of log.read(0)) {
    const copies = commands.map(one => ({ ...one, command: Buffer.from(one.command) }))
    if (cut.committedEnd < 20) await cut.append(copies)
  }

  const { put, engine } = await openReplica(clock, cut, first.engine)
  expect((await put('later', 'value')).revision).toBe(52)
  await clock.settle()
  const other = await openReplica(clock, cut)
  expect(other.region.machine.revision).toBe(52)
  expect(await entriesOf(other.engine)).toEqual(await entriesOf(engine))
})

test('a part of a checkpoint has only one large value', async () => {
  const engine = openMemoryEngine()
  const values = Array.from({ length: 20 }, (_, i) => Buffer.alloc(1 << 20, i))
  await engine.write(values.map((value, i) => ({ type: 'put', key: Buffer.of(i), value })))
  const sizes: number[] = []
  const writer = new LogCheckpointWriter(Buffer.of(1), engine, Buffer.of())
  while (!writer.isDone) sizes.push((await writer.next()).length)
  expect(sizes).toHaveLength(values.length + 1)
  expect(Math.max(...sizes)).toBeLessThan(1.1 * (1 << 20))
})

test('a leader that is replaced while it writes a checkpoint does not go on', async () => {
  const clock = new ManualClock()
  const log = new MemoryRegionLog()
  const { put, region } = await openReplica(clock, log)
  const append = log.append.bind(log)
  const parts: number[] = []
  log.append = async (commands, term) => {
    const { checkpoint } = decodeCommand(commands[0]!.command)
    if (checkpoint) log.isLeading = false // the successor may begin its own checkpoint now
    await append(commands, term)
    if (checkpoint) parts.push(checkpoint.number)
  }
  for (let i = 0; i < 300; i++) await put('key', 'x'.repeat(100))
  expect(log.isLeading).toBe(false)
  expect(parts).toEqual([])
  expect(log.startOffset).toBe(0)
  await region.close()
})

describe('a write that a client repeats', () => {
  test('is carried out once, and answered as the first time', async () => {
    const { put, propose, region } = await openReplica(new ManualClock(), new MemoryRegionLog())
    await propose({ grant: { lease: LEASE, ttl: 60 } })
    const session = { lease: LEASE, sequence: 1 }
    const first = await put('a', '1', { session })
    await put('a', 'of another client')
    const again = await put('a', '1', { session })
    expect(again.revision).toBe(first.revision)
    expect(encodeMessage(TxnResponse, again.txn!)).toEqual(encodeMessage(TxnResponse, first.txn!))
    expect(region.machine.revision).toBe(3)
    expect((await put('a', '2', { session: { lease: LEASE, sequence: 2 } })).revision).toBe(4)
    await expect(put('a', '1', { session })).rejects.toThrow('a later sequence number')
  })

  test('is also recognised by a replica that has its state from a checkpoint', async () => {
    const clock = new ManualClock()
    const log = new MemoryRegionLog()
    const leader = await openReplica(clock, log)
    await leader.propose({ grant: { lease: LEASE, ttl: 60 } })
    const session = { lease: LEASE, sequence: 1 }
    const first = await leader.put('counter', '1', { session })
    for (let i = 0; i < 300; i++) await leader.put('key', 'x'.repeat(100))
    expect(log.startOffset).toBeGreaterThan(2)
    const successor = await openReplica(clock, log)
    const again = await successor.put('counter', '1', { session })
    expect(again.revision).toBe(first.revision)
  })

  test('is refused when its session has ended, and nothing remains of it', async () => {
    const { put, propose, region } = await openReplica(new ManualClock(), new MemoryRegionLog())
    await propose({ grant: { lease: LEASE, ttl: 60 } })
    const sessions = ['', 'alice', 'bob'].map(user => ({ lease: LEASE, sequence: 1, user }))
    for (const session of sessions.toReversed()) await put('a', '1', { session })
    await propose({ revoke: { lease: LEASE } })
    for (const session of sessions) {
      await expect(put('a', '1', { session })).rejects.toThrow('lease not found')
      expect(await region.machine.engine.get(sessionKey(LEASE, session.user))).toBeUndefined()
    }
  })

  test('is that of its user, whatever others send with the same lease', async () => {
    const { put, propose, region } = await openReplica(new ManualClock(), new MemoryRegionLog())
    await propose({ grant: { lease: LEASE, ttl: 60 } })
    const [alice, bob] = ['alice', 'bob'].map(user => ({ lease: LEASE, sequence: 7, user }))
    const first = await put('a', 'secret', { session: alice })
    expect((await put('b', '1', { session: { ...bob!, sequence: 99 } })).revision).toBe(3)
    expect((await put('a', 'secret', { session: alice })).revision).toBe(first.revision)
    expect(region.machine.revision).toBe(3)
  })

  test('is recognised if users have sessions of their own only since the first time', async () => {
    const { put, propose } = await openReplica(new ManualClock(), new MemoryRegionLog())
    await propose({ grant: { lease: LEASE, ttl: 60 } })
    const first = await put('a', '1', { session: { lease: LEASE, sequence: 1 } })
    const again = await put('a', '1', { session: { lease: LEASE, sequence: 1, user: 'alice' } })
    expect(again.revision).toBe(first.revision)
  })
})
