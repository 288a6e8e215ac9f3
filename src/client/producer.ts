/**
 * Sends records in batches. Each partition has one batch in flight at a time, so its records stay in order.
 *
 * There is no linger time. Records added in one turn of the event loop are sent at the end of the turn.
 * Records added while a batch is in flight form the next batch.
 *
 * A failed batch is retried until the client's timeout, if necessary with a new leader. With acks=all, the
 * broker recognizes a repeated batch by its producer id and sequence number (KIP-98), so no record is stored
 * twice.
 *
 * A producer is used in one of two ways. With `send`, the first error that is not retried is final: `send`
 * and `flush` throw it from then on. With `submit`, independent callers share batches, and an error fails
 * only the records that it concerns.
 */
import { FifoQueue as Fifo } from '../base/fifo-queue.ts'
import type { CompressionName } from '../protocol/compression.ts'
import { ErrorCode, type ErrorName, KafkaError } from '../protocol/errors.ts'
import { InitProducerId } from '../protocol/messages/init-producer-id.ts'
import { Produce } from '../protocol/messages/produce.ts'
import { buildBatch } from '../protocol/record.ts'
import type { HeaderInput, RecordInput } from '../protocol/record-writer.ts'
import { ConnectionError } from './connection-error.ts'
import { requireSuccess, topicErrorOf } from './error-response.ts'
import type { KafkaClient } from './kafka-client.ts'
import { partitionOfKey } from './murmur2.ts'
import { isRetriable } from './retry.ts'
import { topicPartitionKey } from './topic-partition.ts'

export interface OutgoingRecord extends Pick<RecordInput, 'encodedHeaders'> {
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly HeaderInput[]
  readonly timestamp: number
  /**
   * The partition to send the record to. By default the key determines the partition, and records without a
   * key go to all partitions in turn.
   */
  readonly partition?: number | undefined
}

export interface DeliveredBatch {
  readonly topic: string
  readonly partition: number
  /** The offset of the first record, or −1 if the broker did not return it, as with acks=0. */
  readonly baseOffset: number
  readonly records: readonly OutgoingRecord[]
}

export interface ProducerOptions {
  acks?: -1 | 0 | 1
  compression?: CompressionName
  compressionLevel?: number
  /** The maximum size of a batch in bytes, before compression. */
  batchBytes?: number
  /** The maximum number of unacknowledged bytes. When this number is reached, `send` waits. */
  bufferBytes?: number
  /**
   * The transaction to which all records belong. The caller begins and ends it. The broker must add the
   * partitions itself, and give each transaction a new epoch (KIP-890).
   */
  transaction?: ProducerIdentity & { readonly transactionalId: string }
  /**
   * The only broker that may store the records. A batch is then sent once, without a producer id. This is for
   * a caller whose decision to write holds only while that broker leads.
   */
  onlyAt?: number
  /**
   * A callback that is called for each acknowledged batch. The batches of one partition are acknowledged in
   * order.
   */
  delivered?: (batch: DeliveredBatch) => void
  /** A callback for each batch that has failed for good. The producer then sends no further batch. */
  failed?: (error: unknown) => void
}

const BATCH_BYTES = 256 << 10
const BUFFER_BYTES = 16 << 20
/** The approximate size of a record without key, value and headers: length, attributes, deltas and counts. */
const RECORD_OVERHEAD_BYTES = 24
const EPOCH_MAX = 0x7fff
const RECORD_ERRORS: ReadonlySet<string> = new Set<ErrorName>([
  'INVALID_RECORD',
  'INVALID_TIMESTAMP',
  'MESSAGE_TOO_LARGE',
  'RECORD_LIST_TOO_LARGE',
])

/** Records that are never split between batches. */
interface Entry {
  readonly records: readonly OutgoingRecord[]
  readonly bytes: number
  readonly leaderEpoch?: number | undefined
  /** The caller of `submit`. */
  readonly caller?: {
    readonly deadlineMs: number
    resolve(baseOffset: number): void
    reject(error: unknown): void
  }
}

interface Queue {
  readonly topic: string
  readonly partition: number
  readonly waiting: Fifo<Entry>
  isSending: boolean
  identity?: ProducerIdentity | undefined
  nextSequence: number
  /** The time of the last acknowledgement. */
  movedMs: number
}

