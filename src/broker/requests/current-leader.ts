/**
 * Tells clients in an error response who leads a partition now, so that they need no Metadata request to find
 * out (KIP-951).
 */

import { ErrorCode } from '../../protocol/errors.ts'
import { ZERO_UUID } from '../../protocol/schema.ts'
import { brokerAddresses } from './broker-addresses.ts'
import type { RequestContext } from './request-context.ts'

export interface CurrentLeader {
  readonly leaderId: number
  readonly leaderEpoch: number
}

/** Returns the leader of a partition, if the client has used the wrong one and a leader is known. */
export function currentLeaderOf(
  errorCode: number,
  { topic, topicId, index }: { topic: string; topicId: string; index: number },
  { broker: { cluster } }: RequestContext,
): CurrentLeader | undefined {
  const isAboutLeader =
    errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER || errorCode === ErrorCode.FENCED_LEADER_EPOCH
  if (!isAboutLeader) return undefined
  const { metadata } = cluster
  const image = topicId === ZERO_UUID ? metadata.findTopic(topic) : metadata.findTopicById(topicId)
  if (!image?.partitions[index]) return undefined
  const { leaderId, leaderEpoch } = cluster.leadershipForClients(image, index)
  return leaderId === -1 ? undefined : { leaderId, leaderEpoch }
}

/** Returns the addresses of the leaders that a response names, or undefined if it names none. */
export function endpointsOf(
  responses: Iterable<{ readonly currentLeader?: { readonly leaderId?: number } }>,
  context: RequestContext,
) {
  let leaders: Set<number> | undefined
  for (const { currentLeader } of responses) {
    if (currentLeader) leaders = (leaders ?? new Set()).add(currentLeader.leaderId!)
  }
  return leaders && brokerAddresses(context).filter(({ nodeId }) => leaders.has(nodeId))
}
