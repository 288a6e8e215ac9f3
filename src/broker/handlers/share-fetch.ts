/**
 * ShareFetch: carries out the acknowledgements of a share group's member, and then locks records for it and
 * returns them (KIP-932). The response leaves when the acknowledgements are durable.
 *
 * v2 can ask for an exact number of records (KIP-1206), and can renew locks (KIP-1222).
 */

import { requireValidRequest } from '../../coordinator/groups/heartbeat/request-checks.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { ShareFetch } from '../../protocol/messages/share-fetch.ts'
import type { RequestOf } from '../../protocol/schema.ts'
import { readPartitionsMax, requireFewPartitions } from '../admin/partition-count.ts'
import type { HandlerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'
import { waitForAppend } from '../fetching/waiting-fetches.ts'
import { memoryOf } from '../requests/request-context.ts'
import { wireErrorOf } from '../requests/wire-error.ts'
import {
  acknowledge,
  hasAcknowledgements,
  requireShareRequester,
  SharePartitionResult,
  type ShareRequester,
  shareResultsByTopic,
} from '../share-groups/acknowledge.ts'
import { RECORD_LIMIT, ShareAcquisition } from '../share-groups/share-acquisition.ts'
import {
  CLOSE_EPOCH,
  OPEN_EPOCH,
  type ShareSession,
  sessionPartitionKey,
} from '../share-groups/share-sessions.ts'

type Request = RequestOf<typeof ShareFetch>

export const shareFetch = handler(ShareFetch, {
  versions: [1, 2],
  kind: 'poll',
  notes: 'Responds as soon as one record is available, even if minBytes is larger.',
  impliedEntries: ({ groupId, memberId }, { broker }) =>
    broker.shareGroups.sessions.find(groupId ?? '', memberId ?? '')?.partitions.size ?? 0,
  async handle(request, context) {
    const { broker, session: connection } = context
    try {
      return await serve(request, context)
    } catch (error) {
      const refusal = wireErrorOf(error, broker)
      // Clients ask again at once.
      if (refusal.errorCode === ErrorCode.SHARE_SESSION_LIMIT_REACHED)
        await waitForAppend(
          new Map(),
          memoryOf(context).resources.pollWaitMs(!!context.budget, 0, request.maxWaitMs),
          connection,
          broker.clock,
        )
      return { ...refusal, acquisitionLockTimeoutMs: 0, responses: [], nodeEndpoints: [] }
    }
  },
})

async function serve(request: Request, context: HandlerContext) {
  const { sessions, queues } = context.broker.shareGroups
  const sender = requireShareRequester(request, context)
  const session = sessionOf(request, sender, context)
  const acquisition = new ShareAcquisition(request, session, context)
  const isClosing = request.shareSessionEpoch === CLOSE_EPOCH
  const fetches = !isClosing && !request.isRenewAck
  // The log is read while the acknowledgements are being stored. But fetches that wait go first, because they
  // could send the records at once.
  const yields = session.partitions.values().some(({ queue }) => queue?.hasWaiters)
  const acknowledging = acknowledge(request, sender, context)
  if (yields) await acknowledging
  const [acknowledged] = await Promise.all([acknowledging, fetches && acquisition.run()])
  if (isClosing) await sessions.close(session)
  else if (fetches) await acquisition.finish()
  const { results, throttleTimeMs, hasSuspect, mustDrain } = acquisition
  for (const [key, { topicId, index, errorCode, errorMessage }] of acknowledged) {
    const result = results.get(key) ?? new SharePartitionResult(topicId, index)
    result.acknowledgeErrorCode = errorCode
    result.acknowledgeErrorMessage = errorMessage
    results.set(key, result)
  }
  const { responses, nodeEndpoints } = shareResultsByTopic(results.values(), context)
  const { lockMs, deliveryLimit, retriesForever } = queues.settingsOf(sender.groupId)
  // Other clients would ignore these fields, and so keep the abandoned records from our workers.
  const isOurs = fetches && context.session.software.name === 'loggerhead' && !context.session.release
  const reads = (topicId: string, index: number) =>
    session.partitions.get(sessionPartitionKey(topicId, index))?.queue !== undefined
  return {
    throttleTimeMs,
    errorCode: ErrorCode.NONE,
    acquisitionLockTimeoutMs: lockMs,
    responses,
    nodeEndpoints,
    hasSuspect,
    mustDrain,
    deliveryLimit: !isOurs ? 0 : retriesForever ? -1 : deliveryLimit,
    abandonedRecords: isOurs ? queues.abandoned.take(sender.groupId, reads) : [],
  }
}

/** Opens or finds the session of a request, and brings its partitions up to date. */
function sessionOf(
  request: Request,
  { groupId, memberId }: ShareRequester,
  context: HandlerContext,
): ShareSession {
  const { shareGroups, config } = context.broker
  const { sessions } = shareGroups
  const { shareSessionEpoch: epoch, shareAcquireMode, maxWaitMs, minBytes, maxBytes, maxRecords } = request
  requireValidRequest(
    shareAcquireMode === 0 || shareAcquireMode === RECORD_LIMIT,
    'The shareAcquireMode is unknown.',
  )
  const fetchesNothing = maxWaitMs === 0 && minBytes === 0 && maxBytes === 0 && maxRecords === 0
  requireValidRequest(
    !request.isRenewAck || fetchesNothing,
    'With isRenewAck, the wait, the sizes and maxRecords must be 0.',
  )
  requireValidRequest(
    epoch !== OPEN_EPOCH || !hasAcknowledgements(request),
    'A request that opens a session cannot contain acknowledgements.',
  )
  const named = request.topics.reduce((sum, { partitions }) => sum + partitions.length, 0)
  requireFewPartitions(named, config)
  const session =
    epoch === OPEN_EPOCH
      ? sessions.open(groupId, memberId, context.session)
      : sessions.resume(groupId, memberId, epoch, context.session)
  if (epoch === CLOSE_EPOCH) return session
  for (const { topicId, partitions } of request.topics)
    for (const { partitionIndex } of partitions) sessions.add(session, topicId, partitionIndex)
  for (const { topicId, partitions } of request.forgottenTopicsData)
    for (const index of partitions) sessions.forget(session, sessionPartitionKey(topicId, index))
  if (session.partitions.size > readPartitionsMax(config)) {
    const { size } = session.partitions
    void sessions.close(session)
    requireFewPartitions(size, config)
  }
  return session
}
