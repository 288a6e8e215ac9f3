import { expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import {
  CompactedArchive,
  type Entry,
  RETENTION_MS,
} from '../../../test/support/fixtures/compacted-archive.ts'
import { byEffort } from '../../../test/support/harness/effort.ts'
import { forEachSeed } from '../../../test/support/harness/seeds.ts'
import { ObjectStoreError } from '../../base/objects/object-store.ts'
import { buildBatch } from '../../protocol/record.ts'
import { baseOffsetOf, batchPositions } from '../../protocol/record-batch.ts'
import type { LogSettings } from '../../storage/log/log-settings.ts'
import { mergePieces } from './merge.ts'
import { pageName } from './names.ts'

function tableOf(entries: readonly Entry[]): Record<string, string> {
  const last = new Map(entries.map(({ text }) => text.split('=') as [string, string]))
  return Object.fromEntries([...last].filter(([, value]) => value !== ''))
}

test('a cleaning keeps the last value of each key, and rewrites only the pieces that change', async () => {
  const log = new CompactedArchive()
  await log.add('a=1 b=1', 'c=1', 'a=2', 'a=3')
  const before = await log.pieces()
  await log.clean()
  expect(await log.texts()).toBe('b=1 c=1 a=3')
  expect((await log.pieces()).map(({ id }, i) => id === before[i]!.id)).toEqual([false, true, false, true])
  expect(await log.plan()).toEqual({ due: undefined, reviewAtMs: Infinity })
})

test.each([0, RETENTION_MS])('a tombstone goes %i ms after its value, without traffic', async ms => {
  const log = new CompactedArchive()
  log.settings.deleteRetentionMs = ms
  await log.add('a=1 b=1', 'a=')
  await log.clock.advance(1_000)
  await log.clean()
  expect(await log.texts()).toBe('b=1 a=')
  expect((await log.plan()).reviewAtMs).toBe(log.clock.wall() + ms)
  await log.clock.advance(ms)
  await log.clean()
  expect(await log.texts()).toBe('b=1')
  expect(await log.plan()).toEqual({ due: undefined, reviewAtMs: Infinity })
})

test('a tombstone stays while a disk has an older value of its key', async () => {
  const log = new CompactedArchive()
  await log.add('b=1 b=2', 'a=1', 'a=')
  const cleanTwice = async (localStart: number) => {
    log.localStart = localStart
    await log.clean()
    await log.clock.advance(RETENTION_MS)
    await log.clean()
    return log.texts()
  }
  expect(await cleanTwice(2)).toBe('b=2 a=1 a=')
  log.localStart = 4
  await log.clean()
  expect(await cleanTwice(2)).toBe('b=2 a=') // a new leader, whose disk begins earlier
  expect(await cleanTwice(4)).toBe('b=2')
})

test('a full table of keys ends a cleaning, and the next ones go on there', async () => {
  const log = new CompactedArchive()
  log.settings.minCleanableDirtyRatio = 0
  const fillers = Array.from({ length: 800 }, (_, i) => `k${i}=1`)
  await log.add('a=1', `${fillers.join(' ')} a=`)
  await log.clean()
  expect(log.manifest).toMatchObject({ cleanedTo: 768, lastHorizonMs: -1 })
  await log.clean()
  expect(await log.texts()).toBe(`${fillers.join(' ')} a=`)
})

test('a cleaning is due by the dirty ratio and both lags', async () => {
  const log = new CompactedArchive()
  await log.add('a=1', 'b=1')
  await log.clean()
  await log.add('a=2')
  const writtenMs = log.clock.wall()
  const planWith = (settings: Partial<LogSettings>) => {
    Object.assign(log.settings, settings)
    return log.plan()
  }
  expect(await planWith({ maxCompactionLagMs: 50 })).toEqual({ due: undefined, reviewAtMs: writtenMs + 50 })
  expect((await planWith({ minCleanableDirtyRatio: 0.3 })).due).toMatchObject({ dirtyFrom: 2, dirtyTo: 3 })
  expect(await planWith({ minCompactionLagMs: 20 })).toEqual({ due: undefined, reviewAtMs: writtenMs + 20 })
  await log.clock.advance(51)
  expect((await planWith({ minCleanableDirtyRatio: 1 })).due).toBeDefined()
})

test('a marker goes only after the batches of its transaction, in whatever piece they are', async () => {
  const log = new CompactedArchive()
  log.settings.minCleanableDirtyRatio = 0
  log.write(['a=1'], 1)
  log.write(['b=1'], 2)
  log.write(['c=1'])
  log.end(1, false)
  log.end(2, true)
  log.write(['b=2'], 2)
  log.end(2, false)
  await log.flush(3)
  await log.flush()
  const offsets = []
  for (let i = 0; i < 4; i++) {
    await log.add(`k${i}=1`)
    for (const step = await log.begin(1); await step!(););
    await log.clock.advance(RETENTION_MS)
    const { bytes } = await log.read((await log.pieces())[1]!)
    offsets.push(Array.from(batchPositions(bytes), at => baseOffsetOf(bytes, at)).join(' '))
  }
  expect(offsets).toEqual(['3 4 5 6', '3 4 5 6', '3 5 6', '3 5 6'])
  expect(tableOf(await log.consume({ atOnce: 9 }))).toMatchObject({ a: '1', b: '2' })
})

test('a piece forgets an aborted transaction, even if it has none of its batches', async () => {
  const log = new CompactedArchive()
  log.write(['a=1'], 1)
  log.write(['b=1'])
  log.end(1, true)
  for (let i = 0; i < 3; i++) await log.flush(1)
  await log.clean()
  for (const piece of await log.pieces()) expect((await log.read(piece)).aborted).toEqual([])
})

test.each([1_200, 4_200])('a plan for %i pieces reads one page', { tags: 'system' }, async count => {
  const log = new CompactedArchive()
  const batchAt = (offset: number) => buildBatch([{ offset, key: Buffer.from('a'), value: Buffer.from('1') }])
  await log.upload(...Array.from({ length: count }, (_, offset) => ({ batches: [batchAt(offset)] })))
  log.localStart = 70
  await log.clean()
  expect((await log.pieces()).length).toBe(count)
  for (const page of log.manifest!.pages) log.archive.cache.delete(log.archive.urlOf(pageName(page)))
  const { get } = log.store.requests
  log.localStart = 900
  expect((await log.plan()).due).toMatchObject({ dirtyFrom: 70, dirtyTo: 900 })
  expect(log.store.requests.get - get).toBe(1)
})

/** Writes, uploads, merges and cleans at random, with a store that fails and cleanings that are abandoned. */
async function walk(seed: number): Promise<void> {
  const [log, random] = [new CompactedArchive(), new SeededRandom(seed)]
  log.settings.minCleanableDirtyRatio = 0.1
  log.localStart = 0
  await log.add('a=0')
  let step: (() => Promise<boolean>) | undefined
  const checker = new Checker(log)
  for (let turn = 1; turn <= 150; turn++) {
    const text = () => `${'abcdef'[random.below(6)]}=${random.below(3) > 0 ? turn : ''}`
    const compression = random.below(8) > 0 ? 'none' : 'gzip'
    log.write(Array.from({ length: 1 + random.below(3) }, text), random.below(3), { compression })
    if (random.below(2) === 0) log.end(1 + random.below(2), random.below(2) === 0)
    if (random.below(2) === 0) await log.flush(1 + random.below(8))
    log.localStart = Math.max(log.localStart, log.manifest!.endOffset - random.below(30))
    await log.clock.advance(random.below(20))
    if (random.below(20) === 0) step = undefined
    if (!step && random.below(3) === 0) {
      const pieces = await log.pieces()
      const run = pieces.splice(random.below(pieces.length), 4)
      await log.edit(draft => mergePieces(draft, run, log.turns))
    }
    step ??= await log.begin(random.below(3_000) + 1)
    log.store.fault = () => (random.below(40) === 0 ? 'down' : undefined)
    try {
      if (!(await step?.())) step = undefined
    } catch (error) {
      if (!(error instanceof ObjectStoreError)) throw error
    }
    log.store.fault = undefined
    if (turn % 5 === 0) await checker.check(1 + random.below(4))
  }
  expect(log.store.overwritten).toEqual([])
  expect((await log.consume()).length).toBeLessThan(log.written.length / 2)
}

class Checker {
  readonly #log: CompactedArchive
  /** The records that consumers have read at earlier times. */
  readonly #earlier: { atMs: number; entries: Entry[] }[] = []

  constructor(log: CompactedArchive) {
    this.#log = log
  }

  async check(atOnce: number): Promise<void> {
    const log = this.#log
    const isCommitted = ({ offset }: Entry) => !log.abortedOffsets.has(offset)
    const history = log.written.filter(one => isCommitted(one) && one.offset < log.manifest!.endOffset)
    const table = tableOf(history)
    const entries = await log.consume({ atOnce })
    expect(tableOf(entries)).toEqual(table)
    expect((await log.consume({ isCommitted: false, atOnce })).filter(isCommitted)).toEqual(entries)
    const isLocal = ({ offset }: Entry) => offset >= log.localStart
    expect(entries.filter(isLocal)).toEqual(history.filter(isLocal))
    // A consumer that has stopped anywhere, less than `delete.retention.ms` ago, misses no tombstone.
    for (const { atMs, entries: seen } of this.#earlier) {
      if (log.clock.wall() - atMs >= RETENTION_MS) continue
      for (const [i, { offset }] of seen.slice(0, 20).entries()) {
        const resumed = [...seen.slice(0, i + 1), ...entries.filter(one => one.offset > offset)]
        expect(tableOf(resumed)).toEqual(table)
      }
    }
    this.#earlier.push({ atMs: log.clock.wall(), entries })
  }
}

test('consumers get the same table as without compaction, at both isolation levels', { tags: 'system' }, () =>
  forEachSeed(byEffort({ quick: 2, ci: 10, long: 1_000 }), walk),
)
