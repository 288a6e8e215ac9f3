/**
 * Decides all changes to the cluster's metadata, without side effects.
 *
 * Each method reads the current metadata. It returns the changes to append to the metadata log, or throws the
 * error for the client. A change takes effect when it is replayed.
 */

import { jumpFrom } from '../../base/counter-jump.ts'
import type { QuotaOwner } from '../../base/owner-quota.ts'
import type { Random } from '../../base/random.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { METADATA_TOPIC, SCHEMAS_TOPIC } from '../../protocol/internal/topic-names.ts'
import { newUuid } from '../../protocol/uuid.ts'
import { validateTopicName } from '../../storage/log/segment-names.ts'
import { SCHEMAS_DELETED_FEATURE } from '../metadata/feature-level.ts'
import {
  ConfigResourceCode,
  type MetadataImage,
  type TopicImage,
  targetNodesOf,
} from '../metadata/metadata-image.ts'
import {
  FactorBy,
  type MetadataChange,
  newPartition,
  type PartitionImage,
  type ReplicaImage,
} from '../metadata/metadata-records.ts'
import type { ConfigAuthorship } from '../metadata/resource-configs.ts'
import {
  requireRoomForConfigs,
  requireRoomForReplicas,
  requireRoomForTopic,
  requireShareOfReplicas,
  requireShareOfTopics,
  requireSmallTopic,
} from './limits.ts'
import { type PlaceableBroker, placeReplicas, placerOf, requireKnownNodes } from './placement.ts'
import { tierChangesForDeletion, tierChangesForSettings } from './tier-changes.ts'

/**
 * Number of producer ids that are reserved at a time. If the broker crashes, the unused ids of the last block
 * are lost, but no id is used twice.
 */
export const PRODUCER_ID_BLOCK = 1_000
export const PRODUCER_IDS_PER_SECOND = 100_000

export interface NewTopicSpec {
  name: string
  owner?: QuotaOwner
  /** Number of partitions. −1 means the broker's default. */
  partitions: number
  /** Number of replicas for each partition. −1 means the broker's default. */
  replicationFactor: number
  /** Node ids of the replicas, for each partition. If this is empty, the controller chooses the nodes. */
  assignments: Iterable<readonly [partitionIndex: number, nodes: readonly number[]]>
  /**
   * Returns the topic's settings, or throws if they are invalid. Called after the topic's name was checked,
   * as in Kafka.
   */
  configs: () => ReadonlyMap<string, string>
}

/** The replica of a partition on one node. */
export interface TopicPartitionReplica {
  readonly nodeId: number
  readonly topicId: string
  readonly partitionIndex: number
}

export interface ControllerSettings {
  nodeId: number
  defaultPartitions: number
  /** Returns the factor of a topic that states none. Throws if such a topic cannot be created yet. */
  defaultReplicationFactor: (metadata: MetadataImage) => number
  /** Returns whether an operator has chosen that factor, so that a topic keeps it as the cluster grows. */
  isDefaultChosen?: (metadata: MetadataImage) => boolean
  topicsMax: number
  partitionsMax: number
  /** Returns whether a user gets only a share of these two limits. */
  hasShare?: (user: QuotaOwner) => boolean
  reservedTopics?: ReadonlySet<string> | undefined
}

/** The brokers that can get new replicas. At least one can be reached: this one. */
export interface Placement {
  readonly brokers: readonly PlaceableBroker[]
  /** Returns whether a forced recovery has left a broker out, and it has not come back. */
  isLeftOut?(nodeId: number): boolean
  /** Chooses the log directory for the next replica on a broker, and returns the directory's id. */
  directoryOn(nodeId: number): string
}

/**
 * Charges the client's quota for partitions that are about to be created or deleted. Throws if the client
 * exceeds its quota.
 */
export type ChargeMutations = (partitions: number) => void

const RESERVED_NAMES = [METADATA_TOPIC]
/** A client may create some of the brokers' topics too, and must not get around the limits with them. */
const EXEMPT_PARTITIONS_MAX = 100

/** Checks requests against the metadata and the limits, and returns the resulting metadata changes. */
export class Controller {
  readonly #metadata: MetadataImage
  readonly #settings: ControllerSettings
  readonly #random: Random
  readonly #ignoresCase: () => boolean

  /**
   * `ignoresCase` returns whether a disk of this node treats names that differ only in case as the same name.
   */
  constructor(
    metadata: MetadataImage,
    settings: ControllerSettings,
    random: Random,
    ignoresCase: () => boolean = () => false,
  ) {
    this.#ignoresCase = ignoresCase
    this.#metadata = metadata
    this.#settings = settings
    this.#random = random
  }

