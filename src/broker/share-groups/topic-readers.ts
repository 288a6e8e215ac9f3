/**
 * Finds the share groups and the subscriptions of some topics, by asking the leader of every partition of
 * `__consumer_offsets` and `__push_state`.
 *
 * Invariant: the result is complete, or there is none. A coordinator that is down, loading or replaced fails
 * the search, and so does a broker of an earlier version, which lacks the method.
 */
import type { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import { forEachConcurrently } from '../../base/semaphore.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { GroupCoordinator } from '../../coordinator/group-coordinator.ts'
import { ShareGroup } from '../../coordinator/groups/share/share-group.ts'
import { CALLS_AT_ONCE } from '../../coordinator/groups/share/share-states.ts'
import {
  positionsMethod,
  type SubscriptionPositions,
} from '../../protocol/internal/subscription-positions.ts'
import { GROUP_TOPIC, PUSH_STATE_TOPIC } from '../../protocol/internal/topic-names.ts'
import { type PeerMethod, peerMethod } from '../../protocol/peer-method.ts'

/** The names of some topics, by their ids. */
type Topics = readonly (readonly [topicId: string, name: string])[]

export type TopicReader = GroupReader | SubscriptionPositions

interface GroupReader {
  readonly groupId: string
  readonly topicId: string
}

const TIMEOUT_MS = 5_000
const readersMethod = peerMethod<Topics, GroupReader[]>('share-groups.findReaders', {
  idempotency: 'read-only',
})

/** Answers the calls of `findTopicReaders`. */
export function serveTopicReaders(cluster: Cluster, groups: GroupCoordinator, work: SchedulingGroup): void {
  cluster.leaders.handle(readersMethod, async ({ index }, topics) => {
    const coordinator = groups.runtime.require(index)
    await coordinator.confirm()
    const readers: GroupReader[] = []
    for (const { group } of [...groups.runtime.require(index).groups()]) {
      if (!(group instanceof ShareGroup)) continue
      // A group takes some time to notice a topic that was created after it had subscribed.
      for (const [topicId, name] of topics)
        if (group.topics.has(topicId) || group.isSubscribedTo(name))
          readers.push({ groupId: group.id, topicId })
      await work.pause()
    }
    return readers
  })
}

export async function findTopicReaders(cluster: Cluster, topics: Topics): Promise<TopicReader[]> {
  const groups = await askLeaders(cluster, GROUP_TOPIC, readersMethod, topics)
  return [...groups, ...(await askLeaders(cluster, PUSH_STATE_TOPIC, positionsMethod, topics))]
}

async function askLeaders<Reader>(
  { leaders, metadata }: Cluster,
  topic: string,
  method: PeerMethod<Topics, Reader[]>,
  topics: Topics,
): Promise<Reader[]> {
  const indexes = metadata.findTopic(topic)?.partitions.keys() ?? []
  const parts: Reader[][] = []
  await forEachConcurrently(CALLS_AT_ONCE, indexes, async index => {
    parts.push(await leaders.call({ topic, index }, method, topics, { timeoutMs: TIMEOUT_MS }))
  })
  return parts.flat()
}
