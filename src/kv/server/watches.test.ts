/**
 * @module-tag system
 */
import { describe, expect, test, vi } from 'vitest'
import { openMemoryRegion, storeOf } from '../../../test/support/fakes/memory-region.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { storeLimits } from '../../../test/support/fakes/store-limits.ts'
import { isInSpan, type KvSpan, spanOf } from '../mvcc/keys.ts'
import { type WatchChanges, Watcher } from './watcher.ts'
import { Watches } from './watches.ts'

async function openWatches(limits = storeLimits()) {
  const { region, clock } = await openMemoryRegion()
  const watches = new Watches(region, limits)
  const stop = new AbortController()
  const put = (key: string, value: string) => {
    const { revision } = region.machine
    const done = region.propose({
      txn: { success: [{ put: { key: Buffer.from(key), value: Buffer.from(value) } }] },
    })
    return clock.settle().then(() => done.then(() => revision + 1))
  }
  /** Collects changes as `key=value@revision` until there are `count`. */
  const collect = async (changes: AsyncIterable<WatchChanges>, count: number) => {
    const seen: string[] = []
    for await (const { events } of changes) {
      seen.push(...events.map(({ kv }) => `${kv.key}=${kv.value}@${kv.modRevision}`))
      if (seen.length >= count) break
    }
    return seen
  }
  const watch = (startRevision: number) =>
    watches.watch(
      { span: { from: Buffer.from('a'), to: Buffer.from('b') }, startRevision, isWanted: () => true },
      stop.signal,
    )
  return { region, clock, watches, put, collect, watch, stop }
}

test('a watcher gets the past, then each change, without gaps', async () => {
  const { put, collect, watch } = await openWatches()
  await put('a1', 'x')
  await put('b', 'not in the range')
  await put('a2', 'y')
  const seen = collect(watch(1), 3)
  await put('a1', 'z')
  expect(await seen).toEqual(['a1=x@2', 'a2=y@4', 'a1=z@5'])
})

test('a watcher without a start gets only what comes later', async () => {
  const { put, collect, watch } = await openWatches()
  await put('a1', 'before')
  const seen = collect(watch(0), 1)
  await put('a1', 'after')
  expect(await seen).toEqual(['a1=after@3'])
})

test('a slow watcher misses nothing, and no more than a part of it waits in memory', async () => {
  const { watches, put, collect, watch } = await openWatches()
  const changes = watch(0)
  for (let i = 0; i < 25; i++) await put('a', `${i}`.padStart(100_000))
  expect(watches.pendingBytes).toBeLessThan(4_300_000)
  expect(watches.slowCount).toBe(1)
  const seen = (await collect(changes, 25)).map(one => one.replaceAll(' ', ''))
  expect(seen).toEqual(Array.from({ length: 25 }, (_, i) => `a=${i}@${i + 2}`))
})

test('changes that were compacted cannot be watched', async () => {
  const { region, put, collect, watch } = await openWatches()
  for (const value of ['1', '2', '3']) await put('a', value)
  const compacted = region.propose({ compact: { revision: 3 } })
  await put('a', '4')
  await compacted
  await region.cleaner.run()
  await expect(collect(watch(2), 1)).rejects.toThrow('has been compacted')
  expect(await collect(watch(3), 3)).toEqual(['a=2@3', 'a=3@4', 'a=4@5'])
})

test('slow watchers take a limited amount of memory, and still miss nothing', async () => {
  const limits = storeLimits({ watchMemory: 100_000 })
  const { watches, put, collect, watch } = await openWatches(limits)
  const all = Array.from({ length: 20 }, () => watch(0)[Symbol.asyncIterator]())
  const first = all.map(changes => changes.next())
  await put('a', '0')
  await Promise.all(first)
  for (let i = 1; i <= 100; i++) {
    await put('a', `${i}`.padStart(1_000, '.'))
    expect(watches.pendingBytes).toBeLessThanOrEqual(100_000)
  }
  expect(watches.slowCount).toBe(20)
  expect(watches.pendingCount).toBeGreaterThan(0)
  expect(limits.hitsOf('watchMemory')).toBeGreaterThan(0)
  for (const changes of all) {
    const seen = await collect({ [Symbol.asyncIterator]: () => changes }, 100)
    expect(seen.map(one => Number(one.slice(2, 1_002).replaceAll('.', '')))).toEqual(
      Array.from({ length: 100 }, (_, i) => i + 1),
    )
  }
  expect([watches.count, watches.pendingBytes]).toEqual([0, 0])
})