interface Batch {
  readonly queue: Queue
  readonly records: readonly OutgoingRecord[]
  readonly bytes: Buffer
  readonly isSubmitted: boolean
}

interface ProducerIdentity {
  readonly producerId: number
  readonly producerEpoch: number
}

/** Sends records to the leaders of their partitions. */
export class Producer {
  readonly #client: KafkaClient
  readonly #options: ProducerOptions
  readonly #acks: -1 | 0 | 1
  readonly #queues = new Map<string, Queue>()
  /** The topics to which records were sent, as they were then. */
  readonly #topics = new Map<string, { readonly topicId: string; readonly partitions: number }>()
  #turn: number
  #bufferedBytes = 0
  #sending = 0
  #failure: unknown
  #identity: Promise<ProducerIdentity | undefined> | undefined
  /** Callbacks that wake waiting calls of `send` and `flush`. Each call then checks its own condition. */
  #waiters: (() => void)[] = []

  constructor(client: KafkaClient, options: ProducerOptions = {}) {
    this.#client = client
    this.#options = options
    this.#acks = options.acks ?? -1
    this.#turn = client.clock.wall() & 0xffff
  }

  /**
   * Queues a record. Resolves when there is room for another record. The client must already know the topic,
   * for example from `KafkaClient.requireTopic`.
   */
  async send(topic: string, record: OutgoingRecord): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure
    const partition = this.choosePartition(topic, this.#countOf(topic), record)
    this.#enqueue(topic, partition, { records: [record], bytes: sizeOf(record) })
    const most = this.#options.bufferBytes ?? BUFFER_BYTES
    await this.#until(() => this.#bufferedBytes < most)
  }

  /**
   * Stores records next to each other, all or none. Resolves with the offset of the first one when they are
   * acknowledged. It never waits for room, so the caller must limit what it submits. If the client is
   * that of a service, the broker stores the records only in `leaderEpoch`.
   */
  submit(
    topic: string,
    partition: number,
    records: readonly OutgoingRecord[],
    leaderEpoch?: number,
  ): Promise<number> {
    const { clock, timeoutMs } = this.#client
    return new Promise((resolve, reject) => {
      const caller = { deadlineMs: clock.mono() + timeoutMs, resolve, reject }
      this.#enqueue(topic, partition, { records, bytes: sizeOfAll(records), leaderEpoch, caller })
    })
  }

  /** Returns a record's partition, in a topic that has `count` of them. Records without a key take turns. */
  choosePartition(topic: string, count: number, { key, partition }: OutgoingRecord): number {
    requirePartition(topic, count, partition ?? 0)
    return partition ?? (key === null ? this.#turn++ % count : partitionOfKey(key, count))
  }

  /** Resolves when all queued records are acknowledged. */
  flush(): Promise<void> {
    return this.#until(() => this.#bufferedBytes === 0 && this.#sending === 0)
  }

  #enqueue(topic: string, partition: number, entry: Entry): void {
    const queue = this.#queueFor(topic, partition)
    queue.waiting.push(entry)
    this.#bufferedBytes += entry.bytes
    if (queue.isSending) return
    queue.isSending = true
    this.#sending++
    this.#client.clock.soon(() => void this.#drain(queue))
  }

