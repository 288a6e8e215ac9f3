/** Decides at the start what becomes of the replicas that a log directory has. */
import type { LogDirectory, ReplicaDisposition } from '../../storage/directory/log-directory.ts'
import type { ReplicaCheckpoint } from '../../storage/log/replica-checkpoint.ts'
import type { MetadataLog } from '../metadata/metadata-log.ts'
import type { Partitions } from '../partitions/partitions.ts'

interface Knowing {
  readonly partitions: Partitions
  readonly metadataLog: MetadataLog
}

/** `knownTopics` has the ids of all topics in the metadata log, even of deleted ones. */
export function fateOf(
  { partitions, metadataLog }: Knowing,
  replica: ReplicaCheckpoint,
  directory: LogDirectory,
  knownTopics: ReadonlySet<string>,
): ReplicaDisposition {
  if (partitions.isListed(replica, directory)) return 'serve'
  const { addedAt, topicId } = replica
  // Early versions did not store `addedAt`. The metadata log still has the id of a deleted topic.
  const isKnown = addedAt ? metadataLog.includes(addedAt) : knownTopics.has(topicId.toString('base64url'))
  if (!isKnown) return 'keep'
  // After a move, the other directory may have been lost, or restored from a snapshot.
  const isLastCopy = partitions.isMissing(replica, directory.findLog(replica)?.endOffset ?? 0)
  return isLastCopy || partitions.isPassedOver(replica, replica.voters) ? 'stray' : 'remove'
}

/** Decides about a replica that the metadata did not know at the start. */
export function fateOfUnknown(
  node: Knowing,
  replica: ReplicaCheckpoint,
  directory: LogDirectory,
): ReplicaDisposition {
  const fate = fateOf(node, replica, directory, new Set())
  return fate === 'serve' && node.partitions.isOutdated(replica) ? 'stray' : fate
}
