/**
 * @module-tag system
 */

import { afterEach, expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { storeOf } from '../../../test/support/fakes/memory-region.ts'
import { MemoryRegionLog } from '../../../test/support/fakes/memory-region-log.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { strictTasks } from '../../../test/support/fakes/strict-tasks.ts'
import { silentLogger } from '../../base/logger.ts'
import { openMemoryEngine } from '../../storage/engine/memory-engine.ts'
import { AutoCompaction, type HistoryRetention, parseRetentionMs } from './auto-compaction.ts'
import { HistoryHolds } from './history-holds.ts'
import { RegionReplica } from './region-replica.ts'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
const open: { close(): unknown }[] = []

afterEach(async () => {
  for (const one of open.splice(0)) await one.close()
})

/** Starts a store that gets one revision a minute, the first one after 30 seconds. */
async function start(retention: HistoryRetention) {
  const clock = new ManualClock()
  const region = await RegionReplica.open({
    log: new MemoryRegionLog(),
    engine: openMemoryEngine(),
    clock,
    random: new SeededRandom(1),
    logger: silentLogger,
    timeoutMs: 1_000,
    logBytesMin: 1 << 30,
  })
  const store = storeOf(region, clock)
  const holds = new HistoryHolds(clock, () => HOUR_MS)
  open.push(
    new AutoCompaction({ store, clock, tasks: strictTasks(clock), retention: () => retention, holds }),
    region,
  )
  await clock.advance(MINUTE_MS / 2)
  /** Returns the compacted revision after a number of minutes. */
  const after = async (minutes: number) => {
    for (let i = 0; i < minutes; i++) {
      void region.propose({ txn: { success: [{ put: { key: Buffer.from('a') } }] } })
      await clock.advance(MINUTE_MS)
    }
    return region.machine.compactedRevision
  }
  return { after, region, holds }
}

test('keeps the revisions of the last minutes, and forgets older ones after each such time', async () => {
  const { after } = await start({ ms: 30 * MINUTE_MS })
  expect(await after(29)).toBe(0)
  expect(await after(1)).toBe(1) // the revision at the start
  expect(await after(29)).toBe(1)
  expect(await after(1)).toBe(31)
})

test('forgets the revisions that are older than some hours once an hour', async () => {
  const { after } = await start({ ms: 3 * HOUR_MS })
  expect(await after(179)).toBe(0)
  expect(await after(1)).toBe(1)
  expect(await after(59)).toBe(1)
  expect(await after(1)).toBe(61)
})

test('keeps a number of revisions, and looks every five minutes', async () => {
  const { after, region } = await start({ revisions: 7 })
  expect(await after(4)).toBe(0)
  expect(await after(16)).toBe(region.machine.revision - 7)
  expect(await after(4)).toBe(14)
})

test('keeps the revisions that a reader holds, until its hold expires', async () => {
  const { after, region, holds } = await start({ revisions: 7 })
  holds.hold('mirror', 5, 32 * MINUTE_MS)
  expect(await after(30)).toBe(5)
  expect(await after(5)).toBe(region.machine.revision - 7)
})

test('a reader that is stuck delays each compaction only for a limited time', async () => {
  const { after, region, holds } = await start({ revisions: 7 })
  holds.hold('mirror', 5, 10 * HOUR_MS)
  expect(await after(70)).toBe(5)
  expect(await after(30)).toBe(region.machine.revision - 7 - 60)
})

test.each([
  ['2', 2 * HOUR_MS],
  ['30m', 30 * MINUTE_MS],
  ['1h30m', 90 * MINUTE_MS],
  ['1.5s', 1_500],
  ['0', 0],
])('reads %s as etcd does', (text, ms) => {
  expect(parseRetentionMs(text)).toBe(ms)
})
