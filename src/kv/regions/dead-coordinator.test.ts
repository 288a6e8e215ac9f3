/**
 * Ends a coordinator before and after each of its requests. The regions must finish its work.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { MemoryRegions } from '../../../test/support/fakes/memory-regions.ts'
import { encodeCommand } from '../machine/command.ts'
import type { RegionNetwork } from './messages.ts'
import { migrateRange } from './range-migration.ts'
import { RegionRouter } from './region-router.ts'
import { RegionTransactions } from './region-transactions.ts'
import { TwoPhaseCommitter } from './two-phase-committer.ts'

const b = (text: string) => Buffer.from(text)
const NEVER = new Promise<never>(() => {})

type Work = (commits: TwoPhaseCommitter, world: MemoryRegions) => Promise<unknown>

/** Yields a store in which some work has ended at its first step, at its second, and so on to its last. */
async function* endEachStep(work: Work): AsyncIterable<MemoryRegions> {
  for (let last = 0, hasDied = true; hasDied; last++) {
    const world = await MemoryRegions.open()
    for (const key of 'hq') await world.finish(world.store.put({ key: b(key) }))
    let step = 0
    const call: RegionNetwork['call'] = async (region, request) => {
      if (step++ >= last) return NEVER
      const response = await world.store.routing.serverOf(region)!.serve(request)
      return step++ >= last ? NEVER : response
    }
    const router = new RegionRouter({ root: world.regionOf(0), network: { call }, clock: world.clock })
    await world.waits(
      work(new TwoPhaseCommitter(router, world.clock, 2), world).then(() => NEVER),
      100,
    )
    hasDied = step > last
    for (let seconds = 0; seconds < 5; seconds++) await world.clock.advance(1_000)
    expect(world.store.routing.stats.locks).toBe(0)
    yield world
  }
}

async function versionsIn({ store }: MemoryRegions): Promise<string> {
  const { kvs } = await store.range({ key: b('a'), rangeEnd: b('z') })
  return kvs!.map(({ key, version }) => `${key}${version}`).join()
}

test('a transaction is carried out in both regions or in none', async () => {
  const txn = { success: ['h', 'q'].map(key => ({ put: { key: b(key) } })) }
  const command = encodeCommand({ txn })
  const work: Work = (commits, world) =>
    new RegionTransactions(world.regionOf(0), commits, world.clock).run(command)
  const endings = new Set<string>()
  for await (const world of endEachStep(work)) endings.add(await world.finish(versionsIn(world)))
  expect([...endings]).toEqual(['h1,q1', 'h2,q2'])
})

test.each([
  ['split', 3, 'q', [3, 4]],
  ['merge', 1, 'p', [3, 2]],
])('a %s leaves each key with one owner, where it can be written', async (_, receiver, from, counts) => {
  const endings = new Set<number>()
  for await (const world of endEachStep(commits => migrateRange(commits, { from: b(from) }, 2, receiver))) {
    await world.finish(world.store.put({ key: b('q') }))
    const regions = await world.finish(world.store.regions.list())
    expect(regions.flatMap(({ problem }) => problem ?? [])).toEqual([])
    expect(await world.finish(versionsIn(world))).toBe('h1,q2')
    endings.add(regions.length)
  }
  expect([...endings]).toEqual(counts)
})
