/**
 * Sends the requests of the scenarios to a topic with one partition, and returns the responses in short.
 *
 * Apache Kafka uploads only closed segments, and both brokers remove only whole segments from their disks. So
 * each batch here fills more than half a segment, and both brokers draw their borders at the same offsets.
 * After `fill`, a tiered topic looks like this:
 *
 *     0                            40            60       65
 *     ├──── only in the bucket ────┼── in both ──┼─ local ─┤
 */
import { readdir } from 'node:fs/promises'
import { errorName } from '../../src/protocol/errors.ts'
import { CreateTopics } from '../../src/protocol/messages/create-topics.ts'
import { DeleteRecords } from '../../src/protocol/messages/delete-records.ts'
import { DeleteTopics } from '../../src/protocol/messages/delete-topics.ts'
import { DescribeConfigs } from '../../src/protocol/messages/describe-configs.ts'
import { DescribeLogDirs } from '../../src/protocol/messages/describe-log-dirs.ts'
import { Fetch } from '../../src/protocol/messages/fetch.ts'
import { IncrementalAlterConfigs } from '../../src/protocol/messages/incremental-alter-configs.ts'
import { ListOffsets } from '../../src/protocol/messages/list-offsets.ts'
import { OffsetForLeaderEpoch } from '../../src/protocol/messages/offset-for-leader-epoch.ts'
import { Produce } from '../../src/protocol/messages/produce.ts'
import { readBatches, recordBatch } from '../../test/support/clients/wire.ts'
import { ask } from '../../test/support/harness/kraft-cluster.ts'
import { until } from '../../test/support/harness/process.ts'
import type { TieredBroker } from './tiered-broker.ts'

/** Settings of a topic. In a change, null removes a setting. */
export type Settings = Readonly<Record<string, string | number | boolean | null>>

export const BATCH_BYTES = 600_000

export const untiered: Settings = {
  'segment.bytes': 1 << 20,
  // The records are old, but markers of transactions have the present time, and must not roll a segment.
  'segment.ms': Number.MAX_SAFE_INTEGER,
  'retention.ms': -1,
}
/** Settings that keep the last three segments on the disk. */
export const tiered: Settings = {
  ...untiered,
  'remote.storage.enable': true,
  'local.retention.bytes': 2.5 * BATCH_BYTES,
}

/** The special timestamps of ListOffsets. */
export const specs = {
  latest: -1,
  earliest: -2,
  maxTimestamp: -3,
  earliestLocal: -4,
  latestTiered: -5,
  earliestPendingUpload: -6,
} as const

/** The time from which the scenarios count seconds. It is the same in every run. */
const ORIGIN_MS = Date.UTC(2025, 0, 1)
export const timeOf = (second: number) => ORIGIN_MS + second * 1_000

const TOPIC = 2
const [SET, DELETE] = [0, 1]
const timeoutMs = 30_000

const nameOf = (code: number): string => errorName(code) ?? String(code)

export class Topic {
  readonly broker: TieredBroker
  readonly name: string

  constructor(broker: TieredBroker, name: string) {
    this.broker = broker
    this.name = name
  }

  async create(settings: Settings): Promise<this> {
    const { errorCode, errorMessage } = await this.tryCreate(settings, false)
    if (errorCode !== 0) throw new Error(`${this.name} was not created: ${errorMessage}`)
    await this.whenLed()
    return this
  }

  async tryCreate(settings: Settings, validateOnly: boolean) {
    const configs = Object.entries(settings).map(([name, value]) => ({ name, value: String(value) }))
    const topics = [{ name: this.name, numPartitions: 1, replicationFactor: 1, assignments: [], configs }]
    return (await ask(this.broker, CreateTopics, 7, { topics, timeoutMs, validateOnly })).topics[0]!
  }

  async whenLed(): Promise<void> {
    await until(`${this.name} to have a leader`, async () => (await this.listOffset(-1)).errorCode === 0)
  }

