/** Writes the results of a run to docs/reference/engines.md and its charts. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { writePart } from '../document.ts'
import { repository } from '../install.ts'
import { amplificationChart, throughputChart } from './charts.ts'
import { type ColdLimits, limitTable } from './cold-limits.ts'
import type { Figures } from './figures.ts'
import type { Judged } from './goals.ts'
import { amplificationTable, goalTable, rateTable } from './report.ts'
import { type Strategy, strategyTable } from './sync-strategies.ts'
import { COLD, type Workload } from './workloads.ts'

export interface Found {
  command: string
  facts: readonly string[]
  figures: Figures
  findings: readonly Judged[]
}

export function writeColdPart(found: Found, limits: ColdLimits): Promise<void> {
  return write('cold', found, [
    ['The limits of the machine, with the files of the larger stores:'],
    limitTable(found.figures, limits),
  ])
}

export async function writeMainPart(
  found: Found,
  workloads: readonly Workload[],
  strategies: readonly Strategy[],
): Promise<void> {
  const { figures } = found
  // Workloads that measure memory are left out, because they say nothing about speed.
  const shown = workloads.filter(({ group }) => group !== 'memory' && group !== COLD)
  await write('engines', found, [
    ['Entries per second in each workload:'],
    ['![Entries a second of each engine and workload](engines-throughput.svg)'],
    rateTable(figures, shown),
    ['Bytes that the engines read, write and store for each byte of data:'],
    ['![Bytes read, written and stored for each byte of data](engines-amplification.svg)'],
    amplificationTable(figures, shown),
    ['The write-ahead log of both engines, by sync policy:'],
    strategyTable(strategies),
  ])
  await writeFile(join(repository, 'docs/reference/engines-throughput.svg'), throughputChart(figures))
  await writeFile(join(repository, 'docs/reference/engines-amplification.svg'), amplificationChart(figures))
}

/** Writes a part of the page: how it was measured, its goals, and then the given paragraphs. */
function write(part: string, { command, facts, findings }: Found, more: readonly string[][]): Promise<void> {
  const paragraphs = [
    [`\`${command}\` on ${new Date().toISOString().slice(0, 10)}:`],
    facts.map(fact => `- ${fact}`),
    ['The goals. Figures are medians (lowest–highest):'],
    goalTable(findings),
    ...more,
  ]
  return writePart('docs/reference/engines.md', part, paragraphs.map(lines => lines.join('\n')).join('\n\n'))
}
