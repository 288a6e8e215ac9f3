/**
 * Finds the first attempt of a request with an `Idempotency-Key` after partitions were added, which sends its
 * events to other leaders. A retry must spread its events as the first attempt did.
 *
 *     once for each topic and count    ask all leaders which lower counts their recent keys have used
 *     only if there are any            ask the leaders that these counts choose whether they have the key
 *
 * Invariant: a leader that has answered refuses new keys with a lower count. So an answer stays true, and no
 * delayed attempt follows its retry.
 */
import { LRUCache } from 'lru-cache'
import { forEachConcurrently } from '../../../base/semaphore.ts'
import { CallError } from '../../../protocol/call-error.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import type { TopicImage } from '../../service.ts'
import type { Bus } from '../core/context.ts'
import { leaderMethod } from '../core/remote.ts'
import { type CountQuestion, IdempotencyTable, isTransientFor, WINDOW_MS } from './idempotency.ts'

const TOPICS_MAX = 10_000
const CALLS_AT_ONCE = 16

export const findPartitionCounts = leaderMethod(
  'findPartitionCounts',
  { idempotency: 'read-only' },
  (question: CountQuestion, bus, partition) => bus.part(IdempotencyTable).findCounts(question, partition),
)

interface Survey {
  /** When this broker first saw the topic with its count. No first attempt with a lower one is much later. */
  readonly sinceMs: number
  lowerCounts?: Promise<number[]> | undefined
}

export class AddedPartitions {
  readonly #bus: Bus
  readonly #surveys = new LRUCache<string, Survey>({ max: TOPICS_MAX })

  constructor(bus: Bus) {
    this.#bus = bus
  }

  /**
   * Returns the partition count with which a request has stored events, if that may be a lower one than now.
   * `partitionsFor` returns the partitions of its events with a count.
   */
  async findFirstCount(
    topic: TopicImage,
    id: string,
    partitionsFor: (count: number) => Iterable<number>,
  ): Promise<number | undefined> {
    const lowerCounts = await this.#lowerCountsOf(topic)
    if (lowerCounts.length === 0) return undefined
    const partitions = new Set(lowerCounts.flatMap(count => [...partitionsFor(count)]))
    // A Kafka producer can forge a count, and this broker may not know of the latest one yet.
    return (await this.#ask(topic, partitions, id)).find(count => count <= topic.partitions.length)
  }

  #lowerCountsOf(topic: TopicImage): number[] | Promise<number[]> {
    const { topicId, partitions } = topic
    const nowMs = this.#bus.host.clock.mono()
    const key = `${topicId} ${partitions.length}`
    const survey = this.#surveys.get(key) ?? { sinceMs: nowMs }
    this.#surveys.set(key, survey)
    if (nowMs - survey.sinceMs > WINDOW_MS) return []
    // No lower count chooses the last partition.
    survey.lowerCounts ??= this.#ask(topic, partitions.keys().take(partitions.length - 1)).then(
      counts => counts.filter(count => count < partitions.length),
      error => {
        survey.lowerCounts = undefined
        throw error
      },
    )
    return survey.lowerCounts
  }

  async #ask({ name, partitions }: TopicImage, indexes: Iterable<number>, id?: string): Promise<number[]> {
    const bus = this.#bus
    const question = { topic: name, partitionCount: partitions.length, id }
    const isTransient = isTransientFor(bus.host, name)
    const counts = new Set<number>()
    await forEachConcurrently(CALLS_AT_ONCE, indexes, async index => {
      const call = (limits = {}) =>
        findPartitionCounts.call(bus, { topic: name, index }, question, { isTransient, ...limits })
      // The router would wait in vain for a leader of an earlier version, which stores no counts.
      const found = await call({ searchMs: 0 }).catch(error => (lacksMethod(error) ? [] : call()))
      for (const count of found) counts.add(count)
    })
    return [...counts]
  }
}

function lacksMethod(error: unknown): boolean {
  const cause = error instanceof CallError && error.cause
  return cause instanceof KafkaError && cause.error === 'NOT_CONTROLLER'
}
