/**
 * Keeps the newest result of each row in `results.jsonl`, and generates from that file the tables and charts
 * of the reference and the README. A test checks that the pages agree with the file.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { withPart } from '../document.ts'
import { figure, spread } from '../figure-text.ts'
import { median } from '../finding.ts'
import { repository } from '../install.ts'
import {
  advantageText,
  type Comparison,
  comparisonsOf,
  footnotesOf,
  isWithKafka,
  lossesOf,
  marked,
  worstOf,
} from './comparisons.ts'
import { drawCurve } from './curve-chart.ts'
import { readmeLines, referenceLines, type Selection } from './labels.ts'
import { cells, mainCells, variations } from './matrix/cells.ts'
import { findQuantity, Quantity, SYNCING_KAFKA } from './matrix/goals.ts'
import { isCell } from './matrix/table.ts'
import { type Result, tableLine } from './report.ts'
import { rows } from './rows/index.ts'
import { drawSpeed } from './speed-chart.ts'

const resultsFile = 'benchmarks/kafka/results.jsonl'
const read = (path: string) => readFileSync(join(repository, path), 'utf8')

const SPEED_CHART = 'docs/images/speed.svg'
/** The reference lists every comparison that Kafka wins by at least this factor. */
const LOSS_FACTOR = 1.2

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
  const all = comparisonsOf(results)
  const selected = select(all, referenceLines)
  const parts = {
    machine: originList(results),
    losses: [
      `These are all the measurements in which Kafka is at least ${LOSS_FACTOR} times better.`,
      referenceTable(lossesOf(all, LOSS_FACTOR)),
    ].join('\n\n'),
    numbers: referenceTable(selected.filter(isWithKafka)),
    matrix: applicationTable(results.filter(isCell)),
    queues: referenceTable(selected.filter(one => !isWithKafka(one))),
  }
  const headlines = [...new Set([...select(all, readmeLines), ...worstOf(all)])]
  headlines.sort((a, b) => b.advantage - a.advantage)
  return new Map([
    [reference, Object.entries(parts).reduce((page, part) => withPart(page, ...part), read(reference))],
    ['README.md', withPart(read('README.md'), 'numbers', readmePart(headlines))],
    [SPEED_CHART, drawSpeed(headlines)],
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

/** Returns the first comparison of each name. A row without a stored result is left out. */
function select(all: readonly Comparison[], selection: Selection): Comparison[] {
  return selection.flatMap(([row, what]) => {
    const ofRow = all.filter(({ result }) => result.id === row)
    const found = ofRow.find(({ finding }) => finding.what === what)
    if (ofRow.length > 0 && !found) throw new Error(`the row ${row} has no finding "${what}"`)
    return found ?? []
  })
}

const table = (head: readonly string[], lines: readonly string[][]) =>
  [head, head.map(() => '---'), ...lines].map(tableLine).join('\n')
const paragraphs = (...texts: string[]) => texts.filter(Boolean).join('\n\n')
const distinct = (texts: readonly string[]) => [...new Set(texts)].sort()
const middle = (samples: readonly number[] = []) => figure(median(samples))

function originList(results: readonly Result[]): string {
  const groups = [...Map.groupBy(results, ({ machine }) => machine)]
  const lines = groups.map(([machine, some]) => {
    const isMost = 2 * some.length > results.length
    const which = isMost
      ? groups.length > 1
        ? 'Most rows'
        : 'All rows'
      : some.map(({ id }) => `\`${id}\``).join(', ')
    const dates = distinct(some.map(({ date }) => date)).join(', ')
    const steal = Math.max(...some.map(({ stealPercent = 0 }) => stealPercent))
    return `- ${which}: ${machine}. Measured on ${dates}; highest steal time ${steal} %.`
  })
  return lines.join('\n')
}

function referenceTable(comparisons: readonly Comparison[]): string {
  const peer = comparisons[0]?.finding.peer ?? 'Apache Kafka'
  const lines = comparisons.map(({ label, result, finding, advantage }) => [
    marked(`${label} (${finding.unit})`, result),
    spread(finding.ours),
    spread(finding.theirs),
    advantageText(advantage),
    `\`${result.id}\``,
  ])
  const head = ['Measurement', 'Loggerhead', peer, 'Loggerhead is', '`--rows`']
  return paragraphs(table(head, lines), footnotesOf(comparisons.map(({ result }) => result)))
}

/** Shows the variations and each client without compression. The summary covers all cells. */
function applicationTable(results: readonly Result[]): string {
  const all = comparisonsOf(results).filter(isWithKafka)
  const named = (what: string) => all.filter(({ finding }) => finding.what === what)
  const shown = cells
    .filter(cell => variations.includes(cell) || mainCells.includes(cell.id) || cell.load.codec === 'none')
    .flatMap(({ id, title }) =>
      named(Quantity.throughput).flatMap(one => (one.result.id === id ? { ...one, label: title } : [])),
    )
  const lines = shown.map(({ label, result, finding, advantage }) => [
    marked(label, result),
    middle(finding.ours),
    middle(finding.theirs),
    advantageText(advantage),
    middle(findQuantity(result.findings, Quantity.throughput, SYNCING_KAFKA)?.theirs),
    `\`${result.id}\``,
  ])
  const summary = (name: string, what: string) => {
    const advantages = named(what).map(({ advantage }) => advantage)
    const mean = Math.exp(advantages.reduce((sum, one) => sum + Math.log(one), 0) / advantages.length)
    const figures = [mean, Math.min(...advantages), Math.max(...advantages)]
    return [name, String(advantages.length), ...figures.map(advantageText)]
  }
  return paragraphs(
    table(
      ['Loggerhead compared with Kafka', 'Workloads', 'Geometric mean', 'Worst', 'Best'],
      [
        summary('Throughput', Quantity.throughput),
        summary("The broker's CPU time per record", Quantity.cpu),
        summary('End-to-end p99 latency', Quantity.p99),
        summary('Memory', Quantity.memory),
      ],
    ),
    'A selection of the workloads, in records per second:',
    table(['Workload', 'Loggerhead', 'Apache Kafka', 'Loggerhead is', 'Kafka with fsync', '`--rows`'], lines),
    footnotesOf(shown.map(({ result }) => result)),
  )
}

function readmePart(comparisons: readonly Comparison[]): string {
  const lines = comparisons.map(({ label, result, finding: { ours, theirs, unit }, advantage }) => [
    marked(label, result),
    ...[ours, theirs].map(samples => `${middle(samples)} ${unit}`),
    advantageText(advantage),
  ])
  return paragraphs(
    `![Bar chart of the table below: where Loggerhead is better than Kafka, and where it is worse](${SPEED_CHART})`,
    table(['Measurement', 'Loggerhead', 'Apache Kafka', 'Loggerhead is'], lines),
    footnotesOf(comparisons.map(({ result }) => result)),
  )
}
