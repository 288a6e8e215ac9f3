/**
 * The output of a classic group: responses, and the record to store.
 *
 * Responses use the field names of Kafka's schemas, and are the same for all versions of an API.
 */
import { ErrorCode } from '../../../protocol/errors.ts'
import type { JoinGroup } from '../../../protocol/messages/join-group.ts'
import type { SyncGroup } from '../../../protocol/messages/sync-group.ts'
import type { DecodedResponseOf } from '../../../protocol/schema.ts'
import type { RebalanceEvent } from '../rebalances/event.ts'
import { type ClassicMember, NO_BYTES, protocolMetadataOf } from './classic-member.ts'
import type { GroupRecord } from './group-record.ts'
import type { ClassicMembership } from './membership.ts'

export type JoinResponse = Omit<DecodedResponseOf<typeof JoinGroup>, 'throttleTimeMs'>
export type SyncResponse = Omit<DecodedResponseOf<typeof SyncGroup>, 'throttleTimeMs'>

export type GroupResponse =
  | { type: 'join'; requestId: number; response: JoinResponse }
  | { type: 'sync'; requestId: number; response: SyncResponse }

export interface GroupOutput {
  /** Record to append. Null if no change must be stored. */
  record: GroupRecord | null
  /** Responses to send when `record` and all earlier records of the group are durable. */
  answers: GroupResponse[]
  /** Messages for the broker's logger. */
  notes: string[]
  events: RebalanceEvent[]
}

export interface Generation {
  readonly id: number
  readonly type: string | null
  readonly protocol: string | null
}

/** Returns the response for a member of a new generation. Only the leader receives the list of members. */
export function acceptedJoin(
  member: ClassicMember,
  members: ClassicMembership,
  generation: Generation,
): JoinResponse {
  const others = members.leader === member.id ? Array.from(members.all()) : []
  return {
    errorCode: ErrorCode.NONE,
    generationId: generation.id,
    protocolType: generation.type,
    protocolName: generation.protocol,
    leader: members.leader ?? '',
    skipAssignment: false,
    memberId: member.id,
    members: others.map(one => ({
      memberId: one.id,
      groupInstanceId: one.groupInstanceId,
      metadata: protocolMetadataOf(one, generation.protocol),
    })),
  }
}

export function refusedJoin(errorCode: number, memberId: string): JoinResponse {
  return {
    errorCode,
    generationId: -1,
    protocolType: null,
    protocolName: null,
    leader: '',
    skipAssignment: false,
    memberId,
    members: [],
  }
}

export function acceptedSync({ assignment }: ClassicMember, { type, protocol }: Generation): SyncResponse {
  return { errorCode: ErrorCode.NONE, protocolType: type, protocolName: protocol, assignment }
}

export function refusedSync(errorCode: number): SyncResponse {
  return { errorCode, protocolType: null, protocolName: null, assignment: NO_BYTES }
}
