/**
 * Gives the copy of a cluster the positions that its groups have only in the last snapshot of its original.
 * Without them, a group that is newer than the backup would begin at the end.
 *
 * Invariants:
 * - A position that the copy has stays: the results of the group's later work may be lost.
 * - No position passes a record that was written to the copy.
 * - It runs before the adoption, after which the newest snapshot is the copy's own.
 */
import type { ObjectStore } from '../../base/objects/object-store.ts'
import { partitionsOf } from '../../client/cluster-view.ts'
import { ConnectionError } from '../../client/connection-error.ts'
import { offsetsOfGroup } from '../../client/groups.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { type OffsetBounds, readBounds } from '../../client/offsets.ts'
import { isTemporary } from '../../client/retry.ts'
import { byTopic, topicPartitionKey } from '../../client/topic-partition.ts'
import { JUMP_OFFSETS_MIN } from '../../cluster/partitions/offset-jump.ts'
import { KafkaError } from '../../protocol/errors.ts'
import {
  type ClusterSnapshot,
  listClusterSnapshots,
  readClusterSnapshot,
  type SavedPosition,
  snapshotFolder,
} from '../../tiering/format/cluster-snapshot.ts'
import { InputError } from '../failure.ts'
import { namesText } from '../output/table.ts'
import type { RestoreReport } from './plan.ts'
import { RestoredPositions } from './positions.ts'
import { restoreGroupPositions } from './restore-state.ts'

/** Returns the newest snapshot that has topics of this cluster, with only these topics. */
export async function findOriginal(
  client: KafkaClient,
  store: ObjectStore,
): Promise<ClusterSnapshot | undefined> {
  const ownIds = new Set((await client.refresh(null)).map(({ topicId }) => topicId))
  for (const { name, kind } of await listClusterSnapshots(
    store,
    snapshotFolder(client.view.clusterId ?? ''),
  )) {
    if (kind !== 'cluster') continue
    const snapshot = await readClusterSnapshot(store, name)
    const topics = snapshot.topics.filter(({ topicId }) => ownIds.has(topicId))
    if (topics.length > 0) return { ...snapshot, topics }
  }
  return undefined
}

/**
 * Returns sentences about the groups that have got positions, and about those that could not. Throws
 * `InputError` if a coordinator is not available, because there is no second try after the adoption.
 */
export async function placeNewerGroups(client: KafkaClient, snapshot: ClusterSnapshot): Promise<string[]> {
  const lines: string[] = []
  const partitions = partitionsOf(await client.refresh(snapshot.topics.map(({ name }) => name)))
  const bounds = await readBounds(client, partitions, undefined, ({ topic, partition }, { message }) =>
    lines.push(`No group gets an offset in ${topic}-${partition}: ${message}`),
  )
  const readable = new Set(bounds.map(topicPartitionKey))
  const ranges = byTopic(
    bounds.map(one => ({ ...one, startOffset: one.start, endOffset: originalEndOf(one) })),
  )
  const positions = new RestoredPositions(
    snapshot,
    snapshot.topics.map(topic => ({ ...topic, uploaded: ranges.get(topic.name) ?? [] })),
  )
  const report: RestoreReport = { restored: [], lost: [], notes: [], problems: [] }
  const placed: string[] = []
  for (const [list, type] of [
    ['offsets', 'classic'],
    ['queues', 'share'],
  ] as const)
    for (const [group, saved] of Map.groupBy<string, SavedPosition & { group: string }>(
      snapshot[list],
      one => one.group,
    ))
      try {
        const present = new Set((await offsetsOfGroup(client, { group, type })).map(topicPartitionKey))
        const lacking = saved.filter(
          one => readable.has(topicPartitionKey(one)) && !present.has(topicPartitionKey(one)),
        )
        if (lacking.length === 0) continue
        await restoreGroupPositions(
          client,
          { ...snapshot, offsets: [], queues: [], [list]: lacking },
          positions,
          false,
          report,
        )
        placed.push(group)
      } catch (error) {
        if (error instanceof ConnectionError || isTemporary(error))
          throw new InputError(
            `nothing was adopted, because the offsets of group ${group} cannot be set now ` +
              `(${(error as Error).message}): start all brokers, check loggerhead cluster health, and run ` +
              'this command again',
          )
        if (!(error instanceof KafkaError || error instanceof InputError)) throw error
        const why = error instanceof KafkaError ? error.message : 'it has members'
        lines.push(
          `Cannot set the missing offsets of group ${group} (${why}), so it may skip records: set them ` +
            'with loggerhead group seek',
        )
      }
  if (placed.length > 0)
    lines.push(`Restored the offsets that were missing from the copy for these groups: ${namesText(placed)}`)
  return [...lines, ...report.problems]
}

/** Returns an offset below which the copy has written nothing. Without a jump, only the start is certain. */
function originalEndOf({ start, end, gaps, isHeld }: OffsetBounds): number {
  return isHeld ? end + JUMP_OFFSETS_MIN : (gaps?.at(-1)?.start ?? start)
}
