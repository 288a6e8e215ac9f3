/**
 * Estimates how many different keys topics have, for clients that ask (`loggerhead topic describe`) and for
 * the metrics.
 *
 * Nothing is counted while records are produced, and nothing before somebody asks. Then each record is read
 * once, in the background and mostly in a thread. A client that has waited long enough gets the keys that are
 * counted so far. The counting goes on until it reaches the place where the log ended when the client asked.
 * For the metrics, the broker rests after each step, so that all its counting takes no more than a small
 * share of one processor core (`docs/decisions/kafka-protocol.md`).
 */

import { type Clock, nextTurn, waitAtMost } from '../../base/clock.ts'
import { HyperLogLog } from '../../base/collections/hyper-log-log.ts'
import type { Disk } from '../../base/disk.ts'
import type { Logger } from '../../base/logger.ts'
import { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import { Semaphore } from '../../base/semaphore.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { Config } from '../../settings/load.ts'
import type { InternalTopics } from '../../state-machines/internal-topics.ts'
import { LogKeys } from '../../storage/log/keys/log-keys.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'

/** Shortest rest of the counting for the metrics. Steps that need a shorter one follow each other at once. */
const REST_MS_MIN = 1_000

export interface TopicKeyCounterOptions {
  disk: Disk
  clock: Clock
  logger: Logger
  /** The setting `loggerhead.keys.count.ratio`. */
  ratio: number
  /** Returns the topics for the metrics, with the logs that this broker leads. */
  topics: () => Iterable<CountedTopic>
}

export interface CountedTopic {
  readonly name: string
  readonly topicId: string
  readonly logs: readonly PartitionLog[]
}

/** The keys of several logs. */
export interface KeySketch {
  /** See `HyperLogLog.toBytes`. */
  readonly sketch: Buffer
  /** False if some records are not counted yet. */
  readonly isComplete: boolean
}

/** An estimate for the metrics. */
interface Estimate {
  readonly logs: readonly PartitionLog[]
  /** Changes when records are added to the logs, or removed from their beginning. */
  readonly state: number
  readonly keys: number
}

export class TopicKeyCounter {
  readonly #options: TopicKeyCounterOptions
  readonly #keys = new WeakMap<PartitionLog, LogKeys>()
  /** The logs that are counted for clients, with the offset up to which they must be counted. */
  readonly #asked = new Map<PartitionLog, { end: number; done: Promise<void> }>()
  /** Each step needs a buffer, so only one step runs at a time. */
  readonly #steps = new Semaphore(1)
  readonly #closing = new AbortController()
  readonly #estimates = new Map<string, Estimate>()
  #refreshing: Promise<void> | undefined
  /** Time at which the counting for the metrics has rested long enough. */
  #restedAt = Number.NEGATIVE_INFINITY
  #endRest = () => {}

  constructor(options: TopicKeyCounterOptions) {
    this.#options = options
  }

  /** Returns a counter whose metrics include all topics for clients. */
  static open(
    { disk, clock, logger, config }: Omit<TopicKeyCounterOptions, 'ratio' | 'topics'> & { config: Config },
    { partitions }: Cluster,
    internalTopics: InternalTopics,
  ): TopicKeyCounter {
    const ratio = config.value('loggerhead.keys.count.ratio')
    const topics = function* () {
      for (const [name, own] of partitions.byTopic) {
        if (internalTopics.isInternal(name)) continue
        const led = own.filter(({ replica, log }) => replica.isServing && !log.damage)
        if (led.length > 0) yield { name, topicId: led[0]!.topicId, logs: led.map(({ log }) => log) }
      }
    }
    return new TopicKeyCounter({ disk, clock, logger, ratio, topics })
  }

  /** Returns the keys of these logs, as far as they are counted when `timeout` resolves. */
  async ask(logs: readonly PartitionLog[], timeout: Promise<void>): Promise<KeySketch> {
    const ends = logs.map(log => log.committedEnd)
    await Promise.race([Promise.all(logs.map((log, at) => this.#countTo(log, ends[at]!))), timeout])
    const isComplete = logs.every((log, at) => this.#isCounted(log, ends[at]!))
    return { sketch: this.#unionOf(logs).toBytes(), isComplete }
  }

  /**
   * Returns the number of keys of each topic, in the partitions that this broker leads. Leaves out topics
   * that have not been counted yet.
   */
  *estimates(): Generator<{ topic: string; keys: number }> {
    for (const { name, topicId, logs } of this.#options.topics()) {
      const estimate = this.#estimates.get(topicId)
      if (estimate && isSame(estimate.logs, logs)) yield { topic: name, keys: estimate.keys }
    }
  }

  /** Begins to count what is new, for the next reading of the metrics. */
  refresh(): void {
    if (this.#options.ratio === 0 || this.#closing.signal.aborted) return
    this.#refreshing ??= this.#refreshAll().finally(() => {
      this.#refreshing = undefined
    })
  }

  async close(): Promise<void> {
    this.#closing.abort()
    this.#endRest()
    await Promise.all([this.#refreshing, ...Array.from(this.#asked.values(), ({ done }) => done)])
  }

  #keysOf(log: PartitionLog): LogKeys {
    return this.#keys.getOrInsertComputed(log, () => new LogKeys(log, this.#options))
  }

  #unionOf(logs: readonly PartitionLog[]): HyperLogLog {
    const union = new HyperLogLog()
    for (const log of logs) this.#keysOf(log).addTo(union)
    return union
  }

  /** Returns whether a log is counted up to an offset. The log may have begun again at a lower offset. */
  #isCounted(log: PartitionLog, end: number): boolean {
    return this.#keysOf(log).countedEnd >= Math.min(end, log.committedEnd)
  }

  /** Counts a log up to an offset, for a client. Several clients share the work. */
  #countTo(log: PartitionLog, end: number): Promise<void> {
    const asked = this.#asked.get(log)
    if (asked) {
      asked.end = Math.max(asked.end, end)
      return asked.done
    }
    const wanted = { end, done: Promise.resolve() }
    const count = async () => {
      while (!this.#isCounted(log, wanted.end) && (await this.#takeStep(log)));
      this.#asked.delete(log)
    }
    this.#asked.set(log, wanted)
    wanted.done = count()
    return wanted.done
  }

  /** Counts a part of a log. Returns false if that is impossible, or if the broker closes. */
  async #takeStep(log: PartitionLog): Promise<boolean> {
    const { signal } = this.#closing
    try {
      return await this.#steps.run(async () => {
        // Between two steps, work that must wait until nobody uses the log's files can begin.
        await nextTurn(this.#options.clock)
        return !signal.aborted && (await this.#keysOf(log).countMore(signal))
      })
    } catch (error) {
      const fields = { event: 'keys-not-counted', partition: log.folder, error: String(error) }
      if (!log.isClosed)
        this.#options.logger.limited(`keys ${log.folder}`, fields, 'could not count the keys')
      return false
    }
  }

  async #refreshAll(): Promise<void> {
    const topics = [...this.#options.topics()]
    const ids = new Set(topics.map(({ topicId }) => topicId))
    for (const topicId of this.#estimates.keys()) if (!ids.has(topicId)) this.#estimates.delete(topicId)
    // A topic without new records needs no step, but its first estimate takes time, too.
    const budget = new SchedulingGroup(this.#options.clock, 'background')
    for (const topic of topics) {
      await this.#refreshTopic(topic)
      await budget.pause()
    }
  }

  async #refreshTopic({ topicId, logs }: CountedTopic): Promise<void> {
    const before = this.#estimates.get(topicId)
    const state = logs.reduce((sum, { startOffset, committedEnd }) => sum + startOffset + committedEnd, 0)
    let isNew = before?.state !== state || !isSame(before.logs, logs)
    for (const log of logs) {
      const { committedEnd } = log
      while (!this.#isCounted(log, committedEnd)) {
        isNew = true
        await this.#rest()
        const began = this.#options.clock.mono()
        const isDone = await this.#takeStep(log)
        this.#needRest(began)
        if (!isDone) return void this.#estimates.delete(topicId)
      }
    }
    if (isNew) this.#estimates.set(topicId, { logs, state, keys: this.#unionOf(logs).estimate() })
  }

  /** Computes how long to rest after a step that has begun at this time, and ends now. */
  #needRest(began: number): void {
    const now = this.#options.clock.mono()
    this.#restedAt = Math.max(this.#restedAt, now) + (now - began) * (1 / this.#options.ratio - 1)
  }

  async #rest(): Promise<void> {
    const restMs = this.#restedAt - this.#options.clock.mono()
    if (restMs < REST_MS_MIN || this.#closing.signal.aborted) return
    const woken = new Promise<void>(resolve => (this.#endRest = resolve))
    await waitAtMost(this.#options.clock, restMs, woken, 'count-keys')
  }
}

function isSame(some: readonly PartitionLog[], others: readonly PartitionLog[]): boolean {
  return some.length === others.length && some.every((log, at) => log === others[at])
}
