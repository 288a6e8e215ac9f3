/** Reads partitions without a seek, and shows every record to the checker. */
import type { PartitionOffset } from '../../../src/client/group-offsets.ts'
import type { KafkaClient } from '../../../src/client/kafka-client.ts'
import { PartitionFetcher, type PartitionFetcherOptions } from '../../../src/client/partition-fetcher.ts'
import { topicPartitionKey } from '../../../src/client/topic-partition.ts'
import type { RecordChecker } from './checker.ts'
import { entryOf } from './values.ts'

export class CheckedConsumer {
  readonly #name: string
  readonly #checker: RecordChecker
  readonly #offsets: Map<string, PartitionOffset>
  #fetcher: PartitionFetcher | undefined
  #isStopped = false

  constructor(name: string, checker: RecordChecker, offsets: readonly PartitionOffset[]) {
    this.#name = name
    this.#checker = checker
    this.#offsets = new Map(offsets.map(place => [topicPartitionKey(place), place]))
  }

  /** The next offset to read in each partition. */
  get offsets(): PartitionOffset[] {
    return [...this.#offsets.values()]
  }

  /** Reads until `stop`. After an error, another call continues at the same offsets. */
  async follow(client: KafkaClient, options?: PartitionFetcherOptions): Promise<void> {
    if (this.#isStopped) return
    this.#fetcher = new PartitionFetcher(client, this.offsets, options)
    for await (const batch of this.#fetcher.batches()) {
      const key = topicPartitionKey(batch)
      const place = this.#offsets.get(key)!
      const offset = this.#checker.partition(place).read(this.#name, place.offset, batch.records.map(entryOf))
      this.#offsets.set(key, { ...place, offset })
    }
  }

  stop(): void {
    this.#isStopped = true
    this.#fetcher?.stop()
  }
}
