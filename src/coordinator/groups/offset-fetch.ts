/** Reads the committed offsets of a group for OffsetFetch. */

import { ErrorCode } from '../../protocol/errors.ts'
import type {
  OffsetFetchGroup,
  OffsetFetchGroupResult,
  OffsetFetchTopicResult,
} from '../../protocol/messages/offset-fetch.ts'
import { type OffsetGap, pastGap } from '../../protocol/offset-gaps.ts'
import { RequestBudget } from '../../protocol/request-budget.ts'
import { ZERO_UUID } from '../../protocol/schema.ts'
import type { GroupStore } from './group-store.ts'
import { isOfTopic } from './offset-commit.ts'
import type { CommittedOffset } from './record-codec.ts'
import type { TopicDirectory } from './topic-directory.ts'

interface FetchOptions {
  readonly byId: boolean
  readonly needsStable: boolean
  readonly budget?: RequestBudget
  /** Called for each named partition that has no offset. */
  readonly onMissing?: (topic: string, partitionIndex: number) => void
}

/**
 * Returns the offsets of the requested topics, or of all topics if `topics` is null. A partition without a
 * committed offset gets −1. Offsets of a deleted topic with the same name are ignored, even if they are not
 * removed yet.
 *
 * With `needsStable`, a partition gets UNSTABLE_OFFSET_COMMIT while an open transaction may change its offset
 * (KIP-447).
 */
export async function fetchOffsets(
  request: OffsetFetchGroup,
  { byId, needsStable, budget = new RequestBudget(), onMissing }: FetchOptions,
  store: GroupStore,
  topics: TopicDirectory,
  maySee: (topic: string, isNamed: boolean) => boolean = () => true,
): Promise<OffsetFetchGroupResult> {
  const { groupId } = request
  if (request.topics === null) {
    // A transaction may end during the scan, which can have passed its offsets by then. So what is unstable
    // is decided before.
    const unstableBefore = new Set(needsStable ? store.unstableOffsets(groupId).map(nameOf) : [])
    const wasUnstable = (topic: string, partitionIndex: number) =>
      unstableBefore.has(nameOf({ topic, partitionIndex }))
    return { groupId, topics: await fetchAll(groupId, byId, store, topics, maySee, wasUnstable, budget) }
  }
  const isUnstable = (topic: string, partitionIndex: number) =>
    needsStable && store.isUnstable(groupId, topic, partitionIndex)
  const found = budget.answerEach(request.topics, async ({ name, topicId, partitionIndexes }) => {
    const wanted = byId ? topics.findTopicName(topicId) : name
    const wantedId = byId ? topicId : topics.findTopic(name)?.topicId
    if (wanted !== undefined && !maySee(wanted, true)) {
      const { TOPIC_AUTHORIZATION_FAILED } = ErrorCode
      return { name, topicId, partitions: refusedOffsets({ partitionIndexes }, TOPIC_AUTHORIZATION_FAILED) }
    }
    const partitions = budget.answerEach(partitionIndexes, async partitionIndex => {
      if (wanted === undefined) return answer(partitionIndex, undefined, ErrorCode.UNKNOWN_TOPIC_ID)
      if (isUnstable(wanted, partitionIndex)) return unstable(partitionIndex)
      const committed = await store.find(groupId, wanted, partitionIndex)
      const isStale = committed && wantedId !== undefined && !isOfTopic(committed, wantedId)
      if (committed && !isStale)
        return answer(partitionIndex, beyondGap(committed, topics.gapsOf(wanted, partitionIndex)))
      onMissing?.(wanted, partitionIndex)
      return answer(partitionIndex, undefined)
    })
    return { name, topicId, partitions: await partitions }
  })
  return { groupId, topics: await found }
}

async function fetchAll(
  groupId: string,
  byId: boolean,
  store: GroupStore,
  topics: TopicDirectory,
  maySee: (topic: string, isNamed: boolean) => boolean,
  isUnstable: (topic: string, partitionIndex: number) => boolean,
  budget: RequestBudget,
): Promise<OffsetFetchTopicResult[]> {
  const results = new Map<string, OffsetFetchTopicResult & { partitions: ReturnType<typeof answer>[] }>()
  for await (const { topic, partitionIndex, committed } of store.offsets(groupId)) {
    await budget.pause()
    if (!maySee(topic, false)) continue
    const presentId = topics.findTopic(topic)?.topicId
    // If clients use topic ids, the response cannot contain a deleted topic, because its id is unknown.
    if (presentId === undefined ? byId : !isOfTopic(committed, presentId)) continue
    const result = results.getOrInsertComputed(topic, () => ({
      name: topic,
      topicId: byId ? presentId : ZERO_UUID,
      partitions: [],
    }))
    result.partitions.push(
      budget.charge(
        isUnstable(topic, partitionIndex)
          ? unstable(partitionIndex)
          : answer(partitionIndex, beyondGap(committed, topics.gapsOf(topic, partitionIndex))),
      ),
    )
  }
  return [...results.values()]
}

/**
 * Reports an offset in a gap as the end of that gap, because tools take its distance from the end of the log
 * for the lag. With its old leader epoch, a consumer would conclude that the log was truncated (KIP-320).
 */
function beyondGap(committed: CommittedOffset, gaps: readonly OffsetGap[]): CommittedOffset {
  const offset = pastGap(gaps, committed.offset)
  return offset === committed.offset ? committed : { ...committed, offset, leaderEpoch: -1 }
}

function nameOf({ topic, partitionIndex }: { topic: string; partitionIndex: number }): string {
  return `${topic}-${partitionIndex}`
}

function unstable(partitionIndex: number) {
  return answer(partitionIndex, undefined, ErrorCode.UNSTABLE_OFFSET_COMMIT)
}

function answer(
  partitionIndex: number,
  committed: CommittedOffset | undefined,
  errorCode: number = ErrorCode.NONE,
) {
  return {
    partitionIndex,
    committedOffset: committed?.offset ?? -1,
    committedLeaderEpoch: committed?.leaderEpoch ?? -1,
    metadata: committed?.metadata ?? '',
    errorCode,
  }
}

/**
 * Returns the partitions of a topic, all with the same error code. Used for versions of OffsetFetch that have
 * no error code for the whole response.
 */
export function refusedOffsets(
  { partitionIndexes }: { partitionIndexes: readonly number[] },
  errorCode: number,
) {
  return partitionIndexes.map(partitionIndex => ({
    partitionIndex,
    committedOffset: -1,
    metadata: '',
    errorCode,
  }))
}
