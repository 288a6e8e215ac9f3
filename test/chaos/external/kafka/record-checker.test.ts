/** Gives the checks of records a correct history and doctored ones. */
import { expect, test } from 'vitest'
import { findLost, findMisplaced, findRepeatedOrReordered, findUnacknowledged } from './record-checker.ts'
import type { ToolEvent } from './tool-events.ts'

const log = (...values: number[]) =>
  values.map((value, offset) => ({ partition: 0, offset, value: `${value}` }))
const acknowledged = log(8, 9, 10)

test('accepts a log that has exactly the acknowledged records', () => {
  for (const check of [findLost, findMisplaced, findRepeatedOrReordered])
    expect(check(acknowledged, log(8, 9, 10))).toEqual([])
})

test('finds a record that is lost, or is in another partition', () => {
  expect(findLost(acknowledged, log(8, 10))).toEqual(['value 9 at 0@1 is missing'])
  const moved = [...log(8, 9), { partition: 1, offset: 2, value: '10' }]
  expect(findLost(acknowledged, moved)).toEqual(['value 10 at 0@2 is missing'])
})

test('allows a redelivery, but not the same value at another offset', () => {
  expect(findMisplaced(acknowledged, [...log(8, 9), ...log(8, 9, 10)])).toEqual([])
  expect(findMisplaced(acknowledged, log(8, 9, 10, 10))).toEqual(['value 10 at 0@3 was not acknowledged'])
})

test.each([
  [[8, 9, 9, 10], 'value 9 at 0@2 is a duplicate'],
  [[8, 10, 9], 'value 9 at 0@2 follows value 10 at 0@1'],
  [[8, 9, 10, 11], 'value 11 at 0@3 was not acknowledged'],
])('rejects the values %j in one pass', (values, violation) => {
  expect(findRepeatedOrReordered(acknowledged, log(...values))).toEqual([violation])
})

test('finds sends that failed or never completed, and a producer that did not finish', () => {
  const success: ToolEvent = { name: 'producer_send_success', timestamp: 0, ...acknowledged[0]! }
  const error: ToolEvent = { name: 'producer_send_error', timestamp: 0, value: '9', message: 'expired' }
  const totals = (sent: number): ToolEvent => ({ name: 'tool_data', timestamp: 0, sent })
  expect(findUnacknowledged([success, totals(1)])).toEqual([])
  expect(findUnacknowledged([success, error, totals(2)])).toEqual([
    '1 of 2 sends were acknowledged',
    'value 9: expired',
  ])
  expect(findUnacknowledged([success])).toEqual(['the producer did not print its totals'])
})
