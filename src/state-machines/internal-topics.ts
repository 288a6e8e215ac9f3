/**
 * Creates the internal topics, and tells their owners which partitions this broker leads and follows.
 */

import { assert } from '../base/assert.ts'
import type { Clock } from '../base/clock.ts'
import type { QuotaOwner } from '../base/owner-quota.ts'
import { Subscribers } from '../base/subscribers.ts'
import { SAFE_FACTOR } from '../cluster/balance/growth.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { TopicImage } from '../cluster/metadata/metadata-image.ts'
import type { Partition } from '../cluster/partitions/partition.ts'
import { KafkaError } from '../protocol/errors.ts'
import { SCHEMAS_TOPIC } from '../protocol/internal/topic-names.ts'
import { brokerCountOf, hostCountOf } from '../settings/default-replication.ts'
import type { Config } from '../settings/load.ts'
import type { InternalTopic } from './internal-topic.ts'
import { configsOf, findInternalTopic, type InternalTopicTable } from './internal-topic-table.ts'
import { type LeaderDuties, PartitionReplicatedLog } from './partition-replicated-log.ts'
import type { RequestedTopic, TopicAdmin } from './topic-admin.ts'

const HAS_SCHEMAS = `it contains all of the registry's schemas; to discard them, run loggerhead topic delete ${SCHEMAS_TOPIC}`
const IS_SERVICE_LOG =
  "it stores a service's data; delete a bucket, volume, file system or subscription through its own API"

/** The part of the broker that keeps its state in an internal topic. */
export interface TopicOwner {
  /** Requests find a new partition only after the returned promise has resolved. */
  lead(partition: Partition): Promise<void> | void
  follow(partition: Partition): void
  /** Called when this broker no longer has a replica, or the topic is deleted. */
  leave?(partition: Pick<Partition, 'topic' | 'topicId' | 'index'>): void
  /** Returns why the topic must not be deleted now. */
  validateDeletion?(): string | undefined
  /** Resolves with the log that serves requests of other replicas. */
  openLog?(partition: Partition): Promise<PartitionReplicatedLog>
}

export interface InternalTopicsOptions {
  readonly table: InternalTopicTable
  readonly config: Config
  readonly cluster: Cluster
  readonly topicCreation: TopicAdmin
  readonly clock: Clock
}

export class InternalTopics {
  readonly #options: InternalTopicsOptions
  readonly #owners = new Map<string, TopicOwner>()
  readonly #creating = new Map<string, Promise<TopicImage>>()
  /** Notified whenever this broker begins to lead or to follow a partition of an internal topic. */
  readonly onReplica = new Subscribers<[topic: string]>()

