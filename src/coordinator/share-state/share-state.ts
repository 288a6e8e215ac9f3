/**
 * The state that the share coordinator keeps for one share partition, and its records. Pure.
 *
 * The log has a snapshot, then updates, then the next snapshot. All records are in Kafka's format. A
 * tombstone has the key of the snapshot, because Kafka cannot load one for an update.
 *
 * Two epochs fence writers. The leader epoch is that of the data partition. The state epoch grows when an
 * operator moves the offsets. `createTimestamp` tells a state from an earlier one with the same epochs.
 */
import { KafkaError } from '../../protocol/errors.ts'
import { encodeRecordKey, encodeRecordValue } from '../../protocol/internal/coordinator-records.ts'
import { shareSnapshot, shareUpdate } from '../../protocol/internal/share-state-records.ts'
import type { KeyedRecord } from '../../protocol/logged-entry.ts'
import { mergeStateBatches, type StateBatches } from '../delivery/state-batches.ts'

export interface ShareKey {
  readonly groupId: string
  readonly topicId: string
  readonly partition: number
}

export interface ShareState extends StateBatches {
  readonly snapshotEpoch: number
  readonly stateEpoch: number
  readonly leaderEpoch: number
  readonly createTimestamp: number
  readonly writeTimestamp: number
}

/** The epochs that a writer has. −1 switches a check off. */
export interface ShareEpochs {
  readonly stateEpoch: number
  readonly leaderEpoch: number
  readonly createTimestamp: number
}

const UNCHECKED = -1

/** With this state epoch, an initialization changes no state that exists. So it can be late, or repeated. */
export const FIRST_STATE_EPOCH = 0

/** Returns the key of FindCoordinator for a share partition. Its hash chooses the coordinator. */
export function shareCoordinatorKey({ groupId, topicId, partition }: ShareKey): string {
  return `${groupId}:${topicId}:${partition}`
}

/** Throws if a later leader has read the state, or if an operator has replaced it. */
export function requireEpochs(state: ShareState, given: Partial<ShareEpochs>): void {
  const { stateEpoch = UNCHECKED, leaderEpoch = UNCHECKED, createTimestamp = UNCHECKED } = given
  if (leaderEpoch !== UNCHECKED && leaderEpoch < state.leaderEpoch)
    throw new KafkaError('FENCED_LEADER_EPOCH', `The state has the leader epoch ${state.leaderEpoch}.`)
  const isOther = createTimestamp !== UNCHECKED && createTimestamp !== state.createTimestamp
  if (isOther || (stateEpoch !== UNCHECKED && stateEpoch < state.stateEpoch))
    throw new KafkaError('FENCED_STATE_EPOCH', `The state was replaced in epoch ${state.stateEpoch}.`)
}

export function withUpdate(state: ShareState, update: StateBatches & { leaderEpoch: number }): ShareState {
  const startOffset = Math.max(state.startOffset, update.startOffset)
  const { deliveryCompleteCount } = update.startOffset < state.startOffset ? state : update
  const leaderEpoch = Math.max(state.leaderEpoch, update.leaderEpoch)
  const stateBatches = mergeStateBatches([...state.stateBatches, ...update.stateBatches], startOffset)
  return { ...state, startOffset, deliveryCompleteCount, leaderEpoch, stateBatches }
}

export function snapshotRecord(key: ShareKey, state: ShareState | null): KeyedRecord {
  return { key: encodeRecordKey(shareSnapshot, key), value: state && encodeRecordValue(shareSnapshot, state) }
}

/** Kafka takes the start offset and the leader epoch of an update as they are, so neither may go back. */
export function updateRecord(
  key: ShareKey,
  state: ShareState,
  update: StateBatches & ShareEpochs,
): KeyedRecord {
  const value = encodeRecordValue(shareUpdate, {
    snapshotEpoch: state.snapshotEpoch,
    leaderEpoch: Math.max(state.leaderEpoch, update.leaderEpoch),
    startOffset: Math.max(state.startOffset, update.startOffset),
    deliveryCompleteCount: (update.startOffset < state.startOffset ? state : update).deliveryCompleteCount,
    stateBatches: update.stateBatches,
  })
  return { key: encodeRecordKey(shareUpdate, key), value }
}
