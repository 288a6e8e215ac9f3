/** One member of a classic group. */
import { estimateHeapBytes, MEMBER_BYTES } from '../group-memory.ts'
import type { RebalanceParticipant } from '../rebalances/event.ts'
import type { JoinInput, MemberProtocol } from './group-input.ts'

/** A member's subscription and assignment, and its waiting requests. */
export interface ClassicMember {
  readonly id: string
  readonly groupInstanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  rebalanceTimeoutMs: number
  sessionTimeoutMs: number
  protocols: readonly MemberProtocol[]
  /** Only `Membership` changes `protocols` and `assignment`. */
  assignment: Buffer
  /** Id of the waiting JoinGroup request, or null. */
  joinRequest: number | null
  /** Id of the waiting SyncGroup request, or null. */
  syncRequest: number | null
  /** True until the first JoinGroup is answered. Until then the client cannot send heartbeats. */
  isNew: boolean
  /**
   * End of the session, on the monotonic clock. Infinity if this time has passed while a request of the
   * member was waiting, because a waiting request counts as a heartbeat.
   */
  sessionDeadline: number
}

export const NO_BYTES: Buffer = Buffer.alloc(0)

/** Creates a member whose first JoinGroup request is waiting for its response. */
export function newClassicMember(id: string, input: JoinInput): ClassicMember {
  return {
    id,
    groupInstanceId: input.groupInstanceId,
    clientId: input.clientId,
    clientHost: input.clientHost,
    rebalanceTimeoutMs: input.rebalanceTimeoutMs,
    sessionTimeoutMs: input.sessionTimeoutMs,
    protocols: input.protocols,
    assignment: NO_BYTES,
    joinRequest: input.requestId,
    syncRequest: null,
    isNew: true,
    sessionDeadline: Number.POSITIVE_INFINITY,
  }
}

/** The group makes a set of the names in a subscription, which can take this many times their bytes. */
const SUBSCRIPTION_FACTOR = 8

/** Estimates the memory of a member without its assignment, or of the one that a join would make. */
export function classicMemberBytes({
  groupInstanceId,
  clientId,
  protocols,
}: Pick<ClassicMember, 'groupInstanceId' | 'clientId' | 'protocols'>): number {
  let bytes = MEMBER_BYTES + estimateHeapBytes(groupInstanceId) + estimateHeapBytes(clientId)
  for (const { name, metadata } of protocols)
    bytes += estimateHeapBytes(name) + estimateHeapBytes(metadata) + SUBSCRIPTION_FACTOR * metadata.length
  return bytes
}

export function classicParticipantOf(member: ClassicMember): RebalanceParticipant {
  const { id: memberId, groupInstanceId: instanceId, clientId, clientHost, assignment } = member
  return { memberId, instanceId, clientId, clientHost, assignment }
}

export function protocolMetadataOf(
  member: Pick<ClassicMember, 'protocols'>,
  protocolName: string | null,
): Buffer {
  return member.protocols.find(({ name }) => name === protocolName)?.metadata ?? NO_BYTES
}

/** Returns whether the member already offers the same protocols with the same metadata, in the same order. */
export function hasSameProtocols(member: ClassicMember, protocols: readonly MemberProtocol[]): boolean {
  return (
    member.protocols.length === protocols.length &&
    member.protocols.every(
      ({ name, metadata }, i) => name === protocols[i]!.name && metadata.equals(protocols[i]!.metadata),
    )
  )
}
