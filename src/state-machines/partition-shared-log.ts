/**
 * Implements `SharedLog` with a topic of the cluster. Its leader serves the readers on other brokers without
 * loading their service.
 */

import type { Clock } from '../base/clock.ts'
import type { Random } from '../base/random.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { retryAtLeader } from '../cluster/leader-router.ts'
import type { Partition } from '../cluster/partitions/partition.ts'
import { COSTLY_STEP_RECORDS, Decompressor } from '../protocol/decompressor.ts'
import { errorCodeOf } from '../protocol/error-code-of.ts'
import { ErrorCode, KafkaError } from '../protocol/errors.ts'
import type { StateRecord } from '../protocol/logged-entry.ts'
import { jsonCodec, peerMethod } from '../protocol/peer-method.ts'
import { buildBatch, currentRecord, type OpenBatch } from '../protocol/record.ts'
import { batchBytesOf, isControl, NO_PRODUCER_ID, producerIdOf } from '../protocol/record-batch.ts'
import { decompressionLimitsOf } from '../settings/decompression-limits.ts'
import type { EffectiveSettings } from '../settings/effective-settings.ts'
import { offsetsTopic } from './broker-topics.ts'
import { readCommittedPart } from './committed-records.ts'
import type { InternalTopics } from './internal-topics.ts'
import type {
  SharedLog,
  SharedLogPart,
  SharedLogPosition,
  SharedLogTopic,
  SharedRecord,
  TopicForm,
} from './shared-log.ts'

const TIMEOUT_MS = 5_000
/** A reader applies this much in one turn of the event loop. */
const READ_BYTES = 64 << 10
/** The size of a part after decompression. */
const PART_BYTES_MAX = 4 << 20
const PART_RECORDS_MAX = 100_000

interface EncodedPart extends Omit<SharedLogPart, 'records'> {
  readonly startOffset: number
  readonly batches: Buffer
}

/** Returns the end of what is committed. */
const readIndexMethod = peerMethod<void, number>('shared-log.readIndex', { idempotency: 'read-only' })
/** Takes an offset. */
export const sharedLogReadMethod = peerMethod<number, EncodedPart>('shared-log.read', {
  output: jsonCodec('batches'),
  idempotency: 'read-only',
})

/** The first edition of each log. It is random, so that no other broker or process has the same. */
const firstEditions = new WeakMap<Partition['log'], number>()

export interface SharedLogContext {
  readonly cluster: Cluster
  readonly internalTopics: InternalTopics
  readonly settings: EffectiveSettings
  readonly clock: Clock
  readonly random: Random
  /** Returns why nothing may be appended to a partition at the moment, if that is so. */
  readonly refusesAppends: (partition: Partition) => string | undefined
}

/** Begins to serve the readers of the shared logs that this broker leads. */
export function serveSharedLogs({ cluster: { leaders }, random }: SharedLogContext): void {
  leaders.handle(sharedLogReadMethod, (partition, offset) => readPart(partition, offset, random))
  leaders.handle(readIndexMethod, async partition => {
    await partition.replica.confirm()
    return partition.replica.majorityEnd
  })
}

export class PartitionSharedLog implements SharedLog {
  readonly #topic: SharedLogTopic
  readonly #decompressor: Decompressor
  readonly #parts: SharedLogContext
  readonly #closing = { aborted: false }

  constructor(topic: SharedLogTopic, parts: SharedLogContext) {
    this.#topic = topic
    this.#parts = parts
    this.#decompressor = new Decompressor(parts.clock, decompressionLimitsOf(parts.settings))
  }

  get topicId(): string | undefined {
    return this.#image?.topicId
  }

  get form(): TopicForm | undefined {
    const image = this.#image
    if (!image) return undefined
    const batchBytesMax =
      this.#partition?.rules.batchBytesMax ?? Number(this.#topic.configs['max.message.bytes'])
    return { partitions: image.partitions.length, batchBytesMax }
  }

  get hasPredecessor(): boolean {
    return this.#parts.cluster.metadata.wereSchemasDeleted
  }

  get localEnd(): number {
    return this.#partition?.log.committedEnd ?? 0
  }

  get tail(): SharedLog['tail'] {
    const partition = this.#partition
    if (!partition?.replica.isServing) return undefined
    return { topicId: partition.topicId, offset: partition.log.endOffset, term: partition.leaderEpoch }
  }