test('a watch that ends before it is read makes room for another one', async () => {
  const { watches } = await openWatches(storeLimits({ watchers: 1 }))
  const options = { span: { from: Buffer.from('a') }, startRevision: 0, isWanted: () => true }
  const ended = new AbortController()
  watches.watch(options, ended.signal)
  expect(() => watches.watch(options, ended.signal)).toThrow('etcdserver: too many requests')
  ended.abort()
  expect(watches.count).toBe(0)
})

test('a watch ends when its store has stopped', async () => {
  const { region, collect, watch } = await openWatches()
  const ended = expect(collect(watch(0), 1)).rejects.toThrow('server stopped')
  await region.close()
  await ended
  expect(() => watch(0)).toThrow('server stopped')
})

test('a large deletion is one answer, also if another command precedes it in the same batch', async () => {
  const { region, clock } = await openMemoryRegion()
  const store = storeOf(region, clock)
  const put = (key: string, value: string) => store.put({ key: Buffer.from(key), value: Buffer.from(value) })
  const puts = ['a1', 'a2', 'a3', 'a4', 'a5'].map(key => put(key, 'x'.repeat(600_000)))
  await clock.settle()
  await Promise.all(puts)
  const span = { from: Buffer.from('a'), to: Buffer.from('b') }
  const answers: string[] = []
  const follow = async () => {
    for await (const { revision, events } of store.watches.watch(
      { span, startRevision: 0, isWanted: () => true },
      new AbortController().signal,
    ))
      answers.push(`${revision}: ${events.map(({ kv }) => kv.key).join(' ')}`)
  }
  void follow()
  await clock.settle()
  const both = [
    region.propose({ txn: { success: [{ put: { key: Buffer.from('other') } }] } }),
    region.propose({ txn: { success: [{ deleteRange: { key: span.from, rangeEnd: span.to } }] } }),
  ]
  await clock.settle()
  await Promise.all(both)
  await clock.settle()
  expect(answers).toEqual(['8: a1 a2 a3 a4 a5'])
})

const isWanted = () => true
const keyOf = (number: number) => Buffer.from(`k${`${number}`.padStart(5, '0')}`)
const only = (number: number) => spanOf(keyOf(number), Buffer.alloc(0))
const putsOf = (count: number, from = 0) => ({
  txn: { success: Array.from({ length: count }, (_, i) => ({ put: { key: keyOf(from + i) } })) },
})
const deletionOf = (from: number, to: number) => ({
  txn: { success: [{ deleteRange: { key: keyOf(from), rangeEnd: keyOf(to) } }] },
})

