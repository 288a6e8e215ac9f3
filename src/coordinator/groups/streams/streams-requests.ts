/** Serves the requests of streams groups in a partition: checks them, and finds or creates their group. */
import { encode } from '../../../protocol/codec.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { StreamsGroupTopologyDescriptionUpdate } from '../../../protocol/messages/streams-group-topology-description-update.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { requireGroupOfMember } from '../group.ts'
import type { GroupPartition } from '../group-partition.ts'
import { JOIN_EPOCH } from '../heartbeat/members.ts'
import { requireStorable } from '../heartbeat/record-format.ts'
import {
  type HeartbeatClient,
  requireValidHeartbeat,
  requireValidRequest,
} from '../heartbeat/request-checks.ts'
import type { CreateInternalTopics } from './planned-topology.ts'
import { StreamsGroup, type StreamsHeartbeat } from './streams-group.ts'
import { taskListsOf } from './streams-records.ts'
import { requireValidTopology, type StreamsInternalTopic } from './topology.ts'

export interface StreamsClient extends HeartbeatClient {
  readonly version: number
  readonly createTopics: CreateInternalTopics
  /** Returns whether a topic is one of the broker's own. */
  isReserved(topic: string): boolean
}

/** The fields that a response needs if it has nothing to say. */
export const BLANK_STREAMS_RESPONSE = {
  memberId: '',
  memberEpoch: 0,
  heartbeatIntervalMs: 0,
  acceptableRecoveryLagLegacy: 0,
  taskOffsetIntervalMs: 0,
  status: [],
  endpointInformationEpoch: 0,
}

export function requireValidStreamsHeartbeat(request: StreamsHeartbeat, client: StreamsClient): void {
  requireValidHeartbeat(request)
  const { topology, memberEpoch } = request
  const lists = [request.activeTasks, request.standbyTasks, request.warmupTasks]
  const isJoin = memberEpoch === JOIN_EPOCH
  requireValidRequest(
    !isJoin || lists.every(list => list?.length === 0),
    'A join request requires three empty task lists.',
  )
  requireValidRequest(
    lists.every(Boolean) || !lists.some(Boolean),
    'The task lists must be either all null or all non-null.',
  )
  requireValidRequest(
    isJoin === (topology !== null),
    'A join request requires a topology, and no other request may contain one.',
  )
  for (const offsets of [request.taskOffsets ?? [], request.taskEndOffsets ?? []]) {
    const tasks = new Set(offsets.map(({ subtopologyId, partition }) => `${subtopologyId} ${partition}`))
    requireValidRequest(tasks.size === offsets.length, 'A list of task offsets contains a task twice.')
  }
  if (topology) requireValidTopology(topology, client.isReserved)
}

export async function serveStreamsHeartbeat(
  partition: GroupPartition,
  request: StreamsHeartbeat,
  client: StreamsClient,
) {
  const { groupId, memberId, memberEpoch } = request
  const present = partition.find(groupId)?.group
  requireGroupOfMember(memberEpoch, present)
  const isFree = !present || (present.type === 'classic' && present.state === 'Empty')
  if (memberEpoch === JOIN_EPOCH) partition.requireRoom(groupId)
  const isNew = memberEpoch === JOIN_EPOCH && isFree
  const group = isNew ? new StreamsGroup(groupId, partition.world) : partition.require(groupId, 'streams')
  if (memberEpoch < 0) {
    await partition.step(group, () => group.leaveWith(request))
    return { ...BLANK_STREAMS_RESPONSE, errorCode: ErrorCode.NONE, memberId, memberEpoch }
  }
  const response = await partition.step(group, () => group.heartbeat(request, client))
  group.topology.createMissing(client.createTopics, () => partition.world.clock.mono())
  return response
}

/** The types of the nodes in a description: source, processor and sink. */
const NODE_TYPES = [1, 2, 3]

export async function serveTopologyDescription(
  partition: GroupPartition,
  request: RequestOf<typeof StreamsGroupTopologyDescriptionUpdate>,
): Promise<void> {
  const { subtopologies, globalStores } = request.topologyDescription
  const nodes = [...subtopologies.flatMap(one => one.nodes), ...globalStores.flatMap(Object.values)]
  requireValidRequest(
    nodes.every(({ nodeType }) => NODE_TYPES.includes(nodeType)),
    'A node has an unknown type.',
  )
  const { length } = encode(StreamsGroupTopologyDescriptionUpdate.request, 0, request)
  requireStorable('description', [], length, partition.settings.batchBytesMax)
  const group = partition.require(request.groupId, 'streams')
  await partition.step(group, () => group.describeTopology(request))
}

const DescriptionStatus = { NOT_REQUESTED: 0, NOT_STORED: 1, AVAILABLE: 3 }

export function describeStreamsGroup(partition: GroupPartition, groupId: string, withDescription: boolean) {
  const group = partition.require(groupId, 'streams')
  const { sent, plan, description } = group.topology
  const counted = (topic: StreamsInternalTopic) => ({
    ...topic,
    partitions: plan.partitions.get(topic.name) ?? topic.partitions,
  })
  const found = description ? DescriptionStatus.AVAILABLE : DescriptionStatus.NOT_STORED
  return {
    errorCode: ErrorCode.NONE,
    groupId,
    groupState: group.state as string,
    groupEpoch: group.generation,
    assignmentEpoch: group.targetEpoch,
    assignorName: 'sticky',
    topology: {
      epoch: sent.epoch,
      subtopologies: sent.subtopologies.map(one => ({
        subtopologyId: one.subtopologyId,
        sourceTopics: one.sourceTopics,
        repartitionSinkTopics: one.repartitionSinkTopics,
        stateChangelogTopics: one.stateChangelogTopics.map(counted),
        repartitionSourceTopics: one.repartitionSourceTopics.map(counted),
      })),
    },
    topologyDescription: (withDescription && description) || null,
    topologyDescriptionStatus: withDescription ? found : DescriptionStatus.NOT_REQUESTED,
    members: Array.from(group.members.all(), member => {
      const { taskOffsets, taskEndOffsets } = group.reports.of(member.id)
      return {
        ...member.metadata,
        memberId: member.id,
        memberEpoch: member.current.epoch,
        taskOffsets,
        taskEndOffsets,
        assignment: taskListsOf(member.current.assigned),
        targetAssignment: taskListsOf(member.target),
        isClassic: false,
      }
    }),
  }
}
