/** The views of the groups that this broker coordinates, and of their offsets. */
import { waitAtMost } from '../../base/clock.ts'
import type { Group } from '../../coordinator/groups/group.ts'
import type { GroupPartition } from '../../coordinator/groups/group-partition.ts'
import { sharedPartitionsOf } from '../../coordinator/groups/share/share-requests.ts'
import type { BrokerContext } from '../dispatch/broker-context.ts'
import type { ViewContext } from './introspection-view.ts'
import { viewSliceOf } from './view-slice.ts'

/** The offset is null if the group has none. Only a share group has a lag, which is null if it is unknown. */
type Position = [partition: number, offset: number | null, lag?: number | null]

export interface GroupOffsets {
  readonly name: string
  readonly topics: { topic: string; positions: Position[] }[]
  /** Whether offsets are missing, because there are too many, or a share coordinator has not answered. */
  readonly isPartial: boolean
}

/** These keep the offsets of one group within the size of an answer. */
const POSITIONS_MAX = 10_000
const TOPICS_MAX = 500
const SHARE_WAIT_MS = 500

export function groupList({ context }: ViewContext, { skip }: { skip: number }) {
  return viewSliceOf(context, groupsOf(context), skip, ({ group }) => {
    const { id: name, type, state, size: members } = group
    return { name, type, state, members }
  })
}

/** Lists the offsets of one group, or of all. */
export function groupOffsets({ context }: ViewContext, { name, skip }: { name?: string; skip: number }) {
  return viewSliceOf(context, groupsOf(context, name), skip, ({ coordinator, group }) =>
    (group.type === 'share' ? shareOffsetsOf : committedOffsetsOf)(context, coordinator, group),
  )
}

function* groupsOf({ groups }: BrokerContext, name?: string) {
  for (const coordinator of groups.runtime.coordinators())
    for (const entry of name === undefined ? coordinator.groups() : [coordinator.find(name)])
      if (entry) yield { coordinator, group: entry.group }
}

async function committedOffsetsOf(
  { cluster, backgroundWork }: BrokerContext,
  { store }: GroupPartition,
  { id: name, protocolType }: Group,
): Promise<GroupOffsets> {
  // Members that subscribe must read the whole topic, also the partitions in which they have not committed.
  const subscribes = protocolType === 'consumer' || protocolType === 'streams'
  const found = new Map<string, Position[]>()
  let count = 0
  let isPartial = false
  for await (const { topic, partitionIndex, committed } of store.offsets(name)) {
    const partitions = cluster.metadata.findTopic(topic)?.partitions
    if (!partitions?.[partitionIndex] || committed.offset < 0) continue
    if (!found.has(topic)) {
      count += partitions.length
      isPartial = count > POSITIONS_MAX || found.size === TOPICS_MAX
      if (isPartial) break
      found.set(topic, subscribes ? partitions.map((_, index) => [index, null]) : [])
    }
    found.get(topic)![partitionIndex] = [partitionIndex, committed.offset]
    await backgroundWork.pause()
  }
  const topics = Array.from(found, ([topic, sparse]) => ({ topic, positions: sparse.filter(Boolean) }))
  return { name, topics, isPartial }
}

async function shareOffsetsOf(
  { cluster, clock, shareGroups }: BrokerContext,
  coordinator: GroupPartition,
  { id: name }: Group,
): Promise<GroupOffsets> {
  const all = sharedPartitionsOf(coordinator, name)
  const topics: GroupOffsets['topics'] = []
  const deadline = clock.mono() + SHARE_WAIT_MS
  let count = 0
  for (const { topicName, partitions } of all.slice(0, TOPICS_MAX)) {
    const topic = cluster.metadata.findTopic(topicName)
    count += partitions.length
    if (!topic || count > POSITIONS_MAX) break
    const asking = shareGroups.offsets.of(name, topic, partitions)
    const offsets = await waitAtMost(clock, deadline - clock.mono(), asking, 'introspection').catch(() => {})
    if (!offsets) break
    const positions = offsets.map(({ partitionIndex, startOffset, lag, error }): Position => {
      // Where nobody has fetched yet, the group's settings decide later where it begins.
      return [partitionIndex, startOffset < 0 ? null : startOffset, error ? null : Math.max(0, lag)]
    })
    topics.push({ topic: topicName, positions })
  }
  return { name, topics, isPartial: topics.length < all.length }
}
