import { expect, test } from 'vitest'
import { didYouMean, similarNames } from '../../base/did-you-mean.ts'
import { bytesText, pairLines, tableLines, withoutColours } from './table.ts'

test('fits columns to their contents, aligns numbers to the right, and shows missing values as a dash', () => {
  const rows = [
    ['greetings', 3, null],
    ['t', 12, 7],
  ]
  expect(tableLines(['NAME', 'PARTITIONS', 'LAG'], rows)).toEqual([
    'NAME       PARTITIONS  LAG',
    'greetings           3    -',
    't                  12    7',
  ])
  expect(tableLines(['NAME', 'LAG'], [])).toEqual(['NAME  LAG'])
})

test('gives wide letters two columns, and combining marks none', () => {
  const rows = [
    ['订单组', 1],
    ['e\u0301', 2],
  ] as const
  expect(tableLines(['GROUP', 'LAG'], rows)).toEqual(['GROUP   LAG', '订单组    1', 'e\u0301         2'])
  expect(pairLines(rows)).toEqual(['订单组  1', 'e\u0301       2'])
})

test('formats more rows than a function can take as arguments', () => {
  expect(tableLines(['NAME'], Array(200_000).fill(['a'])).length).toBe(200_001)
})

test('aligns the values of pairs', () => {
  expect(
    pairLines([
      ['A', 1],
      ['LONG', ''],
    ]),
  ).toEqual(['A     1', 'LONG  -'])
})

test('shows sizes with a unit', () => {
  expect([0, 1023, 1536, 5 << 20, 3 * 2 ** 40].map(bytesText)).toEqual([
    '0 B',
    '1023 B',
    '1.5 KiB',
    '5.0 MiB',
    '3.0 TiB',
  ])
})

test('suggests names that are a few typing errors away, or that begin with what was typed', () => {
  const names = ['greetings', 'orders', 'orders-dead', 'meetings', 'x']
  expect(similarNames('greetins', names)).toEqual(['greetings'])
  expect(similarNames('oredrs', names)).toEqual(['orders'])
  expect(similarNames('order', names)).toEqual(['orders', 'orders-dead'])
  expect(similarNames('payments', names)).toEqual([])
  expect(didYouMean('Orders', names)).toBe(', did you mean orders?')
  expect(didYouMean('zzz', names)).toBe('')
})

test('escapes control characters', () => {
  expect(tableLines(['GROUP'], [['a\x1b[2Jb\nc\x9b']])).toEqual(['GROUP', 'a\\x1b[2Jb\\x0ac\\x9b'])
  expect(pairLines([['name', '\x1b']])).toEqual(['name  \\x1b'])
})

test('an alert is red, and does not change the widths', () => {
  const lines = tableLines(
    ['NODE', 'STATE', 'RACK'],
    [
      [1, 'up', 'a'],
      [2, { alert: 'away' }, 'b'],
    ],
  )
  expect(lines).toEqual(['NODE  STATE  RACK', '   1  up     a', '   2  \x1b[31maway\x1b[39m   b'])
  expect(lines.map(withoutColours)[2]).toBe('   2  away   b')
  expect(pairLines([['A', { alert: 'no\x1b[31m' }]])).toEqual(['A  \x1b[31mno\\x1b[31m\x1b[39m'])
})
