/**
 * Runs a consumer without a group. It reads all partitions from their start, and records every record. After
 * an error it continues at the same offsets.
 */

import type { Address } from '../../src/base/network.ts'
import { PartitionFetcher, type ReadBatch } from '../../src/client/partition-fetcher.ts'
import { type TopicPartition, topicPartitionKey } from '../../src/client/topic-partition.ts'
import { RotatingClient } from '../support/clients/rotating-client.ts'
import { sleep, until } from '../support/harness/process.ts'
import type { Entry, History, Reading } from './history.ts'
import { valueIn } from './steady-producer.ts'

const pauseMs = 100

export const entriesOf = ({ records }: Pick<ReadBatch, 'records'>): Entry[] =>
  records.map(({ offset, value }) => ({ offset, value: valueIn(value) }))

export class SteadyConsumer {
  readonly #rotating: RotatingClient
  readonly #positions: Map<string, { place: TopicPartition; offset: number; reading: Reading }>
  #reader: PartitionFetcher | undefined
  #isStopping = false
  #running: Promise<void> | undefined

  constructor(
    addresses: readonly Address[],
    partitions: readonly TopicPartition[],
    { name, history }: { name: string; history: History },
  ) {
    this.#rotating = new RotatingClient(addresses, { first: 1 })
    this.#positions = new Map(
      partitions.map(place => {
        const reading = { reader: name, partition: topicPartitionKey(place), from: 0, entries: [] }
        history.readings.push(reading)
        return [topicPartitionKey(place), { place, offset: 0, reading }]
      }),
    )
  }

  start(): void {
    this.#running = this.#run()
  }

  /** Waits until the consumer has read everything before the given offsets. */
  async catchUp(ends: ReadonlyMap<string, number>, timeoutMs: number): Promise<void> {
    const isThere = () => [...ends].every(([key, end]) => this.#positions.get(key)!.offset >= end)
    await until('a consumer to read the last record', isThere, timeoutMs)
  }

  async stop(): Promise<void> {
    this.#isStopping = true
    this.#reader?.stop()
    await this.#running
    this.#rotating.renew()
  }

  async #run(): Promise<void> {
    while (!this.#isStopping) {
      await this.#read().catch(() => {})
      this.#rotating.renew()
      await sleep(pauseMs)
    }
  }

  async #read(): Promise<void> {
    const positions = [...this.#positions.values()].map(({ place, offset }) => ({ ...place, offset }))
    this.#reader = new PartitionFetcher(this.#rotating.client, positions)
    for await (const batch of this.#reader.batches()) {
      const position = this.#positions.get(topicPartitionKey(batch))!
      position.reading.entries.push(...entriesOf(batch))
      position.offset = batch.nextOffset
    }
  }
}