  constructor(options: InternalTopicsOptions) {
    this.#options = options
    const { partitions, onTopicDeleted, leaders } = options.cluster
    partitions.onLead.subscribe(partition => this.#lead(partition))
    partitions.onFollow.subscribe(partition => this.#follow(partition))
    partitions.onLeave.subscribe(partition => this.#findOwner(partition.topic)?.leave?.(partition))
    onTopicDeleted.subscribe(({ name: topic, topicId, partitions }) => {
      for (const index of partitions.keys()) this.#findOwner(topic)?.leave?.({ topic, topicId, index })
    })
    PartitionReplicatedLog.serve(leaders, async partition => {
      const owner = this.#findOwner(partition.topic)
      if (!owner?.openLog) throw new KafkaError('NOT_COORDINATOR')
      return owner.openLog(partition)
    })
  }

  find(name: string): InternalTopic | undefined {
    return findInternalTopic(this.#options.table, name)
  }

  isInternal(name: string): boolean {
    return this.find(name) !== undefined
  }

  /**
   * Returns whether a topic is the log of a service, which Kafka does not have. Lists of all topics leave it
   * out.
   */
  isServiceLog(name: string): boolean {
    return this.find(name)?.clients === 'administrators'
  }

  /** Throws POLICY_VIOLATION unless a client may delete a topic. For `isConfirmed`, see `DeleteTopics`. */
  requireDeletable(topic: TopicImage, isConfirmed: boolean): void {
    const need = this.#validateDeletion(topic, isConfirmed)
    if (need) throw new KafkaError('POLICY_VIOLATION', `${topic.name} cannot be deleted: ${need}`)
  }

  #validateDeletion(topic: TopicImage, isConfirmed: boolean): string | undefined {
    const { name, partitions } = topic
    if (name === SCHEMAS_TOPIC) return isConfirmed ? undefined : HAS_SCHEMAS
    const owner = this.#owners.get(name)
    if (owner?.validateDeletion) return owner.validateDeletion()
    if (!this.isServiceLog(name)) return this.find(name)?.need
    // A service cannot delete what it cannot open, and the name would be taken for good.
    const isUnavailable = partitions.every((_, index) => {
      const { leaderId, inSync } = this.#options.cluster.leadershipOf(topic, index)
      return leaderId < 0 || inSync.length === 0
    })
    return isConfirmed && isUnavailable ? undefined : IS_SERVICE_LOG
  }

  /** Names the one owner of a topic. This must happen in the turn in which this object was created. */
  own({ name }: InternalTopic, owner: TopicOwner): void {
    assert(
      this.isInternal(name) && !this.#owners.has(name),
      `${name} must be in the table, and have one owner`,
    )
    this.#owners.set(name, owner)
  }

  /** Tells the owners about the partitions that this broker already has. */
  async start(): Promise<void> {
    const { cluster, table } = this.#options
    const blobLogs = [...cluster.metadata.topics].filter(
      ({ name }) => findInternalTopic(table, name)?.isBlobLog,
    )
    const names = [...this.#owners.keys(), ...blobLogs.map(({ name }) => name)]
    const partitions = names.flatMap(name => cluster.partitions.ofTopic(name))
    const led = partitions.filter(({ replica }) => replica.isServing)
    for (const partition of partitions) if (!led.includes(partition)) this.#follow(partition)
    await Promise.all(led.map(partition => this.#lead(partition)))
  }

  /** Returns a topic, and creates it if it does not exist. */
  async require(topic: InternalTopic): Promise<TopicImage> {
    const { cluster } = this.#options
    const { name } = topic
    const present = await cluster.whenUsable(cluster.metadata.findTopic(name))
    if (present) return present
    const creating =
      this.#creating.get(name) ?? this.#create(topic).finally(() => this.#creating.delete(name))
    this.#creating.set(name, creating)
    return creating
  }

  /** Returns a new log for a partition of an internal topic. An owner that watches it must close it. */
  logOf(partition: Partition, duties: LeaderDuties = {}): PartitionReplicatedLog {
    const { clock, cluster } = this.#options
    return new PartitionReplicatedLog({ ...duties, partition, clock, leaders: cluster.leaders })
  }

  /** Creates a blob log of the kind that `topic` describes. Rejects if it exists. */
  async createBlobLog(topic: InternalTopic, name: string, owner?: QuotaOwner): Promise<TopicImage> {
    return this.#options.topicCreation.createNew(name, { ...this.#shapeOf(topic), owner })
  }

  deleteBlobLog(topicId: string): Promise<void> {
    return this.#options.topicCreation.delete(topicId)
  }

  async #create(topic: InternalTopic): Promise<TopicImage> {
    if (topic.isBlobLog) throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION') // only its service creates one
    const { cluster, topicCreation } = this.#options
    try {
      return await topicCreation.createOnUse(topic.name, this.#shapeOf(topic))
    } catch (error) {
      // Clients give up after this error, but the missing brokers of a cluster may be about to start.
      if (cluster.hasOthers && error instanceof KafkaError && error.error === 'INVALID_REPLICATION_FACTOR')
        throw new KafkaError('COORDINATOR_NOT_AVAILABLE', error.message)
      throw error
    }
  }

  #shapeOf(topic: InternalTopic): Partial<RequestedTopic> {
    const { config, cluster } = this.#options
    if (!topic.create) return {}
    const sizes = [hostCountOf(config, cluster.metadata), brokerCountOf(config, cluster.metadata)] as const
    const { partitions, replicationFactor = -1 } = topic.create(config, ...sizes)
    const { everywhereFactor, growth } = cluster.assignments
    const withVoters = growth.factorOf(topic.name)
    const factor = withVoters > SAFE_FACTOR ? Math.max(withVoters, replicationFactor) : replicationFactor
    return {
      partitions,
      replicationFactor: topic.placement === 'every broker' ? everywhereFactor : factor,
      configs: Object.entries(configsOf(topic, config)).map(([name, value]) => ({
        name,
        value: String(value),
      })),
    }
  }

  async #lead(partition: Partition): Promise<void> {
    await this.#ownerOf(partition)?.lead(partition)
  }

  #follow(partition: Partition): void {
    this.#ownerOf(partition)?.follow(partition)
  }

  #ownerOf({ topic, topicId }: Partition): TopicOwner | undefined {
    const owner = this.#findOwner(topic)
    // The leader of a deleted topic steps down after its owner has left. The owner must not open it again.
    if (!owner || !this.#options.cluster.metadata.findTopicById(topicId)) return undefined
    this.onReplica.notify(topic)
    return owner
  }

  #findOwner(topic: string): TopicOwner | undefined {
    return this.#owners.get(this.find(topic)?.name ?? '')
  }
}
