import { expect, test } from 'vitest'
import { keyOf, MemoryStore } from '../../../test/support/fakes/memory-store.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { casesByEffort } from '../../../test/support/harness/effort.ts'
import { seed } from '../../../test/support/harness/seeds.ts'
import { completeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { type KeyValue, RangeRequest, SortOrder, SortTarget } from '../messages.ts'
import { isInSpan, spanOf } from './keys.ts'
import { sortedVersions } from './sorted-versions.ts'

const STEPS = casesByEffort({ quick: 15, ci: 200, long: 5_000 })
const KEYS = 1_500
const random = new SeededRandom(seed)
const one = <T>(values: readonly T[]): T => values[random.below(values.length)]!
const anyKey = () => keyOf(random.below(KEYS))

type Kv = Omit<KeyValue, 'lease'>
const ranks: ((kv: Kv) => number | string)[] = [
  ({ key }) => `${key}`,
  ({ version }) => version,
  ({ createRevision }) => createRevision,
  ({ modRevision }) => modRevision,
  ({ value }) => `${value}`,
]
const textOf = ({ key, modRevision, version, value }: Partial<Record<keyof Kv, unknown>>) =>
  `${key}@${modRevision}.${version}=${value}`

/** Answers a request in the simplest way, from all keys of a revision. */
function answerOf(all: ReadonlyMap<string, Kv>, request: RangeRequest) {
  const { key, rangeEnd, limit, sortOrder, sortTarget, minModRevision, countOnly } = request
  const inSpan = [...all.values()].filter(kv => isInSpan(kv.key, spanOf(key, rangeEnd)))
  const rank = ranks[sortTarget]!
  const sign = sortOrder === SortOrder.DESCEND ? -1 : 1
  const found = inSpan
    .filter(kv => !countOnly && kv.modRevision >= minModRevision)
    .sort((a, b) => (rank(a) === rank(b) ? a.key.compare(b.key) : rank(a) < rank(b) ? -sign : sign))
  const kvs = found.slice(0, limit || undefined).map(textOf)
  return { kvs, count: inSpan.length, more: kvs.length < found.length }
}

/** Changes the store and its model in the same way. */
async function change(memory: MemoryStore, model: Map<string, Kv>): Promise<void> {
  const modRevision = memory.store.revision + 1
  const first = random.below(KEYS)
  if (random.below(4) === 0) {
    const span = { key: keyOf(first), rangeEnd: keyOf(first + one([1, 30, 700])) }
    for (const [name, { key }] of model)
      if (isInSpan(key, spanOf(span.key, span.rangeEnd))) model.delete(name)
    await memory.store.deleteRange(span)
    return
  }
  const value = Buffer.from(`${random.below(50)}`)
  const keys = Array.from({ length: one([1, 1, 20, 900]) }, (_, i) => keyOf((first + i) % KEYS))
  // The first keys get many versions.
  for (const key of random.below(3) === 0 ? [keyOf(0), keyOf(3)] : keys) {
    const { createRevision = modRevision, version = 0 } = model.get(`${key}`) ?? {}
    model.set(`${key}`, { key, value, createRevision, modRevision, version: version + 1 })
  }
  const changed = [...model.values()].filter(kv => kv.modRevision === modRevision)
  await memory.transact({ success: changed.map(({ key }) => ({ put: { key, value } })) })
}

test(`ranges and counts are right at every revision, while keys change (LOGGERHEAD_SEED=${seed})`, async () => {
  const memory = await MemoryStore.open({ limits: { operations: 1_000 } })
  const { store, region } = memory
  const model = new Map<string, Kv>()
  const past = new Map<number, ReadonlyMap<string, Kv>>([[1, new Map()]])
  const read = async () => {
    const request = completeMessage(RangeRequest, {
      key: one([keyOf(0), anyKey()]),
      rangeEnd: one([anyKey(), keyOf(KEYS), Buffer.of(0)]),
      revision: one([0, one([...past.keys()])]),
      limit: one([0, 1, 10, 10, 300]),
      sortOrder: one([SortOrder.NONE, SortOrder.ASCEND, SortOrder.DESCEND]),
      sortTarget: random.below(3) === 0 ? random.below(5) : SortTarget.KEY,
      minModRevision: random.below(5) === 0 ? random.below(store.revision) : 0,
      countOnly: random.below(5) === 0,
    })
    const { kvs = [], count, more = false, header } = await store.range(request)
    return {
      request,
      revision: request.revision || header!.revision!,
      found: { kvs: kvs.map(textOf), count, more },
    }
  }
  for (let step = 0; step < STEPS; step++) {
    // The reads begin before the change, and some of them end after it.
    const reading = Promise.all([read(), read(), read()])
    await change(memory, model)
    past.set(store.revision, new Map(model))
    for (const { request, revision, found } of await reading)
      expect(found, JSON.stringify(request)).toEqual(answerOf(past.get(revision)!, request))
    const compacted = store.revision - random.below(30)
    if (random.below(25) > 0 || compacted <= region.machine.compactedRevision) continue
    await store.compact(compacted)
    for (const revision of past.keys()) if (revision < compacted) past.delete(revision)
  }
  expect(memory.engine.stats().openSnapshots).toBe(0)
})

test('a sort that does not fit into its memory takes several passes, and loses no key', async () => {
  const memory = await MemoryStore.open()
  const puts = Array.from({ length: 60 }, (_, i) => ({
    key: keyOf(i),
    value: Buffer.alloc(random.below(150_000), i % 3),
  }))
  for (const put of puts) await memory.store.put(put)
  const sorting = {
    sortTarget: SortTarget.VALUE,
    sortOrder: SortOrder.DESCEND,
    limit: 50,
    isWanted: () => true,
  }
  const keys: Buffer[] = []
  await memory.region.machine.read(0, async view => {
    for await (const versions of sortedVersions(
      { view, pause: () => undefined },
      { from: keyOf(0) },
      sorting,
    ))
      keys.push(...versions.map(({ key }) => key))
  })
  const expected = puts.sort((a, b) => b.value.compare(a.value)).slice(0, 50)
  expect(keys).toEqual(expected.map(({ key }) => key))
})
