/** Counts the bytes that the check of a time index reads, in a segment of two sizes. */
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { damageFile } from '../../../test/support/fixtures/file-damages.ts'
import { append, type OneLog, openOneLog, rollWith } from '../../../test/support/fixtures/one-log.ts'
import { buildBatch } from '../../protocol/record.ts'
import { FileHandles } from '../file-handles.ts'

const VALUE = 'v'.repeat(8 << 10)
const BATCH_COUNTS = [64, 256]
/** Enough for the batches around the last entries of both indexes, and far less than the smaller segment. */
const FEW_BYTES = 96 << 10
/** Each read lets the event loop run, so this limits the work of one turn. */
const READ_BYTES_MAX = 256 << 10

/** Returns the timestamp of a batch. */
type Timestamps = (index: number) => number
const ascending: Timestamps = index => 1_000 + index
const equal: Timestamps = () => 1_000

/** Prepares a log, and returns the work to measure. `next` is the timestamp of one more batch. */
type Scenario = (one: OneLog, next: number) => Promise<() => Promise<unknown>>

const reopen = ({ disk, clock }: OneLog) => openOneLog({}, { disk, clock })

async function appendUncommitted({ log }: OneLog, timestamp: number): Promise<void> {
  log.onLanded = () => {}
  await log.append(buildBatch([{ value: 'v', timestamp }]), log.term).flight.landed
}

const start: Scenario = async (one, next) => {
  await appendUncommitted(one, next)
  await one.close()
  return () => reopen(one)
}

const startAfterRoll: Scenario = async (one, next) => {
  await appendUncommitted(one, next)
  one.log.roll()
  return start(one, next)
}

const truncation: Scenario = async (one, next) => {
  await appendUncommitted(one, next)
  return () => one.log.truncateTo(one.log.committedEnd)
}

const firstLookAtSealed: Scenario = async one => {
  await rollWith(one)
  await one.close()
  const { log } = await reopen(one)
  return () => log.segments[0]!.largestTimestamp()
}

async function measure(scenario: Scenario, count: number, timestamps: Timestamps, next = timestamps(count)) {
  const one = await openOneLog()
  for (let i = 0; i < count; i++) await append(one, [{ key: 'k', value: VALUE, timestamp: timestamps(i) }])
  const { path, sizeBytes } = one.log.active!
  const work = await scenario(one, next)
  const read = vi.spyOn(FileHandles.prototype, 'read')
  onTestFinished(() => read.mockRestore())
  await work()
  const reads = read.mock.calls.filter(([file]) => file === path).map(([, , into]) => into.length)
  read.mockRestore()
  return { sizeBytes, readBytes: reads.reduce((sum, bytes) => sum + bytes, 0), largest: Math.max(...reads) }
}

describe.each(BATCH_COUNTS)('in a segment of %i batches,', count => {
  test.each([
    ['a start with ascending timestamps', start, ascending],
    ['a start with equal timestamps', start, equal],
    ['a start after uncommitted records have closed it', startAfterRoll, ascending],
    ['a truncation with ascending timestamps', truncation, ascending],
    ['a truncation with equal timestamps', truncation, equal],
    ['retention with ascending timestamps', firstLookAtSealed, ascending],
  ])('%s reads only a few of them', async (_name, scenario, timestamps) => {
    const { readBytes } = await measure(scenario, count, timestamps)
    expect(readBytes).toBeGreaterThan(0)
    expect(readBytes).toBeLessThan(FEW_BYTES)
  })

  // Nothing but the batches can show here that the time index has not lost its end.
  test.each([
    ['a start with a newer uncommitted record', start],
    ['a truncation that removes a newer record', truncation],
    ['retention', firstLookAtSealed],
  ])('%s reads a run of equal timestamps once, in small pieces', async (_name, scenario) => {
    const { readBytes, sizeBytes, largest } = await measure(scenario, count, equal, 2_000)
    // The batch at the end of a piece is read again with the next one.
    expect(readBytes).toBeLessThan(1.05 * sizeBytes + FEW_BYTES)
    expect(largest).toBeLessThanOrEqual(READ_BYTES_MAX)
  })
})

test.each([
  ['keeps', 1_000],
  ['removes', 9_000],
])('a truncation that %s the newest record detects an emptied time index', async (_name, removed) => {
  const one = await openOneLog({ indexIntervalBytes: 1 })
  for (const timestamp of [2_000, 5_000, 1_000, 1_000, 1_000])
    await append(one, [{ key: 'k', value: 'v', timestamp }])
  await appendUncommitted(one, removed)
  const old = one.log.active!
  // The truncation writes the index before it retires the segment, so earlier damage would be overwritten.
  const retire = old.retire.bind(old)
  old.retire = () => damageFile(one.disk, old.file('.timeindex'), 'emptied').then(retire)
  await one.log.truncateTo(5)
  expect(await one.log.active!.largestTimestamp()).toEqual({ timestamp: 5_000, offset: 1 })
})
