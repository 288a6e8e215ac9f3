/** Draws the charts of docs/reference/engines.md. */
import { type Bar, drawBars } from '../bars.ts'
import { figure } from '../figure-text.ts'
import { median } from '../finding.ts'
import type { Figures, KindOfFigure } from './figures.ts'
import { type Contender, contenders } from './stores/index.ts'
import { type Workload, workloads } from './workloads.ts'

const everybody: readonly Contender[] = ['lsm', 'btree', 'level', 'lmdb']
const ours: readonly Contender[] = ['lsm', 'btree']

const fast = [
  'random-fill-1000',
  'sequential-fill-1000',
  'random-fill-1000-synced',
  'writers',
  'mixed',
  'read-hot',
  'read-absent',
  'scan',
  'scan-reverse',
]
const amplified = ['random-fill-1000', 'sequential-fill-1000', 'mixed', 'scan-cold']

export function throughputChart(figures: Figures): string {
  const rows = fast.map(workloadOf)
  return drawBars({
    title: 'Entries a second',
    series: everybody.map(contender => contenders[contender].name),
    rowTitles: rows.map(({ title }) => title),
    panels: [
      {
        title: 'the fastest of each row fills it',
        x: 300,
        width: 640,
        isRelative: true,
        rows: rows.map(({ id }) => barsOf(figures, id, everybody, 'rate', rounded)),
      },
    ],
  })
}

export function amplificationChart(figures: Figures): string {
  const rows = amplified.map(workloadOf)
  const panel = (title: string, x: number, kind: KindOfFigure) => ({
    title,
    x,
    width: 220,
    rows: rows.map(({ id }) => barsOf(figures, id, ours, kind, value => `${figure(value)} ×`)),
  })
  return drawBars({
    title: 'Amplification: bytes for each byte of keys and values',
    series: ours.map(contender => contenders[contender].name),
    rowTitles: rows.map(({ title }) => title),
    panels: [
      panel('read from files', 250, 'readAmplification'),
      panel('written to files', 490, 'writeAmplification'),
      panel('on disk', 730, 'spaceAmplification'),
    ],
  })
}

function workloadOf(id: string): Workload {
  return workloads.find(workload => workload.id === id)!
}

function barsOf(
  figures: Figures,
  workload: string,
  of: readonly Contender[],
  kind: KindOfFigure,
  label: (value: number) => string,
): Bar[] {
  return of.map((contender, series) => {
    const samples = figures.of(workload, contender, kind)
    const value = samples.length > 0 ? median(samples) : undefined
    return { series, value, label: value === undefined ? '' : label(value) }
  })
}

function rounded(rate: number): string {
  if (rate >= 1e6) return `${(rate / 1e6).toFixed(1)} M`
  if (rate < 1_000) return `${Math.round(rate)}`
  return `${(rate / 1_000).toFixed(rate < 10_000 ? 1 : 0)} k`
}
