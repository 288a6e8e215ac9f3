/**
 * Tells metrics how the replicas of a partition are, as far as this broker knows it.
 *
 * Only the leader knows which replicas are in sync. Another broker reports 0 replicas, as in Kafka, so the
 * sum over all brokers is right. A broker that runs alone answers for its offline partitions too.
 */
import type { Cluster } from '../../cluster/cluster.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import { nodeOf } from '../../cluster/replica/replica-id.ts'

export class ReplicaStates {
  readonly #cluster: Cluster
  readonly #isOffline: (partition: Partition) => boolean

  constructor(cluster: Cluster, isOffline: (partition: Partition) => boolean) {
    this.#cluster = cluster
    this.#isOffline = isOffline
  }

  isLedHere(partition: Partition): boolean {
    return partition.replica.isServing && !this.#isOffline(partition)
  }

  /** Returns whether this broker reports a partition: as its leader, or because there is none. */
  isReportedHere(partition: Partition): boolean {
    const { quorum, metadata } = this.#cluster
    if (!quorum || partition.replica.isServing) return true
    const topic = metadata.findTopicById(partition.topicId)
    return topic !== undefined && !quorum.replicas.leaders.of(topic.topicId, partition.index)
  }

  replicasOf(partition: Partition): number {
    const { members } = partition.replica.voters
    return this.#isKnownHere(partition) ? members.length : 0
  }

  inSyncOf(partition: Partition): number {
    if (!this.isLedHere(partition)) return 0
    return partition.replica.isReplicated ? partition.replica.inSync.length : 1
  }

  isUnderReplicated(partition: Partition): boolean {
    return this.inSyncOf(partition) < this.replicasOf(partition)
  }

  /**
   * Returns by how many replicas in sync a partition exceeds min.insync.replicas, or undefined if another
   * broker knows it. As in Kafka, a partition never needs more replicas in sync than it has.
   */
  spareOf(partition: Partition): number | undefined {
    if (!this.#isKnownHere(partition)) return undefined
    return this.inSyncOf(partition) - Math.min(partition.rules.minInsyncReplicas, this.replicasOf(partition))
  }

  /** Returns how many records a follower of a partition lacks at most, if it can be reached. */
  lagOf({ replica }: Partition): number {
    const { quorum } = this.#cluster
    let lag = 0
    for (const { id, matchEnd } of replica.followers?.states() ?? []) {
      if (matchEnd >= 0 && quorum!.isAlive(nodeOf(id))) lag = Math.max(lag, replica.log.endOffset - matchEnd)
    }
    return lag
  }

  #isKnownHere(partition: Partition): boolean {
    return this.#cluster.quorum === undefined || partition.replica.isServing
  }
}
