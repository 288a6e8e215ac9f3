/**
 * Implements `SharedLog` with a topic of the cluster. A request for another broker is
 *
 *     name of the topic │ 0 │ kind │ topic id (16 bytes) │ content
 *
 *     kind  receiver     content       response
 *     2     leader                     end of what is committed (8 bytes)
 *     3     leader       offset (8)    `end`, `committedEnd`, `edition`, start of the log (8 each), batches
 *     4     leader       any           the response of the service
 */

import { type Clock, pause } from '../base/clock.ts'
import type { Random } from '../base/random.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { PeerMethod } from '../cluster/links/peer-methods.ts'
import type { Partition } from '../cluster/partitions/partition.ts'
import { COSTLY_STEP_RECORDS, Decompressor } from '../protocol/decompressor.ts'
import { errorCodeOf } from '../protocol/error-code-of.ts'
import { ErrorCode, KafkaError } from '../protocol/errors.ts'
import type { StateRecord } from '../protocol/logged-entry.ts'
import { buildBatch, currentRecord, type OpenBatch } from '../protocol/record.ts'
import { batchBytesOf, isControl, NO_PRODUCER_ID, producerIdOf } from '../protocol/record-batch.ts'
import { decompressionLimitsOf } from '../settings/decompression-limits.ts'
import type { EffectiveSettings } from '../settings/effective-settings.ts'
import { encodeUint64, readUint64 } from '../storage/int64.ts'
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

const [READ_INDEX, READ, CALL] = [2, 3, 4]
const TOPIC_ID_BYTES = 16
const PART_HEAD_BYTES = 32
const TIMEOUT_MS = 5_000
const RETRY_MS = 20
/** A reader applies this much in one turn of the event loop. */
const READ_BYTES = 64 << 10
/** The size of a part after decompression. */
const PART_BYTES_MAX = 4 << 20
const PART_RECORDS_MAX = 100_000
const NOTHING = Buffer.alloc(0)

/** Errors after which a request was certainly not carried out. */
const NOT_DONE = new Set<number>([
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.NOT_CONTROLLER,
  ErrorCode.LEADER_NOT_AVAILABLE,
])
const MAYBE_DONE = new Set<number>([ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.REQUEST_TIMED_OUT])

export interface SharedLogContext {
  readonly cluster: Cluster
  readonly internalTopics: InternalTopics
  readonly settings: EffectiveSettings
  readonly clock: Clock
  readonly random: Random
  /** Returns why nothing may be appended to a partition at the moment, if that is so. */
  readonly refusesAppends: (partition: Partition) => string | undefined
}

export class PartitionSharedLog implements SharedLog {
  readonly #topic: SharedLogTopic
  readonly #decompressor: Decompressor
  readonly #parts: SharedLogContext
  readonly #serveCall: (request: Buffer) => Promise<Buffer>
  /** The first edition of each log. It is random, so that no other broker or process has the same. */
  readonly #editions = new WeakMap<Partition['log'], number>()
  #isClosed = false

  constructor(
    topic: SharedLogTopic,
    parts: SharedLogContext,
    serveCall: (request: Buffer) => Promise<Buffer>,
  ) {
    this.#topic = topic
    this.#parts = parts
    this.#decompressor = new Decompressor(parts.clock, decompressionLimitsOf(parts.settings))
    this.#serveCall = serveCall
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
    return this.#retry(true, async () => {
      // Another broker may have created the topic a moment ago.
      if (!this.#image) await this.#parts.cluster.metadataReadIndex()
      const { topicId } = this
      if (topicId === undefined) return undefined
      return { topicId, offset: readUint64(await this.#askLeader(READ_INDEX, NOTHING, TIMEOUT_MS), 0) }
    })
  }

  async read({ topicId, offset }: SharedLogPosition, wantedEnd: number): Promise<SharedLogPart> {
    const response = await this.#retry(true, async () => {
      if (topicId !== this.topicId) throw new KafkaError('UNKNOWN_TOPIC_ID')
      const local = this.#partition
      // A replica whose records are damaged leaves the work to the leader.
      const own =
        local && wantedEnd <= this.localEnd
          ? await this.#read(local, offset).catch(() => undefined)
          : undefined
      return own ?? this.#askLeader(READ, encodeUint64(offset), TIMEOUT_MS)
    })
    const { records, cutAt } = await this.#decode(response.subarray(PART_HEAD_BYTES), offset)
    const field = (index: number) => readUint64(response, 8 * index)
    const start = Math.min(field(3), records[0]?.offset ?? field(0))
    if (start > offset) {
      const timestamp = records[0]?.timestamp ?? this.#parts.clock.wall()
      records.unshift({ offset: start - 1, timestamp, key: null, value: null, isLoss: true })
    }
    return { records, end: cutAt ?? field(0), committedEnd: field(1), edition: field(2) }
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

