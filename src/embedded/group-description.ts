/** Asks a coordinator for a group of any type, and returns the four kinds of answers in one form. */
import type { BrokerContext } from '../broker/dispatch/broker-context.ts'
import { requireSuccess } from '../client/error-response.ts'
import { inputsOf, memberTasksOf, partitionsRead, type StreamsMemberTasks } from '../client/streams-tasks.ts'
import { sortPartitions, type TopicPartition } from '../client/topic-partition.ts'
import { readClassicAssignment } from '../coordinator/groups/consumer/embedded-protocol.ts'
import type { GroupType } from '../coordinator/groups/group.ts'
import { ErrorCode } from '../protocol/errors.ts'

export interface GroupDescription {
  readonly type: GroupType
  readonly state: string
  readonly protocolType: string
  readonly assignor: string
  readonly members: readonly (ReturnType<typeof identityOf> & {
    readonly assignment: readonly TopicPartition[]
    readonly tasks?: Pick<StreamsMemberTasks, 'active' | 'standby'>
  })[]
}

/** The first version of DescribeGroups that distinguishes an unknown group from a dead one. */
const DESCRIBE_VERSION = 6

/** Returns undefined if the group does not exist. */
export async function describeAnyGroup(
  context: BrokerContext,
  id: string,
): Promise<GroupDescription | undefined> {
  // All four look in the same turn of the event loop, because a group can change its type.
  const found = await Promise.all([
    describeClassic(context, id),
    describeAssigned('consumer', context, id),
    describeAssigned('share', context, id),
    describeStreams(context, id),
  ])
  return found.find(description => description !== undefined)
}

async function describeClassic({ groups }: BrokerContext, id: string): Promise<GroupDescription | undefined> {
  const request = { groups: [id], includeAuthorizedOperations: false }
  const group = foundIn((await groups.describe.classic(request, { version: DESCRIBE_VERSION })).groups)
  if (!group) return undefined
  const { groupState: state, protocolType, protocolData: assignor } = group
  const members = group.members.map(member => ({
    ...identityOf({ ...member, instanceId: member.groupInstanceId }),
    assignment: protocolType === 'consumer' ? decodeAssignment(member.memberAssignment) : [],
  }))
  return { type: 'classic', state, protocolType, assignor, members }
}

async function describeAssigned(
  type: 'consumer' | 'share',
  { groups }: BrokerContext,
  id: string,
): Promise<GroupDescription | undefined> {
  const group =
    type === 'share'
      ? foundIn(await groups.describe.share([id]))
      : foundIn(await groups.describe.consumer([id]))
  if (!group) return undefined
  const members = group.members.map(member => ({
    ...identityOf(member),
    assignment: sortPartitions(
      member.assignment.topicPartitions.flatMap(({ topicName, partitions }) =>
        partitions.map(partition => ({ topic: topicName, partition })),
      ),
    ),
  }))
  return { type, state: group.groupState, protocolType: type, assignor: group.assignorName, members }
}

async function describeStreams(
  { groups, cluster }: BrokerContext,
  id: string,
): Promise<GroupDescription | undefined> {
  const group = foundIn(await groups.describe.streams([id]))
  if (!group) return undefined
  const inputs = inputsOf(group)
  const countOf = (topic: string) => cluster.metadata.findTopic(topic)?.partitions.length ?? 0
  const members = group.members.map(member => {
    const { active, standby } = memberTasksOf(member.assignment)
    const assignment = sortPartitions(partitionsRead(member.assignment, inputs, countOf))
    return { ...identityOf(member), assignment, tasks: { active, standby } }
  })
  const assignor = 'assignorName' in group ? group.assignorName : ''
  return { type: 'streams', state: group.groupState, protocolType: 'streams', assignor, members }
}

function foundIn<Group extends { errorCode: number }>(groups: readonly Group[]) {
  const group = groups[0]!
  if (group.errorCode === ErrorCode.GROUP_ID_NOT_FOUND) return undefined
  requireSuccess(group.errorCode)
  return group
}

function identityOf(member: {
  memberId: string
  clientId: string
  clientHost: string
  instanceId?: string | null | undefined
}) {
  const { memberId, clientId, clientHost, instanceId } = member
  return {
    id: memberId,
    clientId,
    clientHost: clientHost.replace(/^\//, ''),
    instanceId: instanceId ?? undefined,
  }
}

/** Decodes an assignment. Its bytes come from clients, so an unreadable assignment is shown as empty. */
function decodeAssignment(bytes: Buffer): TopicPartition[] {
  return (readClassicAssignment(bytes)?.assignedPartitions ?? []).flatMap(({ topic, partitions }) =>
    partitions.toSorted((a, b) => a - b).map(partition => ({ topic, partition })),
  )
}
