/**
 * The records of a streams group, which are Kafka's types 17 to 23.
 *
 * A member has tasks in three roles. They are one set of items, whose key is a letter for the role, followed
 * by the id of the subtopology: `a0` has the active tasks of subtopology 0.
 */
import {
  encodeRecordValue,
  groupRecords,
  readRecordValue,
} from '../../../protocol/internal/coordinator-records.ts'
import type { Decoded } from '../../../protocol/schema.ts'
import {
  assignmentFrom,
  type ItemList,
  type ItemSet,
  itemListsOf,
  listsWithEpochsOf,
  type TargetAssignment,
  targetFrom,
} from '../heartbeat/assignment.ts'
import { MEMBER_STATES } from '../heartbeat/reconcile.ts'
import type { GroupRecordFormat } from '../heartbeat/record-format.ts'

export type StreamsMetadata = Decoded<typeof member.value.fields>

export const BLANK_STREAMS_MEMBER: StreamsMetadata = {
  instanceId: null,
  rackId: null,
  clientId: '',
  clientHost: '',
  rebalanceTimeoutMs: -1,
  topologyEpoch: -1,
  processId: '',
  userEndpoint: null,
  clientTags: [],
}

export const TaskRole = { ACTIVE: 'a', STANDBY: 's', WARMUP: 'w' } as const

type TaskIds = {
  readonly subtopologyId: string
  readonly partitions: readonly number[]
}

/** Tasks as messages and records have them. */
export interface TaskLists {
  readonly activeTasks: readonly TaskIds[]
  readonly standbyTasks: readonly TaskIds[]
  readonly warmupTasks: readonly TaskIds[]
}

export function taskListsOf(items: ItemSet): TaskLists {
  return byRole(itemListsOf(items))
}

export function taskItemsOf(lists: TaskLists): TargetAssignment {
  return targetFrom(keyed(lists.activeTasks, lists.standbyTasks, lists.warmupTasks))
}

function byRole<L extends ItemList>(lists: readonly L[]) {
  const of = (role: string) =>
    lists
      .filter(({ key }) => key[0] === role)
      .map(({ key, ...list }) => ({ subtopologyId: key.slice(1), ...list }))
  return {
    activeTasks: of(TaskRole.ACTIVE),
    standbyTasks: of(TaskRole.STANDBY),
    warmupTasks: of(TaskRole.WARMUP),
  }
}

/** Joins the lists of the three roles, in the order of `TaskRole`. */
function keyed(...byRole: (readonly TaskIds[])[]): ItemList[] {
  return Object.values(TaskRole).flatMap((role, i) =>
    byRole[i]!.map(list => ({ ...list, key: role + list.subtopologyId })),
  )
}

const {
  streamsGroupMemberMetadata: member,
  streamsGroupTargetAssignmentMember: target,
  streamsGroupCurrentMemberAssignment: current,
} = groupRecords
/** Unlike those of consumers, the states of these members are numbered from 1. */
const FIRST_STATE = 1

export const streamsFormat: GroupRecordFormat<StreamsMetadata> = {
  groupType: groupRecords.streamsGroupMetadata.number,
  targetEpochType: groupRecords.streamsGroupTargetAssignmentMetadata.number,
  member: {
    type: member.number,
    encode: metadata => encodeRecordValue(member, metadata),
    decode: bytes => readRecordValue(member, bytes),
  },
  target: {
    type: target.number,
    encode: items => encodeRecordValue(target, taskListsOf(items)),
    decode: bytes => taskItemsOf(readRecordValue(target, bytes)),
  },
  current: {
    type: current.number,
    encode({ epoch, previousEpoch, state, assigned, revoking }) {
      const pending = byRole(listsWithEpochsOf(revoking))
      return encodeRecordValue(current, {
        memberEpoch: epoch,
        previousMemberEpoch: previousEpoch,
        state: FIRST_STATE + MEMBER_STATES.indexOf(state),
        ...byRole(listsWithEpochsOf(assigned)),
        activeTasksPendingRevocation: pending.activeTasks,
        standbyTasksPendingRevocation: pending.standbyTasks,
        warmupTasksPendingRevocation: pending.warmupTasks,
      })
    },
    decode(bytes) {
      const value = readRecordValue(current, bytes)
      const epoch = value.memberEpoch
      const pending = keyed(
        value.activeTasksPendingRevocation,
        value.standbyTasksPendingRevocation,
        value.warmupTasksPendingRevocation,
      )
      return {
        epoch,
        previousEpoch: value.previousMemberEpoch,
        state: MEMBER_STATES[value.state - FIRST_STATE] ?? 'unreleased',
        assigned: assignmentFrom(keyed(value.activeTasks, value.standbyTasks, value.warmupTasks), epoch),
        revoking: assignmentFrom(pending, epoch),
      }
    },
  },
}
