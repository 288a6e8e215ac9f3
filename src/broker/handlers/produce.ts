/**
 * Produce: appends one record batch to each partition, and responds when the batches are as durable as the
 * topic's settings require.
 *
 * With acks=1, the client waits until the batches are durable on this broker, and with acks=all until they
 * are committed. Both are the same if the partition has no other replicas. With acks=0, the client gets no
 * response.
 *
 * The batches of a request share one budget. A request with many batches begins them in steps, and later
 * requests of its connection wait for that, so each partition gets a connection's batches in their order.
 *
 * From v13, topics are identified by id. ApiVersions lists versions 0 to 2 although they are refused.
 * Otherwise librdkafka would assume that the broker does not support compression (KAFKA-18659).
 */

import { isPromise } from '../../base/built-ins.ts'
import type { Partition, PartitionAppendResult } from '../../cluster/partitions/partition.ts'
import { ProduceBudget } from '../../cluster/partitions/produce-budget.ts'
import type { TopicTraffic } from '../../cluster/partitions/topic-traffic.ts'
import { Compression } from '../../protocol/compression.ts'
import { ErrorCode, errorName, InvalidRecordsError, KafkaError } from '../../protocol/errors.ts'
import {
  Produce,
  type ProducePartition,
  type ProducePartitionResult,
  type ProduceTopic,
  type ProduceTopicResult,
} from '../../protocol/messages/produce.ts'
import {
  BATCH_HEADER_BYTES,
  baseSequenceOf,
  codecOf,
  isTransactional,
  leaderEpochOf,
  maxTimestampOf,
  producerOf,
  recordCountOf,
} from '../../protocol/record-batch.ts'
import type { RequestOf, ResponseOf } from '../../protocol/schema.ts'
import { AclOperation } from '../../security/acl.ts'
import { SERVICE_LISTENER } from '../../settings/listeners.ts'
import type { HandlerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'
import { requireTopicIdRight, requireTopicRight, requireTransactionRight } from '../requests/access.ts'
import { currentLeaderOf, endpointsOf } from '../requests/current-leader.ts'
import { mergeRepeatedPartitions, requestTopicKeyOf } from '../requests/repeated-partitions.ts'
import { wireErrorOf } from '../requests/wire-error.ts'
import { admissionError } from '../transactions/admission-error.ts'

type ProduceResponse = ResponseOf<typeof Produce>

/** Number and size of the batches that a request begins in one turn of the event loop. */
const STEP_BATCHES = 128
const STEP_BYTES = 8 << 20
const SEARCHED_KEYS_MAX = 64

export const produce = handler(Produce, {
  versions: [0, 13],
  refusedBelow: 3,
  overlaps: true,
  notes: 'Versions 0 to 2 are advertised but refused, as in Kafka.',
  handle(request, context) {
    if (request.acks === 0) context.session.producesWithoutAcks = true
    const count = request.topicData.reduce(addBatchCount, 0)
    const topics = mayRepeat(request.topicData)
      ? mergeRepeatedPartitions(request.topicData, 'partitionData', oneBatchOf)
      : request.topicData
    if (count > STEP_BATCHES || context.bytes > STEP_BYTES) return produceInSteps(request, topics, context)
    const isPlain = count === 1 && isUncompressed(topics[0]!.partitionData[0]?.records)
    const budget = isPlain ? undefined : newBudget(request, context)
    const appends: Append[] = []
    const responses = topics.map(topic => ({
      name: topic.name,
      topicId: topic.topicId,
      partitionResponses: topic.partitionData.map(data => {
        const append = new Append(request, topic, data, context, budget)
        if (append.done) appends.push(append)
        return append.result
      }),
    }))
    if (budget?.hasDeferred) context.holder.isExpensive = true
    const throttleTimeMs = context.broker.throttle.produced(context, context.bytes)
    const answer = () =>
      request.acks === 0 ? closeIfRefused(responses) : answerWith(responses, throttleTimeMs, context)
    if (appends.length === 0) return answer()
    if (appends.length > 1) {
      const afterFailure = () => Promise.all(appends.map(settled)).then(answer)
      return Promise.all(appends.map(({ done }) => done)).then(answer, afterFailure)
    }
    return appends[0]!.done!.then(answer, error => {
      appends[0]!.fail(error)
      return answer()
    })
  },
})

function newBudget({ acks }: RequestOf<typeof Produce>, { bytes, session }: HandlerContext): ProduceBudget {
  // A producer with acks=0 may disconnect as soon as it has sent. Others send again what was not answered.
  return new ProduceBudget(bytes, session, acks === 0)
}

function isUncompressed(records: Buffer | null | undefined): boolean {
  return !!records && records.length >= BATCH_HEADER_BYTES && codecOf(records, 0) === Compression.none
}

function addBatchCount(count: number, topic: ProduceTopic): number {
  return count + topic.partitionData.length
}

/**
 * The response names a partition once, so it can speak for one batch only. Kafka stores the last one, and
 * reports success although the others are lost. Here, different batches leave no records, which is refused.
 */
function oneBatchOf(earlier: ProducePartition, later: ProducePartition): ProducePartition {
  return later.records && earlier.records?.equals(later.records) ? later : { ...later, records: null }
}

function mayRepeat(topics: readonly ProduceTopic[]): boolean {
  if (topics.length > 1 && hasRepeats(topics, ({ name, topicId }) => requestTopicKeyOf(name, topicId)))
    return true
  return topics.some(repeatsPartition)
}

function repeatsPartition({ partitionData }: ProduceTopic): boolean {
  return partitionData.length > 1 && hasRepeats(partitionData, ({ index }) => index)
}

/** Hot path: clients list their partitions in any order, and a short list is searched faster than hashed. */
function hasRepeats<T>(entries: readonly T[], keyOf: (entry: T) => string | number): boolean {
  const keys = entries.map(keyOf)
  if (keys.length > SEARCHED_KEYS_MAX) return new Set(keys).size < keys.length
  return keys.some((key, at) => keys.indexOf(key) < at)
}

async function produceInSteps(
  request: RequestOf<typeof Produce>,
  topics: readonly ProduceTopic[],
  context: HandlerContext,
): Promise<ProduceResponse | null> {
  const { broker, session, ref } = context
  const throttleTimeMs = broker.throttle.produced(context, context.bytes)
  const budget = newBudget(request, context)
  const responses: ProduceTopicResult[] = []
  const pending: Promise<void>[] = []
  context.holder.isExpensive = true
  let resume: (() => void) | undefined
  ref?.retain()
  try {
    let [batches, bytes] = [0, 0]
    for (const topic of topics) {
      const partitionResponses: ProducePartitionResult[] = []
      responses.push({ name: topic.name, topicId: topic.topicId, partitionResponses })
      for (const data of topic.partitionData) {
        if (batches >= STEP_BATCHES || bytes >= STEP_BYTES) {
          resume ??= session.suspend?.(request.acks === 0)
          await broker.cluster.partitions.validator.pause(budget)
          batches = bytes = 0
        }
        if (budget.isAbandoned) return null
        batches++
        bytes += data.records?.length ?? 0
        const append = new Append(request, topic, data, context, budget)
        partitionResponses.push(append.result)
        if (append.done) pending.push(settled(append))
      }
    }
  } finally {
    ref?.release()
    resume?.()
  }
  await Promise.all(pending)
  return request.acks === 0 ? closeIfRefused(responses) : answerWith(responses, throttleTimeMs, context)
}

function settled(append: Append): Promise<void> {
  return append.done!.catch(error => append.fail(error))
}

/** Builds the response. If a partition has another leader now, adds the address of that broker. */
function answerWith(
  responses: ProduceTopicResult[],
  throttleTimeMs: number,
  context: HandlerContext,
): ProduceResponse {
  const answer = throttleTimeMs > 0 ? { responses, throttleTimeMs } : { responses }
  if (context.version < LEADERS_SINCE || !responses.some(namesLeader)) return answer
  const results = responses.flatMap(topic => topic.partitionResponses)
  return { ...answer, nodeEndpoints: endpointsOf(results, context)! }
}

function namesLeader({ partitionResponses }: ProduceTopicResult): boolean {
  return partitionResponses.some(({ currentLeader }) => currentLeader)
}

/** The first version of Produce whose responses name the new leader of a partition (KIP-951). */
const LEADERS_SINCE = 10

/**
 * Throws if a batch was refused, so that the connection is closed. With acks=0, this is the only way to tell
 * the client about an error. The client then refreshes its metadata. Kafka does the same.
 */
function closeIfRefused(responses: readonly ProduceTopicResult[]): null {
  for (const { name, partitionResponses } of responses) {
    const refused = partitionResponses.find(({ errorCode }) => errorCode !== ErrorCode.NONE)
    if (!refused) continue
    const { index, errorCode, errorMessage } = refused
    throw new Error(`acks=0 to ${name}-${index}: ${errorName(errorCode)}, ${errorMessage ?? 'not appended'}`)
  }
  return null
}

type MutableResult = { -readonly [K in keyof ProducePartitionResult]: ProducePartitionResult[K] }

/**
 * The append of one partition's batch. It begins when the object is created.
 *
 * Hot path: one object takes less memory than the closures that its methods would be.
 */
class Append {
  /** The partition's part of the response. It is final when `done` has resolved, or `fail` was called. */
  readonly result: MutableResult
  /** Set if the response must wait for the disk, for other brokers, or for a thread that checks the batch. */
  readonly done: Promise<void> | undefined
  readonly #request: RequestOf<typeof Produce>
  readonly #topic: ProduceTopic
  readonly #context: HandlerContext
  readonly #valueRefusal: string | undefined
  #traffic: TopicTraffic

  constructor(
    request: RequestOf<typeof Produce>,
    topic: ProduceTopic,
    { index, records }: ProducePartition,
    context: HandlerContext,
    budget: ProduceBudget | undefined,
  ) {
    this.#request = request
    this.#topic = topic
    this.#context = context
    this.#traffic = context.broker.cluster.partitions.unknownTopicTraffic
    this.result = { index, errorCode: 0, baseOffset: -1, logAppendTimeMs: -1, logStartOffset: -1 }
    try {
      const partition = findPartition(topic, index, context)
      this.#traffic = partition.traffic
      const batch = requireAcceptable(partition, records, request.acks, context)
      this.#valueRefusal = requireRoom(partition, context)
      const verification = admit(partition, batch, request.transactionalId, context)
      this.done = verification
        ? this.#appendAfter(verification, partition, batch, budget)
        : this.#append(partition, batch, budget)
    } catch (error) {
      if (records) recordProduceError(topic, index, records, error, context)
      this.fail(error)
    }
    this.#traffic.produceRequests++
  }

  fail(error: unknown): void {
    const { result } = this
    this.#traffic.failedProduceRequests++
    const { errorCode, errorMessage } = wireErrorOf(error, this.#context.broker)
    Object.assign(result, {
      errorCode,
      errorMessage,
      baseOffset: -1,
      logAppendTimeMs: -1,
      logStartOffset: -1,
    })
    if (error instanceof InvalidRecordsError) {
      result.recordErrors = error.records.map(({ batchIndex, reason }) => ({
        batchIndex,
        batchIndexErrorMessage: reason,
      }))
    }
    const place = { topic: this.#topic.name, topicId: this.#topic.topicId, index: result.index }
    const currentLeader = currentLeaderOf(errorCode, place, this.#context)
    if (currentLeader) result.currentLeader = currentLeader
  }

  /** Appends the batch later. Until then, the memory of the request must not be reused. */
  async #appendAfter(
    verification: Promise<void>,
    partition: Partition,
    batch: Buffer,
    budget: ProduceBudget | undefined,
  ): Promise<void> {
    const { ref } = this.#context
    ref?.retain()
    try {
      await verification
      await this.#append(partition, batch, budget)
    } finally {
      ref?.release()
    }
  }

  #append(partition: Partition, batch: Buffer, budget: ProduceBudget | undefined): Promise<void> | undefined {
    const { broker, ref, session } = this.#context
    // A service may tie a batch to a leader epoch. Other clients write anything into that field.
    const epoch =
      session.listenerName === SERVICE_LISTENER && batch.length >= BATCH_HEADER_BYTES
        ? leaderEpochOf(batch, 0)
        : -1
    const now = broker.clock.wall()
    const answer = partition.append(batch, ref, this.#request.acks, epoch, budget, this.#valueRefusal, now)
    // The count is read now, because the memory of the batch may be reused before a promise resolves.
    const count = recordCountOf(batch, 0)
    warnIfOld(partition, batch, now, this.#context)
    if (isPromise(answer)) return answer.then(this.#appended.bind(this, partition, batch.length, count))
    return this.#appended(partition, batch.length, count, answer)
  }

  #appended(
    partition: Partition,
    bytes: number,
    count: number,
    answer: PartitionAppendResult,
  ): Promise<void> | undefined {
    const { result } = this
    const { broker, session, clientId } = this.#context
    const { acks, timeoutMs } = this.#request
    result.baseOffset = answer.baseOffset
    result.logAppendTimeMs = answer.logAppendTimeMs
    result.logStartOffset = answer.logStartOffset
    broker.space.wrote(partition.log.root, bytes)
    partition.traffic.messagesIn += count
    partition.traffic.bytesIn += bytes
    if (session.listenerName === SERVICE_LISTENER) broker.traces.begin(clientId, partition, answer)
    if (acks !== 0)
      return partition.replica.isReplicated ? broker.ackDeadlines.limit(answer.done, timeoutMs) : answer.done
    answer.done.catch(() => {}) // the client does not wait for the disk, so this error is ignored
    return undefined
  }
}

function findPartition(topic: ProduceTopic, index: number, context: HandlerContext): Partition {
  const { partitions } = context.broker.cluster
  if (context.version < 13) {
    requireTopicRight(context, AclOperation.WRITE, topic.name)
    return partitions.require(topic.name, index)
  }
  requireTopicIdRight(context, AclOperation.WRITE, topic.topicId)
  return partitions.requireById(topic.topicId, index)
}

/** The cause of a refusal may be gone when the producer's next batch arrives, which must not overtake it. */
function recordProduceError(
  topic: ProduceTopic,
  index: number,
  batch: Buffer,
  error: unknown,
  context: HandlerContext,
): void {
  const { metadata, partitions } = context.broker.cluster
  const image = context.version < 13 ? metadata.findTopic(topic.name) : metadata.findTopicById(topic.topicId)
  if (!image) return
  partitions.postponed.record(
    partitions.find(image.name, index) ?? { topicId: image.topicId, index },
    batch,
    error,
  )
}

/** Returns the batch, unless the broker refuses it whatever its records are. */
function requireAcceptable(
  partition: Partition,
  records: Buffer | null,
  acks: number,
  context: HandlerContext,
): Buffer {
  if (acks < -1 || acks > 1) throw new KafkaError('INVALID_REQUIRED_ACKS')
  if (records === null || records.length === 0) {
    throw new KafkaError('INVALID_RECORD', 'a request must contain exactly one record batch per partition')
  }
  partition.requireOpenToClients() // before a transaction takes in the partition
  requireCodecOf(context.version, records)
  return records
}

/**
 * Throws if the disk is full. But tombstones free the space of a compacted topic, and may take half of the
 * reserve. Until then, this returns the reason for refusing the topic's other records.
 */
function requireRoom(partition: Partition, { broker }: HandlerContext): string | undefined {
  const refusal = broker.refusesAppends(partition)
  if (!refusal) return undefined
  const { root, settings } = partition.log
  const space = broker.space.find(root)
  if (settings.isCompacted && space && space.availableBytes >= space.reserveBytes / 2) return refusal
  throw new KafkaError('KAFKA_STORAGE_ERROR', refusal)
}

/** Younger records may merely have waited in their producer. */
const OLD_MS_MIN = 3_600_000

/** Retention goes by the producers' timestamps, so a wrong clock or a backfill can lose records at once. */
function warnIfOld(
  { topic, log, rules }: Partition,
  batch: Buffer,
  now: number,
  context: HandlerContext,
): void {
  const { isDeleted, retentionMs } = log.settings
  if (!isDeleted || retentionMs < 0 || rules.stampsAppendTime) return
  const timestampMs = maxTimestampOf(batch, 0)
  const ageMs = now - timestampMs
  if (timestampMs < 0 || ageMs < OLD_MS_MIN || ageMs < retentionMs / 2) return
  const fields = { event: 'old-timestamps', topic, ageMs, client: context.session.clientHost }
  const text = `${fields.client} is sending records to ${topic} that are already older than half of retention.ms=${retentionMs}. Correct their timestamps, increase retention.ms, or set message.timestamp.type=LogAppendTime`
  context.broker.logger.limited(fields.event, fields, text)
}

/** The first version of Produce whose clients know TRANSACTION_ABORTABLE (KIP-890). */
const ABORTABLE_SINCE = 11
/** The first version of Produce in which the broker adds partitions to transactions. */
const ADDS_PARTITION_SINCE = 12

/** Returns a promise if the batch belongs to a transaction that must take in the partition first. */
function admit(
  partition: Partition,
  records: Buffer,
  transactionalId: string | null,
  context: HandlerContext,
): Promise<void> | undefined {
  if (records.length < BATCH_HEADER_BYTES || !isTransactional(records, 0)) return undefined
  if (transactionalId === null) throw new KafkaError('TRANSACTIONAL_ID_AUTHORIZATION_FAILED')
  requireTransactionRight(context, AclOperation.WRITE, transactionalId)
  const { version, broker } = context
  const addsPartition = version >= ADDS_PARTITION_SINCE
  const verification = broker.participants.admit(
    partition,
    transactionalId,
    producerOf(records, 0),
    addsPartition,
    baseSequenceOf(records, 0),
  )
  return verification?.catch(error => {
    const knowsAbortable = version >= ABORTABLE_SINCE
    throw admissionError(error, { addsPartition, knowsAbortable, whileAway: 'NOT_ENOUGH_REPLICAS' })
  })
}

/** The first version of Produce in which batches may be compressed with zstd (KIP-110). */
const ZSTD_SINCE = 7

function requireCodecOf(version: number, records: Buffer): void {
  if (version >= ZSTD_SINCE || records.length < BATCH_HEADER_BYTES) return
  if (codecOf(records, 0) !== Compression.zstd) return
  throw new KafkaError('UNSUPPORTED_COMPRESSION_TYPE', `Produce version ${version} does not support zstd`)
}
