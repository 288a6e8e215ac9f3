/**
 * For the APIs in which Kafka collects the partitions of a request in a map, and so answers each only once.
 */
import { partitionOfEntry, topicOfEntry } from './response-shape.ts'

/**
 * Joins the entries of each topic, whose partitions are in the field `list`. Of a repeated partition, the
 * last entry counts, unless `merge` decides otherwise.
 */
export function mergeRepeatedPartitions<
  Topic extends Record<List, readonly unknown[]>,
  List extends string = 'partitions',
>(
  topics: readonly Topic[],
  list = 'partitions' as List,
  merge?: (earlier: Topic[List][number], later: Topic[List][number]) => Topic[List][number],
): Topic[] {
  const byTopic = Map.groupBy(topics, topic => topicOfEntry(topic, topicId => topicId))
  return Array.from(byTopic.values(), entries => {
    const partitions = new Map<number | undefined, unknown>()
    for (const entry of entries) {
      for (const partition of entry[list]) {
        const index = partitionOfEntry(partition)
        partitions.set(
          index,
          merge && partitions.has(index) ? merge(partitions.get(index), partition) : partition,
        )
      }
    }
    return { ...entries[0]!, [list]: [...partitions.values()] }
  })
}
