/**
 * Checks the assignments, positions and committed offsets of a consumer group. The topic must have no gaps in
 * its offsets. The rules are:
 *
 * - A member receives records only from partitions that are assigned to it.
 * - While it keeps a partition, it receives consecutive offsets.
 * - It commits no offset beyond its position.
 * - After an assignment, it starts at or after every offset that was committed before. The members run on one
 *   machine, so their timestamps are comparable.
 */
import { commitsIn, type ToolEvent } from './tool-events.ts'

/** The events of one process, from its start to its end. */
export interface MemberRun {
  readonly member: string
  readonly events: readonly ToolEvent[]
}

export function findPositionViolations(runs: readonly MemberRun[]): string[] {
  const commits = runs.flatMap(({ events }) => commitsIn(events))
  const committedBefore = (timestamp: number, partition: number) =>
    commits
      .filter(commit => commit.partition === partition && commit.timestamp < timestamp)
      .reduce((highest, { offset }) => Math.max(highest, offset), 0)
  return runs.flatMap(({ member, events }) =>
    checkRun(events, committedBefore).map(violation => `${member} ${violation}`),
  )
}

function checkRun(
  events: readonly ToolEvent[],
  committedBefore: (timestamp: number, partition: number) => number,
): string[] {
  /** The partitions that the member has. `next` is undefined until their first record. */
  const assigned = new Map<number, { readonly committed: number; next?: number }>()
  /** These outlast a revocation, because a commit may be reported after it. */
  const positions = new Map<number, number>()
  const violations: string[] = []
  for (const event of events) {
    if (event.name === 'partitions_assigned')
      for (const { partition } of event.partitions)
        assigned.set(partition, { committed: committedBefore(event.timestamp, partition) })
    if (event.name === 'partitions_revoked')
      for (const { partition } of event.partitions) assigned.delete(partition)
    for (const { partition, offset } of commitsIn([event]))
      if (offset > (positions.get(partition) ?? 0))
        violations.push(`committed ${partition}@${offset}, which is beyond its position`)
    if (event.name !== 'record_data') continue
    const { partition, offset } = event
    const state = assigned.get(partition)
    if (!state) violations.push(`received ${partition}@${offset} without an assignment`)
    else if (state.next === undefined && offset < state.committed)
      violations.push(`resumed at ${partition}@${offset}, although ${state.committed} was committed`)
    else if (state.next !== undefined && offset !== state.next)
      violations.push(`received ${partition}@${offset} instead of ${state.next}`)
    if (state) state.next = offset + 1
    positions.set(partition, offset + 1)
  }
  return violations
}
