/**
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import {
  append,
  FOLDER,
  linesOf,
  type OneLog,
  openOneLog,
  readAll,
  segmentFiles,
  writeIdentity,
} from '../../../test/support/fixtures/one-log.ts'
import { crashEverywhere } from '../../../test/support/harness/crash-everywhere.ts'
import type { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { buildBatch, readRecords } from '../../protocol/record.ts'
import { checkDirectory } from '../directory/check.ts'
import { readBase } from './base-file.ts'
import type { PartitionLog } from './partition-log.ts'

const PRODUCER = {
  producerId: 7,
  producerEpoch: 2,
  lastSequence: 4,
  lastOffset: 0,
  offsetDelta: 0,
  lastTimestamp: 1_000,
  coordinatorEpoch: -1,
  currentTxnFirstOffset: -1,
}
const OLD = ['0 old0=', '1 old1=', '2 old2=', '3 old3=', '4 old4=', '5 old5=']

/**
 * Opens a log with segments at 0, 2 and 4. The checkpoint covers the first two records. The journal has the
 * others, and some are also in the files.
 */
async function openOld(): Promise<OneLog> {
  const one = await openOneLog({}, { directBytes: 400 })
  await writeIdentity(one.disk)
  for (const offset of [0, 1, 2, 3, 4, 5]) {
    if (offset > 0 && offset % 2 === 0) one.log.roll()
    await append(one, [{ key: `old${offset}`, value: '' }], { producerId: 1, baseSequence: offset })
    if (offset === 1) await one.directory.checkpoint()
  }
  return one
}

/** The Base of a leader whose log begins at `offset`. */
function baseAt(offset: number, epochBefore = 5) {
  return { offset, epochBefore, producers: [{ ...PRODUCER, lastOffset: offset - 1 }] }
}

function stateOf({
  startOffset,
  committedEnd,
  durableEnd,
  endOffset,
  durableStart,
  epochs,
  producers,
}: PartitionLog) {
  return {
    offsets: [startOffset, durableStart, committedEnd, durableEnd, endOffset],
    epochBefore: epochs.epochAt(startOffset - 1),
    producers: producers.entriesAt(endOffset).map(({ producerId }) => producerId),
  }
}

function newState(offset: number) {
  return { offsets: Array(5).fill(offset), epochBefore: 5, producers: [7] }
}

function reopen(disk: MemoryDisk): Promise<OneLog> {
  return openOneLog({}, { disk })
}

describe.each([
  ['below the first segment that it has kept', 1],
  ['where an old segment begins', 2],
  ['inside an old segment', 3],
  ['at its old end', 6],
  ['above its old end', 100],
])('a log that begins again %s', (_where, offset) => {
  test('has no records, and the state of the leader', async () => {
    const one = await openOld()
    await one.log.restartAt(baseAt(offset))
    expect(stateOf(one.log)).toEqual(newState(offset))
    expect(await readAll(one.log)).toEqual([])
    expect((await segmentFiles(one.disk)).sort()).toEqual([`${offset}.log`, `${offset}.snapshot`])
    expect(await readBase(one.disk, FOLDER)).toMatchObject({ logStart: offset, epochBefore: 5 })
  })

  test('continues at the new offset, also after a power cut', async () => {
    const one = await openOld()
    await one.log.restartAt(baseAt(offset))
    one.log.beginTerm(6)
    for (const key of ['a', 'b']) await append(one, [{ key, value: '' }])
    const lines = [`${offset} a=`, `${offset + 1} b=`]
    expect(linesOf(await readAll(one.log))).toEqual(lines)
    const again = await reopen(one.disk.crash())
    expect(again.log.damage).toBeUndefined()
    expect(linesOf(await readAll(again.log))).toEqual(lines)
    expect(stateOf(again.log)).toMatchObject({ epochBefore: 5, producers: [7] })
    await again.close()
    expect(linesOf(await readAll((await reopen(again.disk)).log))).toEqual(lines)
  })

  test.each([false, true])(
    'is the old or the new one after a power cut before any disk change (with checkpoints all the time: %s)',
    async hasCheckpoints => {
      let one: OneLog
      let isDone = false
      const runs = await crashEverywhere(
        async () => {
          isDone = false
          one = await openOld()
          return one.disk
        },
        async () => {
          const checkpoints = async () => {
            while (hasCheckpoints && !isDone) {
              await one.directory.checkpoint()
              await new Promise<void>(resolve => one.clock.soon(resolve)) // the journal writes a note
            }
          }
          const restart = async () => {
            await one.log.restartAt(baseAt(offset))
            isDone = true
          }
          await Promise.all([checkpoints(), restart()])
        },
        async disk => {
          for await (const { kind, reason } of checkDirectory(disk, '/data'))
            expect(kind, reason).toBe('note')
          const { log } = await reopen(disk)
          expect(log.damage).toBeUndefined()
          const lines = linesOf(await readAll(log))
          if (isDone || lines.length === 0) expect(stateOf(log)).toEqual(newState(offset))
          else expect(lines).toEqual(OLD)
        },
      )
      expect(runs).toBeGreaterThan(10)
    },
  )
})

