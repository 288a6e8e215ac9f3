/**
 * Fetch: returns record batches. Waits until `minBytes` bytes are available or `maxWaitMs` has passed.
 *
 * Batches are never split. The first batch of a response is returned even if it is larger than the limit. If
 * the requested offset is in the middle of a batch, the whole batch is returned. The response is not a copy,
 * but refers to the log's memory, which is leased until the response has been sent.
 *
 * A fetch that has nothing but partitions that wait for the bucket waits for `remote.fetch.max.wait.ms`
 * instead, also if their loads have failed. Otherwise its client would ask in a busy loop. It holds no memory
 * meanwhile.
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
import { type Partition, requireIsolationLevel } from '../../cluster/partitions/partition.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { Fetch, type FetchPartitionResult, type FetchTopicResult } from '../../protocol/messages/fetch.ts'
import type { RequestOf, ResponseOf } from '../../protocol/schema.ts'
import { requireFewPartitions } from '../admin/partition-count.ts'
import type { HandlerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'
import type { FetchPlan } from '../fetching/fetch-sessions.ts'
import {
  errorResult,
  fetchedBytesOf,
  type PartitionReadResult,
  readPartitions,
} from '../fetching/read-partitions.ts'
import { awaitCommits, FOLLOWER_WAIT_MS } from '../fetching/read-replica.ts'
import { waitForAppend } from '../fetching/waiting-fetches.ts'
import { endpointsOf } from '../requests/current-leader.ts'
import { requestTopicKeyOf } from '../requests/repeated-partitions.ts'
import { memoryOf } from '../requests/request-context.ts'
import { flowOf } from '../requests/request-flow.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

type Request = RequestOf<typeof Fetch>
type Response = ResponseOf<typeof Fetch>

export const fetch = handler(Fetch, {
  versions: [4, 18],
  kind: 'poll',
  notes:
    'Only brokers may send a replica id; clients that do get CLUSTER_AUTHORIZATION_FAILED. ' +
    'Followers serve only consumers in their own rack.',
  impliedEntries: ({ sessionId }, { broker }) => broker.fetchSessions.sizeOf(sessionId),
  async handle(request, context) {
    const { broker } = context
    try {
      refuseReplicas(request)
      requireIsolationLevel(request.isolationLevel)
      if (context.budget) requireFewPartitions(namedPartitionsOf(request), broker.config)
      const plan = broker.fetchSessions.plan(request)
      requireFewPartitions(plan.partitions.length, broker.config)
      broker.consumerObserver?.onFetch(context, plan.partitions)
      const fetched = await fetchAll(plan, request, context)
      const throttleTimeMs = broker.throttle.fetched(context, fetchedBytesOf(fetched))
      if (throttleTimeMs > 0) return withoutRecords(plan, fetched, throttleTimeMs, context)
      const held: BufferRef[] = []
      for (const read of fetched) {
        count(read)
        for (const ref of read.refs) held.push(ref)
      }
      context.holder.held = held
      context.holder.heldBytes = fetchedBytesOf(fetched)
      const answer = answerOf(plan, fetched)
      return fetched.some(({ result }) => result.currentLeader) ? withEndpoints(answer, context) : answer
    } catch (error) {
      const { errorCode } = wireErrorOf(error, broker)
      return context.version >= 7 ? { errorCode, responses: [] } : refuseEach(request, errorCode)
    }
  },
})

async function fetchAll(
  plan: FetchPlan,
  request: Request,
  context: HandlerContext,
): Promise<PartitionReadResult[]> {
  const { clock, settings } = context.broker
  const { resources } = memoryOf(context)
  const arrivedAt = clock.mono()
  let isClosing = false
  const bytesMax = context.broker.throttle.fetchBytesMax(context)
  const limit = Math.min(request.maxBytes, context.broker.config.value('fetch.max.bytes'), bytesMax)
  const bytesMin = Math.min(request.minBytes, limit)
  for (;;) {
    const { fetched, isCut, filledBytes } = await readPartitions(plan.partitions, request, context, limit)
    const bytes = fetchedBytesOf(fetched)
    const loads = fetched.filter(({ pending }) => pending).map(({ pending }) => pending!.retry)
    const isCold = bytes === 0 && loads.length > 0
    const waitMsMax = isCold ? settings.value('remote.fetch.max.wait.ms') : request.maxWaitMs
    const remainingMs = resources.pollWaitMs(!!context.budget, clock.mono() - arrivedAt, waitMsMax)
    const isEnough = bytes > 0 ? filledBytes >= bytesMin || isCut : bytesMin <= 0 && !isCold
    if (isEnough || isClosing || remainingMs <= 0 || fetched.some(isUrgent)) return fetched
    const waitable = new Map<Partition, number>()
    for (const { source, result } of fetched) if (source) waitable.set(source, result.highWatermark)
    if (waitable.size === 0 && loads.length === 0) return fetched
    releaseAll(fetched, context)
    const isFollowing = request.rackId !== '' && awaitCommits(waitable.keys(), context.broker)
    const waitMs = isFollowing ? Math.min(remainingMs, FOLLOWER_WAIT_MS) : remainingMs
    // The first record ends a wait that lacks memory, and shortens one for the bucket.
    const missingBytes = isCut || isCold ? 1 : bytesMin - filledBytes
    const why = await waitForAppend(waitable, waitMs, context.session, clock, loads, missingBytes)
    // One append may wake thousands of fetches.
    if (!resources.scheduler.hasTime(clock.mono()))
      await resources.scheduler.nextTurn(flowOf(Fetch.name, context.session))
    if (context.session.isClosed) return []
    // The broker is closing the connection, so return the records that are available now.
    isClosing = why === 'closed'
  }
}

function namedPartitionsOf({ topics }: Request): number {
  return topics.reduce((sum, { partitions }) => sum + partitions.length, 0)
}

/** Returns whether the client must hear of this result before there are new records. */
function isUrgent({ result, pending }: PartitionReadResult): boolean {
  return (result.errorCode !== 0 && !pending) || result.preferredReadReplica !== undefined
}