  callLeader(request: Buffer, { timeoutMs, isRepeatable }: { timeoutMs: number; isRepeatable: boolean }) {
    return this.#retry(isRepeatable, () => this.#askLeader(CALL, request, timeoutMs))
  }

  /** Answers a request of any broker, without the name of the topic. */
  async serve(request: Buffer): Promise<Buffer> {
    const [kind] = request
    const partition = this.#partition
    const topicId = request.toString('base64url', 1, 1 + TOPIC_ID_BYTES)
    if (partition?.topicId !== topicId || !partition.replica.isServing)
      throw new KafkaError('NOT_COORDINATOR')
    const content = request.subarray(1 + TOPIC_ID_BYTES)
    if (kind === CALL) return this.#serveCall(content)
    if (kind === READ) return this.#read(partition, readUint64(content, 0))
    await partition.replica.confirm()
    return encodeUint64(partition.replica.majorityEnd)
  }

  close(): void {
    this.#isClosed = true
  }

  get #image() {
    return this.#parts.cluster.metadata.findTopic(this.#topic.name)
  }

  get #partition(): Partition | undefined {
    const { topicId } = this
    return topicId === undefined ? undefined : this.#parts.cluster.partitions.findById(topicId, 0)
  }

  async #read(partition: Partition, from: number): Promise<Buffer> {
    const offset = Math.max(from, partition.log.startOffset)
    const edition = this.#editionOf(partition)
    const slice =
      offset < partition.log.committedEnd
        ? await readCommittedPart(partition, offset, READ_BYTES).catch(refuseAsStorage)
        : undefined
    // After a compaction during the read, nobody knows which edition the batches have. The caller asks again.
    const kept = edition === this.#editionOf(partition) ? slice : undefined
    const head = [
      kept?.nextOffset ?? offset,
      partition.log.committedEnd,
      edition,
      partition.log.startOffset,
    ].map(encodeUint64)
    const response = Buffer.concat([...head, ...(kept?.parts ?? [])])
    for (const ref of slice?.refs ?? []) ref.release()
    return response
  }

  #editionOf({ log }: Partition): number {
    if (!this.#editions.has(log)) this.#editions.set(log, this.#parts.random.u32() * 2 ** 20)
    return this.#editions.get(log)! + log.replacements
  }

  #askLeader(kind: number, content: Buffer, timeoutMs: number): Promise<Buffer> {
    const { cluster } = this.#parts
    const image = this.#image
    const leaderId = this.tail ? cluster.nodeId : image ? cluster.leadershipOf(image, 0).leaderId : -1
    if (!image || leaderId < 0) throw new KafkaError('NOT_COORDINATOR')
    const request = this.#requestOf(kind, Buffer.from(image.topicId, 'base64url'), content)
    return cluster.peers.call(leaderId, PeerMethod.CALL_SHARED_LOG, request, { timeoutMs })
  }

  #requestOf(kind: number, ...content: Buffer[]): Buffer {
    return Buffer.concat([Buffer.from(this.#topic.name), Buffer.of(0, kind), ...content])
  }

  /** Calls `ask` again while there is no leader, for some seconds. */
  async #retry<T>(isRepeatable: boolean, ask: () => Promise<T>): Promise<T> {
    const { clock } = this.#parts
    const { name } = this.#topic
    let isUnknown = false
    for (const deadline = clock.mono() + TIMEOUT_MS; clock.mono() < deadline && !this.#isClosed; ) {
      try {
        return await ask()
      } catch (error) {
        const code = errorCodeOf(error)
        if (!NOT_DONE.has(code) && !MAYBE_DONE.has(code)) throw error
        isUnknown ||= MAYBE_DONE.has(code)
        if (isUnknown && !isRepeatable) break
        await pause(clock, RETRY_MS, 'await-leader')
      }
    }
    if (isUnknown) throw new KafkaError('REQUEST_TIMED_OUT', `the leader of ${name} has not answered`)
    throw new KafkaError('LEADER_NOT_AVAILABLE', `${name} has no leader that this broker can reach`)
  }
}

function refuseAsStorage(error: unknown): never {
  throw errorCodeOf(error) === ErrorCode.UNKNOWN_SERVER_ERROR
    ? new KafkaError('KAFKA_STORAGE_ERROR', (error as Error).message)
    : error
}