test('a checkpoint that ends during a restart does not make the old files part of the new log', async () => {
  const one = await openOneLog()
  for (let i = 0; i < 60; i++) {
    one.log.roll()
    await append(one, [{ key: `old${i}`, value: '' }])
  }
  await one.directory.checkpoint()
  const disk = await new Promise<MemoryDisk>(resolve => {
    one.disk.beforeChange = ({ path }) => {
      if (!path.startsWith(FOLDER)) return
      one.disk.beforeChange = undefined // this is the first file that the restart removes
      void one.directory.checkpoint().then(() => resolve(one.disk.crash()))
    }
    one.log.restartAt(baseAt(30)).catch(() => {}) // the power is cut before it ends
  })
  expect((await segmentFiles(disk)).length, 'the restart is not complete').toBeGreaterThan(20)
  const { log } = await reopen(disk)
  expect(stateOf(log)).toEqual(newState(30))
  expect((await segmentFiles(disk)).filter(name => name.endsWith('.log'))).toEqual(['30.log'])
})

test('records after a restart survive, although one checkpoint came during it and another before them', async () => {
  const one = await openOld()
  let during: Promise<void> | undefined
  one.disk.beforeChange = ({ path }) => {
    if (path.startsWith(FOLDER)) during ??= one.directory.checkpoint()
  }
  await one.log.restartAt(baseAt(30))
  await during
  // This checkpoint frees the notes of the restart, so it must no longer say that the restart is under way.
  await one.directory.checkpoint()
  await append(one, [{ key: 'new', value: '' }])
  const { log } = await reopen(one.disk.crash())
  expect(linesOf(await readAll(log))).toEqual(['30 new='])
})

test('a start that completes a restart can be interrupted at any disk change', async () => {
  const one = await openOld()
  one.disk.beforeChange = ({ path }) => {
    if (path.endsWith('base.tmp')) one.disk.powerOff()
  }
  await expect(one.log.restartAt(baseAt(3))).rejects.toThrow()
  await crashEverywhere(
    () => one.disk.crash(),
    async disk => {
      const again = await reopen(disk)
      await append(again, [{ key: 'new', value: '' }])
    },
    async disk => {
      const { log } = await reopen(disk)
      expect(log.damage).toBeUndefined()
      expect(['', '3 new=']).toContain(linesOf(await readAll(log)).join())
      expect(stateOf(log)).toMatchObject({ epochBefore: 5, producers: [7] })
    },
  )
})

test('a power cut cannot take back the restart that a start has completed after kill -9', async () => {
  const one = await openOld()
  let killed: MemoryDisk | undefined
  // The process ends while the note is written, but not synced.
  one.disk.beforeChange = ({ path }) => {
    if (path.includes('/journal/')) queueMicrotask(() => queueMicrotask(() => (killed ??= one.disk.kill())))
  }
  void one.log.restartAt(baseAt(30)).catch(() => {})
  while (!killed) await one.clock.advance(1)
  const disk = killed
  disk.beforeChange = ({ path }) => {
    if (path.includes('loggerhead-checkpoint')) disk.powerOff()
  }
  await expect(reopen(disk)).rejects.toThrow()
  const { log } = await reopen(disk.crash())
  expect(log.damage).toBeUndefined()
  expect(stateOf(log)).toEqual(newState(30))
})

