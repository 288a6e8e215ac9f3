/**
 * Reads the end of a topic once for all streams of one user, and keeps the newest events in a window:
 *
 *     reader ─► pending ─► window: chunk 7 │ chunk 8 │ chunk 9 ─► streams, each with the number of its next chunk
 *
 * Invariants:
 * - A feed never waits for a stream. One that falls out of the window reads for itself.
 * - It reads as that user, whose quota pays for each stream.
 * - It ends on any error, when the topic changes, and at an event that is too large for its window. Its
 *   streams then look at the topic again, and catch up within the server's memory.
 */

import { nextTurn, pause, type Timer } from '../../../base/clock.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import type { Principal } from '../../../security/authorizer.ts'
import { apiFailureOf } from '../../api/failure.ts'
import type { Bus } from '../core/context.ts'
import { ReaderMemory } from '../core/delivery-memory.ts'
import type { StreamPosition } from '../events/stream-position.ts'
import { STREAM_BATCH_BYTES, type StreamBatch, StreamBatchReader } from './stream-entries.ts'

export interface FeedChunk extends StreamBatch {
  readonly before: StreamPosition
  /** The frames for the streams that are exactly at `before`, by their filter. */
  readonly frames: Map<string, Buffer | Promise<Buffer>>
}

export interface StreamFeedOptions {
  readonly bus: Bus
  readonly principal: Principal
  readonly topic: string
  readonly from: StreamPosition
  windowBytes(): number
  onEnd(): void
}

/** The interval at which a feed looks for new partitions, and a throttled one at its quota. */
const CHECK_MS = 2_000
const REST_MS_MAX = 50

export class StreamFeed {
  readonly followers = new Set<{ wake(): void }>()
  /** The position after the newest chunk, and the number of the next one. */
  head: StreamPosition
  next = 0
  /** Why its user may not read. That may depend on the address of the client that has begun the feed. */
  refusal: { error: unknown; host: string } | undefined
  readonly #options: StreamFeedOptions
  readonly #ending = new AbortController()
  readonly #window = new Map<number, FeedChunk>()
  #windowBytes = 0
  readonly #pending: StreamBatch[] = []
  #pendingBytes = 0
  #publishing: Promise<void> | undefined
  #client: KafkaClient | undefined
  #reader: StreamBatchReader | undefined
  #timer: Timer | undefined

  constructor(options: StreamFeedOptions) {
    this.#options = options
    this.head = options.from
    void this.#read()
      .catch(error => {
        if (apiFailureOf(error, options.bus.host).status === 403)
          this.refusal = { error, host: options.principal.host }
      })
      .then(() => this.end())
  }

  get hasEnded(): boolean {
    return this.#ending.signal.aborted
  }

  /** Returns undefined if the chunk is still to come, or has left the window. */
  chunk(number: number): FeedChunk | undefined {
    return this.#window.get(number)
  }

  end(): void {
    void this.#client?.close()
    if (this.hasEnded) return
    this.#ending.abort()
    this.#timer?.cancel()
    this.#reader?.stop()
    this.#options.onEnd()
    for (const follower of this.followers) follower.wake()
  }

  async #read(): Promise<void> {
    const { bus, principal } = this.#options
    const client = await bus.host.topics.client(principal)
    this.#client = client
    if (this.hasEnded) return
    this.#watch()
    const memory = new ReaderMemory(bus, principal.user)
    await memory.run(this.#ending.signal, () => this.#readWithin(memory, client))
  }

  async #readWithin(memory: ReaderMemory, client: KafkaClient): Promise<void> {
    const { bus, topic } = this.#options
    this.#reader = new StreamBatchReader(client, memory, topic, this.#pending.at(-1)?.after ?? this.head)
    const keptLength = () => Math.max(2 * STREAM_BATCH_BYTES, this.#options.windowBytes() / 2)
    for await (const run of this.#reader.runs(bus.host.backgroundWork, bus.host.logger, keptLength)) {
      // The window always keeps its newest chunk, and a batch of a few kilobytes can hold a huge event.
      if (run.bytes > 2 * STREAM_BATCH_BYTES && sizeOf(run) > this.#options.windowBytes()) return
      this.#pending.push(run)
      this.#pendingBytes += sizeOf(run)
      this.#publishing ??= this.#publish()
      if (this.#pendingBytes >= STREAM_BATCH_BYTES) await this.#publishing
    }
  }

  #watch(): void {
    const { bus, topic, from } = this.#options
    const check = () => {
      const found = bus.host.unchecked.findTopic(topic)
      if (found?.topicId !== from.topicId || found.partitions.length !== from.offsets.length) this.end()
      if (this.hasEnded) return
      this.#trim()
      this.#watch()
    }
    this.#timer = bus.host.clock.after(CHECK_MS, check, 'feed-check')
  }

  async #publish(): Promise<void> {
    const { clock, backgroundWork } = this.#options.bus.host
    // The partitions of one response go into one chunk.
    await nextTurn(clock)
    while (this.#pending.length > 0 && !this.hasEnded) {
      const { bytes } = this.#append()
      const beganMs = clock.mono()
      for (const follower of this.followers) {
        follower.wake()
        await backgroundWork.pause()
      }
      // A write costs the same for one event as for many. So a feed with many streams rests for as long as it
      // has worked, and the events of that time share the next write.
      const workedMs = Math.min(clock.mono() - beganMs, REST_MS_MAX)
      if (workedMs >= 1 && this.#pendingBytes < STREAM_BATCH_BYTES) await pause(clock, workedMs, 'feed-rest')
      await this.#charge(bytes * (this.followers.size - 1))
    }
    this.#publishing = undefined
  }

  #append(): FeedChunk {
    const runs = this.#pending.splice(0)
    this.#pendingBytes = 0
    const chunk = {
      entries: runs.flatMap(run => run.entries),
      bytes: runs.reduce((sum, run) => sum + run.bytes, 0),
      before: this.head,
      after: runs.at(-1)!.after,
      frames: new Map(),
    }
    this.#window.get(this.next - 1)?.frames.clear()
    this.#window.set(this.next++, chunk)
    this.#windowBytes += sizeOf(chunk)
    this.head = chunk.after
    this.#trim()
    return chunk
  }

  #trim(): void {
    while (this.#window.size > 1 && this.#windowBytes > this.#options.windowBytes()) {
      const oldest = this.next - this.#window.size
      this.#windowBytes -= sizeOf(this.#window.get(oldest)!)
      this.#window.delete(oldest)
    }
  }

  async #charge(bytes: number): Promise<void> {
    const { bus, principal } = this.#options
    for (
      let ms = bus.host.topics.chargeFetch(principal, bytes);
      ms > 0 && !this.hasEnded;
      ms = bus.host.topics.chargeFetch(principal, 0)
    )
      await pause(bus.host.clock, Math.min(ms, CHECK_MS), 'feed-quota')
  }
}

/** Estimates the memory of a run. An entry has its record and its attributes besides its JSON. */
function sizeOf({ bytes, entries, after }: StreamBatch): number {
  return 2 * bytes + 500 * (entries.length + 1) + 8 * after.offsets.length
}
