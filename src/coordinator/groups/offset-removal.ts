/**
 * Removes committed offsets and groups: on request, after a topic was deleted, or when they expire.
 *
 * Each removal appends tombstones to the log. Offsets expire as in Kafka (KIP-211):
 * - A group with members keeps the offsets of the topics that it is subscribed to.
 * - The offsets of an empty group expire when the group has been empty for the retention time.
 * - All other offsets expire when the retention time has passed since their own commit.
 * - An empty group without offsets is removed as well.
 */

import type { AgeOf, RetentionClock } from '../../base/retention-clock.ts'
import type { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import { isCheckpoint } from '../../protocol/internal/checkpoint-groups.ts'
import type { KeyedRecord } from '../../protocol/logged-entry.ts'
import type { OffsetDelete } from '../../protocol/messages/offset-delete.ts'
import { type RequestOf, ZERO_UUID } from '../../protocol/schema.ts'
import type { Group } from './group.ts'
import type { GroupEntry, GroupPartition } from './group-partition.ts'
import type { StoredOffset } from './group-store.ts'
import { hasPartition } from './offset-commit.ts'
import { offsetRecord } from './record-codec.ts'
import { ShareGroup } from './share/share-group.ts'
import type { TopicDirectory } from './topic-directory.ts'

/** Deletes a group and its offsets. Returns NONE or an error code. */
export async function deleteGroupAndOffsets(partition: GroupPartition, groupId: string): Promise<number> {
  const entry = partition.find(groupId)
  if (entry === undefined) return ErrorCode.GROUP_ID_NOT_FOUND
  if (entry.group.state !== 'Empty') return ErrorCode.NON_EMPTY_GROUP
  const { group } = entry
  const remove = () => removeGroup(partition, entry)
  await (group instanceof ShareGroup ? partition.shares.delete(group, undefined, remove) : remove())
  return ErrorCode.NONE
}

async function removeGroup(partition: GroupPartition, entry: GroupEntry): Promise<void> {
  const groupId = entry.group.id
  const read = () =>
    Array.fromAsync(partition.store.offsets(groupId), ({ topic, partitionIndex }) => ({
      topic,
      partitionIndex,
    }))
  await partition.settle(entry, read, offsets => {
    if (partition.find(groupId) !== entry) throw new KafkaError('GROUP_ID_NOT_FOUND')
    if (entry.group.state !== 'Empty') throw new KafkaError('NON_EMPTY_GROUP')
    partition.remove(entry)
    const all = [...offsets, ...partition.store.unstableOffsets(groupId)]
    return [...all.map(offset => tombstone(groupId, offset)), ...entry.group.tombstones()]
  })
}

/** Serves OffsetDelete. Throws the error for the whole request, if there is one. */
export async function serveOffsetDelete(partition: GroupPartition, request: RequestOf<typeof OffsetDelete>) {
  const asked = request.topics.flatMap(({ name, partitions }) =>
    partitions.map(({ partitionIndex }) => ({ topic: name, partitionIndex })),
  )
  const known = asked.filter(offset =>
    hasPartition(partition.world.topics, offset.topic, offset.partitionIndex),
  )
  const wanted = [...new Map(known.map(offset => [nameOf(offset), offset])).values()]
  const errorCodes = await deleteOffsets(partition, request.groupId, wanted)
  const codes = new Map(wanted.map((offset, i) => [nameOf(offset), errorCodes[i]!]))
  const all = asked.map(offset => codes.get(nameOf(offset)) ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  let next = 0
  const topics = request.topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode: all[next++]! })),
  }))
  return { errorCode: ErrorCode.NONE, topics }
}

/**
 * Deletes single offsets, and returns an error code for each. If an offset does not exist, it counts as
 * deleted (OffsetDelete).
 */
async function deleteOffsets(
  partition: GroupPartition,
  groupId: string,
  wanted: readonly { topic: string; partitionIndex: number }[],
): Promise<number[]> {
  const entry = partition.find(groupId)
  if (!entry || entry.group.type === 'share') throw new KafkaError('GROUP_ID_NOT_FOUND')
  const read = async () => {
    const found = wanted.map(({ topic, partitionIndex }) =>
      partition.store.find(groupId, topic, partitionIndex),
    )
    return await Promise.all(found)
  }
  let errorCodes: number[] = []
  await partition.settle(entry, read, found => {
    const { group } = entry
    const knowsTopics = group.type !== 'classic' || group.protocolType === 'consumer'
    if (group.state !== 'Empty' && !knowsTopics) throw new KafkaError('NON_EMPTY_GROUP')
    errorCodes = wanted.map(({ topic }) =>
      group.isSubscribedTo(topic) ? ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC : ErrorCode.NONE,
    )
    // An offset of an open transaction would otherwise appear after its deletion (KAFKA-19164).
    const unstable = new Set(partition.store.unstableOffsets(groupId).map(nameOf))
    const gone = wanted.filter(
      (offset, i) =>
        errorCodes[i] === ErrorCode.NONE && (found[i] !== undefined || unstable.has(nameOf(offset))),
    )
    return gone.map(offset => tombstone(groupId, offset))
  })
  return errorCodes
}

export interface DeletedTopic {
  readonly name: string
  readonly topicId: string
  /** An offset without a topic id that is committed after this time belongs to a new topic. */
  readonly deletedAt: number
}

/**
 * Deletes all offsets of deleted topics, but not those of new topics with the same names. Reads each group
 * once, however many topics there are.
 */
