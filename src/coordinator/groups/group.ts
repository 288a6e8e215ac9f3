/**
 * The interface between a partition of `__consumer_offsets` and a group of any type. Committed offsets, their
 * expiry and transactions work with this interface alone.
 *
 * All types share one namespace of group ids. A group without members can change its type, and keeps its
 * offsets, unless it is a share group.
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { KeyedRecord } from '../../protocol/logged-entry.ts'
import type { DescribedGroup } from '../../protocol/messages/describe-groups.ts'

/**
 * In a `classic` group, one member assigns the partitions. In a `consumer` group (KIP-848), a `share` group
 * (KIP-932) and a `streams` group (KIP-1071), the coordinator does.
 */
export type GroupType = 'classic' | 'consumer' | 'share' | 'streams'

export interface Group {
  readonly id: string
  readonly type: GroupType
  /** The state in Kafka's spelling. A group of any type is `Empty` when it has no members. */
  readonly state: string
  /** Null if the group has never had a member. */
  readonly protocolType: string | null
  /** The generation of a classic group, or the group epoch of any other. */
  readonly generation: number
  /** Number of members. */
  readonly size: number
  /** An estimate of the memory that the group takes. Its cost does not grow with the members. */
  readonly bytes: number
  /** True if the group has members, expects one, or must not expire. */
  readonly isInUse: boolean
  /** Time on the monotonic clock at which the group has something to do. It may be earlier than necessary. */
  readonly wakeAt: number
  isSubscribedTo(topic: string): boolean
  /** Returns NONE if a client may commit offsets, and otherwise the error code. */
  checkCommit(claim: MemberClaim, now: GroupTime, commit: OffsetCommitInput): number
  /**
   * Returns the time from which the retention time counts for an offset of a topic that the group is not
   * subscribed to. Returns undefined if the offset must not expire.
   */
  retentionStart(commitTimestamp: number): number | undefined
  /** Returns the group as DescribeGroups shows it. */
  describe(): ClassicDescription
  /** Returns the records that restore the whole group. */
  records(): KeyedRecord[]
  /** Returns the records that delete the group, but not its offsets, in the order that Kafka requires. */
  tombstones(): KeyedRecord[]
}

export interface GroupTime {
  /** Time on the monotonic clock, for deadlines. */
  mono: number
  /** Time on the wall clock, for stored timestamps. */
  wall: number
}

/** The identity that a member claims in its requests. */
export interface MemberClaim {
  memberId: string
  groupInstanceId: string | null
  /** The generation, or the member epoch. */
  generationId: number
}

export interface OffsetCommitInput {
  readonly isTransactional: boolean
  /** Whether the version of the request knows member epochs, and the errors that came with them. */
  readonly knowsEpochs: boolean
  readonly partitions: readonly CommittedPartition[]
}

export interface CommittedPartition {
  readonly topic: string
  readonly topicId: string
  readonly partitionIndex: number
}

export type ClassicDescription = Omit<DescribedGroup, 'errorCode' | 'groupId'>

/**
 * Throws UNKNOWN_MEMBER_ID for a member whose group has been deleted or has become classic, so that it joins
 * again. Kafka's GROUP_ID_NOT_FOUND ends the client, although it has only been away for longer than its
 * session.
 */
export function requireGroupOfMember(memberEpoch: number, found: Group | undefined): void {
  if (memberEpoch > 0 && (found?.type ?? 'classic') === 'classic')
    throw new KafkaError('UNKNOWN_MEMBER_ID', "This member's group no longer exists.")
}

/** Returns the message of GROUP_ID_NOT_FOUND, for a request that needs a group of one type. */
export function notFoundText(groupId: string, wanted: GroupType, found: Group | undefined): string {
  if (!found) return `Group ${groupId} not found.`
  return `Group ${groupId} is not a ${wanted} group. It is a ${found.type} group.`
}
