import { expect, test, vi } from 'vitest'
import { NodeClock } from '../../base/node/node-clock.ts'
import { SAME_THREAD, type Thread } from '../../base/thread.ts'
import { ThreadedAnalyzer } from './analyzer.ts'
import { FIXED_LIMITS, REGISTRY_LIMITS, type RegistryLimits } from './state/errors.ts'

const limits = Object.fromEntries(
  Object.keys({ ...REGISTRY_LIMITS, ...FIXED_LIMITS }).map(name => [name, 1e6]),
) as RegistryLimits
const schemaOf = (schema: string) => ({ definition: { schemaType: 'AVRO', schema }, dependencies: [] })
const DEMAND = { isBackward: true, isForward: true, isLenient: false }

/** Returns an analyzer, and a function that returns how many tasks each of its threads has had. */
function open(stepsMax = 1e6) {
  const runs: ReturnType<typeof vi.fn>[] = []
  const openThread = () => ({ ...SAME_THREAD, run: runs[runs.push(vi.fn(SAME_THREAD.run)) - 1] }) as Thread
  return {
    analyzer: new ThreadedAnalyzer({ limits: { ...limits, stepsMax }, clock: new NodeClock(), openThread }),
    counts: () => runs.map(run => run.mock.calls.length),
  }
}

test('the tasks of clients that have gone are dropped', async () => {
  const { analyzer, counts } = open()
  const gone = new AbortController()
  const prepared = Array.from({ length: 50 }, (_, index) =>
    analyzer.until(Infinity, gone.signal).prepare(schemaOf(`"int"${' '.repeat(index)}`), 'new', false),
  )
  gone.abort()
  await Promise.allSettled(prepared)
  expect(counts()).toEqual([2, 0, 0])
})

test('a text that was prepared before needs no task', async () => {
  const { analyzer, counts } = open()
  for (const _ of [1, 2]) await analyzer.until(Infinity).prepare(schemaOf('"int"'), 'lookup', false)
  expect(counts()).toEqual([1, 0, 0])
})

test('the prepared texts take at most an eighth of the quota', async () => {
  const { analyzer, counts } = open()
  const textOf = (index: number) => `{"type":"fixed","name":"a${index}","size":1}`
  const prepare = (index: number) =>
    analyzer.until(Infinity).prepare(schemaOf(textOf(index)), 'lookup', false)
  for (let index = 0; index < 300; index++) await prepare(index)
  await prepare(299)
  expect(counts()).toEqual([300, 0, 0])
  await prepare(0)
  expect(counts()).toEqual([301, 0, 0])
})

test('a registry without a quota can prepare texts', async () => {
  const options = { limits: { ...limits, bytesMax: Infinity }, clock: new NodeClock() }
  const analyzer = new ThreadedAnalyzer({ ...options, openThread: () => SAME_THREAD })
  const prepared = await analyzer.until(Infinity).prepare(schemaOf('"int"'), 'lookup', false)
  expect(prepared).toMatchObject({ text: '"int"' })
})

test.each([
  [200, 1],
  [2_000, 4],
])(
  'a comparison with %i small versions takes %i tasks, and names the one that does not fit',
  async (count, tasks) => {
    const { analyzer, counts } = open()
    const olders = [...Array(count - 1).fill(schemaOf('"int"')), schemaOf('"string"')]
    expect(await analyzer.until(Infinity).compare(schemaOf('"int"'), olders, DEMAND)).toMatchObject({
      index: count - 1,
    })
    expect(counts()).toEqual([tasks, 0, 0])
  },
)

test('a payload that takes unusually many steps is checked in the third thread', async () => {
  const { analyzer, counts } = open(4_000)
  const messages = [{ source: analyzer.sourceOf(schemaOf('{"type":"array","items":"null"}')), indexes: [] }]
  const check = (...bytes: number[]) =>
    analyzer.checkPayloads({ messages, bytes: Buffer.of(...bytes), spans: Int32Array.of(0, 0, bytes.length) })
  expect([await check(2, 0), counts()]).toEqual([{ faults: [] }, [0, 1, 0]])
  expect([await check(0x80, 0x20, 0), counts()]).toEqual([{ faults: [] }, [0, 2, 1]])
})
