/**
 * Returns the backups of several brokers to one point in time.
 *
 * Each backup has a moment of its own, but also lists where the partitions of the other brokers ended at that
 * moment. Later backups have these records too, so a restore removes what follows them.
 *
 *     backup of broker 1 (the primary)   a-0 ══════╡
 *     backup of broker 2                 b-0 ══════╪╌╌╌╡
 *     backup of broker 3                 c-0 ══════╪╌╌╌╌╌╌╌╡
 *
 * That is impossible if a log has meanwhile dropped records because of later ones, as compaction does.
 */
import { type Disk, withFile } from '../../base/disk.ts'
import { ConfigResourceCode, type TopicImage } from '../../cluster/metadata/metadata-image.ts'
import { METADATA_TOPIC } from '../../protocol/internal/topic-names.ts'
import { baseOffsetOf } from '../../protocol/record-batch.ts'
import { readCheckpoint, writeCheckpoint } from '../../storage/directory/checkpoint.ts'
import { newReplica, type ReplicaCheckpoint, replicaCountOf } from '../../storage/log/replica-checkpoint.ts'
import { folderName, parseSegmentName, segmentBasesIn, segmentName } from '../../storage/log/segment-names.ts'
import { SegmentBytes, walkSegment } from '../../storage/log/segment-walk.ts'
import { replicaKey } from '../backup-manifest.ts'
import type { PartitionSource, StoredBackup } from './stored-backup.ts'

/** The moment of the primary. */
export interface CommonPoint {
  /** The end of the metadata log. */
  readonly metadataEnd: number
  /** The ends of the partitions that continue from the other backups, by broker and `replicaKey`. */
  readonly ends: ReadonlyMap<number, ReadonlyMap<string, number>>
}

/** Returns where a copy ended at the moment of the primary, or why it cannot go back there. */
export function findEnd(
  primary: StoredBackup,
  { backup, replica, endOffset }: PartitionSource,
  topic: TopicImage,
  index: number,
): number | string {
  const key = replicaKey(topic.topicId, index)
  const name = `${topic.name}-${index}`
  if (!backup.cut) return `${backup.path} was not taken from a running broker of this version`
  const then = primary.cut?.otherEnds[key]
  if (!then) return `${name} had no leader during the backup of broker ${primary.nodeId}`
  if (Math.max(0, endOffset) < then.endOffset) return `${backup.path} has too few records of ${name}`
  const stored = backup.replicas.get(key)
  if (!stored) return 0
  const { identity } = backup.folders.find(({ root }) => root === stored.root)!
  const isSole = topic.partitions[index]!.voters.length === 1
  if (identity.directoryId !== replica.directoryId || (isSole && stored.voters.members.length > 1))
    return `${name} was moved between the backups`
  const hasGrown = endOffset > then.endOffset
  if (hasGrown && (backup.cut.rewrittenTo[key] ?? 0) > then.stableOffset)
    return `${name} was compacted between the backups`
  const { metadata } = primary
  const configs = metadata.configsOf(ConfigResourceCode.TOPIC, topic.name)
  const tier = metadata.tiers.find(topic.topicId, index)
  // Retention would delete the records again. But a state machine drops its log in favour of a later
  // snapshot, and Kafka Streams purges what it has processed.
  const expires = tier.manifest === '' && configs.get('retention.ms') !== '-1'
  const mayLackStart = topic.name.startsWith('__') ? !hasGrown : expires
  if (!mayLackStart && stored.startOffset > Math.max(then.startOffset, tier.endOffset))
    return `records of ${name} were deleted between the backups`
  return Math.max(then.endOffset, stored.startOffset)
}

/**
 * Changes the copy of a log directory from a later backup. It keeps only the partitions that continue from
 * it, up to the common point. Its metadata stays, because a restored follower replaces that at its start.
 */
export async function returnToPoint(
  disk: Disk,
  root: string,
  nodeId: number,
  { ends, metadataEnd }: CommonPoint,
): Promise<void> {
  const checkpoint = (await readCheckpoint(disk, root))!
  const replicas: ReplicaCheckpoint[] = []
  for (const stored of checkpoint.replicas) {
    const replica = { ...stored, addedAt: undefined }
    const path = `${root}/${folderName(replica.topic, replica.partition)}`
    const endOffset = ends
      .get(nodeId)
      ?.get(replicaKey(replica.topicId.toString('base64url'), replica.partition))
    if (replica.topic === METADATA_TOPIC) replicas.push(replica)
    else if (endOffset === undefined) await disk.removeDirectory(path)
    else if (endOffset >= (replica.lost ?? replica).endOffset) replicas.push(replica)
    else {
      await truncateFiles(disk, path, endOffset)
      replicas.push(truncatedReplica(replica, endOffset))
    }
  }
  const followedTo = Math.min(checkpoint.followedTo ?? -1, metadataEnd - 1)
  await writeCheckpoint(disk, root, { ...checkpoint, followedTo, replicas })
}

/** Describes a log that the next start reads completely, to find its producers and transactions. */
function truncatedReplica(replica: ReplicaCheckpoint, endOffset: number): ReplicaCheckpoint {
  const { topicId, partition, incarnation, topic, term, vote, voters, startOffset, jump, lost } = replica
  return {
    ...newReplica({ topicId, partition, incarnation }, topic),
    term,
    vote,
    voters,
    startOffset,
    jump,
    lost: lost && { ...lost, endOffset },
    cleanedTo: replicaCountOf(replica) > 1 ? Math.min(replica.cleanedTo ?? 0, endOffset) : 0,
    hasFolder: true,
    isUnread: true,
  }
}

async function truncateFiles(disk: Disk, path: string, endOffset: number): Promise<void> {
  const names = await disk.list(path)
  const last = Math.max(...segmentBasesIn(names).filter(base => base <= endOffset))
  const lastName = segmentName(last, '.log')
  for (const name of names)
    if ((parseSegmentName(name)?.baseOffset ?? -1) >= last && name !== lastName)
      await disk.remove(`${path}/${name}`)
  await withFile(disk, `${path}/${lastName}`, 'write', async file => {
    const { position } = await walkSegment(new SegmentBytes(file), {
      baseOffset: last,
      sizeBytes: await file.size(),
      offset: last,
      mayHaveGaps: true,
      visit: ({ buffer, at }) => (baseOffsetOf(buffer, at) >= endOffset ? 'after the end' : undefined),
    })
    await file.truncate(position)
    await file.sync()
  })
  await disk.syncDirectory(path)
}
