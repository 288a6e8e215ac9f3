/**
 * Tests that a key-value engine keeps its promises to readers and writers. The test file of each engine calls
 * `describeEngine`.
 *
 * `crash.contract.ts` and `fault.contract.ts` test the additional promises of engines with files.
 */
import * as fc from 'fast-check'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { CASE_STEP, casesByEffort } from '../../../test/support/harness/effort.ts'
import { seed } from '../../../test/support/harness/seeds.ts'
import { MemoryDisk, type MemoryDiskOptions } from '../../base/memory/memory-disk.ts'
import {
  type EngineEntry,
  type EngineOperation,
  type EngineRange,
  type EngineScan,
  type EntryVisitor,
  KEY_BYTES_MAX,
  type KeyValueEngine,
} from '../engine.ts'

/**
 * Defines the tests for an engine. `open` gets a disk that is empty except for the folder `/engine`, and
 * returns a new engine on this disk.
 */
export function describeEngine(
  name: string,
  open: (disk: MemoryDisk) => KeyValueEngine | Promise<KeyValueEngine>,
): void {
  describe(`engine: ${name}`, () => {
    let engine: KeyValueEngine
    beforeEach(async () => {
      engine = await open(emptyDisk())
    })
    afterEach(() => engine.close())

    test('returns the exact bytes that were put', async () => {
      const value = Buffer.from([0, 255, 128, 10, 13])
      await engine.write([put(Buffer.from([0, 0xff]), value)])
      expect(await engine.get(Buffer.from([0, 0xff]))).toEqual(value)
      expect(await engine.get(Buffer.from([0, 0xfe]))).toBeUndefined()
    })

    test('distinguishes an empty key and an empty value from missing ones', async () => {
      expect(await engine.get(Buffer.alloc(0))).toBeUndefined()
      await engine.write([put(Buffer.alloc(0), Buffer.alloc(0))])
      expect(await engine.get(Buffer.alloc(0))).toEqual(Buffer.alloc(0))
    })

    test('stores keys and values of every size', async () => {
      const sizes = [1, 7, 100, 255, 256, 1_000, 4_000, 4_096, 5_000, 16_384, 40_000]
      const keys = [...sizes, KEY_BYTES_MAX - 1, KEY_BYTES_MAX].map(size => Buffer.alloc(size, size % 251))
      const values = [...sizes, 100_000, 1_000_000, 3_000_000].map(size => Buffer.alloc(size, size % 253))
      for (const key of keys) await engine.write([put(key, Buffer.from(`${key.length}`))])
      for (const value of values) await engine.write([put(Buffer.from(`value ${value.length}`), value)])
      for (const key of keys) expect(String(await engine.get(key))).toBe(`${key.length}`)
      for (const value of values) {
        const found = await engine.get(Buffer.from(`value ${value.length}`))
        expect(found?.equals(value), `a value of ${value.length} bytes`).toBe(true)
      }
      const seen = (await Array.fromAsync(engine.scan({}))).map(({ key }) => key)
      const expected = [...keys, ...values.map(value => Buffer.from(`value ${value.length}`))].sort(
        Buffer.compare,
      )
      expect(seen.map(sizeAndHead)).toEqual(expected.map(sizeAndHead))
    })

    test('refuses the whole batch when one of its keys is too long', async () => {
      const batch = [putText('a', '1'), put(Buffer.alloc(KEY_BYTES_MAX + 1), Buffer.alloc(0))]
      await expect(engine.write(batch)).rejects.toThrow(RangeError)
      expect(await engine.get(Buffer.from('a'))).toBeUndefined()
    })

    test('lets the caller change its buffers after a write, and those that it got from a read', async () => {
      const key = Buffer.from('key')
      const value = Buffer.from('value')
      const written = engine.write([put(key, value)])
      key.fill(0)
      value.fill(0)
      await written
      expect(String(await engine.get(Buffer.from('key')))).toBe('value')
      ;(await engine.get(Buffer.from('key')))!.fill(0)
      for (const entry of await Array.fromAsync(engine.scan({}))) entry.value.fill(0)
      expect(String(await engine.get(Buffer.from('key')))).toBe('value')
    })

    test('applies the operations of a batch in order', async () => {
      await engine.write([
        putText('a', '1'),
        putText('b', '1'),
        { type: 'deleteRange', from: Buffer.from('a'), to: Buffer.from('c') },
        putText('a', '2'),
        { type: 'delete', key: Buffer.from('missing') },
      ])
      expect(await texts(engine.scan({}))).toEqual(['a=2'])
    })

    test('deletes a range including its start and excluding its end, and nothing when it is empty', async () => {
      await engine.write(['a', 'b', 'c', 'd'].map(key => putText(key, key)))
      await engine.write([{ type: 'deleteRange', from: Buffer.from('b'), to: Buffer.from('d') }])
      expect(await texts(engine.scan({}))).toEqual(['a=a', 'd=d'])
      await engine.write([{ type: 'deleteRange', from: Buffer.from('d'), to: Buffer.from('a') }])
      await engine.write([{ type: 'deleteRange', from: Buffer.from('a'), to: Buffer.from('a') }])
      expect(await texts(engine.scan({}))).toEqual(['a=a', 'd=d'])
    })

    test('orders keys as unsigned bytes, and a prefix before longer keys', async () => {
      const keys = [[0xff], [0x7f], [0x80], [], [0x80, 0], [0], [0xff, 0xff]].map(bytes => Buffer.from(bytes))
      await engine.write(keys.map(key => put(key, key)))
      const seen = (await Array.fromAsync(engine.scan({}))).map(({ key }) => key.toString('hex'))
      expect(seen).toEqual(['', '00', '7f', '80', '8000', 'ff', 'ffff'])
    })

    test('scans a range in both directions, up to a limit', async () => {
      await engine.write(['a', 'b', 'c', 'd', 'e'].map(key => putText(key, key)))
      const range = { from: Buffer.from('b'), to: Buffer.from('e') }
      expect(await texts(engine.scan(range))).toEqual(['b=b', 'c=c', 'd=d'])
      expect(await texts(engine.scan(range, { reverse: true }))).toEqual(['d=d', 'c=c', 'b=b'])
      expect(await texts(engine.scan(range, { limit: 2 }))).toEqual(['b=b', 'c=c'])
      expect(await texts(engine.scan(range, { reverse: true, limit: 1 }))).toEqual(['d=d'])
      expect(await texts(engine.scan(range, { limit: 0 }))).toEqual([])
      expect(await texts(engine.scan({ from: Buffer.from('e'), to: Buffer.from('b') }))).toEqual([])
      expect(await texts(engine.scan({ from: Buffer.from('bb') }))).toEqual(['c=c', 'd=d', 'e=e'])
      expect(await texts(engine.scan({ to: Buffer.from('bb') }, { reverse: true }))).toEqual(['b=b', 'a=a'])
    })

    test('returns keys without their values, however large these are', async () => {
      await engine.write([putText('a', 'x'), putText('b', 'x'.repeat(20_000)), putText('c', 'x')])
      expect(await texts(engine.scan({}, { keysOnly: true }))).toEqual(['a=', 'b=', 'c='])
      expect(await texts(engine.scan({}, { keysOnly: true, reverse: true }))).toEqual(['c=', 'b=', 'a='])
    })

    test('lets a scan be taken in parts, and returns nothing after its end', async () => {
      await engine.write(Array.from({ length: 300 }, (_, i) => putText(String(i).padStart(3, '0'), 'v')))
      const scan = engine.scan({}, { limit: 250 })
      const sizes: number[] = []
      let count = 0
      for (let taken = await scan.take(7); taken.length > 0; taken = await scan.take(7)) {
        sizes.push(taken.length)
        for (const { key } of taken) expect(Number(String(key))).toBe(count++)
      }
      expect(count).toBe(250)
      expect(Math.max(...sizes)).toBe(7)
      scan.close()
      expect(await scan.take(1)).toEqual([])
      const closed = engine.scan({})
      closed.close()
      expect(await closed.take(1)).toEqual([])
    })

    test('shows a visitor the entries that a scan returns, in the same order', async () => {
      const keyOf = (i: number) => `k${String(i).padStart(3, '0')}`
      await engine.write(
        Array.from({ length: 300 }, (_, i) => putText(keyOf(i), `${i}`.repeat(i % 50 ? 1 : 9_000))),
      )
      for (let version = 0; version < 40; version++) await engine.write([putText(keyOf(31), `${version}`)])
      await engine.write([{ type: 'deleteRange', from: Buffer.from(keyOf(60)), to: Buffer.from(keyOf(90)) }])
      const range = { from: Buffer.from(keyOf(10)), to: Buffer.from(keyOf(290)) }
      for (const options of [{}, { limit: 99 }, { reverse: true }, { keysOnly: true }])
        expect(await visitedTexts(engine.scan(range, options))).toEqual(
          await texts(engine.scan(range, options)),
        )
    })

    test('returns only a few large entries at a time', async () => {
      const value = Buffer.alloc(400_000, 7)
      await engine.write(
        Array.from({ length: 10 }, (_, i) => ({ type: 'put', key: Buffer.from([i]), value })),
      )
      for (const reverse of [false, true]) {
        const scan = engine.scan({}, { reverse })
        let count = 0
        for (let taken = await scan.take(100); taken.length > 0; taken = await scan.take(100)) {
          expect(taken.length).toBeLessThanOrEqual(4)
          count += taken.length
        }
        expect(count).toBe(10)
      }
    })

    test('scans the entries of the moment of the call, not later ones', async () => {
      await engine.write([putText('a', '1'), putText('b', '1')])
      const scan = engine.scan({})
      await engine.write([putText('a', '2'), putText('c', '2'), { type: 'delete', key: Buffer.from('b') }])
      expect(await texts(scan)).toEqual(['a=1', 'b=1'])
      expect(await texts(engine.scan({}))).toEqual(['a=2', 'c=2'])
    })

    test('shows the same entries in a snapshot until it is released', async () => {
      await engine.write([putText('a', '1')])
      const before = engine.snapshot()
      await engine.write([putText('a', '2'), putText('b', '2')])
      const between = engine.snapshot()
      await engine.write([{ type: 'deleteRange', from: Buffer.from('a'), to: Buffer.from('z') }])
      expect(engine.stats().openSnapshots).toBe(2)
      expect(String(await before.get(Buffer.from('a')))).toBe('1')
      expect(await before.get(Buffer.from('b'))).toBeUndefined()
      expect(await texts(between.scan({}, { reverse: true }))).toEqual(['b=2', 'a=2'])
      expect(await texts(engine.scan({}))).toEqual([])
      const open = between.scan({})
      before.release()
      between.release()
      expect(engine.stats().openSnapshots).toBe(0)
      expect(await texts(open)).toEqual(['a=2', 'b=2'])
    })

    test('keeps the values of a snapshot while all keys are overwritten many times', async () => {
      const keys = Array.from({ length: 100 }, (_, number) => `key ${number}`)
      const writeAll = (value: string) => engine.write(keys.map(key => putText(key, value.padEnd(40))))
      await writeAll('old')
      const snapshot = engine.snapshot()
      for (let round = 0; round < 10; round++) {
        await writeAll(`new ${round}`)
        await engine.sync()
        for (const key of keys) expect(String(await snapshot.get(Buffer.from(key))).trim()).toBe('old')
      }
      snapshot.release()
    })

    test('applies concurrent batches in the order of the calls', async () => {
      const writes: Promise<void>[] = []
      for (let number = 0; number < 1_500; number++) {
        const filler = put(Buffer.from(`filler ${number % 97}`), Buffer.alloc(300 + (number % 7) * 200))
        writes.push(engine.write([filler, putText('last', String(number))]))
        if (number % 50 === 0) await writes[number - 25]
      }
      await Promise.all(writes)
      expect(String(await engine.get(Buffer.from('last')))).toBe('1499')
    })

    test('shows only whole batches to concurrent readers, and never goes back to an earlier one', async () => {
      await engine.close()
      // On this disk, every operation takes a turn of the event loop, so that readers run in between.
      engine = await open(emptyDisk({ schedule: run => setImmediate(run) }))
      const keys = Array.from({ length: 600 }, (_, i) => Buffer.from(`key ${String(i).padStart(5, '0')}`))
      const [first, last] = [keys[0]!, keys.at(-1)!]
      let isWriting = true
      const write = async () => {
        for (let number = 1; number <= 10; number++)
          await engine.write(keys.map(key => put(key, Buffer.from(`${number}`.padEnd(60)))))
        isWriting = false
      }
      /** Reads batch numbers again and again, and checks that they never decrease. */
      const readWhileWriting = async (numbers: () => Promise<number[]>) => {
        for (let last = 0; isWriting; await new Promise(resolve => setImmediate(resolve))) {
          const seen = [last, ...(await numbers())]
          expect(seen).toEqual(seen.toSorted((a, b) => a - b))
          last = seen.at(-1)!
        }
      }
      const numberAt = async (key: Buffer) => Number(String((await engine.get(key)) ?? 0))
      const getMany = async () => {
        const seen: number[] = []
        for (let i = 0; i < 20; i++) seen.push(await numberAt(first), await numberAt(last))
        return seen
      }
      const scanAll = async () => {
        const entries = await Array.fromAsync(engine.scan({}))
        const numbers = new Set(entries.map(({ value }) => Number(String(value))))
        expect(numbers.size).toBeLessThan(2)
        return [...numbers]
      }
      await Promise.all([write(), readWhileWriting(getMany), readWhileWriting(scanAll)])
    })

    test('counts written bytes and reads', async () => {
      await engine.write([putText('ab', 'cde'), putText('x', 'y')])
      const { writtenBytes, reads } = engine.stats()
      expect(writtenBytes).toBe(7)
      await engine.get(Buffer.from('ab'))
      await texts(engine.scan({}))
      expect(engine.stats().reads).toBe(reads + 3)
    })

    test(`has the same entries as a sorted map after random writes, with snapshots (LOGGERHEAD_SEED=${seed})`, async () => {
      await writeRandomly(engine, new SeededRandom(seed))
    })

    test(`has the same entries as a sorted map in every short script of operations (LOGGERHEAD_SEED=${seed})`, async () => {
      const property = fc.asyncProperty(scripts, async script => {
        const fresh = await open(emptyDisk())
        try {
          await followScript(fresh, script)
        } finally {
          await fresh.close()
        }
      })
      await fc.assert(property, { seed, numRuns: casesByEffort({ quick: 20, ci: 60, long: 1_000 }) })
    })
  })
}

