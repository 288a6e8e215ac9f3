/**
 * Applies errors to ShareFetch and ShareAcknowledge, which belong to a session.
 *
 * An error for some partitions must not end the session. So the handler gets the request even if no partition
 * is left, and counts its epoch. A refused partition gets no records, and loses its acknowledgements.
 */

import { ShareAcknowledge } from '../../protocol/messages/share-acknowledge.ts'
import { ShareFetch } from '../../protocol/messages/share-fetch.ts'
import type { AnyApi, RequestOf } from '../../protocol/schema.ts'
import type { KafkaCall } from '../dispatch/broker-context.ts'
import type { AnyBody } from '../requests/request-context.ts'
import { mergeRefused, type ResponseError, splitRequest } from '../requests/response-error.ts'
import { OPEN_EPOCH, type ShareSession } from '../share-groups/share-sessions.ts'

type Request = RequestOf<typeof ShareFetch>
type Topics = readonly { topicId: string; partitions: readonly { partitionIndex: number }[] }[]

export function hasShareSession(api: AnyApi): boolean {
  return api.key === ShareFetch.key || api.key === ShareAcknowledge.key
}

/** Returns a ShareFetch request that names all partitions of its session, so that faults can see them. */
export function withSessionPartitions(call: KafkaCall): AnyBody {
  const request = call.request as Request
  const session = request.shareSessionEpoch > OPEN_EPOCH && !request.isRenewAck ? sessionOf(call) : undefined
  const isNamed = (id: string, index: number) =>
    placesOf(request.topics).some(place => place.topicId === id && place.index === index) ||
    request.forgottenTopicsData.some(
      ({ topicId, partitions }) => topicId === id && partitions.includes(index),
    )
  const added = [...(session?.partitions.values() ?? [])]
    .filter(({ topicId, index }) => !isNamed(topicId, index))
    .map(({ topicId, index }) => ({
      topicId,
      partitions: [{ partitionIndex: index, acknowledgementBatches: [] }],
    }))
  return { ...request, topics: [...request.topics, ...added] }
}

/** Serves a request without the partitions that get errors. The handler is called in this turn. */
export async function shareResponseTo(call: KafkaCall, refusals: readonly ResponseError[]): Promise<AnyBody> {
  const whole = refusals.find(({ depth }) => depth === 0)
  if (whole) return splitRequest(whole, call.request).response
  let rest = call.request
  const refused = refusals.map(refusal => {
    const parts = splitRequest(refusal, rest)
    rest = parts.rest ?? { ...rest, topics: [] }
    return parts.response
  })
  const places = refused.flatMap(({ responses }) => placesOf(responses as Topics))
  const isFetch = call.api.key === ShareFetch.key
  if (isFetch) {
    const hidden = places.map(({ topicId, index }) => ({ topicId, partitions: [index] }))
    rest = {
      ...rest,
      maxWaitMs: 0,
      forgottenTopicsData: [...(rest as Request).forgottenTopicsData, ...hidden],
    }
  }
  const served = (await call.handle(rest))!
  if (served.errorCode) return served
  const session = isFetch ? sessionOf(call) : undefined
  // The client has not forgotten them.
  if (session)
    for (const { topicId, index } of places)
      call.context.broker.shareGroups.sessions.add(session, topicId, index)
  const { shape } = refusals[0]!
  return refused.reduce(
    (body, part) =>
      mergeRefused(shape, body, isFetch ? withAcknowledgeErrors(part, call.request as Request) : part),
    served,
  )
}

/** ShareFetch reports the outcome of acknowledgements in a field of its own. */
function withAcknowledgeErrors(response: AnyBody, { topics }: Request): AnyBody {
  const isAcknowledged = (id: string, index: unknown) =>
    topics.some(
      ({ topicId, partitions }) =>
        topicId === id &&
        partitions.some(one => one.partitionIndex === index && one.acknowledgementBatches.length > 0),
    )
  const responses = (response.responses as { topicId: string; partitions: AnyBody[] }[]).map(
    ({ topicId, partitions }) => ({
      topicId,
      partitions: partitions.map(one => ({
        ...one,
        acknowledgeErrorCode: isAcknowledged(topicId, one.partitionIndex) ? one.errorCode : 0,
      })),
    }),
  )
  return { ...response, responses }
}

function sessionOf({ request, context }: KafkaCall): ShareSession | undefined {
  const { groupId, memberId } = request as Request
  return context.broker.shareGroups.sessions.find(groupId ?? '', memberId ?? '')
}

function placesOf(topics: Topics) {
  return topics.flatMap(({ topicId, partitions }) =>
    partitions.map(({ partitionIndex }) => ({ topicId, index: partitionIndex })),
  )
}
