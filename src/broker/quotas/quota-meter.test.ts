import { describe, expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { seed } from '../../../test/support/harness/seeds.ts'
import { RateMeter } from './quota-meter.ts'

const WINDOWS = { count: 11, ms: 1_000 }
const MB = 1_000_000

describe('a rate', () => {
  test('allows the quota of the first window at once, and then requires a wait for the excess', () => {
    const meter = new RateMeter(WINDOWS)
    meter.record(MB, 50_000)
    expect(meter.delayMs(MB, 50_000)).toBe(0)
    meter.record(MB / 2, 50_100)
    expect(meter.delayMs(MB, 50_100)).toBe(1_400)
    expect(meter.delayMs(MB, 51_200)).toBe(300)
    expect(meter.delayMs(MB, 51_500)).toBe(0)
  })

  test('allows unused quota of the kept windows, and none of earlier ones', () => {
    const meter = new RateMeter(WINDOWS)
    meter.record(1, 0)
    // The oldest window of the meter began 10.5 seconds ago. So the client can now use 10.5 seconds of its
    // quota in one burst.
    expect(meter.delayMs(MB, 10_500, 10.5 * MB)).toBe(1)
    expect(meter.delayMs(MB, 10_500, 10.5 * MB - 1)).toBe(0)
    expect(meter.delayMs(MB, 90_000, 2 * MB)).toBe(2_000)
  })

  test('starts at zero when a client returns after a long time', () => {
    const meter = new RateMeter(WINDOWS)
    meter.record(100 * MB, 0)
    expect(meter.delayMs(MB, 5_000)).toBe(95_000)
    expect(meter.used(10_999)).toBe(100 * MB)
    expect(meter.used(11_000)).toBe(0)
    expect(meter.take(MB, MB, 12_345)).toBe(0)
    expect(meter.take(MB, MB, 12_345)).toBe(2_000)
  })

  test('accepts an amount above the quota of all windows if nothing else was used', () => {
    const meter = new RateMeter(WINDOWS)
    expect(meter.take(50 * MB, MB, 0)).toBe(0)
    expect(meter.take(1, MB, 0)).toBeGreaterThan(40_000)
    expect(meter.used(0)).toBe(50 * MB)
  })

  test('follows a change of the limit', () => {
    const meter = new RateMeter(WINDOWS)
    meter.record(2 * MB, 0)
    expect(meter.delayMs(MB, 0)).toBe(2_000)
    expect(meter.delayMs(2 * MB, 0)).toBe(0)
  })

  const seeds = [seed, 1, 2, 3]
  test.each(seeds)('stays near the limit over any ten seconds of random traffic (seed %i)', seed => {
    const random = new SeededRandom(seed)
    const meter = new RateMeter(WINDOWS)
    const largest = 100_000
    const sent: { at: number; bytes: number }[] = []
    let now = random.below(100_000)
    const begun = now
    while (now < begun + 120_000) {
      const bytes = 1 + random.below(largest)
      meter.record(bytes, now)
      sent.push({ at: now, bytes })
      now += meter.delayMs(MB, now) + random.below(3)
    }
    for (let from = begun; from < begun + 110_000; from += 500) {
      const used = sent
        .filter(({ at }) => at >= from && at < from + 10_000)
        .reduce((sum, { bytes }) => sum + bytes, 0)
      expect(used / 10).toBeGreaterThan(0.9 * MB)
      expect(used / 10).toBeLessThan(1.1 * MB)
    }
  })

  test.each(seeds)('stays near the limit when amounts above it are refused (seed %i)', seed => {
    const random = new SeededRandom(seed)
    const meter = new RateMeter(WINDOWS)
    let [now, used] = [0, 0]
    while (now < 60_000) {
      const bytes = 1 + random.below(250_000)
      const delay = meter.take(bytes, MB, now)
      if (delay === 0) used += bytes
      now += delay + random.below(3)
    }
    expect(used / 60).toBeGreaterThan(0.9 * MB)
    expect(used / 60).toBeLessThan(1.02 * MB)
  })
})
