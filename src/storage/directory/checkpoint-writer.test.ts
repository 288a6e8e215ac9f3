/**
 * Tests of checkpoints that are written while other work changes the same files.
 *
 * @module-tag system
 */

import { expect, test } from 'vitest'
import {
  append,
  FOLDER,
  linesOf,
  listeningLogger,
  type OneLog,
  openOneLog,
  readAll,
  rollWith,
} from '../../../test/support/fixtures/one-log.ts'
import { pause } from '../../base/clock.ts'
import { readWhole } from '../../base/disk.ts'
import type { DiskFaultRule } from '../../base/memory/memory-disk.ts'
import { buildBatch } from '../../protocol/record.ts'
import { LEADER_EPOCH_FILE, LeaderEpochs } from '../log/leader-epochs.ts'
import { markSegmentsDeleted, segmentsBelowStart } from '../log/log-start.ts'
import { segmentName } from '../log/segment-names.ts'

/**
 * Blocks the next disk operation that matches `rule`. `reached` resolves when the operation begins. The
 * operation continues after `release` is called.
 */
function hold({ disk }: OneLog, rule: DiskFaultRule): { reached: Promise<void>; release: () => void } {
  let release = () => {}
  const released = new Promise<void>(resolve => {
    release = resolve
  })
  const reached = new Promise<void>(resolve => {
    const wait = () => {
      resolve()
      return released
    }
    disk.fail({ ...rule, wait })
  })
  return { reached, release }
}

test('does not shorten the indexes of a segment that is sealed at the same time', async () => {
  const one = await openOneLog({ indexIntervalBytes: 1 })
  await append(one, [{ key: 'a', value: '1', timestamp: 1_000 }])
  const held = hold(one, { on: 'write', path: '.timeindex' })
  const checkpoint = one.directory.checkpoint()
  await held.reached
  await append(one, [{ key: 'b', value: '2', timestamp: 2_000 }])
  one.log.roll()
  const { flight } = one.log.append(buildBatch([{ key: 'c', value: '3', timestamp: 3_000 }]), one.log.term)
  await flight.committed
  await one.clock.settle()
  held.release()
  await checkpoint
  await one.directory.checkpoint()
  const again = await openOneLog({}, { disk: one.disk.crash() })
  expect(await again.log.segments[0]!.largestTimestamp()).toEqual({ timestamp: 2_000, offset: 1 })
})

test('waits for a removal of segments, which also writes the leader epochs', async () => {
  const one = await openOneLog()
  await append(one, [
    { key: 'a', value: '1' },
    { key: 'a', value: '2' },
  ])
  await one.directory.checkpoint()
  await rollWith(one, { key: 'b', value: '2' })
  await one.log.moveStart(2)
  await one.directory.checkpoint()
  one.log.epochs.assign(one.log.term + 1, 3) // begins a new leader epoch, as after an election
  one.log.markDirty()
  const held = hold(one, { on: 'rename', path: LEADER_EPOCH_FILE })
  const checkpoint = one.directory.checkpoint()
  await held.reached
  const removal = markSegmentsDeleted(one.log, one.directory.environment, segmentsBelowStart(one.log))
  await one.clock.settle()
  held.release()
  await Promise.all([checkpoint, removal])
  const bytes = await readWhole(one.disk.crash(), `${FOLDER}/${LEADER_EPOCH_FILE}`)
  expect(LeaderEpochs.parse(bytes, LEADER_EPOCH_FILE).entries).toEqual(one.log.epochs.entries)
  expect(one.log.epochs.entries[0]).toMatchObject({ startOffset: 1 })
})

test('a stop waits for a checkpoint that began meanwhile, and then refuses others', async () => {
  const one = await openOneLog()
  const { committed } = one.log.append(buildBatch([{ key: 'k' }]), one.log.term).flight
  const closed = one.close()
  await committed
  const slowDisk = Promise.withResolvers<void>()
  one.disk.fail({ on: 'write', path: 'loggerhead-checkpoint', wait: () => slowDisk.promise })
  const checkpoint = one.directory.checkpoint()
  await one.clock.advance(10)
  expect(one.log.isClosed).toBe(false)
  slowDisk.resolve()
  await Promise.all([closed, checkpoint])
  await expect(one.directory.checkpoint()).rejects.toThrow('is closed')
  expect(await readAll((await openOneLog({}, { disk: one.disk.crash() })).log)).toHaveLength(1)
})

