/**
 * The voters of a group, under a version number.
 *
 * The metadata log decides who votes, and not the group's own log ("logless reconfiguration", Schultz et al.,
 * OPODIS 2021). Neighbouring versions differ by one voter, so a majority of one and a majority of the next
 * always have a voter in common.
 */

/**
 * One stay of a replica in its group. A replica that is removed and added again gets a new id, so that
 * nothing said by or about its earlier stay is believed.
 */
export type ReplicaId = string

export interface Voters {
  /** Grows with each change. */
  readonly version: number
  readonly members: readonly ReplicaId[]
  /** Replicas that receive the log, but neither vote nor count for a commit. */
  readonly learners: readonly ReplicaId[]
}

/** Number by which a forced change increases the version of the voters. */
export const FORCED_STEP = 1_000

/** Returns whether a forced change was made between two versions of the voters. */
export function isForcedBetween(earlier: number, later: number): boolean {
  return later - earlier >= FORCED_STEP
}

/** Returns the greatest value that a majority of the voters has reached. */
export function majorityValue({ members }: Voters, reached: (id: ReplicaId) => number): number {
  if (members.length === 1) return reached(members[0]!)
  // Hot path: for three or five values, an insertion sort is several times as fast as `Array.sort`.
  const values: number[] = []
  for (const id of members) {
    const value = reached(id)
    let at = values.length
    for (; at > 0 && values[at - 1]! < value; at--) values[at] = values[at - 1]!
    values[at] = value
  }
  return values[members.length >> 1] ?? Number.NEGATIVE_INFINITY
}

/** Tells whether more than half of the voters pass the test. */
export function isMajority({ members }: Voters, passes: (id: ReplicaId) => boolean): boolean {
  let count = 0
  for (const id of members) if (passes(id)) count++
  return count * 2 > members.length
}
