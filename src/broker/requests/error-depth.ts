/**
 * Decides at which level of a response an error is reported. The level is where Apache Kafka would report the
 * error.
 */
import type { ErrorName } from '../../protocol/errors.ts'
import type { RequestPart } from './response-error.ts'
import type { ResponseShape } from './response-shape.ts'

/**
 * Returns the depth of an error in the response: 0 at the top, 1 in the entries of the outermost list, and so
 * on. Returns undefined if the response has no field for the error.
 *
 * - If the fault is for one topic or partition, the error is in the entry of this topic or partition.
 * - If the error concerns a whole group or session, it is at the highest level that has an error code.
 * - Any other error is in every entry that the request names, as if each of them had failed.
 */
export function errorDepth(
  shape: ResponseShape,
  error: ErrorName,
  part: Pick<RequestPart, 'topic' | 'partition'>,
): number | undefined {
  const depths = [shape.error, ...shape.levels.map(level => level.error)].flatMap((field, depth) =>
    field === undefined ? [] : [depth],
  )
  const firstUnnamed = shape.levels.findIndex(level => level.names === undefined)
  const namedDepth = firstUnnamed < 0 ? shape.levels.length : firstUnnamed
  if (part.partition !== undefined) return depths.find(depth => depth === depthOf(shape, 'partition'))
  if (part.topic !== undefined) {
    const topicDepth = depthOf(shape, 'topic')
    const possible = depths.filter(depth => topicDepth !== undefined && depth >= topicDepth)
    return possible.findLast(depth => depth <= namedDepth) ?? possible[0]
  }
  if (ofTheWhole.has(error)) return depths[0]
  return depths.findLast(depth => depth <= namedDepth) ?? depths[0]
}

/**
 * Returns how deeply the entries for topics or partitions are nested in a response: 1 in the outermost list,
 * 2 in a list within its entries. Returns undefined if the response has no such entries.
 */
export function depthOf(shape: ResponseShape, subject: 'topic' | 'partition'): number | undefined {
  const index = shape.levels.findIndex(level => level.subject === subject)
  return index < 0 ? undefined : index + 1
}

/** Errors that concern a whole request, group or session. */
const ofTheWhole: ReadonlySet<ErrorName> = new Set([
  'CLUSTER_AUTHORIZATION_FAILED',
  'COORDINATOR_LOAD_IN_PROGRESS',
  'COORDINATOR_NOT_AVAILABLE',
  'FENCED_MEMBER_EPOCH',
  'FETCH_SESSION_ID_NOT_FOUND',
  'FETCH_SESSION_TOPIC_ID_ERROR',
  'GROUP_AUTHORIZATION_FAILED',
  'GROUP_ID_NOT_FOUND',
  'ILLEGAL_GENERATION',
  'INVALID_FETCH_SESSION_EPOCH',
  'INVALID_GROUP_ID',
  'INVALID_REQUEST',
  'INVALID_SHARE_SESSION_EPOCH',
  'NON_EMPTY_GROUP',
  'NOT_CONTROLLER',
  'NOT_COORDINATOR',
  'REBALANCE_IN_PROGRESS',
  'REBOOTSTRAP_REQUIRED',
  'SHARE_SESSION_LIMIT_REACHED',
  'SHARE_SESSION_NOT_FOUND',
  'STALE_MEMBER_EPOCH',
  'THROTTLING_QUOTA_EXCEEDED',
  'UNKNOWN_MEMBER_ID',
  'UNSUPPORTED_VERSION',
])
