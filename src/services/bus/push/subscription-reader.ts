/**
 * Fills the window of a subscription: keeps a cursor for each partition of its topics, reads them, and
 * filters the records. A replay or a redrive has cursors and a feed of its own, and shares the window.
 *
 * Invariant: a live cursor passes a record only if the state machine has it, the filters have refused it, or
 * it is counted as lost.
 */
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { offsetsBetween } from '../../../protocol/offset-gaps.ts'
import { type BatchRecord, copyOfRecord } from '../../../protocol/record.ts'
import type { Principal } from '../../../security/authorizer.ts'
import type { Bus } from '../core/context.ts'
import { cloudEventOf } from '../events/cloud-event.ts'
import { EventFilter } from '../events/event-filter.ts'
import { cursorIdOf, cursorOf, type PublishedRecord, type PushCursor, remainingOf } from './cursor.ts'
import { originalOf } from './dead-letter.ts'
import { type SubscriptionDefinition, subscriptionGroupOf } from './definition.ts'
import type { DeliveryMachine } from './delivery-machine.ts'
import { PushResources } from './resources.ts'
import { type FeedTarget, SubscriptionFeed } from './subscription-feed.ts'
import type { ProgressSummary } from './subscription-progress.ts'

/** The subscription, as its intake sees it. */
interface Subscriber {
  readonly name: string
  readonly definition: SubscriptionDefinition
  readonly delivery: DeliveryMachine
  readonly ledger: ProgressSummary
  /** Whether it has given up its window for others, and has had no use for new events since. */
  readonly isParked: boolean
  /** Called after each change of the state machine or of a cursor. */
  proceed(): void
}

export class SubscriptionReader implements FeedTarget {
  readonly #bus: Bus
  readonly #resources: PushResources
  readonly #subscriber: Subscriber
  readonly #live: SubscriptionFeed
  readonly #job: SubscriptionFeed
  #missingTopic: string | undefined

  constructor(bus: Bus, subscriber: Subscriber) {
    this.#bus = bus
    this.#resources = bus.part(PushResources)
    this.#subscriber = subscriber
    this.#live = new SubscriptionFeed(bus, this)
    this.#job = new SubscriptionFeed(bus, this)
  }

  get principal(): Principal {
    return this.#subscriber.definition.principal
  }

  get fetchBytes(): number {
    return this.#resources.windowBytes >> 3
  }

  get hasRoom(): boolean {
    const { isParked, delivery } = this.#subscriber
    return !isParked && delivery.windowBytes < this.#resources.windowBytes
  }

