/**
 * Compares the assignments before and after a rebalance, and finds which partitions went from whom to whom.
 *
 * Invariant: the work and the result are bounded, whatever the leader of a classic group has sent.
 */
import { namesOf, readAssignment } from '../consumer/embedded-protocol.ts'
import type { Group } from '../group.ts'
import { listsOf } from '../heartbeat/assignment.ts'
import { Role } from '../streams/streams-records.ts'
import type { TopicDirectory } from '../topic-directory.ts'
import type { Participant } from './event.ts'

/** The partitions that one member has passed to another. If `from` equals `to`, the member has kept them. */
export interface Flow<Member> {
  /** Null if nobody had the partitions, or nobody has them now. */
  readonly from: Member | null
  readonly to: Member | null
  readonly isKept: boolean
  count: number
  /** The first of the partitions. In a streams group, the active tasks, and `topic` is their subtopology. */
  samples: { readonly topic: string; readonly partitions: number[] }[]
}

type Kind = Pick<Group, 'type' | 'protocolType'>
/** The owners of each partition of each topic. In a share group, a partition has several. */
type Owners = Map<string, Map<number, Participant[]>>

const PARTITIONS_MAX = 10_000
const SAMPLES_MAX = { topics: 3, partitions: 12 }

/** Returns undefined if an assignment is too large or cannot be read, such as that of Kafka Connect. */
export function flowsOf(
  group: Kind,
  topics: TopicDirectory,
  before: readonly Participant[],
  after: readonly Participant[],
): Flow<Participant>[] | undefined {
  const [old, present] = [ownersOf(group, topics, before), ownersOf(group, topics, after)]
  if (!old || !present) return undefined
  const flows = new Map<Participant | null, Map<Participant | null, Flow<Participant>>>()
  const add = (from: Participant | null, to: Participant | null, topic: string, partition: number) => {
    const targets = entryOf(flows, from, () => new Map<Participant | null, Flow<Participant>>())
    const isKept = from !== null && to !== null && nameOf(from) === nameOf(to)
    const flow = entryOf(targets, to, () => ({ from, to, isKept, count: 0, samples: [] }))
    flow.count++
    const { samples } = flow
    if (samples.at(-1)?.topic !== topic && samples.length < SAMPLES_MAX.topics)
      samples.push({ topic, partitions: [] })
    const last = samples.at(-1)!
    if (last.topic === topic && last.partitions.length < SAMPLES_MAX.partitions)
      last.partitions.push(partition)
  }
  for (const topic of keysOf(old, present).sort()) {
    const [had, have] = [old.get(topic), present.get(topic)]
    for (const partition of keysOf(had, have).sort((a, b) => a - b))
      for (const [from, to] of pairsOf(had?.get(partition) ?? [], have?.get(partition) ?? []))
        add(from, to, topic, partition)
  }
  return [...flows.values()].flatMap(targets => [...targets.values()])
}

/** Pairs each old owner of a partition with itself if it still is one, and otherwise with a new owner. */
function pairsOf(old: Participant[], present: Participant[]): [Participant | null, Participant | null][] {
  if (old.length <= 1 && present.length <= 1) return [[old[0] ?? null, present[0] ?? null]]
  const losers = new Map(old.map(member => [nameOf(member), member]))
  const pairs: [Participant | null, Participant | null][] = []
  const winners = present.filter(member => {
    const same = losers.get(nameOf(member))
    if (same) pairs.push([same, member])
    return !losers.delete(nameOf(member))
  })
  for (const loser of losers.values()) pairs.push([loser, winners.pop() ?? null])
  for (const winner of winners) pairs.push([null, winner])
  return pairs
}

function ownersOf(group: Kind, topics: TopicDirectory, members: readonly Participant[]): Owners | undefined {
  const owners: Owners = new Map()
  let count = 0
  for (const member of members) {
    const owned = partitionsOf(group, topics, member)
    if (!owned) return undefined
    for (const { topic, partitions } of owned) {
      count += Math.max(1, partitions.length)
      if (count > PARTITIONS_MAX) return undefined
      const ofTopic = entryOf(owners, topic, () => new Map<number, Participant[]>())
      for (const partition of partitions) entryOf(ofTopic, partition, () => []).push(member)
    }
  }
  return owners
}

function partitionsOf({ type, protocolType }: Kind, topics: TopicDirectory, { assignment }: Participant) {
  if (Buffer.isBuffer(assignment))
    return protocolType === 'consumer' ? readAssignment(assignment)?.assignedPartitions : undefined
  if (type !== 'streams') return namesOf(assignment, topics)
  return listsOf(assignment)
    .filter(({ key }) => key[0] === Role.ACTIVE)
    .map(({ key, partitions }) => ({ topic: key.slice(1), partitions }))
}

/** A static member stays the same one when it gets another member id. */
function nameOf({ instanceId, memberId }: Participant): string {
  return instanceId ?? memberId
}

function keysOf<Key>(one: Map<Key, unknown> | undefined, other: Map<Key, unknown> | undefined): Key[] {
  return [...new Set([...(one?.keys() ?? []), ...(other?.keys() ?? [])])]
}

function entryOf<Key, Value>(map: Map<Key, Value>, key: Key, create: () => Value): Value {
  if (!map.has(key)) map.set(key, create())
  return map.get(key)!
}
