/**
 * The requests that change the metadata of a cluster: topics, settings, quotas, access and the feature level.
 * Those that move partitions between brokers are in `ReplicaAssignments`.
 *
 * Only the controller serves them; on another node, they reject with NOT_CONTROLLER. Each is decided on the
 * metadata as it is after all earlier changes, and resolves when its change is durable and applied.
 */

import type { QuotaOwner } from '../base/owner-quota.ts'
import type { Random } from '../base/random.ts'
import { KafkaError } from '../protocol/errors.ts'
import {
  type AlteredQuota,
  planQuotaAlteration,
  type QuotaAlteration,
} from './controller/client-quota-alteration.ts'
import type {
  ChargeMutations,
  Controller,
  NewTopicSpec,
  Placement,
  TopicPartitionReplica,
} from './controller/controller.ts'
import { raiseLevel } from './controller/level-change.ts'
import { completeUserChanges } from './controller/user-lifecycle.ts'
import type { ChangeMetadata } from './leadership/replica-assignments.ts'
import type { AccessChange } from './metadata/access-records.ts'
import type { MetadataImage, TopicImage } from './metadata/metadata-image.ts'
import type { ConfigAuthorship, StoredConfigs } from './metadata/resource-configs.ts'
import type { ProducerIds } from './partitions/producer-ids.ts'

export interface ClusterAdminOptions {
  metadata: MetadataImage
  controller: Controller
  producerIds: ProducerIds
  random: Random
  /** Resolves when all nodes that can be reached know the change. */
  change: ChangeMetadata
  /** Returns the nodes that can get replicas. */
  placement: () => Placement
  /** Returns the nodes on which a new topic may begin. */
  placementOf: (topic: NewTopicSpec) => Placement
  /** Waits until the partitions of a topic are open. */
  whenUsable: (topic: TopicImage | undefined) => Promise<unknown>
}

/** Allows every operation. Used if no quota applies. */
const FREE: ChargeMutations = () => {}

export class ClusterAdmin {
  readonly #options: ClusterAdminOptions
  readonly #metadata: MetadataImage
  readonly #controller: Controller
  readonly #change: ChangeMetadata

  constructor(options: ClusterAdminOptions) {
    this.#options = options
    this.#metadata = options.metadata
    this.#controller = options.controller
    this.#change = options.change
  }

  /** Creates topics, and returns one result for each. With `validateOnly`, the requests are only checked. */
  async createTopics(
    topics: readonly NewTopicSpec[],
    validateOnly: boolean,
    charge: ChargeMutations = FREE,
  ): Promise<(TopicImage | KafkaError)[]> {
    return Promise.all(
      topics.map(topic =>
        this.#createTopic(topic, validateOnly, charge).catch(error => this.#refusal(topic.name, error)),
      ),
    )
  }

  async deleteTopic({ topicId }: TopicImage): Promise<void> {
    await this.#change(() => {
      const present = this.#metadata.findTopicById(topicId)
      if (present === undefined) throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION')
      return { changes: this.#controller.deleteTopic(present), result: undefined }
    })
  }

  async createPartitions(
    name: string,
    count: number,
    assignments: readonly (readonly number[])[] | null,
    validateOnly: boolean,
    charge: ChargeMutations = FREE,
    requester?: QuotaOwner,
  ): Promise<void> {
    await this.#change(() => {
      const topic = this.#metadata.findTopic(name)
      if (!topic) throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION')
      const place = this.#options.placement()
      const changes = this.#controller.createPartitions(topic, count, assignments, place, requester)
      charge(count - topic.partitions.length)
      return { changes: validateOnly ? [] : changes, result: undefined }
    })
  }

  /**
   * Changes the settings of a resource. `decide` receives the current settings, and returns the new settings
   * or throws. With `validateOnly`, the new settings are checked but not stored.
   */
  async alterConfigs(
    resourceType: number,
    resourceName: string,
    decide: (present: ReadonlyMap<string, string>) => ReadonlyMap<string, string>,
    validateOnly: boolean,
    authorshipOf: (
      present: StoredConfigs,
      wanted: ReadonlyMap<string, string>,
    ) => ConfigAuthorship = present => present,
  ): Promise<void> {
    await this.#change(() => {
      const present = this.#metadata.configs.of(resourceType, resourceName)
      const value = decide(present.value)
      const { owner, runAs } = authorshipOf(present, value)
      const changes = this.#controller.alterConfigs(resourceType, resourceName, value, { owner, runAs })
      return { changes: validateOnly ? [] : changes, result: undefined }
    })
  }

  /**
   * Sets and removes client quotas, and returns one result for each entity. With `validateOnly`, the changes
   * are only checked.
   */
  alterClientQuotas(alterations: readonly QuotaAlteration[], validateOnly: boolean): Promise<AlteredQuota[]> {
    return this.#change(() => {
      const { changes, results } = planQuotaAlteration(this.#metadata.clientQuotas, alterations)
      return { changes: validateOnly ? [] : changes, result: results }
    })
  }

  /** Changes who may do what: users, access rules and tokens. */
  changeAccess<T>(decide: () => { changes: readonly AccessChange[]; result: T }): Promise<T> {
    return this.#change(() => {
      const { changes, result } = decide()
      return { changes: completeUserChanges(changes, this.#metadata, this.#options.random), result }
    })
  }

  /** Records that the replica of a node is in another log directory. */
  async assignReplica(replica: TopicPartitionReplica, directoryId: string): Promise<void> {
    await this.#change(() => ({
      changes: this.#controller.moveReplica(replica, directoryId),
      result: undefined,
    }))
  }

  /** Raises the feature level. With `validateOnly`, only checks whether that is possible. */
  async raiseLevel(level: number, validateOnly: boolean): Promise<void> {
    await this.#change(() => {
      const changes = raiseLevel(this.#metadata, level)
      return { changes: validateOnly ? [] : changes, result: undefined }
    })
  }

  /** Returns a producer id that was never used in this cluster. */
  takeProducerId(): Promise<number> {
    return this.#options.producerIds.take()
  }

  async #createTopic(
    topic: NewTopicSpec,
    validateOnly: boolean,
    charge: ChargeMutations,
  ): Promise<TopicImage> {
    const { topicId, image } = await this.#change(() => {
      const { topicId, changes } = this.#controller.createTopic(topic, this.#options.placementOf(topic))
      const partitions = changes.flatMap(change =>
        change.type === 'partition' && change.value ? [change.value] : [],
      )
      charge(partitions.length)
      const image: TopicImage = { name: topic.name, topicId, partitions }
      return { changes: validateOnly ? [] : changes, result: { topicId, image } }
    })
    return this.#metadata.findTopicById(topicId) ?? image
  }

  /**
   * Returns the error for a topic that could not be created. If the topic already exists, first waits until
   * it is usable, because the client will use it next.
   */
  async #refusal(name: string, error: unknown): Promise<KafkaError> {
    if (!(error instanceof KafkaError)) throw error
    await this.#options.whenUsable(this.#metadata.findTopic(name))
    return error
  }
}
