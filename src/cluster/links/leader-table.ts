/**
 * Keeps track of who leads which group, as the leaders themselves say.
 *
 * Each broker tells all others which groups it leads, in which term, and which replicas are in sync. It sends
 * the whole list when a connection begins, and changes afterwards. So every broker can name the leader of a
 * partition that it does not have. For brokers that it cannot reach, see `gossip/leader-hints`.
 *
 * If two brokers claim the same group, the one with the newer term leads: the other has not heard of it yet.
 *
 * Every broker has a claim for each partition of the cluster. So the claims are small, and no method looks at
 * more of them than one broker has made.
 */
import { Interner } from '../../base/collections/interner.ts'
import { addToSet } from '../../base/collections/maps.ts'
import { Subscribers } from '../../base/subscribers.ts'
import type { DecodedOf } from '../../protocol/schema.ts'
import { readUuid } from '../../protocol/uuid.ts'
import type { LogIdentity } from '../../storage/journal/journal-entry.ts'
import { encodePeerMessage, FrameKind } from './peer-frame.ts'
import { groupFields, LeaderClaims as LeadersMessage, namedGroup } from './peer-messages.ts'

export interface LeaderClaim {
  readonly group: LogIdentity
  readonly nodeId: number
  readonly term: number
  /** Ids of the brokers whose replicas are in sync. Never empty. */
  readonly inSync: readonly number[]
}

/** A claim for a partition that the reader already knows. `incarnation` is that of the claimed log. */
export interface KnownLeader extends Omit<LeaderClaim, 'group'> {
  readonly incarnation: number
}

/** How far a broker's claims are known. `run` is random for each process, and `number` counts its changes. */
export interface ClaimsVersion {
  readonly run: number
  readonly number: number
}

interface Entry extends KnownLeader {
  readonly topic: TopicClaims
  readonly partition: number
}

/** The claims for the partitions of one topic. It has at least one. */
interface TopicClaims {
  readonly topicId: string
  readonly topicIdBytes: Buffer
  readonly entries: (Entry | undefined)[]
  count: number
  revision: number
}

export class LeaderTable {
  readonly #byTopic = new Map<string, TopicClaims>()
  readonly #byBroker = new Map<number, Set<Entry>>()
  readonly #lists = new Interner<readonly number[]>(ids => ids.join(), { compact: ids => ids.slice() })
  #revision = 0
  /** Called when the leader of a group, its term or its replicas in sync have changed. */
  readonly onChange = new Subscribers<
    [topicId: string, partition: number, before: KnownLeader | undefined, after: KnownLeader | undefined]
  >()

  find(group: LogIdentity): LeaderClaim | undefined {
    const leader = this.of(readUuid(group.topicId, 0), group.partition)
    if (leader?.incarnation !== group.incarnation) return undefined
    return { group, nodeId: leader.nodeId, term: leader.term, inSync: leader.inSync }
  }

  /** Like `find`, but allocates nothing, and leaves it to the caller to compare the incarnation. */
  of(topicId: string, partition: number): KnownLeader | undefined {
    return this.#byTopic.get(topicId)?.entries[partition]
  }

  /** Returns a number that is the same as before only if the claims for a topic are. */
  revisionOf(topicId: string): number {
    return this.#byTopic.get(topicId)?.revision ?? 0
  }

  /** Returns all groups that a broker leads. */
  ledBy(nodeId: number): LeaderClaim[] {
    return Array.from(this.#byBroker.get(nodeId) ?? [], ({ topic, partition, incarnation, term, inSync }) => {
      return { group: { topicId: topic.topicIdBytes, partition, incarnation }, nodeId, term, inSync }
    })
  }

  /** Takes in what a broker says of a group. An empty `inSync` means that it no longer leads the group. */
  claim({ group, nodeId, term, inSync: ids }: LeaderClaim): void {
    const { partition, incarnation } = group
    const topicId = readUuid(group.topicId, 0)
    const known = this.#byTopic.get(topicId)?.entries[partition]
    if (known && (known.incarnation - incarnation || known.term - term) > 0) return
    const isSameLeader = known?.nodeId === nodeId && known.incarnation === incarnation
    if (ids.length === 0) {
      if (isSameLeader) this.#replace(known.topic, partition, undefined)
      return
    }
    const inSync = this.#lists.intern(ids)
    if (isSameLeader && known.term === term && known.inSync === inSync) return
    const topic = this.#claimsFor(topicId)
    this.#replace(topic, partition, { topic, partition, incarnation, nodeId, term, inSync })
  }

  /** Forgets what a broker leads, because it cannot be reached, or because its whole list follows. */
  forget(nodeId: number): void {
    for (const { topic, partition } of this.#byBroker.get(nodeId) ?? [])
      this.#replace(topic, partition, undefined)
    this.#byBroker.delete(nodeId)
  }

  /** Takes in a list that another broker has sent, and returns its claims. */
  receive(
    nodeId: number,
    { isComplete, groups }: Omit<DecodedOf<typeof LeadersMessage>, keyof ClaimsVersion>,
  ): LeaderClaim[] {
    if (isComplete) this.forget(nodeId)
    const claims = groups.map(one => {
      const { term, inSync } = one
      return { group: namedGroup(one), nodeId, term, inSync }
    })
    for (const claim of claims) this.claim(claim)
    return claims
  }

  #claimsFor(topicId: string): TopicClaims {
    const known = this.#byTopic.get(topicId)
    if (known) return known
    // A slice of Node's pool would keep the whole pool in memory.
    const topicIdBytes = Buffer.alloc(16, topicId, 'base64url')
    const topic = { topicId, topicIdBytes, entries: [], count: 0, revision: 0 }
    this.#byTopic.set(topicId, topic)
    return topic
  }

  #replace(topic: TopicClaims, partition: number, after: Entry | undefined): void {
    const before = topic.entries[partition]
    topic.entries[partition] = after
    topic.revision = ++this.#revision
    if (before) {
      this.#byBroker.get(before.nodeId)!.delete(before)
      topic.count--
    }
    if (after) {
      addToSet(this.#byBroker, after.nodeId, after)
      topic.count++
    }
    if (topic.count === 0) this.#byTopic.delete(topic.topicId)
    this.onChange.notify(topic.topicId, partition, before, after)
  }
}

/** Encodes claims of this broker for the others. */
export function encodeClaims(
  claims: Iterable<LeaderClaim>,
  isComplete: boolean,
  version: ClaimsVersion,
): Buffer[] {
  const groups = Array.from(claims, claimFields)
  return encodePeerMessage(FrameKind.LEADERS, LeadersMessage, { isComplete, groups, ...version })
}

/** Returns the fields of a claim in a message. */
export function claimFields({ group, term, inSync }: LeaderClaim) {
  return { ...groupFields(group, term), inSync }
}
