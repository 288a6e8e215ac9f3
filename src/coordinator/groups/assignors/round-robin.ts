/**
 * The assignor of share groups. It deals the partitions of each topic out to its subscribers, in turn.
 *
 * A partition gets several members, so that it goes on while one of them is busy with a slow job, or dead.
 * In Kafka it has a single member if there are enough partitions. A move costs nothing, because members need
 * not give a partition up, so this assignor does not try to avoid moves.
 */
import { addToSet } from '../../../base/collections/maps.ts'
import type { TargetAssignment } from '../heartbeat/assignment.ts'
import type { SlicedWork } from '../heartbeat/pace.ts'

export interface RoundRobinTopic {
  readonly topicId: string
  readonly partitions: ReadonlySet<number>
  /** The positions of its subscribers in the list of members. */
  readonly readers: readonly number[]
}

/** With every partition for every member, sessions and records would grow with their product. */
const MEMBERS_PER_PARTITION = 3

/** Returns how many members each partition of a topic gets. All subscribers get at least one partition. */
export function membersPerPartition(partitions: number, readers: number): number {
  return Math.min(readers, Math.max(MEMBERS_PER_PARTITION, Math.ceil(readers / partitions)))
}

export function* assignRoundRobin(
  members: number,
  topics: readonly RoundRobinTopic[],
): SlicedWork<TargetAssignment[]> {
  const targets = Array.from({ length: members }, () => new Map<string, Set<number>>())
  let turn = 0
  for (const { topicId, partitions, readers } of topics) {
    const copies = membersPerPartition(partitions.size, readers.length)
    for (const partition of partitions) {
      for (let i = 0; i < copies; i++)
        addToSet(targets[readers[turn++ % readers.length]!]!, topicId, partition)
      yield
    }
  }
  return targets
}
