/**
 * Reads each partition of a fetch request once, within the limits of the request and of the response memory.
 *
 * The files of several partitions are read at the same time. The results are the same as if the partitions
 * were read one after another: a read begins early only if its limit cannot depend on the reads under way.
 *
 * No read waits for a bucket. A partition whose batches are not at hand is `pending`, and its load has begun.
 *
 * Hot path: a consumer at the end of thousands of logs reads all of them for each request. So a partition
 * that needs no file costs no promise, and its result is not built by spreading objects.
 */

import type { BufferRef } from '../../base/buffer-pool.ts'
import { isPromise } from '../../base/built-ins.ts'
import type { LogFields } from '../../base/logger.ts'
import { IsolationLevel, type Partition } from '../../cluster/partitions/partition.ts'
import type { PartitionSlice, PendingRemoteRead } from '../../cluster/partitions/remote-reader.ts'
import type { TopicTraffic } from '../../cluster/partitions/topic-traffic.ts'
import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import type { Fetch, FetchPartition, FetchPartitionResult } from '../../protocol/messages/fetch.ts'
import { offsetsBetween } from '../../protocol/offset-gaps.ts'
import type { RequestOf } from '../../protocol/schema.ts'
import { AclOperation } from '../../security/acl.ts'
import { SERVICE_LISTENER } from '../../settings/listeners.ts'
import { requireTopicIdRight, requireTopicRight } from '../requests/access.ts'
import { currentLeaderOf } from '../requests/current-leader.ts'
import { type BrokerCore, memoryOf, type RequestContext } from '../requests/request-context.ts'
import { wireErrorOf } from '../requests/wire-error.ts'
import { consumableSlice } from './consumable-slice.ts'
import type { FetchParts } from './fetch-parts.ts'
import type { FetchSessionPartition } from './fetch-sessions.ts'
import { readIsolated } from './read-committed.ts'
import { findPreferredReplica, isClosestFollower } from './read-replica.ts'

type FetchContext = RequestContext<FetchParts>

type Request = RequestOf<typeof Fetch>
/** The result for a partition, to which its records are still to be added. */
type OpenResult = { -readonly [Field in keyof FetchPartitionResult]: FetchPartitionResult[Field] }

/** Number of partitions whose files one request reads at the same time. */
const READS_MAX = 4
/** Number of partitions after which a large request may yield. */
const PARTITIONS_PER_STEP = 256
/** The epoch that means "unknown". Fetch accepts any negative epoch with this meaning, unlike other APIs. */
const NO_EPOCH = -1
const NOTHING = Buffer.alloc(0)

/** The result of reading one partition. */
export interface PartitionReadResult {
  partition: FetchSessionPartition
  /** The partition that was read. Undefined if no append can change the result. */
  source: Partition | undefined
  result: FetchPartitionResult
  bytes: number
  /** Whether the partition has more records than the result. */
  hasMore: boolean
  refs: readonly BufferRef[]
  /** The counters of the topic's traffic. They are updated if the result is sent. */
  traffic: TopicTraffic
  /** Set if the partition waits for the bucket, or if its error comes from there. */
  pending: PendingRemoteRead | undefined
}

export function fetchedBytesOf(fetched: readonly PartitionReadResult[]): number {
  return fetched.reduce((sum, { bytes }) => sum + bytes, 0)
}

/**
 * Reads at most `limit` bytes from the partitions, and adds them to the response memory. `isCut` is true if
 * there was not enough memory for the requested size. In this case, the response is sent as soon as it
 * contains any records, and does not wait for `minBytes`. `filledBytes` is the size that counts for
 * `minBytes`.
 */
