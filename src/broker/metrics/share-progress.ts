/**
 * Finds out how far the share groups have come that this broker coordinates.
 *
 * The leader of a partition cannot tell, because it unloads a queue that has no workers. So the coordinator
 * of the group asks the share coordinators and the leaders. A scrape waits only a moment for their answers.
 * A partition whose answer is late or has failed keeps its last numbers, and its age goes on growing.
 *
 * The age of a record is the time since this broker first saw an end offset above it. That needs no read of
 * the log, and trusts no producer's timestamp. It is never too high.
 */
import { waitAtMost } from '../../base/clock.ts'
import { forEachConcurrently } from '../../base/semaphore.ts'
import { sharedPartitionsOf } from '../../coordinator/groups/share/share-requests.ts'
import type { BrokerContext } from '../dispatch/broker-context.ts'
import type { SharePartitionOffset } from '../share-groups/share-offsets.ts'

export interface ShareProgressParts
  extends Pick<BrokerContext, 'clock' | 'cluster' | 'groups' | 'shareGroups'> {
  readonly seriesMax: number
}

export interface TopicProgress {
  readonly consumergroup: string
  readonly topic: string
  readonly partitions: { partition: string; startOffset: number; lag: number; ageSeconds: number }[]
}

interface Position {
  readonly startOffset: number
  readonly lag: number
  /** The end offsets above the start offset, and the times at which they were first seen. */
  readonly ends: readonly { readonly offset: number; readonly at: number }[]
}

interface Subscription {
  readonly groupId: string
  readonly topicName: string
  readonly partitions: readonly number[]
  readonly positions: Map<number, Position>
}

const WAIT_MS = 250
/** The pause after a round, for each of its partitions. So scrapes cause at most 1,000 calls in a second. */
const REST_MS = 1
const TOPICS_AT_ONCE = 8
const ENDS_MAX = 16

export class ShareProgress {
  readonly #parts: ShareProgressParts
  /** By group and topic id. */
  #subscriptions = new Map<string, Subscription>()
  #nextRoundAt = 0

  constructor(parts: ShareProgressParts) {
    this.#parts = parts
  }

  /** Returns the topics of all share groups. Partitions from which nobody has ever fetched are left out. */
  async read(): Promise<TopicProgress[]> {
    const { clock } = this.#parts
    this.#subscriptions = this.#list()
    if (this.#subscriptions.size > 0 && clock.mono() >= this.#nextRoundAt)
      await waitAtMost(clock, WAIT_MS, this.#askAll(), 'share-progress').catch(() => {})
    const now = clock.mono()
    return Array.from(this.#subscriptions.values(), ({ groupId, topicName, positions }) => ({
      consumergroup: groupId,
      topic: topicName,
      partitions: Array.from(positions, ([index, { startOffset, lag, ends }]) => ({
        partition: String(index),
        startOffset,
        lag,
        ageSeconds: Math.floor(now - (ends[0]?.at ?? now)) / 1_000,
      })),
    })).filter(({ partitions }) => partitions.length > 0)
  }

  /** Lists one partition more than the limit allows, so that the registry notices that some are missing. */
  #list(): Map<string, Subscription> {
    const listed = new Map<string, Subscription>()
    let room = this.#parts.seriesMax + 1
    for (const coordinator of this.#parts.groups.runtime.coordinators())
      for (const { group } of coordinator.groups()) {
        if (group.type !== 'share') continue
        for (const { topicId, topicName, partitions } of sharedPartitionsOf(coordinator, group.id)) {
          const key = `${topicId} ${group.id}`
          const positions = this.#subscriptions.get(key)?.positions ?? new Map()
          listed.set(key, { groupId: group.id, topicName, partitions: partitions.slice(0, room), positions })
          room -= partitions.length
          if (room <= 0) return listed
        }
      }
    return listed
  }

  async #askAll(): Promise<void> {
    const { clock, cluster, shareGroups } = this.#parts
    const subscriptions = [...this.#subscriptions.values()]
    const count = subscriptions.reduce((sum, { partitions }) => sum + partitions.length, 0)
    this.#nextRoundAt = Infinity
    try {
      await forEachConcurrently(
        TOPICS_AT_ONCE,
        subscriptions,
        async ({ groupId, topicName, partitions, positions }) => {
          const topic = cluster.metadata.findTopic(topicName)
          for (const offset of topic ? await shareGroups.offsets.of(groupId, topic, partitions) : [])
            trackPosition(positions, offset, clock.mono())
        },
      )
    } finally {
      this.#nextRoundAt = clock.mono() + REST_MS * count
    }
  }
}

function trackPosition(positions: Map<number, Position>, offset: SharePartitionOffset, now: number): void {
  const { partitionIndex, startOffset, endOffset, lag, error } = offset
  if (error) return
  if (endOffset === undefined) return void positions.delete(partitionIndex)
  let ends =
    lag === 0 ? [] : (positions.get(partitionIndex)?.ends ?? []).filter(end => end.offset > startOffset)
  if (ends.length === ENDS_MAX) ends = ends.filter((_, i) => i % 2 === 0)
  if (lag > 0 && endOffset > (ends.at(-1)?.offset ?? -1)) ends.push({ offset: endOffset, at: now })
  positions.set(partitionIndex, { startOffset, lag, ends })
}