function emptyDisk(options: MemoryDiskOptions = {}): MemoryDisk {
  return new MemoryDisk({ folders: ['/engine'], crashable: false, ...options })
}

/**
 * A step of a random script of engine operations. If a script makes the test fail, fast-check reduces the
 * script to the few steps that cause the failure.
 */
type Step =
  | { do: 'write'; batch: EngineOperation[] }
  | { do: 'snapshot' }
  | { do: 'release' }
  | { do: 'compare'; range: EngineRange; reverse: boolean }

const keys = fc.oneof(
  fc.constantFrom('', 'a', 'ab', 'b', 'ba', 'c', '\xff', '\xff\xff'),
  fc.integer({ min: 0, max: 60 }).map(number => number.toString(36).padStart(2, '0')),
  fc.string({ maxLength: 40, unit: 'binary-ascii' }),
)
const keyBytes = keys.map(key => Buffer.from(key, 'latin1'))
const values = fc.oneof(
  { weight: 9, arbitrary: fc.string({ maxLength: 30, unit: 'binary-ascii' }) },
  { weight: 1, arbitrary: fc.integer({ min: 100, max: 9_000 }).map(size => 'v'.repeat(size)) },
)
const operations: fc.Arbitrary<EngineOperation> = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.tuple(keyBytes, values).map(([key, value]) => put(key, Buffer.from(value, 'latin1'))),
  },
  { weight: 3, arbitrary: keyBytes.map((key): EngineOperation => ({ type: 'delete', key })) },
  {
    weight: 1,
    arbitrary: fc
      .tuple(keyBytes, keyBytes)
      .map(([from, to]): EngineOperation => ({ type: 'deleteRange', from, to })),
  },
)
const scripts: fc.Arbitrary<Step[]> = fc.array(
  fc.oneof(
    {
      weight: 6,
      arbitrary: fc
        .array(operations, { minLength: 1, maxLength: 30 })
        .map((batch): Step => ({ do: 'write', batch })),
    },
    { weight: 1, arbitrary: fc.constant<Step>({ do: 'snapshot' }) },
    { weight: 1, arbitrary: fc.constant<Step>({ do: 'release' }) },
    {
      weight: 2,
      arbitrary: fc.tuple(fc.option(keyBytes), fc.option(keyBytes), fc.boolean()).map(
        ([from, to, reverse]): Step => ({
          do: 'compare',
          range: { ...(from && { from }), ...(to && { to }) },
          reverse,
        }),
      ),
    },
  ),
  { maxLength: 60, size: 'max' },
)

