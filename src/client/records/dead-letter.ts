/**
 * Recognizes the dead letters of Kafka's share groups (KIP-1191), of Kafka Connect and of Spring by their
 * headers. Anybody who may write to a topic chooses what these say.
 */
import { DEAD_LETTER_HEADER_PREFIX } from '../../protocol/dead-letter-headers.ts'
import type { BatchRecord } from '../../protocol/record.ts'

export interface DeadLetter {
  /** The place of the record that has failed. */
  readonly topic: string
  /** Only Loggerhead writes it. A topic that was created again has another id, and other records. */
  readonly topicId: string | undefined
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
  { writer: 'Kafka', all: DEAD_LETTER_HEADER_PREFIX, place: DEAD_LETTER_HEADER_PREFIX, reason: 'message' },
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
  // An id before the name was left over from the record's earlier failure.
  const hasId = names.lastIndexOf(`${place}topic.id`) > names.lastIndexOf(`${place}topic`)
  return {
    topic,
    topicId: hasId ? field(`${place}topic.id`)?.toString() : undefined,
    partition: numberOf(field(`${place}partition`)),
    offset: numberOf(field(`${place}offset`)),
    writer,
    group: field(`${place}group`)?.toString(),
    reason: field(all + reason)?.toString(),
    timestamp,
    copy: writer !== 'Kafka' || key || value || own.length > 0 ? { key, value, headers: own } : undefined,
  }
}

/** Returns whether nothing in a letter tells its record from one of a later topic with the same name. */
export function isUnverified({ topicId, copy }: DeadLetter): boolean {
  return topicId === undefined && !copy
}

/**
 * Returns whether the record at a letter's offset, in the topic with this id, is the one that has failed. For
 * an unverified letter, it can only rule out a record that is clearly younger.
 */
export function isRecordOf(letter: DeadLetter, record: BatchRecord, topicId: string): boolean {
  const { copy } = letter
  const isSame = (a: Buffer | null, b: Buffer | null) => (a && b ? a.equals(b) : a === b)
  if (copy && !(isSame(copy.key, record.key) && isSame(copy.value, record.value))) return false
  if (letter.topicId !== undefined) return letter.topicId === topicId
  // A copy with headers is whole, and so it is safer than a record with the same key and value.
  return !copy?.headers.length && record.timestamp <= letter.timestamp + CLOCK_SKEW_MS
}

/** Says why there is nothing to send for a letter without a copy. `topicId` is the id of its topic now. */
export function missingRecordText(letter: DeadLetter, topicId: string): string {
  const isRecreated = letter.topicId !== undefined && letter.topicId !== topicId
  const cause = isRecreated
    ? 'its topic was deleted and created again'
    : 'the record is no longer in its topic'
  return `${cause}, and the dead letter contains no copy`
}
