import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { type Finding, isUndecided, meetsAim, verdict } from '../../benchmarks/finding.ts'
import { comparisonsOf, worstOf } from '../../benchmarks/kafka/comparisons.ts'
import { readmeLines } from '../../benchmarks/kafka/labels.ts'
import { pagesOf, readResults, withResult } from '../../benchmarks/kafka/pages.ts'
import type { Result } from '../../benchmarks/kafka/report.ts'
import { groups, selectRows } from '../../benchmarks/kafka/rows/index.ts'
import { isWarm, orderOf, type Slice } from '../../benchmarks/kafka/turns.ts'
import { root } from '../support/harness/source-files.ts'

test.each([...pagesOf(readResults())])(
  '%s agrees with the stored results (otherwise run: npm run bench -- --pages)',
  (path, text) => {
    expect(readFileSync(join(root, path), 'utf8')).toBe(text)
  },
)

/** Returns the cells of each table row of a page. */
const tableRows = (page: string) =>
  page
    .split('\n')
    .filter(line => line.startsWith('| '))
    .map(line => line.slice(2, -2).split(' | '))
const numberIn = (cell = '') => Number.parseFloat(cell.replaceAll(',', ''))

test.each([
  ['README.md', 7],
  ['docs/reference/performance.md', 70],
  ['docs/reference/engines.md', 4],
])('in %s, each factor is what a reader gets by dividing the two figures beside it', (path, countMin) => {
  let count = 0
  let column: string | undefined
  const rows = tableRows(readFileSync(join(root, path), 'utf8'))
  for (const [index, [label, ours, theirs, shown]] of rows.entries()) {
    if (label === '---') column = rows[index - 1]![3]
    if (rows[index + 1]?.[0] === '---' || !/^\d/.test(shown ?? '')) continue
    if (column !== 'Ratio' && column !== 'Loggerhead is') continue
    const ratio = numberIn(ours) / numberIn(theirs)
    const decimals = /\.(\d+)/.exec(shown!)?.[1]?.length ?? 0
    const expected = column === 'Ratio' ? ratio : Math.max(ratio, 1 / ratio)
    expect(Math.abs(numberIn(shown) - expected), label).toBeLessThan(0.501 * 10 ** -decimals)
    count++
  }
  expect(count).toBeGreaterThanOrEqual(countMin)
})

/** Returns the stored results, in which one row has only these findings. */
function storedWith(id: string, warmUp: string, ...findings: Finding[]): Result[] {
  return withResult(readResults(), { id, date: '', commit: '', options: '', machine: '', warmUp, findings })
}
const readmeRows = (results: Result[]) => tableRows(pagesOf(results).get('README.md')!)
const WARM = 'Kafka 9 s, Loggerhead 9 s'

test('the README shows the worst loss of each kind, whichever row has it', () => {
  const results = storedWith(
    'sarama-gzip',
    WARM,
    { what: 'throughput', unit: 'records/s', ours: [1, 2, 900], theirs: [400, 3, 500] },
    { what: 'p99', unit: 'ms', ours: [900], theirs: [3] },
    { what: 'resident memory', unit: 'MB', ours: [500], theirs: [400] },
    { what: 'CPU time', unit: 'µs/record', ours: [1], theirs: [900] },
    { what: "the client's CPU time", unit: 'cores', ours: [900], theirs: [1] },
  )
  expect(readmeRows(results).filter(([label]) => label!.startsWith('sarama'))).toEqual([
    ['sarama, gzip: resident memory', '500 MB', '400 MB', '1.25× worse'],
    ['sarama, gzip: throughput', '2.00 records/s', '400 records/s', '200× worse'],
    ['sarama, gzip: p99', '900 ms', '3.00 ms', '300× worse'],
  ])
  expect(pagesOf(results).get('docs/images/speed.svg')).toContain('>300× worse<')
})

test('a rate that only Kafka sustains is the worst latency', () => {
  const results = storedWith('curve', WARM, { what: 'p99 at a rate', unit: 'ms', ours: [], theirs: [5] })
  expect(worstOf(comparisonsOf(results))[0]).toMatchObject({ label: '20 connections: p99 at a rate' })
  expect(pagesOf(results).get('docs/images/speed.svg')).not.toMatch(/NaN|Infinity/)
})

test.each([
  [WARM, ''],
  ['Kafka 25 s (not enough), Loggerhead 9 s', ' †'],
  ['Kafka 9 s, Loggerhead 25 s (not enough)', ' ‡'],
  ['', ' §'],
])('a row with the warm-up "%s" has the mark "%s"', (warmUp, mark) => {
  const results = storedWith('small', warmUp, { what: 'throughput', unit: 'MB/s', ours: [2], theirs: [1] })
  const label = `Small requests, 20 connections: throughput${mark}`
  expect(readmeRows(results)).toContainEqual([label, '2.00 MB/s', '1.00 MB/s', '2.00× better'])
})

test('the default run measures the rows that the README always shows', () => {
  const measured = selectRows(Object.keys(groups)).flatMap(group => group.map(({ id }) => id))
  expect(measured).toEqual(expect.arrayContaining(readmeLines.map(([row]) => row)))
})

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
