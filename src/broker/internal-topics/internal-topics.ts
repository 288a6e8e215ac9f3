/**
 * Manages the topics that the broker itself writes to.
 *
 * As in Kafka, `__consumer_offsets` is created when a client first looks for the coordinator of a group, and
 * `__transaction_state` when one looks for that of a transaction. Each partition of these topics stores some
 * of the groups or transactions, and the node that leads the partition coordinates them. It does not matter
 * whether the broker or a client has created the topic.
 */
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logger.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { TopicImage } from '../../cluster/metadata/metadata.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import type { CoordinatorLog } from '../../coordinator/coordinator-log.ts'
import { GROUP_TOPIC } from '../../coordinator/group-coordinator.ts'
import type { StateEngine } from '../../coordinator/state-engine.ts'
import { TRANSACTION_TOPIC } from '../../coordinator/transaction-coordinator.ts'
import { KV_TOPIC } from '../../kv/region/region-log.ts'
import type { Config } from '../settings/load.ts'
import type { TopicCreation } from '../topic-creation.ts'
import { PartitionCoordinatorLog } from '../groups/partition-coordinator-log.ts'
import type { StateEngines } from '../groups/state-engines.ts'

/** Loading groups for less than this time, in milliseconds, is nothing to report. */
const LONG_MS = 1_000
const INTERNAL_TOPICS = new Set([GROUP_TOPIC, KV_TOPIC, TRANSACTION_TOPIC, '__share_group_state'])

/** The contents of an internal topic with coordinators. */
export type Coordinated = 'groups' | 'transactions'

/** The coordinators of an internal topic on this broker. */
interface Coordinator {
  readonly runtime: { readonly isLoading: boolean }
  lead(partitionIndex: number, log: CoordinatorLog, engine: StateEngine): Promise<void>
  follow(partitionIndex: number, log: CoordinatorLog, engine: StateEngine): void
  resign(partitionIndex: number): void
}

export interface InternalTopicsOptions {
  config: Config
  cluster: Cluster
  groups: Coordinator
  transactions: Coordinator
  engines: StateEngines
  topicCreation: TopicCreation
  clock: Clock
  logger: Logger
  /** Called when this broker has a replica of the key-value store. */
  onStore: () => void
}

/** Creates the internal topics, and starts and stops the coordinators of their partitions. */
export class InternalTopics {
  readonly #options: InternalTopicsOptions
  readonly #creating = new Map<Coordinated, Promise<TopicImage>>()
  /** The coordinators that are being started, and since when. */
  #loading: { begun: number; partitions: number } | undefined

  constructor(options: InternalTopicsOptions) {
    this.#options = options
    const { partitions } = options.cluster
    partitions.onLead.subscribe(partition => this.#lead(partition))
    partitions.onFollow.subscribe(partition => this.#follow(partition))
    partitions.onLeave.subscribe(({ topic, topicId, index }) => this.#leave(topic, topicId, index))
  }

  isInternal(topic: string): boolean {
    return INTERNAL_TOPICS.has(topic)
  }

  /**
   * Starts the coordinators of all partitions that this broker already leads, and opens the key-value store.
   */
  async start(): Promise<void> {
    const { cluster, onStore } = this.#options
    if (cluster.partitions.find(KV_TOPIC, 0)) onStore()
    const topics = [GROUP_TOPIC, TRANSACTION_TOPIC]
    const partitions = topics.flatMap(topic => cluster.partitions.ofTopic(topic))
    const led = partitions.filter(({ replica }) => replica.isServing)
    for (const partition of partitions) if (!led.includes(partition)) this.#follow(partition)
    await Promise.all(led.map(partition => this.#lead(partition)))
  }

  /** Returns the topic in which groups or transactions are stored, and creates it if it does not exist. */
  async requireTopic(kind: Coordinated): Promise<TopicImage> {
    const { cluster } = this.#options
    const name = kind === 'groups' ? GROUP_TOPIC : TRANSACTION_TOPIC
    const topic = await cluster.whenUsable(cluster.metadata.findTopic(name))
    if (topic) return topic
    const creating =
      this.#creating.get(kind) ?? this.#create(kind, name).finally(() => this.#creating.delete(kind))
    this.#creating.set(kind, creating)
    return creating
  }

  /** Stops the coordinators of a deleted topic, and deletes their state. */
  resign(topic: TopicImage): void {
    for (const index of topic.partitions.keys()) this.#leave(topic.name, topic.topicId, index)
  }

  /** Stops the coordinator of a partition that this broker no longer has, and deletes its state. */
  #leave(topic: string, topicId: string, index: number): void {
    const coordinator = this.#coordinatorOf(topic)
    if (!coordinator) return
    coordinator.resign(index)
    void this.#options.engines.forget(topic, topicId, index)
  }

  #coordinatorOf(topic: string): Coordinator | undefined {
    const { groups, transactions } = this.#options
    if (topic === GROUP_TOPIC) return groups
    return topic === TRANSACTION_TOPIC ? transactions : undefined
  }

  async #create(kind: Coordinated, name: string): Promise<TopicImage> {
    const { topicCreation, config } = this.#options
    const compacted = { name: 'cleanup.policy', value: 'compact' }
    const segmentBytes = (bytes: number) => ({ name: 'segment.bytes', value: String(bytes) })
    if (kind === 'groups') {
      return topicCreation.createOnUse(name, {
        partitions: config.value('offsets.topic.num.partitions'),
        replicationFactor: config.value('offsets.topic.replication.factor'),
        configs: [
          compacted,
          { name: 'compression.type', value: 'producer' },
          segmentBytes(config.value('offsets.topic.segment.bytes')),
        ],
      })
    }
    const minInsync = String(config.value('transaction.state.log.min.isr'))
    return topicCreation.createOnUse(name, {
      partitions: config.value('transaction.state.log.num.partitions'),
      replicationFactor: config.value('transaction.state.log.replication.factor'),
      configs: [
        compacted,
        { name: 'compression.type', value: 'uncompressed' },
        { name: 'min.insync.replicas', value: minInsync },
        segmentBytes(config.value('transaction.state.log.segment.bytes')),
      ],
    })
  }

  /** Leaves the coordination of a partition to another broker, and follows it. */
  #follow(partition: Partition): void {
    if (partition.topic === KV_TOPIC) this.#options.onStore()
    const coordinator = this.#coordinatorOf(partition.topic)
    if (!coordinator) return
    const log = new PartitionCoordinatorLog(partition)
    coordinator.follow(partition.index, log, this.#options.engines.of(partition))
  }

  /**
   * Starts the coordinator of a partition. Logs one message when all those that are starting are ready, if
   * clients had to wait for it.
   */
  async #lead(partition: Partition): Promise<void> {
    if (partition.topic === KV_TOPIC) this.#options.onStore()
    const coordinator = this.#coordinatorOf(partition.topic)
    if (!coordinator) return
    const { engines, clock, logger } = this.#options
    this.#loading ??= { begun: clock.mono(), partitions: 0 }
    this.#loading.partitions++
    await coordinator.lead(partition.index, new PartitionCoordinatorLog(partition), engines.of(partition))
    if (this.#isLoading || !this.#loading) return // perhaps it has failed, and is tried again
    const { begun, partitions } = this.#loading
    this.#loading = undefined
    const ms = Math.round(clock.mono() - begun)
    const level = ms < LONG_MS ? 'debug' : 'info'
    logger[level]({ event: 'groups', partitions, ms }, 'all groups are loaded')
  }

  get #isLoading(): boolean {
    const { groups, transactions } = this.#options
    return groups.runtime.isLoading || transactions.runtime.isLoading
  }
}
