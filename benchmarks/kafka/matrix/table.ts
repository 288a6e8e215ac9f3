/** Formats the results of the matrix for the terminal: one table, with a line and the goals of each cell. */
import { figure, mustText } from '../../figure-text.ts'
import { type Finding, median, meetsAim, ratios, ratiosToLimit, verdict } from '../../finding.ts'
import { aimText, type Result, tableLine } from '../report.ts'
import { cells } from './cells.ts'
import { findQuantity, geometricMeans, isLimitedByClient, Quantity, SYNCING_KAFKA } from './goals.ts'

const columns = {
  'records/s': Quantity.throughput,
  'CPU, µs/record': Quantity.cpu,
  'steady records/s': Quantity.rate,
  'steady CPU, µs/record': Quantity.steadyCpu,
  'steady p99, ms': Quantity.p99,
  'memory, MB': Quantity.memory,
}

export const isCell = ({ id }: Pick<Result, 'id'>) => cells.some(cell => cell.id === id)

export const matrixMeans = (results: readonly Result[]) =>
  geometricMeans(results.filter(isCell).map(({ findings }) => findings))

function entryOf(finding: Finding | undefined): string {
  if (!finding) return '–'
  const ours = figure(median(finding.ours))
  if (finding.theirs.length === 0) return ours
  const text = `${figure(median(ratios(finding)))} × (${ours})`
  if (verdict(finding) === 'fail') return `**${text} fail**`
  return meetsAim(finding) ? `${text} ✓` : text
}

function linesOf({ id, findings }: Result, title: string): string[][] {
  const entries = (peer?: string) =>
    Object.values(columns).map(what => entryOf(findQuantity(findings, what, peer)))
  const cpu = findQuantity(findings, Quantity.cpu)
  const remarks = [
    title,
    isLimitedByClient(findings) && 'the client limits it',
    findings.some(({ peer, must }) => peer && must) && 'waits for syncs',
    cpu?.limit && `${figure(median(ratiosToLimit(cpu)))} × the CPU time of the bare server in Node`,
  ]
  const lines = [[`\`${id}\``, remarks.filter(Boolean).join('; '), ...entries()]]
  if (findings.some(({ peer }) => peer))
    lines.push(['', 'against `flush.messages=1`', ...entries(SYNCING_KAFKA)])
  return lines
}

/** Returns the table of the cells among the results, their means, and where the figures come from. */
export function matrixMarkdown(results: readonly Result[]): string {
  const measured = results.filter(isCell)
  if (measured.length === 0) return 'No cell has a stored result.'
  const head = ['`--rows`', '', ...Object.keys(columns)]
  const lines = cells.flatMap(({ id, title }) =>
    measured.filter(result => result.id === id).flatMap(result => linesOf(result, title)),
  )
  const means = matrixMeans(measured).map(
    mean =>
      `- The ${mean.what} is **${figure(mean.ours[0]!)} ×** (${mean.note}). ` +
      `Must: ${mustText(mean)}, ${verdict(mean)}. Aim: ${aimText(mean)}.`,
  )
  const origins = new Set(
    measured.map(({ date, commit, options }) => `${date}, commit ${commit}${options && `, \`${options}\``}`),
  )
  const steal = Math.max(...measured.map(({ stealPercent = 0 }) => stealPercent))
  return [
    [head, head.map(() => '---'), ...lines].map(tableLine).join('\n'),
    means.join('\n'),
    `Measured on ${[...origins].join('; ')}. Steal time: at most ${steal} %.`,
  ].join('\n\n')
}
