import { expect, test, vi } from 'vitest'
import { append, FOLDER, type OneLog, openOneLog, rollWith } from '../../../test/support/fixtures/one-log.ts'
import { SimulatedHost, Simulation } from '../../../test/support/harness/simulation/simulation.ts'
import { pause } from '../../base/clock.ts'
import { readWhole, replaceFile } from '../../base/disk.ts'
import { silentLogger } from '../../base/logger.ts'
import type { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { RetentionClock } from '../../base/retention-clock.ts'
import { GuardBuilder, parseGuardIfIntact } from '../log/guard.ts'
import { segmentName } from '../log/segment-names.ts'
import { LogCleaner } from './log-cleaner.ts'
import { Scrubber } from './scrubber.ts'

const HOUR_MS = 3_600_000
const SEGMENTS = 6
/** At this speed, each segment of these tests takes 32 s. */
const bytesPerSecond = 2 << 10

/** Plays a story in virtual time. `open` starts a scrubber on what the last power cut has left. */
function play(
  story: (parts: { open: Open; wait: (ms: number) => Promise<void> }) => Promise<void>,
  intervalMs = HOUR_MS,
) {
  const simulation = new Simulation(1)
  const host = new SimulatedHost(simulation, 'broker')
  const { clock: timers } = new SimulatedHost(simulation, 'test').boot()
  const open: Open = async (disk, isCompacted = false) => {
    if (disk) host.kill()
    const { clock } = host.boot()
    const settings = { isCompacted, minCleanableDirtyRatio: 0 }
    const one = await openOneLog(settings, { ...(disk && { disk: disk.crash() }), clock: clock as never })
    const parts = { directories: [one.directory], clock, logger: silentLogger }
    const scrubber = new Scrubber({ ...parts, intervalMs, bytesPerSecond })
    scrubber.start()
    const cleaner = new LogCleaner({
      ...parts,
      time: new RetentionClock(clock),
      backoffMs: 1,
      keyBytesMax: 1 << 20,
    })
    return { ...one, scrubber, cleaner }
  }
  return simulation.schedule.finish(story({ open, wait: ms => pause(timers, ms) }), 10 * HOUR_MS)
}

type Open = (
  disk?: MemoryDisk,
  isCompacted?: boolean,
) => Promise<OneLog & { scrubber: Scrubber; cleaner: LogCleaner }>

/** Writes segments that begin at the offsets 0, 3, 6 and so on. */
async function fill(one: OneLog): Promise<void> {
  for (let offset = 0; offset < SEGMENTS * 3; offset++) {
    if (offset % 3 === 0) one.log.roll()
    await append(one, [{ key: `${offset}`, value: 'v'.repeat(5_000), timestamp: 1_000 + offset }])
  }
  await one.directory.checkpoint()
}

const damagedIn = ({ log }: OneLog) => Array.from(log.damagedSegments, ({ baseOffset }) => baseOffset)

test('the scrubber waits for its interval, keeps to its speed, and finds damage in any segment', () =>
  play(async ({ open, wait }) => {
    const one = await open()
    await fill(one)
    for (const index of [0, SEGMENTS - 1]) one.disk.flip(one.log.segments[index]!.path, 6_000)
    await wait(HOUR_MS - 1_000)
    expect(one.scrubber.bytes).toBe(0)
    await wait(130_000)
    expect(damagedIn(one)).toEqual([0])
    await wait(200_000)
    expect(damagedIn(one)).toEqual([0, 15])
    expect(one.scrubber.bytes).toBe(one.log.sizeBytes)
  }))

test.each(['was deleted', 'has an unreadable inode'])('the scrubber reports an open segment that %s', fault =>
  play(async ({ open, wait }) => {
    const one = await open()
    await fill(one)
    const segment = one.log.segments[1]!
    await segment.read(0, 1)
    const exists = one.disk.exists.bind(one.disk)
    const error = Object.assign(new Error('i/o error'), { code: 'EIO' })
    if (fault === 'was deleted') await one.disk.remove(segment.path)
    else
      vi.spyOn(one.disk, 'exists').mockImplementation(path =>
        path === segment.path ? Promise.reject(error) : exists(path),
      )
    await wait(HOUR_MS + 400_000)
    expect(damagedIn(one)).toEqual([3])
  }),
)

test('a pass ends although the power fails again and again', () =>
  play(async ({ open, wait }) => {
    let one = await open()
    await fill(one)
    await wait(HOUR_MS - 60_000)
    const completedAt = () => one.scrubber.progress.get(one.directory)?.completedAt
    for (let starts = 0; starts < 6 && !completedAt(); starts++) {
      one = await open(one.disk)
      await wait(120_000)
    }
    expect(completedAt()).toBeDefined()
    expect(one.scrubber.bytes).toBeLessThan(one.log.sizeBytes)
  }))

test.each([
  ['.index', 3],
  ['.index', 7],
  ['.timeindex', 7],
  ['.guard', 30],
] as const)('a %s with a flipped bit at %i is built again', (suffix, position) =>
  play(async ({ open, wait }) => {
    const first = await open(undefined, suffix === '.guard')
    await fill(first)
    await rollWith(first)
    await first.cleaner.run()
    await first.directory.checkpoint()
    const path = `${FOLDER}/${segmentName(0, suffix)}`
    const before = await readWhole(first.disk, path)
    first.disk.flip(path, position)
    const one = await open(first.disk)
    one.scrubber.prioritize(one.log)
    await wait(300_000)
    expect(await readWhole(one.disk, path)).toEqual(before)
    expect(damagedIn(one)).toEqual([])
  }),
)

test.each([
  ['offset', 7],
  ['epoch', 15],
])('the cleaner reports a wrong %s, and goes on when the segment is whole again', (_, position) =>
  play(async ({ open }) => {
    const one = await open(undefined, true)
    await fill(one)
    const segment = one.log.segments[1]!
    const flip = () => one.disk.flip(segment.path, (segment.sizeBytes / 3) * 2 + position, 0x40)
    flip()
    await one.cleaner.run()
    expect([damagedIn(one), one.log.cleanedTo]).toEqual([[3], 0])
    flip()
    one.log.damagedSegments.delete(segment)
    await one.directory.checkpoint()
    await one.cleaner.run()
    expect(one.log.cleanedTo).toBe(15)
  }),
)

test.each([HOUR_MS, 0])(
  'a guard of version 1 gets its end offset without a pass, at an interval of %i',
  intervalMs =>
    play(async ({ open, wait }) => {
      const first = await open()
      await fill(first)
      const segment = first.log.segments[1]!
      const old = new GuardBuilder(segment.baseOffset)
      old.add(await readWhole(first.disk, segment.path))
      await replaceFile(first.disk, segment.file('.guard'), old.format())
      await first.disk.syncDirectory(FOLDER)
      const one = await open(first.disk)
      await wait(100_000)
      expect(parseGuardIfIntact(await readWhole(one.disk, segment.file('.guard')))?.endOffset).toBe(6)
    }, intervalMs),
)
