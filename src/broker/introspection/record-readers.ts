/** Shows how far the groups that this broker coordinates have come in one partition. */
import { waitAtMost } from '../../base/clock.ts'
import type { GroupType } from '../../coordinator/groups/group.ts'
import type { GroupPartition } from '../../coordinator/groups/group-partition.ts'
import { sharedPartitionsOf } from '../../coordinator/groups/share/share-requests.ts'
import { AclOperation, ResourceType } from '../../security/acl.ts'
import type { Principal } from '../../security/authorizer.ts'
import type { BrokerContext } from '../dispatch/broker-context.ts'
import { accessContextOf, isAllowed } from '../requests/access.ts'
import type { ViewContext } from './introspection-view.ts'

interface Question {
  readonly topic: string
  readonly partition: number
  readonly principal: Principal
}

export interface ReadingGroup {
  readonly group: string
  readonly type: GroupType
  readonly members: number
  /** The committed offset, or the start offset of a share group. Null if there is none, or it is unknown. */
  readonly offset: number | null
}

const READERS_MAX = 50
/** A group id may have 32 KB, and six times as much in JSON. */
const IDS_LENGTH_MAX = 64 << 10
/** A share group's start offset is on another coordinator, which may be away. */
const SHARE_WAIT_MS = 500

/** Returns the groups that a user may describe, and that subscribe to a topic or have an offset there. */
export async function partitionReaders({ context }: ViewContext, question: Question) {
  const { topic, partition, principal } = question
  const asking = accessContextOf(context, principal)
  const readers: (ReadingGroup | Promise<ReadingGroup>)[] = []
  let length = 0
  const isFull = () => readers.length === READERS_MAX || length > IDS_LENGTH_MAX
  for (const coordinator of [...context.groups.runtime.coordinators()])
    for (const { group } of coordinator.groups()) {
      await context.backgroundWork.pause()
      if (isFull()) break
      const { id, type, size } = group
      if (!isAllowed(asking, AclOperation.DESCRIBE, ResourceType.GROUP, id)) continue
      const offset = (await coordinator.store.find(id, topic, partition))?.offset ?? null
      const isShared = hasShare(coordinator, id, topic)
      if (offset === null && !isShared && !(size > 0 && group.isSubscribedTo(topic))) continue
      const reader = { group: id, type, members: size, offset }
      readers.push(isShared ? withStartOffset(context, reader, question) : reader)
      length += id.length
    }
  return { hasMore: isFull(), readers: await Promise.all(readers) }
}

function hasShare(coordinator: GroupPartition, groupId: string, topic: string): boolean {
  return sharedPartitionsOf(coordinator, groupId).some(({ topicName }) => topicName === topic)
}

async function withStartOffset(
  { clock, cluster, shareGroups }: BrokerContext,
  reader: ReadingGroup,
  question: Question,
) {
  const topic = cluster.metadata.findTopic(question.topic)
  if (!topic) return reader
  const asked = shareGroups.offsets.of(reader.group, topic, [question.partition])
  const [found] = (await waitAtMost(clock, SHARE_WAIT_MS, asked, 'console').catch(() => [])) ?? []
  return found && found.startOffset >= 0 ? { ...reader, offset: found.startOffset } : reader
}
