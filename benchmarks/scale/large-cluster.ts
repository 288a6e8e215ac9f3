/** Fills simulated clusters with partitions faster than clients could. */
import type { Cluster } from '../../src/cluster/cluster.ts'
import type { PlaceableBroker } from '../../src/cluster/controller/placement.ts'
import { type MetadataChange, newPartition } from '../../src/cluster/metadata/metadata-records.ts'
import type { SimulatedCluster } from '../../test/support/fixtures/simulated-cluster.ts'

/** Settings with which nothing moves unless a scenario causes it. */
export const QUIET = { 'loggerhead.balance.mode': 'off' } as const

const TOPICS_PER_CHANGE = 50

export function controllerOf({ brokers }: SimulatedCluster): Cluster {
  return [...brokers.values()].map(({ context }) => context.cluster).find(({ isController }) => isController)!
}

export function placeable(nodeId: number): PlaceableBroker {
  return { nodeId, host: '', rack: null, isAlive: true }
}

/**
 * Adds partitions to topics, which are named by their ids. Resolves when every broker knows that the first
 * replica of each partition leads, with all others in sync.
 */
export async function addPartitions(
  cluster: SimulatedCluster,
  assignments: ReadonlyMap<string, readonly (readonly number[])[]>,
): Promise<void> {
  const { metadata, metadataLog } = controllerOf(cluster)
  const replicaOn = (nodeId: number) => ({
    nodeId,
    directoryId: metadata.findBroker(nodeId)!.directories[0]!,
  })
  const changesOf = (topicId: string, lists: readonly (readonly number[])[]) =>
    lists.map((nodes, at): MetadataChange => {
      const index = metadata.findTopicById(topicId)!.partitions.length + at
      return { type: 'partition', topicId, index, value: newPartition(nodes.map(replicaOn)) }
    })
  const all = [...assignments]
  while (all.length > 0) {
    const changes = all.splice(0, TOPICS_PER_CHANGE).flatMap(([topicId, lists]) => changesOf(topicId, lists))
    await metadataLog.change(() => ({ changes, result: undefined }))
  }
  await cluster.pause(1_000)
  const nodes = [...cluster.brokers.values()].map(({ context }) => context.cluster)
  const partitions = [...metadata.topics].flatMap(topic =>
    topic.partitions.map((_, index) => [topic, index] as const),
  )
  await controllerOf(cluster).restoreLeaders(partitions)
  await cluster.until(() =>
    nodes.every(({ leaderCounts }) => leaderCounts!.leaderless + leaderCounts!.displaced === 0),
  )
  await cluster.pause(1_000)
}
