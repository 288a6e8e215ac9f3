import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { loadMeter } from './load-meter.ts'

test('the load has the fullest disk whose size is known, and the rates of the last five seconds', async () => {
  const clock = new ManualClock()
  const times = { activeMs: 700, idleMs: 300 }
  const partitions = { clientBytes: 9_000 }
  const directories = [
    { availableBytes: 50, totalBytes: 100 },
    { availableBytes: 100, totalBytes: 1_000 },
    { availableBytes: Infinity, totalBytes: Infinity },
  ]
  const measure = loadMeter({ clock, host: { loopTimes: () => times }, space: { directories }, partitions })
  const disk = { freeBytes: 100, totalBytes: 1_000 }
  partitions.clientBytes += 10_000
  times.activeMs += 1_250
  times.idleMs += 3_750
  expect(measure()).toEqual({ ...disk, bytesPerSecond: 0, busyShare: 0 })
  await clock.advance(5_000)
  expect(measure()).toEqual({ ...disk, bytesPerSecond: 2_000, busyShare: 0.25 })
  await clock.advance(5_000)
  expect(measure()).toEqual({ ...disk, bytesPerSecond: 0, busyShare: 0 })
})