  async delete(): Promise<string> {
    const { responses } = await ask(this.broker, DeleteTopics, 5, { topicNames: [this.name], timeoutMs })
    return nameOf(responses[0]!.errorCode)
  }

  /** Changes settings, and returns the error. After a success, it waits until the broker describes them. */
  async alter(settings: Settings, validateOnly = false): Promise<string> {
    const configs = Object.entries(settings).map(([name, value]) =>
      value === null
        ? { name, configOperation: DELETE, value }
        : { name, configOperation: SET, value: String(value) },
    )
    const resources = [{ resourceType: TOPIC, resourceName: this.name, configs }]
    const { responses } = await ask(this.broker, IncrementalAlterConfigs, 1, { resources, validateOnly })
    const { errorCode } = responses[0]!
    const isApplied = async () => {
      const described = await this.describe()
      return configs.every(({ name, value }) => value === null || described[name]?.value === value)
    }
    if (errorCode === 0 && !validateOnly) await until(`the settings of ${this.name} to change`, isApplied)
    return nameOf(errorCode)
  }

  async describe() {
    const resources = [{ resourceType: TOPIC, resourceName: this.name, configurationKeys: null }]
    const { results } = await ask(this.broker, DescribeConfigs, 4, { resources, includeSynonyms: true })
    return Object.fromEntries(results[0]!.configs.map(({ name, documentation: _, ...rest }) => [name, rest]))
  }

  /** Writes one batch, whose records all have the time of this second. */
  async write(second: number, count = 10) {
    const value = Buffer.alloc(BATCH_BYTES / count, 'v')
    const records = recordBatch(Array(count).fill({ value }), { timestamp: timeOf(second) })
    const topicData = [{ name: this.name, partitionData: [{ index: 0, records }] }]
    const body = { transactionalId: null, acks: -1, timeoutMs, topicData }
    const { responses } = await ask(this.broker, Produce, 11, body)
    const { errorCode, baseOffset, logStartOffset } = responses[0]!.partitionResponses[0]!
    if (errorCode !== 0) throw new Error(`${this.name} refuses a batch: ${nameOf(errorCode)}`)
    return { baseOffset, logStartOffset }
  }

  /** Writes 65 records in seven batches. By default, the time of a batch is its first offset in seconds. */
  async fill(seconds = [0, 10, 20, 30, 40, 50, 60]): Promise<this> {
    for (const [index, second] of seconds.entries()) await this.write(second, index < 6 ? 10 : 5)
    return this
  }

  async listOffset(timestamp: number, { version = 11, isolationLevel = 0 } = {}) {
    const topics = [{ name: this.name, partitions: [{ partitionIndex: 0, timestamp }] }]
    const body = { replicaId: -1, isolationLevel, topics, timeoutMs }
    // Apache Kafka cannot search a new partition until it has read its metadata about the bucket.
    return until(`${this.name} to be searched`, async () => {
      const found = (await ask(this.broker, ListOffsets, version, body)).topics[0]!.partitions[0]!
      return nameOf(found.errorCode) !== 'REPLICA_NOT_AVAILABLE' && found
    })
  }

  async offsetAt(
    timestamp: number,
    options?: { version?: number; isolationLevel?: number },
  ): Promise<string> {
    const { errorCode, offset, leaderEpoch, timestamp: time } = await this.listOffset(timestamp, options)
    if (errorCode !== 0) return nameOf(errorCode)
    return `${offset}, epoch ${leaderEpoch}${time < 0 ? '' : `, second ${(time - ORIGIN_MS) / 1_000}`}`
  }

  /** Returns the responses of ListOffsets to all special timestamps, and to these seconds. */
  async offsets(...seconds: readonly number[]): Promise<Record<string, string>> {
    const table: Record<string, string> = {}
    for (const [name, timestamp] of Object.entries(specs)) table[name] = await this.offsetAt(timestamp)
    for (const second of seconds) table[`second ${second}`] = await this.offsetAt(timeOf(second))
    return table
  }

