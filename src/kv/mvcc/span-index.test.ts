/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { isInSpan, type KvSpan } from './keys.ts'
import { SpanIndex } from './span-index.ts'

test('finds exactly the spans that have a key, while spans come and go', () => {
  const random = new SeededRandom(1)
  const key = () =>
    Buffer.from(Array.from({ length: random.below(4) }, () => [0, 1, 128, 255][random.below(4)]!))
  const index = new SpanIndex<{ span: KvSpan; id: number }>()
  const items: { span: KvSpan; id: number }[] = []
  const idsOf = (some: typeof items) => some.map(({ id }) => id).sort((a, b) => a - b)
  for (let id = 0; id < 2_000; id++) {
    if (random.below(200) < items.length) index.delete(items.splice(random.below(items.length), 1)[0]!)
    else {
      items.push({ id, span: random.below(8) === 0 ? { from: key() } : { from: key(), to: key() } })
      index.add(items.at(-1)!)
    }
    const wanted = key()
    expect(idsOf(index.find(wanted))).toEqual(idsOf(items.filter(({ span }) => isInSpan(wanted, span))))
  }
})

test('a search among 100 times as many spans visits only a few more, also if they come in order', () => {
  const keyOf = (number: number) => Buffer.from(`${number}`.padStart(6, '0'))
  const visitsAmong = (count: number) => {
    const index = new SpanIndex()
    const items = Array.from({ length: count }, (_, i) => ({ span: { from: keyOf(i), to: keyOf(i + 2) } }))
    for (const item of items) index.add(item)
    for (const item of items.slice(0, count / 2)) index.delete(item)
    for (let i = 0; i < 100; i++) index.find(keyOf(count / 2 + (i * count) / 200))
    return index.visits
  }
  expect(visitsAmong(20_000)).toBeLessThan(2.5 * visitsAmong(200))
})
