import { expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import {
  append,
  linesOf,
  type OneLog,
  openOneLog,
  readAll,
  rollWith,
  segmentFiles,
} from '../../../test/support/fixtures/one-log.ts'
import { CASE_STEP } from '../../../test/support/harness/effort.ts'
import { silentLogger } from '../../base/logger.ts'
import type { PowerCut } from '../../base/memory/memory-disk.ts'
import { RetentionClock } from '../../base/retention-clock.ts'
import { LogCleaner } from './log-cleaner.ts'

const COMPACTED = { isCompacted: true, isDeleted: false, minCleanableDirtyRatio: 0 }

function cleanerOf({ directory, clock }: OneLog): LogCleaner {
  const time = new RetentionClock(clock)
  const logs = { directories: [directory], logger: silentLogger }
  return new LogCleaner({ ...logs, clock, time, backoffMs: 15_000, keyBytesMax: 1 << 20 })
}

/**
 * Opens a log with four finished segments, which compaction merges into two. Each record of the second
 * segment has the same key as a later record, so compaction removes it. The first segment was compacted
 * before, so it already has a guard (a file with checksums). This old guard will not match the segment's new
 * content.
 */
async function openDirty(): Promise<OneLog> {
  const one = await openOneLog(COMPACTED)
  await append(one, [
    { key: 'a', value: '1' },
    { key: 'b', value: '2' },
    { key: 'c', value: '3' },
  ])
  await rollWith(one, { key: 'a', value: '4' })
  await cleanerOf(one).run()
  await rollWith(one, { key: 'b', value: null }, { key: 'd', value: '5' }, { key: 'e', value: '6' })
  await rollWith(one, { key: 'a', value: '7' })
  await rollWith(one, { key: 'f', value: '8' })
  const [first, second] = one.log.segments
  one.log.configure({ ...one.log.settings, segmentBytes: first!.sizeBytes + second!.sizeBytes })
  return one
}

const BEFORE = ['0 a=1', '1 b=2', '2 c=3', '3 a=4', '4 b=null', '5 d=5', '6 e=6', '7 a=7', '8 f=8']
const HALF = ['2 c=3', '4 b=null', '5 d=5', '6 e=6', '7 a=7', '8 f=8']

/** Simulated power cuts. They differ in which unsynced changes survive. */
const CUTS: PowerCut[] = [
  { keep: 'none' },
  { keep: 'all' },
  ...[1, 2, 3, 4].map(seed => ({ random: new SeededRandom(seed) })),
]

test('a round leaves the last record of each key', async () => {
  const one = await openDirty()
  await cleanerOf(one).run()
  expect(linesOf(await readAll(one.log))).toEqual(HALF)
  expect(one.log.segments.map(({ baseOffset }) => baseOffset)).toEqual([0, 4, 8])
})

test('a power cut before any change leaves the old or the new content', { tags: 'system' }, async () => {
  const whole = await openDirty()
  const before = whole.disk.changes
  await cleanerOf(whole).run()
  const changes = whole.disk.changes - before
  expect(changes).toBeGreaterThan(50)
  for (let number = 1; number <= changes; number += CASE_STEP) {
    const one = await openDirty()
    const last = one.disk.changes + number
    one.disk.beforeChange = change => {
      if (change.number >= last) one.disk.powerOff()
    }
    await cleanerOf(one).run()
    for (const [i, cut] of CUTS.entries()) await checkAfter(one, cut, `change ${number}, cut ${i}`)
  }
})

async function checkAfter({ disk, clock, log }: OneLog, cut: PowerCut, name: string): Promise<void> {
  const again = await openOneLog(COMPACTED, { disk: disk.crash(cut), clock })
  expect(again.log.damage, name).toBeUndefined()
  const lines = linesOf(await readAll(again.log))
  for (const line of lines) expect(BEFORE, name).toContain(line)
  for (const line of HALF) expect(lines, name).toContain(line)
  expect((await segmentFiles(again.disk)).filter(file => /cleaned|swap/.test(file))).toEqual([])
  again.log.configure(log.settings)
  while (await cleanerOf(again).run());
  expect(linesOf(await readAll(again.log)), name).toEqual(HALF)
}
