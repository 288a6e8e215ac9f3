/**
 * Produce: appends one record batch to each partition, and responds when the batches are as durable as the
 * topic's settings require.
 *
 * With acks=1, the client waits until the batches are durable on this broker, and with acks=all until they
 * are committed. Both are the same if the partition has no other replicas. With acks=0, the client gets no
 * response.
 *
 * From v13, topics are identified by id. ApiVersions lists versions 0 to 2 although they are refused.
 * Otherwise librdkafka would assume that the broker does not support compression (KAFKA-18659).
 */
import { isPromise } from '../../base/built-ins.ts'
import type { AppendResponse, Partition } from '../../cluster/partitions/partition.ts'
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
  producerOf,
  recordCountOf,
} from '../../protocol/record-batch.ts'
import type { RequestOf, ResponseOf } from '../../protocol/schema.ts'
import { Operation } from '../../security/acl.ts'
import type { RequestContext } from '../context.ts'
import { requireTopicIdRight, requireTopicRight } from '../requests/access.ts'
import { currentLeaderOf, endpointsOf } from '../requests/current-leader.ts'
import { handler } from '../requests/handler.ts'
import { requireTransactionRight } from '../requests/transaction-access.ts'
import { wireErrorOf } from '../requests/wire-error.ts'
import { SERVICE_LISTENER } from '../settings/listeners.ts'
import { admissionError } from '../transactions/admission-error.ts'

type ProduceResponse = ResponseOf<typeof Produce>

export const produce = handler(Produce, {
  versions: [0, 13],
  refusedBelow: 3,
  overlaps: true,
  notes: 'Versions 0 to 2 are advertised but refused, as in Kafka.',
  handle(request, context) {
    const waits: Promise<void>[] = []
    const responses = request.topicData.map(topic => appendTopic(topic, request, context, waits))
    const throttleTimeMs = context.broker.throttle.produced(context, context.bytes)
    if (request.acks === 0) {
      if (waits.length === 0) return closeIfRefused(responses)
      return Promise.all(waits).then(() => closeIfRefused(responses))
    }
    const answer = () => answerWith(responses, throttleTimeMs, context)
    if (waits.length === 0) return answer()
    if (waits.length === 1) return waits[0]!.then(answer)
    return Promise.all(waits).then(answer)
  },
})

/** Builds the response. If a partition has another leader now, adds the address of that broker. */
function answerWith(
  responses: ProduceTopicResult[],
  throttleTimeMs: number,
  context: RequestContext,
): ProduceResponse {
  const answer = throttleTimeMs > 0 ? { responses, throttleTimeMs } : { responses }
  if (context.version < LEADERS_SINCE) return answer
  const nodeEndpoints = endpointsOf(resultsIn(responses), context)
  return nodeEndpoints ? { ...answer, nodeEndpoints } : answer
}

