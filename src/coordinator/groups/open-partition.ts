/** Opens the coordinator of one partition of `__consumer_offsets`. */
import { JUMPED_MIN } from '../../base/counter-jump.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { applyLog } from '../apply-log.ts'
import { RecordWriter } from '../record-writer.ts'
import type { PartitionContext } from '../runtime.ts'
import { GroupPartition, type GroupPartitionOptions } from './group-partition.ts'
import type { GroupSettings } from './group-settings.ts'
import { GroupStore } from './group-store.ts'
import type { GroupWorld } from './heartbeat/heartbeat-group.ts'

/** Applies the new records of the log to the store, and then restores the groups from the store. */
export async function openGroupPartition(
  context: PartitionContext,
  shared: Omit<GroupWorld, 'appendMs'>,
  parts: Pick<GroupPartitionOptions, 'countGroups' | 'onDeleted' | 'shareCalls' | 'rebalances'>,
): Promise<GroupPartition> {
  const { log, engine, partitionIndex } = context
  const given = shared.settings
  const settings: GroupSettings = {
    ...given,
    // A term that has jumped is the time of the jump, so it is above all generations from before.
    generationMin: log.term >= JUMPED_MIN ? log.term : 0,
    get batchBytesMax() {
      return log.batchBytesMax ?? given.batchBytesMax
    },
  }
  const state = await engine.openState(
    { kind: 'groups', partitionIndex, incarnation: log.incarnation },
    context.fail,
  )
  let partition: GroupPartition | undefined
  try {
    const store = await GroupStore.open(state)
    await applyLog(context, store)
    const writer = new RecordWriter(context, store, given.batchBytesMax)
    const world = { ...shared, settings, appendMs: () => writer.appendMs }
    partition = new GroupPartition({ ...parts, context, store, writer, world })
    await log.jumpIfDue?.(async () => {}) // `generationMin` needs no record
    await partition.load()
    return partition
  } catch (error) {
    partition?.drop(ErrorCode.NOT_COORDINATOR) // it may already have groups, whose members would expire
    state.end()
    throw error
  }
}
