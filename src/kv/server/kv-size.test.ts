import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { MemoryRegionLog } from '../../../test/support/fakes/memory-region-log.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { silentLogger } from '../../base/logger.ts'
import { openMemoryEngine } from '../../storage/engine/memory-engine.ts'
import { RegionReplica } from '../replica/region-replica.ts'
import { KvSize } from './kv-size.ts'

const QUOTA = 100_000

/** Opens a store whose engine has files that never get smaller. */
async function openStore() {
  const clock = new ManualClock()
  const engine = openMemoryEngine()
  const stats = engine.stats.bind(engine)
  engine.stats = () => ({ ...stats(), diskBytes: stats().writtenBytes })
  const options = { log: new MemoryRegionLog(), engine, clock, random: new SeededRandom(1) }
  const region = await RegionReplica.open({
    ...options,
    logger: silentLogger,
    timeoutMs: 1_000,
    logBytesMin: 1 << 30,
  })
  const size = new KvSize(region, clock, QUOTA)
  /** Puts a key if the quota allows it. */
  const put = async (bytes: number, key: string) => {
    const isAllowed = size.add(bytes)
    const value = Buffer.alloc(bytes)
    if (isAllowed) void region.propose({ txn: { success: [{ put: { key: Buffer.from(key), value } }] } })
    await clock.settle()
    return isAllowed
  }
  /** Puts values until the quota does not allow it. Returns their size. */
  const fill = async (nextKey: (puts: number) => string, bytes = 1_000) => {
    let puts = 0
    while (puts < 1_000 && (await put(bytes, nextKey(puts)))) puts++
    return puts * bytes
  }
  const compact = async () => {
    void region.propose({ compact: { revision: region.machine.revision } })
    await clock.settle()
  }
  return { size, clock, put, fill, compact }
}

test('the quota limits the size of all revisions, not that of the files', async () => {
  const { fill, compact } = await openStore()
  for (let round = 0; round < 3; round++) {
    const bytes = await fill(() => 'a')
    expect(bytes).toBeGreaterThan(QUOTA * 0.9)
    expect(bytes).toBeLessThan(QUOTA * 1.2)
    await compact()
  }
})

test('a compaction that forgets nothing makes no room', async () => {
  const { fill, compact } = await openStore()
  expect(await fill(puts => `first ${puts}`)).toBeGreaterThan(QUOTA * 0.9)
  await compact()
  expect(await fill(puts => `second ${puts}`)).toBeLessThan(QUOTA * 0.1)
})

test('the quota also limits writes that are large beside it', async () => {
  const { fill } = await openStore()
  expect(await fill(() => 'a', 30_000)).toBeLessThan(QUOTA * 2)
})

test('where users have shares, writes that store nothing do not fill a store that is nearly full', async () => {
  const { size, clock, put, fill, compact } = await openStore()
  await fill(() => 'a')
  await compact()
  await put(95_000, 'b')
  size.add(QUOTA) // starts a count
  await clock.settle()
  await size.shares.reserve('ann', 1, 0)
  for (let count = 0; count < 30; count++) {
    await clock.settle()
    expect(size.add(1_000)).toBe(true)
  }
})
