/**
 * Decides from which backup each partition of a restored cluster continues. Pure.
 *
 * A restore is a forced recovery that is decided in advance. One backup is the *primary*: its broker becomes
 * the controller. That is the newest one to whose moment the others can return (`restore-point.ts`), or else
 * the one with the newest metadata. Each partition continues from one copy, and is reassigned to the brokers
 * that had it. So it gets its replicas back as these brokers start.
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
import type { MetadataChange } from '../../cluster/metadata/metadata-records.ts'
import { FORCED_STEP } from '../../cluster/raft/voters.ts'
import { KV_REGIONS_TOPIC, TRANSACTION_TOPIC } from '../../protocol/internal/topic-names.ts'
import { replicaKey } from '../backup-manifest.ts'
import { type CommonPoint, findEnd } from './restore-point.ts'
import type { PartitionSource, StoredBackup } from './stored-backup.ts'

/** Backups of one round are closer together than this. Otherwise, two days were probably mixed up. */
export const ROUND_MS_MAX = 6 * 3_600_000

export interface RestorePlan {
  readonly primary: StoredBackup
  /** The backups that are needed, beginning with the primary. */
  readonly backups: readonly StoredBackup[]
  /** The names of the partitions that no backup has, such as `orders-2`. */
  readonly missing: readonly string[]
  /** The names of the partitions whose only copies are new replicas, which may have been far behind. */
  readonly unfilled: readonly string[]
  /** Set if there are several backups, and all can return to the moment of the primary. */
  readonly point?: CommonPoint
  /** Set if they cannot. */
  readonly skew?: Skew
}

export interface Skew {
  readonly text: string
  /**
   * False if no backup knows a moment of the whole cluster, as when the brokers were stopped, and the cluster
   * has never written to several partitions atomically.
   */
  readonly needsConsent: boolean
}

export function planRestore(given: readonly StoredBackup[]): RestorePlan {
  const ranked = given.toSorted(
    (a, b) =>
      b.newestTerm - a.newestTerm || b.endOffset - a.endOffset || b.timeMs - a.timeMs || a.nodeId - b.nodeId,
  )
  const newest = planFrom(ranked)
  if (newest.backups.length === 1) return newest
  const times = newest.backups.map(({ timeMs }) => timeMs)
  const oldestMs = Math.min(...times)
  const candidates = ranked.filter(one => one.cut && one.isConsistent && one.timeMs >= oldestMs)
  let reason = 'they were not all taken from running brokers of this version'
  if (Math.max(...times) - oldestMs > ROUND_MS_MAX) reason = 'they are hours apart'
  else
    for (const primary of candidates) {
      const plan = planFrom([primary, ...ranked.filter(one => one !== primary)])
      const lacking = plan.missing.find(name => !newest.missing.includes(name))
      const point = lacking ? `${lacking} was moved or deleted between the backups` : findPoint(plan)
      if (typeof point !== 'string') return plan.backups.length > 1 ? { ...plan, point } : plan
      reason = point
    }
  const text = `the backups have no common point in time, because ${reason}. Transactions and group offsets may not match the records`
  const isAtomic = [TRANSACTION_TOPIC, KV_REGIONS_TOPIC].some(name => newest.primary.metadata.findTopic(name))
  return { ...newest, skew: { text, needsConsent: isAtomic || newest.backups.some(({ cut }) => cut) } }
}

/** Returns the moment of the primary, or why the other backups cannot return to it. */
function findPoint({ primary, backups }: RestorePlan): CommonPoint | string {
  const ends = new Map<number, Map<string, number>>()
  for (const topic of primary.metadata.topics)
    for (const index of topic.partitions.keys()) {
      const source = findSource(backups, topic, index)
      if (!source || source.backup === primary) continue
      const end = findEnd(primary, source, topic, index)
      if (typeof end === 'string') return end
      ends
        .getOrInsertComputed(source.backup.nodeId, () => new Map())
        .set(replicaKey(topic.topicId, index), end)
    }
  return { ends, metadataEnd: primary.endOffset }
}

function planFrom(ranked: readonly StoredBackup[]): RestorePlan {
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