function releaseAll(fetched: readonly PartitionReadResult[], context: HandlerContext): void {
  for (const { refs } of fetched) for (const ref of refs) ref.release()
  memoryOf(context).responses.add(-fetchedBytesOf(fetched))
}

/**
 * Returns a response without records, because the client has exceeded its quota. The client repeats the
 * request later. If this was the first request of a session, the session is closed, and the response contains
 * the session id 0 (KIP-219).
 */
function withoutRecords(
  { sessionId, isIncremental }: FetchPlan,
  fetched: readonly PartitionReadResult[],
  throttleTimeMs: number,
  context: HandlerContext,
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
function count({ traffic, bytes, result }: PartitionReadResult): void {
  traffic.fetchRequests++
  traffic.bytesOut += bytes
  if (result.errorCode !== 0) traffic.failedFetchRequests++
}

/** Builds the response. In a session, the response contains only the partitions that have changed. */
function answerOf(plan: FetchPlan, fetched: readonly PartitionReadResult[]): Response {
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
    partition.hadRecords = bytes > 0
    if (plan.isIncremental && !isNews) continue
    const { topic, topicId } = partition
    const key = requestTopicKeyOf(topic, topicId)
    const entry = topics.get(key)
    if (entry) entry.partitions.push(result)
    else topics.set(key, { topic, topicId, partitions: [result] })
  }
  const responses: FetchTopicResult[] = [...topics.values()]
  return { sessionId: plan.sessionId, responses }
}

/** Adds the addresses of the brokers that lead partitions which the client has fetched here (KIP-951). */
function withEndpoints(response: Response, context: HandlerContext): Response {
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
    partitions: partitions.map(({ partition }) => errorResult(partition, errorCode)),
  }))
  return { responses }
}
