/**
 * Implements the assignors: the strategies by which partitions are distributed among the members of a classic
 * group.
 *
 * In the classic protocol the broker does not assign partitions. It chooses one client as the leader of the
 * group, and the leader calls one of these functions. The functions are pure. They assign partitions like the
 * assignors of the same names in Kafka's Java client.
 */
import type { TopicPartition } from './topic-partition.ts'

/** A member of the group and the topics that it subscribes to. */
export interface Subscriber {
  readonly memberId: string
  readonly topics: readonly string[]
}

export const assignors = { range: assignRanges, roundrobin: assignRoundRobin } as const
export type AssignorName = keyof typeof assignors

/**
 * Divides each topic separately into ranges of consecutive partitions, one range per subscriber. If the
 * partitions do not divide evenly, the first subscribers, by member id, get one partition more than the
 * others.
 */
function assignRanges(
  members: readonly Subscriber[],
  partitionCounts: ReadonlyMap<string, number>,
): Map<string, TopicPartition[]> {
  const assigned = nothingFor(members)
  for (const topic of topicsOf(members)) {
    const count = partitionCounts.get(topic) ?? 0
    const subscribers = sorted(members.filter(({ topics }) => topics.includes(topic)))
    const share = Math.floor(count / subscribers.length)
    const larger = count % subscribers.length
    let next = 0
    for (const [index, { memberId }] of subscribers.entries()) {
      const end = next + share + (index < larger ? 1 : 0)
      for (; next < end; next++) assigned.get(memberId)!.push({ topic, partition: next })
    }
  }
  return assigned
}

/** Assigns the partitions of all topics in turn, each to the next member that subscribes to the topic. */
function assignRoundRobin(
  members: readonly Subscriber[],
  partitionCounts: ReadonlyMap<string, number>,
): Map<string, TopicPartition[]> {
  const assigned = nothingFor(members)
  const ring = sorted(members)
  let turn = 0
  for (const topic of topicsOf(members)) {
    for (let partition = 0; partition < (partitionCounts.get(topic) ?? 0); partition++) {
      while (!ring[turn % ring.length]!.topics.includes(topic)) turn++
      assigned.get(ring[turn % ring.length]!.memberId)!.push({ topic, partition })
      turn++
    }
  }
  return assigned
}

function nothingFor(members: readonly Subscriber[]): Map<string, TopicPartition[]> {
  return new Map(members.map(({ memberId }) => [memberId, []]))
}

function topicsOf(members: readonly Subscriber[]): string[] {
  return [...new Set(members.flatMap(({ topics }) => topics))].sort()
}

function sorted(members: readonly Subscriber[]): Subscriber[] {
  return [...members].sort((a, b) => (a.memberId < b.memberId ? -1 : 1))
}
