/**
 * Turns the measurements of a cell into findings with the goals of the matrix, and the findings of all cells
 * into geometric means.
 *
 * Invariant: each quantity of a cell has a finding against Kafka's defaults, even if another has the goal.
 */
import { figure } from '../../figure-text.ts'
import { type Finding, type Must, median, ratios } from '../../finding.ts'
import { atLeast, atMost, figures } from '../rows/row.ts'
import type { TurnUsage } from './session.ts'

/** The names of a cell's findings. */
export const Quantity = {
  throughput: 'throughput',
  cpu: 'CPU time',
  steadyCpu: 'CPU time at the steady rate',
  rate: 'steady rate',
  p50: 'p50',
  p99: 'p99',
  memory: 'resident memory',
  clientCores: "the client's CPU time",
  clientShare: "the client's share of the CPU time",
} as const

export const SYNCING_KAFKA = 'Kafka with flush.messages=1'

/** `syncing` is a topic of the same Kafka with `flush.messages=1`. */
export type CellSides<T> = { ours: T; kafka: T; syncing?: T }

export interface CellMeasurements {
  /** The turns at full speed. Without them, the goal for CPU time applies to the steady rate. */
  full?: CellSides<TurnUsage[]>
  steady?: {
    turns: CellSides<(TurnUsage & { p50Ms: number; p99Ms: number })[]>
    rate: number
    /** The p99 of one sync of the disk. */
    syncMs: number
  }
  /** For a cell that only reads: what the bare server in Node needs for a record. */
  bareMicrosecondsPerRecord?: number[]
  waitsForSyncs?: boolean
}

const P99_FACTOR = 1.25
/** With this share, even a broker that cost nothing would leave the client only a third more CPU time. */
const CLIENT_SHARE_MIN = 0.75
/** A client that uses less waits for the broker, however cheap that is. */
const CLIENT_CORES_MIN = 0.8

export function cellFindings(measurements: CellMeasurements): Finding[] {
  const { full, steady, bareMicrosecondsPerRecord: bare, waitsForSyncs = false } = measurements

  /** Returns a finding for each setting of Kafka. The one that judges the cell has the goal. */
  function judged<T>(
    what: string,
    unit: string,
    turns: CellSides<T[]>,
    of: (turn: T) => number,
    goal: (theirs: readonly number[]) => Partial<Finding>,
  ): Finding[] {
    const findings: Finding[] = [{ what, unit, ...figures(turns, of) }]
    if (turns.syncing) findings.push({ ...findings[0]!, theirs: turns.syncing.map(of), peer: SYNCING_KAFKA })
    const judge = waitsForSyncs ? findings.at(-1) : findings[0]
    return findings.map(finding => (finding === judge ? { ...finding, ...goal(finding.theirs) } : finding))
  }

  const cpuOf = (turn: TurnUsage) => turn.cpuMicrosecondsPerRecord
  const cpuMust = atMost(1.3, 0.8)
  const cpuGoal: Partial<Finding> = bare
    ? { must: orLimit(cpuMust, 1.2), limit: bare, note: 'the limit is the bare server in Node' }
    : { must: cpuMust }
  const heaviest = full ?? steady!.turns
  const findings = judged(Quantity.cpu, 'µs/record', heaviest, cpuOf, () => cpuGoal)
  if (full) {
    const speedOf = (turn: TurnUsage) => turn.recordsPerSecond
    const shareOf = ({ clientCores, brokerCores }: TurnUsage) => clientCores / (clientCores + brokerCores)
    findings.unshift(
      ...judged(Quantity.throughput, 'records/s', full, speedOf, () => ({ must: atLeast(0.75, 1) })),
    )
    findings.push(
      { what: Quantity.clientCores, unit: 'cores', ...figures(full, turn => turn.clientCores) },
      { what: Quantity.clientShare, unit: '', ...figures(full, shareOf) },
    )
  }
  if (steady) {
    const { turns, rate, syncMs } = steady
    const p99Goal = (theirs: readonly number[]) => ({
      must: orLimit(atMost(P99_FACTOR, 0.7), 1),
      limit: theirs.map(p99Ms => P99_FACTOR * p99Ms + syncMs),
      note: `the limit is ${P99_FACTOR} × Kafka's, plus a sync of ${figure(syncMs)} ms`,
    })
    findings.push(
      { what: Quantity.rate, unit: 'records/s', ours: [rate], theirs: [] },
      { what: Quantity.steadyCpu, unit: 'µs/record', ...figures(turns, cpuOf) },
      { what: Quantity.p50, unit: 'ms', ...figures(turns, turn => turn.p50Ms) },
      ...judged(Quantity.p99, 'ms', turns, turn => turn.p99Ms, p99Goal),
    )
  }
  const megabytes = figures(heaviest, turn => turn.residentBytes / 1e6)
  return [...findings, { what: Quantity.memory, unit: 'MB', ...megabytes, must: atMost(1 / 3, 0.2) }]
}

const orLimit = (must: Must, factor: number): Must => ({ ...must, or: { of: 'limit', atMost: factor } })

/** Without `peer`, returns the finding against Kafka's defaults. */
export const findQuantity = (findings: readonly Finding[], what: string, peer?: string) =>
  findings.find(finding => finding.what === what && finding.peer === peer)

/** Tells whether the client was busy, and took most of the CPU time, with both brokers. */
export function isLimitedByClient(findings: readonly Finding[]): boolean {
  const reaches = (what: string, bound: number) => {
    const { ours = [], theirs = [] } = findQuantity(findings, what) ?? {}
    return median(ours) >= bound && median(theirs) >= bound
  }
  return reaches(Quantity.clientCores, CLIENT_CORES_MIN) && reaches(Quantity.clientShare, CLIENT_SHARE_MIN)
}

/** Returns the means of the cells that are judged against Kafka's defaults, if there are any. */
export function geometricMeans(cells: readonly (readonly Finding[])[]): Finding[] {
  const mean = (what: string, among: typeof cells, must: Must): Finding[] => {
    const counted = among.flatMap(findings => findQuantity(findings, what) ?? []).filter(({ must }) => must)
    if (counted.length === 0) return []
    const sum = counted.reduce((total, finding) => total + Math.log(median(ratios(finding))), 0)
    const ours = [Math.exp(sum / counted.length)]
    const note = `${counted.length} of ${cells.length} cells`
    return [{ what: `geometric mean of ${what}`, unit: '× Kafka', ours, theirs: [], must, note }]
  }
  const limitedByBroker = cells.filter(findings => !isLimitedByClient(findings))
  return [
    ...mean(Quantity.throughput, limitedByBroker, { of: 'value', atLeast: 1, aim: 1.3 }),
    ...mean(Quantity.cpu, cells, { of: 'value', atMost: 0.8, aim: 0.5 }),
  ]
}
