/**
 * For the APIs in which Kafka collects the partitions of a request in a map, and so answers each only once.
 */
import { partitionOf, topicOf } from './response-shape.ts'

/** Joins the entries of each topic. Of a repeated partition, the last entry counts. */
export function mergeRepeatedPartitions<Topic extends { readonly partitions: readonly unknown[] }>(
  topics: readonly Topic[],
): Topic[] {
  const byTopic = Map.groupBy(topics, topic => topicOf(topic, topicId => topicId))
  return Array.from(byTopic.values(), entries => {
    const partitions = new Map<number | undefined, unknown>()
    for (const entry of entries)
      for (const partition of entry.partitions) partitions.set(partitionOf(partition), partition)
    return { ...entries[0]!, partitions: [...partitions.values()] }
  })
}
