/**
 * @module-tag system
 */
import { afterEach, describe, expect, test, vi } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { seed } from '../../../test/support/harness/seeds.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { openMemoryEngine } from '../engine/memory-engine.ts'
import type { EngineOperation, EngineScan, KeyValueEngine } from '../engine.ts'
import { openLsm } from './lsm.ts'
import type { LsmOptions } from './lsm-options.ts'
import { MergingCursor } from './merging-cursor.ts'
import { SkipList } from './skip-list.ts'

afterEach(() => void vi.restoreAllMocks())

function open(options: Partial<LsmOptions> = {}): Promise<KeyValueEngine> {
  const disk = new MemoryDisk({ folders: ['/engine'] })
  return openLsm({ disk, clock: new ManualClock(), folder: '/engine', isLogged: false, ...options })
}

const keyOf = (number: number) => Buffer.from(String(number).padStart(6, '0'))
const put = (key: number, value = ''): EngineOperation => ({
  type: 'put',
  key: keyOf(key),
  value: Buffer.from(value),
})
const remove = (key: number): EngineOperation => ({ type: 'delete', key: keyOf(key) })
const removeRange = (from: number, to: number): EngineOperation => ({
  type: 'deleteRange',
  from: keyOf(from),
  to: keyOf(to),
})

function times<T>(count: number, make: (i: number) => T): T[] {
  return Array.from({ length: count }, (_, i) => make(i))
}

async function linesOf(scan: EngineScan): Promise<string> {
  return (await Array.fromAsync(scan)).map(({ key, value }) => `${Number(String(key))}=${value}`).join(' ')
}

/** Returns the number of entries over which scans step during `work`. */
async function stepsOf(work: () => Promise<unknown>): Promise<number> {
  const advance = vi.spyOn(MergingCursor.prototype, 'advance')
  await work()
  const steps = advance.mock.calls.length
  advance.mockRestore()
  return steps
}

describe.each([false, true])('a scan (reverse: %s)', reverse => {
  const inOrder = (...lines: string[]) => (reverse ? lines.toReversed() : lines).join(' ')

  test.each(['a memtable', 'a table'])('seeks over a range that %s deletes', async place => {
    const engine = await open()
    await engine.write(times(3_000, i => put(i)))
    await engine.sync()
    await engine.write([removeRange(1, 2_999), put(1_500)])
    if (place === 'a table') await engine.sync()
    const steps = await stepsOf(async () =>
      expect(await linesOf(engine.scan({}, { reverse }))).toBe(inOrder('0=', '1500=', '2999=')),
    )
    expect(steps).toBeLessThan(50)
  })

  test('seeks over the versions of a key, both older and newer ones', async () => {
    const engine = await open()
    await engine.write([put(1), put(3), ...times(2_000, i => put(2, `old ${i}`))])
    const snapshot = engine.snapshot()
    await engine.write(times(2_000, i => put(2, `new ${i}`)))
    const steps = await stepsOf(async () => {
      expect(await linesOf(engine.scan({}, { reverse }))).toBe(inOrder('1=', '2=new 1999', '3='))
      expect(await linesOf(snapshot.scan({}, { reverse }))).toBe(inOrder('1=', '2=old 1999', '3='))
    })
    expect(steps).toBeLessThan(100)
  })

  test('lets other work run while it passes many deleted keys, and does not pass them again', async () => {
    const engine = await open()
    await engine.write(times(10_000, remove))
    let turns = 0
    const count = () => {
      turns++
      timer = setImmediate(count)
    }
    let timer = setImmediate(count)
    const scanned = linesOf(engine.scan({}, { reverse }))
    await engine.write([put(20_000)])
    expect(await scanned).toBe('')
    clearImmediate(timer)
    expect(turns).toBeGreaterThanOrEqual(4)
    expect(await stepsOf(() => linesOf(engine.scan({}, { reverse })))).toBeLessThan(50)
  })

  test.each(['during', 'and flushed during', 'after'])(
    'finds a key that was put %s a scan of deleted keys',
    async when => {
      const engine = await open()
      await engine.write(times(200, remove))
      const scan = engine.scan({}, { reverse })
      if (when !== 'after') await engine.write([put(100)])
      if (when === 'and flushed during') await engine.sync()
      expect(await linesOf(scan)).toBe('')
      if (when === 'after') await engine.write([put(100)])
      expect(await linesOf(engine.scan({}, { reverse }))).toBe('100=')
    },
  )

  test.each(['key', 'range'])('finds the head of a queue at a constant cost (deleted by %s)', async kind => {
    const stepsPerItem = async (items: number) => {
      const engine = await open({ memtableBytes: 128 << 10 })
      const place = (i: number) => (reverse ? 9_000 - i : i)
      const steps = await stepsOf(async () => {
        for (let i = 0; i < items; i++) {
          const done = kind === 'key' ? remove(place(i)) : removeRange(place(i), place(i) + 1)
          await engine.write([put(place(i + 1)), done])
          expect(await linesOf(engine.scan({}, { reverse, limit: 1 }))).toBe(`${place(i + 1)}=`)
        }
      })
      return steps / items
    }
    expect(await stepsPerItem(800)).toBeLessThan(1.3 * (await stepsPerItem(200)))
  })
})

