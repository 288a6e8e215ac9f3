import { expect, test } from 'vitest'
import { type LogItem, resolveTransactions } from '../support/checkers/transaction-log.ts'
import {
  findOffsetFault,
  findReadingFault,
  findTransactionFaults,
  findUnstable,
  type SentTransaction,
} from './transaction-checker.ts'

const transaction = (name: string, outcome: SentTransaction['outcome'], ...places: string[]) => ({
  transactionalId: 'id',
  name,
  records: places.map((place, index) => ({ place, value: `${name}/${index}` })),
  outcome,
})
/** Returns the visible values by place, each at the offset that is its index. */
const seen = (places: Readonly<Record<string, readonly string[]>>) =>
  new Map(
    Object.entries(places).map(([place, values]) => [
      place,
      values.map((value, offset) => ({ offset, value })),
    ]),
  )

test('a transaction is visible in all its partitions, or in none', () => {
  const faultsOf = (outcome: SentTransaction['outcome'], places: Parameters<typeof seen>[0]) =>
    findTransactionFaults([transaction('t', outcome, 'a', 'b')], seen(places))
  const whole = { a: ['t/0'], b: ['t/1'] }
  expect(faultsOf('committed', whole)).toEqual([])
  expect(faultsOf('unknown', whole)).toEqual([])
  expect(faultsOf('unknown', {})).toEqual([])
  expect(faultsOf('aborted', {})).toEqual([])
  expect(faultsOf('committed', {})).toEqual(['t was committed, but consumers do not see t/0 in a, t/1 in b'])
  expect(faultsOf('unknown', { b: ['t/1'] })).toEqual(['t was committed, but consumers do not see t/0 in a'])
  expect(faultsOf('aborted', { b: ['t/1'] })).toEqual(['t was aborted, but consumers see t/1 in b'])
})

test('a committed record is there once, in the order of sending, and only if it was sent', () => {
  const sent = [transaction('s', 'committed', 'a', 'a'), transaction('t', 'committed', 'a')]
  const faultsOf = (...a: string[]) => findTransactionFaults(sent, seen({ a }))
  expect(faultsOf('s/0', 's/1', 't/0')).toEqual([])
  expect(faultsOf('s/1', 's/0', 't/0')).toEqual(['s/1 in a is before an earlier record'])
  expect(faultsOf('t/0', 's/0', 's/1')).toEqual(['t/0 in a is before an earlier record'])
  expect(faultsOf('s/0', 's/1', 's/1', 't/0')).toEqual(['s/1 in a is there 2 times, at 1,2'])
  expect(faultsOf('s/0', 's/1', 't/0', 'u/0')).toEqual(['nobody has sent a u/0, which is at 3'])
})

test('the offset of a group is the last one that was committed, and never that of an aborted transaction', () => {
  const [one, other] = [transaction('s', 'unknown', 'a'), transaction('t', 'unknown', 'a')]
  const commits = [
    { groupId: 'g', offset: 1, transaction: undefined, isAcknowledged: true },
    { groupId: 'g', offset: 2, transaction: one, isAcknowledged: true },
    { groupId: 'g', offset: 3, transaction: other, isAcknowledged: true },
    { groupId: 'g', offset: 4, transaction: undefined, isAcknowledged: false },
  ]
  const faultOf = (found: number, ...a: string[]) => findOffsetFault('g', found, commits, seen({ a }))
  expect(faultOf(1)).toBe(undefined)
  expect(faultOf(2, 's/0')).toBe(undefined)
  expect(faultOf(4, 's/0')).toBe(undefined)
  expect(faultOf(3, 's/0')).toBe('group g has the offset 3, and not 2')
  expect(faultOf(1, 's/0')).toBe('group g has the offset 1, and not 2')
  expect(faultOf(2, 's/0', 't/0')).toBe('group g has the offset 2, and not 3')
})

test('the markers decide which records are visible, and how far the log is stable', () => {
  const record = (offset: number, content: string, producerId?: number): LogItem => {
    return { offset, producerId, content }
  }
  const marker = (offset: number, producerId: number, isCommit: boolean): LogItem => {
    return { offset, producerId, content: { isCommit } }
  }
  const { visible, transactions } = resolveTransactions([
    record(0, 'plain'),
    record(1, 'kept', 7),
    record(2, 'dropped', 8),
    marker(3, 7, true),
    marker(4, 8, false),
    marker(5, 8, true),
    record(6, 'open', 7),
  ])
  expect(visible.map(({ value }) => value)).toEqual(['plain', 'kept'])
  const unstable = (lastStableOffset: number, highWatermark: number) =>
    findUnstable('a', [{ lastStableOffset, highWatermark }], transactions).length
  expect([unstable(1, 3), unstable(2, 4), unstable(5, 5), unstable(6, 7)]).toEqual([0, 0, 0, 0])
  expect([unstable(2, 3), unstable(3, 4), unstable(7, 7)]).toEqual([1, 1, 1])
})

test('a consumer gets every visible record up to its position, and no other', () => {
  const [a, b, c] = [0, 2, 4].map(offset => ({ offset, value: `v${offset}` })) as [never, never, never]
  expect(findReadingFault('p', [], [a, b])).toBe(undefined)
  expect(findReadingFault('p', [a, b], [a, b, c])).toBe(undefined)
  expect(findReadingFault('p', [a, c], [a, b, c])).toBe('a consumer of p got v4 at 4, and not v2 at 2')
  expect(findReadingFault('p', [a, b], [a])).toBe('a consumer of p got v2 at 2, and not nothing')
})
