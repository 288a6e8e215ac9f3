/**
 * Runs an idempotent producer that records the final result of each batch.
 *
 * It sends to one partition, with up to five batches in flight. After an error it finds the leader again, and
 * repeats all unacknowledged batches in their original order. If a batch has no result in time, or if the
 * broker no longer knows the producer, the producer ends: the results of its open batches are recorded as
 * failed or unknown. A successor with a new producer id and a new name continues.
 */

import type { Address } from '../../src/base/network.ts'
import type { BrokerConnection } from '../../src/client/broker-connection.ts'
import { requireSuccess } from '../../src/client/error-response.ts'
import { type TopicPartition, topicPartitionKey } from '../../src/client/topic-partition.ts'
import { ErrorCode } from '../../src/protocol/errors.ts'
import { InitProducerId } from '../../src/protocol/messages/init-producer-id.ts'
import { Produce } from '../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../src/protocol/record.ts'
import { RotatingClient } from '../support/clients/rotating-client.ts'
import { sleep } from '../support/harness/process.ts'
import type { AckTimes } from './ack-times.ts'
import { type History, type Outcome, uniqueValue } from './history.ts'

const maxInFlight = 5
/**
 * The time to wait for the answer to a batch. It is short, because the pauses in the report include it if a
 * leader is paused.
 */
const produceAnswerMs = 2_000
/** The time after which a producer no longer repeats a batch. */
const deliveryMs = 60_000
const refusedPauseMs = 50
const dot = 0x2e

/** Errors after which a producer cannot continue with its producer id. */
const identityErrors = new Set<number>([
  ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
  ErrorCode.INVALID_PRODUCER_EPOCH,
  ErrorCode.UNKNOWN_PRODUCER_ID,
])
/**
 * Errors that a broker returns before it appends anything. After other errors, the batch may already be in
 * the log of a replica, and may remain there.
 */
const certainErrors = new Set<number>([
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
])

export interface Load {
  readonly recordsPerBatch: number
  readonly valueBytes: number
  readonly pauseMs: number
}

interface Batch {
  readonly first: number
  readonly bytes: Buffer
  readonly deadlineMs: number
  mayBeStored: boolean
}

/** The part of a producer's life with one producer id. */
class Incarnation {
  readonly name: string
  readonly producerId: number
  readonly producerEpoch: number
  next = 0
  /** Whether a batch was acknowledged. Before that, a broker would accept any sequence number. */
  isKnown = false
  open: Batch[] = []

  constructor(name: string, identity: { producerId: number; producerEpoch: number }) {
    this.name = name
    this.producerId = identity.producerId
    this.producerEpoch = identity.producerEpoch
  }

  nextBatch({ recordsPerBatch, valueBytes }: Load): Batch {
    const first = this.next
    this.next += recordsPerBatch
    const records = Array.from({ length: recordsPerBatch }, (_, index) => ({
      key: null,
      value: paddedValue(uniqueValue(this.name, first + index), valueBytes),
      headers: [],
      timestamp: Date.now(),
    }))
    const { producerId, producerEpoch } = this
    const bytes = buildBatch(records, { compression: 'none', producerId, producerEpoch, baseSequence: first })
    return { first, bytes, deadlineMs: performance.now() + deliveryMs, mayBeStored: false }
  }
}

export class SteadyProducer {
  readonly target: TopicPartition
  readonly #name: string
  readonly #load: Load
  readonly #history: History
  readonly #times: AckTimes
  readonly #rotating: RotatingClient
  #incarnation: Incarnation | undefined
  #lives = 0
  #isStopping = false
  #running: Promise<void> | undefined

  constructor(
    addresses: readonly Address[],
    target: TopicPartition,
    options: { name: string; load: Load; history: History; times: AckTimes },
  ) {
    this.target = target
    this.#name = options.name
    this.#load = options.load
    this.#history = options.history
    this.#times = options.times
    this.#rotating = new RotatingClient(addresses, { first: target.partition })
  }

  /** The number of producer ids that this producer has given up. */
  get endedLives(): number {
    return this.#lives - (this.#incarnation ? 1 : 0)
  }

  start(): void {
    this.#running = this.#run()
  }

  /** Stops creating batches. Resolves when each batch has a final result. */
  async stop(): Promise<void> {
    this.#isStopping = true
    await this.#running
    this.#rotating.renew()
  }