  /** Waits until ListOffsets returns these offsets. */
  async reach(wanted: Partial<Record<keyof typeof specs, number>>): Promise<this> {
    for (const [name, offset] of Object.entries(wanted)) {
      const isThere = async () => (await this.listOffset(specs[name as keyof typeof specs])).offset === offset
      await until(`${name} of ${this.name} to be ${offset}`, isThere).catch(async error => {
        throw new Error(`${error.message}: ${JSON.stringify(await this.offsets())}`)
      })
    }
    return this
  }

  /** Fetches the batch with an offset. The limit of one byte keeps a broker from adding further batches. */
  async fetch(fetchOffset: number, isolationLevel = 0) {
    const topics = [{ topic: this.name, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1 }] }]
    // A broker may respond without records while it reads from the bucket.
    return until(`records at ${fetchOffset} of ${this.name}`, async () => {
      const { responses } = await ask(this.broker, Fetch, 12, {
        maxWaitMs: 100,
        minBytes: 1,
        isolationLevel,
        topics,
      })
      const { errorCode, records, abortedTransactions, ...result } = responses[0]!.partitions[0]!
      const { logStartOffset, lastStableOffset, highWatermark } = result
      const offsets = readBatches(records ?? Buffer.alloc(0)).map(({ offset }) => offset)
      if (nameOf(errorCode) === 'REPLICA_NOT_AVAILABLE') return undefined
      const end = isolationLevel === 0 ? highWatermark : lastStableOffset
      if (errorCode === 0 && offsets.length === 0 && fetchOffset < end) return undefined
      return {
        error: nameOf(errorCode),
        bounds: `start ${logStartOffset}, stable ${lastStableOffset}, end ${highWatermark}`,
        offsets: offsets.length > 0 ? `${offsets[0]}-${offsets.at(-1)}` : 'none',
        epoch: offsets.length > 0 ? records!.readInt32BE(12) : -1,
        aborted: abortedTransactions?.map(({ firstOffset }) => firstOffset) ?? null,
      }
    })
  }

  async fetches(...offsets: readonly number[]): Promise<Record<number, string>> {
    const table: Record<number, string> = {}
    for (const offset of offsets) {
      const { error, offsets: found, bounds } = await this.fetch(offset)
      table[offset] = `${error === 'NONE' ? found : error}; ${bounds}`
    }
    return table
  }

  async deleteRecords(offset: number): Promise<string> {
    const topics = [{ name: this.name, partitions: [{ partitionIndex: 0, offset }] }]
    const response = await ask(this.broker, DeleteRecords, 2, { topics, timeoutMs })
    const { errorCode, lowWatermark } = response.topics[0]!.partitions[0]!
    return errorCode === 0 ? `start ${lowWatermark}` : nameOf(errorCode)
  }

  async endOfEpoch(leaderEpoch: number) {
    const topics = [{ topic: this.name, partitions: [{ partition: 0, leaderEpoch }] }]
    return (await ask(this.broker, OffsetForLeaderEpoch, 4, { replicaId: -1, topics })).topics[0]!
      .partitions[0]!
  }

  /** Returns the size that DescribeLogDirs reports. */
  async size(): Promise<number> {
    const topics = [{ topic: this.name, partitions: [0] }]
    const { results } = await ask(this.broker, DescribeLogDirs, 4, { topics })
    return results[0]!.topics[0]!.partitions[0]!.partitionSize
  }

  /** Returns the files with batches that the topic has in the bucket, relative to it and in their order. */
  async uploadedFiles(): Promise<string[]> {
    const paths = await readdir(this.broker.bucket, { recursive: true }).catch(() => undefined)
    // A folder may disappear while it is listed.
    if (!paths) return this.uploadedFiles()
    return paths.filter(path => path.includes(`/${this.name}-`) && path.endsWith('.log')).sort()
  }

  async whenBucketIsEmpty(): Promise<void> {
    await until(`${this.name} to leave the bucket`, async () => (await this.uploadedFiles()).length === 0)
  }
}
