/**
 * Keeps the bucket as it was at some moment of the faults, and later restores topics from it into an empty
 * cluster. Each must then have exactly the records of its log that the newest mark of that moment covers.
 */
import { restoreCluster } from '../../../src/cli/restore/restore.ts'
import type { KafkaClient } from '../../../src/client/kafka-client.ts'
import { Place, requireOffsets } from '../../../src/client/offsets.ts'
import { Reader } from '../../../src/client/reader.ts'
import type { BatchRecord } from '../../../src/protocol/record.ts'
import type { MemoryObjectStore } from '../../support/memory-object-store.ts'
import { archiveOf } from './bucket-watch.ts'
import type { Witnessed } from './witness.ts'

/** The other topics may be in the middle of a purge. */
const RESTORED = ['kept', 'trimmed', 'compacted']
/** Days have passed, and all records would expire at once. */
const UNLIMITED = new Map(['retention.ms', 'retention.bytes'].map(name => [name, '-1']))

export class Restorer {
  /** Number of records that the restore has brought back. */
  records = 0
  readonly #bucket: MemoryObjectStore
  #objects = new Map<string, Buffer>()

  constructor(bucket: MemoryObjectStore) {
    this.#bucket = bucket
  }

  keep(): void {
    this.#objects = new Map(this.#bucket.objects)
  }

  /** Lets the bucket go back to the kept moment. */
  rewind(): void {
    this.#bucket.afterChange = undefined
    this.#bucket.objects.clear()
    for (const [name, bytes] of this.#objects) this.#bucket.objects.set(name, bytes)
  }

  /** Returns what is wrong with the restored topics, or undefined if they are right. */
  async restore(client: KafkaClient, partitions: readonly Witnessed[]): Promise<string | undefined> {
    for (const seen of partitions.filter(({ topic }) => RESTORED.includes(topic))) {
      const archive = archiveOf(seen, this.#objects)
      const id = await archive.newestMark()
      if (id === '') continue
      const { startOffset, endOffset } = await archive.manifest(id)
      const [source, target] = [this.#bucket.open(), this.#bucket.open()]
      const { problems } = await restoreCluster({
        client,
        source,
        target,
        topics: [seen.topic],
        configs: UNLIMITED,
      })
      const fault = problems[0] ?? (await this.#findFault(client, seen, startOffset, endOffset))
      if (fault) return `after the restore of ${seen.log.name} from ${id}: ${fault}`
    }
    return undefined
  }

  async #findFault(client: KafkaClient, { topic, log }: Witnessed, from: number, to: number) {
    const place = { topic, partition: 0 }
    const [start] = await requireOffsets(client, [place], Place.START)
    if (start !== from) return `it begins at ${start}, and not at ${from}`
    for (const isolation of ['read-uncommitted', 'read-committed'] as const) {
      const [endOffset] = await requireOffsets(client, [place], Place.END, isolation)
      const records: BatchRecord[] = []
      const reader = new Reader(client, [{ ...place, offset: from, endOffset: endOffset! }], { isolation })
      for await (const batch of reader.batches()) records.push(...batch.records)
      this.records += records.length
      const isCommitted = isolation === 'read-committed'
      const difference = log.findDifference({ from, to, records, isCommitted })
      if (difference) return difference
    }
    return undefined
  }
}