async function followScript(engine: KeyValueEngine, script: readonly Step[]): Promise<void> {
  const model = new SortedModel()
  const snapshots: { view: ReturnType<KeyValueEngine['snapshot']>; model: SortedModel }[] = []
  const compareAll = async (range: EngineRange, reverse: boolean) => {
    for (const one of [{ view: engine, model }, ...snapshots]) {
      expect(await texts(one.view.scan(range, { reverse }))).toEqual(one.model.lines(range, reverse))
      expect(await visitedTexts(one.view.scan(range, { reverse }))).toEqual(one.model.lines(range, reverse))
      if (range.from) expect(text(await one.view.get(range.from))).toBe(one.model.find(range.from))
    }
  }
  for (const step of script) {
    if (step.do === 'write') {
      await engine.write(step.batch)
      for (const operation of step.batch) model.apply(operation)
    } else if (step.do === 'snapshot') snapshots.push({ view: engine.snapshot(), model: model.copy() })
    else if (step.do === 'release') snapshots.shift()?.view.release()
    else await compareAll(step.range, step.reverse)
  }
  await compareAll({}, false)
  for (const { view } of snapshots) view.release()
}

/**
 * A model of an engine, which is a simple `Map`. Tests compare the entries of an engine with those of the
 * model. Keys and values are latin1 strings.
 */
