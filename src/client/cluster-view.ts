/**
 * Stores what a client knows about the cluster: its brokers, its topics, and the leaders of their partitions.
 * Each Metadata response updates the view.
 */
import type { Metadata } from '../protocol/messages/metadata.ts'
import { type DecodedResponseOf, ZERO_UUID } from '../protocol/schema.ts'

export interface BrokerNode {
  readonly nodeId: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
}

export interface KnownPartition {
  readonly partition: number
  readonly errorCode: number
  /** The id of the broker that leads the partition, or −1 if there is no leader. */
  readonly leader: number
  readonly leaderEpoch: number
  readonly replicas: readonly number[]
  readonly inSync: readonly number[]
  readonly offline: readonly number[]
}

export interface KnownTopic {
  readonly name: string
  readonly topicId: string
  readonly errorCode: number
  readonly isInternal: boolean
  /** The partitions, sorted by number. */
  readonly partitions: readonly KnownPartition[]
}

/** The latest known state of the cluster. */
export class ClusterView {
  clusterId: string | null = null
  controllerId = -1
  readonly brokers = new Map<number, BrokerNode>()
  readonly topics = new Map<string, KnownTopic>()
  readonly #names = new Map<string, string>()

  /** Updates this view of the cluster from a Metadata response, and returns the topics in the response. */
  update(answer: DecodedResponseOf<typeof Metadata>): KnownTopic[] {
    this.clusterId = answer.clusterId
    this.controllerId = answer.controllerId
    this.brokers.clear()
    for (const broker of answer.brokers) this.brokers.set(broker.nodeId, broker)
    const topics = answer.topics.flatMap(topic => (topic.name === null ? [] : [viewOf(topic, topic.name)]))
    for (const topic of topics) {
      this.topics.set(topic.name, topic)
      if (topic.topicId !== ZERO_UUID) this.#names.set(topic.topicId, topic.name)
    }
    return topics
  }

  /**
   * Forgets the leader of a partition, which has not answered, in all partitions of the topic. So the next
   * request for one of them asks for metadata first.
   */
  forgetLeader(name: string, partition: number): void {
    const [topic, leader] = [this.topics.get(name), this.findPartition(name, partition)?.leader]
    if (!topic || leader === -1) return
    const partitions = topic.partitions.map(one => (one.leader === leader ? { ...one, leader: -1 } : one))
    this.topics.set(name, { ...topic, partitions })
  }

  /**
   * Returns the id of a topic, for requests that identify topics by id. If the broker has no topic ids,
   * returns the zero UUID. This UUID is never sent, because such a broker does not support these requests.
   */
  topicIdOf(name: string): string {
    return this.topics.get(name)?.topicId ?? ZERO_UUID
  }

  /**
   * Returns the name of a topic in a response. Old versions of a response contain the name, new versions
   * contain only the id.
   */
  nameOf(name: string, topicId: string): string {
    return name || (this.#names.get(topicId) ?? topicId)
  }

  findPartition(topic: string, partition: number): KnownPartition | undefined {
    const partitions = this.topics.get(topic)?.partitions ?? []
    const likely = partitions[partition]
    return likely?.partition === partition ? likely : partitions.find(one => one.partition === partition)
  }
}

type TopicResponse = DecodedResponseOf<typeof Metadata>['topics'][number]

function viewOf(topic: TopicResponse, name: string): KnownTopic {
  const partitions = topic.partitions.map(partition => ({
    partition: partition.partitionIndex,
    errorCode: partition.errorCode,
    leader: partition.leaderId,
    leaderEpoch: partition.leaderEpoch,
    replicas: partition.replicaNodes,
    inSync: partition.isrNodes,
    offline: partition.offlineReplicas,
  }))
  return {
    name,
    topicId: topic.topicId,
    errorCode: topic.errorCode,
    isInternal: topic.isInternal,
    partitions: partitions.sort((a, b) => a.partition - b.partition),
  }
}

export function partitionsOf(topics: readonly KnownTopic[]): (KnownPartition & { readonly topic: string })[] {
  return topics.flatMap(({ name: topic, partitions }) => partitions.map(one => ({ topic, ...one })))
}
