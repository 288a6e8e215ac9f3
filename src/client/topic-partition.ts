/** Identifies partitions by topic and number, and groups and sorts them. */
import type { KafkaError } from '../protocol/errors.ts'

export interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

/** The result of a change for one partition. `error` is undefined on success. */
export interface PartitionOutcome extends TopicPartition {
  readonly error: KafkaError | undefined
}

/**
 * Returns a key for maps: the topic and the partition number, separated by a space. Topic names contain no
 * spaces, so no two partitions have the same key.
 */
export function topicPartitionKey({ topic, partition }: TopicPartition): string {
  return `${topic} ${partition}`
}

export function byTopic<Item extends { readonly topic: string }>(items: Iterable<Item>): Map<string, Item[]> {
  return Map.groupBy(items, item => item.topic)
}

/** Returns the partition numbers of each topic, as many requests list them. */
export function numbersByTopic(
  partitions: Iterable<TopicPartition>,
): [topic: string, partitions: number[]][] {
  return Array.from(byTopic(partitions), ([topic, some]) => [topic, some.map(({ partition }) => partition)])
}

/** Sorts by topic, then by partition number. */
export function sortPartitions<Item extends TopicPartition>(items: Iterable<Item>): Item[] {
  return [...items].sort((a, b) => compareText(a.topic, b.topic) || a.partition - b.partition)
}

function compareText(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0
}
