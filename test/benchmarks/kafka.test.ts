import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { type Finding, isUndecided, meetsAim, verdict } from '../../benchmarks/finding.ts'
import { pagesOf, readResults, withResult } from '../../benchmarks/kafka/pages.ts'
import type { Result } from '../../benchmarks/kafka/report.ts'
import { isWarm, orderOf, type Slice } from '../../benchmarks/kafka/turns.ts'
import { root } from '../support/harness/source-files.ts'

test.each([...pagesOf(readResults())])(
  '%s agrees with the stored results (otherwise run: npm run bench -- --pages)',
  (path, text) => {
    expect(readFileSync(join(root, path), 'utf8')).toBe(text)
  },
)

test('a new result replaces that of its row, and the other rows stay in their order', () => {
  const result = (id: string, commit: string): Result => {
    return { id, commit, date: '', options: '', machine: '', warmUp: '', findings: [] }
  }
  const stored = [result('small', 'old'), result('fetch', 'old')]
  expect(withResult(stored, result('small', 'new'))).toEqual([result('small', 'new'), stored[1]])
  expect(withResult(stored, result('bulk', 'new'))).toEqual([stored[0], result('bulk', 'new'), stored[1]])
})

test('a broker is not warm while it gets faster or cheaper, or while its compilers work', () => {
  const calm: Slice = { requestsPerSecond: 1_000, cpuMicrosecondsPerRequest: 50, compilerShare: 0 }
  expect(isWarm([calm, calm, calm])).toBe(true)
  expect(isWarm([calm, calm])).toBe(false)
  for (const change of [
    { requestsPerSecond: 1_100 },
    { cpuMicrosecondsPerRequest: 45 },
    { compilerShare: 0.2 },
  ])
    expect(isWarm([calm, { ...calm, ...change }, calm])).toBe(false)
})

test('rounds are undecided if they disagree, whether their median meets the goal or not', () => {
  const withMisses = (misses: number): Finding => ({
    what: 'CPU time',
    unit: 'µs',
    ours: Array(6).fill(1).fill(3, 0, misses),
    theirs: Array(6).fill(2),
    must: { of: 'ratio', atMost: 1 },
  })
  expect([0, 1, 2, 3, 4, 5, 6].filter(misses => isUndecided(withMisses(misses)))).toEqual([2, 3, 4])
})

test('six rounds have all orders of three sides', () => {
  const orders = Array.from({ length: 6 }, (_, round) => orderOf([...'abc'], round).join(''))
  expect(orders.sort()).toEqual(['abc', 'acb', 'bac', 'bca', 'cab', 'cba'])
})

test('a goal is met by the ratio to Kafka or by that to the limit, but an aim only by the first', () => {
  const p99 = (theirs: number, limit: number): Finding => ({
    what: 'p99',
    unit: 'ms',
    ours: [2],
    theirs: [theirs],
    limit: [limit],
    must: { of: 'ratio', atMost: 1, aim: 0.5, or: { of: 'limit', atMost: 1.3 } },
  })
  const findings = [p99(1, 1), p99(2, 1), p99(1, 8), p99(4, 1)]
  expect(findings.map(verdict)).toEqual(['fail', 'pass', 'pass', 'pass'])
  expect(findings.map(meetsAim)).toEqual([false, false, false, true])
})
