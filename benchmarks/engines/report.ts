/** Formats the figures as lines of JSON, as text for the terminal, and as tables for the documentation. */
import { figure, mustText, shownRatio, spread } from '../figure-text.ts'
import { median, ratios, verdict } from '../finding.ts'
import { type Figures, type KindOfFigure, kinds } from './figures.ts'
import type { Judged } from './goals.ts'
import { type Contender, contenders } from './stores/index.ts'
import type { Workload } from './workloads.ts'

/**
 * Figures that are shown only for our engines. They are computed from the bytes of system calls. The other
 * engines also use memory maps, whose bytes are not counted.
 */
const OURS_ONLY: readonly KindOfFigure[] = ['readAmplification', 'writeAmplification']
const ours: readonly Contender[] = ['lsm', 'btree']

export function figureLines(figures: Figures, workload: Workload): string[] {
  return workload.contenders.flatMap(contender =>
    kindsOf(contender).flatMap(kind => {
      const samples = figures.of(workload.id, contender, kind)
      if (samples.length === 0) return []
      const { unit } = kinds[kind]
      return [JSON.stringify({ workload: workload.id, contender, figure: kind, unit, ...summary(samples) })]
    }),
  )
}

export function goalLine(finding: Judged): string {
  const { what, unit, beside, must, theirs, byProcessorTime } = finding
  const judged = { holds: verdict(finding) === 'pass', must, ratio: median(ratios(finding)), byProcessorTime }
  const sides = { ours: summary(finding.ours), ...(theirs.length > 0 && { beside, theirs: summary(theirs) }) }
  return JSON.stringify({ goal: what, unit, ...judged, ...sides })
}

export function workloadText(figures: Figures, workload: Workload): string {
  const lines = workload.contenders.map(contender => {
    const parts = kindsOf(contender).flatMap(kind => {
      const samples = figures.of(workload.id, contender, kind)
      return samples.length > 0 ? [`${shortNames[kind]}${spread(samples)} ${kinds[kind].unit}`] : []
    })
    return `  ${contenders[contender].name.padEnd(24)}${parts.join(', ')}`
  })
  return [`${workload.id}: ${workload.title}`, ...lines].join('\n')
}

export function goalText(finding: Judged): string {
  const { what, unit, ours, theirs, beside, byProcessorTime } = finding
  const mark = verdict(finding) === 'pass' ? 'pass' : 'FAIL'
  const parts = [`${spread(ours)} ${unit}`]
  if (theirs.length > 0) parts.push(`${beside} ${spread(theirs)}`, `ratio ${spread(ratios(finding))}`)
  if (byProcessorTime) parts.push(`by processor time ${figure(byProcessorTime)}`)
  return `  ${mark} ${what}: ${parts.join(', ')}; must ${mustText(finding)}`
}

export function comparisonTable(findings: readonly Judged[]): string[] {
  const rows = findings.map(finding => {
    const { what, unit, ours, theirs, beside } = finding
    return [`${what}, ${unit}`, spread(ours), spread(theirs), figure(shownRatio(finding)), beside]
  })
  return table(['Measurement', 'Loggerhead', 'Compared with', 'Ratio', 'Peer'], rows)
}

/** Returns the table of the findings that have no peer. */
export function valueTable(findings: readonly Judged[]): string[] {
  const alone = findings.filter(({ theirs }) => theirs.length === 0)
  const rows = alone.map(({ what, unit, ours }) => [`${what}, ${unit}`, spread(ours)])
  return table(['Measurement', 'Result'], rows)
}

export function rateTable(figures: Figures, workloads: readonly Workload[]): string[] {
  const columns = Object.keys(contenders) as Contender[]
  const rows = workloads.map(({ id, title }) => [
    title,
    ...columns.map(contender => spread(figures.of(id, contender, 'rate'))),
  ])
  return table(['Entries per second', ...columns.map(contender => contenders[contender].name)], rows)
}

export function table(head: readonly string[], rows: readonly (readonly string[])[]): string[] {
  const line = (cells: readonly string[]) => `| ${cells.join(' | ')} |`
  return [line(head), line(head.map(() => '---')), ...rows.map(line)]
}

const shortNames: Record<KindOfFigure, string> = {
  rate: '',
  cpu: 'CPU ',
  readAmplification: 'read ',
  writeAmplification: 'written ',
  spaceAmplification: 'on disk ',
  fromDisk: 'from the disk ',
  pauseP999: 'pauses p99.9 ',
  pauseMax: 'longest ',
  busy: 'longest computing ',
  resident: 'resident ',
}

function kindsOf(contender: Contender): KindOfFigure[] {
  const all = Object.keys(kinds) as KindOfFigure[]
  return ours.includes(contender) ? all : all.filter(kind => !OURS_ONLY.includes(kind))
}

function summary(samples: readonly number[]) {
  return { median: median(samples), least: Math.min(...samples), greatest: Math.max(...samples), samples }
}