export async function deleteTopicOffsets(
  partition: GroupPartition,
  topics: readonly DeletedTopic[],
  budget: SchedulingGroup,
): Promise<void> {
  const byName = Map.groupBy(topics, ({ name }) => name)
  const onlyName = byName.size === 1 ? topics[0]!.name : undefined
  const isDeleted = ({ topic, committed }: StoredOffset) =>
    byName
      .get(topic)
      ?.some(({ topicId, deletedAt }) =>
        committed.topicId === ZERO_UUID
          ? committed.commitTimestamp <= deletedAt
          : committed.topicId === topicId,
      )
  await forEachGroup(partition, async entry => {
    const { id } = entry.group
    const read = async () => {
      const tombstones: KeyedRecord[] = []
      for await (const offset of partition.store.offsets(id, onlyName))
        if (isDeleted(offset)) tombstones.push(tombstone(id, offset))
      return tombstones
    }
    await partition.settle(entry, read, tombstones => tombstones)
    await budget.pause()
  })
}

/**
 * Removes all offsets and groups that have expired, and offsets of topics that no longer exist. Calls `pause`
 * from time to time, so that other work can run.
 */
export async function expireOffsets(
  partition: GroupPartition,
  topics: TopicDirectory,
  time: RetentionClock,
  pause: () => Promise<void>,
): Promise<void> {
  time.read()
  let seen = 0
  const pauseAfter = async (count: number) => {
    seen += count
    if (seen < SLICE_OFFSETS) return
    seen = 0
    await pause()
  }
  await forEachGroup(partition, async entry => {
    await expireGroup(partition, entry, topics, time.ageOf, pauseAfter)
    await pauseAfter(1)
  })
}

/**
 * Calls `run` for one group after another. If `run` fails for a group, the other groups are still processed,
 * and the first error is thrown at the end.
 */
async function forEachGroup(
  partition: GroupPartition,
  run: (entry: GroupEntry) => Promise<void>,
): Promise<void> {
  const failures: unknown[] = []
  for (const entry of [...partition.groups()]) {
    if (partition.find(entry.group.id) !== entry) continue
    await run(entry).catch(error => failures.push(error))
  }
  if (failures.length > 0) throw failures[0]
}

const EXPIRED =
  'committed offsets have expired (offsets.retention.minutes): a consumer that returns starts from its auto.offset.reset'

async function expireGroup(
  partition: GroupPartition,
  entry: GroupEntry,
  topics: TopicDirectory,
  ageOf: AgeOf,
  pauseAfter: (count: number) => Promise<void>,
): Promise<void> {
  const { id } = entry.group
  const retentionMs = partition.settings.offsetsRetentionMinutes() * 60_000
  const isGoing = (offset: StoredOffset) =>
    isLeftover(offset, topics) || isExpired(entry.group, offset, ageOf, retentionMs)
  const read = async () => {
    const expired: StoredOffset[] = []
    let kept = 0
    for await (const offset of partition.store.offsets(id)) {
      if (isGoing(offset)) expired.push(offset)
      else kept++
      await pauseAfter(1)
    }
    return { expired, kept }
  }
  await partition.settle(entry, read, ({ expired, kept }) => {
    const { group } = entry
    if (partition.find(id) !== entry) return []
    // Members may have joined while the offsets were read. Offsets of the topics that they subscribe to do
    // not expire, so each offset is checked again.
    const going = expired.filter(isGoing)
    const aged = going.filter(offset => !isLeftover(offset, topics))
    if (aged.length > 0)
      partition.logger.warn({ event: 'offsets-expired', group: id, partitions: aged.length }, EXPIRED)
    const tombstones: KeyedRecord[] = going.map(offset => tombstone(group.id, offset))
    const isLeft =
      kept > 0 ||
      going.length < expired.length ||
      group.state !== 'Empty' ||
      group.isInUse ||
      partition.store.unstableOffsets(group.id).length > 0
    if (isLeft) return tombstones
    partition.remove(entry)
    return [...tombstones, ...group.tombstones()]
  })
}

/** Returns whether the topic for which the offset was committed no longer exists. */
function isLeftover({ topic, committed: { topicId } }: StoredOffset, topics: TopicDirectory): boolean {
  if (topicId === ZERO_UUID) return topics.findTopic(topic) === undefined
  return topics.findTopicName(topicId) === undefined
}

function isExpired(group: Group, offset: StoredOffset, ageOf: AgeOf, retentionMs: number): boolean {
  if (group.isSubscribedTo(offset.topic)) return false
  const { committed } = offset
  if (isCheckpoint(group.id, committed.offset)) return false
  const since = group.retentionStart(committed.commitTimestamp)
  if (since === undefined) return false
  const { commitTimestamp, expireTimestamp } = committed
  if (expireTimestamp >= 0) return ageOf(commitTimestamp) >= expireTimestamp - commitTimestamp
  return ageOf(since) >= retentionMs
}

function nameOf({ topic, partitionIndex }: { topic: string; partitionIndex: number }): string {
  return `${topic} ${partitionIndex}`
}

function tombstone(
  groupId: string,
  { topic, partitionIndex }: { topic: string; partitionIndex: number },
): KeyedRecord {
  return offsetRecord(groupId, topic, partitionIndex, null)
}

/**
 * Number of offsets that are checked before other work can run. Checking this many offsets takes about a
 * millisecond.
 */
const SLICE_OFFSETS = 1_000