test.each(['crash', 'stop'])(
  'a checkpoint does not write the indexes for a few bytes, and all records are found after a %s',
  async end => {
    const one = await openOneLog({ indexIntervalBytes: 1 })
    await append(one, [{ key: 'a', value: '1', timestamp: 1_000 }])
    await one.directory.checkpoint()
    const readIndex = () => readWhole(one.disk, one.log.active!.file('.timeindex'))
    const before = await readIndex()
    for (const timestamp of [3_000, 2_000]) await append(one, [{ key: 'b', value: '2', timestamp }])
    await one.directory.checkpoint()
    expect(await readIndex()).toEqual(before)
    if (end === 'stop') await one.close()
    expect((await readIndex()).equals(before)).toBe(end === 'crash')
    const { log } = await openOneLog({}, { disk: one.disk.crash() })
    expect(await log.active!.largestTimestamp()).toEqual({ timestamp: 3_000, offset: 1 })
    expect(linesOf(await readAll(log, 2))).toEqual(['2 b=2'])
  },
)

const appendAs = (one: OneLog, producerId: number) =>
  append(one, [{ key: 'k', value: 'v' }], { producerId, producerEpoch: 0, baseSequence: 0 })

test('a checkpoint takes one sync for a log with a few idempotent producers', async () => {
  const one = await openOneLog()
  await appendAs(one, 1)
  await one.directory.checkpoint()
  await appendAs(one, 2)
  let syncs = 0
  one.disk.fail({ on: 'sync', path: FOLDER, times: Infinity, wait: async () => void syncs++ })
  await one.directory.checkpoint()
  expect(syncs).toBe(1)
})

test.each([3, 400])(
  '%i producers survive two crashes, and a stop leaves their snapshot for Kafka',
  async count => {
    let one = await openOneLog()
    for (let id = 0; id < count; id++) await appendAs(one, id)
    const snapshot = one.log.producers.snapshotAt(count)
    const { logger, lines } = listeningLogger()
    for (let crash = 0; crash < 2; crash++) {
      await one.directory.checkpoint()
      one = await openOneLog({}, { disk: one.disk.crash(), logger })
      expect(one.log.producers.snapshotAt(count)).toEqual(snapshot)
    }
    expect(lines.filter(line => line.startsWith('file-restored'))).toEqual([])
    await one.close()
    expect(await readWhole(one.disk, `${FOLDER}/${segmentName(count, '.snapshot')}`)).toEqual(snapshot)
  },
)

test.each([
  [3, 'crash'],
  [3, 'stop'],
  [400, 'crash'],
  [400, 'stop'],
])('the last five batches of %i producers are still duplicates after each %s', async (count, end) => {
  let one = await openOneLog()
  const batches: Buffer[] = []
  for (let size = 1, baseSequence = 0; size <= 6; baseSequence += size++) {
    const records = Array.from({ length: size }, () => ({ timestamp: one.clock.wall() - (size % 3) }))
    for (let producerId = 0; producerId < count; producerId++)
      batches.push(buildBatch(records, { producerId, producerEpoch: 0, baseSequence }))
  }
  await Promise.all(batches.map(batch => one.log.append(batch, one.log.term).flight.committed))
  const retry = () => batches.slice(count).map(batch => one.log.producers.check(batch, 0))
  const duplicates = retry()
  for (let restart = 0; restart < 2; restart++) {
    await append(one, [{ key: 'k', value: 'v' }])
    await (end === 'stop' ? one.close() : one.directory.checkpoint())
    one = await openOneLog({}, { disk: one.disk.crash() })
    expect(retry()).toEqual(duplicates)
    expect(() => one.log.producers.check(batches[0]!, 0)).toThrow('starts at 0')
  }
})

