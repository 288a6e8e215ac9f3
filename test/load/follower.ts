/**
 * Runs a consumer that reads a partition without pauses. At the end of the partition, it waits for new
 * records, or begins again at the start.
 */
import { batchPositions, lastOffsetOf } from '../../src/protocol/record-batch.ts'
import { type FetchShape, fetchOnce } from '../support/clients/partition-requests.ts'
import type { RawClient } from '../support/clients/raw-client.ts'

export class Follower {
  readonly #client: RawClient
  readonly #topic: string
  readonly #shape: FetchShape
  readonly #startsAgain: boolean
  readonly #running: Promise<void>
  #isStopping = false
  /**
   * The number of bytes that the consumer has read. Tests set this number to 0 when they begin a measurement.
   */
  bytes = 0
  errors: string[] = []

  constructor(
    client: RawClient,
    topic: string,
    { startsAgain = false, ...shape }: FetchShape & { startsAgain?: boolean } = {},
  ) {
    this.#client = client
    this.#topic = topic
    this.#shape = { maxWaitMs: 200, ...shape }
    this.#startsAgain = startsAgain
    this.#running = this.#run().catch(error => {
      if (!this.#isStopping) this.errors.push(String(error))
    })
  }

  async stop(): Promise<void> {
    this.#isStopping = true
    await this.#running
  }

  async #run(): Promise<void> {
    for (let next = 0; !this.#isStopping;) {
      const { errorCode, records, highWatermark, logStartOffset } = await fetchOnce(
        this.#client,
        this.#topic,
        next,
        this.#shape,
      )
      const OUT_OF_RANGE = 1
      if (errorCode === OUT_OF_RANGE) {
        next = logStartOffset
        continue
      }
      if (errorCode !== 0) throw new Error(`Fetch answered ${errorCode} at ${next}`)
      if (records) {
        this.bytes += records.length
        for (const at of batchPositions(records)) next = lastOffsetOf(records, at) + 1
      }
      if (this.#startsAgain && next >= highWatermark) next = 0
    }
  }
}
