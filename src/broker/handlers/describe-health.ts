/** DescribeHealth: returns the problems of this broker, and of the nodes that clients cannot reach. */

import type { Cluster } from '../../cluster/cluster.ts'
import { DescribeHealth } from '../../protocol/messages/describe-health.ts'
import { handler } from '../dispatch/handler.ts'
import { hasHiddenTopics } from '../dispatch/hidden-topics.ts'

export const describeHealth = handler(DescribeHealth, {
  versions: [0, 0],
  kind: 'query',
  notes: '`loggerhead cluster health`',
  async handle(_, context) {
    const { broker } = context
    const { cluster, directories, space } = broker
    const full = directories.flatMap(({ root, isOffline }) =>
      !isOffline && space.find(root)?.isRefusing ? root : [],
    )
    const twins = cluster.quorum?.twins.all ?? []
    const controllers = await Promise.all(controllersFor(cluster).map(broker.problemsOf))
    const own = { nodeId: cluster.nodeId, warnings: broker.health(), full, twins }
    return { nodes: [own, ...controllers], hidesTopics: await hasHiddenTopics(context) }
  },
})

/** Returns the running nodes that are only controllers. Only the first broker reports for them. */
function controllersFor({ nodeId, nodes, metadata, quorum }: Cluster): number[] {
  if (nodes.some(other => other.nodeId < nodeId)) return []
  return [...metadata.registrations.keys()].filter(id => !metadata.brokers.has(id) && quorum?.gossip.isUp(id))
}