  async create(): Promise<void> {
    const { name, configs } = this.#topic
    await this.#parts.internalTopics.require({
      ...offsetsTopic,
      name,
      create: (...cluster) => ({ ...offsetsTopic.create!(...cluster), partitions: 1, configs }),
    })
  }

  readIndex(): Promise<SharedLogPosition | undefined> {
    const { cluster } = this.#parts
    return this.#retry(async () => {
      // Another broker may have created the topic a moment ago.
      if (!this.#image) await cluster.metadataReadIndex()
      const { topicId } = this
      if (topicId === undefined) return undefined
      const offset = await cluster.leaders.callOnce(
        { topicId, index: 0 },
        readIndexMethod,
        undefined,
        TIMEOUT_MS,
      )
      return { topicId, offset }
    })
  }

  async read({ topicId, offset }: SharedLogPosition, wantedEnd: number): Promise<SharedLogPart> {
    const { cluster, random } = this.#parts
    const { batches, startOffset, end, committedEnd, edition } = await this.#retry(async () => {
      if (topicId !== this.topicId) throw new KafkaError('UNKNOWN_TOPIC_ID')
      const local = this.#partition
      // A replica whose records are damaged leaves the work to the leader.
      const own =
        local && wantedEnd <= this.localEnd
          ? await readPart(local, offset, random).catch(() => undefined)
          : undefined
      return own ?? cluster.leaders.callOnce({ topicId, index: 0 }, sharedLogReadMethod, offset, TIMEOUT_MS)
    })
    const { records, cutAt } = await this.#decode(batches, offset)
    const start = Math.min(startOffset, records[0]?.offset ?? end)
    if (start > offset) {
      const timestamp = records[0]?.timestamp ?? this.#parts.clock.wall()
      records.unshift({ offset: start - 1, timestamp, key: null, value: null, isLoss: true })
    }
    return { records, end: cutAt ?? end, committedEnd, edition }
  }

  /**
   * Decodes the records from an offset on, without their headers. Any Kafka client may have compressed them,
   * so they may be too many for one part. `cutAt` is then the offset at which to go on.
   */
  async #decode(batches: Buffer, from: number): Promise<{ records: SharedRecord[]; cutAt?: number }> {
    const records: SharedRecord[] = []
    let bytes = 0
    for (let at = 0; at < batches.length; at += batchBytesOf(batches, at)) {
      // A marker without a producer skips the offsets of lost records; see `offset-jump`.
      const marker = isControl(batches, at) && {
        key: null,
        isLoss: producerIdOf(batches, at) === NO_PRODUCER_ID,
      }
      const take = (batch: OpenBatch) =>
        batch.baseOffset + batch.cursor.offsetDelta < from ||
        records.push({ ...currentRecord(batch, 0), ...marker }) < PART_RECORDS_MAX
      const isWhole = await this.#decompressor.open(batches, at, batch => {
        bytes += batch.cursor.end - batch.cursor.position
        return this.#decompressor.walk(batch, () => take(batch), COSTLY_STEP_RECORDS)
      })
      if (!isWhole || (bytes >= PART_BYTES_MAX && records.length > 0))
        return { records, cutAt: records.at(-1)!.offset + 1 }
    }
    return { records }
  }

  async append(records: readonly StateRecord[], { topicId, term, offset }: NonNullable<SharedLog['tail']>) {
    const partition = this.#partition
    if (partition?.topicId !== topicId) return undefined
    const refusal = this.#parts.refusesAppends(partition)
    if (refusal) throw new KafkaError('KAFKA_STORAGE_ERROR', refusal)
    return partition.appendAt(buildBatch(records), term, offset)
  }

  close(): void {
    this.#closing.aborted = true
  }

  get #image() {
    return this.#parts.cluster.metadata.findTopic(this.#topic.name)
  }

  get #partition(): Partition | undefined {
    const { topicId } = this
    return topicId === undefined ? undefined : this.#parts.cluster.partitions.findById(topicId, 0)
  }

  #retry<T>(attempt: () => Promise<T>): Promise<T> {
    // Not `read-only`, because clients get different errors for a silent leader and for a missing one.
    const policy = { subject: this.#topic.name, idempotency: 'idempotent', signal: this.#closing } as const
    return retryAtLeader(this.#parts.clock, policy, attempt)
  }
}

async function readPart(partition: Partition, from: number, random: Random): Promise<EncodedPart> {
  const offset = Math.max(from, partition.log.startOffset)
  const edition = editionOf(partition, random)
  const slice =
    offset < partition.log.committedEnd
      ? await readCommittedPart(partition, offset, READ_BYTES).catch(refuseAsStorage)
      : undefined
  // After a compaction during the read, nobody knows which edition the batches have. The caller asks again.
  const kept = edition === editionOf(partition, random) ? slice : undefined
  const batches = Buffer.concat(kept?.parts ?? [])
  for (const ref of slice?.refs ?? []) ref.release()
  const { committedEnd, startOffset } = partition.log
  return { batches, startOffset, end: kept?.nextOffset ?? offset, committedEnd, edition }
}

function editionOf({ log }: Partition, random: Random): number {
  if (!firstEditions.has(log)) firstEditions.set(log, random.u32() * 2 ** 20)
  return firstEditions.get(log)! + log.replacements
}

function refuseAsStorage(error: unknown): never {
  throw errorCodeOf(error) === ErrorCode.UNKNOWN_SERVER_ERROR
    ? new KafkaError('KAFKA_STORAGE_ERROR', (error as Error).message)
    : error
}
