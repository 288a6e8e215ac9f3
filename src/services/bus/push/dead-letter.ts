/**
 * Turns an event that has failed for good into a dead letter, and back. A dead letter has the key, the value
 * and the headers of the original, and after them these, each with the prefix `__dlq.errors.`:
 *
 *     topic, partition, offset, group, delivery.count, message     as in KIP-1191
 *     status                                                       of the last response, or 0 without one
 *     topic.id, timestamp                                          with which a redrive sends the same event
 */
import type { OutgoingRecord } from '../../../client/producer.ts'
import { DEAD_LETTER_HEADER_PREFIX as PREFIX } from '../../../protocol/dead-letter-headers.ts'
import type { BatchRecord } from '../../../protocol/record.ts'
import type { PublishedRecord, RetryState } from './cursor.ts'

const NAMES = [
  'topic',
  'partition',
  'offset',
  'group',
  'delivery.count',
  'message',
  'status',
  'topic.id',
  'timestamp',
] as const

export const ADDED_HEADERS = NAMES.length

type Fields<Value> = Record<(typeof NAMES)[number], Value>

export function pushDeadLetterOf(
  { place, attempts, verdict }: RetryState,
  record: BatchRecord,
  group: string,
  nowMs: number,
): OutgoingRecord {
  const { status, text } = verdict!
  const fields: Fields<string | number> = {
    topic: place.topic,
    partition: place.partition,
    offset: record.offset,
    group,
    'delivery.count': attempts,
    message: failureTextOf(status, text),
    status,
    'topic.id': place.topicId,
    timestamp: record.timestamp,
  }
  const added = NAMES.map(name => ({ key: PREFIX + name, value: String(fields[name]) }))
  // With the time of the original, retention could delete the dead letter at once.
  return {
    key: record.key,
    value: record.value,
    ...(record.encodedHeaders && { encodedHeaders: record.encodedHeaders }),
    headers: [...record.headers, ...added],
    timestamp: nowMs,
  }
}

/** Returns the original of a dead letter, or undefined if the record is no dead letter of this group. */
export function originalOf(letter: BatchRecord, group: string): PublishedRecord | undefined {
  const added = letter.headers.slice(-NAMES.length)
  if (NAMES.some((name, index) => added[index]?.key.toString() !== PREFIX + name)) return undefined
  const fields = Object.fromEntries(
    NAMES.map((name, index) => [name, String(added[index]!.value)]),
  ) as Fields<string>
  const [partition, offset, timestamp] = [
    Number(fields.partition),
    Number(fields.offset),
    Number(fields.timestamp),
  ]
  const isValid =
    [partition, offset, timestamp].every(Number.isSafeInteger) &&
    offset >= 0 &&
    /^[\w-]{22}$/.test(fields['topic.id'])
  if (fields.group !== group || !isValid) return undefined
  const headers = letter.headers.slice(0, -NAMES.length)
  return {
    place: { topic: fields.topic, topicId: fields['topic.id'], partition },
    record: { ...letter, offset, timestamp, headers },
  }
}

export function failureTextOf(status: number, text: string): string {
  return status === 0 ? text : `status ${status}${text && `: ${text}`}`
}

/** Returns whether the dead letters of one subscription would come back to it, directly or through others. */
export function hasLoop(own: Flow, others: readonly Flow[]): boolean {
  const readers = Map.groupBy(
    others.flatMap(({ topics, deadLetterTopic }) => topics.map(topic => ({ topic, deadLetterTopic }))),
    ({ topic }) => topic,
  )
  const reached = new Set([own.deadLetterTopic])
  for (const topic of reached)
    for (const reader of readers.get(topic ?? '') ?? []) reached.add(reader.deadLetterTopic)
  return own.topics.some(topic => reached.has(topic))
}

interface Flow {
  readonly topics: readonly string[]
  readonly deadLetterTopic: string | null
}
