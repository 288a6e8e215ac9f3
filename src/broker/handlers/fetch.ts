/**
 * Fetch: returns record batches. Waits until `minBytes` bytes are available or `maxWaitMs` has passed.
 *
 * Batches are never split. The first batch of a response is returned even if it is larger than the limit. If
 * the requested offset is in the middle of a batch, the whole batch is returned. The response is not a copy,
 * but refers to the log's memory, which is leased until the response has been sent.
 *
 * Versions:
 *
 * - v7: fetch sessions (KIP-227).
 * - v9: leader epochs.
 * - v11: consumers may read from a follower in their rack (KIP-392).
 * - v12: the response can tell where the client's log diverges from the leader's (KIP-595).
 * - v13: topics are identified by id (KIP-516).
 * - v15: the replica id is in another field. Only brokers send a replica id.
 */
import type { BufferRef } from '../../base/buffer-pool.ts'
import { isPromise } from '../../base/built-ins.ts'
import { IsolationLevel, type Partition, requireIsolationLevel } from '../../cluster/partitions/partition.ts'
import type { TopicTraffic } from '../../cluster/partitions/topic-traffic.ts'
import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import {
  Fetch,
  type FetchPartition,
  type FetchPartitionResult,
  type FetchTopicResult,
} from '../../protocol/messages/fetch.ts'
import type { RequestOf, ResponseOf } from '../../protocol/schema.ts'
import { Operation } from '../../security/acl.ts'
import type { BrokerContext, RequestContext } from '../context.ts'
import type { FetchPlan, SessionPartition } from '../fetching/fetch-sessions.ts'
import { type CommittedSlice, readCommitted } from '../fetching/read-committed.ts'
import {
  awaitCommits,
  FOLLOWER_WAIT_MS,
  findPreferredReplica,
  isClosestFollower,
} from '../fetching/read-replica.ts'
import { waitForAppend } from '../fetching/waiting-fetches.ts'
import { requireFewPartitions } from '../partition-count.ts'
import { requireTopicIdRight, requireTopicRight } from '../requests/access.ts'
import { currentLeaderOf, endpointsOf } from '../requests/current-leader.ts'
import { handler } from '../requests/handler.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

type Request = RequestOf<typeof Fetch>
type Response = ResponseOf<typeof Fetch>

export const fetch = handler(Fetch, {
  versions: [4, 18],
  notes:
    'Only brokers may send a replica id; clients that do get CLUSTER_AUTHORIZATION_FAILED. ' +
    'Followers serve only consumers in their own rack.',
  async handle(request, context) {
    const { broker } = context
    try {
      refuseReplicas(request)
      requireIsolationLevel(request.isolationLevel)
      const plan = broker.fetchSessions.plan(request)
      requireFewPartitions(plan.partitions.length, broker.config)
      broker.consumerObserver?.onFetch(context, plan.partitions)
      const fetched = await fetchAll(plan, request, context)
      const throttleTimeMs = broker.throttle.fetched(context, bytesOf(fetched))
      if (throttleTimeMs > 0) return withoutRecords(plan, fetched, throttleTimeMs, context)
      for (const one of fetched) count(one)
      context.holder.held = fetched.flatMap(({ refs }) => refs)
      context.holder.heldBytes = bytesOf(fetched)
      return withEndpoints(answerOf(plan, fetched), context)
    } catch (error) {
      const { errorCode } = wireErrorOf(error, broker)
      return context.version >= 7 ? { errorCode, responses: [] } : refuseEach(request, errorCode)
    }
  },
})

/** The result of reading one partition. */
interface Fetched {
  partition: SessionPartition
  result: FetchPartitionResult
  bytes: number
  refs: readonly BufferRef[]
  /** The counters of the topic's traffic. They are updated if the result is sent. */
  traffic: TopicTraffic
}

