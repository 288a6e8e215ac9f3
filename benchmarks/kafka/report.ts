/** Formats the result of a row for the terminal. */
import { figure, mustText, spread } from '../figure-text.ts'
import { type Finding, median, meetsAim, ratios, ratiosToLimit, verdict } from '../finding.ts'

/** One measurement of a row, with all that is needed to repeat it. */
export interface Result {
  id: string
  date: string
  commit: string
  /** The options that differ from the defaults, such as `--rounds 12`. */
  options: string
  machine: string
  /** How long each side was warmed up, such as `Loggerhead 9 s, Kafka 45 s`. */
  warmUp: string
  /** The share of the CPU time that the hypervisor gave to other machines, if it was recorded. */
  stealPercent?: number
  findings: readonly Finding[]
}

const nameOf = ({ what, unit, note }: Finding) => `${what}${unit && `, ${unit}`}${note ? ` (${note})` : ''}`

export const aimText = (finding: Finding) =>
  finding.must?.aim === undefined ? '–' : `${finding.must.aim} ×${meetsAim(finding) ? ', met' : ''}`

export function findingText(finding: Finding): string {
  const { ours, theirs, limit = [], must, peer = 'Kafka' } = finding
  const parts = [
    `ours ${spread(ours)}`,
    theirs.length > 0 && `${peer} ${spread(theirs)}, ratio ${spread(ratios(finding))}`,
    limit.length > 0 && `limit ${spread(limit)}, ratio ${figure(median(ratiosToLimit(finding)))}`,
    must && `must ${mustText(finding)}`,
    must?.aim && `aim ${aimText(finding)}`,
  ]
  const mark = { pass: 'pass', fail: 'FAIL', '–': '    ' }[verdict(finding)]
  return `  ${mark} ${nameOf(finding)}: ${parts.filter(Boolean).join('; ')}`
}

export const tableLine = (cells: readonly string[]) => `| ${cells.join(' | ')} |`
