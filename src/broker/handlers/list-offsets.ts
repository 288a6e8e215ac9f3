/**
 * ListOffsets: finds the first offset whose record has a given timestamp or a later one.
 *
 * Negative timestamps have a special meaning:
 *
 *   −1       the end of the log. For read-committed clients, this is the last stable offset (KIP-98)
 *   −2       the start of the log
 *   −3       the record with the largest timestamp (since v7)
 *   −4       the start of the local log (since v8)
 *   −5       the last offset in the bucket (since v9). Without tiering, the result is −1
 *   −6       the first offset that waits for its upload (since v11). Without tiering, the result is −1
 *
 * From v4, the request contains a leader epoch, which is checked. From v10, it may limit the time for a
 * search in the bucket.
 */

import { withTimeout } from '../../base/clock.ts'
import { requireIsolationLevel } from '../../cluster/partitions/partition.ts'
import { KafkaError } from '../../protocol/errors.ts'
import {
  ListOffsets,
  type ListOffsetsPartition,
  type ListOffsetsTopic,
} from '../../protocol/messages/list-offsets.ts'
import type { RequestOf } from '../../protocol/schema.ts'
import { requireFewPartitions } from '../admin/partition-count.ts'
import type { HandlerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'
import { budgetOf } from '../requests/metered-request.ts'
import { mergeRepeatedPartitions, repeatedIn } from '../requests/repeated-partitions.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const listOffsets = handler(ListOffsets, {
  versions: [1, 11],
  async handle(request, context) {
    const { broker } = context
    const count = request.topics.reduce((sum, { partitions }) => sum + partitions.length, 0)
    try {
      requireFewPartitions(count, broker.config)
    } catch (error) {
      return { topics: refuseEach(request.topics, wireErrorOf(error, broker).errorCode) }
    }
    const places = request.topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex }) => placeOf(name, partitionIndex)),
    )
    const repeated = repeatedIn(places)
    const budget = budgetOf(context)
    const topics = budget.startEach(
      mergeRepeatedPartitions(request.topics),
      async ({ name, partitions }) => ({
        name,
        partitions: await budget.startEach(partitions, query =>
          answer(name, query, request, repeated, context),
        ),
      }),
    )
    return { topics: await topics }
  },
})

function refuseEach(topics: readonly ListOffsetsTopic[], errorCode: number) {
  return topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
  }))
}

async function answer(
  topic: string,
  query: ListOffsetsPartition,
  { isolationLevel: isolation, timeoutMs, includeGaps }: RequestOf<typeof ListOffsets>,
  repeated: ReadonlySet<string>,
  { broker, version }: HandlerContext,
) {
  const { partitionIndex, timestamp } = query
  try {
    requireIsolationLevel(isolation)
    if (repeated.has(placeOf(topic, partitionIndex)))
      throw new KafkaError('INVALID_REQUEST', 'the request lists a partition twice')
    requireKnownTime(timestamp, version)
    const partition = broker.cluster.partitions.require(topic, partitionIndex)
    partition.requireLeader(query.currentLeaderEpoch, 'OFFSET_NOT_AVAILABLE')
    await partition.replica.confirm()
    const own = includeGaps && {
      gaps: broker.cluster.metadata.gaps.of(partition.topicId, partitionIndex),
      isHeld: partition.tier?.heldAt !== undefined,
    }
    const lookup = partition.offsetAt(timestamp, isolation)
    if (!partition.tier) return { partitionIndex, errorCode: 0, ...own, ...(await lookup) }
    const limitMs =
      timeoutMs > 0 ? timeoutMs : broker.settings.value('remote.list.offsets.request.timeout.ms')
    const late = () => new KafkaError('REQUEST_TIMED_OUT', `the offset lookup took more than ${limitMs} ms`)
    const found = await withTimeout(broker.clock, limitMs, lookup, late, 'list-offsets')
    return { partitionIndex, errorCode: 0, ...own, ...found }
  } catch (error) {
    return { partitionIndex, errorCode: wireErrorOf(error, broker).errorCode }
  }
}

const placeOf = (topic: string, partitionIndex: number) => `${partitionIndex} ${topic}`

/** The first version of ListOffsets that supports each special timestamp. */
const SPECIAL_TIMES_SINCE = new Map([
  [-1, 0],
  [-2, 0],
  [-3, 7],
  [-4, 8],
  [-5, 9],
  [-6, 11],
])

function requireKnownTime(timestamp: number, version: number): void {
  if (timestamp >= 0 || version >= (SPECIAL_TIMES_SINCE.get(timestamp) ?? Infinity)) return
  throw new KafkaError(
    'UNSUPPORTED_VERSION',
    `version ${version} does not support the timestamp ${timestamp}`,
  )
}
