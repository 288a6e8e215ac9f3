/** Defines the costs of a request, and compares them with the recorded ones. */

const NAMES = {
  systemCalls: 'system calls',
  syncs: 'syncs',
  frames: 'frames between brokers',
  allocatedBytes: 'allocated bytes',
  pageFaults: 'page faults',
} as const
type Kind = keyof typeof NAMES
const KINDS = Object.keys(NAMES) as Kind[]

/** Page faults also depend on when the heap grows, so only a change of more than 256 KiB counts. */
const NOISE: Partial<Costs> = { pageFaults: 64 }

export type Costs = Readonly<Record<Kind, number>>

/** Joins several costs into one, kind by kind. */
export function combine(all: readonly Costs[], join: (values: number[]) => number): Costs {
  return Object.fromEntries(KINDS.map(kind => [kind, join(all.map(costs => costs[kind]))])) as Costs
}

/**
 * Returns a sentence for each cost that has grown by a tenth or more, and for each that has fallen so far.
 */
export function compare(recorded: Costs, now: Costs): { grown: string[]; fallen: string[] } {
  const changed = KINDS.filter(kind => {
    const change = Math.abs(now[kind] - recorded[kind])
    return change > (NOISE[kind] ?? 0) && change * 10 >= recorded[kind] - 1e-9
  })
  const sentence = (kind: Kind) => `${now[kind]} ${NAMES[kind]} for each request instead of ${recorded[kind]}`
  return {
    grown: changed.filter(kind => now[kind] > recorded[kind]).map(sentence),
    fallen: changed.filter(kind => now[kind] < recorded[kind]).map(sentence),
  }
}

export function describeCosts(costs: Costs): string {
  return KINDS.map(kind => `${costs[kind]} ${NAMES[kind]}`).join(', ')
}
