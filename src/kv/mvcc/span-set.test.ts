import fc from 'fast-check'
import { expect, test } from 'vitest'
import { SpanSet } from './span-set.ts'

test('a set has the keys of its spans, however these touch and overlap', () => {
  const names = [...'abcdefg']
  const name = fc.constantFrom(...names)
  const property = fc.property(fc.array(fc.tuple(name, name), { maxLength: 6 }), spans => {
    const [set, copy] = [new SpanSet(), new SpanSet()]
    for (const [from, to] of spans) set.add(from, to)
    copy.addAll(set)
    const expected = names.filter(one => spans.some(([from, to]) => one >= from && one < to))
    expect(names.filter(one => copy.has(one))).toEqual(expected)
  })
  fc.assert(property, { seed: 1 })
})
