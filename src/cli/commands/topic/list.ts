/** `loggerhead topic list`: lists topics. */
import type { KnownTopic } from '../../../client/cluster-view.ts'
import type { ClusterFlags, ClusterRun } from '../../connect/cluster-flags.ts'
import { printList } from '../../output/results.ts'
import { tableLines } from '../../output/table.ts'
import { topicAlert, withAlerts } from '../../partition-alerts.ts'
import { listTopics, requireTopics } from '../../topic-names.ts'

interface ListOptions extends ClusterFlags {
  regex?: boolean
  internal?: boolean
}

export async function printTopicList(run: ClusterRun<ListOptions>, names: readonly string[]): Promise<void> {
  const { client, options } = run
  const topics =
    names.length === 0
      ? await listTopics(client, { internal: options.internal ?? false })
      : await requireTopics(client, names, { regex: options.regex })
  await printList(run, topics.map(topicJson), 'there are no topics', () =>
    tableLines(
      ...withAlerts(
        ['NAME', 'PARTITIONS', 'REPLICAS'],
        topics.map(topic => [topic.name, topic.partitions.length, replicasOf(topic)]),
        topics.map(({ partitions }) => topicAlert(partitions)),
      ),
    ),
  )
}

function topicJson(topic: KnownTopic) {
  const { name, topicId, isInternal, partitions } = topic
  return { name, topicId, internal: isInternal, partitions: partitions.length, replicas: replicasOf(topic) }
}

function replicasOf({ partitions }: KnownTopic): number {
  return partitions[0]?.replicas.length ?? 0
}
