/** Reads dead letters (KIP-1191), and finds the records for which they were written. */
import type { PartitionOffset } from '../../../client/group-offsets.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { type Bounds, readBounds } from '../../../client/offsets.ts'
import { Reader } from '../../../client/reader.ts'
import { keyOf } from '../../../client/topic-partition.ts'
import type { BatchRecord } from '../../../protocol/record.ts'
import { requirePartitions } from '../../topic-names.ts'

const PREFIX = '__dlq.errors.'
/** The time by which the clock of a producer may be ahead of the broker's. */
const CLOCK_SKEW_MS = 60_000

/** A letter, with the place of its record. */
export interface DeadLetter extends PartitionOffset {
  readonly timestamp: number
  /** The copy of the record, if the group has `errors.deadletterqueue.copy.record.enable`. */
  readonly copy: Pick<BatchRecord, 'key' | 'value' | 'headers'> | undefined
}

/** Returns undefined if the record is no dead letter of this group. Groups can share a dead-letter topic. */
export function deadLetterOf(record: BatchRecord, group: string): DeadLetter | undefined {
  const { key, value, headers, timestamp } = record
  const field = (name: string) =>
    headers.findLast(header => String(header.key) === PREFIX + name)?.value?.toString()
  const [topic, partition, offset] = [field('topic'), Number(field('partition')), Number(field('offset'))]
  if (field('group') !== group || !topic || ![partition, offset].every(Number.isSafeInteger)) return undefined
  const own = headers.filter(header => !String(header.key).startsWith(PREFIX))
  const copy = key || value || own.length > 0 ? { key, value, headers: own } : undefined
  return { topic, partition, offset, timestamp, copy }
}

/**
 * Finds records in their topics. They are better than copies, which Apache Kafka stores without headers.
 * Letters mostly come in the order of their records, so one fetch often serves many.
 */
export class Originals {
  readonly #client: KafkaClient
  readonly #bounds = new Map<string, readonly Bounds[]>()
  /** The records of the last fetch from each partition, by offset. */
  readonly #fetched = new Map<string, Map<number, BatchRecord>>()

  constructor(client: KafkaClient) {
    this.#client = client
  }

  /** Returns undefined if the record is gone. */
  async find(letter: DeadLetter): Promise<BatchRecord | undefined> {
    const record = this.#fetched.get(keyOf(letter))?.get(letter.offset) ?? (await this.#fetch(letter))
    return record && isRecordOf(letter, record) ? record : undefined
  }

  async #fetch({ topic, partition, offset }: DeadLetter): Promise<BatchRecord | undefined> {
    const client = this.#client
    if (!this.#bounds.has(topic))
      this.#bounds.set(topic, await readBounds(client, await requirePartitions(client, [topic])))
    const bounds = this.#bounds.get(topic)!.find(one => one.partition === partition)
    if (!bounds || offset < bounds.start) return undefined
    for await (const batch of new Reader(client, [
      { topic, partition, offset, endOffset: bounds.end },
    ]).batches()) {
      const records = new Map(batch.records.map(record => [record.offset, record]))
      this.#fetched.set(keyOf(batch), records)
      if (batch.nextOffset > offset) return records.get(offset)
    }
    return undefined
  }
}

/** A letter names its topic, and not the topic's id. A topic that was created again has other records. */
function isRecordOf({ copy, timestamp }: DeadLetter, record: BatchRecord): boolean {
  if (!copy) return record.timestamp <= timestamp + CLOCK_SKEW_MS
  const isSame = (a: Buffer | null, b: Buffer | null) => (a && b ? a.equals(b) : a === b)
  return isSame(copy.key, record.key) && isSame(copy.value, record.value)
}