  async #run(): Promise<void> {
    while (!this.#isStopping || (this.#incarnation?.open.length ?? 0) > 0) {
      await this.#runConnection().catch(() => {})
      const oldest = this.#incarnation?.open[0]
      if (oldest && performance.now() > oldest.deadlineMs) this.#endLife()
      this.#rotating.renew()
      await sleep(refusedPauseMs)
    }
  }

  /**
   * Sends batches until an error. Returns after an error of the broker, and throws if the connection fails.
   */
  async #runConnection(): Promise<void> {
    const { client } = this.#rotating
    await client.refresh([this.target.topic])
    this.#incarnation ??= await this.#beginLife()
    const life = this.#incarnation
    const leader = client.view.findPartition(this.target.topic, this.target.partition)?.leader ?? -1
    if (leader < 0) return
    const connection = await client.toBroker(leader)
    const sent = life.open.map(batch => ({ batch, answer: this.#send(connection, batch) }))
    for (;;) {
      while (!this.#isStopping && sent.length < (life.isKnown ? maxInFlight : 1)) {
        const batch = life.nextBatch(this.#load)
        life.open.push(batch)
        sent.push({ batch, answer: this.#send(connection, batch) })
      }
      const oldest = sent.shift()
      if (!oldest || !this.#settle(life, oldest.batch, await oldest.answer)) return
      await sleep(this.#load.pauseMs)
    }
  }

  async #beginLife(): Promise<Incarnation> {
    const request = { transactionalId: null, transactionTimeoutMs: 0 }
    const answer = await this.#rotating.client.ask(InitProducerId, request)
    requireSuccess(answer.errorCode)
    return new Incarnation(`${this.#name}.${this.#lives++}`, answer)
  }

  /** Records the results of all open batches. The next connection begins with a new producer id. */
  #endLife(): void {
    const life = this.#incarnation
    this.#incarnation = undefined
    for (const batch of life?.open ?? [])
      this.#record(life!, batch, batch.mayBeStored ? 'unknown' : 'failed', -1)
  }

  #send(connection: BrokerConnection, batch: Batch): Promise<{ errorCode: number; baseOffset: number }> {
    const { topic, partition } = this.target
    const wasPossible = batch.mayBeStored
    batch.mayBeStored = true
    const request = {
      acks: -1,
      timeoutMs: 30_000,
      topicData: [
        {
          name: topic,
          topicId: this.#rotating.client.view.topicIdOf(topic),
          partitionData: [{ index: partition, records: batch.bytes }],
        },
      ],
    }
    const answered = connection
      .request(Produce, request, { timeoutMs: produceAnswerMs })
      .then(({ responses }) => {
        const answer = responses[0]!.partitionResponses[0]!
        if (certainErrors.has(answer.errorCode)) batch.mayBeStored = wasPossible
        return answer
      })
    // The answers to later batches are not awaited if an earlier one fails.
    answered.catch(() => {})
    return answered
  }

  /** Handles the answer to the oldest open batch. Returns whether to continue on the same connection. */
  #settle(life: Incarnation, batch: Batch, answer: { errorCode: number; baseOffset: number }): boolean {
    const { errorCode, baseOffset } = answer
    if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.DUPLICATE_SEQUENCE_NUMBER) {
      life.open.shift()
      life.isKnown = true
      this.#record(life, batch, 'acknowledged', errorCode === ErrorCode.NONE ? baseOffset : -1)
      this.#times.add(topicPartitionKey(this.target), performance.now(), this.#load.recordsPerBatch)
      return true
    }
    if (identityErrors.has(errorCode)) this.#endLife()
    return false
  }

  #record(life: Incarnation, { first }: Batch, outcome: Outcome, offset: number): void {
    const { recordsPerBatch: count } = this.#load
    const partition = topicPartitionKey(this.target)
    this.#history.sends.push({ producer: life.name, first, count, partition, outcome, offset })
  }
}

/** Returns the bytes of a record: the unique value, followed by dots. */
function paddedValue(value: string, bytes: number): Buffer {
  return Buffer.from(`${value} `.padEnd(bytes, '.'))
}

/**
 * Returns the unique value in the bytes of a record. If other bytes than dots follow it, returns the whole
 * text, so that the checker finds a value that was never sent.
 */
export function valueIn(bytes: Buffer | null): string {
  if (!bytes) return 'null'
  const end = bytes.indexOf(' ')
  const isWhole = end > 0 && bytes.subarray(end + 1).every(byte => byte === dot)
  return bytes.toString('latin1', 0, isWhole ? end : 100)
}