async function fetchAll(plan: FetchPlan, request: Request, context: RequestContext): Promise<Fetched[]> {
  const { clock } = context.broker
  let deadline = clock.mono() + request.maxWaitMs
  const bytesMax = context.broker.throttle.fetchBytesMax(context)
  const limit = Math.min(request.maxBytes, context.broker.config.value('fetch.max.bytes'), bytesMax)
  const bytesMin = Math.min(request.minBytes, limit)
  for (;;) {
    const waitable = new Map<Partition, number>()
    const { fetched, isCut } = await readAll(plan, request, context, limit, waitable)
    const remainingMs = deadline - clock.mono()
    const bytes = bytesOf(fetched)
    const isEnough = bytes >= bytesMin || (isCut && bytes > 0) || fetched.some(isUrgent)
    if (isEnough || remainingMs <= 0 || waitable.size === 0) return fetched
    releaseAll(fetched, context)
    const isFollowing = request.rackId !== '' && awaitCommits(waitable.keys(), context.broker)
    const waitMs = isFollowing ? Math.min(remainingMs, FOLLOWER_WAIT_MS) : remainingMs
    const why = await waitForAppend(waitable, waitMs, context.session, clock)
    if (context.session.isClosed) return []
    // The broker is closing the connection, so return the records that are available now.
    if (why === 'closed') deadline = Number.NEGATIVE_INFINITY
  }
}

/** Returns whether the client must hear of this result before there are new records. */
function isUrgent({ result }: Fetched): boolean {
  return result.errorCode !== 0 || result.preferredReadReplica !== undefined
}

function bytesOf(fetched: readonly Fetched[]): number {
  return fetched.reduce((sum, { bytes }) => sum + bytes, 0)
}

function releaseAll(fetched: readonly Fetched[], { broker }: RequestContext): void {
  for (const { refs } of fetched) for (const ref of refs) ref.release()
  broker.responses.add(-bytesOf(fetched))
}

/**
 * Returns a response without records, because the client has exceeded its quota. The client repeats the
 * request later. If this was the first request of a session, the session is closed, and the response contains
 * the session id 0 (KIP-219).
 */
function withoutRecords(
  { sessionId, isIncremental }: FetchPlan,
  fetched: readonly Fetched[],
  throttleTimeMs: number,
  context: RequestContext,
): Response {
  const { broker } = context
  releaseAll(fetched, context)
  if (!isIncremental) broker.fetchSessions.close(sessionId)
  return { sessionId: isIncremental ? sessionId : 0, responses: [], throttleTimeMs }
}

/**
 * Counts one partition of a response. The partition is counted once, even if it was read several times while
 * the request waited.
 */
function count({ traffic, bytes, result }: Fetched): void {
  traffic.fetchRequests++
  traffic.bytesOut += bytes
  if (result.errorCode !== 0) traffic.failedFetchRequests++
}

/**
 * Reads all partitions once. `isCut` is true if there was not enough memory for the requested size. In this
 * case, the response is sent as soon as it contains any records, and does not wait for `minBytes`.
 */
async function readAll(
  plan: FetchPlan,
  request: Request,
  context: RequestContext,
  limit: number,
  waitable: Map<Partition, number>,
): Promise<{ fetched: Fetched[]; isCut: boolean }> {
  const fetched: Fetched[] = []
  const { responses } = context.broker
  const wantedBytes = Math.min(limit, partitionBytes(plan))
  const reserving = responses.reserve(wantedBytes, () =>
    plan.partitions.every(wanted => needsNoFile(wanted, context)),
  )
  const room = isPromise(reserving) ? await reserving : reserving
  let bytesLeft = room.bytes
  try {
    for (const partition of plan.partitions) {
      const one = await readOne(partition, request, context, bytesLeft, bytesLeft === room.bytes, waitable)
      bytesLeft -= one.bytes
      fetched.push(one)
    }
  } finally {
    room.settle(bytesOf(fetched))
  }
  return { fetched, isCut: room.bytes < wantedBytes }
}

function partitionBytes({ partitions }: FetchPlan): number {
  return partitions.reduce((sum, { request }) => sum + Math.max(0, request.partitionMaxBytes), 0)
}

