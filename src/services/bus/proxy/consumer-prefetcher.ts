/**
 * Fetches the records of a consumer instance before it polls, up to a bound.
 *
 * Invariant: a record stays in the buffer, and the position of its partition stays before it, until `advance`
 * says that the client has it.
 */

import { waitAtMost } from '../../../base/clock.ts'
import type { FetchedRecord } from '../../../client/fetched-records.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import type { Isolation } from '../../../client/offsets.ts'
import { PartitionFetcher, type ReadBatch } from '../../../client/partition-fetcher.ts'
import { type TopicPartition, topicPartitionKey } from '../../../client/topic-partition.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { payloadBytesOf } from '../../../protocol/record.ts'
import type { Bus, BusHost } from '../core/context.ts'
import { DeliveryMemory, type MemoryLease, ReaderMemory } from '../core/delivery-memory.ts'

/** The place of an instance in a partition. An offset is undefined until it is known. */
export interface ConsumerCursor extends TopicPartition {
  readonly topicId: string
  /** The offset of the next record for the client. */
  position: number | undefined
  /** The position at the client's last poll, seek or commit. It has dealt with all that came before. */
  processed?: number | undefined
}

export interface BufferedRecord {
  readonly cursor: ConsumerCursor
  readonly record: FetchedRecord
  readonly nextOffset: number
}

/** The size of the buffer, of a Fetch response, and of the records in a poll. One batch may be larger. */
const BUFFER_BYTES = 1 << 20
/** A poll returns no headers. */
const FETCH = { maxBytes: BUFFER_BYTES, partitionBytesMax: 256 << 10, headersMax: 0 }
/** The cost of a record beside its key and value, in memory and in a response. */
const RECORD_BYTES = 100

export interface ConsumerPrefetcherOptions {
  readonly user: string
  /** All of them need a position. */
  readonly cursors: ReadonlyMap<string, ConsumerCursor>
  readonly isolation: Isolation
  /** Called when the client does not poll, and others need the buffer's memory. */
  reclaim(): void
}

export class ConsumerPrefetcher {
  /** Why no further records come. */
  failure: unknown
  readonly #host: BusHost
  readonly #client: KafkaClient
  readonly #cursors: ReadonlyMap<string, ConsumerCursor>
  readonly #lease: MemoryLease
  readonly #closing = new AbortController()
  #reader: PartitionFetcher | undefined
  readonly #records: BufferedRecord[] = []
  #bytes = 0
  #onRecords = () => {}
  #onRoom = () => {}

  /** Takes over the client, because a long poll holds up its other requests. */
  constructor(
    bus: Bus,
    client: KafkaClient,
    { user, cursors, isolation, reclaim }: ConsumerPrefetcherOptions,
  ) {
    this.#host = bus.host
    this.#client = client
    this.#cursors = cursors
    this.#lease = bus.part(DeliveryMemory).lease(user, reclaim)
    const memory = new ReaderMemory(bus, user)
    memory
      .run(this.#closing.signal, () => this.#fill(isolation, memory))
      .catch(error => {
        this.failure = error
        this.#onRecords()
      })
  }

  get #isClosed(): boolean {
    return this.#closing.signal.aborted
  }

  /** Returns the first records, at least one. Waits for it until a timeout, a failure or `close`. */
  async peek(bytesMax: number, timeoutMs: number): Promise<BufferedRecord[]> {
    if (this.#records.length === 0 && !this.failure && !this.#isClosed) {
      const woken = new Promise<void>(resolve => (this.#onRecords = resolve))
      await waitAtMost(this.#host.clock, timeoutMs, woken, 'proxy-poll')
    }
    let bytes = 0
    const end = this.#records.findIndex(({ record }, index) => {
      bytes += payloadBytesOf(record)
      return index > 0 && (bytes > bytesMax || bytes + index * RECORD_BYTES > BUFFER_BYTES)
    })
    return this.#records.slice(0, end < 0 ? undefined : end)
  }

  /** Removes the first records, and moves the positions past them. */
  advance(count: number): void {
    for (const { cursor, record, nextOffset } of this.#records.splice(0, count)) {
      cursor.position = nextOffset
      this.#bytes -= payloadBytesOf(record) + RECORD_BYTES
    }
    if (!this.#isClosed) this.#lease.resize(this.#bytes)
    this.#onRoom()
  }

  /** Stops fetching. The records in the buffer remain. */
  close(): void {
    this.#closing.abort()
    this.#reader?.stop()
    this.#lease.resize(0)
    this.#onRecords()
    this.#onRoom()
    void this.#client.close()
  }

  async #fill(isolation: Isolation, { mayRetain }: ReaderMemory): Promise<void> {
    const buffered = new Map(this.#records.map(({ cursor, nextOffset }) => [cursor, nextOffset]))
    const positions = Array.from(this.#cursors.values(), cursor => ({
      ...cursor,
      offset: buffered.get(cursor) ?? cursor.position!,
    }))
    this.#reader = new PartitionFetcher(this.#client, positions, {
      ...FETCH,
      isolation,
      mayRetain,
      failsBeforeStart: true,
    })
    for await (const batch of this.#reader.batches()) {
      this.#add(batch)
      await this.#host.backgroundWork.pause()
      while (this.#bytes >= BUFFER_BYTES && !this.#isClosed)
        await new Promise<void>(resolve => {
          this.#onRoom = resolve
        })
    }
  }

  #add(batch: ReadBatch): void {
    if (this.#isClosed) return
    const { topic, records } = batch
    const cursor = this.#cursors.get(topicPartitionKey(batch))!
    if (this.#client.view.topicIdOf(topic) !== cursor.topicId)
      throw new KafkaError('UNKNOWN_TOPIC_ID', `${topic} was recreated`)
    // The markers of transactions would otherwise count as lag.
    if (records.length === 0 && this.#records.length === 0) cursor.position = batch.nextOffset
    for (const record of records) {
      const nextOffset = record === records.at(-1) ? batch.nextOffset : record.offset + 1
      this.#records.push({ cursor, record, nextOffset })
      this.#bytes += payloadBytesOf(record) + RECORD_BYTES
    }
    this.#lease.resize(this.#bytes)
    if (records.length > 0) this.#onRecords()
  }
}
