/**
 * Implements a consumer instance: a member of a consumer group, or a reader of chosen partitions, which a
 * client drives by HTTP. A record passes three marks:
 *
 *     in the buffer ─► before `position` ─────► before `processed` ─────────► committed
 *                      its response was sent    the client has polled again   by auto-commit
 *
 * Invariants:
 * - Auto-commit never passes a record whose response was not sent completely. The next poll returns it again.
 * - Operations run one after another, each after the fate of the last response is known.
 * - A member takes part in rebalances between polls too, so a slow client holds up no other member.
 */
import { waitAtMost } from '../../../base/clock.ts'
import type { LinearPattern } from '../../../base/linear-pattern.ts'
import { Semaphore } from '../../../base/semaphore.ts'
import type { KnownTopic } from '../../../client/cluster-view.ts'
import { topicErrorOf } from '../../../client/error-response.ts'
import { GroupMembership } from '../../../client/group-membership.ts'
import { commitOffsets, fetchCommitted, type PartitionOffset } from '../../../client/group-offsets.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { type Isolation, offsetsAt, readBounds, type SeekTarget } from '../../../client/offsets.ts'
import { type TopicPartition, topicPartitionKey } from '../../../client/topic-partition.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import type { Principal } from '../../../security/authorizer.ts'
import type { Bus, BusHost } from '../core/context.ts'
import { type EmbeddedFormat, proxyError } from './call.ts'
import { type BufferedRecord, type ConsumerCursor, ConsumerPrefetcher } from './consumer-prefetcher.ts'

export interface ConsumerConfig {
  readonly group: string
  readonly principal: Principal
  readonly format: EmbeddedFormat
  readonly reset: 'earliest' | 'latest' | 'none'
  readonly autoCommits: boolean
  readonly isolation: Isolation
  /** The longest time for which a poll waits for records. */
  readonly waitMs: number
}

/** A subscription, or an assignment by the client. */
export type ConsumerSource =
  | { readonly topics: readonly string[] }
  | { readonly pattern: LinearPattern }
  | { readonly partitions: readonly TopicPartition[] }

/** Returns a response for the first `count` of some records. */
export type RecordRenderer = (
  records: readonly BufferedRecord[],
) => Promise<{ payload: Buffer; count: number }>

const AUTO_COMMIT_MS = 5_000
const METADATA_AGE_MS = 2_000
/** The time for which other operations wait to learn whether a response was sent. */
const DELIVERY_MS = 5_000
const LEAVE_MS = 2_000
/** The errors of a fetch that new metadata and new positions resolve. */
const OUTDATED = new Set(['OFFSET_OUT_OF_RANGE', 'UNKNOWN_TOPIC_ID', 'UNKNOWN_TOPIC_OR_PARTITION'])

export class ConsumerInstance {
  readonly config: ConsumerConfig
  readonly #bus: Bus
  readonly #host: BusHost
  readonly #client: KafkaClient
  readonly #lock = new Semaphore(1)
  #source: ConsumerSource | undefined
  /** The topics of the source that exist, as they were at `#checkedMs`. */
  #topics = new Map<string, KnownTopic>()
  #checkedMs = -Infinity
  #committedMs: number
  #member: GroupMembership | undefined
  #mustAssign = true
  #cursors = new Map<string, ConsumerCursor>()
  #readAhead: ConsumerPrefetcher | undefined
  #delivery: { receipt: number; settled: Promise<void>; settle(wasSent: boolean): void } | undefined
  #isClosed = false

  constructor(bus: Bus, client: KafkaClient, config: ConsumerConfig) {
    const { host } = bus
    this.#bus = bus
    this.#host = host
    this.#client = client
    this.config = config
    this.#committedMs = host.clock.mono()
  }

