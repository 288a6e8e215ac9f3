/** The requests that a classic group handles. */
import type { MemberClaim } from '../group.ts'

export interface MemberProtocol {
  readonly name: string
  readonly metadata: Buffer
}

export interface JoinInput {
  requestId: number
  memberId: string
  /** The id that the member gets if it is new. */
  newMemberId: string
  groupInstanceId: string | null
  clientId: string
  clientHost: string
  protocolType: string
  protocols: readonly MemberProtocol[]
  sessionTimeoutMs: number
  rebalanceTimeoutMs: number
  /**
   * True if a new dynamic member must first request a member id (KIP-394, from version 4 of JoinGroup on).
   */
  requiresMemberId: boolean
  /** True if the client understands `skipAssignment` (KIP-814, from version 9 of JoinGroup on). */
  supportsSkippingAssignment: boolean
  reason: string | null
}

export interface SyncInput extends MemberClaim {
  requestId: number
  protocolType: string | null
  protocolName: string | null
  assignments: readonly { memberId: string; assignment: Buffer }[]
}

export interface LeavingMember {
  memberId: string
  groupInstanceId: string | null
  reason: string | null
}

/** Returns the text for the log. */
export function describeLeavingMembers(leavers: readonly LeavingMember[]): string {
  const textOf = ({ memberId, groupInstanceId, reason }: LeavingMember) =>
    `${memberId || groupInstanceId} left (${reason ?? 'no reason given'})`
  return leavers.map(textOf).join(', ')
}