  #countOf(topic: string): number {
    const known = this.#topics.get(topic)
    if (known) return known.partitions
    const { topicId = '', partitions } = this.#client.view.topics.get(topic) ?? {}
    if (!partitions?.length) throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', `there is no topic ${topic}`)
    this.#topics.set(topic, { topicId, partitions: partitions.length })
    return partitions.length
  }

  #queueFor(topic: string, partition: number): Queue {
    const key = topicPartitionKey({ topic, partition })
    let queue = this.#queues.get(key)
    if (!queue) {
      queue = { topic, partition, waiting: new Fifo(), isSending: false, nextSequence: 0, movedMs: 0 }
      this.#queues.set(key, queue)
    }
    return queue
  }

  async #drain(queue: Queue): Promise<void> {
    try {
      while (queue.waiting.length > 0 && this.#failure === undefined) {
        const { taken, bytes } = this.#take(queue)
        if (taken.length > 0) await this.#write(queue, taken)
        this.#bufferedBytes -= bytes
        this.#wake()
      }
    } catch (error) {
      this.#failure ??= error
      this.#options.failed?.(error)
    }
    queue.isSending = false
    this.#sending--
    this.#wake()
  }

  #take(queue: Queue): { taken: Entry[]; bytes: number } {
    const most = this.#options.batchBytes ?? BATCH_BYTES
    let bytes = 0
    const taken: Entry[] = []
    const nowMs = this.#client.clock.mono()
    const isStalled = nowMs - queue.movedMs > this.#client.timeoutMs
    for (let next = queue.waiting.peek(); next; next = queue.waiting.peek()) {
      if (taken.length > 0 && (bytes + next.bytes > most || next.leaderEpoch !== taken[0]!.leaderEpoch)) break
      bytes += next.bytes
      queue.waiting.shift()
      // Otherwise a long queue would wait for a lost partition once for each of its batches.
      if (next.caller && next.caller.deadlineMs < nowMs && isStalled)
        next.caller.reject(
          new KafkaError('REQUEST_TIMED_OUT', `${queue.topic} is accepting records too slowly`),
        )
      else taken.push(next)
    }
    return { taken, bytes }
  }

  /**
   * Sends entries as one batch. If the broker refuses some of its records, a bisection finds their callers.
   */
  async #write(queue: Queue, entries: readonly Entry[]): Promise<void> {
    try {
      let offset = await this.#deliver(await this.#build(queue, entries))
      queue.movedMs = this.#client.clock.mono()
      for (const { caller, records } of entries) {
        caller?.resolve(offset)
        if (offset >= 0) offset += records.length
      }
    } catch (error) {
      if (!entries[0]!.caller) throw error
      this.#beginEpoch(queue)
      if (entries.length > 1 && isRecordError(error)) {
        await this.#write(queue, entries.slice(0, entries.length >> 1))
        await this.#write(queue, entries.slice(entries.length >> 1))
      } else for (const { caller } of entries) caller?.reject(error)
    }
  }

  /**
   * Lets a partition go on after a failed batch. That batch may have been stored, so the next sequence is
   * unknown. A new epoch begins at 0 in both cases (KIP-360).
   */
  #beginEpoch(queue: Queue): void {
    const { identity } = queue
    const hasNext = identity !== undefined && identity.producerEpoch < EPOCH_MAX
    queue.identity = hasNext ? { ...identity, producerEpoch: identity.producerEpoch + 1 } : undefined
    queue.nextSequence = 0
    if (!hasNext) this.#identity = undefined
  }

  async #build(queue: Queue, entries: readonly Entry[]): Promise<Batch> {
    if (!queue.identity) {
      this.#identity ??= this.#identify()
      queue.identity = await this.#identity
    }
    const { identity } = queue
    const records: OutgoingRecord[] = []
    for (const entry of entries) for (const record of entry.records) records.push(record)
    const { compression = 'none', compressionLevel } = this.#options
    const bytes = buildBatch(records, {
      compression,
      ...(compressionLevel === undefined ? {} : { compressionLevel }),
      ...(identity && { ...identity, baseSequence: queue.nextSequence }),
      isTransactional: this.#options.transaction !== undefined,
      leaderEpoch: entries[0]!.leaderEpoch ?? -1,
    })
    queue.nextSequence = (queue.nextSequence + records.length) % 0x8000_0000
    return { queue, records, bytes, isSubmitted: entries[0]!.caller !== undefined }
  }

  /**
   * Requests a producer id, by which the broker recognizes repeated batches. Returns undefined if acks is not
   * `all`, or if the broker does not support producer ids.
   */
  async #identify(): Promise<ProducerIdentity | undefined> {
    if (this.#options.transaction) return this.#options.transaction
    if (this.#options.onlyAt !== undefined) return undefined
    if (this.#acks !== -1 || !(await this.#client.toAny()).supports(InitProducerId)) return undefined
    return this.#client.retry(async () => {
      const answer = await this.#client.ask(InitProducerId, {
        transactionalId: null,
        transactionTimeoutMs: 0,
      })
      requireSuccess(answer.errorCode)
      return { producerId: answer.producerId, producerEpoch: answer.producerEpoch }
    })
  }

  async #deliver(batch: Batch): Promise<number> {
    const { topic, partition } = batch.queue
    const pauses = this.#client.pauses()
    for (;;) {
      try {
        const baseOffset = await this.#sendOnce(batch)
        this.#options.delivered?.({ topic, partition, baseOffset, records: batch.records })
        return baseOffset
      } catch (error) {
        // If no time is left, the next batch must look for the leader's successor.
        if (error instanceof ConnectionError) this.#client.view.forgetLeader(topic, partition)
        const isFinal = this.#options.onlyAt !== undefined || this.#isGone(batch)
        if (isFinal || !(await pauses.after(error, isRetriable))) throw error
        await this.#client.refresh([topic])
      }
    }
  }

  /**
   * Returns whether the topic was created again since, without this partition. The callers of `submit` do not
   * wait for a deleted topic either.
   */
  #isGone({ queue: { topic, partition }, isSubmitted }: Batch): boolean {
    const present = this.#client.view.topics.get(topic)
    if (isSubmitted) return present !== undefined && partition >= present.partitions.length
    const isOther = present?.errorCode === 0 && present.topicId !== this.#topics.get(topic)?.topicId
    return isOther && partition >= present.partitions.length
  }

  /** Sends a batch once. Returns the offset of the first record, or −1 if the broker does not return it. */
  async #sendOnce({ queue: { topic, partition }, bytes }: Batch): Promise<number> {
    const leader = this.#options.onlyAt ?? this.#client.view.findPartition(topic, partition)?.leader
    if (leader === undefined)
      throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', `topic ${topic} has no partition ${partition}`)
    if (leader < 0) throw new KafkaError('LEADER_NOT_AVAILABLE', `${topic}-${partition} has no leader`)
    const connection = await this.#client.toLeader(leader)
    const request = {
      transactionalId: this.#options.transaction?.transactionalId ?? null,
      acks: this.#acks,
      timeoutMs: this.#client.timeoutMs,
      topicData: [
        {
          name: topic,
          topicId: this.#client.view.topicIdOf(topic),
          partitionData: [{ index: partition, records: bytes }],
        },
      ],
    }
    if (this.#acks === 0) {
      await connection.sendOneWay(Produce, request)
      return -1
    }
    const { responses } = await connection.request(Produce, request)
    const answer = responses[0]?.partitionResponses[0]
    if (!answer) throw new KafkaError('UNKNOWN_SERVER_ERROR', 'the response does not include the partition')
    if (answer.errorCode === ErrorCode.DUPLICATE_SEQUENCE_NUMBER) return -1
    const error = topicErrorOf(topic, answer.errorCode, reasonIn(answer))
    if (error) throw error
    return answer.baseOffset
  }

  async #until(isTime: () => boolean): Promise<void> {
    while (this.#failure === undefined && !isTime()) {
      await new Promise<void>(resolve => this.#waiters.push(resolve))
    }
    if (this.#failure !== undefined) throw this.#failure
  }

  #wake(): void {
    const waiters = this.#waiters
    this.#waiters = []
    for (const wake of waiters) wake()
  }
}

