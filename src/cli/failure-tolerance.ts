/**
 * Counts how many more nodes may fail before something can no longer be written. Pure.
 *
 * The count holds whichever nodes fail. So the weakest log decides, even if it is a single partition.
 */
import type { MovingPartition } from '../client/admin/reassignments.ts'
import type { KnownTopic } from '../client/cluster-view.ts'
import { topicPartitionKey } from '../client/topic-partition.ts'

export interface FailureTolerance {
  /** The failures that the metadata and all partitions survive. */
  readonly failures: number
  /** The failures that the metadata survives, and with it the controller. */
  readonly ofMetadata: number
  /** The weakest topics, if they survive less than the metadata. */
  readonly limitedBy: readonly string[]
}

export interface Replication {
  /** The nodes that vote on the metadata. */
  readonly voters: readonly number[]
  readonly topics: readonly KnownTopic[]
  readonly moving: readonly MovingPartition[]
  /** Returns whether a node can confirm writes now. */
  readonly isWorking: (nodeId: number) => boolean
  readonly minInSyncOf: (topic: string) => number
  /** False for Apache Kafka, whose partitions need only `min.insync.replicas`. */
  readonly needsMajority: boolean
}

export function failureToleranceOf(replication: Replication): FailureTolerance {
  const { voters, topics, moving, isWorking, minInSyncOf, needsMajority } = replication
  const added = new Map(moving.map(one => [topicPartitionKey(one), one.adding.filter(isWorking)]))
  const spare = (nodes: readonly number[], needed: number) =>
    Math.max(0, nodes.filter(isWorking).length - needed)
  const ofMetadata = spare(voters, majorityOf(voters))
  const ofTopic = ({ name, partitions }: KnownTopic) =>
    partitions.reduce((least, { partition, replicas, inSync }) => {
      // A new replica votes only when it has caught up.
      const adding = added.get(topicPartitionKey({ topic: name, partition })) ?? []
      const voting = replicas.filter(id => inSync.includes(id) || !adding.includes(id))
      const needed = Math.max(minInSyncOf(name), needsMajority ? majorityOf(voting) : 1)
      return Math.min(least, spare(inSync, needed))
    }, ofMetadata)
  const byFailures = Map.groupBy(topics, ofTopic)
  const failures = Math.min(ofMetadata, ...byFailures.keys())
  const weakest = failures < ofMetadata ? byFailures.get(failures)! : []
  return { failures, ofMetadata, limitedBy: weakest.map(({ name }) => name).sort() }
}

function majorityOf({ length }: readonly number[]): number {
  return Math.floor(length / 2) + 1
}
