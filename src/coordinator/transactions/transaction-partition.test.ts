import { describe, expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { MemoryCoordinatorLog } from '../../../test/support/fakes/memory-coordinator-log.ts'
import { changedEngine, openStateEngine } from '../../../test/support/fakes/state-engine.ts'
import { strictTasks } from '../../../test/support/fakes/strict-tasks.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { ProducerIdAndEpoch } from '../../protocol/record-batch.ts'
import type { TransactionEnd } from '../../protocol/record-control.ts'
import type { KeyValueEngine } from '../../storage/engine.ts'
import { CoordinatorRuntime } from '../runtime.ts'
import { openTransactionPartition } from './open-partition.ts'
import { EPOCH_PER_TRANSACTION, type TopicPartitions } from './transaction.ts'
import { TransactionStore } from './transaction-store.ts'

const fresh = { timeoutMs: 60_000, present: undefined }
const IN_T: TopicPartitions = new Map([['t', new Set([0, 1])]])
const NOTHING: TopicPartitions = new Map()

interface Parts {
  log?: MemoryCoordinatorLog
  clock?: ManualClock
  engine?: KeyValueEngine
}

/** Runs the coordinator of one partition. `world` records the markers, and can refuse them. */
async function open(parts: Parts = {}) {
  const opened = prepare(parts)
  await opened.lead()
  return { ...opened, partition: opened.runtime.require(0) }
}

function prepare({ log = new MemoryCoordinatorLog(), clock = new ManualClock(), engine }: Parts) {
  const markers: TransactionEnd[] = []
  const world = {
    nextId: 7,
    refuses: false,
    isDefective: false,
    takeProducerId: async () => world.nextId++,
    requireRoom() {},
    writeMarkers: async (end: TransactionEnd, partitions: TopicPartitions) => {
      if (world.isDefective) throw new TypeError('a defect')
      if (world.refuses) return partitions
      markers.push(end)
      return NOTHING
    },
  }
  const logged: { err?: unknown }[] = []
  const logger = { info() {}, warn() {}, limited: (_: string, fields: object) => void logged.push(fields) }
  const runtime = new CoordinatorRuntime({
    kind: 'transactions',
    clock,
    tasks: strictTasks(clock),
    logger,
    openStore: TransactionStore.open,
    open: context => openTransactionPartition(context, world),
  })
  const lead = () => runtime.lead(0, log, openStateEngine(clock, engine))
  return { log, clock, world, markers, logged, runtime, lead }
}

const ending = (producer: ProducerIdAndEpoch, isCommit: boolean) => {
  const { producerId, producerEpoch } = producer
  return { producerId, producerEpoch, isCommit, version: EPOCH_PER_TRANSACTION }
}

const errorOf = (promise: Promise<unknown>) =>
  promise.then(
    () => 'none',
    (error: KafkaError) => error.error,
  )

describe('a transaction', () => {
  test('is decided before its markers are written, and complete after them', async () => {
    const { partition, clock, world, markers } = await open()
    const producer = await partition.register('x', fresh)
    await partition.addPartitions('x', producer, IN_T, EPOCH_PER_TRANSACTION)
    world.refuses = true
    expect(await partition.end('x', ending(producer, true))).toMatchObject({
      producerId: 7,
      producerEpoch: 1,
    })
    expect((await partition.find('x'))?.status).toBe('PrepareCommit')
    world.refuses = false
    await clock.advance(1_000)
    expect(markers).toMatchObject([{ producerId: 7, producerEpoch: 1, isCommit: true, hasNewEpoch: true }])
    expect((await partition.find('x'))?.status).toBe('CompleteCommit')
  })

  test('waits for the markers of the one before it, but not forever', async () => {
    const { partition, clock, world } = await open()
    const producer = await partition.register('x', fresh)
    await partition.addPartitions('x', producer, IN_T, EPOCH_PER_TRANSACTION)
    world.refuses = true
    const next = await partition.end('x', ending(producer, true))
    const early = errorOf(partition.addPartitions('x', next, IN_T, EPOCH_PER_TRANSACTION))
    await clock.advance(2_000)
    expect(await early).toBe('CONCURRENT_TRANSACTIONS')
    const later = errorOf(partition.addPartitions('x', next, IN_T, EPOCH_PER_TRANSACTION))
    world.refuses = false
    await clock.advance(1_000)
    expect(await later).toBe('none')
    expect((await partition.find('x'))?.status).toBe('Ongoing')
  })

  test('is aborted when it exceeds its timeout, which fences the client', async () => {
    const { partition, clock, markers } = await open()
    const producer = await partition.register('x', { ...fresh, timeoutMs: 5_000 })
    await partition.addPartitions('x', producer, IN_T, EPOCH_PER_TRANSACTION)
    await clock.advance(4_999)
    expect(markers).toEqual([])
    await clock.advance(2)
    expect(markers).toMatchObject([{ isCommit: false }])
    expect(markers[0]!.producerEpoch).toBeGreaterThan(producer.producerEpoch)
    expect(await errorOf(partition.end('x', ending(producer, true)))).toBe('INVALID_TXN_STATE')
    const again = { timeoutMs: 5_000, present: producer }
    const next = await partition.register('x', again)
    expect(next.producerEpoch).toBe(producer.producerEpoch + 1)
    expect(await partition.register('x', again)).toEqual(next)
  })

  test('is aborted when another client registers itself', async () => {
    const { partition, markers } = await open()
    const first = await partition.register('x', fresh)
    await partition.addPartitions('x', first, IN_T, 0)
    const second = await partition.register('x', fresh)
    expect(markers).toMatchObject([{ producerId: 7, producerEpoch: 1, isCommit: false }])
    expect(second).toMatchObject({ producerId: 7, producerEpoch: 2 })
    expect(await errorOf(partition.addPartitions('x', first, IN_T, 0))).toBe('PRODUCER_FENCED')
  })
})

describe('the next coordinator', () => {
  test('writes the markers of a decided transaction, and aborts a late one', async () => {
    const first = await open()
    for (const id of ['decided', 'late']) {
      const producer = await first.partition.register(id, fresh)
      await first.partition.addPartitions(id, producer, IN_T, EPOCH_PER_TRANSACTION)
      first.world.refuses = true
      if (id === 'decided') await first.partition.end(id, ending(producer, true))
    }
    first.runtime.resign(0)
    await first.clock.advance(30_000)
    const { partition, clock, markers } = await open(first)
    await clock.advance(0)
    expect(markers).toMatchObject([{ producerId: 7, isCommit: true }])
    await clock.advance(30_001)
    expect(markers).toMatchObject([{ isCommit: true }, { producerId: 8, isCommit: false }])
    expect((await partition.find('late'))?.status).toBe('CompleteAbort')
  })

  /** Decides a transaction for each id, and stops the coordinator before the markers are written. */
  async function decide(...ids: readonly string[]) {
    const { partition, log, clock, world, runtime } = await open()
    world.refuses = true
    for (const id of ids) {
      const producer = await partition.register(id, fresh)
      await partition.addPartitions(id, producer, IN_T, 0)
      await partition.end(id, { ...ending(producer, true), version: 0 })
    }
    return { log, clock, world, runtime }
  }

  test('writes no markers if it is replaced while it reads the log', async () => {
    const { log, clock, world, runtime } = await decide('x')
    const decided = log.endOffset
    world.refuses = false
    await clock.advance(1_000)
    runtime.resign(0)
    const second = prepare({ log, clock })
    const read = log.read.bind(log)
    log.read = async function* (fromOffset) {
      for await (const entries of read(fromOffset)) {
        if (entries[0]!.offset === decided) second.runtime.resign(0)
        yield entries
      }
    }
    await second.lead()
    await clock.settle()
    expect([log.endOffset, second.markers]).toEqual([decided + 1, []])
  })

  test('has no rival in the old one, which was still storing the decision', async () => {
    let slow: PromiseWithResolvers<void> | undefined
    const engine = changedEngine(memory => ({
      write: async batch => {
        await slow?.promise
        await memory.write(batch)
      },
    }))
    const old = await open({ engine })
    const { log, clock } = old
    const producer = await old.partition.register('x', fresh)
    await old.partition.addPartitions('x', producer, IN_T, 0)
    slow = Promise.withResolvers()
    const answer = errorOf(old.partition.end('x', { ...ending(producer, true), version: 0 }))
    await clock.settle()
    old.runtime.resign(0)
    const { partition, markers } = await open({ log, clock })
    await clock.settle()
    expect(markers).toMatchObject([{ producerEpoch: 0, isCommit: true }])
    // The next transaction of an old client has the same epoch, so a late marker would end it.
    await partition.addPartitions('x', producer, IN_T, 0)
    slow.resolve()
    expect(await answer).toBe('NOT_COORDINATOR')
    await clock.advance(10)
    expect(old.markers).toEqual([])
  })

  test('stops if it could not read all transactions, and leaves the markers to the next attempt', async () => {
    const { log, clock, runtime } = await decide('x', 'y')
    runtime.resign(0)
    let isFull = true
    const engine = changedEngine(memory => ({
      get: key => {
        const isLast = key.at(-1) === 'y'.charCodeAt(0)
        if (isFull && isLast) throw Object.assign(new Error('no space'), { code: 'ENOSPC' })
        return memory.get(key)
      },
    }))
    const { world, markers, lead } = prepare({ log, clock, engine })
    world.refuses = true
    await lead()
    isFull = false
    await clock.advance(1_000)
    world.refuses = false
    await clock.advance(2_000)
    expect(markers.map(({ producerId }) => producerId).sort()).toEqual([7, 8])
  })
})

test('requests wait for the markers together, and not one after the other', async () => {
  const { partition, clock, world } = await open()
  const producer = await partition.register('x', fresh)
  await partition.addPartitions('x', producer, IN_T, EPOCH_PER_TRANSACTION)
  world.refuses = true
  const next = await partition.end('x', ending(producer, true))
  const errors: string[] = []
  for (const index of [0, 1, 2]) {
    const added = partition.addPartitions('x', next, new Map([['t', new Set([index])]]), 2)
    void errorOf(added).then(error => errors.push(error))
  }
  await clock.advance(2_001)
  await clock.settle()
  expect(errors).toEqual(Array(3).fill('CONCURRENT_TRANSACTIONS'))
})

test('a transaction keeps its time limit if the wall clock leaps', async () => {
  const { partition, clock, markers } = await open()
  const producer = await partition.register('x', fresh)
  await partition.addPartitions('x', producer, new Map([['t', new Set([0])]]), 0)
  clock.leap(3_600_000)
  await partition.addPartitions('x', producer, IN_T, 0)
  await clock.advance(59_000)
  expect(markers).toEqual([])
  await clock.advance(1_001)
  expect(markers).toMatchObject([{ isCommit: false }])
})

test('a coordinator that was replaced answers nothing from memory', async () => {
  const { partition, clock, log } = await open()
  const producer = await partition.register('x', fresh)
  await partition.addPartitions('x', producer, IN_T, 0)
  const commit = { ...ending(producer, true), version: 0 }
  Object.assign(log, { confirm: () => Promise.reject(new KafkaError('NOT_LEADER_OR_FOLLOWER')) })
  expect(await errorOf(partition.partitionsOf('x', producer))).toBe('NOT_LEADER_OR_FOLLOWER')
  expect(await errorOf(partition.addPartitions('x', producer, IN_T, 0))).toBe('NOT_LEADER_OR_FOLLOWER')
  // The client may have got this epoch from the next coordinator.
  const newer = { ...producer, producerEpoch: producer.producerEpoch + 1 }
  expect(await errorOf(partition.partitionsOf('x', newer))).toBe('NOT_LEADER_OR_FOLLOWER')
  expect(await errorOf(partition.end('x', ending(newer, true)))).toBe('NOT_LEADER_OR_FOLLOWER')
  await partition.end('x', commit)
  await clock.settle()
  expect(await errorOf(partition.end('x', commit))).toBe('NOT_LEADER_OR_FOLLOWER')
})

test('a coordinator that is replaced while it confirms its leadership answers nothing', async () => {
  const { partition, runtime, log } = await open()
  const producer = await partition.register('x', fresh)
  await partition.addPartitions('x', producer, IN_T, 0)
  const confirmed = Promise.withResolvers<void>()
  Object.assign(log, { confirm: () => confirmed.promise })
  const found = errorOf(partition.partitionsOf('x', producer))
  runtime.resign(0)
  confirmed.resolve() // this broker leads again, in a later term
  expect(await found).toBe('NOT_COORDINATOR')
})

test('a coordinator whose first append fails while it is still being loaded is loaded again', async () => {
  const first = await open()
  first.world.refuses = true
  for (const id of ['x', 'y']) {
    const producer = await first.partition.register(id, fresh)
    await first.partition.addPartitions(id, producer, IN_T, 0)
    await first.partition.end(id, { ...ending(producer, true), version: 0 })
  }
  first.runtime.resign(0)
  const { log, clock } = first
  const slow = Promise.withResolvers<void>()
  const engine = changedEngine(memory => ({
    get: async key => {
      if (key.at(-1) === 'y'.charCodeAt(0)) await slow.promise
      return memory.get(key)
    },
  }))
  const { runtime, lead } = prepare({ log, clock, engine })
  log.failure = { error: new KafkaError('NOT_ENOUGH_REPLICAS'), writes: false }
  const leading = lead()
  await clock.settle()
  expect(log.failure).toBeNull()
  slow.resolve()
  await leading
  await clock.advance(2_000)
  expect(await errorOf(runtime.require(0).register('z', fresh))).toBe('none')
})

test('a defect while markers are written is logged, and they are written again', async () => {
  const { partition, clock, world, markers, logged } = await open()
  const producer = await partition.register('x', fresh)
  await partition.addPartitions('x', producer, IN_T, 0)
  world.isDefective = true
  await partition.end('x', ending(producer, true))
  await clock.settle()
  world.isDefective = false
  await clock.advance(1_000)
  expect(String(logged[0]?.err)).toBe('TypeError: a defect')
  expect(markers).toMatchObject([{ isCommit: true }])
})

test('a coordinator whose appends always fail does not keep the event loop busy', async () => {
  const { partition, clock, log, world, markers, logged } = await open()
  const producer = await partition.register('x', fresh)
  await partition.addPartitions('x', producer, IN_T, 0)
  world.refuses = true
  await partition.end('x', ending(producer, true))
  const append = log.append.bind(log)
  log.append = () => Promise.reject(new KafkaError('NOT_LEADER_OR_FOLLOWER'))
  world.refuses = false
  for (let i = 0; i < 10; i++) await clock.advance(500)
  expect(logged.length).toBeLessThan(10)
  log.append = append
  await clock.advance(1_000)
  expect(markers.length).toBeGreaterThan(0)
})

test('transactions that have ended leave the list of deadlines', async () => {
  const { partition, runtime } = await open()
  const ids = Array.from({ length: 2_500 }, (_, i) => `x${i}`)
  await Promise.all(
    ids.map(async id => {
      const producer = await partition.register(id, { ...fresh, timeoutMs: 900_000 })
      await partition.addPartitions(id, producer, IN_T, 0)
      await partition.end(id, { ...ending(producer, true), version: 0 })
      await partition.register(id, fresh)
    }),
  )
  expect(runtime.deadlines.size).toBeLessThan(2_200)
})

test('ids that nobody uses are forgotten, but no open transaction is', async () => {
  const { partition, clock, log } = await open()
  for (const id of ['idle', 'open']) {
    const producer = await partition.register(id, { ...fresh, timeoutMs: 900_000 })
    if (id === 'open') await partition.addPartitions(id, producer, IN_T, 0)
  }
  await clock.advance(100)
  await partition.expire(timestamp => clock.wall() - timestamp, 101)
  expect(await partition.find('idle')).toBeDefined()
  await clock.advance(1)
  await partition.expire(timestamp => clock.wall() - timestamp, 101)
  expect(await partition.find('idle')).toBeUndefined()
  expect(await partition.find('open')).toBeDefined()
  expect(log.records.at(-1)!.value).toBeNull()
})

test('long ids are limited in bytes for each user, until they expire', async () => {
  const { partition } = await open()
  const register = (id: string, owner: string) =>
    partition.register(id.padEnd(32_000), { timeoutMs: 1_000, present: undefined }, owner).then(
      () => true,
      () => false,
    )
  let count = 0
  while (count < 100 && (await register(`${count}`, 'ann'))) count++
  expect([count, await register('0', 'ann'), await register('b', 'bob')]).toEqual([6, true, true])
  await partition.expire(() => 1, 1)
  expect(await register('next', 'ann')).toBe(true)
})