  /** Why some records cannot be read. */
  get problem(): string | undefined {
    if (this.#missingTopic) return `the topic ${this.#missingTopic} was deleted`
    return this.#live.problem ?? this.#job.problem
  }

  liveCursors(): PushCursor[] {
    return [...this.#subscriber.delivery.cursors.values()].filter(({ source }) => source === 'live')
  }

  /** Returns the cursors of the latest replay or redrive. */
  jobCursors(): PushCursor[] {
    const { delivery, ledger } = this.#subscriber
    return ledger.job
      ? [...delivery.cursors.values()].filter(({ source }) => source === ledger.job!.kind)
      : []
  }

  /** Follows the topics as they are now. This sends no request unless something has changed. */
  update(): void {
    const { delivery } = this.#subscriber
    this.#updateCursors()
    const [live, job] = this.#readable()
    this.#live.follow(live.filter(cursor => !delivery.isBlocked(cursor)))
    this.#job.follow(job.filter(cursor => !delivery.isBlocked(cursor)))
  }

  /** Stops reading until the next `update`. */
  suspend(): void {
    this.#live.follow([])
    this.#job.follow([])
  }

  /** Updates the ends of the partitions, and finds out what retention has deleted. */
  async survey(client: KafkaClient): Promise<void> {
    const [live, job] = this.#readable()
    await this.#live.survey(client, live)
    if (job.length > 0) await this.#job.survey(client, job)
  }

  /** Lets the feeds go on if the window has room again. */
  onCapacity(): void {
    if (!this.hasRoom) return
    this.#live.resume()
    this.#job.resume()
  }

  async select(
    cursor: PushCursor,
    records: readonly BatchRecord[],
  ): Promise<(PublishedRecord | undefined)[]> {
    const { name, definition, ledger } = this.#subscriber
    const { filters, topics } = definition.spec
    if (cursor.source === 'redrive')
      return records.map(letter => {
        const original = originalOf(copyOfRecord(letter), subscriptionGroupOf(name))
        return original && topics.includes(original.place.topic) ? original : undefined
      })
    if (filters.length === 0) return records.map(record => ({ place: cursor, record }))
    const verdicts = await new EventFilter(filters, this.#resources.thread).test(
      records.map(one => cloudEventOf(cursor, one, this.#bus.host.logger)),
    )
    ledger.counts.filterErrors += verdicts.filter(verdict => verdict === undefined).length
    // One chosen record would otherwise keep the memory of its whole fetch.
    return records.map((record, at) =>
      verdicts[at] ? { place: cursor, record: copyOfRecord(record) } : undefined,
    )
  }

  take(
    cursor: PushCursor,
    records: readonly BatchRecord[],
    events: readonly (PublishedRecord | undefined)[],
    next: number,
  ): void {
    for (const [at, event] of events.entries())
      if (event) this.#subscriber.delivery.add(cursor, records[at]!.offset, event)
    cursor.next = next
    this.#subscriber.proceed()
  }

  skip(cursor: PushCursor, start: number): void {
    if (cursor.source === 'live') this.#lose(cursor, offsetsBetween(cursor.next, start, cursor.gaps))
    cursor.next = start
    this.#subscriber.proceed()
  }

  /** Returns the live cursors and those of the job, without those that are finished or have no topic. */
  #readable(): [PushCursor[], PushCursor[]] {
    const exists = ({ topic, topicId }: PushCursor) =>
      this.#bus.host.unchecked.findTopic(topic)?.topicId === topicId
    const [live, job] = [this.liveCursors(), this.jobCursors().filter(({ next, end }) => next < end)]
    this.#missingTopic = [...live, ...job].find(cursor => !exists(cursor))?.topic
    return [live.filter(exists), job.filter(exists)]
  }

  #updateCursors(): void {
    const { host } = this.#bus
    const { delivery, definition } = this.#subscriber
    const { spec, starts } = definition
    for (const cursor of this.liveCursors()) {
      const isWanted = spec.topics.includes(cursor.topic)
      // A topic that this broker does not know may only be new, so its cursors wait for another id.
      if (isWanted && (host.unchecked.findTopic(cursor.topic) ?? cursor).topicId === cursor.topicId) continue
      delivery.rewind([cursor])
      delivery.cursors.delete(cursor.id)
      if (isWanted) this.#lose(cursor, remainingOf([cursor]) - cursor.open.size)
    }
    for (const topic of spec.topics) {
      const { topicId = '', partitions = [] } = host.unchecked.findTopic(topic) ?? {}
      for (const partition of partitions.keys()) {
        const place = { topic, topicId, partition }
        const [id, start] = [cursorIdOf('live', place), starts[topicId]?.[partition] ?? 0]
        if (!delivery.cursors.has(id)) delivery.cursors.set(id, cursorOf('live', place, start, start))
      }
    }
    this.onCapacity()
  }

  #lose({ topic, partition }: PushCursor, records: number): void {
    if (records === 0) return
    const { name, ledger } = this.#subscriber
    ledger.counts.lost += records
    const text = `${records} records of ${topic}-${partition} were deleted before the subscription ${name} had read them`
    const fields = { event: 'push-events-lost', subscription: name, topic, partition, records }
    this.#bus.host.logger.limited(`push-lost ${name}`, fields, text, 'error')
  }
}