function needsNoFile(wanted: SessionPartition, context: RequestContext): boolean {
  try {
    return findPartition(wanted, context).isInMemory(wanted.request.fetchOffset)
  } catch {
    return true // the response will contain an error for this partition, and no records
  }
}

function findPartition({ topic, topicId, index }: SessionPartition, context: RequestContext): Partition {
  const { partitions } = context.broker.cluster
  if (context.version < 13) {
    requireTopicRight(context, Operation.READ, topic)
    return partitions.require(topic, index)
  }
  requireTopicIdRight(context, Operation.READ, topicId)
  return partitions.requireById(topicId, index)
}

async function readOne(
  wanted: SessionPartition,
  { isolationLevel, maxBytes, rackId }: Request,
  context: RequestContext,
  bytesLeft: number,
  needsOne: boolean,
  waitable: Map<Partition, number>,
): Promise<Fetched> {
  const { broker } = context
  const { fetchOffset, partitionMaxBytes, currentLeaderEpoch } = wanted.request
  let traffic = broker.cluster.partitions.strayTraffic
  let isFollower = false
  try {
    const partition = findPartition(wanted, context)
    traffic = partition.traffic
    isFollower = rackId !== '' && isClosestFollower(partition, rackId, broker)
    const epoch = Math.max(NO_EPOCH, currentLeaderEpoch)
    if (isFollower) partition.requireEpoch(epoch)
    else partition.requireLeader(epoch)
    if (maxBytes < 0 || partitionMaxBytes < 0) throw new KafkaError('INVALID_FETCH_SIZE')
    const marks = marksOf(partition, wanted.index, isolationLevel)
    const obstacle = findObstacle(partition, wanted.request, rackId, broker)
    if (obstacle) {
      const result = { ...marks, ...obstacle, records: NOTHING }
      return { partition: wanted, bytes: 0, refs: [], traffic, result }
    }
    const bytesMax = Math.max(0, Math.min(partitionMaxBytes, bytesLeft))
    const offset = broker.gaps?.skip(partition, fetchOffset) ?? fetchOffset
    const reading =
      isolationLevel === IsolationLevel.READ_COMMITTED
        ? readCommitted(partition, offset, bytesMax, needsOne)
        : partition.read(offset, bytesMax, isolationLevel, needsOne)
    const slice: CommittedSlice = isPromise(reading) ? await reading : reading
    const abortedTransactions = slice.aborted ?? marks.abortedTransactions
    waitable.set(partition, marks.highWatermark)
    const records = slice.parts.length === 0 ? NOTHING : slice.parts
    const result = { ...marks, abortedTransactions, records }
    return { partition: wanted, bytes: slice.bytes, refs: slice.refs, traffic, result }
  } catch (error) {
    const { errorCode: found } = wireErrorOf(error, broker)
    // Only the leader knows the range. After OFFSET_OUT_OF_RANGE, some clients would not ask it, but begin
    // again at the first or the last record.
    const isUnknown = isFollower && found === ErrorCode.OFFSET_OUT_OF_RANGE
    const errorCode = isUnknown ? ErrorCode.OFFSET_NOT_AVAILABLE : found
    const currentLeader = currentLeaderOf(errorCode, wanted, context)
    const leader = currentLeader && { currentLeader }
    const result = { ...NO_MARKS, partitionIndex: wanted.index, errorCode, records: NOTHING, ...leader }
    return { partition: wanted, bytes: 0, refs: [], traffic, result }
  }
}

/** The epoch that means "unknown". Fetch accepts any negative epoch with this meaning, unlike other APIs. */
const NO_EPOCH = -1
const NOTHING = Buffer.alloc(0)
const NO_MARKS = { highWatermark: -1, lastStableOffset: -1, logStartOffset: -1, abortedTransactions: null }

function marksOf(partition: Partition, partitionIndex: number, isolationLevel: number) {
  return {
    partitionIndex,
    errorCode: 0,
    highWatermark: partition.highWatermark,
    lastStableOffset: partition.lastStableOffset,
    logStartOffset: partition.logStartOffset,
    abortedTransactions: isolationLevel === IsolationLevel.READ_COMMITTED ? [] : null,
  }
}

