/**
 * TxnOffsetCommit: stores offsets of a group that count when the producer commits its transaction (KIP-447).
 */

import { ErrorCode } from '../../protocol/errors.ts'
import { GROUP_TOPIC } from '../../protocol/internal/topic-names.ts'
import { TxnOffsetCommit, type TxnOffsetCommitTopic } from '../../protocol/messages/txn-offset-commit.ts'
import { AclOperation } from '../../security/acl.ts'
import type { HandlerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'
import { groupContextOf } from '../groups/group-context.ts'
import {
  blobLogOf,
  isBlobLog,
  isGrantedOnTopic,
  requireGroupRight,
  requireTransactionRight,
} from '../requests/access.ts'
import { wireErrorOf } from '../requests/wire-error.ts'
import { admissionError } from '../transactions/admission-error.ts'

/** The first version in which the group's coordinator adds the offsets to the transaction. */
const ADDS_PARTITION_SINCE = 5
/** The first version of clients that know TRANSACTION_ABORTABLE. */
const KNOWS_ABORTABLE_SINCE = 4
/** The first version that names topics by their ids (KIP-1319). */
const TOPIC_IDS_SINCE = 6

export const txnOffsetCommit = handler(TxnOffsetCommit, {
  versions: [0, 6],
  async handle(request, context) {
    const { broker, version } = context
    const { groupId, transactionalId, topics } = request
    try {
      requireTransactionRight(context, AclOperation.WRITE, transactionalId)
      requireGroupRight(context, AclOperation.READ, groupId)
    } catch (error) {
      return { topics: refused(topics, wireErrorOf(error, broker).errorCode) }
    }
    const isReadable = ({ name, topicId }: TxnOffsetCommitTopic) => {
      const known = version >= TOPIC_IDS_SINCE ? broker.cluster.metadata.findTopicById(topicId)?.name : name
      // The relay of a bucket keeps its position on the bucket's topic, which nobody may read.
      if (known === blobLogOf(request.groupId) && isBlobLog(broker, known)) return true
      return known === undefined || isGrantedOnTopic(context, AclOperation.READ, known)
    }
    const readable = topics.filter(isReadable)
    const answer = await broker.groups.commitInTransaction(
      { ...request, topics: readable },
      groupContextOf(context),
      () => admit(request, context),
    )
    const found = new Map(readable.map((topic, i) => [topic, answer.topics[i]!]))
    const { TOPIC_AUTHORIZATION_FAILED } = ErrorCode
    return {
      topics: topics.map(topic => {
        const result = found.get(topic) ?? refused([topic], TOPIC_AUTHORIZATION_FAILED)[0]!
        return {
          ...result,
          partitions: result.partitions.map(one => ({ ...one, errorCode: codeFor(one, version) })),
        }
      }),
    }
  },
})

async function admit(
  request: { groupId: string; transactionalId: string; producerId: number; producerEpoch: number },
  { broker, version }: HandlerContext,
): Promise<void> {
  const index = broker.groups.coordinatorPartition(request.groupId)
  const partition = broker.cluster.partitions.require(GROUP_TOPIC, index)
  const addsPartition = version >= ADDS_PARTITION_SINCE
  try {
    await broker.participants.admit(partition, request.transactionalId, request, addsPartition)
  } catch (error) {
    throw admissionError(error, {
      addsPartition,
      knowsAbortable: version >= KNOWS_ABORTABLE_SINCE,
      whileAway: 'COORDINATOR_NOT_AVAILABLE',
    })
  }
}

function refused(topics: readonly TxnOffsetCommitTopic[], errorCode: number) {
  return topics.map(({ name, topicId, partitions }) => ({
    name,
    topicId,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
  }))
}

/**
 * Converts an error for the client. Clients before version 2 would give up after
 * COORDINATOR_LOAD_IN_PROGRESS.
 */
function codeFor({ errorCode }: { errorCode: number }, version: number): number {
  const isLoading = errorCode === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS && version < 2
  return isLoading ? ErrorCode.COORDINATOR_NOT_AVAILABLE : errorCode
}
