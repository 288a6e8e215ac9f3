/**
 * A finding is one quantity together with its goal. The quantity is measured in several rounds. Each round
 * measures both sides: our software (`ours`), and what it is compared with (`theirs`), such as Apache Kafka.
 *
 * The ratio of the two sides is computed for each round, because a slow moment of the machine then affects
 * both sides. The median of these ratios is compared with the goal.
 */
export interface Must {
  /**
   * `ratio`: the goal applies to our figure divided by the figure that it is compared with. `limit`: to our
   * figure divided by what the machine allows. `value`: to our figure alone.
   */
  of: 'ratio' | 'limit' | 'value'
  atLeast?: number
  atMost?: number
  /** Another goal that suffices too. */
  or?: Must
  /** A bound beyond the goal that is worth further work. To miss it is no failure. */
  aim?: number
}

export interface Finding {
  what: string
  unit: string
  ours: readonly number[]
  theirs: readonly number[]
  /** The name of the other side, if that is not the usual one of the benchmark. */
  peer?: string
  /** The limit of the machine: the quantity without a broker. */
  limit?: readonly number[]
  must?: Must
  note?: string
}

export function median(samples: readonly number[]): number {
  const sorted = [...samples].sort((a, b) => a - b)
  const middle = sorted.length >> 1
  if (sorted.length === 0) return Number.NaN
  return sorted.length % 2 === 1 ? sorted[middle]! : (sorted[middle - 1]! + sorted[middle]!) / 2
}

export function ratios({ ours, theirs }: Pick<Finding, 'ours' | 'theirs'>): number[] {
  return ours.slice(0, theirs.length).map((value, round) => value / theirs[round]!)
}

export const ratiosToLimit = ({ ours, limit = [] }: Finding) => ratios({ ours, theirs: limit })

export type Verdict = 'pass' | 'fail' | '–'

export function verdict(finding: Finding): Verdict {
  if (!finding.must) return '–'
  return meets(finding, finding.must) ? 'pass' : 'fail'
}

/** Tells whether the rounds disagree: at least a third of them meet the goal, and a third miss it. */
export function isUndecided(finding: Finding): boolean {
  const { ours, theirs, limit = [] } = finding
  const misses = ours.filter((value, round) => {
    const only = (samples: readonly number[]) => samples.slice(round, round + 1)
    return verdict({ ...finding, ours: [value], theirs: only(theirs), limit: only(limit) }) === 'fail'
  }).length
  return 3 * Math.min(misses, ours.length - misses) >= ours.length
}

export function meetsAim(finding: Finding): boolean {
  if (finding.must?.aim === undefined) return false
  const { of, aim, atLeast } = finding.must
  return meets(finding, atLeast === undefined ? { of, atMost: aim } : { of, atLeast: aim })
}

/** Returns the figure that a goal applies to. */
export const judged = (finding: Finding, of: Must['of']) =>
  median({ ratio: ratios(finding), limit: ratiosToLimit(finding), value: finding.ours }[of])

function meets(finding: Finding, must: Must): boolean {
  const value = judged(finding, must.of)
  const { atLeast = Number.NEGATIVE_INFINITY, atMost = Number.POSITIVE_INFINITY, or } = must
  return (value >= atLeast && value <= atMost) || (or !== undefined && meets(finding, or))
}
