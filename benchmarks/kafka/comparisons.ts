/**
 * Turns stored results into the comparisons that the documentation shows. A comparison divides the two
 * medians as they are printed, so a reader who divides them gets the same factor.
 */
import { figure, shownRatio } from '../figure-text.ts'
import type { Finding } from '../finding.ts'
import { labelOf } from './labels.ts'
import { Quantity } from './matrix/goals.ts'
import type { Result } from './report.ts'

export interface Comparison {
  result: Result
  finding: Finding
  label: string
  kind: 'throughput' | 'CPU time' | 'memory' | 'time'
  /** Above 1 if Loggerhead is better, whether that means more or less. 0 if only the peer could keep up. */
  advantage: number
}

/** These findings describe the client, and are neither good nor bad. */
const aboutClient: readonly string[] = [Quantity.clientCores, Quantity.clientShare]

function kindOf({ what, unit }: Finding): Comparison['kind'] | undefined {
  if (unit === '' || aboutClient.includes(what)) return undefined
  if (unit.endsWith('/s')) return 'throughput'
  if (what.includes('CPU')) return 'CPU time'
  if (unit === 'MB') return 'memory'
  if (unit === 'ms') return 'time'
  throw new Error(`it is unknown whether more ${unit} are better for "${what}"`)
}

/** Returns a comparison for each finding that has figures of a peer. */
export function comparisonsOf(results: readonly Result[]): Comparison[] {
  return results.flatMap(result =>
    result.findings.flatMap(finding => {
      const kind = finding.theirs.length > 0 && kindOf(finding)
      if (!kind) return []
      const ratio = shownRatio(finding)
      const advantage = finding.ours.length === 0 ? 0 : kind === 'throughput' ? ratio : 1 / ratio
      return [{ result, finding, kind, advantage, label: labelOf(result.id, finding.what) }]
    }),
  )
}

/** Tells whether the peer is Apache Kafka with its default settings. */
export const isWithKafka = ({ finding }: Comparison) => finding.peer === undefined

/** Returns the comparisons in which Kafka is better by at least this factor, the worst first. */
export const lossesOf = (all: readonly Comparison[], factor: number) =>
  all.filter(one => isWithKafka(one) && one.advantage <= 1 / factor).sort((a, b) => a.advantage - b.advantage)

/** Returns the worst loss of each kind. */
export const worstOf = (all: readonly Comparison[]) =>
  [...Map.groupBy(lossesOf(all, 1.01), ({ kind }) => kind).values()].map(([worst]) => worst!)

export function advantageText(advantage: number): string {
  if (advantage === 0) return 'overloaded'
  const factor = figure(Math.max(advantage, 1 / advantage))
  return factor === '1.00' ? 'equal' : `${factor}× ${advantage > 1 ? 'better' : 'worse'}`
}

const caveats: readonly [mark: string, applies: RegExp, text: string][] = [
  ['†', /Kafka \d+ s \(not enough\)/, 'Kafka had not finished warming up, which favours Loggerhead.'],
  ['‡', /Loggerhead \d+ s \(not enough\)/, 'Loggerhead had not finished warming up.'],
  ['§', /^$/, 'Measured without a separate warm-up.'],
]

/** Returns a label, followed by marks unless both sides were warm. */
export function marked(label: string, { warmUp }: Result): string {
  const marks = caveats.filter(([, applies]) => applies.test(warmUp)).map(([mark]) => mark)
  return `${label} ${marks.join('')}`.trimEnd()
}

/** Explains the marks that these results have. */
export const footnotesOf = (results: readonly Result[]) =>
  caveats
    .filter(([, applies]) => results.some(({ warmUp }) => applies.test(warmUp)))
    .map(([mark, , text]) => `${mark} ${text}`)
    .join(' ')
