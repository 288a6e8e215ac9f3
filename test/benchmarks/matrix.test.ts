/** The matrix judges each cell, and the means, by the goals of benchmarks/kafka/matrix/goals.ts. */
import { expect, test } from 'vitest'
import { type Finding, verdict } from '../../benchmarks/finding.ts'
import { cells, mainCells, waitsForSyncs } from '../../benchmarks/kafka/matrix/cells.ts'
import { type CellMeasurements, cellFindings, geometricMeans } from '../../benchmarks/kafka/matrix/goals.ts'
import { matrixMarkdown } from '../../benchmarks/kafka/matrix/table.ts'
import { groups, rows, selectRows } from '../../benchmarks/kafka/rows/index.ts'

const usual = {
  recordsPerSecond: 1_000,
  cpuMicrosecondsPerRecord: 10,
  brokerCores: 1,
  clientCores: 1,
  residentBytes: 900e6,
  p50Ms: 4,
  p99Ms: 8,
}
type Change = Partial<typeof usual>

/** Returns the findings of a cell whose sides differ from the usual turn. A sync takes 2 ms. */
function cell(ours: Change, others: { kafka?: Change; syncing?: Change } = {}, more: CellMeasurements = {}) {
  const turns = {
    ours: [{ ...usual, residentBytes: 200e6, ...ours }],
    kafka: [{ ...usual, ...others.kafka }],
    ...(others.syncing && { syncing: [{ ...usual, ...others.syncing }] }),
  }
  return cellFindings({ full: turns, steady: { turns, rate: 400, syncMs: 2 }, ...more })
}

const failed = (findings: Finding[]) =>
  findings.filter(finding => verdict(finding) === 'fail').map(({ what }) => what)
const means = (...all: Finding[][]) => geometricMeans(all).map(({ ours }) => Number(ours[0]!.toFixed(3)))
const slow = { recordsPerSecond: 500, cpuMicrosecondsPerRecord: 20, p99Ms: 30 }

test.each([
  ['throughput', 'recordsPerSecond', 750, 749],
  ['CPU time', 'cpuMicrosecondsPerRecord', 13, 13.1],
  ['p99', 'p99Ms', 12, 12.1],
  ['resident memory', 'residentBytes', 300e6, 301e6],
])('%s passes at its bound, and fails beyond it', (what, field, bound, beyond) => {
  expect(failed(cell({ [field]: bound }))).toEqual([])
  expect(failed(cell({ [field]: beyond }))).toEqual([what])
})

test('a syncing Kafka judges only a cell that waits for syncs, which then leaves both means', () => {
  const all = ['throughput', 'CPU time', 'p99']
  expect(failed(cell(slow, { syncing: slow }))).toEqual(all)
  expect(failed(cell(slow, { syncing: {} }, { waitsForSyncs: true }))).toEqual(all)
  const waiting = cell(slow, { syncing: slow }, { waitsForSyncs: true })
  expect(failed(waiting)).toEqual([])
  expect(means(cell({}), waiting)).toEqual([1, 1])
})

test('a cell that only reads also passes at 1.2 times the CPU time of the bare server', () => {
  const reading = (cpuMicrosecondsPerRecord: number) =>
    cell({ cpuMicrosecondsPerRecord }, {}, { bareMicrosecondsPerRecord: [20] })
  expect([24, 25].map(reading).map(failed)).toEqual([[], ['CPU time']])
})

test('the means are geometric, and can fail although each cell passes', () => {
  expect(means(cell(slow), cell({ recordsPerSecond: 8_000, cpuMicrosecondsPerRecord: 1.25 }))).toEqual([
    2, 0.5,
  ])
  const meansOf = (ours: Change) => geometricMeans([cell(ours)]).map(verdict)
  expect(meansOf({ recordsPerSecond: 990, cpuMicrosecondsPerRecord: 8.1 })).toEqual(['fail', 'fail'])
  expect(meansOf({ cpuMicrosecondsPerRecord: 7.9 })).toEqual(['pass', 'pass'])
})

test('throughput leaves the mean only if the client is busy and has most of the CPU time with both brokers', () => {
  const [busy, waiting] = [{ brokerCores: 0.2 }, { brokerCores: 0.1, clientCores: 0.5 }]
  const meansWith = (ours: Change, kafka: Change) => means(cell({}), cell({ ...slow, ...ours }, { kafka }))
  expect(meansWith(busy, busy)).toEqual([1, expect.closeTo(Math.SQRT2)])
  for (const counted of [meansWith({}, busy), meansWith(busy, {}), meansWith(waiting, busy)])
    expect(counted[0]).toBeCloseTo(Math.SQRT1_2)
  expect(failed(cell({ ...slow, ...busy }, { kafka: busy }))).toContain('throughput')
})

test("the table shows a cell against Kafka's defaults even if a syncing Kafka judges it", () => {
  const findings = cell(slow, { syncing: slow }, { waitsForSyncs: true })
  const result = { id: 'java-lz4', date: '', commit: '', options: '', machine: '', warmUp: '', findings }
  const [, , defaults, syncing] = matrixMarkdown([result]).split('\n')
  expect(defaults).toContain('waits for syncs | 0.50 × (500) | 2.00 × (20.0) |')
  expect(syncing).toContain('`flush.messages=1` | 1.00 × (500) ✓ | 1.00 × (20.0) |')
})

test('the default run has only the main cells, and the others are selected by name, client or set', () => {
  const ids = cells.map(({ id }) => id)
  const selected = (...names: string[]) => selectRows(names).flatMap(group => group.map(({ id }) => id))
  expect(selected(...Object.keys(groups)).filter(id => ids.includes(id))).toEqual(mainCells)
  expect(selected('kafkajs', 'java-zstd')).toEqual(['java-zstd', 'kafkajs-none', 'kafkajs-gzip'])
  expect(selected('matrix', 'ten-minutes').sort()).toEqual(ids.toSorted())
  expect(ids).toEqual(expect.arrayContaining([...waitsForSyncs]))
  expect(new Set(rows.map(({ id }) => id)).size).toBe(rows.length)
})