/** Returns whether a broker has refused a batch because of one of its records, or because of its size. */
export function isRecordError(error: unknown): boolean {
  return error instanceof KafkaError && RECORD_ERRORS.has(error.error)
}

/** Throws unless a topic with `count` partitions has this one. */
export function requirePartition(topic: string, count: number, partition: number): void {
  if (partition < count) return
  const reason = `partition ${partition} does not exist: topic ${topic} has ${count} partitions`
  throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', reason)
}

/**
 * Returns the reason why a batch was refused. The message about the first invalid record is more specific
 * than the message about the batch, and so takes precedence.
 */
function reasonIn(answer: {
  readonly errorMessage: string | null
  readonly recordErrors: readonly { readonly batchIndexErrorMessage: string | null }[]
}): string | null {
  return answer.recordErrors[0]?.batchIndexErrorMessage ?? answer.errorMessage
}

/** Returns about how many bytes records take in a batch. */
export function sizeOfAll(records: readonly OutgoingRecord[]): number {
  return records.reduce((sum, record) => sum + sizeOf(record), 0)
}

function sizeOf({ key, value, headers, encodedHeaders }: OutgoingRecord): number {
  let bytes = RECORD_OVERHEAD_BYTES + (key?.length ?? 0) + (value?.length ?? 0)
  bytes += encodedHeaders?.bytes.length ?? 0
  for (const header of headers) bytes += header.key.length + (header.value?.length ?? 0) + 2
  return bytes
}