function* resultsIn(responses: readonly ProduceTopicResult[]) {
  for (const { partitionResponses } of responses) yield* partitionResponses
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

function appendTopic(
  topic: ProduceTopic,
  request: RequestOf<typeof Produce>,
  context: RequestContext,
  waits: Promise<void>[],
): ProduceTopicResult {
  const partitionResponses = topic.partitionData.map(data => {
    const result: MutableResult = { index: data.index, errorCode: 0, baseOffset: -1 }
    let traffic = context.broker.cluster.partitions.strayTraffic
    const failed = (error: unknown) => {
      traffic.failedProduceRequests++
      fail(result, error, context)
      const place = { topic: topic.name, topicId: topic.topicId, index: data.index }
      const currentLeader = currentLeaderOf(result.errorCode, place, context)
      if (currentLeader) result.currentLeader = currentLeader
    }
    try {
      const partition = findPartition(topic, data.index, context)
      traffic = partition.traffic
      const done = append(partition, data, request, context, result)
      if (done) waits.push(done.catch(failed))
    } catch (error) {
      failed(error)
    }
    traffic.produceRequests++
    return result
  })
  return { name: topic.name, topicId: topic.topicId, partitionResponses }
}

function findPartition(topic: ProduceTopic, index: number, context: RequestContext): Partition {
  const { partitions } = context.broker.cluster
  if (context.version < 13) {
    requireTopicRight(context, Operation.WRITE, topic.name)
    return partitions.require(topic.name, index)
  }
  requireTopicIdRight(context, Operation.WRITE, topic.topicId)
  return partitions.requireById(topic.topicId, index)
}

/**
 * Appends the batch of one partition. Returns a promise if the response must wait for the disk, or for
 * another thread that checks a large batch.
 */
function append(
  partition: Partition,
  { records }: ProducePartition,
  { acks, transactionalId, timeoutMs }: RequestOf<typeof Produce>,
  context: RequestContext,
  result: MutableResult,
): Promise<void> | undefined {
  if (acks < -1 || acks > 1) throw new KafkaError('INVALID_REQUIRED_ACKS')
  if (records === null || records.length === 0) {
    throw new KafkaError('INVALID_RECORD', 'a partition must be sent exactly one record batch')
  }
  const internal = context.broker.internalTopics.find(partition.topic)
  if (internal && (internal.clients !== 'as in Kafka' || !isAdminClient(context))) {
    throw new KafkaError('INVALID_TOPIC_EXCEPTION', `only the broker may write to ${partition.topic}`)
  }
  requireCodecOf(context.version, records)
  const refusal = context.broker.refusesAppends(partition)
  if (refusal) throw new KafkaError('KAFKA_STORAGE_ERROR', refusal)
  const finish = (answer: AppendResponse) => {
    result.baseOffset = answer.baseOffset
    result.logAppendTimeMs = answer.logAppendTimeMs
    result.logStartOffset = answer.logStartOffset
    context.broker.space.wrote(partition.log.root, bytes)
    partition.traffic.messagesIn += count
    partition.traffic.bytesIn += bytes
    if (acks !== 0) {
      if (!partition.replica.isReplicated) return answer.done
      return context.broker.ackDeadlines.limit(answer.done, timeoutMs)
    }
    answer.done.catch(() => {}) // the client does not wait for the disk, so this error is ignored
    return undefined
  }
  const { length: bytes } = records
  const count = recordCountOf(records, 0)
  const appendNow = () => {
    const answer = partition.append(records, context.ref, acks)
    return isPromise(answer) ? answer.then(finish) : finish(answer)
  }
  const verification = admit(partition, records, transactionalId, context)
  return verification ? appendAfter(verification, context, appendNow) : appendNow()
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
  context: RequestContext,
): Promise<void> | undefined {
  if (records.length < BATCH_HEADER_BYTES || !isTransactional(records, 0)) return undefined
  if (transactionalId === null) throw new KafkaError('TRANSACTIONAL_ID_AUTHORIZATION_FAILED')
  requireTransactionRight(context, Operation.WRITE, transactionalId)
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

/** Appends a batch later. Until then, the memory of the request must not be reused. */
async function appendAfter(
  verification: Promise<void>,
  { ref }: RequestContext,
  appendNow: () => Promise<void> | undefined,
): Promise<void> {
  ref?.retain()
  try {
    await verification
    await appendNow()
  } finally {
    ref?.release()
  }
}

/** The first version of Produce in which batches may be compressed with zstd (KIP-110). */
const ZSTD_SINCE = 7

function requireCodecOf(version: number, records: Buffer): void {
  if (version >= ZSTD_SINCE || records.length < BATCH_HEADER_BYTES) return
  if (codecOf(records, 0) !== Compression.zstd) return
  throw new KafkaError('UNSUPPORTED_COMPRESSION_TYPE', `Produce version ${version} does not support zstd`)
}

/**
 * Returns whether the client has the id that may write to internal topics, as in Kafka. A service might take
 * the id from its caller, so there it does not count.
 */
function isAdminClient({ clientId, session }: RequestContext): boolean {
  return clientId === '__admin_client' && session.listenerName !== SERVICE_LISTENER
}

function fail(result: MutableResult, error: unknown, context: RequestContext): void {
  const { errorCode, errorMessage } = wireErrorOf(error, context.broker)
  result.errorCode = errorCode
  result.errorMessage = errorMessage
  if (error instanceof InvalidRecordsError) {
    result.recordErrors = error.records.map(({ batchIndex, reason }) => ({
      batchIndex,
      batchIndexErrorMessage: reason,
    }))
  }
  result.baseOffset = -1
  result.logAppendTimeMs = -1
  result.logStartOffset = -1
}
