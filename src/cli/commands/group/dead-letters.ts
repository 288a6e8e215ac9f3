/** Reads dead letters (KIP-1191), and finds the records for which they were written. */

import type { FetchedRecord } from '../../../client/fetched-records.ts'
import type { PartitionOffset } from '../../../client/group-offsets.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { type OffsetBounds, readBounds } from '../../../client/offsets.ts'
import { PartitionFetcher } from '../../../client/partition-fetcher.ts'
import { type DeadLetter, isRecordOf, parseDeadLetter } from '../../../client/records/dead-letter.ts'
import { topicPartitionKey } from '../../../client/topic-partition.ts'
import type { BatchRecord } from '../../../protocol/record.ts'
import { requirePartitions } from '../../topic-names.ts'

/** A letter, with the place of its record. */
export type GroupDeadLetter = DeadLetter & PartitionOffset

/** Returns undefined if the record is no dead letter of this group. Groups can share a dead-letter topic. */
export function deadLetterOfGroup(record: BatchRecord, group: string): GroupDeadLetter | undefined {
  const letter = parseDeadLetter(record)
  if (letter?.group !== group) return undefined
  const { partition, offset } = letter
  return partition === undefined || offset === undefined ? undefined : { ...letter, partition, offset }
}

/**
 * Finds records in their topics. They are better than copies, which Apache Kafka stores without headers.
 * Letters mostly come in the order of their records, so one fetch often serves many.
 */
export class OriginalRecords {
  readonly #client: KafkaClient
  readonly #bounds = new Map<string, readonly OffsetBounds[]>()
  /** The records of the last fetch from each partition, by offset. */
  readonly #fetched = new Map<string, Map<number, FetchedRecord>>()

  constructor(client: KafkaClient) {
    this.#client = client
  }

  /** Returns undefined if the record is gone. */
  async find(letter: GroupDeadLetter): Promise<FetchedRecord | undefined> {
    const record =
      this.#fetched.get(topicPartitionKey(letter))?.get(letter.offset) ?? (await this.#fetch(letter))
    const topicId = this.#client.view.topicIdOf(letter.topic)
    return record && isRecordOf(letter, record, topicId) ? record : undefined
  }

  async #fetch({ topic, partition, offset }: GroupDeadLetter): Promise<FetchedRecord | undefined> {
    const client = this.#client
    if (!this.#bounds.has(topic))
      this.#bounds.set(topic, await readBounds(client, await requirePartitions(client, [topic])))
    const bounds = this.#bounds.get(topic)!.find(one => one.partition === partition)
    if (!bounds || offset < bounds.start) return undefined
    for await (const batch of new PartitionFetcher(client, [
      { topic, partition, offset, endOffset: bounds.end },
    ]).batches()) {
      const records = new Map(batch.records.map(record => [record.offset, record]))
      this.#fetched.set(topicPartitionKey(batch), records)
      if (batch.nextOffset > offset) return records.get(offset)
    }
    return undefined
  }
}
