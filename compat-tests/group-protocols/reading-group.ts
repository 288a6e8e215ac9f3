/**
 * Runs a group of real consumers while records are written to its topic without a pause, and notes who reads
 * what. So a test sees the assignments as the consumers follow them, and not only as the broker reports them.
 */

import { sleep, until } from '../../test/support/harness/process.ts'
import { connectClient, withAdmin, withProducer } from '../kafkajs/client.ts'
import type { Client } from './clients.ts'

export const PARTITIONS = 6
const PATIENCE_MS = 90_000

export class ReadingGroup {
  readonly #bootstrap: string
  readonly #group: string
  readonly #topic: string
  readonly #stops = new Map<string, () => Promise<void>>()
  /** For each partition and offset, the consumers that have read the record. */
  readonly #readers = Array.from({ length: PARTITIONS }, (): string[][] => [])
  /** For each partition, the offset after the last acknowledged record. */
  readonly #ends: number[] = Array(PARTITIONS).fill(0)
  readonly #writing: Promise<void>
  #isWriting = true
  #failure: unknown

  /** The topic must exist, and have `PARTITIONS` partitions. */
  constructor(bootstrap: string, group: string, topic: string) {
    this.#bootstrap = bootstrap
    this.#group = group
    this.#topic = topic
    this.#writing = this.#write().catch(this.#fail)
  }

  #fail = (error: unknown) => {
    this.#failure ??= error
  }

  #write(): Promise<void> {
    const messages = this.#ends.map((_, partition) => ({ partition, value: 'value' }))
    return withProducer(
      connectClient(this.#bootstrap),
      async producer => {
        while (this.#isWriting) {
          for (const { partition, baseOffset } of await producer.send({ topic: this.#topic, messages }))
            this.#ends[partition] = Number(baseOffset) + 1
          await sleep(50)
        }
      },
      { retry: { retries: 60, maxRetryTime: 500 } },
    )
  }

  /** Starts a consumer, by default with the consumer protocol. `name` becomes its client id. */
  async start(name: string, client: Client, settings: Record<string, string> = {}, topic = this.#topic) {
    const usual = { 'bootstrap.servers': this.#bootstrap, 'group.id': this.#group, 'client.id': name }
    const onRecord = (partition: number, offset: number) => {
      const readers = this.#readers[partition]!
      readers[offset] = [...(readers[offset] ?? []), name]
    }
    const all = { ...usual, 'group.protocol': 'consumer', ...settings }
    this.#stops.set(name, await client(topic, all, { onRecord, onFailure: this.#fail }))
  }

  async stop(name: string): Promise<void> {
    const stop = this.#stops.get(name)!
    this.#stops.delete(name)
    await stop()
  }

  /**
   * Waits until the running consumers read new records from equally many partitions. Returns the reader of
   * each partition.
   */
  async balanced(): Promise<string[]> {
    const from = [...this.#ends]
    const names = [...this.#stops.keys()]
    const readers = () => this.#readers.map((all, at) => (all.length > from[at]! && all.at(-1)!.at(-1)) || '')
    const isBalanced = () =>
      names.every(name => readers().filter(one => one === name).length === PARTITIONS / names.length)
    await this.#until(`${names.join(' and ')} to share the partitions`, isBalanced).catch(cause => {
      throw new Error(`${cause.message}; their readers are [${readers()}]`, { cause })
    })
    return readers()
  }

  /** Lets the consumers read to the end, and stops them. Returns the numbers of records that went wrong. */
  async finish(): Promise<{ lost: number; repeated: number; uncommitted: number }> {
    this.#isWriting = false
    await this.#writing
    await this.#until('the last records', () =>
      this.#ends.every((end, at) => this.#readers[at]!.length >= end),
    )
    await this.close()
    if (this.#failure) throw this.#failure
    const [committed] = await withAdmin(connectClient(this.#bootstrap), admin =>
      admin.fetchOffsets({ groupId: this.#group, topics: [this.#topic] }),
    )
    const records = this.#readers.flatMap(all => Array.from(all, readers => readers?.length ?? 0))
    return {
      lost: records.filter(times => times === 0).length,
      repeated: records.filter(times => times > 1).length,
      uncommitted: committed!.partitions.reduce((rest, { offset }) => rest - Number(offset), records.length),
    }
  }

  async close(): Promise<void> {
    this.#isWriting = false
    await Promise.all([this.#writing, ...[...this.#stops.keys()].map(name => this.stop(name))])
  }

  #until(what: string, condition: () => boolean): Promise<unknown> {
    const isMet = () => {
      if (this.#failure) throw this.#failure
      return condition()
    }
    return until(what, isMet, PATIENCE_MS)
  }
}
