/** Decides whether a JoinGroup request is accepted, without changing the group. */
import { ErrorCode } from '../../../protocol/errors.ts'
import type { JoinInput, SyncInput } from './group-input.ts'
import type { Generation } from './group-responses.ts'
import type { ClassicGroupState } from './group-state.ts'
import type { ClassicMembership } from './membership.ts'

/** The properties of a group that decide whether a client may join. */
interface JoinedGroup {
  state: ClassicGroupState
  protocolType: string | null
  members: ClassicMembership
  sizeMax: number
}

/** Returns NONE if the request is accepted. Otherwise, returns the error code for the client. */
export function validateJoin(input: JoinInput, group: JoinedGroup): number {
  if (!hasRoom(input, group)) return ErrorCode.GROUP_MAX_SIZE_REACHED
  if (!supportsProtocols(input, group)) return ErrorCode.INCONSISTENT_GROUP_PROTOCOL
  if (input.memberId === '') return ErrorCode.NONE
  if (group.members.pending.has(input.memberId) && input.groupInstanceId === null) return ErrorCode.NONE
  return group.members.check(input.memberId, input.groupInstanceId)
}

function hasRoom(input: JoinInput, { state, members, sizeMax }: JoinedGroup): boolean {
  if (state === 'Empty') return true
  const member = members.find(input.memberId) ?? members.findStatic(input.groupInstanceId)
  if (state !== 'PreparingRebalance') return member !== undefined || members.size < sizeMax
  // During a rebalance, only the members of the next generation count towards the limit: those that have
  // rejoined, and static members. New members may take the places of members that have not rejoined yet.
  if (members.size < sizeMax || members.staying < sizeMax) return true
  return member !== undefined && (member.joinRequest !== null || member.groupInstanceId !== null)
}

function supportsProtocols(input: JoinInput, { state, protocolType, members }: JoinedGroup): boolean {
  if (state === 'Empty') return input.protocolType !== '' && input.protocols.length > 0
  return input.protocolType === protocolType && members.supportsAny(input.protocols)
}

/** Returns whether a SyncGroup request names another protocol than its generation has. Old ones name none. */
export function namesOtherProtocol(input: SyncInput, { type, protocol }: Generation): boolean {
  return (input.protocolType ?? type) !== type || (input.protocolName ?? protocol) !== protocol
}
