/** The stored form of a classic group, and its conversion. */

import type { groupMetadata } from '../../../protocol/internal/classic-group-records.ts'
import type { DecodedOf } from '../../../protocol/schema.ts'
import type { ClassicDescription } from '../group.ts'
import { type ClassicMember, NO_BYTES, protocolMetadataOf } from './classic-member.ts'

export type GroupRecord = DecodedOf<typeof groupMetadata.value>
export type MemberRecord = GroupRecord['members'][number]

export function toMemberRecord(member: ClassicMember, protocolName: string | null): MemberRecord {
  return {
    memberId: member.id,
    groupInstanceId: member.groupInstanceId,
    clientId: member.clientId,
    clientHost: member.clientHost,
    rebalanceTimeout: member.rebalanceTimeoutMs,
    sessionTimeout: member.sessionTimeoutMs,
    subscription: protocolMetadataOf(member, protocolName),
    assignment: member.assignment,
  }
}

/**
 * Restores a member from its record. Only the selected protocol was stored, so the member supports no other
 * protocol until it rejoins.
 */
export function fromMemberRecord(record: MemberRecord, protocolName: string | null): ClassicMember {
  return {
    id: record.memberId,
    groupInstanceId: record.groupInstanceId,
    clientId: record.clientId,
    clientHost: record.clientHost,
    rebalanceTimeoutMs: record.rebalanceTimeout < 0 ? record.sessionTimeout : record.rebalanceTimeout,
    sessionTimeoutMs: record.sessionTimeout,
    protocols: [{ name: protocolName ?? '', metadata: record.subscription }],
    assignment: record.assignment,
    joinRequest: null,
    syncRequest: null,
    isNew: false,
    sessionDeadline: Number.POSITIVE_INFINITY,
  }
}

/**
 * Returns a group for DescribeGroups. Subscriptions are included only if the group is stable, because only
 * then has it agreed on a protocol.
 */
export function describeClassicGroup(
  groupState: string,
  protocolType: string | null,
  protocolName: string | null,
  members: Iterable<ClassicMember>,
): ClassicDescription {
  const isStable = groupState === 'Stable'
  return {
    groupState,
    protocolType: protocolType ?? '',
    protocolData: isStable ? (protocolName ?? '') : '',
    members: Array.from(members, member => ({
      memberId: member.id,
      groupInstanceId: member.groupInstanceId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      memberMetadata: isStable ? protocolMetadataOf(member, protocolName) : NO_BYTES,
      memberAssignment: member.assignment,
    })),
  }
}

/**
 * Returns an upper bound for the size of a member in the group's record. The group uses it to refuse
 * assignments that are too large to be stored.
 */
export function recordBytesMax(member: ClassicMember, protocolName: string | null): number {
  const { id, groupInstanceId, clientId, clientHost } = member
  const characters = id.length + (groupInstanceId?.length ?? 0) + clientId.length + clientHost.length
  return (
    3 * characters +
    protocolMetadataOf(member, protocolName).length +
    member.assignment.length +
    MEMBER_FIXED_BYTES
  )
}

/** Upper bound for the total size of a member's fixed-size fields, in bytes. */
const MEMBER_FIXED_BYTES = 64
