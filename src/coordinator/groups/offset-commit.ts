/** Converts an OffsetCommit request to records, and the result to a response. */
import { errorCodeOf } from '../../protocol/error-code-of.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { KeyedRecord } from '../../protocol/logged-entry.ts'
import type { OffsetCommit, OffsetCommitPartition } from '../../protocol/messages/offset-commit.ts'
import { type RequestOf, ZERO_UUID } from '../../protocol/schema.ts'
import { appendErrorCode } from '../runtime.ts'
import type { CommittedPartition } from './group.ts'
import { type CommittedOffset, offsetRecord } from './record-codec.ts'
import type { TopicDirectory } from './topic-directory.ts'

export function hasPartition(topics: TopicDirectory, topic: string, partitionIndex: number): boolean {
  return partitionIndex >= 0 && partitionIndex < (topics.findTopic(topic)?.partitions ?? 0)
}

/**
 * Returns whether an offset was committed for this topic, and not for a deleted topic with the same name. Old
 * records have no topic id, so their offsets count for any topic with this name.
 */
export function isOfTopic(committed: CommittedOffset, topicId: string): boolean {
  return committed.topicId === topicId || committed.topicId === ZERO_UUID
}

export type CommitRequest = Pick<RequestOf<typeof OffsetCommit>, 'groupId' | 'retentionTimeMs' | 'topics'>

export interface CommitPlan {
  records: KeyedRecord[]
  /** The partition of each record. */
  partitions: CommittedPartition[]
  /**
   * Error codes by the position of the topic and of the partition in the request. They contain only errors
   * that are known before the append.
   */
  errorCodes: number[][]
}

/** Each record repeats the group id, so a small request could otherwise become a gigabyte of keys. */
const KEYS_BYTES_MAX = 16 << 20

/** Returns the records for valid offsets, and error codes for the others. */
export function planCommit(
  request: CommitRequest,
  byId: boolean,
  topics: TopicDirectory,
  metadataLengthMax: number,
  wallMs: number,
): CommitPlan {
  const records: KeyedRecord[] = []
  const partitions: CommittedPartition[] = []
  const errorCodes = request.topics.map(topic => {
    const name = byId ? topics.findTopicName(topic.topicId) : topic.name
    if (name === undefined) return topic.partitions.map(() => ErrorCode.UNKNOWN_TOPIC_ID)
    const found = topics.findTopic(name)
    return topic.partitions.map(partition => {
      const { partitionIndex } = partition
      if (found === undefined || !hasPartition(topics, name, partitionIndex)) {
        return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
      }
      if ((partition.committedMetadata?.length ?? 0) > metadataLengthMax)
        return ErrorCode.OFFSET_METADATA_TOO_LARGE
      if (records.length * request.groupId.length > KEYS_BYTES_MAX)
        return ErrorCode.INVALID_COMMIT_OFFSET_SIZE
      const committed = toCommitted(partition, request.retentionTimeMs, found.topicId, wallMs)
      records.push(offsetRecord(request.groupId, name, partitionIndex, committed))
      partitions.push({ topic: name, topicId: found.topicId, partitionIndex })
      return ErrorCode.NONE
    })
  })
  return { records, partitions, errorCodes }
}

function toCommitted(
  partition: OffsetCommitPartition,
  retentionTimeMs: number,
  topicId: string,
  wallMs: number,
): CommittedOffset {
  return {
    offset: partition.committedOffset,
    leaderEpoch: partition.committedLeaderEpoch,
    metadata: partition.committedMetadata ?? '',
    commitTimestamp: wallMs,
    expireTimestamp: retentionTimeMs < 0 ? -1 : Math.min(wallMs + retentionTimeMs, Number.MAX_SAFE_INTEGER),
    topicId,
  }
}

/** Builds the response. Partitions that have no error in `refused` get `errorCode`. */
export function commitResponse(request: CommitRequest, errorCode: number, refused?: number[][]) {
  return {
    topics: request.topics.map(({ name, topicId, partitions }, i) => ({
      name,
      topicId,
      partitions: partitions.map(({ partitionIndex }, j) => ({
        partitionIndex,
        errorCode: refused?.[i]?.[j] || errorCode,
      })),
    })),
  }
}

/** Returns the error code for a commit whose append has failed. */
export function commitErrorCode(error: unknown): number {
  return isSizeError(errorCodeOf(error)) ? ErrorCode.INVALID_COMMIT_OFFSET_SIZE : appendErrorCode(error)
}

function isSizeError(code: number): boolean {
  return (
    code === ErrorCode.RECORD_LIST_TOO_LARGE ||
    code === ErrorCode.MESSAGE_TOO_LARGE ||
    code === ErrorCode.INVALID_FETCH_SIZE
  )
}
