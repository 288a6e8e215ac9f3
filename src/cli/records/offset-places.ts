/** Resolves positions in partitions (start, end, a time) to offsets, by asking the brokers. */
import type { KafkaClient } from '../../client/kafka-client.ts'
import { findOffsets, type Isolation, Place, requireOffsets } from '../../client/offsets.ts'
import type { ReaderOptions, ReadPosition } from '../../client/reader.ts'
import type { TopicPartition } from '../../client/topic-partition.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { END, type OffsetPlace, type OffsetRange } from './offset-range.ts'

/** The range of offsets in a partition: the start offset, and the offset after the last record. */
export interface Bounds extends TopicPartition {
  readonly start: number
  readonly end: number
}

/**
 * Returns the offset range of each partition. If a partition cannot be read, `onUnreadable` is called, and
 * the partition is skipped. Without `onUnreadable`, the error is thrown.
 */
export async function readBounds(
  client: KafkaClient,
  partitions: readonly TopicPartition[],
  isolation?: Isolation,
  onUnreadable: NonNullable<ReaderOptions['onUnreadable']> = refuse,
): Promise<Bounds[]> {
  const questions = partitions.map(({ topic, partition }) => ({ topic, partition, timestamp: Place.START }))
  const starts = (await findOffsets(client, questions)).flatMap((start, at) => {
    const { topic, partition } = partitions[at]!
    if (!(start instanceof KafkaError)) return [{ topic, partition, start }]
    onUnreadable({ topic, partition }, start)
    return []
  })
  const ends = await requireOffsets(client, starts, Place.END, isolation)
  return starts.map((one, at) => ({ ...one, end: ends[at]! }))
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
  bounds: readonly Bounds[],
  place: OffsetPlace,
): Promise<number[]> {
  switch (place.at) {
    case 'start':
      return bounds.map(({ start, end }) => Math.min(start + place.shift, end))
    case 'end':
      return bounds.map(({ start, end }) => Math.max(end + place.shift, start))
    case 'offset':
      return bounds.map(() => place.offset)
    case 'time': {
      const questions = bounds.map(({ topic, partition }) => ({ topic, partition, timestamp: place.timeMs }))
      const outcomes = await findOffsets(client, questions)
      return outcomes.map((outcome, at) => {
        if (outcome instanceof KafkaError) throw outcome
        return outcome < 0 ? bounds[at]!.end : outcome
      })
    }
  }
}

/**
 * Returns the offsets at which to start and stop reading each partition. If `follow` is false, records that
 * are appended after this call are not read.
 */
export async function readPositions(
  client: KafkaClient,
  partitions: readonly TopicPartition[],
  range: OffsetRange,
  { follow, reading }: { follow: boolean; reading: ReaderOptions },
): Promise<ReadPosition[]> {
  const bounds = await readBounds(client, partitions, reading.isolation, reading.onUnreadable)
  const from = await offsetsAt(client, bounds, range.from)
  const place = range.until ?? (follow ? undefined : END)
  const until = place && (await offsetsAt(client, bounds, place))
  return bounds.map(({ topic, partition, start, end }, at) => {
    // An offset before the start of the log is raised to the start, because earlier records have been
    // deleted.
    const offset = Math.max(from[at]!, start)
    if (!until) return { topic, partition, offset }
    return { topic, partition, offset, endOffset: follow ? until[at]! : Math.min(until[at]!, end) }
  })
}