test('a snapshot finds its version of a key without visiting all newer ones', async () => {
  const engine = await open()
  await engine.write([put(1, 'old')])
  const snapshot = engine.snapshot()
  await engine.write(times(10_000, () => put(1, 'new')))
  const visits = vi.spyOn(SkipList.prototype, 'sequenceOf')
  expect(String(await snapshot.get(keyOf(1)))).toBe('old')
  expect(visits.mock.calls.length).toBeLessThan(100)
})

/** Returns a batch that leaves long stretches of hidden entries, or puts a key into one. */
function hidingBatch(random: SeededRandom, value: string): EngineOperation[] {
  const [key, count] = [random.below(300), 1 + random.below(120)]
  const batches = [
    () => times(count, i => put(key + i, value)),
    () => times(2 * count, i => remove(key + i)),
    () => times(count, i => removeRange(key + i, key + i + 1 + (i % 3))),
    () => [removeRange(key, key + 2 * count)],
    () => times(count, i => (random.below(4) === 0 ? remove(key) : put(key, `${value}.${i}`))),
    () => [put(key, value)],
  ]
  return batches[random.below(batches.length)]!()
}

test.each([16 << 10, 1 << 20])(
  `scans that skip agree with a sorted map, with memtables of %i bytes (LOGGERHEAD_SEED=${seed})`,
  async memtableBytes => {
    const random = new SeededRandom(seed)
    const sizes = { blockBytes: 256, tableBytes: 1_024, levelBytes: 4_096, levelRatio: 2, largeValueBytes: 6 }
    const engines = [await open({ memtableBytes, ...sizes }), openMemoryEngine()]
    const snapshots = times(3, () => engines.map(engine => engine.snapshot()))
    for (let round = 0; round < 150; round++) {
      if (random.below(8) === 0) {
        for (const snapshot of snapshots.shift()!) snapshot.release()
        snapshots.push(engines.map(engine => engine.snapshot()))
      }
      const readers = snapshots[random.below(6)] ?? engines
      const range =
        random.below(2) === 0 ? {} : { from: keyOf(random.below(200)), to: keyOf(200 + random.below(300)) }
      const options = { reverse: random.below(2) === 0, limit: 1 + random.below(200) }
      // The scans are opened before the write, and read after it.
      const scans = readers.map(reader => reader.scan(range, options))
      const batch = random.below(3) === 0 ? [] : hidingBatch(random, String(round))
      for (const engine of engines) await engine.write(batch)
      expect(await linesOf(scans[0]!)).toBe(await linesOf(scans[1]!))
      const key = keyOf(random.below(400))
      expect(await readers[0]!.get(key)).toEqual(await readers[1]!.get(key))
    }
    await engines[0]!.close()
  },
)
