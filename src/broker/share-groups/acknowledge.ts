/** The parts that ShareFetch and ShareAcknowledge have in common: the session, and the acknowledgements. */

import { addToList } from '../../base/collections/maps.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import {
  type AcknowledgementBatch,
  readAcknowledgements,
} from '../../coordinator/delivery/acknowledgements.ts'
import type { AcquiredRecords } from '../../coordinator/delivery/share-partition.ts'
import { requireStorable } from '../../coordinator/groups/heartbeat/record-format.ts'
import { requireValidMemberId } from '../../coordinator/groups/share/share-requests.ts'
import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import type { ShareAcknowledge } from '../../protocol/messages/share-acknowledge.ts'
import type { RequestOf } from '../../protocol/schema.ts'
import { AclOperation } from '../../security/acl.ts'
import { requireGroupRight, requireTopicIdRight } from '../requests/access.ts'
import { currentLeaderOf, endpointsOf } from '../requests/current-leader.ts'
import { wireErrorOf } from '../requests/wire-error.ts'
import type { ShareContext } from './share-context.ts'
import { sessionPartitionKey } from './share-sessions.ts'

type Batches = readonly AcknowledgementBatch[]

/** ShareFetch has these fields too. */
type ShareRequest = RequestOf<typeof ShareAcknowledge>

export interface ShareRequester {
  readonly groupId: string
  readonly memberId: string
}

export interface TopicIdPartition {
  readonly topicId: string
  readonly index: number
}

const UNKNOWN_LEADER = { leaderId: -1, leaderEpoch: -1 }
const NOTHING: readonly never[] = []

/** One partition in a response. Hot path: copying such objects by spreading them took a tenth of the time. */
export class SharePartitionResult implements TopicIdPartition {
  readonly topicId: string
  readonly partitionIndex: number
  errorCode: number = ErrorCode.NONE
  errorMessage: string | null = null
  acknowledgeErrorCode: number = ErrorCode.NONE
  acknowledgeErrorMessage: string | null = null
  currentLeader = UNKNOWN_LEADER
  records: readonly Buffer[] = NOTHING
  acquiredRecords: readonly AcquiredRecords[] = NOTHING

  constructor(topicId: string, index: number) {
    this.topicId = topicId
    this.partitionIndex = index
  }

  get index(): number {
    return this.partitionIndex
  }
}

/** Returns the group and the member of a request. Throws unless the client may read for that group. */
export function requireShareRequester(
  { groupId, memberId }: ShareRequest,
  context: ShareContext,
): ShareRequester {
  if (!groupId) throw new KafkaError('INVALID_REQUEST', 'The groupId is empty.')
  requireMemberRight(groupId, context)
  requireValidMemberId(memberId)
  requireStorable('group', [groupId])
  return { groupId, memberId: memberId! }
}

export function requireMemberRight(groupId: string, context: ShareContext): void {
  if (context.broker.authorizer) requireGroupRight(context, AclOperation.READ, groupId)
}

/** Returns a partition that the client may read, and that this broker leads. */
export function requireLedPartition({ topicId, index }: TopicIdPartition, context: ShareContext): Partition {
  requireTopicIdRight(context, AclOperation.READ, topicId)
  const partition = context.broker.cluster.partitions.requireById(topicId, index)
  partition.requireLeader(-1)
  return partition
}

export function hasAcknowledgements({ topics }: ShareRequest): boolean {
  return topics.some(({ partitions }) => partitions.some(one => one.acknowledgementBatches.length > 0))
}

/**
 * Carries out the acknowledgements of a request. Resolves when they are durable, with the outcome for each
 * partition that has any, by `sessionPartitionKey`.
 */
export async function acknowledge(
  request: ShareRequest,
  sender: ShareRequester,
  context: ShareContext,
): Promise<Map<string, SharePartitionResult>> {
  const results = new Map<string, SharePartitionResult>()
  const entriesOf = new Map<SharePartitionResult, Batches[]>()
  for (const { topicId, partitions } of request.topics) {
    for (const { partitionIndex, acknowledgementBatches } of partitions) {
      if (acknowledgementBatches.length === 0) continue
      const key = sessionPartitionKey(topicId, partitionIndex)
      const result = results.get(key) ?? new SharePartitionResult(topicId, partitionIndex)
      results.set(key, result)
      addToList(entriesOf, result, acknowledgementBatches)
    }
  }
  const carryOut = async (result: SharePartitionResult, batches: Batches) => {
    try {
      await acknowledgeIn(result, batches, request.isRenewAck, sender, context)
    } catch (error) {
      Object.assign(result, wireErrorOf(error, context.broker))
    }
  }
  const work = []
  for (const [result, entries] of entriesOf) {
    if (work.length > 0) await context.broker.foregroundWork.pause()
    work.push(carryOut(result, joined(entries)))
  }
  await Promise.all(work)
  return results
}

/**
 * Joins the entries that a request has for one partition, in any order. Copies count once. Kafka reports
 * success too, but carries out only the last entry, and so delivers accepted records again.
 */
function joined(entries: Batches[]): Batches {
  if (entries.length === 1) return entries[0]!
  entries.sort((a, b) => a[0]!.firstOffset - b[0]!.firstOffset)
  const texts = entries.map(entry => JSON.stringify(entry))
  return entries.filter((_, at) => texts[at] !== texts[at - 1]).flat()
}

function acknowledgeIn(
  place: TopicIdPartition,
  batches: Batches,
  isRenewAck: boolean,
  { groupId, memberId }: ShareRequester,
  context: ShareContext,
): Promise<void> | undefined {
  const acknowledgements = readAcknowledgements(batches, isRenewAck)
  const queue = context.broker.shareGroups.queues.find(groupId, requireLedPartition(place, context))
  if (!queue) throw new KafkaError('INVALID_RECORD_STATE', 'The member has no locks in this partition.')
  queue.change((core, now) => core.acknowledge(memberId, acknowledgements, now))
  queue.offer()
  // Offsets below the start change nothing, but their response waits too: the start may not be durable yet.
  return acknowledgements.every(({ type }) => type === 'renew') ? undefined : queue.saved()
}

/** Groups the results of partitions by topic, and names their new leaders (KIP-951). */
export function shareResultsByTopic(results: Iterable<SharePartitionResult>, context: ShareContext) {
  const responses = []
  const moved = []
  for (const [topicId, partitions] of Map.groupBy(results, result => result.topicId)) {
    responses.push({ topicId, partitions })
    for (const result of partitions) {
      const errorCode = result.errorCode || result.acknowledgeErrorCode
      const leader =
        errorCode && currentLeaderOf(errorCode, { topic: '', topicId, index: result.index }, context)
      if (leader) moved.push(Object.assign(result, { currentLeader: leader }))
    }
  }
  return { responses, nodeEndpoints: endpointsOf(moved, context) ?? NOTHING }
}
