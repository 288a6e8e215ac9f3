import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { SpanSet } from './span-set.ts'
import { overlaps } from './spans.ts'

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

test('two sets overlap exactly if two of their spans do', () => {
  const span = fc
    .uniqueArray(fc.constantFrom(...'abcdefgh'), { minLength: 1, maxLength: 2 })
    .map(names => names.sort().map(name => Buffer.from(name)))
    .map(([from, to]) => ({ from: from!, ...(to && { to }) }))
  const spans = fc.array(span, { maxLength: 3 })
  const property = fc.property(spans, spans, (some, others) => {
    const expected = some.some(one => others.some(other => overlaps(one, other)))
    expect(SpanSet.of(some).overlaps(SpanSet.of(others))).toBe(expected)
  })
  fc.assert(property, { seed: 1, numRuns: 1_000 })
})