test.each(['damaged', 'missing'])('a snapshot file that is %s after a crash is restored', async fault => {
  const one = await openOneLog()
  for (let id = 0; id < 400; id++) await appendAs(one, id)
  await one.directory.checkpoint()
  const disk = one.disk.crash()
  const path = `${FOLDER}/${segmentName(400, '.snapshot')}`
  const snapshot = await readWhole(disk, path)
  if (fault === 'damaged') disk.flip(path, 100)
  else await disk.remove(path)
  const { log } = await openOneLog({}, { disk })
  expect(log.producers.snapshotAt(400)).toEqual(snapshot)
  expect(await readWhole(disk, path)).toEqual(snapshot)
})

test('a start after a crash adds the index entries that checkpoints have left out', async () => {
  const one = await openOneLog()
  for (let i = 0; i < 10; i++) {
    await append(one, [{ key: 'k', value: 'v'.repeat(5_000), timestamp: 1_000 + i }])
    await one.directory.checkpoint()
  }
  const { log } = await openOneLog({}, { disk: one.disk.crash() })
  expect(await log.active!.entryBefore(7)).toMatchObject({ offset: 7 })
  expect(await log.active!.offsetBeforeTimestamp(1_007)).toBe(7)
})

test('damage among the unindexed batches does not make the later ones look old', async () => {
  const one = await openOneLog()
  for (const timestamp of [1_000, 2_000, 3_000]) {
    await append(one, [{ key: 'k', value: 'v'.repeat(5_000), timestamp }])
    await one.directory.checkpoint()
  }
  const disk = one.disk.crash()
  disk.flip(one.log.active!.path, 7_000)
  const { log } = await openOneLog({}, { disk })
  expect(await log.active!.largestTimestamp()).toEqual({ timestamp: 3_000, offset: 2 })
})

test('a checkpoint adds to an index, but writes all of one that was deleted', async () => {
  const one = await openOneLog()
  const path = `${FOLDER}/${segmentName(0, '.index')}`
  const grow = async () => {
    for (let i = 0; i < 4; i++) await append(one, [{ key: 'k', value: 'v'.repeat(2_200_000) }])
    await one.directory.checkpoint()
    return readWhole(one.disk, path)
  }
  const first = await grow()
  one.disk.flip(path, 0) // a rewrite would undo this
  const second = await grow()
  expect(second[0]).not.toBe(first[0])
  await one.disk.remove(path)
  const third = await grow()
  expect(third.subarray(0, first.length)).toEqual(first)
  expect(third.subarray(1, second.length)).toEqual(second.subarray(1))
  expect([first, second, third].map(({ length }) => length / 8)).toEqual([3, 7, 11])
})

test('writes the indexes after thousands of tiny batches, so that a start need not read them', async () => {
  const one = await openOneLog()
  const { log } = one
  const indexBytesAfter = async (length: number) => {
    const appendOne = () => log.append(buildBatch([{ key: 'k' }]), log.term).flight.committed
    await Promise.all(Array.from({ length }, appendOne))
    await one.directory.checkpoint()
    return (await readWhole(one.disk, log.active!.file('.index'))).length
  }
  await indexBytesAfter(1)
  expect(await indexBytesAfter(1_000)).toBe(0)
  expect(await indexBytesAfter(7_500)).toBeGreaterThan(0)
})

test('a start after a crash needs as many writes for 200 journaled appends as for 2', async () => {
  const writesAfter = async (appends: number) => {
    const one = await openOneLog()
    for (let i = 0; i < appends; i++) await append(one, [{ key: `${i}`, value: 'v' }])
    const disk = one.disk.crash()
    let writes = 0
    disk.fail({ on: 'write', path: one.log.active!.path, times: Infinity, wait: async () => void writes++ })
    expect((await openOneLog({}, { disk })).log.endOffset).toBe(appends)
    return writes
  }
  expect(await writesAfter(200)).toBe(await writesAfter(2))
})

