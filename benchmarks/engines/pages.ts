/** Writes the results of a run to docs/reference/engines.md and its charts. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { writePart } from '../document.ts'
import { repository } from '../install.ts'
import { amplificationChart, throughputChart } from './charts.ts'
import type { Figures } from './figures.ts'
import type { Judged } from './goals.ts'
import { amplificationTable, goalTable, rateTable } from './report.ts'
import { type Strategy, strategyTable } from './sync-strategies.ts'
import type { Workload } from './workloads.ts'

export interface Found {
  command: string
  facts: readonly string[]
  workloads: readonly Workload[]
  figures: Figures
  findings: readonly Judged[]
  strategies: readonly Strategy[]
}

export async function writePages(found: Found): Promise<void> {
  const { command, facts, workloads, figures, findings, strategies } = found
  // Workloads that measure memory are left out, because they say nothing about speed.
  const shown = workloads.filter(({ group }) => group !== 'memory')
  const paragraphs = [
    [`\`${command}\` on ${new Date().toISOString().slice(0, 10)}:`],
    facts.map(fact => `- ${fact}`),
    ['The goals. Figures are medians (lowest–highest):'],
    goalTable(findings),
    ['Entries per second in each workload:'],
    ['![Entries a second of each engine and workload](engines-throughput.svg)'],
    rateTable(figures, shown),
    ['Bytes that the engines read, write and store for each byte of data:'],
    ['![Bytes read, written and stored for each byte of data](engines-amplification.svg)'],
    amplificationTable(figures, shown),
    ['The write-ahead log of both engines, by sync policy:'],
    strategyTable(strategies),
  ]
  await writePart(
    'docs/reference/engines.md',
    'engines',
    paragraphs.map(lines => lines.join('\n')).join('\n\n'),
  )
  await writeFile(join(repository, 'docs/reference/engines-throughput.svg'), throughputChart(figures))
  await writeFile(join(repository, 'docs/reference/engines-amplification.svg'), amplificationChart(figures))
}
