/** Looks up the start and end offsets of partitions, and the offsets for timestamps. */
import { KafkaError } from '../protocol/errors.ts'
import { ListOffsets } from '../protocol/messages/list-offsets.ts'
import { type OffsetGap, shiftOffset } from '../protocol/offset-gaps.ts'
import { errorOf } from './error-response.ts'
import type { KafkaClient } from './kafka-client.ts'
import { type LeaderOutcome, sendToLeaders } from './leader-requests.ts'
import { byTopic, type TopicPartition, topicPartitionKey } from './topic-partition.ts'

/** Special timestamps for the start and the end of a partition. */
export const OffsetSpec = { START: -2, END: -1 } as const

interface Listed {
  readonly offset: number
  readonly gaps: readonly OffsetGap[]
  readonly isHeld: boolean
}

export type Isolation = 'read-uncommitted' | 'read-committed'

export function isolationLevel(isolation: Isolation): number {
  return isolation === 'read-committed' ? 1 : 0
}

/**
 * Returns each partition's first offset at or after a timestamp, or −1 if there is none. For
 * `OffsetSpec.START` and `OffsetSpec.END`, returns the start offset or the end offset of the partition.
 */
export async function findOffsets(
  client: KafkaClient,
  partitions: readonly TopicPartition[],
  timestamp: number,
  isolation: Isolation = 'read-uncommitted',
): Promise<LeaderOutcome<number>[]> {
  const outcomes = await listOffsets(client, partitions, timestamp, isolation, false)
  return outcomes.map(outcome => (outcome instanceof KafkaError ? outcome : outcome.offset))
}

/** Returns the end of each partition, with its gaps. Only Loggerhead reports any. */
export function findEndOffsets(
  client: KafkaClient,
  partitions: readonly TopicPartition[],
  isolation: Isolation = 'read-uncommitted',
): Promise<LeaderOutcome<Listed>[]> {
  return listOffsets(client, partitions, OffsetSpec.END, isolation, true)
}

function listOffsets(
  client: KafkaClient,
  partitions: readonly TopicPartition[],
  timestamp: number,
  isolation: Isolation,
  includeGaps: boolean,
) {
  return sendToLeaders<TopicPartition, Listed>(client, partitions, async (connection, part) => {
    const answer = await connection.request(ListOffsets, {
      replicaId: -1,
      isolationLevel: isolationLevel(isolation),
      topics: [...byTopic(part)].map(([name, partitions]) => ({
        name,
        partitions: partitions.map(({ partition }) => ({ partitionIndex: partition, timestamp })),
      })),
      timeoutMs: client.timeoutMs,
      includeGaps,
    })
    const outcomes = new Map<string, LeaderOutcome<Listed>>()
    for (const { name, partitions } of answer.topics)
      for (const { partitionIndex, errorCode, ...listed } of partitions)
        outcomes.set(
          topicPartitionKey({ topic: name, partition: partitionIndex }),
          errorOf(errorCode, `offsets of ${name}-${partitionIndex}`) ?? listed,
        )
    return outcomes
  })
}

/** Like `findOffsets`, but throws the first error. */
export async function requireOffsets(
  client: KafkaClient,
  partitions: readonly TopicPartition[],
  timestamp: number,
  isolation?: Isolation,
): Promise<number[]> {
  const outcomes = await findOffsets(client, partitions, timestamp, isolation)
  return outcomes.map(outcome => {
    if (outcome instanceof KafkaError) throw outcome
    return outcome
  })
}

/**
 * A position in a partition. `shift` is a number of offsets that is added to the start or the end. It is
 * negative for positions before the end.
 */
export type SeekTarget =
  | { readonly at: 'start' | 'end'; readonly shift: number }
  | { readonly at: 'offset'; readonly offset: number }
  | { readonly at: 'time'; readonly timeMs: number }

/** The range of offsets in a partition: the start offset, and the offset after the last record. */
export interface OffsetBounds extends TopicPartition {
  readonly start: number
  readonly end: number
  /** Set if the offsets have jumped. */
  readonly gaps?: readonly OffsetGap[] | undefined
  /** Set if records may still appear between `end` and the newest ones, through `remote adopt`. */
  readonly isHeld?: boolean
}

/**
 * Returns the offset range of each partition. If a partition cannot be read, `onUnreadable` is called, and
 * the partition is skipped. Without `onUnreadable`, the error is thrown.
 */
export async function readBounds(
  client: KafkaClient,
  partitions: readonly TopicPartition[],
  isolation?: Isolation,
  onUnreadable: (partition: TopicPartition, error: KafkaError) => void = refuse,
): Promise<OffsetBounds[]> {
  const starts = (await findOffsets(client, partitions, OffsetSpec.START)).flatMap((start, at) => {
    const { topic, partition } = partitions[at]!
    if (!(start instanceof KafkaError)) return [{ topic, partition, start }]
    onUnreadable({ topic, partition }, start)
    return []
  })
  const ends = await findEndOffsets(client, starts, isolation)
  return ends.map((outcome, at) => {
    if (outcome instanceof KafkaError) throw outcome
    const { offset: end, gaps, isHeld } = outcome
    return { ...starts[at]!, end, ...(gaps.length > 0 && { gaps }), ...(isHeld && { isHeld }) }
  })
}

function refuse(_partition: TopicPartition, error: KafkaError): never {
  throw error
}

/**
 * Resolves a position (start, end, offset or timestamp) to an offset in each partition. A timestamp after the
 * last record resolves to the end.
 */
export async function offsetsAt(
  client: KafkaClient,
  bounds: readonly OffsetBounds[],
  place: SeekTarget,
): Promise<number[]> {
  switch (place.at) {
    case 'start':
      return bounds.map(({ start, end, gaps }) => Math.min(shiftOffset(start, place.shift, gaps), end))
    case 'end':
      return bounds.map(({ start, end, gaps }) => Math.max(shiftOffset(end, place.shift, gaps), start))
    case 'offset':
      return bounds.map(() => place.offset)
    case 'time': {
      const outcomes = await findOffsets(client, bounds, place.timeMs)
      return outcomes.map((outcome, at) => {
        if (outcome instanceof KafkaError) throw outcome
        return outcome < 0 ? bounds[at]!.end : outcome
      })
    }
  }
}
