/** A row is one comparison. It has a few findings, each of which is a line of the table. */
import { figure } from '../../figure-text.ts'
import { type Finding, type Must, median, ratios } from '../../finding.ts'
import type { Bench } from '../bench.ts'

export interface Row {
  id: string
  title: string
  /** Further names by which `--rows` selects it, together with others. */
  sets?: readonly string[]
  /** Whether only its id and its sets select it, and neither its group nor the default run. */
  isOnRequest?: boolean
  measure(bench: Bench): Promise<Finding[]>
}

export const atLeast = (ratio: number, aim?: number): Must => ({
  of: 'ratio',
  atLeast: ratio,
  ...(aim && { aim }),
})
export const atMost = (ratio: number, aim?: number): Must => ({
  of: 'ratio',
  atMost: ratio,
  ...(aim && { aim }),
})

/** The results of the rounds. */
export interface Samples<T> {
  ours: readonly T[]
  kafka?: readonly T[]
  limit?: readonly T[]
}

/** The names and units of the figures in a report of the load generator. */
const quantities = {
  requestsPerSecond: ['throughput', 'requests/s'],
  megabytesPerSecond: ['throughput', 'MB/s'],
  cpuSecondsPerGB: ['CPU time', 's/GB'],
  cpuMicrosecondsPerRequest: ['CPU time', 'µs/request'],
  p50Ms: ['p50', 'ms'],
  p99Ms: ['p99', 'ms'],
} as const

/** Returns the finding for a figure of the load generator. `more` adds a goal, or changes the name. */
export function finding<Key extends keyof typeof quantities>(
  samples: Samples<Record<Key, number>>,
  key: Key,
  more: Partial<Finding> = {},
): Finding {
  const [what, unit] = quantities[key]
  return { what, unit, ...figures(samples, report => report[key]), ...more }
}

/** Returns the finding whose limit is the bare server in Node. Its note compares that server with Kafka. */
export function besideNode<Key extends keyof typeof quantities>(
  { ours, kafka = [], node }: Samples<Record<Key, number>> & { node: readonly Record<Key, number>[] },
  key: Key,
): Finding {
  const ratio = median(ratios(finding({ ours: node, kafka }, key)))
  const note = `that server has ${figure(ratio)} × Kafka's`
  return finding({ ours, limit: node }, key, { what: 'beside the bare server in Node', note })
}

/** Takes one figure from each result. */
export function figures<T>({ ours, kafka = [], limit }: Samples<T>, of: (result: T) => number) {
  return { ours: ours.map(of), theirs: kafka.map(of), ...(limit && { limit: limit.map(of) }) }
}
