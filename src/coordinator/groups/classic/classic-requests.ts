/**
 * Serves JoinGroup, SyncGroup, Heartbeat and LeaveGroup in a partition. Their group is mostly classic. It can
 * also be a consumer group, while some of its members have not been upgraded yet.
 */
import type { Random } from '../../../base/random.ts'
import { ErrorCode, KafkaError } from '../../../protocol/errors.ts'
import { randomUuid } from '../../../protocol/uuid.ts'
import { ConsumerGroup } from '../consumer/consumer-group.ts'
import type { MemberClaim } from '../group.ts'
import type { GroupPartition } from '../group-partition.ts'
import { HeartbeatGroup } from '../heartbeat/heartbeat-group.ts'
import { ClassicGroup } from './classic-group.ts'
import { classicMemberBytes } from './classic-member.ts'
import type { JoinInput, LeavingMember, MemberProtocol, SyncInput } from './group-input.ts'
import type { JoinResponse, SyncResponse } from './group-responses.ts'

export function serveJoin(
  partition: GroupPartition,
  groupId: string,
  input: Omit<JoinInput, 'requestId'>,
): Promise<JoinResponse> {
  const present = partition.find(groupId)?.group
  // The client already has a member id, so its group was deleted. The error makes it join again without one.
  if (!present && input.memberId !== '') throw new KafkaError('UNKNOWN_MEMBER_ID')
  partition.requireRoom(groupId)
  if (present instanceof HeartbeatGroup && present.isInUse) {
    if (!(present instanceof ConsumerGroup)) throw new KafkaError('INCONSISTENT_GROUP_PROTOCOL')
    return partition.step(present, () => present.join(input))
  }
  const isNew = !(present instanceof ClassicGroup)
  const group = isNew ? new ClassicGroup(groupId, partition.settings, partition.now()) : present
  const known = group.members.findStatic(input.groupInstanceId) ?? group.members.find(input.memberId)
  partition.world.memory.require(
    group,
    classicMemberBytes(input) - (known ? classicMemberBytes(known) : 0),
    !known,
  )
  const records = isNew ? group.records() : []
  return partition.park('join', input.memberId, requestId => {
    const output = group.join({ ...input, requestId }, partition.now())
    // If the join is refused, the new group is not kept.
    if (isNew && !group.isInUse) return partition.send(output.answers)
    partition.carryOut(partition.install(group, records), output)
  })
}

export function serveSync(
  partition: GroupPartition,
  groupId: string,
  input: Omit<SyncInput, 'requestId'>,
): Promise<SyncResponse> {
  partition.requireRoom()
  const entry = partition.find(groupId)
  const group = entry?.group
  if (group instanceof ConsumerGroup) return partition.step(group, () => group.sync(input))
  if (!(group instanceof ClassicGroup)) throw new KafkaError('UNKNOWN_MEMBER_ID')
  const sent = input.assignments.reduce((bytes, { assignment }) => bytes + assignment.length, 0)
  // The group itself refuses assignments that are too large to be stored.
  const kept = Math.min(sent, partition.settings.batchBytesMax)
  partition.world.memory.require(group, kept - group.members.assignmentBytes, false)
  return partition.park('sync', input.memberId, requestId =>
    partition.carryOut(entry!, group.sync({ ...input, requestId }, partition.now())),
  )
}

export async function serveHeartbeat(partition: GroupPartition, groupId: string, claim: MemberClaim) {
  const entry = partition.find(groupId)
  const group = entry?.group
  if (group instanceof ConsumerGroup) return await partition.step(group, () => group.classicHeartbeat(claim))
  if (!(group instanceof ClassicGroup)) return ErrorCode.UNKNOWN_MEMBER_ID
  const errorCode = group.heartbeat(claim, partition.now())
  await entry!.saved
  return errorCode
}

/** Removes members of a group of any type, and returns an error code for each. */
export async function serveLeave(
  partition: GroupPartition,
  groupId: string,
  leavers: readonly LeavingMember[],
) {
  partition.requireRoom()
  const entry = partition.find(groupId)
  const group = entry?.group
  if (group instanceof HeartbeatGroup) {
    const senders = leavers.map(({ memberId, groupInstanceId }) => ({
      memberId,
      instanceId: groupInstanceId,
    }))
    return await partition.step(group, () => group.remove(senders, leavers[0]?.reason ?? null))
  }
  if (!(group instanceof ClassicGroup)) return leavers.map(() => ErrorCode.UNKNOWN_MEMBER_ID)
  const output = group.leave(leavers, partition.now())
  partition.carryOut(entry!, output)
  await entry!.saved
  return output.errorCodes
}

const ID_PREFIX_MAX = 200

/** Returns an id for a classic member. As in Kafka, it begins with the instance id or the client id. */
export function newMemberId(name: string, random: Random): string {
  // A slice would keep the whole name in memory, so this is a copy.
  const prefix = name.length > ID_PREFIX_MAX ? Buffer.from(name.slice(0, ID_PREFIX_MAX)).toString() : name
  return `${prefix}-${memberUuid(random)}`
}

/** Returns a random UUID (version 4). */
export function memberUuid(random: Random): string {
  const hex = randomUuid(random).toString('hex')
  return hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}

/**
 * Clients offer two or three. Choosing one compares each of a member's protocols with those of all others.
 */
export const PROTOCOLS_MAX = 100

/**
 * Keeps only the first protocol of each name. Otherwise, the member would be counted several times among the
 * supporters of the protocol. Stops as soon as there are more than `PROTOCOLS_MAX`.
 */
export function firstOfEachName(protocols: readonly MemberProtocol[]): readonly MemberProtocol[] {
  const byName = new Map<string, MemberProtocol>()
  for (const protocol of protocols) {
    if (!byName.has(protocol.name)) byName.set(protocol.name, protocol)
    if (byName.size > PROTOCOLS_MAX) break
  }
  return [...byName.values()]
}
