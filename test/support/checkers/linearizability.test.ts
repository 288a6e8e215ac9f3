import { expect, test } from 'vitest'
import { findMisfit, isLinearizable, type Operation, type Values } from './linearizability.ts'

const NOTHING: Values = {}
const write = (calledAt: number, answeredAt: number, a: string | null): Operation => {
  return { calledAt, answeredAt, seen: NOTHING, written: { a } }
}
const read = (calledAt: number, answeredAt: number, a: string | null): Operation => {
  return { calledAt, answeredAt, seen: { a }, written: NOTHING }
}

test('operations one after another must agree', () => {
  expect(isLinearizable([write(0, 1, 'a'), read(2, 3, 'a'), write(4, 5, 'b'), read(6, 7, 'b')])).toBe(true)
  expect(isLinearizable([write(0, 1, 'a'), write(2, 3, 'b'), read(4, 5, 'a')])).toBe(false)
  expect(isLinearizable([write(0, 1, 'a'), read(2, 3, null)])).toBe(false)
  expect(isLinearizable([write(0, 1, 'a'), write(2, 3, null), read(4, 5, null)])).toBe(true)
})

test('operations at the same time may happen in any order, but only in one', () => {
  const writes = [write(0, 9, 'a'), write(0, 9, 'b')]
  expect(isLinearizable([...writes, read(1, 2, 'a'), read(3, 4, 'b')])).toBe(true)
  expect(isLinearizable([...writes, read(1, 2, 'a'), read(3, 4, 'b'), read(5, 6, 'a')])).toBe(false)
})

test('a write without an answer may happen later, or never', () => {
  const lost = write(0, Infinity, 'a')
  expect(isLinearizable([lost, read(1, 2, null), read(3, 4, 'a')])).toBe(true)
  expect(isLinearizable([lost, read(1, 2, null), read(3, 4, null)])).toBe(true)
  expect(isLinearizable([lost, read(1, 2, 'a'), read(3, 4, null)])).toBe(false)
})

test('a conditional write takes place only if its condition holds', () => {
  const swap = (calledAt: number, answeredAt: number, from: string | null, to: string): Operation => {
    return { calledAt, answeredAt, seen: { a: from }, written: { a: to } }
  }
  expect(isLinearizable([swap(0, 1, null, 'a'), swap(2, 3, 'a', 'b'), read(4, 5, 'b')])).toBe(true)
  expect(isLinearizable([swap(0, 1, null, 'a'), swap(2, 3, null, 'b')])).toBe(false)
  expect(isLinearizable([swap(0, Infinity, null, 'a'), read(2, 3, null), read(4, 5, 'a')])).toBe(true)
  expect(isLinearizable([write(0, 1, 'b'), swap(2, Infinity, null, 'a'), read(4, 5, 'a')])).toBe(false)
})

test('a transaction changes all its keys at one moment', () => {
  const both: Operation = { calledAt: 0, answeredAt: 9, seen: NOTHING, written: { a: '1', b: '1' } }
  const readOf = (calledAt: number, seen: Values) => {
    return { calledAt, answeredAt: calledAt + 1, seen, written: NOTHING }
  }
  expect(isLinearizable([both, readOf(1, { a: null, b: null }), readOf(3, { a: '1', b: '1' })])).toBe(true)
  expect(isLinearizable([both, readOf(1, { a: '1', b: null })])).toBe(false)
  expect(isLinearizable([both, readOf(1, { a: '1' }), readOf(3, { b: null })])).toBe(false)
})

test('names the operation that does not fit', () => {
  const stale = read(4, 5, 'a')
  expect(findMisfit([write(0, 1, 'a'), write(2, 3, 'b'), stale, read(6, 7, 'b')])).toBe(stale)
})

test('a long history with many lost writes is checked soon', () => {
  const lost = Array.from({ length: 100 }, (_, number) => write(number, Infinity, `lost ${number}`))
  const rest = Array.from({ length: 1_000 }, (_, number) => {
    return number % 2 === 0
      ? write(number, number + 3, `${number}`)
      : read(number + 2, number + 2.5, `${number - 1}`)
  })
  expect(isLinearizable([...lost, ...rest])).toBe(true)
})
