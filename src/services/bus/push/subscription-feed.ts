/**
 * Reads the committed records after some cursors, as the user of a subscription. Whenever the cursors are
 * other ones, or one was moved, the feed begins again with a new `PartitionFetcher`.
 *
 * Invariant: a cursor gets each record once and in order, and only those of the topic with its id.
 */

import { onAbort } from '../../../base/connection-fault.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { readBounds } from '../../../client/offsets.ts'
import { PartitionFetcher, type ReadBatch } from '../../../client/partition-fetcher.ts'
import { type TopicPartition, topicPartitionKey } from '../../../client/topic-partition.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import type { BatchRecord } from '../../../protocol/record.ts'
import type { Principal } from '../../../security/authorizer.ts'
import { apiFailureOf } from '../../api/failure.ts'
import type { Bus, BusHost } from '../core/context.ts'
import { ReaderMemory } from '../core/delivery-memory.ts'
import { EVENT_HEADERS_MAX } from '../events/cloud-event.ts'
import type { PublishedRecord, PushCursor } from './cursor.ts'
import { ADDED_HEADERS } from './dead-letter.ts'

/** A long wait makes an idle subscription cheap. */
const WAIT_MS = 30_000
/** The number of records between two looks at the window and at the turn of the event loop. */
const SLICE_RECORDS = 256

/** The subscription, as its feeds see it. */
export interface FeedTarget {
  readonly principal: Principal
  readonly fetchBytes: number
  /** While this is false, the feed waits for `resume`. */
  readonly hasRoom: boolean
  /** Returns the event of each record, or undefined for one that is not to be delivered. */
  select(cursor: PushCursor, records: readonly BatchRecord[]): Promise<(PublishedRecord | undefined)[]>
  /** Takes events in, and moves the cursor to `next`. */
  take(
    cursor: PushCursor,
    records: readonly BatchRecord[],
    events: readonly (PublishedRecord | undefined)[],
    next: number,
  ): void
  /** Moves a cursor to the start of its partition, because the records before that are deleted. */
  skip(cursor: PushCursor, start: number): void
}

export class SubscriptionFeed {
  /** Why the latest reader has failed, for all partitions or for one. */
  problem: string | undefined
  readonly #bus: Bus
  readonly #host: BusHost
  readonly #target: FeedTarget
  /** The cursors whose partitions have lost their ends. */
  readonly #beyondEnd = new Set<PushCursor>()
  #cursors: readonly PushCursor[] = []
  #reading = new AbortController()
  #wake: (() => void) | undefined

  constructor(bus: Bus, target: FeedTarget) {
    this.#bus = bus
    this.#host = bus.host
    this.#target = target
  }

  /** Reads these cursors from now on. After a problem, this tries again. */
  follow(cursors: readonly PushCursor[]): void {
    const isSame =
      cursors.length === this.#cursors.length && cursors.every((one, at) => one === this.#cursors[at])
    if (isSame && this.problem === undefined) return
    this.#cursors = cursors
    this.#restart()
  }

  resume(): void {
    this.#wake?.()
    this.#wake = undefined
  }