/**
 * Returns what the client has to do before it can read on: ask another replica, or correct its position.
 * Returns undefined if it can read here.
 */
function findObstacle(
  partition: Partition,
  { fetchOffset, lastFetchedEpoch }: FetchPartition,
  rackId: string,
  broker: BrokerContext,
) {
  if (rackId !== '') {
    const preferredReadReplica = findPreferredReplica(partition, fetchOffset, rackId, broker)
    if (preferredReadReplica !== undefined) return { preferredReadReplica }
    // A follower may know of fewer commits than the client. Their logs do not differ for that reason.
    if (!partition.replica.isLeader) return undefined
  }
  const divergingEpoch = findDivergence(partition, lastFetchedEpoch, fetchOffset)
  return divergingEpoch && { divergingEpoch }
}

/**
 * Returns the epoch and the offset at which the client's log diverges from the log of this partition. Returns
 * undefined if the two logs do not diverge.
 */
function findDivergence(partition: Partition, lastFetchedEpoch: number, fetchOffset: number) {
  if (lastFetchedEpoch < 0) return undefined
  const end = partition.endOffsetForEpoch(lastFetchedEpoch)
  if (end.epoch < 0) throw new KafkaError('OFFSET_OUT_OF_RANGE')
  return end.epoch < lastFetchedEpoch || end.endOffset < fetchOffset ? end : undefined
}

/** Builds the response. In a session, the response contains only the partitions that have changed. */
function answerOf(plan: FetchPlan, fetched: readonly Fetched[]): Response {
  const topics = new Map<string, { topic: string; topicId: string; partitions: FetchPartitionResult[] }>()
  for (const { partition, result, bytes } of fetched) {
    const { highWatermark, logStartOffset = -1, errorCode } = result
    const isNews =
      bytes > 0 ||
      errorCode !== 0 ||
      partition.hadError ||
      result.divergingEpoch !== undefined ||
      result.preferredReadReplica !== undefined ||
      highWatermark !== partition.highWatermark ||
      logStartOffset !== partition.logStartOffset
    partition.highWatermark = highWatermark
    partition.logStartOffset = logStartOffset
    partition.hadError = errorCode !== 0
    if (bytes > 0) plan.rotate(partition)
    if (plan.isIncremental && !isNews) continue
    const { topic, topicId } = partition
    const key = `${topicId} ${topic}`
    const entry = topics.get(key)
    if (entry) entry.partitions.push(result)
    else topics.set(key, { topic, topicId, partitions: [result] })
  }
  const responses: FetchTopicResult[] = [...topics.values()]
  return { sessionId: plan.sessionId, responses }
}

/** Adds the addresses of the brokers that lead partitions which the client has fetched here (KIP-951). */
function withEndpoints(response: Response, context: RequestContext): Response {
  const results = (response.responses ?? []).flatMap(({ partitions }) => partitions)
  const nodeEndpoints = endpointsOf(results, context)
  return nodeEndpoints ? { ...response, nodeEndpoints } : response
}

/**
 * Refuses a request that contains a replica id, because only brokers may send one. With a replica id, a
 * client could read beyond the high watermark (CVE-2018-1288).
 */
function refuseReplicas({ replicaId, replicaState }: Request): void {
  if (replicaId < 0 && (replicaState?.replicaId ?? -1) < 0) return
  throw new KafkaError('CLUSTER_AUTHORIZATION_FAILED', 'only brokers may fetch with a replica id')
}

/**
 * Returns the same error for each partition. Below v7, a response has no error code for the whole request.
 */
function refuseEach(request: Request, errorCode: number): Response {
  const responses = request.topics.map(({ topic, partitions }) => ({
    topic,
    partitions: partitions.map(({ partition }) => ({
      ...NO_MARKS,
      partitionIndex: partition,
      errorCode,
      records: NOTHING,
    })),
  }))
  return { responses }
}
