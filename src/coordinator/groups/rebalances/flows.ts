/**
 * Compares the assignments before and after a rebalance, and finds which partitions went from whom to whom.
 *
 * Invariant: the work and the result are bounded, whatever the leader of a classic group has sent.
 */
import { readClassicAssignment, withTopicNames } from '../consumer/embedded-protocol.ts'
import type { Group } from '../group.ts'
import { itemListsOf } from '../heartbeat/assignment.ts'
import { TaskRole } from '../streams/streams-records.ts'
import type { TopicDirectory } from '../topic-directory.ts'
import type { RebalanceParticipant } from './event.ts'

/** The partitions that one member has passed to another. If `from` equals `to`, the member has kept them. */
export interface PartitionFlow<Member> {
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
type Owners = Map<string, Map<number, RebalanceParticipant[]>>

const NOBODY: readonly RebalanceParticipant[] = []
/** The comparison runs in one turn of the event loop. */
const PARTITIONS_MAX = 5_000
const SAMPLES_MAX = { topics: 3, partitions: 12 }

/** Returns undefined if an assignment is too large or cannot be read, such as that of Kafka Connect. */
export function flowsOf(
  group: Kind,
  topics: TopicDirectory,
  before: readonly RebalanceParticipant[],
  after: readonly RebalanceParticipant[],
): PartitionFlow<RebalanceParticipant>[] | undefined {
  const [old, present] = [ownersOf(group, topics, before), ownersOf(group, topics, after)]
  if (!old || !present) return undefined
  const flows = new Flows()
  for (const topic of [...new Set([...old.keys(), ...present.keys()])].sort()) {
    const had = old.get(topic)
    for (const [partition, owners] of present.get(topic) ?? []) {
      flows.addAll(had?.get(partition) ?? NOBODY, owners, topic, partition)
      had?.delete(partition)
    }
    for (const [partition, owners] of had ?? []) flows.addAll(owners, NOBODY, topic, partition)
  }
  return flows.all
}

class Flows {
  readonly all: PartitionFlow<RebalanceParticipant>[] = []
  readonly #bySource = new Map<
    RebalanceParticipant | null,
    Map<RebalanceParticipant | null, PartitionFlow<RebalanceParticipant>>
  >()

  /** Pairs each old owner of a partition with itself if it still is one, and otherwise with a new owner. */
  addAll(
    old: readonly RebalanceParticipant[],
    present: readonly RebalanceParticipant[],
    topic: string,
    partition: number,
  ): void {
    if (old.length <= 1 && present.length <= 1) {
      this.#add(old[0] ?? null, present[0] ?? null, topic, partition)
      return
    }
    const losers = new Map(old.map(member => [nameOf(member), member]))
    const winners = []
    for (const member of present) {
      const same = losers.get(nameOf(member))
      if (same) this.#add(same, member, topic, partition)
      else winners.push(member)
      losers.delete(nameOf(member))
    }
    for (const loser of losers.values()) this.#add(loser, winners.pop() ?? null, topic, partition)
    for (const winner of winners) this.#add(null, winner, topic, partition)
  }

  #add(
    from: RebalanceParticipant | null,
    to: RebalanceParticipant | null,
    topic: string,
    partition: number,
  ): void {
    const flow = this.#bySource.get(from)?.get(to) ?? this.#create(from, to)
    flow.count++
    const { samples } = flow
    const last = samples.at(-1)
    if (last?.topic === topic) {
      if (last.partitions.length < SAMPLES_MAX.partitions) last.partitions.push(partition)
    } else if (samples.length < SAMPLES_MAX.topics) samples.push({ topic, partitions: [partition] })
  }

  #create(
    from: RebalanceParticipant | null,
    to: RebalanceParticipant | null,
  ): PartitionFlow<RebalanceParticipant> {
    const isKept = from !== null && to !== null && nameOf(from) === nameOf(to)
    const flow = { from, to, isKept, count: 0, samples: [] }
    this.#bySource.set(from, (this.#bySource.get(from) ?? new Map()).set(to, flow))
    this.all.push(flow)
    return flow
  }
}

function ownersOf(
  group: Kind,
  topics: TopicDirectory,
  members: readonly RebalanceParticipant[],
): Owners | undefined {
  const owners: Owners = new Map()
  let count = 0
  for (const member of members) {
    const owned = partitionsOf(group, topics, member)
    if (!owned) return undefined
    const alone = [member]
    for (const { topic, partitions } of owned) {
      count += Math.max(1, partitions.length)
      if (count > PARTITIONS_MAX) return undefined
      const ofTopic = owners.getOrInsertComputed(topic, () => new Map())
      for (const partition of partitions) {
        const others = ofTopic.get(partition)
        if (others && others.length > 1) others.push(member)
        else ofTopic.set(partition, others ? [...others, member] : alone)
      }
    }
  }
  return owners
}

function partitionsOf(
  { type, protocolType }: Kind,
  topics: TopicDirectory,
  { assignment }: RebalanceParticipant,
) {
  if (Buffer.isBuffer(assignment))
    return protocolType === 'consumer' ? readClassicAssignment(assignment)?.assignedPartitions : undefined
  if (type !== 'streams') return withTopicNames(assignment, topics)
  return itemListsOf(assignment)
    .filter(({ key }) => key[0] === TaskRole.ACTIVE)
    .map(({ key, partitions }) => ({ topic: key.slice(1), partitions }))
}

/** A static member stays the same one when it gets another member id. */
function nameOf({ instanceId, memberId }: RebalanceParticipant): string {
  return instanceId ?? memberId
}
