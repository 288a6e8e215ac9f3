import { expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { LongKeyMap } from './long-key-map.ts'

const KEYS = ['', 'a', 'b', '\ud800', '\ud801'].flatMap(end => [end, end.padStart(16_384, 'x')])

test('behaves like a Map, with short and long keys in their order of insertion', () => {
  const [map, model, random] = [new LongKeyMap<number>(), new Map<string, number>(), new SeededRandom(1)]
  for (let step = 0; step < 200; step++) {
    const key = KEYS[random.below(KEYS.length)]!
    expect([map.has(key), map.get(key)]).toEqual([model.has(key), model.get(key)])
    if (step === 100) for (const each of [map, model]) each.clear()
    else if (random.below(3) === 0) expect(map.delete(key)).toBe(model.delete(key))
    else if (step % 2 === 0) expect(map.getOrInsert(key, step)).toBe(model.getOrInsert(key, step))
    else for (const each of [map, model]) each.set(key, step)
    expect([map.size, [...map], [...map.keys()]]).toEqual([model.size, [...model], [...model.keys()]])
  }
})
