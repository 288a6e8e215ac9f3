import { type LiveBroker, produce } from '../fixtures/live-broker.ts'

/**
 * Writes numbered records to all partitions of a topic, as fast as the broker allows, until `stop` is called.
 */
export class NumberedLoad {
  /** The number of acknowledged records in each partition. */
  readonly acked: number[]
  readonly #topic: string
  #isStopped = false
  readonly #done: Promise<unknown>

  constructor(broker: LiveBroker, topic: string, partitions: number) {
    this.#topic = topic
    this.acked = Array.from({ length: partitions }, () => 0)
    this.#done = Promise.all(this.acked.map((_, partition) => this.#write(broker, partition)))
    this.#done.catch(() => {}) // `stop` reports the error to the test
  }

  async #write(broker: LiveBroker, partition: number): Promise<void> {
    const client = await broker.connect()
    for (let next = 0; !this.#isStopped;) {
      const values = Array.from({ length: 1 + (next % 30) }, () => `${next++} ${'x'.repeat(800)}`)
      const { errorCode } = await produce(client, this.#topic, values, { partition })
      if (errorCode !== 0) throw new Error(`the produce request returned error ${errorCode}`)
      this.acked[partition] = next
    }
  }

  /** Stops writing, and waits for the requests in progress. Throws if the broker has refused any request. */
  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#done
  }

  /** Waits until every partition has at least this number of acknowledged records. */
  async until(records: number): Promise<void> {
    while (this.acked.some(count => count < records)) await new Promise(resolve => setTimeout(resolve, 10))
  }
}
