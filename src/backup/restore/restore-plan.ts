/**
 * Decides from which backup each partition of a restored cluster continues. Pure.
 *
 * A restore is a forced recovery that is decided in advance. The backup with the newest metadata is the
 * *primary*: its broker becomes the controller. Each partition continues from one copy, and is reassigned to
 * the brokers that had it. So it gets its replicas back as these brokers start.
 *
 * Invariants:
 * - The plan depends only on the backups. So hosts that restore the same backups agree without a message.
 * - If the primary is of one moment and has every partition, no other backup is used.
 */
import { abandonLost } from '../../cluster/controller/reassignment.ts'
import {
  type MetadataImage,
  replicasOf,
  type TopicImage,
  targetNodesOf,
} from '../../cluster/metadata/metadata-image.ts'
import type { MetadataChange, ReplicaImage } from '../../cluster/metadata/metadata-records.ts'
import { FORCED_STEP } from '../../cluster/raft/voters.ts'
import { replicaKey, type StoredBackup } from './stored-backup.ts'

export interface RestorePlan {
  readonly primary: StoredBackup
  /** The backups that are needed, beginning with the primary. */
  readonly backups: readonly StoredBackup[]
  /** The names of the partitions that no backup has, such as `orders-2`. */
  readonly missing: readonly string[]
  /** The names of the partitions whose only copies are new replicas, which may have been far behind. */
  readonly unfilled: readonly string[]
}

/** The copy of a partition in a backup. */
export interface PartitionSource {
  readonly backup: StoredBackup
  readonly replica: ReplicaImage
  readonly term: number
  readonly endOffset: number
}

export function planRestore(given: readonly StoredBackup[]): RestorePlan {
  const ranked = given.toSorted(
    (a, b) =>
      b.newestTerm - a.newestTerm || b.endOffset - a.endOffset || b.timeMs - a.timeMs || a.nodeId - b.nodeId,
  )
  const primary = ranked[0]!
  const used = new Set([primary])
  const missing: string[] = []
  const unfilled: string[] = []
  for (const topic of primary.metadata.topics)
    for (const index of topic.partitions.keys()) {
      const source = findSource(ranked, topic, index)
      if (source) used.add(source.backup)
      else missing.push(`${topic.name}-${index}`)
      if (source && hasOnlyLearners(ranked, topic, index)) unfilled.push(`${topic.name}-${index}`)
    }
  return { primary, backups: ranked.filter(one => used.has(one)), missing, unfilled }
}

/** A backup of one moment has waited until its learners had all records. */
function hasOnlyLearners(backups: readonly StoredBackup[], topic: TopicImage, index: number): boolean {
  const { learners } = topic.partitions[index]!
  return backups
    .flatMap(backup => findCopy(backup, topic, index) ?? [])
    .every(({ backup, replica }) => !backup.isConsistent && learners.includes(replica))
}

/** Returns the best copy of a partition, or undefined if there is none. `backups` begin with the primary. */
export function findSource(
  backups: readonly StoredBackup[],
  topic: TopicImage,
  index: number,
): PartitionSource | undefined {
  const copies = backups.flatMap(backup => findCopy(backup, topic, index) ?? [])
  const { voters, observers } = topic.partitions[index]!
  const [first] = copies
  const isWhole = first && [...voters, ...observers].includes(first.replica) && first.endOffset >= 0
  if (isWhole && first.backup === backups[0] && first.backup.isConsistent) return first
  return copies.sort((a, b) => b.term - a.term || b.endOffset - a.endOffset)[0]
}

function findCopy(backup: StoredBackup, topic: TopicImage, index: number): PartitionSource | undefined {
  const image = topic.partitions[index]!
  // A broker without others may have changed its id.
  const replica = replicasOf(image).find(({ nodeId }) => nodeId === backup.nodeId || !backup.hasOthers)
  if (!replica) return undefined
  const stored = backup.replicas.get(replicaKey(topic.topicId, index))
  if (!stored) {
    // The partition is so new that the broker had not opened it yet.
    const isHere = backup.folders.some(({ identity }) => identity.directoryId === replica.directoryId)
    return isHere && replica.joinedVersion === 0 ? { backup, replica, term: -1, endOffset: -1 } : undefined
  }
  // The preparation of a backup raises its terms, which must not make a copy look newer than it is.
  const { term, endOffset } = stored.lost ?? stored
  const isReplaced = replica.joinedVersion > Math.max(0, stored.voters.version)
  const isUnfilled = endOffset === 0 && image.learners.includes(replica)
  return isReplaced || isUnfilled ? undefined : { backup, replica, term, endOffset }
}

/**
 * Returns the changes with which each partition continues from its best copy. One that has none begins again
 * on the primary's broker, without records.
 */
export function recoveryChanges(
  { primary, backups }: RestorePlan,
  metadata: MetadataImage,
): MetadataChange[] {
  const { directoryId } = primary.folders[0]!.identity
  return [...metadata.topics].flatMap(topic =>
    topic.partitions.flatMap((image, index): MetadataChange[] => {
      const source = findSource(backups, topic, index)
      if (source && replicasOf(image).length === 1 && image.wanted.length === 0) return []
      const joinedVersion = image.votersVersion + FORCED_STEP
      const survivor = source?.replica ?? { nodeId: primary.nodeId, directoryId, joinedVersion }
      const goal = targetNodesOf(image)
      const wanted = goal.includes(survivor.nodeId) ? goal : [survivor.nodeId, ...goal.slice(0, -1)]
      return [
        { type: 'partition', topicId: topic.topicId, index, value: abandonLost(image, survivor, wanted) },
      ]
    }),
  )
}
