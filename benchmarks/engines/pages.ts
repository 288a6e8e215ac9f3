/** Writes the results of a run to docs/reference/engines.md and its charts. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { writePart } from '../document.ts'
import { repository } from '../install.ts'
import { amplificationChart, throughputChart } from './charts.ts'
import type { Figures } from './figures.ts'
import type { Judged } from './goals.ts'
import { comparisonTable, rateTable, valueTable } from './report.ts'
import { COLD, type Workload } from './workloads.ts'

export interface Found {
  command: string
  facts: readonly string[]
  figures: Figures
  findings: readonly Judged[]
}

export function writeColdPart(found: Found): Promise<void> {
  return write('cold', found, [comparisonTable(found.findings)])
}

export async function writeMainPart(found: Found, workloads: readonly Workload[]): Promise<void> {
  const { figures, findings } = found
  // Workloads that measure memory are left out, because they say nothing about speed.
  const shown = workloads.filter(({ group }) => group !== 'memory' && group !== COLD)
  await write('engines', found, [
    ['![Entries per second for each engine and workload](engines-throughput.svg)'],
    rateTable(figures, shown),
    valueTable(findings),
    ['![Bytes read, written and stored for each byte of data](engines-amplification.svg)'],
  ])
  await writeFile(join(repository, 'docs/reference/engines-throughput.svg'), throughputChart(figures))
  await writeFile(join(repository, 'docs/reference/engines-amplification.svg'), amplificationChart(figures))
}

/** Writes a part of the page: how it was measured, and then the given paragraphs. */
function write(part: string, { command, facts }: Found, more: readonly string[][]): Promise<void> {
  const date = new Date().toISOString().slice(0, 10)
  const paragraphs = [[`Measured with \`${command}\` on ${date}: ${facts.join('; ')}.`], ...more]
  return writePart('docs/reference/engines.md', part, paragraphs.map(lines => lines.join('\n')).join('\n\n'))
}
