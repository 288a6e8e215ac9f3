/** `loggerhead group describe`: shows the members, offsets and lag of groups. */
import { partitionsOf } from '../../../client/cluster-view.ts'
import { type GroupDetails, offsetsOfGroup, wholeTopics } from '../../../client/groups.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { findEndOffsets, findOffsets, OffsetSpec } from '../../../client/offsets.ts'
import { type TopicPartition, topicPartitionKey } from '../../../client/topic-partition.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { type OffsetGap, offsetsBetween } from '../../../protocol/offset-gaps.ts'
import type { ClusterRun } from '../../connect/cluster-flags.ts'
import { requireGroup } from '../../group-names.ts'
import { printResult } from '../../output/results.ts'
import { namesText, pairLines, partitionName, tableLines } from '../../output/table.ts'
import { awaitedMembers, memberLines } from './members.ts'

interface PartitionLag extends TopicPartition {
  /** The committed offset, or the start offset of a share group. Null if the group has none. */
  readonly committed: number | null
  /**
   * The start offset. Like `end` and `lag`, it is null if the partition no longer exists or has no leader.
   */
  readonly start: number | null
  readonly end: number | null
  readonly lag: number | null
  readonly memberId: string | null
  readonly clientId: string | null
  readonly host: string | null
}

interface Description {
  readonly group: GroupDetails
  readonly partitions: readonly PartitionLag[]
  /** The sum of the lags that are known. */
  readonly totalLag: number
  /** The partitions that exist, but whose lag is unknown. */
  readonly unknown: readonly TopicPartition[]
}

export async function describeGroups(run: ClusterRun, names: readonly string[]): Promise<void> {
  const descriptions: Description[] = []
  for (const name of names) descriptions.push(await describe(run.client, name))
  await printResult(run, descriptions.map(descriptionJson), () =>
    descriptions.flatMap((one, at) => [...(at > 0 ? [''] : []), ...descriptionLines(one)]),
  )
}

async function describe(client: KafkaClient, name: string): Promise<Description> {
  const group = await requireGroup(client, name)
  const committed = await offsetsOfGroup(client, group)
  const offsets = new Map(committed.map(one => [topicPartitionKey(one), one]))
  // In a share group, a partition has no single owner.
  const owners = new Map(
    (group.type === 'share' ? [] : group.members).flatMap(member =>
      member.assigned.map(one => [topicPartitionKey(one), member] as const),
    ),
  )
  const assigned = group.members.flatMap(member => member.assigned)
  const all = await wholeTopics(client, [...committed, ...assigned])
  const starts = (await findOffsets(client, all, OffsetSpec.START)).map(start =>
    start instanceof KafkaError ? null : start,
  )
  const ends = (await findEndOffsets(client, all)).map(end => (end instanceof KafkaError ? undefined : end))
  const partitions = all.map(({ topic, partition }, at) => {
    const key = topicPartitionKey({ topic, partition })
    const { offset = null, lag = -1 } = offsets.get(key) ?? {}
    const [start, end, owner] = [starts[at]!, ends[at]?.offset ?? null, owners.get(key)]
    return {
      topic,
      partition,
      committed: offset,
      start,
      end,
      lag: lag >= 0 ? lag : lagOf(offset, start, end, ends[at]?.gaps),
      memberId: owner?.memberId ?? null,
      clientId: owner?.clientId ?? null,
      host: owner?.host ?? null,
    }
  })
  const totalLag = partitions.reduce((sum, { lag }) => sum + (lag ?? 0), 0)
  const existing = new Set(
    partitionsOf(await client.refresh([...new Set(all.map(({ topic }) => topic))])).map(topicPartitionKey),
  )
  const unknown = partitions.filter(one => one.lag === null && existing.has(topicPartitionKey(one)))
  return { group, partitions, totalLag, unknown }
}

/**
 * Returns the lag of a group in a partition: the number of offsets from the committed offset to the log end.
 * Without a committed offset, all records count. Deleted records and gaps do not count. Returns null if the
 * log end is unknown.
 */
function lagOf(
  offset: number | null,
  start: number | null,
  end: number | null,
  gaps?: readonly OffsetGap[],
): number | null {
  if (end === null) return null
  return offsetsBetween(Math.max(offset ?? 0, start ?? 0), end, gaps)
}

function descriptionJson({ group, partitions, totalLag, unknown }: Description) {
  return {
    group: group.group,
    state: group.state,
    type: group.type,
    balancer: group.assignor,
    coordinator: group.coordinator,
    totalLag: unknown.length > 0 ? null : totalLag,
    targetEpoch: group.targetEpoch,
    waitsFor: group.targetEpoch === undefined ? undefined : awaitedMembers(group),
    members: group.members,
    partitions: partitions.map(({ topic, partition, committed, start, end, lag, memberId }) => ({
      topic,
      partition,
      committedOffset: committed,
      logStartOffset: start,
      endOffset: end,
      lag,
      memberId,
    })),
  }
}

function* descriptionLines({ group, partitions, totalLag, unknown }: Description): Generator<string> {
  const bound = `${totalLag} or more (unknown for ${namesText(unknown.map(partitionName))})`
  const awaited = awaitedMembers(group)
  yield* pairLines([
    ['GROUP', group.group],
    ['STATE', group.state],
    ...(awaited.length > 0 ? [['WAITING FOR', namesText(awaited)] as const] : []),
    ['TYPE', group.type],
    ['BALANCER', group.assignor],
    ['COORDINATOR', group.coordinator],
    ...(group.targetEpoch === undefined ? [] : [['TARGET EPOCH', group.targetEpoch] as const]),
    ['MEMBERS', group.members.length],
    ['TOTAL LAG', unknown.length > 0 ? bound : totalLag],
  ])
  if (group.type !== 'classic' && group.members.length > 0) yield* ['', ...memberLines(group)]
  if (partitions.length === 0) return
  yield ''
  if (group.type === 'share') {
    return yield* tableLines(
      ['TOPIC', 'PARTITION', 'DONE BEFORE', 'START', 'END', 'LAG'],
      partitions.map(one => [one.topic, one.partition, one.committed, one.start, one.end, one.lag]),
    )
  }
  yield* tableLines(
    ['TOPIC', 'PARTITION', 'COMMITTED', 'START', 'END', 'LAG', 'MEMBER', 'CLIENT', 'HOST'],
    partitions.map(({ topic, partition, committed, start, end, lag, memberId, clientId, host }) => [
      topic,
      partition,
      committed,
      start,
      end,
      lag,
      memberId,
      clientId,
      host,
    ]),
  )
}
