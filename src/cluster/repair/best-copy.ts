/**
 * Finds the copy from which a partition goes on after a forced recovery.
 *
 * The controller asks each broker that has a replica how much of it is left. Replicas that no longer vote, or
 * do not vote yet, count too: a log that was cut may still be longer than one whose broker was down. Logs are
 * compared as in an election, so the best one has every committed record that any of the others has.
 *
 * A new replica that has received nothing is no copy. Otherwise a move away from a broker that is down would
 * let the partition begin again without records, although nobody has asked for that.
 */

import { peerMethod } from '../../protocol/peer-method.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import type { Peers } from '../links/peers.ts'
import { replicasOf, type TopicImage } from '../metadata/metadata-image.ts'
import type { ReplicaImage } from '../metadata/metadata-records.ts'
import type { Partitions } from '../partitions/partitions.ts'
import { joinedVersionOf } from '../replica/replica-id.ts'

const TIMEOUT_MS = 10_000
const NO_COPY = { term: -1, endOffset: -1 }

interface CopyId {
  readonly topicId: string
  readonly partition: number
  readonly joinedVersion: number
}

/** Returns `NO_COPY` if the broker has none that can be read. */
export const describeCopyMethod = peerMethod<CopyId, typeof NO_COPY>('repair.describeCopy', {
  idempotency: 'read-only',
})

/**
 * Returns the best copy on the brokers that can be reached, or undefined if they have none. Rejects if one of
 * them does not answer.
 */
export async function findBestCopy(
  { topicId, partitions }: TopicImage,
  partition: number,
  isAlive: (nodeId: number) => boolean,
  peers: Peers,
): Promise<ReplicaImage | undefined> {
  const image = partitions[partition]!
  const reached = replicasOf(image).filter(({ nodeId }) => isAlive(nodeId))
  const copies = await Promise.all(
    reached.map(async replica => {
      const copy = { topicId, partition, joinedVersion: replica.joinedVersion }
      const { term, endOffset } = await peers.call(replica.nodeId, describeCopyMethod, copy, {
        timeoutMs: TIMEOUT_MS,
      })
      return { replica, term, endOffset }
    }),
  )
  const found = copies.filter(
    ({ replica, endOffset }) =>
      endOffset >= ([...image.learners, ...image.observers].includes(replica) ? 1 : 0),
  )
  return found.sort((a, b) => b.term - a.term || b.endOffset - a.endOffset)[0]?.replica
}

/** Answers `describeCopyMethod`. */
export function describeOwnCopy(
  partitions: Partitions,
  directories: readonly LogDirectory[],
  { topicId, partition: index, joinedVersion }: CopyId,
): typeof NO_COPY {
  const { replica } = partitions.findById(topicId, index) ?? {}
  if (!replica?.log.isUsable || joinedVersionOf(replica.id) !== joinedVersion) return NO_COPY
  const { root, identity, term, endOffset } = replica.log
  // The restore of a copied folder raises the term, which must not make the copy look newer than it is.
  const kept = directories.find(one => one.root === root)?.lossOf(identity)
  return { term: kept?.term ?? term, endOffset: kept?.endOffset ?? endOffset }
}
