/**
 * Runs an idempotent producer that continues after crashes of its broker.
 *
 * It writes numbered records to one partition, with up to five batches in flight, and records each
 * acknowledgement. After a lost connection, the producer sends every unacknowledged batch again, in the
 * original order and with the original sequence numbers. So the log must contain each number exactly once,
 * even if the broker had already stored some of these batches.
 */

import { initProducerId, produce, type TopicPartition } from '../support/clients/requests.ts'
import { Connection, type ProducerIdentity, recordBatch } from '../support/clients/wire.ts'
import type { Endpoint } from '../support/harness/broker.ts'
import { sleep } from '../support/harness/process.ts'
import type { Ledger } from './ledger.ts'

const maxInFlight = 5
/** The time to wait after an error before the next attempt. Kafka's clients wait too. */
const refusedPauseMs = 20
const duplicateSequence = 46
/**
 * Errors which show that the broker has lost the state of the producer: OUT_OF_ORDER_SEQUENCE_NUMBER,
 * INVALID_PRODUCER_EPOCH and UNKNOWN_PRODUCER_ID.
 */
const sequenceErrors = new Set([45, 47, 59])
const invalidErrors = new Set([2, 10, 87])

interface Batch {
  first: number
  count: number
  bytes: Buffer
}

export interface Load {
  recordsPerBatch: number
  valueBytes: number
  pauseMs: number
}

export class NumberedProducer {
  /** The errors that cannot be explained by a crash of the broker. */
  readonly problems: string[] = []
  readonly #endpoint: Endpoint
  readonly #target: TopicPartition
  readonly #ledger: Ledger
  readonly #load: Load
  #identity: ProducerIdentity | undefined
  #next = 0
  #unacknowledged: Batch[] = []
  #isStopping = false
  #connection: Connection | undefined
  #running: Promise<void> | undefined

  constructor(endpoint: Endpoint, target: TopicPartition, ledger: Ledger, load: Load) {
    this.#endpoint = endpoint
    this.#target = target
    this.#ledger = ledger
    this.#load = load
  }

  /** Number of the last record in a batch that was sent, or −1 if there is none. */
  get lastSent(): number {
    return this.#next - 1
  }

  start(): void {
    this.#running = this.#run()
  }

  /** Stops creating batches. Resolves when all batches that were sent have been acknowledged. */
  async stop(): Promise<void> {
    this.#isStopping = true
    await this.#running
  }

  /** Stops without waiting for acknowledgements. Unacknowledged batches are not sent again. */
  abandon(): void {
    this.#isStopping = true
    this.#unacknowledged = []
    this.#connection?.close()
  }

  async #run(): Promise<void> {
    while (this.problems.length === 0 && !(this.#isStopping && this.#unacknowledged.length === 0)) {
      await this.#runConnection().catch(() => sleep(20))
    }
  }

  async #runConnection(): Promise<void> {
    const connection = await Connection.open(this.#endpoint.host, this.#endpoint.port)
    this.#connection = connection
    try {
      this.#identity ??= await this.#identify(connection)
      const sent: { batch: Batch; answer: ReturnType<typeof produce> }[] = []
      const send = (batch: Batch) => {
        const answer = produce(connection, this.#target, batch.bytes)
        answer.catch(() => {})
        sent.push({ batch, answer })
      }
      for (const batch of this.#unacknowledged) send(batch)
      for (;;) {
        while (!this.#isStopping && sent.length < maxInFlight) {
          const batch = this.#nextBatch(this.#identity)
          this.#unacknowledged.push(batch)
          send(batch)
        }
        const oldest = sent.shift()
        if (!oldest) return
        if (!this.#settle(oldest.batch, await oldest.answer)) {
          await sleep(refusedPauseMs)
          return
        }
        await sleep(this.#load.pauseMs)
      }
    } finally {
      connection.close()
    }
  }

  async #identify(connection: Connection): Promise<ProducerIdentity> {
    const { errorCode, ...identity } = await initProducerId(connection)
    if (errorCode !== 0) throw new Error(`InitProducerId answered ${errorCode}`)
    return identity
  }

  #nextBatch(identity: ProducerIdentity): Batch {
    const first = this.#next
    const count = this.#load.recordsPerBatch
    this.#next += count
    const padding = '.'.repeat(this.#load.valueBytes)
    const records = Array.from({ length: count }, (_, index) => ({
      value: Buffer.from(`${first + index} ${padding}`),
    }))
    return { first, count, bytes: recordBatch(records, { ...identity, baseSequence: first }) }
  }

  /**
   * Handles the response to the oldest unacknowledged batch. Returns false after an error. The caller then
   * opens a new connection, and sends this batch and all later ones again.
   */
  #settle(batch: Batch, { errorCode, baseOffset }: { errorCode: number; baseOffset: number }): boolean {
    if (errorCode === 0 || errorCode === duplicateSequence) {
      this.#ledger.acknowledge(
        batch.first,
        batch.count,
        errorCode === 0 && baseOffset >= 0 ? baseOffset : undefined,
      )
      this.#unacknowledged.shift()
      return true
    }
    if (sequenceErrors.has(errorCode) || invalidErrors.has(errorCode)) {
      const { partition } = this.#target
      this.problems.push(
        `partition ${partition}: error ${errorCode} for the batch with number ${batch.first}`,
      )
    }
    return false
  }
}

export const numberIn = (value: Buffer | null): number =>
  Number.parseInt(value?.toString('latin1', 0, 16) ?? '', 10)
