/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { GroupWorld } from '../../../../test/support/fixtures/group-world.ts'
import { byEffort } from '../../../../test/support/harness/effort.ts'
import { forEachSeed, isRepetition } from '../../../../test/support/harness/seeds.ts'

const RUNS = byEffort({ quick: 30, ci: 300, long: 10_000 })

test('random requests, delays and crashes break no rule of a group', async () => {
  const seen = new Map<string, number>()
  await forEachSeed(RUNS, seed => {
    const world = new GroupWorld(seed)
    try {
      for (let step = 0; step < 600; step++) world.step()
      world.finish()
    } catch (error) {
      throw new Error(`${(error as Error).message}\n${world.history.slice(-30).join('\n')}`, { cause: error })
    }
    for (const [event, count] of world.counts) seen.set(event, (seen.get(event) ?? 0) + count)
  })
  // A few runs may miss a rare event by chance.
  if (isRepetition || RUNS < 100) return
  // The test proves something only if each of these events has occurred often enough.
  for (const event of [
    'assigned',
    'expired',
    'crash',
    'fenced',
    'old commit refused',
    'rebalance',
    'took over',
  ]) {
    expect(seen.get(event) ?? 0, event).toBeGreaterThan(RUNS / 7.5)
  }
})
