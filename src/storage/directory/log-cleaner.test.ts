import { describe, expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { strictTasks } from '../../../test/support/fakes/strict-tasks.ts'
import {
  append,
  cleanerOf,
  FOLDER,
  linesOf,
  type OneLog,
  openOneLog,
  ROOT,
  readAll,
  readBatches,
  rollWith,
  segmentFiles,
  writeIdentity,
} from '../../../test/support/fixtures/one-log.ts'
import { readWhole } from '../../base/disk.ts'
import { hasDeleteHorizon, lastOffsetOf } from '../../protocol/record-batch.ts'
import { parseGuardIfIntact, SegmentGuard } from '../log/guard.ts'
import { LogSegment } from '../log/log-segment.ts'
import type { LogSettings } from '../log/log-settings.ts'
import { segmentName } from '../log/segment-names.ts'
import { verifySegment } from '../log/segment-verification.ts'
import { findLargestTimestamp, findOffsetAtTimestamp } from '../log/timestamp-search.ts'
import { checkDirectory } from './check.ts'
import { repairPartition } from './repair.ts'
import { repairCopy } from './restore-copy.ts'

const DAY = 86_400_000
const COMPACTED: Partial<LogSettings> = { isCompacted: true, isDeleted: false, minCleanableDirtyRatio: 0 }

/**
 * Opens a log with three finished segments and an active segment. The first segment has records with the keys
 * a, b and c. The second segment has a and d, the third has a tombstone for b, and the active segment has e.
 */
async function openTyped(settings: Partial<LogSettings> = {}, options = {}): Promise<OneLog> {
  const one = await openOneLog({ ...COMPACTED, ...settings }, options)
  await append(one, [
    { key: 'a', value: '1' },
    { key: 'b', value: '2' },
    { key: 'c', value: '3' },
  ])
  await rollWith(one, { key: 'a', value: '4' }, { key: 'd', value: '5' })
  await rollWith(one, { key: 'b', value: null })
  await rollWith(one, { key: 'e', value: '6' })
  return one
}

const CLEANED = ['2 c=3', '3 a=4', '4 d=5', '5 b=null', '6 e=6']

async function reopen(one: OneLog, settings: Partial<LogSettings> = {}): Promise<OneLog> {
  return openOneLog({ ...COMPACTED, ...settings }, { disk: one.disk.crash(), clock: one.clock })
}

test('one record of each key is left below the active segment', async () => {
  const one = await openTyped()
  expect(await cleanerOf(one).run()).toBe(true)
  expect(linesOf(await readAll(one.log))).toEqual(CLEANED)
  expect(one.log.cleanedTo).toBe(6)
})

test('small segments become one, with indexes and a guard, and no other files are left', async () => {
  const one = await openTyped()
  await cleanerOf(one).run()
  expect(await segmentFiles(one.disk)).toEqual([
    '0.guard',
    '0.index',
    '0.log',
    '0.timeindex',
    '6.index',
    '6.log',
    '6.snapshot',
    '6.timeindex',
  ])
  const log = await readWhole(one.disk, `${FOLDER}/${segmentName(0, '.log')}`)
  const guard = SegmentGuard.parse(
    await readWhole(one.disk, `${FOLDER}/${segmentName(0, '.guard')}`),
    'guard',
  )
  expect(guard.segmentBytes).toBe(log.length)
  expect(guard.findDamage(0, log)).toBeUndefined()
})

test('segments are not joined beyond segment.bytes', async () => {
  const one = await openTyped()
  const [first, second] = one.log.segments
  one.log.configure({ ...one.log.settings, segmentBytes: first!.sizeBytes + second!.sizeBytes })
  await cleanerOf(one).run()
  expect(one.log.segments.map(({ baseOffset }) => baseOffset)).toEqual([0, 5, 6])
})

test('a cleaned log survives a power cut, and is not cleaned again', async () => {
  const one = await openTyped()
  await cleanerOf(one).run()
  await one.directory.checkpoint()
  const again = await reopen(one)
  expect(again.log.damage).toBeUndefined()
  expect(linesOf(await readAll(again.log))).toEqual(CLEANED)
  expect(again.log.cleanedTo).toBe(6)
  expect(await cleanerOf(again).run()).toBe(false)
})

test('the cleaner checkpoint is written for Kafka’s tools', async () => {
  const one = await openTyped()
  await cleanerOf(one).run()
  await one.directory.checkpoint()
  expect((await readWhole(one.disk, '/data/cleaner-offset-checkpoint')).toString()).toBe('0\n1\nevents 0 6\n')
})

test('a second round cleans new records together with those that the first round kept', async () => {
  const one = await openTyped()
  const cleaner = cleanerOf(one)
  await cleaner.run()
  await append(one, [{ key: 'c', value: '7' }])
  await rollWith(one, { key: 'f', value: '8' })
  expect(await cleaner.run()).toBe(true)
  expect(linesOf(await readAll(one.log))).toEqual(['3 a=4', '4 d=5', '5 b=null', '6 e=6', '7 c=7', '8 f=8'])
})

test('a tombstone is removed by a round after delete.retention.ms, and not before', async () => {
  const one = await openTyped({ deleteRetentionMs: DAY })
  const cleaner = cleanerOf(one)
  await cleaner.run()
  expect((await readBatches(one.log, 5)).map(batch => hasDeleteHorizon(batch, 0))).toEqual([true, false])
  one.clock.freeze(DAY - 1)
  await rollWith(one)
  await cleaner.run()
  expect(linesOf(await readAll(one.log))).toContain('5 b=null')
  one.clock.freeze(1)
  await rollWith(one)
  await cleaner.run()
  expect(linesOf(await readAll(one.log))).not.toContain('5 b=null')
})

test.each([
  ['slow', -20_000 * DAY],
  ['fast', 10 * DAY],
])(
  'a tombstone stays for delete.retention.ms when the clock is %s at its first cleaning',
  async (_, wrongMs) => {
    const one = await openTyped({ deleteRetentionMs: DAY })
    const { clock } = one
    const cleaner = cleanerOf(one)
    const clean = async () => {
      await rollWith(one)
      await cleaner.run()
      return linesOf(await readAll(one.log)).includes('5 b=null')
    }
    clock.leap(wrongMs)
    expect(await clean()).toBe(true)
    clock.leap(-wrongMs)
    for (let round = 0; round < 4; round++) {
      clock.freeze(300_000)
      expect(await clean()).toBe(true)
    }
    clock.freeze(DAY + Math.max(0, wrongMs))
    expect(await clean()).toBe(false)
  },
)

test('a log below min.cleanable.dirty.ratio is left alone', async () => {
  const one = await openTyped()
  const cleaner = cleanerOf(one)
  await cleaner.run()
  one.log.configure({ ...one.log.settings, minCleanableDirtyRatio: 0.5 })
  await rollWith(one)
  expect(await cleaner.run()).toBe(false)
})

test('a failed checkpoint only postpones the cleaning of a log', async () => {
  const one = await openTyped()
  const cleaner = cleanerOf(one)
  one.disk.fail({ on: 'rename', path: 'loggerhead-checkpoint', code: 'EIO' })
  expect(await cleaner.run()).toBe(false)
  expect(cleaner.counters.uncleanable).toBe(0)
  expect(await cleaner.run()).toBe(true)
  expect(linesOf(await readAll(one.log))).toEqual(CLEANED)
})

test('a topic whose policy is delete is never compacted', async () => {
  const one = await openTyped({ isCompacted: false, isDeleted: true })
  expect(await cleanerOf(one).run()).toBe(false)
})

test('keys that do not fit the buffer are cleaned in further rounds', async () => {
  const one = await openOneLog(COMPACTED)
  for (let segment = 0; segment < 4; segment++) {
    const records = Array.from({ length: 500 }, (_, i) => ({
      key: `k${segment * 250 + i}`,
      value: `${segment}`,
    }))
    await append(one, records)
    one.log.roll()
  }
  await append(one, [{ key: 'last', value: '' }])
  const cleaner = cleanerOf(one, { keyBytesMax: 0 }) // the smallest possible buffer has room for 768 keys
  const rounds: number[] = []
  while (await cleaner.run()) rounds.push(one.log.cleanedTo)
  expect(rounds.length).toBeGreaterThan(1)
  expect(rounds.at(-1)).toBe(2_000)
  const keys = (await readAll(one.log)).map(({ key }) => `${key}`)
  expect(new Set(keys).size).toBe(keys.length)
  expect(keys.length).toBe(1_251)
})

test('a fetch from an offset in a gap begins at the next record', async () => {
  const one = await openTyped()
  await cleanerOf(one).run()
  for (const [offset, first] of [
    [0, 2],
    [1, 2],
    [2, 2],
    [3, 3],
    [6, 6],
  ] as const) {
    expect((await readAll(one.log, offset))[0]?.offset, `from ${offset}`).toBe(first)
  }
})

test('a segment without remaining records is replaced by the next one', async () => {
  const one = await openOneLog(COMPACTED)
  await append(one, [{ key: 'a', value: '1' }])
  for (let i = 2; i <= 4; i++) await rollWith(one, { key: 'a', value: `${i}` })
  await cleanerOf(one).run()
  expect(linesOf(await readAll(one.log, 0))).toEqual(['2 a=3', '3 a=4'])
  one.log.configure({ ...one.log.settings, segmentBytes: 1 })
  await rollWith(one, { key: 'a', value: '5' })
  await cleanerOf(one).run()
  expect(linesOf(await readAll(one.log, 0))).toEqual(['3 a=4', '4 a=5'])
  const again = await reopen(one)
  expect(linesOf(await readAll(again.log, 0))).toEqual(['3 a=4', '4 a=5'])
})

test('a search by timestamp finds records that still exist', async () => {
  const one = await openOneLog(COMPACTED)
  const start = one.clock.wall()
  await append(one, [{ key: 'a', value: '1', timestamp: start + 10 }])
  await rollWith(one, { key: 'b', value: '2', timestamp: start + 20 })
  await rollWith(one, { key: 'a', value: '3', timestamp: start + 5 })
  await rollWith(one, { key: 'c', value: '4', timestamp: start + 7 })
  await cleanerOf(one).run()
  expect(await findOffsetAtTimestamp(one.log, start, 10)).toMatchObject({ offset: 1, timestamp: start + 20 })
  expect(await findLargestTimestamp(one.log, 10)).toMatchObject({ offset: 1, timestamp: start + 20 })
  const again = await reopen(one)
  expect(await findLargestTimestamp(again.log, 10)).toMatchObject({ offset: 1, timestamp: start + 20 })
})

test('records in memory are cleaned as well as those in files', async () => {
  const one = await openTyped({}, { cacheBytes: 1 << 20 })
  expect(one.log.tailFrom(0)?.[0]?.baseOffset).toBe(0)
  await cleanerOf(one).run()
  expect(linesOf(await readAll(one.log, 0))).toEqual(CLEANED)
})

test('the segment of the last append is not cleaned, because the checkpoint points into it', async () => {
  const one = await openOneLog(COMPACTED)
  await append(one, [{ key: 'a', value: '1' }])
  one.log.roll()
  expect(await cleanerOf(one).run()).toBe(false)
  await append(one, [{ key: 'b', value: '2' }])
  expect(await cleanerOf(one).run()).toBe(true)
})

test('a reader waits while a segment is replaced, and then reads the new one', async () => {
  const one = await openTyped()
  const [first] = one.log.segments
  const next = new LogSegment(one.directory.environment, FOLDER, 0)
  next.sizeBytes = first!.sizeBytes
  next.endOffset = first!.endOffset
  const swapped = Promise.withResolvers<void>()
  const replacing = one.log.replaceSegments([first!], [next], () => swapped.promise)
  const reading = Promise.resolve(one.log.read(0, 1, one.log.endOffset, true))
  await one.clock.settle()
  swapped.resolve()
  await replacing
  expect((await reading).nextOffset).toBe(3)
})

test('a read in progress returns the old records or the new ones', async () => {
  const one = await openTyped()
  const cleaner = cleanerOf(one)
  let isRunning = true
  const reader = async (from: number) => {
    const seen: string[] = []
    while (isRunning) {
      seen.push(linesOf(await readAll(one.log, from)).join())
      if (seen.length % 5 === 0) await one.clock.settle()
    }
    return seen
  }
  const readers = [0, 1, 2, 3, 5].map(reader)
  await one.clock.settle()
  await cleaner.run()
  isRunning = false
  const before = ['0 a=1', '1 b=2', '2 c=3', '3 a=4', '4 d=5', '5 b=null', '6 e=6']
  for (const [i, seen] of (await Promise.all(readers)).entries()) {
    const from = [0, 1, 2, 3, 5][i]!
    for (const lines of seen) {
      const allowed = [before, CLEANED].map(all => all.filter(line => Number(line.split(' ')[0]) >= from))
      for (const line of lines.split(',')) expect(allowed.flat()).toContain(line)
      for (const line of allowed[1]!) expect(lines.split(',')).toContain(line)
    }
  }
})

test('idempotent producers keep their sequences when a cleaned log is read from its first byte', async () => {
  const one = await openOneLog(COMPACTED)
  for (let sequence = 0; sequence < 3; sequence++) {
    await append(one, [{ key: 'a', value: `${sequence}` }], {
      producerId: 9,
      producerEpoch: 0,
      baseSequence: sequence,
    })
    one.log.roll()
  }
  await append(one, [{ key: 'a', value: 'last' }])
  await cleanerOf(one).run()
  const batches = await readBatches(one.log, 0)
  expect(batches.map(batch => lastOffsetOf(batch, 0))).toEqual([2, 3])
})

test('the rounds pass over a damaged segment, keep later tombstones, and return after its repair', async () => {
  const one = await openTyped({ deleteRetentionMs: 0 })
  await one.directory.checkpoint()
  const damaged = one.log.segments[1]!
  one.disk.flip(damaged.path, 70)
  const cleaner = cleanerOf(one)
  for (const key of ['d', 'e', 'e', 'e', 'e']) {
    await rollWith(one, { key, value: key === 'd' ? null : 'x' })
    while (await cleaner.run());
  }
  expect(cleaner.counters.uncleanable).toBe(0)
  expect(linesOf(await readAll(one.log, 5))).toEqual(['5 b=null', '7 d=null', '10 e=x', '11 e=x'])

  one.disk.flip(damaged.path, 70)
  one.log.damagedSegments.delete(damaged)
  await rollWith(one, { key: 'f', value: 'x' })
  await cleaner.run()
  expect(linesOf(await readAll(one.log))).toEqual(['2 c=3', '3 a=4', '11 e=x', '12 f=x'])
})

test('a segment that has lost its end is not compacted, because it would then look whole', async () => {
  const whole = await openTyped()
  await whole.directory.close()
  await (await whole.disk.open(`${FOLDER}/${segmentName(3, '.log')}`, { mode: 'write' })).truncate(0)
  const one = await openOneLog(COMPACTED, { disk: whole.disk })
  await cleanerOf(one).run()
  expect(one.log.cleanedTo).toBe(0)
  expect([...one.log.damagedSegments].map(({ baseOffset }) => baseOffset)).toEqual([3])
})

test('a log with transactions is not cleaned', async () => {
  const one = await openOneLog(COMPACTED)
  await append(one, [{ key: 'a', value: '1' }], {
    producerId: 9,
    producerEpoch: 0,
    baseSequence: 0,
    isTransactional: true,
  })
  await rollWith(one)
  one.log.producers.load([], one.log.endOffset)
  await cleanerOf(one).run()
  expect(linesOf(await readAll(one.log))[0]).toBe('0 a=1')
})

test('a full disk stops a round, leaves the log as it was, and the next round succeeds', async () => {
  const one = await openTyped()
  await one.directory.checkpoint()
  one.disk.fail({ on: 'write', path: '.log.cleaned', code: 'ENOSPC' })
  const cleaner = cleanerOf(one)
  expect(await cleaner.run()).toBe(false)
  expect((await segmentFiles(one.disk)).filter(name => /cleaned|swap/.test(name))).toEqual([])
  expect(one.failures).toEqual([])
  expect(await cleaner.run()).toBe(true)
  expect(linesOf(await readAll(one.log))).toEqual(CLEANED)
})

test('the deletion of a topic ends the round at once', async () => {
  const one = await openTyped()
  const cleaning = cleanerOf(one).run()
  await one.directory.removeLog(one.log.identity)
  await cleaning
  expect(await one.disk.exists(FOLDER)).toBe(false)
  expect(one.failures).toEqual([])
})

test('appends continue while a log is cleaned', async () => {
  const one = await openTyped()
  const cleaning = cleanerOf(one).run()
  for (let i = 0; i < 20; i++) await append(one, [{ key: `n${i}`, value: '' }])
  await cleaning
  expect((await readAll(one.log)).length).toBe(CLEANED.length + 20)
})

test('the cleaner starts its own rounds, and rests between them', async () => {
  const one = await openTyped()
  const cleaner = cleanerOf(one)
  cleaner.start(strictTasks(one.clock))
  await one.clock.advance(14_999)
  expect(one.log.cleanedTo).toBe(0)
  await one.clock.advance(1)
  await cleaner.run()
  expect(one.log.cleanedTo).toBe(6)
  await cleaner.close()
})

test('reading continues after a part without remaining records, even if the next ones are only in memory', async () => {
  const one = await openOneLog(COMPACTED, { cacheBytes: 1 << 20 })
  await append(one, [{ key: 'a', value: '1' }])
  await rollWith(one, { key: 'a', value: '2' })
  await rollWith(one, { key: 'b', value: '3' })
  // With this limit, compaction cannot merge the segments.
  one.log.configure({ ...one.log.settings, segmentBytes: one.log.segments[0]!.sizeBytes })
  let seen: string[] = []
  const open = one.disk.open.bind(one.disk)
  one.disk.open = async (path, options) => {
    if (path.endsWith(`${segmentName(1, '.log')}.cleaned`)) seen = linesOf(await readAll(one.log))
    return open(path, options)
  }
  await cleanerOf(one).run()
  expect(seen).toEqual(['1 a=2', '2 b=3'])
})

describe('a segment that is missing after a compacted one', () => {
  /** Returns a log whose first segment is compacted up to offset 6, and whose second one begins at 7. */
  async function openWithGap(): Promise<OneLog> {
    const one = await openTyped()
    await writeIdentity(one.disk)
    await cleanerOf(one).run()
    for (const key of ['f', 'g']) await rollWith(one, { key, value: '7' })
    await one.close()
    expect(await Array.fromAsync(checkDirectory(one.disk, ROOT))).toEqual([])
    for (const suffix of ['.log', '.index', '.timeindex'] as const)
      await one.disk.remove(`${FOLDER}/${segmentName(6, suffix)}`)
    await one.disk.syncDirectory(FOLDER)
    return reopen(one)
  }

  test.each([0, 5, 6])('stops a reader that begins at %i', async offset => {
    await expect(readAll((await openWithGap()).log, offset)).rejects.toThrow('offset 6 is missing')
  })

  test('is found by the scrubber', async () => {
    const { log, directory } = await openWithGap()
    const damage = await verifySegment(log, directory.environment, log.segments[0]!, () => undefined)
    expect(damage).toMatchObject({ offset: 6, reason: 'the file ends early' })
  })

  test('is not hidden by the next compaction', async () => {
    const one = await openWithGap()
    await cleanerOf(one).run()
    await expect(readAll(one.log)).rejects.toThrow('offset 6 is missing')
  })

  test('is reported by check, and repair cuts only before it', async () => {
    const { disk, clock, close } = await openWithGap()
    await close()
    const findings = await Array.fromAsync(checkDirectory(disk, ROOT))
    expect(findings).toMatchObject([{ reason: 'the segment should start at offset 6' }])
    const cut = (position: number) =>
      repairPartition({
        disk,
        clock,
        root: ROOT,
        folder: 'events-0',
        cutAt: { segment: undefined, position },
      })
    await expect(cut(1_000)).rejects.toThrow(
      'it should start at offset 6; use --cut-at 00000000000000000007.log:0',
    )
    expect(await cut(0)).toMatchObject({ endOffset: 6 })
    expect(await Array.fromAsync(checkDirectory(disk, ROOT))).toEqual([])
    expect(
      parseGuardIfIntact(await readWhole(disk, `${FOLDER}/${segmentName(0, '.guard')}`))?.endOffset,
    ).toBe(6)
  })

  test('is accepted by the repair of a copy, whose guard would show the next loss', async () => {
    const { disk, clock, close } = await openWithGap()
    await close()
    await repairCopy({ disk, clock, root: ROOT, isSurelyCopy: true })
    expect(
      parseGuardIfIntact(await readWhole(disk, `${FOLDER}/${segmentName(0, '.guard')}`))?.endOffset,
    ).toBe(7)
  })
})

test('a cleaner that rests closes without waiting for its timer', async () => {
  const one = await openTyped()
  const resting = Promise.withResolvers<void>()
  let now = 0
  const clock = Object.assign(new ManualClock(), {
    mono: () => (now += 100),
    after() {
      resting.resolve()
      return { cancel() {} }
    },
  })
  const cleaner = cleanerOf(one, { clock })
  const running = cleaner.run()
  await resting.promise
  await cleaner.close()
  await running
  expect(one.log.cleanedTo).toBe(0)
})

test('a truncation does not wait for the rest of a round, nor for a rest as long as a pause of the process', async () => {
  const one = await openTyped()
  const restsMs: number[] = []
  let truncation: Promise<void> | undefined
  let now = 0
  const clock = Object.assign(new ManualClock(), {
    mono: () => (now += 60_000),
    after(ms: number, run: () => void) {
      // The first rest is between the plan and the round.
      if (restsMs.push(ms) === 2) truncation = one.log.truncateTo(one.log.endOffset)
      queueMicrotask(run)
      return { cancel() {} }
    },
  })
  const cleaner = cleanerOf(one, { clock })
  await cleaner.run()
  await truncation
  expect([one.log.cleanedTo, restsMs]).toEqual([0, [200, 200]])
  await cleaner.run()
  expect(one.log.cleanedTo).toBe(6)
})

test('a log is still compacted after retention has removed a segment during the planning', async () => {
  const settings = { isCompacted: true, minCompactionLagMs: 1 }
  const whole = await openOneLog(settings)
  await append(whole, [{ key: 'k', value: 'v' }])
  for (let i = 0; i < 3; i++) await rollWith(whole)
  await whole.close()
  const one = await openOneLog(settings, { disk: whole.disk, clock: whole.clock })
  const cleaner = cleanerOf(one)
  await one.log.segments[0]!.retire()
  await cleaner.run()
  expect(cleaner.counters.uncleanable).toBe(0)
})

test('a compaction on request waits until the log has been copied, and lets other rounds go on', async () => {
  const one = await openOneLog({ isCompacted: true, isDeleted: false })
  for (const value of ['1', '2']) await append(one, [{ key: 'a', value }])
  await one.log.rollEarly()
  const cleaner = cleanerOf(one)
  one.log.pin()
  const cleaning = cleaner.cleanNow(one.log, { endOffset: 2, floor: 2 })
  expect(await cleaner.run()).toBe(false)
  one.log.unpin()
  await cleaning
  expect(linesOf(await readAll(one.log))).toEqual(['1 a=2'])
})
