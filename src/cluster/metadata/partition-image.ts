/**
 * Reads the record of a partition: which brokers have it, and which shall have it.
 *
 * Every broker keeps these records for the whole cluster, and most of them equal others. So equal records
 * share one object, and nobody may change one.
 */
import { Interner } from '../../base/collections/interner.ts'
import { FactorBy, type PartitionImage, PlacedBy, type ReplicaImage } from './metadata-records.ts'

/** Returns whether the replicas of a partition are being replaced; see `reassignment`. */
export function isReassigning({ wanted }: PartitionImage): boolean {
  return wanted.length > 0
}

/**
 * Returns the ids of the brokers that have a replica of the partition, or shall have one. The preferred
 * leader is the first. Observers are left out, because clients would take them for replicas that lag.
 */
export function nodesOf(image: PartitionImage): number[] {
  const { voters, learners, leaving, wanted } = image
  if (!isReassigning(image)) return voters.map(({ nodeId }) => nodeId)
  return [...new Set([...wanted, ...[...voters, ...learners, ...leaving].map(({ nodeId }) => nodeId)])]
}

/** Returns the ids of the brokers that have the partition when no move is in progress any more. */
export function targetNodesOf(image: PartitionImage): readonly number[] {
  return isReassigning(image) ? image.wanted : nodesOf(image)
}

/** Returns the length of `targetNodesOf`. */
export function targetCountOf(image: PartitionImage): number {
  return (isReassigning(image) ? image.wanted : image.voters).length
}

/**
 * Returns whether a partition gets more replicas as the cluster grows. The creator of an internal log is a
 * broker, whose number was only the right one at the time.
 */
export function followsCluster({ factorBy, placedBy }: PartitionImage, isInternal: boolean): boolean {
  if (factorBy === FactorBy.CREATOR) return isInternal && placedBy !== PlacedBy.PERSON
  return factorBy === FactorBy.CLUSTER
}

/** Returns all copies of a partition, also those of brokers that do not vote. */
export function replicasOf(image: PartitionImage): readonly ReplicaImage[] {
  const { voters, learners, leaving, observers } = image
  return isReassigning(image) || observers.length > 0
    ? [...voters, ...learners, ...leaving, ...observers]
    : voters
}

/** Returns a table in which equal partitions share one object, and the others at least their replicas. */
export function partitionInterner(countPartitions: () => number): Interner<PartitionImage> {
  // A larger table would mostly consist of former states, such as the steps of finished reassignments.
  const capacity = () => Math.min(100 + 2 * countPartitions(), 10_000)
  const replicas = new Interner<ReplicaImage>(JSON.stringify, { capacity })
  return new Interner<PartitionImage>(JSON.stringify, {
    capacity,
    compact: image => ({ ...image, voters: image.voters.map(one => replicas.intern(one)) }),
  })
}
