/**
 * Converts a running classic group to a consumer group, and back (KIP-848). So the members of a group can
 * change their protocol one by one, while the others go on reading.
 *
 * Invariant: a member keeps its partitions through a conversion, and its generation is its epoch.
 */
import { addToSet } from '../../../base/collections/maps.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import type { ClassicGroup } from '../classic/classic-group.ts'
import { NO_BYTES } from '../classic/classic-member.ts'
import type { GroupRecord, MemberRecord } from '../classic/group-record.ts'
import { assignedAt, hasItem, type TargetAssignment } from '../heartbeat/assignment.ts'
import type { GroupWorld } from '../heartbeat/heartbeat-group.ts'
import { newHeartbeatMember, requireStorable } from '../heartbeat/record-format.ts'
import { ConsumerGroup, type ConsumerGroupMember } from './consumer-group.ts'
import { classicMetadataOf } from './consumer-records.ts'
import {
  readClassicAssignment,
  readClassicSubscription,
  withTopicIds,
  withTopicNames,
  writeClassicAssignment,
  writeClassicSubscription,
} from './embedded-protocol.ts'

/** Returns a consumer group with the members of a classic one. Throws GROUP_ID_NOT_FOUND if it cannot be. */
export function upgradeGroup(classic: ClassicGroup, world: GroupWorld): ConsumerGroup {
  const refuse = (why: string): never => {
    throw new KafkaError('GROUP_ID_NOT_FOUND', `The classic group ${classic.id} cannot be upgraded: ${why}.`)
  }
  const policy = world.settings.migrationPolicy
  if (policy !== 'bidirectional' && policy !== 'upgrade')
    refuse(`group.consumer.migration.policy is ${policy}`)
  if (classic.protocolType !== 'consumer') refuse(`its protocol type is ${classic.protocolType}`)
  const { sizeMax } = world.settings.consumerSettingsOf(classic.id)
  if (classic.size > sizeMax)
    refuse(`it has ${classic.size} members, and group.consumer.max.size is ${sizeMax}`)
  // A member that has never got a response owns nothing, and may not know its id. It joins again.
  const read = Array.from(classic.members.all())
    .filter(({ isNew }) => !isNew)
    .map(member => {
      const subscription = readClassicSubscription(member.protocols[0]!.metadata)
      const assignment = readClassicAssignment(member.assignment)
      if (!subscription || !assignment) return refuse(`the metadata of member ${member.id} cannot be read`)
      if (assignment.userData?.length) refuse('its assignor sends custom data, which would be lost')
      requireStorable('member', [classic.id, member.id])
      return { member, subscription, assigned: withTopicIds(assignment.assignedPartitions, world.topics) }
    })
  const taken = new Map<string, Set<number>>()
  const epoch = classic.generation
  const targets = read.map(({ assigned }) => take(assigned, taken))
  const members = read.map(({ member, subscription }, i): ConsumerGroupMember => {
    // In the middle of a cooperative rebalance, a member owns partitions that its assignment does not have.
    const revoking = assignedAt(take(withTopicIds(subscription.ownedPartitions, world.topics), taken), epoch)
    const state = revoking.size > 0 ? 'unrevoked' : 'stable'
    return {
      ...newHeartbeatMember(member.id, classicMetadataOf(member, subscription)),
      target: targets[i]!,
      current: { epoch, previousEpoch: epoch, state, assigned: assignedAt(targets[i]!, epoch), revoking },
    }
  })
  return ConsumerGroup.of(classic, world, members)
}

/** Returns the items that are not in `taken`, and adds them. A client's assignor may have used one twice. */
function take(items: TargetAssignment, taken: Map<string, Set<number>>): TargetAssignment {
  const own = new Map<string, Set<number>>()
  for (const [key, numbers] of items) {
    for (const number of numbers) {
      if (hasItem(taken, key, number)) continue
      addToSet(taken, key, number)
      addToSet(own, key, number)
    }
  }
  return own
}

/**
 * A placeholder for the members that have left, in the record that `downgrade` returns. Its session timeout
 * is 0. So each coordinator that restores the group from this record starts a rebalance, which assigns their
 * partitions again.
 */
const DEPARTED: MemberRecord = {
  memberId: 'member-that-left',
  groupInstanceId: null,
  clientId: '',
  clientHost: '',
  rebalanceTimeout: 0,
  sessionTimeout: 0,
  subscription: writeClassicSubscription([]),
  assignment: NO_BYTES,
}

/**
 * Returns the record of a classic group with the same members. Undefined if the group shall stay as it is.
 */
export function downgradeGroup(
  group: ConsumerGroup,
  { settings, topics, clock }: GroupWorld,
): GroupRecord | undefined {
  const policy = settings.migrationPolicy
  if (!group.hasOnlyClassicMembers || (policy !== 'bidirectional' && policy !== 'downgrade')) return undefined
  const consumers = [...group.members.all()]
  const generation = consumers[0]!.current.epoch
  // A classic group has one generation, and would fence the members with another. They are about to rejoin.
  if (consumers.some(({ current }) => current.epoch !== generation)) return undefined
  const protocol = group.commonProtocolOf(consumers[0]!.metadata.classicMemberMetadata!.supportedProtocols)
  if (protocol === undefined || group.size > settings.groupMaxSize) return undefined
  const members = consumers.map(({ id, metadata, current }) => {
    const { sessionTimeoutMs, supportedProtocols } = metadata.classicMemberMetadata!
    const subscription = supportedProtocols.find(({ name }) => name === protocol)!.metadata
    return {
      memberId: id,
      groupInstanceId: metadata.instanceId,
      clientId: metadata.clientId,
      clientHost: metadata.clientHost,
      rebalanceTimeout: metadata.rebalanceTimeoutMs,
      sessionTimeout: sessionTimeoutMs,
      subscription,
      assignment: writeClassicAssignment(withTopicNames(current.assigned, topics), subscription),
    }
  })
  const bytes = members.reduce((sum, one) => sum + one.subscription.length + one.assignment.length, 0)
  if (bytes > settings.batchBytesMax) return undefined
  return {
    protocolType: 'consumer',
    generation,
    protocol,
    leader: members[0]!.memberId,
    currentStateTimestamp: clock.wall(),
    // A group is stable here if all partitions were assigned before it could be converted.
    members: group.state === 'Stable' ? members : [...members, DEPARTED],
  }
}
