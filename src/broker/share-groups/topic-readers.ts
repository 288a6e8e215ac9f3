/**
 * Finds the share groups of some topics, by asking the leader of every partition of `__consumer_offsets`.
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
import { GROUP_TOPIC } from '../../protocol/internal/topic-names.ts'
import { peerMethod } from '../../protocol/peer-method.ts'

/** The names of some topics, by their ids. */
type Topics = readonly (readonly [topicId: string, name: string])[]

export interface TopicReader {
  readonly groupId: string
  readonly topicId: string
}

const TIMEOUT_MS = 5_000
const readersMethod = peerMethod<Topics, TopicReader[]>('share-groups.findReaders', {
  idempotency: 'read-only',
})

/** Answers the calls of `findTopicReaders`. */
export function serveTopicReaders(cluster: Cluster, groups: GroupCoordinator, work: SchedulingGroup): void {
  cluster.leaders.handle(readersMethod, async ({ index }, topics) => {
    const coordinator = groups.runtime.require(index)
    await coordinator.confirm()
    const readers: TopicReader[] = []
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

export async function findTopicReaders(
  { leaders, metadata }: Cluster,
  topics: Topics,
): Promise<TopicReader[]> {
  const indexes = metadata.findTopic(GROUP_TOPIC)?.partitions.keys() ?? []
  const parts: TopicReader[][] = []
  await forEachConcurrently(CALLS_AT_ONCE, indexes, async index => {
    const options = { timeoutMs: TIMEOUT_MS }
    parts.push(await leaders.call({ topic: GROUP_TOPIC, index }, readersMethod, topics, options))
  })
  return parts.flat()
}