test('a log without a folder can begin again, and the power can be cut at any disk change', async () => {
  let one: OneLog
  await crashEverywhere(
    async () => {
      one = await openOneLog()
      return one.disk
    },
    () => one.log.restartAt(baseAt(100)),
    async disk => {
      const { log } = await reopen(disk)
      expect(log.damage).toBeUndefined()
      if (log.endOffset > 0) expect(stateOf(log)).toEqual(newState(100))
    },
  )
  expect(one!.log.endOffset).toBe(100)
})

test('a log can begin again several times at the same offset', async () => {
  const one = await openOld()
  for (const key of ['a', 'b', 'c']) {
    await one.log.restartAt(baseAt(4))
    await append(one, [{ key, value: '' }])
  }
  const again = await reopen(one.disk.crash())
  expect(linesOf(await readAll(again.log))).toEqual(['4 c='])
})

test('a log that begins again waits until the disk has room', async () => {
  const { log, disk, clock } = await openOld()
  disk.fail({ on: 'write', path: 'base', code: 'ENOSPC', times: 3 })
  let isDone = false
  const restarted = log.restartAt(baseAt(10)).then(() => (isDone = true))
  while (!isDone) await clock.advance(200)
  await restarted
  expect(log.isUsable).toBe(true)
  expect(stateOf(log)).toEqual(newState(10))
})

test('a copy that has old records is not completed', async () => {
  const one = await openOld()
  const copy = await one.directory.beginCopy(one.log)
  await copy.catchUp()
  await one.log.restartAt(baseAt(3))
  const replica = await one.directory.completeLog(one.log)
  await expect(copy.finish(replica)).rejects.toThrow('its leader replaced records')
})

test('the replica keeps its vote and its voters', async () => {
  const one = await openOld()
  const { identity } = one.log
  const voters = { version: 3, members: ['1.0', '2.0'], learners: [] }
  const state = { term: 8, vote: '2.0', voters, termStart: null }
  await one.directory.changeHardState(identity, state)
  await one.log.restartAt(baseAt(3))
  expect(one.directory.hardStateOf(identity)).toMatchObject(state)
  await one.directory.checkpoint()
  const again = await reopen(one.disk.crash())
  expect(again.directory.hardStateOf(identity)).toMatchObject({ term: 9, voters })
})

test('a reader of an old segment never gets old records at new offsets', async () => {
  const one = await openOld()
  const { log } = await reopen(one.disk.kill()) // nothing is in the cache
  const reads = Promise.allSettled(
    [0, 3, 4, 5].map(async offset => linesOf(await readFrom(log, offset)).join()),
  )
  await log.restartAt(baseAt(4))
  await log.append(buildBatch([{ key: 'new', value: '' }]), 5).flight.committed
  const outcomes = await reads
  for (const [i, outcome] of outcomes.entries()) {
    if (outcome.status === 'rejected') expect(outcome.reason).toMatchObject({ error: 'OFFSET_OUT_OF_RANGE' })
    else expect(['', OLD[[0, 3, 4, 5][i]!]]).toContain(outcome.value)
  }
  expect(log.damage).toBeUndefined()
  expect(linesOf(await readAll(log))).toEqual(['4 new='])
})

async function readFrom(log: PartitionLog, offset: number) {
  const { parts, refs } = await log.read(offset, 1, log.committedEnd, true)
  const records = parts.flatMap(part => readRecords(Buffer.from(part)))
  for (const ref of refs) ref.release()
  return records
}

test('a producer that waits for an offset gets the answer for the new record there', async () => {
  const one = await openOld()
  await one.log.restartAt(baseAt(1))
  one.log.append(buildBatch([{ key: 'new', value: '' }]), 5)
  await one.log.whenCommitted(2)
  expect(one.log.committedEnd).toBe(2)
})
