/**
 * Reads the partitions of a share group, and ends its locks.
 *
 * The start offsets and the lag come from the stored state. So they need no member, and a record that they
 * show as finished is never delivered again. Only the leader of a partition knows its locks.
 */
import type { BrokerContext } from '../broker/dispatch/broker-context.ts'
import { isRefusal } from '../broker/share-groups/share-state-client.ts'
import { sortPartitions, type TopicPartition } from '../client/topic-partition.ts'
import { IsolationLevel, type Partition } from '../cluster/partitions/partition.ts'
import { isFinished, NO_START, type StateBatches } from '../coordinator/delivery/state-batches.ts'
import { sharedPartitionsOf } from '../coordinator/groups/share/share-requests.ts'
import type { ShareKey } from '../coordinator/share-state/share-state.ts'
import { SHARE_STATE_TOPIC } from '../protocol/internal/topic-names.ts'
import type { LiveNodes } from './live-nodes.ts'
import { awaitMarkers, countUnread, type ReadIsolation } from './visible-records.ts'

/** The state of one partition in a share group. */
export interface SharePartitionView {
  readonly topic: string
  readonly partition: number
  /** All records below this offset are finished. Undefined until a member has fetched from the partition. */
  readonly startOffset: number | undefined
  /** The number of unfinished records, including locked and waiting ones. */
  readonly lag: number
  /** The number of records currently locked by members. */
  readonly locked: number
  /** The number of failed records that are waiting for their back-off to expire. */
  readonly waiting: number
}

const UNREAD: StateBatches = { startOffset: NO_START, deliveryCompleteCount: 0, stateBatches: [] }

/** Asks the coordinator of a group for the partitions that the group reads. */
export async function sharePartitionsOf(
  { groups }: BrokerContext,
  groupId: string,
): Promise<TopicPartition[]> {
  const topics = await groups.shareOffsets(groupId, partition => sharedPartitionsOf(partition, groupId))
  return sortPartitions(
    topics.flatMap(({ topicName, partitions }) =>
      partitions.map(partition => ({ topic: topicName, partition })),
    ),
  )
}

/** Leaves out the places of deleted topics. */
export async function viewSharePartitions(
  nodes: LiveNodes,
  groupId: string,
  places: readonly TopicPartition[],
): Promise<SharePartitionView[]> {
  const viewing = places.map(async place => {
    const topic = nodes.newest.cluster.metadata.findTopic(place.topic)
    const partition = topic && nodes.findPartition(topic, place.partition)
    if (!partition) return []
    await awaitMarkers(nodes, partition)
    const stored = await readState(nodes, { groupId, topicId: topic.topicId, partition: place.partition })
    const { isolationLevel } = nodes.newest.shareGroups.queues.settingsOf(groupId)
    const isolation = isolationLevel === IsolationLevel.READ_COMMITTED ? 'read_committed' : 'read_uncommitted'
    const lag = await countUnfinished(partition, stored, isolation)
    const [queue] = nodes.running.flatMap(
      ({ context }) => context.shareGroups.queues.find(groupId, partition) ?? [],
    )
    const { acquired: locked = 0, waiting = 0 } = queue?.core?.ranges.sizes ?? {}
    const startOffset = stored.startOffset === NO_START ? undefined : stored.startOffset
    return { ...place, startOffset, lag, locked, waiting }
  })
  return (await Promise.all(viewing)).flat()
}

/** Ends the locks of a group in some partitions. A partition without a leader has none. */
export async function expireLocksIn(nodes: LiveNodes, groupId: string, places: readonly TopicPartition[]) {
  const leaders = new Set(
    places.map(place => {
      const topic = nodes.newest.cluster.metadata.findTopic(place.topic)
      return topic && nodes.leaderOf(topic, place.partition)
    }),
  )
  const leading = nodes.running.filter(({ context }) => leaders.has(context.cluster.nodeId))
  await Promise.all(
    leading.map(node => node.whileRunning(node.context.shareGroups.queues.expireLocks(groupId))),
  )
}

/** A read without a leader epoch fences nobody. */
async function readState(nodes: LiveNodes, key: ShareKey): Promise<StateBatches> {
  const { cluster, shareGroups } = nodes.newest
  const topic = cluster.metadata.findTopic(SHARE_STATE_TOPIC)
  if (!topic) return UNREAD
  const index = shareGroups.coordinator.coordinatorPartition(key)
  try {
    return await nodes.onLeader(topic, index, ({ context }) =>
      context.shareGroups.coordinator.serve('read', key, { leaderEpoch: -1 }),
    )
  } catch (error) {
    if (isRefusal(error)) return UNREAD // the offsets are being deleted
    throw error
  }
}

/** Up to the last stored batch, the leader has finished all offsets that have no record. */
async function countUnfinished(partition: Partition, stored: StateBatches, isolation: ReadIsolation) {
  const start = Math.max(stored.startOffset, partition.logStartOffset)
  const end = Math.max(start, (stored.stateBatches.at(-1)?.lastOffset ?? -1) + 1)
  let count = end - start
  for (const { firstOffset, lastOffset } of stored.stateBatches.filter(isFinished))
    count -= Math.max(0, lastOffset + 1 - Math.max(firstOffset, start))
  return count + (await countUnread(partition, end, isolation))
}