  get subscription(): readonly string[] {
    const source = this.#source
    return !source || 'partitions' in source
      ? []
      : 'topics' in source
        ? source.topics
        : [...this.#topics.keys()]
  }

  get assignment(): TopicPartition[] {
    const source = this.#source
    const partitions = source && 'partitions' in source ? source.partitions : this.#cursors.values()
    return Array.from(partitions, ({ topic, partition }) => ({ topic, partition }))
  }

  /** Replaces the source. Partitions that stay assigned keep their positions. */
  read(source: ConsumerSource | undefined): Promise<void> {
    return this.#inTurn(async () => {
      const old = this.#source
      if (source && old && Object.keys(source)[0] !== Object.keys(old)[0])
        throw proxyError(
          'ILLEGAL_STATE',
          'topics, a pattern and an assignment are mutually exclusive: unsubscribe first',
        )
      this.#stopReading()
      await this.#autoCommit('position')
      this.#source = source
      this.#checkedMs = -Infinity
      this.#mustAssign = true
      if (source) return
      this.#cursors = new Map()
      this.#topics = new Map()
      await this.#leave()
    })
  }

  /** Returns the next records. If there is a receipt, the caller must `settle` it. */
  poll(
    timeoutMs: number,
    bytesMax: number,
    render: RecordRenderer,
  ): Promise<{ payload: Buffer; receipt?: number }> {
    const { clock } = this.#host
    const arrivedMs = clock.mono()
    return this.#inTurn(async () => {
      // The wait for earlier polls counts, or those that a client has given up would pile up.
      const leftMs = timeoutMs - (clock.mono() - arrivedMs)
      for (const cursor of this.#cursors.values()) cursor.processed = cursor.position
      if (clock.mono() - this.#committedMs >= AUTO_COMMIT_MS) await this.#autoCommit('processed')
      // The time for joining the group does not count, so the first poll has records.
      let readAhead = await this.#startReading()
      const deadlineMs = clock.mono() + leftMs
      for (;;) {
        const records = await readAhead.peek(bytesMax, Math.max(0, deadlineMs - clock.mono()))
        if (records.length > 0) {
          const { payload, count } = await render(records)
          return { payload, receipt: this.#deliver(readAhead, count) }
        }
        if (readAhead.failure) this.#recover(readAhead.failure)
        if (clock.mono() >= deadlineMs || !(readAhead.failure || this.#mustAssign)) return render([])
        readAhead = await this.#startReading()
      }
    })
  }

  /** Takes note of whether the response of a poll was sent completely. */
  settle(receipt: number, wasSent: boolean): void {
    if (this.#delivery?.receipt !== receipt) return
    this.#delivery.settle(wasSent)
    this.#delivery = undefined
  }

  /** Commits offsets. The default is the positions. */
  commit(offsets?: readonly PartitionOffset[]): Promise<void> {
    return this.#inTurn(async () => {
      const chosen = offsets ?? (await this.#offsetsAt('position'))
      await this.#commit(chosen)
      for (const one of chosen) {
        const cursor = this.#cursors.get(topicPartitionKey(one))
        if (cursor) cursor.processed = one.offset
      }
    })
  }

  committed(): Promise<PartitionOffset[]> {
    return fetchCommitted(this.#client, this.config.group)
  }

  seek(targets: readonly (TopicPartition & { place: SeekTarget })[]): Promise<void> {
    return this.#inTurn(async () => {
      if (this.#source && 'partitions' in this.#source) await this.#updateAssignment()
      const stranger = targets.find(target => !this.#cursors.has(topicPartitionKey(target)))
      if (stranger)
        throw proxyError(
          'ILLEGAL_STATE',
          `${stranger.topic}-${stranger.partition} is not assigned: poll first`,
        )
      const bounds = await readBounds(this.#client, targets, this.config.isolation)
      this.#stopReading()
      for (const [index, target] of targets.entries()) {
        const [offset] = await offsetsAt(this.#client, [bounds[index]!], target.place)
        const cursor = this.#cursors.get(topicPartitionKey(target))!
        cursor.position = offset
        cursor.processed = offset
      }
    })
  }

  /** Leaves the group. Only a client that says so itself has dealt with the records of its last poll. */
  async close(mark: 'position' | 'processed'): Promise<void> {
    this.#isClosed = true
    this.#readAhead?.close()
    const leaving = this.#lock.run(async () => {
      this.#stopReading()
      await this.#autoCommit(mark)
      await this.#leave()
    })
    await waitAtMost(this.#host.clock, LEAVE_MS, leaving, 'proxy-leave').catch(() => {})
    this.settle(this.#delivery?.receipt ?? -1, false)
    await this.#client.close()
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    return this.#lock.run(async () => {
      await this.#delivery?.settled
      this.#delivery = undefined
      this.#requireOpen()
      return work()
    })
  }

  #requireOpen(): void {
    if (this.#isClosed) throw proxyError('INSTANCE_NOT_FOUND', 'the consumer instance was deleted')
  }

  #deliver(readAhead: ConsumerPrefetcher, count: number): number {
    const { promise: settled, resolve } = Promise.withResolvers<void>()
    const timer = this.#host.clock.after(DELIVERY_MS, resolve, 'proxy-delivery')
    const settle = (wasSent: boolean) => {
      if (wasSent) readAhead.advance(count)
      timer.cancel()
      resolve()
    }
    this.#delivery = { receipt: this.#host.random.u32(), settled, settle }
    return this.#delivery.receipt
  }

  #recover(failure: unknown): void {
    this.#stopReading()
    this.#checkedMs = -Infinity
    if (!(failure instanceof KafkaError && OUTDATED.has(failure.error))) throw failure
  }

  async #startReading(): Promise<ConsumerPrefetcher> {
    this.#requireOpen()
    await this.#updateAssignment()
    if (this.#readAhead) return this.#readAhead
    await this.#findPositions()
    const { principal, isolation } = this.config
    const client = await this.#host.topics.client(principal)
    const reclaim = () => {
      if (!this.#lock.isBusy && !this.#delivery) this.#stopReading()
    }
    this.#readAhead = new ConsumerPrefetcher(this.#bus, client, {
      user: principal.user,
      cursors: this.#cursors,
      isolation,
      reclaim,
    })
    // A rebalance that began meanwhile had nothing to interrupt.
    if (this.#mustAssign || this.#isClosed) this.#readAhead.close()
    return this.#readAhead
  }

  #stopReading(): void {
    this.#readAhead?.close()
    this.#readAhead = undefined
  }

  /** Gives each cursor a position in its log: its own, the committed one, or that of `auto.offset.reset`. */
  async #findPositions(): Promise<void> {
    const cursors = [...this.#cursors.values()]
    const unplaced = cursors.filter(({ position }) => position === undefined)
    const offsets = unplaced.length > 0 ? await fetchCommitted(this.#client, this.config.group, unplaced) : []
    const committed = new Map(offsets.map(one => [topicPartitionKey(one), one.offset]))
    const { reset, isolation } = this.config
    const bounds = await readBounds(this.#client, cursors)
    const stable =
      isolation === 'read-committed' ? await readBounds(this.#client, cursors, isolation) : bounds
    for (const [index, cursor] of cursors.entries()) {
      const known = cursor.position ?? committed.get(topicPartitionKey(cursor)) ?? Infinity
      const { start, end } = bounds[index]!
      if (known < start) this.#skipDeleted(cursor, known, start)
      else if (known <= end) cursor.position = known
      else if (reset !== 'none') cursor.position = stable[index]![reset === 'earliest' ? 'start' : 'end']
      else
        throw proxyError(
          'ILLEGAL_STATE',
          `${cursor.topic}-${cursor.partition} has no valid offset: seek to one`,
        )
      cursor.processed ??= cursor.position
    }
  }

  /** Even with `latest`, reading goes on at the oldest record, which skips the fewest. */
  #skipDeleted(cursor: ConsumerCursor, from: number, start: number): void {
    const { group, reset } = this.config
    const { topic, partition } = cursor
    const text = `offsets ${from} to ${start - 1} of ${topic}-${partition} were deleted before the group ${group} had read them`
    if (reset === 'none') throw proxyError('ILLEGAL_STATE', `${text}: seek to a valid offset`)
    const fields = { event: 'proxy-records-skipped', group, topic, partition }
    this.#host.logger.limited('proxy-records-skipped', fields, text)
    cursor.position = start
  }

  async #updateAssignment(): Promise<void> {
    const source = this.#source
    if (!source) throw proxyError('ILLEGAL_STATE', 'the instance has no subscription and no assignment')
    const hasChanged =
      this.#host.clock.mono() - this.#checkedMs >= METADATA_AGE_MS && (await this.#check(source))
    if (!hasChanged && !this.#mustAssign) return
    this.#mustAssign = true
    this.#stopReading()
    await this.#autoCommit('processed')
    // A member that joins again with the same topics causes no rebalance, unless it is the leader.
    if (hasChanged) await this.#leave()
    const partitions = 'partitions' in source ? source.partitions : await this.#join()
    this.#mustAssign = false
    const old = this.#cursors
    this.#cursors = new Map()
    for (const { topic, partition } of partitions) {
      const view = this.#topics.get(topic)
      if (!view?.partitions[partition]) continue
      const key = topicPartitionKey({ topic, partition })
      const known = old.get(key)
      // All records of a topic that was created again are new.
      const fresh = { topic, partition, topicId: view.topicId, position: known && 0 }
      this.#cursors.set(key, known?.topicId === view.topicId ? known : fresh)
    }
  }

  /** Looks up the topics of the source, and returns whether they or their partitions have changed. */
  async #check(source: ConsumerSource): Promise<boolean> {
    const names = 'partitions' in source ? source.partitions.map(({ topic }) => topic) : this.subscription
    const topics = new Map<string, KnownTopic>()
    for (const topic of await this.#client.refresh('pattern' in source ? null : [...new Set(names)])) {
      const error = topicErrorOf(topic.name, topic.errorCode)
      if (error && error.error !== 'UNKNOWN_TOPIC_OR_PARTITION') throw error
      const matches = !('pattern' in source) || (!topic.isInternal && source.pattern.matches(topic.name))
      if (!error && matches) topics.set(topic.name, topic)
      await this.#host.backgroundWork.pause()
    }
    const shapeOf = (views: typeof topics) =>
      Array.from(views.values(), ({ topicId, partitions }) => `${topicId} ${partitions.length}`)
        .sort()
        .join()
    const hasChanged = shapeOf(topics) !== shapeOf(this.#topics)
    this.#topics = topics
    this.#checkedMs = this.#host.clock.mono()
    return hasChanged
  }

  #join(): Promise<TopicPartition[]> {
    const rebalancing = () => {
      this.#mustAssign = true
      this.#readAhead?.close()
      // If this fails, the next poll tries again and reports the error.
      this.#inTurn(() => this.#updateAssignment()).catch(() => {})
    }
    const { group } = this.config
    this.#member ??= new GroupMembership(this.#client, { group, topics: this.subscription, rebalancing })
    return this.#member.join()
  }

  async #leave(): Promise<void> {
    const member = this.#member
    this.#member = undefined
    // If this fails, the session of the member expires.
    await member?.leave().catch(() => {})
  }

  /** A commit that fails only makes records come again. */
  async #autoCommit(mark: 'position' | 'processed'): Promise<void> {
    if (!this.config.autoCommits) return
    this.#committedMs = this.#host.clock.mono()
    await this.#offsetsAt(mark)
      .then(offsets => this.#commit(offsets))
      .catch(() => {})
  }

  /** Leaves out the offsets of a deleted topic, which would skip records of a new one with its name. */
  async #offsetsAt(mark: 'position' | 'processed'): Promise<PartitionOffset[]> {
    const cursors = [...this.#cursors.values()].filter(cursor => cursor[mark] !== undefined)
    if (cursors.length > 0) await this.#client.refresh([...new Set(cursors.map(({ topic }) => topic))])
    return cursors
      .filter(({ topic, topicId }) => this.#client.view.topicIdOf(topic) === topicId)
      .map(cursor => ({ topic: cursor.topic, partition: cursor.partition, offset: cursor[mark]! }))
  }

  #commit(offsets: readonly PartitionOffset[]): Promise<void> {
    return this.#member?.commit(offsets) ?? commitOffsets(this.#client, this.config.group, offsets)
  }
}
