/**
 * Reads partitions, each from a given offset on. The reader fetches from all leaders in parallel, and reads
 * each partition in order.
 *
 * A partition with an end offset is finished when the reader has reached this offset. Without an end offset,
 * the reader waits for new records. After a change of leader or a restart of a broker, the reader retries
 * until the client's timeout. If retention has deleted the next offset, the reader continues at the start
 * offset of the log. An offset beyond the log end is an error.
 */

import { waitAtMost } from '../base/clock.ts'
import { addToList } from '../base/collections/maps.ts'
import type { DecompressionBudget } from '../protocol/decompressor.ts'
import { ErrorCode, KafkaError } from '../protocol/errors.ts'
import { Fetch } from '../protocol/messages/fetch.ts'
import { copyOfRecord, payloadBytesOf } from '../protocol/record.ts'
import type { DecodedResponseOf } from '../protocol/schema.ts'
import type { BrokerConnection } from './broker-connection.ts'
import { ConnectionError } from './connection-error.ts'
import { errorOf } from './error-response.ts'
import { type FetchedRecord, readFetched } from './fetched-records.ts'
import type { KafkaClient } from './kafka-client.ts'
import { isLost } from './leader-requests.ts'
import { type Isolation, isolationLevel, OffsetSpec, requireOffsets } from './offsets.ts'
import { type Backoff, isRetriable, isSilence } from './retry.ts'
import { byTopic, type TopicPartition, topicPartitionKey } from './topic-partition.ts'

export interface ReadPosition extends TopicPartition {
  readonly offset: number
  /** The offset before which reading ends. Without an end offset, the reader waits for new records. */
  readonly endOffset?: number
}

export interface PartitionFetcherOptions {
  isolation?: Isolation
  maxWaitMs?: number
  minBytes?: number
  maxBytes?: number
  partitionBytesMax?: number
  /** The number of a record's headers that are decoded, counted from its last one. */
  headersMax?: number
  /** The client's rack. If it is set, the leader can name a closer replica to read from (KIP-392). */
  rackId?: string
  /**
   * A callback for a partition that cannot be read. The other partitions are still read. Without this
   * callback, `batches` throws the error.
   */
  onUnreadable?: (partition: TopicPartition, error: KafkaError) => void
  /** Whether an offset before the start of its partition is an error. By default, reading goes on there. */
  failsBeforeStart?: boolean
  /**
   * Whether nobody else uses the client. After an error, the reader then ends its other requests by closing
   * their connections. With a long `maxWaitMs`, they would hold up the search for the new leader, and the
   * first request to it.
   */
  ownsClient?: boolean
  /**
   * Gets the size of the reader's responses and decoded records whenever it changes. If it returns false, the
   * reader stops. With this option, the list of a batch's records is valid only until the next batch is asked
   * for.
   */
  mayRetain?: (bytes: number) => boolean
}

export interface ReadBatch extends TopicPartition {
  readonly records: readonly FetchedRecord[]
  readonly logStartOffset: number
  readonly lastStableOffset: number
  readonly highWatermark: number
  /** The offset from which to continue reading. */
  readonly nextOffset: number
}

const MAX_WAIT_MS = 500
const MAX_BYTES = 50 << 20
const PARTITION_BYTES_MAX = 1 << 20
/** The time to wait for a response, in addition to the time for which the broker waits for records. */
const ANSWER_MS = 10_000
/** The time for which leaders serve all fetches after a follower could not be reached. */
const AVOID_FOLLOWERS_MS = 300_000

interface Progress extends TopicPartition {
  offset: number
  readonly endOffset: number
  /**
   * The id of the broker to read from, or −1 for the leader. A leader can name another replica that is closer
   * to this client.
   */
  replica: number
}

type FetchResponse = DecodedResponseOf<typeof Fetch>
type PartitionResponse = FetchResponse['responses'][number]['partitions'][number]

interface Pending {
  connection?: BrokerConnection | undefined
}

interface Arrival {
  readonly source: number
  readonly bytes: number
  readonly asked: readonly Progress[]
  readonly answer: FetchResponse | Error
}