  /**
   * Returns one change for the topic with its partitions, and another for its settings if it has any. Both
   * changes must be appended together.
   */
  createTopic(topic: NewTopicSpec, place: Placement): { topicId: string; changes: MetadataChange[] } {
    const { name, owner } = topic
    this.#requireFreeName(name)
    const configs = topic.configs()
    const given = [...topic.assignments]
    const assignments =
      given.length > 0 ? this.#checkAssignments(topic, given, place) : this.#assign(topic, place)
    const isStated =
      given.length > 0 || topic.replicationFactor !== -1 || this.#settings.isDefaultChosen?.(this.#metadata)
    const choosers = {
      placedBy: placerOf(given.length > 0),
      factorBy: isStated ? FactorBy.CREATOR : FactorBy.CLUSTER,
    }
    const isExempt = this.#isExempt(name, assignments.length)
    if (!isExempt) requireRoomForTopic(this.#settings.topicsMax, this.#metadata)
    requireSmallTopic(assignments.length, this.#settings.partitionsMax)
    if (!isExempt) requireRoomForReplicas(assignments, this.#settings.partitionsMax, this.#metadata)
    if (!isExempt && this.#settings.hasShare?.(owner)) {
      requireShareOfTopics(owner, this.#settings.topicsMax, this.#metadata)
      requireShareOfReplicas(owner, assignments, this.#settings.partitionsMax, this.#metadata)
    }
    const topicId = newUuid(this.#random)
    const changes: MetadataChange[] = [
      { type: 'topic', topicId, value: { name, ...(owner !== undefined && { owner }) } },
      ...assignments.map((nodes, index) => addPartition(topicId, index, nodes, place, choosers)),
    ]
    if (configs.size > 0) {
      const resource = { resourceType: ConfigResourceCode.TOPIC, resourceName: name }
      const change = { type: 'config', ...resource, value: configs, owner } as const
      if (!isExempt) requireRoomForConfigs(change, this.#metadata)
      changes.push(change)
    }
    return { topicId, changes }
  }

  deleteTopic(topic: TopicImage): MetadataChange[] {
    const { topicId, name, partitions } = topic
    return [
      { type: 'topic', topicId, value: null },
      // Without these, compaction would keep the records of the partitions forever.
      ...partitions.map((_, index) => ({ type: 'partition' as const, topicId, index, value: null })),
      { type: 'config', resourceType: ConfigResourceCode.TOPIC, resourceName: name, value: null },
      ...this.#metadata.gaps.deletionsOf(topicId),
      ...tierChangesForDeletion(this.#metadata, topic),
      ...(name === SCHEMAS_TOPIC
        ? [{ type: 'featureLevel', name: SCHEMAS_DELETED_FEATURE, level: 1 } as const]
        : []),
    ]
  }

  createPartitions(
    topic: TopicImage,
    count: number,
    assignments: readonly (readonly number[])[] | null,
    place: Placement,
    requester?: QuotaOwner,
  ): MetadataChange[] {
    const present = topic.partitions.length
    if (count < present) {
      throw new KafkaError(
        'INVALID_PARTITIONS',
        `The topic ${topic.name} currently has ${present} partition(s); ${count} would not be an increase.`,
      )
    }
    if (count === present) {
      throw new KafkaError('INVALID_PARTITIONS', `Topic already has ${present} partition(s).`)
    }
    requireSmallTopic(count, this.#settings.partitionsMax)
    const added = count - present
    if (assignments && assignments.length !== added) {
      throw new KafkaError(
        'INVALID_REPLICA_ASSIGNMENT',
        `Attempted to add ${added} additional partition(s), but only ${assignments.length} assignment(s) were specified.`,
      )
    }
    const factor = targetNodesOf(topic.partitions[0]!).length
    const nodes = assignments ?? this.#placeAutomatically(added, factor, place)
    for (const replicas of nodes) {
      requireKnownNodes(replicas, place)
      requireSameFactor(replicas, factor)
    }
    requireRoomForReplicas(nodes, this.#settings.partitionsMax, this.#metadata)
    if (this.#settings.hasShare?.(requester)) {
      const owner = this.#metadata.topicOwners.ownerOf(topic.topicId)
      requireShareOfReplicas(owner, nodes, this.#settings.partitionsMax, this.#metadata)
    }
    const choosers = { placedBy: placerOf(assignments !== null), factorBy: topic.partitions[0]!.factorBy }
    return nodes.map((replicas, i) => addPartition(topic.topicId, present + i, replicas, place, choosers))
  }

  /**
   * Returns the change that moves the replica of a node to another log directory. `from` is its present
   * directory, if it is known.
   */
  moveReplica(
    { nodeId, topicId, partitionIndex }: TopicPartitionReplica,
    to: string,
    from?: string,
  ): MetadataChange[] {
    const image = this.#metadata.findTopicById(topicId)?.partitions[partitionIndex]
    // If `node.id` has changed, the replica still has the old one. Its directory shows that it is here.
    const isHere = (one: ReplicaImage) => one.nodeId === nodeId || one.directoryId === from
    if (!image?.voters.some(isHere)) throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION')
    // It stays the same replica, so the version of the voters does not change.
    const voters = image.voters.map(one => (isHere(one) ? { ...one, directoryId: to } : one))
    return [{ type: 'partition', topicId, index: partitionIndex, value: { ...image, voters } }]
  }

  /** Replaces all settings of a resource. An empty map removes them. */
  alterConfigs(
    resourceType: number,
    resourceName: string,
    configs: ReadonlyMap<string, string>,
    authorship: ConfigAuthorship = {},
  ): MetadataChange[] {
    const isNew = this.#metadata.configsOf(resourceType, resourceName).size === 0
    const topic =
      resourceType === ConfigResourceCode.TOPIC ? this.#metadata.findTopic(resourceName) : undefined
    const tiers = topic ? tierChangesForSettings(this.#metadata, topic, configs) : []
    if (configs.size === 0) {
      return isNew ? [] : [{ type: 'config', resourceType, resourceName, value: null }, ...tiers]
    }
    const change = { type: 'config', resourceType, resourceName, value: configs, ...authorship } as const
    requireRoomForConfigs(change, this.#metadata)
    return [change, ...tiers]
  }

  /**
   * Reserves the next block of producer ids: `[first, first + PRODUCER_ID_BLOCK)`. All ids are higher than
   * `highestUsed`.
   */
  allocateProducerIds(highestUsed: number): { first: number; changes: MetadataChange[] } {
    const first = Math.max(this.#metadata.nextProducerId, highestUsed + 1)
    return { first, changes: [{ type: 'producerIds', nextProducerId: first + PRODUCER_ID_BLOCK }] }
  }

  /** Returns whether a block that ends at `end` is the last one, and no ids were skipped after it. */
  isLastBlock(end: number): boolean {
    return end >= this.#metadata.nextProducerId
  }

  /** Skips the producer ids that lost records of the metadata may have reserved. */
  skipProducerIds(wallMs: number): MetadataChange[] {
    const nextProducerId = jumpFrom(this.#metadata.nextProducerId, wallMs, PRODUCER_IDS_PER_SECOND)
    return [{ type: 'producerIds', nextProducerId }]
  }

  /** The few topics of the brokers are created on first use, when clients may have reached the limits. */
  #isExempt(name: string, partitions: number): boolean {
    return this.#isOwn(name) && partitions <= EXEMPT_PARTITIONS_MAX
  }

  #isOwn(name: string): boolean {
    return name === SCHEMAS_TOPIC || this.#settings.reservedTopics?.has(name) === true
  }

  #requireFreeName(name: string): void {
    const fault = validateTopicName(name)
    if (fault) throw new KafkaError('INVALID_TOPIC_EXCEPTION', fault)
    if (RESERVED_NAMES.includes(name)) {
      throw new KafkaError('INVALID_TOPIC_EXCEPTION', `${name} is reserved for the broker's own log`)
    }
    if (this.#metadata.findTopic(name)) {
      throw new KafkaError('TOPIC_ALREADY_EXISTS', `Topic '${name}' already exists.`)
    }
    const like = this.#metadata.findTopicLike(name)
    // A client's topic such as `.schemas` must not keep a service from creating its own.
    if (like && !this.#isOwn(name)) {
      throw new KafkaError(
        'INVALID_TOPIC_EXCEPTION',
        `Topic '${name}' collides with existing topic: ${like.name}`,
      )
    }
    if (this.#ignoresCase()) this.#requireNoTwin(name)
  }

  /** Throws if another topic's name differs only in case, because both topics would use the same folders. */
  #requireNoTwin(name: string): void {
    const folded = name.toLowerCase()
    for (const other of [...RESERVED_NAMES, ...Array.from(this.#metadata.topics, topic => topic.name)]) {
      if (other.toLowerCase() !== folded) continue
      throw new KafkaError(
        'INVALID_TOPIC_EXCEPTION',
        `Topic '${name}' collides with existing topic: ${other}. This broker's file system is ` +
          'case-insensitive.',
      )
    }
  }

  #assign(topic: NewTopicSpec, place: Placement): (readonly number[])[] {
    const { defaultPartitions, defaultReplicationFactor } = this.#settings
    const count = topic.partitions === -1 ? defaultPartitions : topic.partitions
    if (count < 1)
      throw new KafkaError(
        'INVALID_PARTITIONS',
        'Number of partitions was set to an invalid non-positive value.',
      )
    const factor =
      topic.replicationFactor === -1 ? defaultReplicationFactor(this.#metadata) : topic.replicationFactor
    if (factor < 1) {
      throw new KafkaError(
        'INVALID_REPLICATION_FACTOR',
        'Replication factor must be larger than 0, or -1 to use the default value.',
      )
    }
    // The limit is checked first. Otherwise, a request for too many partitions could create a very long list.
    if (factor <= place.brokers.length) requireSmallTopic(count, this.#settings.partitionsMax)
    return this.#placeAutomatically(count, factor, place)
  }

  #placeAutomatically(count: number, factor: number, { brokers }: Placement): (readonly number[])[] {
    const staying = brokers.filter(({ isDrained }) => !isDrained)
    const areEnough = factor <= staying.length && staying.some(({ isAlive }) => isAlive)
    if (factor <= brokers.length)
      return placeReplicas(areEnough ? staying : brokers, count, factor, this.#random)
    throw new KafkaError(
      'INVALID_REPLICATION_FACTOR',
      `Unable to replicate the partition ${factor} time(s): The target replication factor of ${factor} cannot be reached because only ${brokers.length} broker(s) are registered.`,
    )
  }

  #checkAssignments(
    { partitions, replicationFactor }: NewTopicSpec,
    assignments: readonly (readonly [number, readonly number[]])[],
    place: Placement,
  ): (readonly number[])[] {
    if (replicationFactor !== -1) {
      throw new KafkaError(
        'INVALID_REQUEST',
        'A manual partition assignment was specified, but replication factor was not set to -1.',
      )
    }
    if (partitions !== -1) {
      throw new KafkaError(
        'INVALID_REQUEST',
        'A manual partition assignment was specified, but numPartitions was not set to -1.',
      )
    }
    const byPartition = new Map<number, readonly number[]>()
    for (const [partitionIndex, nodes] of assignments) {
      if (byPartition.has(partitionIndex)) {
        throw new KafkaError(
          'INVALID_REPLICA_ASSIGNMENT',
          `Found multiple manual partition assignments for partition ${partitionIndex}`,
        )
      }
      requireKnownNodes(nodes, place)
      requireSameFactor(nodes, assignments[0]![1].length)
      byPartition.set(partitionIndex, nodes)
    }
    return assignments.map((_, index) => {
      const nodes = byPartition.get(index)
      if (nodes) return nodes
      throw new KafkaError(
        'INVALID_REPLICA_ASSIGNMENT',
        'partitions should be a consecutive 0-based integer sequence',
      )
    })
  }
}

/** Throws if a partition would have another number of replicas than the others. Kafka refuses this too. */
function requireSameFactor({ length }: readonly number[], factor: number): void {
  if (length === factor) return
  throw new KafkaError(
    'INVALID_REPLICA_ASSIGNMENT',
    `The manual partition assignment includes a partition with ${length} replica(s), but this is not consistent with previous partitions, which have ${factor} replica(s).`,
  )
}

function addPartition(
  topicId: string,
  index: number,
  nodes: readonly number[],
  place: Placement,
  { placedBy, factorBy }: Pick<PartitionImage, 'placedBy' | 'factorBy'>,
): MetadataChange {
  // They return with empty folders, so their replicas would count as lost, and never elect a leader.
  const leftOut = nodes.filter(nodeId => place.isLeftOut?.(nodeId))
  if (leftOut.length * 2 >= nodes.length)
    throw new KafkaError(
      'INVALID_REPLICATION_FACTOR',
      `Unable to replicate the partition ${nodes.length} time(s): the cluster was recovered without broker ${leftOut.join(', ')}. Start the missing brokers first, or request fewer replicas.`,
    )
  const replicas = nodes.map(nodeId => ({ nodeId, directoryId: place.directoryOn(nodeId) }))
  return { type: 'partition', topicId, index, value: newPartition(replicas, placedBy, factorBy) }
}