describe('many watchers', () => {
  test('cost a put nothing if they watch other keys', async () => {
    const { region, watches, stop } = await openWatches()
    for (let i = 0; i < 1_000; i++) {
      const span = i % 2 === 0 ? only(i) : { from: keyOf(i), to: keyOf(i + 1) }
      watches.watch({ span, startRevision: 0, isWanted }, stop.signal)
    }
    using offer = vi.spyOn(Watcher.prototype, 'offer')
    await region.propose(putsOf(1, 500))
    expect(offer).toHaveBeenCalledTimes(1)
  })

  test('read the past together if they are late', async () => {
    const readsFor = async (count: number) => {
      const { region, clock, watches, collect, stop } = await openWatches()
      for (let from = 0; from < 6_000; from += 500) await region.propose(putsOf(500, from))
      const { engine } = region.machine
      const before = engine.stats().reads
      const seen: Promise<string[]>[] = []
      for (let i = 0; i < count; i++) {
        const options = { span: only(5_999 - i), startRevision: 1 + (i % 5), isWanted }
        seen.push(collect(watches.watch(options, stop.signal), 1))
        if (i % 50 === 49) await clock.settle()
      }
      await Promise.all(seen)
      return engine.stats().reads - before
    }
    expect(await readsFor(200)).toBeLessThan(6 * (await readsFor(1)))
  })

  test('get the same change in several turns of the event loop', async () => {
    const { region, watches, collect, stop } = await openWatches()
    let served = 0
    for (let i = 0; i < 5_000; i++)
      void collect(watches.watch({ span: only(0), startRevision: 0, isWanted }, stop.signal), 1).then(
        () => served++,
      )
    void region.propose(putsOf(1))
    for (let before = 0; served < 5_000; before = served) {
      await region.pause()
      expect(served - before).toBeLessThan(2_000)
    }
  })

  test('get their own keys of a large deletion without reading it again', async () => {
    const { region, watches, collect, stop } = await openWatches()
    for (let from = 0; from < 2_000; from += 500) await region.propose(putsOf(500, from))
    const watch = (i: number) =>
      watches.watch({ span: only(i * 20), startRevision: 0, isWanted }, stop.signal)
    const seen = Array.from({ length: 100 }, (_, i) => collect(watch(i), 1))
    using leave = vi.spyOn(Watcher.prototype, 'leave')
    await region.propose(deletionOf(0, 2_000))
    expect((await Promise.all(seen)).flat()).toHaveLength(100)
    expect(leave.mock.calls.filter(([revision]) => revision > 0)).toEqual([])
  })
})

test.each([1, 2, 3])(
  'watchers of any speed, start and range get exactly their changes (seed %i)',
  async seed => {
    const random = new SeededRandom(seed)
    const { region, watches, stop } = await openWatches(
      storeLimits({ watchMemory: [0, 50_000, 1e9][seed % 3]! }),
    )
    const all: { key: Buffer; text: string; revision: number }[] = []
    const textOf = ({ type, kv, prevKv }: WatchChanges['events'][number]) =>
      `${type} ${kv.key}@${kv.modRevision} ${prevKv?.modRevision}`
    region.observe({
      onChanges: ({ revision, events }) => {
        for (const one of events) all.push({ key: one.kv.key, text: textOf(one), revision })
      },
    })
    const readers: { span: KvSpan; startRevision: number; seen: string[] }[] = []
    const read = async () => {
      const from = random.below(1_500)
      const span = { from: keyOf(from), to: keyOf(from + 1 + random.below(random.below(2) ? 10 : 1_500)) }
      const reader = {
        span,
        startRevision: 1 + random.below(region.machine.revision + 2),
        seen: [] as string[],
      }
      readers.push(reader)
      for await (const { events } of watches.watch({ ...reader, isWanted }, stop.signal)) {
        for (const event of events) reader.seen.push(textOf(event))
        for (let turns = random.below(8); turns > 0; turns--) await region.pause()
      }
    }
    for (let round = 0; round < 12; round++) {
      const writes = [
        putsOf(random.below(1_500)),
        putsOf(1, random.below(1_500)),
        deletionOf(random.below(900), 1_500),
      ]
      const written = Promise.all(writes.filter(() => random.below(3) > 0).map(one => region.propose(one)))
      for (let turns = random.below(5); turns > 0; turns--) await region.pause()
      void read()
      await written
    }
    for (const { span, startRevision, seen } of readers) {
      const wanted = all.filter(({ key, revision }) => revision >= startRevision && isInSpan(key, span))
      while (seen.length < wanted.length) await region.pause()
      expect(seen.join()).toBe(wanted.map(({ text }) => text).join())
    }
    stop.abort()
    expect([watches.count, watches.pendingCount, watches.pendingBytes]).toEqual([0, 0, 0])
  },
)