export async function readPartitions(
  partitions: readonly FetchSessionPartition[],
  request: Request,
  context: FetchContext,
  limit: number,
): Promise<{ fetched: PartitionReadResult[]; isCut: boolean; filledBytes: number }> {
  const wantedBytes = Math.min(
    limit,
    partitions.reduce((sum, wanted) => sum + bytesMaxOf(wanted), 0),
  )
  const { session } = context
  const reserving = memoryOf(context).responses.reserve(
    wantedBytes,
    () => partitions.every(wanted => needsNoFile(wanted, context)),
    session,
  )
  const room = isPromise(reserving) ? await reserving : reserving
  const budget = new Budget(room.bytes)
  const fetched: PartitionReadResult[] = []
  const underWay: Promise<void>[] = []
  try {
    for (const wanted of partitions) {
      while (underWay.length >= READS_MAX || (underWay.length > 0 && !budget.isCertainFor(wanted)))
        await underWay.shift()
      const pause = fetched.length % PARTITIONS_PER_STEP === 0 && context.budget?.pause()
      if (pause) await pause
      if (session.isClosed) break
      const granted = budget.grant(wanted)
      const one = readOne(wanted, request, context, granted, budget.usedBytes === 0)
      if (isPromise(one)) {
        const index = fetched.length++
        const settle = (read: PartitionReadResult) => {
          fetched[index] = budget.settle(read, granted)
        }
        underWay.push(one.then(settle))
      } else fetched.push(budget.settle(one, granted))
    }
    for (const read of underWay) await read
  } finally {
    room.settle(budget.usedBytes)
  }
  return { fetched, isCut: room.bytes < wantedBytes, filledBytes: budget.filledBytes }
}

/** Divides the bytes of a response among its partitions. */
class Budget {
  usedBytes = 0
  /**
   * The used bytes, and the room that was too small for a partition's next batch. No append could fill that
   * room, so a request must not wait for it. Kafka fills it with a part of the batch.
   */
  filledBytes = 0
  /** Bytes that are neither used nor granted to a read under way. */
  #freeBytes: number

  constructor(bytes: number) {
    this.#freeBytes = bytes
  }

  /**
   * Returns whether a partition gets the same limit whatever the reads under way return. Until there are
   * records, that is open, because the first batch of a response may exceed all limits.
   */
  isCertainFor(wanted: FetchSessionPartition): boolean {
    return this.usedBytes > 0 && bytesMaxOf(wanted) <= this.#freeBytes
  }

