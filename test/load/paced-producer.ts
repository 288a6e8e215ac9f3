/**
 * Sends batches to a partition at a fixed rate. If a batch is due while the connection accepts no data, the
 * producer does not send this batch, but adds its size to `heldBackBytes`. So a test can see whether the
 * broker slows the producer down.
 */

import { batchOf, produceOnce } from '../support/clients/partition-requests.ts'
import type { RawClient } from '../support/clients/raw-client.ts'

const STEP_MS = 10
/**
 * The maximum number of overdue batches that are still sent. Because of this limit, the producer does not
 * send a large number of batches at once after a long pause.
 */
const BEHIND_MAX = 50

export interface Pace {
  topic: string
  partition?: number
  batchBytes: number
  bytesPerSecond: number
}

export class PacedProducer {
  readonly #client: RawClient
  readonly #pace: Required<Pace>
  readonly #batch: Buffer
  readonly #timer: NodeJS.Timeout
  #beganAt = performance.now()
  #due = 0
  #isStopping = false
  /** The number of acknowledged bytes since the last call of `restart`. */
  acknowledgedBytes = 0
  heldBackBytes = 0
  errors: string[] = []

  constructor(client: RawClient, pace: Pace) {
    this.#client = client
    this.#pace = { partition: 0, ...pace }
    this.#batch = batchOf(pace.batchBytes)
    this.#timer = setInterval(() => this.#offer(), STEP_MS)
  }

  restart(): void {
    this.acknowledgedBytes = 0
    this.heldBackBytes = 0
  }

  stop(): void {
    this.#isStopping = true
    clearInterval(this.#timer)
  }

  #offer(): void {
    const { batchBytes, bytesPerSecond } = this.#pace
    const due = Math.floor(((performance.now() - this.#beganAt) / 1_000) * (bytesPerSecond / batchBytes))
    this.#due = Math.max(this.#due, due - BEHIND_MAX)
    for (; this.#due < due; this.#due++) {
      if (this.#client.unsentBytes > 0) this.heldBackBytes += batchBytes
      else void this.#send()
    }
  }

  async #send(): Promise<void> {
    const { topic, partition, batchBytes } = this.#pace
    try {
      const { errorCode } = await produceOnce(this.#client, topic, partition, this.#batch)
      if (errorCode === 0) this.acknowledgedBytes += batchBytes
      else this.#note(`Produce answered ${errorCode}`)
    } catch (error) {
      if (!this.#isStopping) this.#note(String(error))
    }
  }

  #note(problem: string): void {
    if (this.errors.length < 5) this.errors.push(problem)
  }
}
