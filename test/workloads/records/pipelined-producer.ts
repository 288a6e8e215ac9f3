/**
 * An idempotent producer for one partition of real processes, with up to five batches in flight. It builds
 * them with the tests' own encoder, and has the error codes from Kafka's documentation.
 *
 * After an error it connects again, and repeats all open batches in their order, with their sequence numbers.
 * So the log must have each record once, even if the broker had already stored some of these batches.
 */
import { type ProducerIdentity, recordBatch } from '../../support/clients/wire.ts'
import { sleep } from '../../support/harness/process.ts'
import type { PartitionChecker } from './partition-checker.ts'
import { paddedValue, uniqueValue } from './values.ts'

const IN_FLIGHT_MAX = 5
const DUPLICATE_SEQUENCE_NUMBER = 46
/** OUT_OF_ORDER_SEQUENCE_NUMBER, INVALID_PRODUCER_EPOCH and UNKNOWN_PRODUCER_ID end a producer id. */
const FORGOTTEN = new Set([45, 47, 59])
/** CORRUPT_MESSAGE, MESSAGE_TOO_LARGE and INVALID_RECORD blame the batch. */
const INVALID = new Set([2, 10, 87])
/**
 * UNKNOWN_TOPIC_OR_PARTITION, NOT_ENOUGH_REPLICAS and OUT_OF_ORDER_SEQUENCE_NUMBER come before a broker
 * appends anything. After other errors, the batch may be in the log of a replica, and may remain there.
 */
const NOT_APPENDED = new Set([3, 19, 45])

export interface ProducerLoad {
  readonly recordsPerBatch: number
  readonly valueBytes: number
  readonly pauseMs: number
}

interface ProduceAnswer {
  readonly errorCode: number
  readonly baseOffset: number
}

/** A connection to the leader of the partition. */
export interface LeaderConnection {
  initProducerId(): Promise<ProducerIdentity & { errorCode: number }>
  produce(batch: Buffer): Promise<ProduceAnswer>
  close(): void
}

interface ProducerOptions extends ProducerLoad {
  readonly connect: () => Promise<LeaderConnection>
  readonly retryMs: number
  /**
   * Lets the producer give up its open batches and take a new id, if a batch has no result in this time, or
   * if the broker has forgotten the id. Without it, a forgotten id is a violation.
   */
  readonly deliveryMs?: number
  readonly onAcknowledged?: () => void
}

interface Batch {
  readonly values: readonly string[]
  readonly bytes: Buffer
  readonly deadlineMs: number
  mayBeStored: boolean
}

/** The part of a producer's life with one producer id. */
interface Incarnation extends ProducerIdentity {
  sequence: number
  /** Whether a batch was acknowledged. Before that, a broker would accept any sequence number. */
  isKnown: boolean
}

export class PipelinedProducer {
  /** Numbers of records, and of the producer ids that were given up. */
  readonly counts = { sent: 0, acknowledged: 0, endedIds: 0 }
  readonly #name: string
  readonly #checker: PartitionChecker
  readonly #options: ProducerOptions
  #incarnation: Incarnation | undefined
  #open: Batch[] = []
  #connection: LeaderConnection | undefined
  #isStopping = false
  #running: Promise<void> | undefined

  constructor(name: string, checker: PartitionChecker, options: ProducerOptions) {
    this.#name = name
    this.#checker = checker
    this.#options = options
  }

  start(): void {
    this.#running = this.#run()
  }

  /** Stops creating batches. Resolves when each batch has a final result. */
  async stop(): Promise<void> {
    this.#isStopping = true
    await this.#running
  }

  /** Stops without waiting for the open batches. */
  abandon(): void {
    this.#isStopping = true
    this.#open = []
    this.#connection?.close()
  }

  async #run(): Promise<void> {
    while (!this.#isStopping || this.#open.length > 0) {
      await this.#runConnection().catch(() => {}) // faults break connections
      this.#connection?.close()
      if (performance.now() > (this.#open[0]?.deadlineMs ?? Infinity)) this.#giveUp()
      await sleep(this.#options.retryMs)
    }
  }

  /** Sends batches. Returns after an error of the broker, and throws if the connection fails. */
  async #runConnection(): Promise<void> {
    const connection = await this.#options.connect()
    this.#connection = connection
    if (!this.#incarnation) {
      const { errorCode, producerId, producerEpoch } = await connection.initProducerId()
      if (errorCode !== 0) return
      this.#incarnation = { producerId, producerEpoch, sequence: 0, isKnown: false }
    }
    const incarnation = this.#incarnation
    const inFlight = this.#open.map(batch => send(connection, batch))
    for (;;) {
      while (!this.#isStopping && inFlight.length < (incarnation.isKnown ? IN_FLIGHT_MAX : 1))
        inFlight.push(send(connection, this.#openBatch(incarnation)))
      const oldest = inFlight.shift()
      if (!oldest || !this.#settle(oldest.batch, await oldest.answer)) return
      incarnation.isKnown = true
      await sleep(this.#options.pauseMs)
    }
  }

  #openBatch(incarnation: Incarnation): Batch {
    const { recordsPerBatch, valueBytes, deliveryMs = Infinity } = this.#options
    const { producerId, producerEpoch, sequence: baseSequence } = incarnation
    // Only the records of one producer id have an order.
    const name = `${this.#name}.${this.counts.endedIds}`
    const values = Array.from({ length: recordsPerBatch }, () => uniqueValue(name, incarnation.sequence++))
    const records = values.map(value => ({ value: paddedValue(value, valueBytes) }))
    const bytes = recordBatch(records, { producerId, producerEpoch, baseSequence })
    const batch = { values, bytes, deadlineMs: performance.now() + deliveryMs, mayBeStored: false }
    this.#checker.send(values)
    this.counts.sent += values.length
    this.#open.push(batch)
    return batch
  }

  /** Handles the answer to the oldest open batch. Returns whether it was acknowledged. */
  #settle({ values }: Batch, { errorCode, baseOffset }: ProduceAnswer): boolean {
    if (errorCode === 0 || errorCode === DUPLICATE_SEQUENCE_NUMBER) {
      this.#open.shift()
      this.#checker.acknowledge(values, errorCode === 0 ? baseOffset : undefined)
      this.counts.acknowledged += values.length
      this.#options.onAcknowledged?.()
      return true
    }
    if (FORGOTTEN.has(errorCode) && this.#options.deliveryMs) this.#giveUp()
    else if (FORGOTTEN.has(errorCode) || INVALID.has(errorCode)) {
      this.#checker.report('errors', `error ${errorCode} for the batch with ${values[0]}`)
      this.abandon()
    }
    return false
  }

  #giveUp(): void {
    for (const { values, mayBeStored } of this.#open.splice(0)) if (!mayBeStored) this.#checker.refuse(values)
    this.#incarnation = undefined
    this.counts.endedIds++
  }
}

function send(connection: LeaderConnection, batch: Batch) {
  const wasPossible = batch.mayBeStored
  batch.mayBeStored = true
  const answer = connection.produce(batch.bytes).then(answer => {
    if (NOT_APPENDED.has(answer.errorCode)) batch.mayBeStored = wasPossible
    return answer
  })
  // The answers to later batches are not awaited if an earlier one fails.
  answer.catch(() => {})
  return { batch, answer }
}