  grant(wanted: FetchSessionPartition): number {
    const bytes = Math.max(0, Math.min(bytesMaxOf(wanted), this.#freeBytes))
    this.#freeBytes -= bytes
    return bytes
  }

  /**
   * Takes back the bytes that a read did not use. If the rest of the response was too small for the next
   * batch, the response is full. Otherwise the file of each further partition would be read in vain.
   */
  settle(read: PartitionReadResult, granted: number): PartitionReadResult {
    const { partition, bytes, hasMore } = read
    const isFull = hasMore && bytes === 0 && this.usedBytes > 0 && granted < bytesMaxOf(partition)
    if (!isFull) this.#freeBytes += granted - bytes
    this.usedBytes += bytes
    this.filledBytes += hasMore ? Math.max(granted, bytes) : bytes
    return read
  }
}

function bytesMaxOf({ request }: FetchSessionPartition): number {
  return Math.max(0, request.partitionMaxBytes)
}

function needsNoFile(wanted: FetchSessionPartition, context: FetchContext): boolean {
  try {
    return findPartition(wanted, context).isInMemory(wanted.request.fetchOffset)
  } catch {
    return true // the response will contain an error for this partition, and no records
  }
}

function findPartition({ topic, topicId, index }: FetchSessionPartition, context: FetchContext): Partition {
  const { partitions } = context.broker.cluster
  if (context.version < 13) {
    requireTopicRight(context, AclOperation.READ, topic)
    return partitions.require(topic, index)
  }
  requireTopicIdRight(context, AclOperation.READ, topicId)
  return partitions.requireById(topicId, index)
}

/** Returns a promise only if a file must be read. Errors are part of the result. */
function readOne(
  wanted: FetchSessionPartition,
  { isolationLevel, maxBytes, rackId }: Request,
  context: FetchContext,
  bytesMax: number,
  needsOne: boolean,
): PartitionReadResult | Promise<PartitionReadResult> {
  const { broker } = context
  const { fetchOffset, partitionMaxBytes, currentLeaderEpoch } = wanted.request
  let traffic = broker.cluster.partitions.unknownTopicTraffic
  let isFollower = false
  try {
    const source = findPartition(wanted, context)
    traffic = source.traffic
    isFollower = rackId !== '' && isClosestFollower(source, rackId, broker)
    const epoch = Math.max(NO_EPOCH, currentLeaderEpoch)
    if (isFollower) source.requireEpoch(epoch)
    else source.requireLeader(epoch)
    if (maxBytes < 0 || partitionMaxBytes < 0) throw new KafkaError('INVALID_FETCH_SIZE')
    const result = emptyResult(source, wanted.index, isolationLevel)
    const obstacle = validateFetch(source, wanted.request, rackId, broker)
    if (obstacle && 'retry' in obstacle) return withPending(wanted, result, obstacle, traffic)
    if (obstacle) return withoutRecords(wanted, { ...result, ...obstacle }, traffic)
    const offset = broker.gaps?.skip(source, fetchOffset) ?? fetchOffset
    const reading = readIsolated(source, offset, bytesMax, isolationLevel, needsOne)
    if (!isPromise(reading)) return withRecords(wanted, source, result, sliceFor(context, reading, offset))
    // Compaction may have left nothing in the bucket. The client then gets the first records of the log.
    const skipGap = (slice: PartitionSlice) =>
      slice.bytes === 0 && slice.nextOffset > offset
        ? readIsolated(source, slice.nextOffset, bytesMax, isolationLevel, needsOne)
        : slice
    return (source.tier ? reading.then(skipGap) : reading).then(
      slice => withRecords(wanted, source, result, sliceFor(context, slice, offset)),
      error => withoutRecords(wanted, resultOfError(error, wanted, isFollower, context), traffic),
    )
  } catch (error) {
    return withoutRecords(wanted, resultOfError(error, wanted, isFollower, context), traffic)
  }
}

/** Services get aborted records as from Kafka: their client can skip them, and the console shows them. */
function sliceFor({ session }: FetchContext, slice: PartitionSlice, offset: number): PartitionSlice {
  const { aborted } = slice
  if (!aborted?.length || session.listenerName !== SERVICE_LISTENER) return consumableSlice(slice, offset)
  return { ...consumableSlice({ ...slice, aborted: [] }, offset), aborted }
}

function withRecords(
  partition: FetchSessionPartition,
  source: Partition,
  result: OpenResult,
  { parts, bytes, refs, nextOffset, aborted, pending }: PartitionSlice,
): PartitionReadResult {
  if (pending) return withPending(partition, result, pending, source.traffic)
  if (parts.length > 0) result.records = parts
  if (aborted?.length) result.abortedTransactions = aborted
  const hasMore = nextOffset < result.lastStableOffset!
  return { partition, source, result, bytes, hasMore, refs, traffic: source.traffic, pending }
}

function withPending(
  partition: FetchSessionPartition,
  empty: FetchPartitionResult,
  pending: PendingRemoteRead,
  traffic: TopicTraffic,
): PartitionReadResult {
  const result = pending.error ? errorResult(partition.index, pending.error.code) : empty
  return { ...withoutRecords(partition, result, traffic), pending }
}

function withoutRecords(
  partition: FetchSessionPartition,
  result: FetchPartitionResult,
  traffic: TopicTraffic,
): PartitionReadResult {
  return {
    partition,
    source: undefined,
    result,
    bytes: 0,
    hasMore: false,
    refs: [],
    traffic,
    pending: undefined,
  }
}

function emptyResult(partition: Partition, partitionIndex: number, isolationLevel: number): OpenResult {
  return {
    partitionIndex,
    errorCode: 0,
    highWatermark: partition.highWatermark,
    lastStableOffset: partition.lastStableOffset,
    logStartOffset: partition.logStartOffset,
    abortedTransactions: isolationLevel === IsolationLevel.READ_COMMITTED ? [] : null,
    records: NOTHING,
  }
}

/** Returns the result of a partition that cannot be read. */
export function errorResult(partitionIndex: number, errorCode: number): FetchPartitionResult {
  const offsets = { highWatermark: -1, lastStableOffset: -1, logStartOffset: -1 }
  return { partitionIndex, errorCode, ...offsets, abortedTransactions: null, records: NOTHING }
}

function resultOfError(
  error: unknown,
  wanted: FetchSessionPartition,
  isFollower: boolean,
  context: FetchContext,
): FetchPartitionResult {
  const { errorCode: found } = wireErrorOf(error, context.broker)
  // Only the leader knows the range. After OFFSET_OUT_OF_RANGE, some clients would not ask it, but begin
  // again at the first or the last record.
  const isUnknown = isFollower && found === ErrorCode.OFFSET_OUT_OF_RANGE
  const errorCode = isUnknown ? ErrorCode.OFFSET_NOT_AVAILABLE : found
  if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) warnOutOfRange(wanted, context)
  const currentLeader = currentLeaderOf(errorCode, wanted, context)
  return { ...errorResult(wanted.index, errorCode), ...(currentLeader && { currentLeader }) }
}

/**
 * After OFFSET_OUT_OF_RANGE, most consumers go on elsewhere without telling their application. One that is
 * beyond the end is also the only sign that offsets are in use for a second time.
 */
function warnOutOfRange(wanted: FetchSessionPartition, { broker, session }: FetchContext): void {
  const { partitions, metadata } = broker.cluster
  const source =
    partitions.findById(wanted.topicId, wanted.index) ?? partitions.find(wanted.topic, wanted.index)
  const offset = wanted.request.fetchOffset
  if (!source || offset < 0) return
  const { topic, topicId, index: partition, logStartOffset, log } = source
  const client = session.clientHost
  const warn = ({ event }: LogFields, text: string) =>
    broker.logger.limited(event, { event, topic, partition, offset, client }, text)
  const deleted = offsetsBetween(offset, logStartOffset, metadata.gaps.of(topicId, partition))
  if (deleted > 0)
    warn(
      { event: 'fetch-below-start' },
      `${deleted} offsets of ${log.folder} were deleted before a consumer at ${client} read them. Increase retention.ms if it needs them`,
    )
  else if (offset > log.endOffset)
    warn(
      { event: 'fetch-beyond-end' },
      `a consumer is at offset ${offset} of ${log.folder}, which ends at ${log.endOffset}. If the topic was restored or recreated, its consumers may skip new records: rewind them with loggerhead group seek`,
    )
}

/**
 * Returns what the client has to do before it can read on: ask another replica, or correct its position.
 * Returns undefined if it can read here.
 */
function validateFetch(
  partition: Partition,
  { fetchOffset, lastFetchedEpoch }: FetchPartition,
  rackId: string,
  broker: BrokerCore,
) {
  if (rackId !== '') {
    const preferredReadReplica = findPreferredReplica(partition, fetchOffset, rackId, broker)
    if (preferredReadReplica !== undefined) return { preferredReadReplica }
    // A follower may know of fewer commits than the client. Their logs do not differ for that reason.
    if (!partition.replica.isLeader) return undefined
  }
  const divergingEpoch = findDivergence(partition, lastFetchedEpoch, fetchOffset)
  return divergingEpoch && ('retry' in divergingEpoch ? divergingEpoch : { divergingEpoch })
}

/**
 * Returns the epoch and the offset at which the client's log diverges from the log of this partition. Returns
 * undefined if the two logs do not diverge.
 */
function findDivergence(partition: Partition, lastFetchedEpoch: number, fetchOffset: number) {
  if (lastFetchedEpoch < 0) return undefined
  const end = partition.endOffsetForEpoch(lastFetchedEpoch)
  if ('retry' in end) return end
  if (end.epoch < 0) throw new KafkaError('OFFSET_OUT_OF_RANGE')
  return end.epoch < lastFetchedEpoch || end.endOffset < fetchOffset ? end : undefined
}