export class SortedModel {
  readonly #values: Map<string, string>

  constructor(values = new Map<string, string>()) {
    this.#values = values
  }

  get size(): number {
    return this.#values.size
  }

  apply(operation: EngineOperation): void {
    if (operation.type === 'put') this.#values.set(latin1(operation.key), latin1(operation.value))
    else if (operation.type === 'delete') this.#values.delete(latin1(operation.key))
    else {
      const [from, to] = [latin1(operation.from), latin1(operation.to)]
      for (const key of [...this.#values.keys()]) if (key >= from && key < to) this.#values.delete(key)
    }
  }

  copy(): SortedModel {
    return new SortedModel(new Map(this.#values))
  }

  find(key: Buffer): string | undefined {
    return this.#values.get(latin1(key))
  }

  /** Returns the entries of a range in order, as `key=value`. */
  lines({ from, to }: EngineRange = {}, reverse = false): string[] {
    const found = [...this.#values.entries()].filter(
      ([key]) => (!from || key >= latin1(from)) && (!to || key < latin1(to)),
    )
    const sorted = found.sort(([a], [b]) => (a < b ? -1 : 1)).map(([key, value]) => `${key}=${value}`)
    return reverse ? sorted.reverse() : sorted
  }
}

/** Number of random batches. */
const ROUNDS = 1_600 / CASE_STEP

/**
 * Applies random batches to an engine and to a model. From time to time, compares the two with each other,
 * and old snapshots with copies of the model from the same moment.
 */
async function writeRandomly(engine: KeyValueEngine, random: SeededRandom): Promise<void> {
  const model = new SortedModel()
  const snapshots: { view: ReturnType<KeyValueEngine['snapshot']>; model: SortedModel }[] = []
  for (let round = 0; round < ROUNDS; round++) {
    const batch = Array.from({ length: 1 + random.below(120) }, () => randomOperation(random))
    await engine.write(batch)
    for (const operation of batch) model.apply(operation)
    if (round % 160 === 0) snapshots.push({ view: engine.snapshot(), model: model.copy() })
    if (round % 20 === 0) await compare(engine, model, random)
    const [oldest] = snapshots
    if (oldest && snapshots.length > 3) {
      await compare(oldest.view, oldest.model, random)
      oldest.view.release()
      snapshots.shift()
    }
  }
  for (const { view } of snapshots) view.release()
  expect(await texts(engine.scan({}))).toEqual(model.lines())
}

function randomKey(random: SeededRandom): Buffer {
  return Buffer.from(random.below(4_000).toString(36).padStart(3, '0'))
}

function randomOperation(random: SeededRandom): EngineOperation {
  const kind = random.below(400)
  const key = randomKey(random)
  if (kind === 0) {
    const to = Buffer.concat([key, Buffer.from(String(random.below(10)))])
    return { type: 'deleteRange', from: key.subarray(0, 2), to }
  }
  if (kind < 120) return { type: 'delete', key }
  return put(key, Buffer.from(String(random.u32())))
}

async function compare(
  view: Pick<KeyValueEngine, 'get' | 'scan'>,
  model: SortedModel,
  random: SeededRandom,
): Promise<void> {
  const one = randomKey(random)
  expect(text(await view.get(one))).toBe(model.find(one))
  const [from, to] = [randomKey(random), randomKey(random)].sort(Buffer.compare) as [Buffer, Buffer]
  const limit = random.below(2) === 0 ? undefined : random.below(50)
  const options = limit === undefined ? {} : { limit }
  const lines = model.lines({ from, to }).slice(0, limit)
  expect(await texts(view.scan({ from, to }, options))).toEqual(lines)
  expect(await visitedTexts(view.scan({ from, to }, options))).toEqual(lines)
  expect(await texts(view.scan({ from, to }, { ...options, reverse: true }))).toEqual(
    model.lines({ from, to }, true).slice(0, limit),
  )
}

export function put(key: Buffer, value: Buffer): EngineOperation {
  return { type: 'put', key, value }
}

export function putText(key: string, value: string): EngineOperation {
  return put(Buffer.from(key), Buffer.from(value))
}

export async function texts(scan: AsyncIterable<EngineEntry>): Promise<string[]> {
  return (await Array.fromAsync(scan)).map(({ key, value }) => `${latin1(key)}=${latin1(value)}`)
}

async function visitedTexts(scan: EngineScan): Promise<string[]> {
  const seen: string[] = []
  const visitor: EntryVisitor = ({ key, keyStart, keyEnd, value, valueStart, valueEnd }) =>
    seen.push(`${key.toString('latin1', keyStart, keyEnd)}=${value.toString('latin1', valueStart, valueEnd)}`)
  while ((await scan.visit(7, visitor)) > 0);
  return seen
}

function text(value: Buffer | undefined): string | undefined {
  return value && latin1(value)
}

function latin1(bytes: Buffer): string {
  return bytes.toString('latin1')
}

/**
 * Returns the length and the first bytes of a key as text. So a failed comparison does not print keys of 64
 * KiB.
 */
function sizeAndHead(key: Buffer): string {
  return `${key.length} ${key.toString('hex', 0, 8)}`
}