/** Reads several partitions at the same time. */
export class PartitionFetcher {
  readonly #client: KafkaClient
  readonly #options: PartitionFetcherOptions
  readonly #progress = new Map<string, Progress>()
  /** The request to each broker that is pending, or whose response waits in `#arrivals`. */
  readonly #busy = new Map<number, Pending>()
  readonly #arrivals: Arrival[] = []
  /** Cancels the decompression of a batch that has waited until after `stop`. */
  readonly #budget: DecompressionBudget = {
    flow: '',
    requireLeft: () => {
      if (this.#isStopped) throw new Error('the reader has stopped')
    },
  }
  /**
   * The pauses for each broker that has gone silent, while it is the source of a partition. The responses of
   * the others must not restart them.
   */
  readonly #silences = new Map<number, Backoff>()
  #avoidsFollowersUntilMs = Number.NEGATIVE_INFINITY
  #responseBytes = 0
  #decompressedBytes = 0
  #pauses: Backoff | undefined
  #wake = () => {}
  #onStop = () => {}
  #isStopped = false

  constructor(
    client: KafkaClient,
    positions: readonly ReadPosition[],
    options: PartitionFetcherOptions = {},
  ) {
    this.#client = client
    this.#options = options
    for (const { topic, partition, offset, endOffset = Infinity } of positions)
      if (offset < endOffset)
        this.#progress.set(topicPartitionKey({ topic, partition }), {
          topic,
          partition,
          offset,
          endOffset,
          replica: -1,
        })
  }

  /** Yields batches as they arrive. Ends when every partition has reached its end offset, or after `stop`. */
  async *batches(): AsyncGenerator<ReadBatch, void> {
    await this.#updateLeaders()
    while (this.#progress.size > 0 && !this.#isStopped) {
      this.#fetchIdle()
      yield* this.#takeNext()
    }
  }

  /** Ends `batches`, even while it waits for a response. */
  stop(): void {
    this.#isStopped = true
    this.#arrivals.length = 0
    this.#wake()
    this.#onStop()
  }

  async *#takeNext(): AsyncGenerator<ReadBatch, void> {
    const arrival = await this.#next()
    if (!arrival) return
    this.#busy.delete(arrival.source)
    yield* this.#take(arrival)
    this.#responseBytes -= arrival.bytes
    this.#decompressedBytes = 0
    this.#reportMemory()
  }

  #reportMemory(): void {
    if (
      !this.#isStopped &&
      this.#options.mayRetain?.(this.#responseBytes + this.#decompressedBytes) === false
    )
      this.stop()
  }

  async #next(): Promise<Arrival | undefined> {
    while (!this.#isStopped) {
      const arrival = this.#arrivals.shift()
      if (arrival) return arrival
      await new Promise<void>(resolve => {
        this.#wake = resolve
      })
    }
    return undefined
  }

  /** Sends a Fetch request to each broker that has no pending request from this reader. */
  #fetchIdle(): void {
    const bySource = new Map<number, Progress[]>()
    for (const one of this.#progress.values()) addToList(bySource, this.#sourceOf(one), one)
    for (const source of this.#silences.keys()) if (!bySource.has(source)) this.#silences.delete(source)
    for (const [source, asked] of bySource) {
      if (this.#busy.has(source)) continue
      const pending: Pending = {}
      this.#busy.set(source, pending)
      this.#fetch(source, asked, pending).then(answer => {
        if (this.#busy.get(source) !== pending || this.#isStopped) return
        const bytes = Error.isError(answer) ? 0 : recordBytesOf(answer)
        pending.connection = undefined
        this.#arrivals.push({ source, bytes, asked, answer })
        this.#responseBytes += bytes
        this.#reportMemory()
        this.#wake()
      })
    }
  }

  get #avoidsFollowers(): boolean {
    return this.#client.clock.mono() < this.#avoidsFollowersUntilMs
  }

  #sourceOf({ topic, partition, replica }: Progress): number {
    if (replica >= 0) return replica
    return this.#client.view.findPartition(topic, partition)?.leader ?? -1
  }

  /** Sends a Fetch request. The promise never rejects. An error is returned in place of the response. */
  async #fetch(source: number, asked: readonly Progress[], pending: Pending): Promise<FetchResponse | Error> {
    const { isolation = 'read-uncommitted', maxWaitMs = MAX_WAIT_MS } = this.#options
    const { partitionBytesMax = PARTITION_BYTES_MAX } = this.#options
    const { view } = this.#client
    try {
      if (source < 0) throw new KafkaError('LEADER_NOT_AVAILABLE', 'a partition has no leader')
      const connection = await this.#client.toLeader(source)
      pending.connection = connection
      const request = {
        maxWaitMs,
        minBytes: this.#options.minBytes ?? 1,
        maxBytes: this.#options.maxBytes ?? MAX_BYTES,
        isolationLevel: isolationLevel(isolation),
        rackId: this.#avoidsFollowers ? '' : (this.#options.rackId ?? ''),
        topics: [...byTopic(asked)].map(([topic, partitions]) => ({
          topic,
          topicId: view.topicIdOf(topic),
          partitions: partitions.map(({ partition, offset }) => ({
            partition,
            currentLeaderEpoch: view.findPartition(topic, partition)?.leaderEpoch ?? -1,
            fetchOffset: offset,
            partitionMaxBytes: partitionBytesMax,
          })),
        })),
      }
      return await connection.request(Fetch, request, { timeoutMs: maxWaitMs + ANSWER_MS, heldMs: maxWaitMs })
    } catch (error) {
      return error as Error
    }
  }

  async *#take({ source, asked, answer }: Arrival): AsyncGenerator<ReadBatch, void> {
    if (!isSilence(answer)) this.#silences.delete(source)
    const failure = Error.isError(answer) ? answer : errorOf(answer.errorCode)
    if (failure) return this.#recover(failure, source, asked)
    let isWell = true
    for (const { topic, topicId, partitions } of (answer as FetchResponse).responses) {
      const name = this.#client.view.nameOf(topic, topicId)
      for (const part of partitions) {
        const progress = this.#progress.get(
          topicPartitionKey({ topic: name, partition: part.partitionIndex }),
        )
        if (!progress || this.#isStopped) continue
        if (part.preferredReadReplica >= 0 && !this.#avoidsFollowers)
          progress.replica = part.preferredReadReplica
        if (part.errorCode === ErrorCode.NONE) {
          if (part.records?.length) yield* this.#advance(progress, part)
        } else {
          isWell = false
          await this.#recoverPartition(source, progress, part)
        }
      }
    }
    if (isWell) this.#pauses = undefined
  }

  /** Stops reading a partition, and calls `onUnreadable`. Throws the error if there is no such callback. */
  #drop(progress: Progress, error: unknown): void {
    const { onUnreadable } = this.#options
    if (!onUnreadable || !(error instanceof KafkaError)) throw error
    this.#progress.delete(topicPartitionKey(progress))
    onUnreadable(progress, error)
  }

  async *#advance(progress: Progress, part: PartitionResponse): AsyncGenerator<ReadBatch, void> {
    const { topic, partition, endOffset } = progress
    const { records: bytes, abortedTransactions, logStartOffset, lastStableOffset, highWatermark } = part
    const limits = {
      headersMax: this.#options.headersMax,
      decompressor: this.#client.decompressor,
      budget: this.#budget,
    }
    const parts = readFetched(bytes!, progress.offset, abortedTransactions ?? [], limits)
    try {
      for await (const found of parts) {
        this.#decompressedBytes = found.decompressedBytes
        this.#reportMemory()
        if (this.#isStopped) return
        progress.offset = found.nextOffset
        // A broker fills a response in the order of the request. So a busy partition must go last, or others
        // starve.
        this.#progress.delete(topicPartitionKey(progress))
        if (progress.offset < endOffset) this.#progress.set(topicPartitionKey(progress), progress)
        const records = found.records.filter(({ offset }) => offset < endOffset)
        const nextOffset = Math.min(progress.offset, endOffset)
        const { mayRetain } = this.#options
        if (mayRetain) detachIfSparse(records, this.#responseBytes + this.#decompressedBytes)
        yield { topic, partition, records, logStartOffset, lastStableOffset, highWatermark, nextOffset }
        // V8 keeps the variable of the caller's loop until the next batch, which may take days.
        if (mayRetain) records.length = 0
        if (nextOffset === endOffset || this.#isStopped) return
      }
    } catch (error) {
      if (!this.#isStopped) this.#drop(progress, error)
    }
  }

  async #recoverPartition(
    source: number,
    progress: Progress,
    { errorCode }: PartitionResponse,
  ): Promise<void> {
    if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) {
      if (progress.replica >= 0) progress.replica = -1
      else await this.#returnToRange(progress)
      return
    }
    const error = errorOf(errorCode, `${progress.topic}-${progress.partition}`)!
    if (isLost(this.#client, progress, error)) return this.#drop(progress, error)
    await this.#recover(error, source, [progress]).catch(reason => {
      if (reason !== error) throw reason
      this.#drop(progress, error)
    })
  }

  /**
   * Waits before a retry, and updates the leaders. Throws the error if a retry cannot help, or if the timeout
   * has passed.
   */
  async #recover(error: Error, source: number, asked: readonly Progress[]): Promise<void> {
    if (this.#isStopped) return
    this.#endPending()
    const mayRetry = await this.#waitForRetry(error, source)
    if (this.#isStopped) return
    if (!mayRetry) throw error
    // The leader would name the same follower again, because it can reach it.
    if (error instanceof ConnectionError && asked.some(({ replica }) => replica >= 0)) {
      this.#avoidsFollowersUntilMs = this.#client.clock.mono() + AVOID_FOLLOWERS_MS
      for (const one of this.#progress.values()) one.replica = -1
    }
    for (const one of asked) one.replica = -1
    if (!(error instanceof ConnectionError)) return this.#updateLeaders()
    const updating = this.#updateLeaders().catch(() => {})
    if (!isSilence(error)) return updating
    // If all brokers are silent, each of them would take a whole timeout.
    const { clock, timeoutMs } = this.#client
    await waitAtMost(clock, timeoutMs + (this.#options.maxWaitMs ?? MAX_WAIT_MS), updating, 'client-leaders')
  }

  /** After a silence, asking the other brokers may take `maxWaitMs`. `stop` ends that wait. */
  #waitForRetry(error: Error, source: number): Promise<boolean | undefined> {
    // A fetch expires sooner than a patient client, and can always be repeated.
    const mayPass = (one: unknown) => isRetriable(one) || isSilence(one)
    const mayRetry = this.#pausesAfter(error, source).after(error, mayPass)
    return isSilence(error) ? this.#unlessStopped(mayRetry) : mayRetry
  }

  #unlessStopped<T>(work: Promise<T>): Promise<T | undefined> {
    const stopped = new Promise<undefined>(resolve => {
      this.#onStop = () => resolve(undefined)
    })
    return Promise.race([work, stopped])
  }

  #pausesAfter(error: Error, source: number): Backoff {
    if (isSilence(error))
      return this.#silences.getOrInsertComputed(source, () => this.#client.pauses(error.waitedMs))
    this.#pauses ??= this.#client.pauses()
    return this.#pauses
  }

  #endPending(): void {
    if (!this.#options.ownsClient) return
    for (const [source, { connection }] of this.#busy) {
      if (!connection) continue
      this.#busy.delete(source)
      connection.close()
    }
  }

  async #returnToRange(progress: Progress): Promise<void> {
    this.#endPending()
    const [start] = await requireOffsets(this.#client, [progress], OffsetSpec.START)
    const [end] = await requireOffsets(this.#client, [progress], OffsetSpec.END)
    if (progress.offset > end! || (progress.offset < start! && this.#options.failsBeforeStart)) {
      const { topic, partition, offset } = progress
      const reason = `offset ${offset} is out of range: ${topic}-${partition} has offsets ${start} to ${end}`
      throw new KafkaError('OFFSET_OUT_OF_RANGE', reason)
    }
    progress.offset = Math.max(progress.offset, start!)
  }

  /** Updates the leaders of the partitions. */
  async #updateLeaders(): Promise<void> {
    const topics = new Set([...this.#progress.values()].map(({ topic }) => topic))
    if (topics.size > 0 && !this.#isStopped) await this.#unlessStopped(this.#client.refresh([...topics]))
  }
}

function recordBytesOf({ responses }: FetchResponse): number {
  let bytes = 0
  for (const { partitions } of responses) for (const { records } of partitions) bytes += records?.length ?? 0
  return bytes
}

/**
 * Copies records that are a small part of their buffers, so that a caller can count them by their own size.
 */
function detachIfSparse(records: readonly FetchedRecord[], bufferBytes: number): void {
  if (2 * records.reduce((sum, record) => sum + payloadBytesOf(record), 0) >= bufferBytes) return
  for (const record of records) Object.assign(record, copyOfRecord(record))
}