  #restart(): void {
    this.#reading.abort()
    this.resume()
    this.#reading = new AbortController()
    this.problem = undefined
    const { signal } = this.#reading
    const cursors = this.#cursors
    if (cursors.length === 0) return
    const memory = new ReaderMemory(this.#bus, this.#target.principal.user)
    memory.run(signal, () => this.#read(cursors, memory, signal)).catch(error => this.#fail(error, signal))
  }

  /** Looks up the bounds of partitions. A reader that waits for room or for a retry does not see them. */
  async survey(client: KafkaClient, cursors: readonly PushCursor[]): Promise<void> {
    const byKey = new Map(cursors.map(cursor => [topicPartitionKey(cursor), cursor]))
    await client.refresh([...new Set(cursors.map(({ topic }) => topic))])
    let hasMoved = false
    for (const { start, end, gaps, ...partition } of await readBounds(
      client,
      cursors,
      'read-committed',
      () => {},
    )) {
      const cursor = byKey.get(topicPartitionKey(partition))!
      if (this.#host.unchecked.findTopic(cursor.topic)?.topicId !== cursor.topicId) continue
      const before = cursor.next
      cursor.gaps = gaps
      if (this.#beyondEnd.delete(cursor) && cursor.next > end) [cursor.next, cursor.end] = [end, end]
      if (cursor.source === 'live') cursor.end = Math.max(cursor.end, end)
      if (cursor.next < start) this.#target.skip(cursor, start)
      hasMoved ||= cursor.next !== before
    }
    if (hasMoved) this.#restart()
  }

  async #read(
    cursors: readonly PushCursor[],
    { mayRetain }: ReaderMemory,
    signal: AbortSignal,
  ): Promise<void> {
    await this.#whenRoom(signal)
    const client = await this.#host.topics.client(this.#target.principal)
    const byKey = new Map(cursors.map(cursor => [topicPartitionKey(cursor), cursor]))
    const positions = cursors.map(({ topic, partition, source, next, end }) => ({
      topic,
      partition,
      offset: next,
      endOffset: source === 'live' ? Number.POSITIVE_INFINITY : end,
    }))
    const onUnreadable = (partition: TopicPartition, error: KafkaError) => {
      if (error.error === 'OFFSET_OUT_OF_RANGE') this.#beyondEnd.add(byKey.get(topicPartitionKey(partition))!)
      this.#fail(error, signal)
    }
    const maxBytes = this.#target.fetchBytes
    // With `ordering`, only the partitions that are in the window together are delivered in parallel.
    const partitionBytesMax = Math.ceil(maxBytes / Math.min(cursors.length, 32))
    const reader = new PartitionFetcher(client, positions, {
      isolation: 'read-committed',
      maxWaitMs: WAIT_MS,
      maxBytes,
      headersMax: EVENT_HEADERS_MAX + (cursors[0]!.source === 'redrive' ? ADDED_HEADERS : 0),
      partitionBytesMax,
      onUnreadable,
      ownsClient: true,
      mayRetain,
    })
    const stop = () => {
      reader.stop()
      void client.close()
    }
    const stopListening = onAbort(signal, stop)
    try {
      if (signal.aborted) return
      for await (const batch of reader.batches()) {
        const cursor = byKey.get(topicPartitionKey(batch))!
        // The reader follows the name. The topic with the new id gets cursors of its own.
        if (client.view.topicIdOf(cursor.topic) !== cursor.topicId)
          throw new KafkaError('UNKNOWN_TOPIC_ID', `the topic ${cursor.topic} was deleted`)
        await this.#hand(cursor, batch, signal)
        await this.#whenRoom(signal)
      }
    } finally {
      stopListening()
      stop()
    }
  }

  async #hand(cursor: PushCursor, batch: ReadBatch, signal: AbortSignal): Promise<void> {
    const target = this.#target
    const { records, logStartOffset, nextOffset } = batch
    if (signal.aborted) return
    if (cursor.source === 'live') cursor.end = Math.max(cursor.end, batch.lastStableOffset)
    const start = Math.min(logStartOffset, records[0]?.offset ?? nextOffset)
    if (cursor.next < start) target.skip(cursor, start)
    for (let at = 0; at === 0 || at < records.length; at += SLICE_RECORDS) {
      await this.#whenRoom(signal)
      await this.#host.backgroundWork.pause()
      if (signal.aborted) return
      const slice = records.slice(at, at + SLICE_RECORDS)
      const events = await target.select(cursor, slice)
      if (signal.aborted) return
      target.take(cursor, slice, events, records[at + SLICE_RECORDS]?.offset ?? nextOffset)
    }
  }

  async #whenRoom(signal: AbortSignal): Promise<void> {
    while (!this.#target.hasRoom && !signal.aborted)
      await new Promise<void>(resolve => {
        this.#wake = resolve
      })
  }

  #fail(error: unknown, signal: AbortSignal): void {
    if (!signal.aborted)
      this.problem = `a partition cannot be read: ${apiFailureOf(error, this.#host).message}`
  }
}
