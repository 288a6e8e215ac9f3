/**
 * Recognizes the dead letters of Kafka's share groups (KIP-1191), of Kafka Connect and of Spring by their
 * headers. Anybody who may write to a topic chooses what these say.
 */
import type { BatchRecord } from '../../protocol/record.ts'

export interface DeadLetter {
  /** The place of the record that has failed. */
  readonly topic: string
  readonly partition: number | undefined
  readonly offset: number | undefined
  readonly writer: 'Kafka' | 'Connect' | 'Spring'
  readonly group: string | undefined
  readonly reason: string | undefined
  readonly timestamp: number
  /**
   * The record without the headers of the letter. A share group copies it only with
   * `errors.deadletterqueue.copy.record.enable`.
   */
  readonly copy: Pick<BatchRecord, 'key' | 'value' | 'headers'> | undefined
}

/** `all` begins the name of each header of a letter, and `place` those that name the record. */
const CONVENTIONS = [
  { writer: 'Kafka', all: '__dlq.errors.', place: '__dlq.errors.', reason: 'message' },
  { writer: 'Connect', all: '__connect.errors.', place: '__connect.errors.', reason: 'exception.message' },
  { writer: 'Spring', all: 'kafka_dlt-', place: 'kafka_dlt-original-', reason: 'exception-message' },
] as const

/** The time by which the clock of a producer may be ahead of the broker's. */
const CLOCK_SKEW_MS = 60_000

/** Returns undefined if the record is no dead letter. A record that has failed twice names its last topic. */
export function parseDeadLetter({ key, value, headers, timestamp }: BatchRecord): DeadLetter | undefined {
  const names = headers.map(header => String(header.key))
  const lastTopic = names.findLast(name => CONVENTIONS.some(({ place }) => name === `${place}topic`))
  const convention = CONVENTIONS.find(({ place }) => lastTopic === `${place}topic`)
  if (!convention) return undefined
  const { writer, all, place, reason } = convention
  const field = (name: string) => headers[names.lastIndexOf(name)]?.value ?? undefined
  const numberOf = (bytes: Buffer | undefined) => {
    // Spring writes numbers in binary.
    const text = writer === 'Spring' ? `0x${bytes?.toString('hex')}` : bytes?.toString() || undefined
    return Number.isSafeInteger(Number(text)) && Number(text) >= 0 ? Number(text) : undefined
  }
  const topic = field(`${place}topic`)?.toString()
  if (!topic) return undefined
  const own = headers.filter((_, index) => !names[index]!.startsWith(all))
  return {
    topic,
    partition: numberOf(field(`${place}partition`)),
    offset: numberOf(field(`${place}offset`)),
    writer,
    group: field(`${place}group`)?.toString(),
    reason: field(all + reason)?.toString(),
    timestamp,
    copy: writer !== 'Kafka' || key || value || own.length > 0 ? { key, value, headers: own } : undefined,
  }
}

/** A letter names its topic, and not the topic's id. A topic that was created again has other records. */
export function isRecordOf({ copy, timestamp }: DeadLetter, record: BatchRecord): boolean {
  if (!copy) return record.timestamp <= timestamp + CLOCK_SKEW_MS
  const isSame = (a: Buffer | null, b: Buffer | null) => (a && b ? a.equals(b) : a === b)
  return isSame(copy.key, record.key) && isSame(copy.value, record.value)
}