/**
 * Appends to many logs in turn, while each sync of a log takes `syncMs`. Returns the longest time of an
 * append, and the largest number of these syncs that ran at once.
 */
async function appendBesideCheckpoints(logCount: number, syncMs: number, appendMs: number) {
  const one = await openOneLog()
  const { disk, clock, directory } = one
  const logs = [one.log]
  for (let partition = 1; partition < logCount; partition++) {
    const identity = { ...one.log.identity, partition }
    logs.push(await directory.openLog(identity, 'events', one.log.settings))
    await directory.beginTerm(logs[partition]!)
  }
  let [syncs, syncsMax] = [0, 0]
  const sync = async () => {
    syncsMax = Math.max(syncsMax, ++syncs)
    await pause(clock, syncMs)
    syncs--
  }
  disk.fail({ on: 'sync', path: 'events-', times: Infinity, wait: sync })
  disk.fail({ on: 'write', path: 'journal', times: Infinity, wait: () => pause(clock, appendMs) })
  const waitsMs: number[] = []
  const produce = async () => {
    // These appends fill the journal of 1 MiB twice.
    for (let i = 0; i < 2_000; i++) {
      const log = logs[i % logs.length]!
      const beganMs = clock.mono()
      await log.append(buildBatch([{ value: 'x'.repeat(1_000) }]), log.term).flight.committed
      waitsMs.push(clock.mono() - beganMs)
    }
  }
  const producing = produce()
  while (waitsMs.length < 2_000) await clock.advance(100)
  await producing
  return { waitMsMax: Math.max(...waitsMs), syncsMax }
}

test('a checkpoint of 400 logs slows appends down, and does not let them fill the journal and wait', async () => {
  expect((await appendBesideCheckpoints(400, 5, 1)).waitMsMax).toBeLessThan(50)
})

test('a slow checkpoint speeds up before the journal is full', async () => {
  expect((await appendBesideCheckpoints(60, 100, 4)).waitMsMax).toBeLessThan(50)
})

test('a checkpoint that keeps up with the appends syncs only four logs at once', async () => {
  expect((await appendBesideCheckpoints(100, 1, 4)).syncsMax).toBe(4)
})

test('a start after a crash indexes fewer logs at once where file descriptors are scarce', async () => {
  const crashed = await openOneLog()
  for (let partition = 1; partition <= 40; partition++) {
    const identity = { ...crashed.log.identity, partition }
    const log = await crashed.directory.openLog(identity, 'events', crashed.log.settings)
    await crashed.directory.beginTerm(log)
    for (let i = 0; i < 3; i++) await append({ ...crashed, log }, [{ key: 'k', value: 'x'.repeat(5_000) }])
  }
  const writesAtOnce = async (openFilesMax: number) => {
    const disk = crashed.disk.crash()
    let [writes, writesMax] = [0, 0]
    const wait = async () => {
      writesMax = Math.max(writesMax, ++writes)
      await new Promise(resolve => setImmediate(resolve))
      writes--
    }
    disk.fail({ on: 'write', path: '.timeindex', times: Infinity, wait })
    await openOneLog({}, { disk, openFilesMax, partitions: 41 })
    return writesMax
  }
  expect(await writesAtOnce(48)).toBe(6)
})

test('logs that begin a new segment together do not all open their index files at once', async () => {
  const opened = await openOneLog({}, { openFilesMax: 48, partitions: 40 })
  const logs = [...opened.directory.logs]
  for (const log of logs) {
    if (log !== opened.log) await opened.directory.beginTerm(log)
    await append({ ...opened, log }, [{ key: 'k', value: 'v' }])
  }
  let [writes, writesMax] = [0, 0]
  const wait = async () => {
    writesMax = Math.max(writesMax, ++writes)
    await new Promise(resolve => setImmediate(resolve))
    writes--
  }
  opened.disk.fail({ on: 'write', path: '.timeindex', times: Infinity, wait })
  for (const log of logs) log.roll()
  await expect.poll(() => logs.flatMap(log => log.unsealed).length).toBe(0)
  expect(writesMax).toBe(6)
})
