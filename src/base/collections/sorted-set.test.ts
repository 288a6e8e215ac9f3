import { expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { seed } from '../../../test/support/harness/seeds.ts'
import { SortedSet } from './sorted-set.ts'

test('has the texts that were added and not deleted, in their order', () => {
  const random = new SeededRandom(seed)
  const [set, model] = [new SortedSet(), new Set<string>()]
  for (let step = 0; step < 12_000; step++) {
    const text = String(random.u32() % 3_000)
    const isAdded = random.u32() % 12_000 > step
    for (const one of [set, model]) isAdded ? one.add(text) : one.delete(text)
    if (step % 2_000 !== 1_999) continue
    expect([...set.from(text)]).toEqual([...model].filter(one => one >= text).sort())
    expect([set.size, set.has(text)]).toEqual([model.size, isAdded])
  }
})

test('yields each text that stays once, while others come and go', () => {
  const set = new SortedSet()
  const staying = Array.from({ length: 2_000 }, (_, index) => `${10_000 + index}`)
  for (const text of staying) for (const one of [text, `${text} goes`]) set.add(one)
  const seen: string[] = []
  for (const text of set.from()) {
    seen.push(text)
    set.delete(`${text} goes`)
    set.add(`0 ${text}`)
  }
  expect(seen.filter(text => !text.includes(' '))).toEqual(staying)
})
