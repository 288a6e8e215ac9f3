/**
 * Watches which partitions have no leader. Such a partition cannot move, because its leader sends the copies.
 * An election may be in progress, so it counts as blocked only after the client's timeout.
 */
import { partitionsOf } from '../../client/cluster-view.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { type TopicPartition, topicPartitionKey } from '../../client/topic-partition.ts'

/** The metadata of all topics can be large, so it is read less often than the moves. */
const LOOK_EVERY_MS = 1_000

export class LeaderlessMonitor {
  readonly #client: KafkaClient
  /** When each partition was first seen without a leader. */
  #since = new Map<string, number>()
  #lookedAt = -Infinity

  constructor(client: KafkaClient) {
    this.#client = client
  }

  /** Reads the leaders again, unless that was done a moment ago. */
  async update(): Promise<void> {
    const { clock } = this.#client
    if (clock.mono() < this.#lookedAt + LOOK_EVERY_MS) return
    const topics = await this.#client.refresh(null)
    this.#lookedAt = clock.mono()
    const keys = partitionsOf(topics).flatMap(view => (view.leader < 0 ? topicPartitionKey(view) : []))
    this.#since = new Map(keys.map(key => [key, this.#since.get(key) ?? this.#lookedAt]))
  }

  has(partition: TopicPartition): boolean {
    return this.#since.has(topicPartitionKey(partition))
  }

  isBlocked(partition: TopicPartition): boolean {
    const since = this.#since.get(topicPartitionKey(partition))
    return since !== undefined && this.#lookedAt - since >= this.#client.timeoutMs
  }
}
