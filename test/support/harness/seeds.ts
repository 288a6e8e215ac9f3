/**
 * Provides the seeds of random tests. They come from the hash of the commit, never from the clock, so every
 * failure can be repeated. `LOGGERHEAD_SEED=N` makes each test use this seed only.
 */
import { commitSeed } from './commit.ts'

const given = process.env.LOGGERHEAD_SEED || undefined
if (given !== undefined && !/^\d+$/.test(given))
  throw new Error(`LOGGERHEAD_SEED is "${given}", but it must be a whole number`)

/** Whether the run repeats one seed. A test cannot expect then that every kind of event occurs. */
export const isRepetition = given !== undefined

/** The seed of a test that needs only one. The name of the test shows it. */
export const seed = Number(given ?? commitSeed)

/**
 * Returns `count` seeds, and before them the `regressions`: seeds that have failed once, and run for every
 * commit.
 */
export function seedsOf(count: number, regressions: readonly number[] = []): number[] {
  return isRepetition
    ? [seed]
    : [...regressions, ...Array.from({ length: count }, (_, index) => seed + index)]
}

/**
 * Calls `play` with each seed of `seedsOf`, one after another. An error names the seed that repeats it.
 *
 * @example
 * test('loses no record', () => forEachSeed(byEffort({ quick: 5, ci: 500, long: 5_000 }), play, [339]))
 */
export async function forEachSeed(
  count: number,
  play: (seed: number) => unknown,
  regressions: readonly number[] = [],
): Promise<void> {
  for (const one of seedsOf(count, regressions)) {
    try {
      await play(one)
    } catch (error) {
      throw new Error(`LOGGERHEAD_SEED=${one}: ${(error as Error).message}`, { cause: error })
    }
  }
}
