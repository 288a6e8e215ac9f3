/**
 * Deals with entries that a request repeats. In some APIs, Kafka refuses them. In others, it collects the
 * partitions in a map, and so answers each only once.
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

/** Returns the names that occur more than once. */
export function repeatedIn(names: readonly string[]): Set<string> {
  const seen = new Set<string>()
  const repeated = new Set<string>()
  for (const name of names) {
    if (seen.has(name)) repeated.add(name)
    seen.add(name)
  }
  return repeated
}

/** Depending on its version, a request identifies a topic by name or by id. */
export function requestTopicKeyOf(name: string, topicId: string): string {
  return name || topicId
}
