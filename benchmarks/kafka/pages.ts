/**
 * Keeps the newest result of each row in `results.jsonl`, and generates from that file the tables of the
 * reference, the table of the README, and the chart. A test checks that the pages agree with the file.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { withPart } from '../document.ts'
import { figure, mustText } from '../figure-text.ts'
import { type Finding, judged, median, ratios, verdict } from '../finding.ts'
import { repository } from '../install.ts'
import { drawCurve } from './curve-chart.ts'
import { isCell, matrixMarkdown, matrixMeans } from './matrix/table.ts'
import { type Result, resultMarkdown, tableLine } from './report.ts'
import { rows } from './rows/index.ts'

const resultsFile = 'benchmarks/kafka/results.jsonl'
const read = (path: string) => readFileSync(join(repository, path), 'utf8')

/** The lines of the README. Each shows the first finding of a row that has this name. */
const headlines: readonly [label: string, row: string, what: string][] = [
  ['Start, until the first record is acknowledged', 'ready', '`loggerhead start`'],
  ['Memory when idle', 'idle', 'resident memory'],
  ['Memory after load', 'memory', 'resident memory'],
  ['Small requests on 20 connections', 'small', 'throughput'],
  ['Small requests on 100 connections, one at a time on each', 'wide', 'throughput'],
  ['Batches of 100 small records on one connection', 'batches', 'throughput'],
  ['Batches of 1 MB on one connection', 'bulk', 'throughput'],
  ['p99 at 1,000 requests/s', 'latency', 'p99'],
  ['Reading from the page cache', 'fetch', 'throughput'],
  ['Reading from the disk while others write', 'catch-up', 'the consumer'],
  ['Writing to 10,000 partitions', 'partitions-10000', 'throughput'],
  ["Kafka's producer-perf-test", 'perf-test', 'producer'],
  ['franz-go with lz4, from four producers to a group', 'app-lz4', 'throughput'],
  ['The Java client with lz4, from producer to group', 'java-lz4', 'throughput'],
  ['kafkajs, from producer to group', 'kafkajs-none', 'throughput'],
  ['Three nodes: small requests on 20 connections', 'three-5', 'throughput'],
  ['Three nodes: p99 at 500 requests/s', 'three-latency', 'p99'],
  [
    'Three nodes: writing again after the leader was killed',
    'failover',
    'from the kill to the next acknowledgement',
  ],
  ['Start after `kill -9` with 10 GB in 100 partitions', 'recovery', 'start'],
]

export function readResults(): Result[] {
  return read(resultsFile)
    .split('\n')
    .filter(Boolean)
    .map(line => JSON.parse(line))
}

/** Returns the results in the order of the rows, with a new one in place of the old one of its row. */
export function withResult(results: readonly Result[], result: Result): Result[] {
  return rows.flatMap(({ id }) => [result, ...results].find(one => one.id === id) ?? [])
}

/** Returns the text that each file must have, by its path. */
export function pagesOf(results: readonly Result[]): Map<string, string> {
  const reference = 'docs/reference/performance.md'
  const curve = results.find(({ id }) => id === 'curve')
  const withMatrix = withPart(read(reference), 'matrix', matrixMarkdown(results))
  const withTables = withPart(withMatrix, 'numbers', referenceTables(results))
  return new Map([
    [reference, withPart(withTables, 'missed', missedGoals(results))],
    ['README.md', withPart(read('README.md'), 'numbers', readmeTable(results))],
    ...(curve ? [['docs/reference/throughput-p99.svg', drawCurve(curve.findings)] as const] : []),
  ])
}

/** Stores a result, if there is a new one, and writes the pages. */
export function writePages(result?: Result): void {
  if (result) {
    const rounded = (_: string, value: unknown) => (Array.isArray(value) ? value.map(round) : value)
    const lines = withResult(readResults(), result).map(one => `${JSON.stringify(one, rounded)}\n`)
    writeFileSync(join(repository, resultsFile), lines.join(''))
  }
  for (const [path, text] of pagesOf(readResults())) writeFileSync(join(repository, path), text)
}

const round = (value: unknown) => (typeof value === 'number' ? Number(value.toPrecision(5)) : value)

function referenceTables(results: readonly Result[]): string {
  const machines = [...Map.groupBy(results, ({ machine }) => machine)].map(([machine, some]) =>
    some.length === results.length
      ? `Measured on ${machine}.`
      : `${some.map(({ id }) => `\`${id}\``).join(', ')}: ${machine}.`,
  )
  const tables = results
    .filter(result => !isCell(result))
    .flatMap(result => [
      resultMarkdown(rows.find(({ id }) => id === result.id)!.title, result),
      ...(result.id === 'curve' ? ['![Throughput against p99](throughput-p99.svg)'] : []),
    ])
  return [...machines, ...tables].join('\n\n')
}

function missedGoals(results: readonly Result[]): string {
  const lines = [...results, { id: 'matrix', findings: matrixMeans(results) }].flatMap(({ id, findings }) =>
    findings
      .filter(finding => verdict(finding) === 'fail')
      .map(
        finding => `- \`${id}\`, ${finding.what}: ${judgedText(finding)}; the goal is ${mustText(finding)}.`,
      ),
  )
  return lines.join('\n') || '- None of the rows below.'
}

function judgedText(finding: Finding): string {
  const { of } = finding.must!
  const unit = { ratio: `× ${finding.peer ?? 'Kafka'}`, limit: '× the limit', value: finding.unit }[of]
  return `${figure(judged(finding, of))} ${unit}`.trimEnd()
}

function readmeTable(results: readonly Result[]): string {
  const head = ['', 'Loggerhead', 'Apache Kafka', 'Ratio', 'Limit of the machine']
  const lines = headlines.flatMap(([label, row, what]) => {
    const result = results.find(({ id }) => id === row)
    if (!result) return []
    const finding = result.findings.find(one => one.what === what)
    if (!finding) throw new Error(`the row ${row} has no finding "${what}"`)
    const { ours, theirs, limit = [], unit } = finding
    const cell = (samples: readonly number[]) =>
      samples.length > 0 ? `${figure(median(samples))} ${unit}` : '–'
    return [[label, cell(ours), cell(theirs), figure(median(ratios(finding))), cell(limit)]]
  })
  return [head, head.map(() => '---'), ...lines].map(tableLine).join('\n')
}
