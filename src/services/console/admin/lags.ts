/**
 * Computes how far groups are behind. The coordinators have their offsets, and the leaders have the ends of
 * the partitions.
 *
 * The lag in records is that of the metrics. The lag in time is the age of the next batch that a group has to
 * read, by the producer's timestamps.
 */
import { forEachConcurrently } from '../../../base/semaphore.ts'
import type { GroupOffsets } from '../../../broker/introspection/group-lists.ts'
import type { ViewOutput } from '../../../broker/introspection/introspection.ts'
import { type TopicPartition, topicPartitionKey } from '../../../client/topic-partition.ts'
import { offsetsBetween } from '../../../protocol/offset-gaps.ts'
import type { ServiceHost } from '../../service.ts'
import { byName, CachedValue, forEachInTurns, gather } from './gather.ts'

/** The partitions by `topicPartitionKey`. One is missing if it has no leader that answers. */
type Ranges = ReadonlyMap<string, ViewOutput<'partitionRanges'>['rows'][number] & { nodeId: number }>

export interface PartitionLag extends TopicPartition {
  /** The committed offset, or the start offset of a share group. */
  readonly offset: number | null
  readonly end: number | null
  readonly lag: number | null
  lagMs: number | null
}

/** Beyond this number, a question names no topics, and so gets all. */
const NAMED_TOPICS_MAX = 1_000
const CALLS_AT_ONCE = 8
const TIMES_KEPT_MS = 30_000

export async function offsetRangesOf(host: ServiceHost, names?: readonly string[]): Promise<Ranges> {
  const topics = names && names.length <= NAMED_TOPICS_MAX ? [...names] : undefined
  if (topics?.length === 0) return new Map()
  const { rows } = await gather(host, 'partitionRanges', { topics })
  const ranges = new Map<string, (typeof rows)[number]>()
  await forEachInTurns(host, rows, row => ranges.set(topicPartitionKey(row), row))
  return ranges
}

/** Returns the offsets of groups, each from its coordinator. */
export async function offsetsOf(
  { unchecked }: ServiceHost,
  groups: readonly { name: string; nodeId: number }[],
) {
  const found = new Map<string, GroupOffsets>()
  await forEachConcurrently(CALLS_AT_ONCE, groups, async ({ name, nodeId }) => {
    const answer = await unchecked.introspection.ask(nodeId, 'groupOffsets', { name, skip: 0 })
    if (!answer.silence && answer.value.rows[0]) found.set(name, answer.value.rows[0])
  })
  return groups.map(({ name }) => found.get(name) ?? { name, topics: [], isPartial: true })
}

export function lagsOf({ topic, positions }: GroupOffsets['topics'][number], ranges: Ranges): PartitionLag[] {
  return positions.map(([partition, offset, shareLag]) => {
    const range = ranges.get(topicPartitionKey({ topic, partition }))
    // Records that are deleted do not count.
    const unread = range ? offsetsBetween(Math.max(offset ?? 0, range.start), range.end, range.gaps) : null
    const lag = shareLag === undefined ? unread : shareLag
    return { topic, partition, offset, end: range?.end ?? null, lag, lagMs: lag === 0 ? 0 : null }
  })
}

/** Returns the sum of the lags in records and the largest in time. Each is null if none is known. */
export function totalLagOf(partitions: readonly PartitionLag[]) {
  const total = { lag: null as number | null, lagMs: null as number | null }
  for (const { lag, lagMs } of partitions) {
    if (lag !== null) total.lag = (total.lag ?? 0) + lag
    if (lag && lagMs !== null) total.lagMs = Math.max(total.lagMs ?? 0, lagMs)
  }
  return total.lag === 0 ? { lag: 0, lagMs: 0 } : total
}

/** Returns the partitions with the most unread records. */
export function mostBehind(partitions: readonly PartitionLag[], count: number): PartitionLag[] {
  return partitions
    .filter(({ lag }) => lag)
    .sort((a, b) => b.lag! - a.lag!)
    .slice(0, count)
}

/** Knows all groups, and roughly how far each is behind in each topic. */
export class GroupStats {
  readonly groups
  /** The lags by group and topic. Reading all offsets costs much, so this only chooses and orders rows. */
  readonly lags: CachedValue<ReadonlyMap<string, readonly { topic: string; lag: number }[]>>
  readonly #host: ServiceHost
  /** The timestamps at offsets. With them, a group that is stuck causes few reads. */
  readonly #times: CachedValue<Map<string, number | null>>

  constructor(host: ServiceHost) {
    const { clock } = host
    this.#host = host
    this.#times = new CachedValue(clock, async () => ({ value: new Map(), restMs: TIMES_KEPT_MS }))
    this.lags = new CachedValue(clock, () => this.#readLags())
    this.groups = new CachedValue(clock, async () => {
      const { rows, silent } = await gather(host, 'groupList')
      // A group that moves to another coordinator may be listed by both.
      const unique = rows.sort(byName).filter((row, at) => row.name !== rows[at - 1]?.name)
      return { value: { rows: unique, silent }, restMs: rows.length * 0.2 }
    })
  }

  forget(): void {
    this.groups.forget()
    this.lags.forget()
  }

  /** Sets `lagMs` of these partitions. Each costs its leader the read of one batch. */
  async addTimes(partitions: Iterable<PartitionLag>, ranges: Ranges): Promise<void> {
    const { unchecked, clock } = this.#host
    const times = await this.#times.read()
    await forEachConcurrently(CALLS_AT_ONCE, partitions, async one => {
      const range = ranges.get(topicPartitionKey(one))
      if (!range || !one.lag) return
      const place = {
        topic: one.topic,
        partition: one.partition,
        offset: Math.max(one.offset ?? 0, range.start),
      }
      const key = `${topicPartitionKey(place)} ${place.offset}`
      if (typeof times.get(key) !== 'number') {
        const answer = await unchecked.introspection.ask(range.nodeId, 'batchTime', place)
        times.set(key, answer.silence ? null : answer.value)
      }
      const timeMs = times.get(key)
      one.lagMs = timeMs == null ? null : Math.max(0, clock.wall() - timeMs)
    })
  }

  async #readLags() {
    const host = this.#host
    const { rows } = await gather(host, 'groupOffsets')
    const ranges = await offsetRangesOf(host, rows.length === 0 ? [] : undefined)
    const lags = new Map<string, { topic: string; lag: number }[]>()
    let positions = ranges.size
    await forEachInTurns(host, rows, ({ name, topics }) => {
      for (const one of topics) positions += one.positions.length
      const sums = topics.map(one => ({ topic: one.topic, lag: totalLagOf(lagsOf(one, ranges)).lag ?? 0 }))
      lags.set(name, sums)
    })
    return { value: lags, restMs: rows.length * 3 + positions * 0.3 }
  }
}
