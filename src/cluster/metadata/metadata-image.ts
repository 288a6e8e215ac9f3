/**
 * The cluster's metadata in memory: topics with their partitions and replicas, settings, producer ids and
 * client quotas.
 *
 * Only `replay` changes the metadata. It is called for each record of the metadata log, in order. Every
 * broker that has replayed the same records therefore has the same state.
 *
 * A cluster may have 200,000 partitions. So a change costs at most as much as its topic is large, and what is
 * true of all partitions is counted as they change.
 */

import { partitionPoint } from '../../base/collections/sorted-set.ts'
import { Subscribers } from '../../base/subscribers.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { AccessKey } from '../../security/access-keys.ts'
import { Acls } from '../../security/acls.ts'
import { Credentials } from '../../security/credentials.ts'
import { DelegationTokens } from '../../security/delegation-tokens.ts'
import { KvAuthState } from '../../security/kv-auth-state.ts'
import { LoginRecords } from '../../security/login-records.ts'
import type { OffsetAndEpoch } from '../../storage/log/replica-checkpoint.ts'
import type { AccessChange } from './access-records.ts'
import { ClientQuotas } from './client-quotas.ts'
import {
  IMPLICIT_LEVEL,
  LEVEL_FEATURE,
  levelTooLowText,
  SCHEMAS_DELETED_FEATURE,
  UPGRADED_FEATURE,
} from './feature-level.ts'
import { GapTable } from './gap-table.ts'
import { METADATA_TOPIC_ID } from './metadata-log.ts'
import {
  type BrokerImage,
  hasRole,
  type MetadataChange,
  NodeRole,
  type PartitionImage,
  type ReplicaImage,
} from './metadata-records.ts'
import { partitionInterner } from './partition-image.ts'
import { withPresentNames } from './renamed-settings.ts'
import { ReplicaCounts } from './replica-counts.ts'
import { ResourceConfigs } from './resource-configs.ts'
import { TierTable } from './tier-table.ts'
import { TopicOwners } from './topic-owners.ts'

export { isReassigning, nodesOf, replicasOf, targetNodesOf } from './partition-image.ts'

/** A topic in its state after the last replayed record. */
export interface TopicImage {
  readonly name: string
  readonly topicId: string
  readonly partitions: readonly PartitionImage[]
}

/** Types of resources that can have settings, with their numbers on the wire. */
export const ConfigResourceCode = {
  TOPIC: 2,
  BROKER: 4,
  BROKER_LOGGER: 8,
  CLIENT_METRICS: 16,
  GROUP: 32,
} as const

/** The setting of all brokers that lists those which shall have no replicas. */
export const DRAINED_BROKERS = 'loggerhead.drained.brokers'

/** The setting of all brokers that lists the nodes which must not register again. */
export const REMOVED_BROKERS = 'loggerhead.removed.brokers'

export const BROKER_LISTS = [DRAINED_BROKERS, REMOVED_BROKERS] as const
export type BrokerList = (typeof BROKER_LISTS)[number]

/** Returns the ids of the brokers that shall have no replicas. */
export function drainedOf(metadata: MetadataImage): number[] {
  return listedIn(metadata, DRAINED_BROKERS)
}

/** Returns whether an operator has removed a node. Listing one that is registered has no effect. */
export function isRemoved(metadata: MetadataImage, nodeId: number): boolean {
  return !metadata.findBroker(nodeId) && listedIn(metadata, REMOVED_BROKERS).includes(nodeId)
}

/** Returns the change after which a node is in one of the two lists, and not in the other. */
export function listOnlyIn(metadata: MetadataImage, nodeId: number, list: BrokerList): MetadataChange[] {
  const value = new Map(metadata.configsOf(ConfigResourceCode.BROKER, ''))
  for (const name of BROKER_LISTS) {
    const ids = listedIn(metadata, name).filter(id => id !== nodeId)
    if (name === list) ids.push(nodeId)
    if (ids.length > 0) value.set(name, ids.join())
    else value.delete(name)
  }
  return [{ type: 'config', resourceType: ConfigResourceCode.BROKER, resourceName: '', value }]
}

function listedIn(metadata: MetadataImage, name: BrokerList): number[] {
  const list = metadata.configsOf(ConfigResourceCode.BROKER, '').get(name) ?? ''
  return (list.match(/\d+/g) ?? []).map(Number)
}

const QUORUM_ID = METADATA_TOPIC_ID.toString('base64url')

/** The current state of the cluster. */
export class MetadataImage {
  readonly #byName = new Map<string, TopicImage>()
  readonly #byId = new Map<string, TopicImage>()
  /** Topics by their name in Kafka's metrics, in which every "." is replaced by "_". */
  readonly #byMetricName = new Map<string, TopicImage>()
  /** The names of all topics, sorted. */
  readonly #names: string[] = []
  readonly #images = partitionInterner(() => this.counts.partitions)
  readonly counts = new ReplicaCounts()
  readonly topicOwners = new TopicOwners()
  /** Called for each partition that is added, changed or removed, before `findTopic` shows the change. */
  readonly onPartitionChange = new Subscribers<
    [topicId: string, index: number, before: PartitionImage | undefined, after: PartitionImage | undefined]
  >()
  /** Called when a topic is added or removed, or when one of its partitions is added or changed. */
  readonly onTopicChange = new Subscribers<[name: string]>()
  /** Called after the registration of a node, or the settings that clients gave it, have changed. */
  readonly onBrokerChange = new Subscribers<[nodeId: number]>()
  readonly configs = new ResourceConfigs()
  readonly clientQuotas = new ClientQuotas()
  readonly credentials = new Credentials()
  readonly acls = new Acls()
  readonly tokens = new DelegationTokens()
  readonly logins = new LoginRecords()
  readonly accessKeys = new Map<string, AccessKey>()
  /** The records of `certificates`, by name. */
  readonly certificates = new Map<string, object>()
  readonly onCertificateChange = new Subscribers()
  readonly storeAccess = new KvAuthState()
  readonly tiers = new TierTable()
  readonly gaps = new GapTable()
  readonly #registrations = new Map<number, BrokerImage>()
  readonly #brokers = new Map<number, BrokerImage>()
  /** The `lostReplicas` of the brokers that have any, by `reportKey`. */
  readonly #reported = new Map<number, ReadonlyMap<string, 'lost' | 'damaged'>>()
  /** The newest replayed record of the metadata log. Undefined if there is none. */
  place: OffsetAndEpoch | undefined
  /** The replicas of the metadata log. Undefined while they are the first ones; see `bootstrap`. */
  quorum: PartitionImage | undefined
  /** Only a cluster that was founded without a UUID has this record of it; see `cluster-uuid`. */
  clusterUuid: string | undefined
  /** Grows with each change of a registration. */
  brokersRevision = 0
  /** Whether an earlier `_schemas` has given out ids that no log has any more. */
  wereSchemasDeleted = false
  /** Whether the cluster has run without a balancer. Its partitions do not say which ones a person placed. */
  predatesBalancer = false
  #nextProducerId = 0
  #featureLevel = IMPLICIT_LEVEL

  get topics(): Iterable<TopicImage> {
    return this.#byName.values()
  }

  get topicCount(): number {
    return this.#byName.size
  }

  get partitionCount(): number {
    return this.counts.partitions
  }

  /** Whether a partition votes on several brokers. */
  get isReplicated(): boolean {
    return this.counts.replicated > 0
  }

  /** First producer id that no broker has reserved yet. */
  get nextProducerId(): number {
    return this.#nextProducerId
  }

  /** The level that decides which records and messages the cluster uses; see `feature-level`. */
  get featureLevel(): number {
    return this.#featureLevel
  }

  /** Throws the error for the client if the cluster's level is too low for what the client wants. */
  requireLevel(level: number): void {
    if (this.#featureLevel >= level) return
    throw new KafkaError('UNSUPPORTED_VERSION', levelTooLowText(level, this.#featureLevel))
  }

  /** All registered nodes by id, whatever their roles. */
  get registrations(): ReadonlyMap<number, BrokerImage> {
    return this.#registrations
  }

  /** The registered nodes that serve clients and hold partitions, by id. */
  get brokers(): ReadonlyMap<number, BrokerImage> {
    return this.#brokers
  }

  /** Returns how a node has registered itself. Undefined if it is not a member of the cluster. */
  findBroker(nodeId: number): BrokerImage | undefined {
    return this.#registrations.get(nodeId)
  }

  /**
   * Returns whether the broker of a replica has said that the replica no longer votes: its log directory is
   * gone, or it may have forgotten something (`lost-replicas`).
   */
  isLost(replica: ReplicaImage, topicId: string, index: number): boolean {
    if (this.#isGone(replica.nodeId, replica.directoryId)) return true
    return this.#reported.get(replica.nodeId)?.get(reportKey(topicId, index, replica)) === 'lost'
  }

  /** Whether a replica is in a log directory that its broker no longer has. */
  get hasLostDirectories(): boolean {
    for (const nodeId of this.#brokers.keys())
      for (const directoryId of this.counts.byDirectoryOf(nodeId).keys())
        if (this.#isGone(nodeId, directoryId)) return true
    return false
  }

  #isGone(nodeId: number, directoryId: string): boolean {
    const present = this.findBroker(nodeId)?.presentDirectories
    return present !== undefined && present.length > 0 && !present.includes(directoryId)
  }

  /** Whether any broker has asked to have single replicas replaced. */
  get hasLostReplicas(): boolean {
    return this.#reported.size > 0
  }

  /** Returns whether the broker of a replica has said that it still votes, but needs a new copy. */
  isDamaged(replica: ReplicaImage, topicId: string, index: number): boolean {
    return this.#reported.get(replica.nodeId)?.get(reportKey(topicId, index, replica)) === 'damaged'
  }

  /** Returns whether a replica is lost or damaged. */
  needsRebuild(replica: ReplicaImage, topicId: string, index: number): boolean {
    return this.isLost(replica, topicId, index) || this.isDamaged(replica, topicId, index)
  }

  findTopic(name: string): TopicImage | undefined {
    return this.#byName.get(name)
  }

  /**
   * Finds a topic that would have the same name as `name` in Kafka's metrics, where every "." is replaced by
   * "_".
   */
  findTopicLike(name: string): TopicImage | undefined {
    return this.#byMetricName.get(metricNameOf(name))
  }

  /** Returns the sorted names of the topics from `first` on. The metadata may change between two of them. */
  *topicNamesFrom(first: string): Generator<string> {
    for (let name = this.#names[this.#rankOf(first)]; name !== undefined;) {
      yield name
      const rank = this.#rankOf(name)
      name = this.#names[this.#names[rank] === name ? rank + 1 : rank]
    }
  }

  /** Returns the number of topics whose names come before this one. */
  #rankOf(name: string): number {
    return partitionPoint(this.#names, other => other < name)
  }

  findTopicById(topicId: string): TopicImage | undefined {
    return this.#byId.get(topicId)
  }

  /** Returns the settings of a resource. The map is empty if the resource has none. */
  configsOf(resourceType: number, resourceName: string): ReadonlyMap<string, string> {
    return this.configs.of(resourceType, resourceName).value
  }

  /** Returns the names of all resources of a type that have settings. */
  resourcesOf(resourceType: number): Iterable<string> {
    return this.configs.namesOf(resourceType)
  }

  /** Applies the changes of one batch, in order. */
  replayAll(changes: readonly MetadataChange[]): void {
    for (let i = 0; i < changes.length; i++) {
      const change = changes[i]!
      if (change.type === 'partition') i += this.#replayPartitions(change.topicId, changes, i) - 1
      else this.replay(change)
    }
  }

  replay(change: MetadataChange): void {
    switch (change.type) {
      case 'topic':
        this.#replayTopic(change.topicId, change.value)
        return
      case 'partition':
        this.#replayPartitions(change.topicId, [change], 0)
        return
      case 'broker':
        this.#replayBroker(change.nodeId, change.value)
        return
      case 'featureLevel':
        if (change.name === LEVEL_FEATURE) this.#featureLevel = change.level
        if (change.name === UPGRADED_FEATURE) this.predatesBalancer = true
        if (change.name === SCHEMAS_DELETED_FEATURE) this.wereSchemasDeleted = true
        return
      case 'clusterUuid':
        this.clusterUuid = change.uuid
        return
      case 'config':
        if (change.resourceType === ConfigResourceCode.BROKER && change.value)
          this.configs.replay({ ...change, value: withPresentNames(change.value) })
        else this.configs.replay(change)
        if (change.resourceType === ConfigResourceCode.BROKER && change.resourceName !== '')
          this.onBrokerChange.notify(Number(change.resourceName))
        return
      case 'producerIds':
        this.#nextProducerId = change.nextProducerId
        return
      case 'clientQuota':
        this.clientQuotas.replay(change.entity, change.value)
        return
      case 'gaps':
        this.gaps.replay(change)
        return
      case 'tier':
      case 'purge':
        this.tiers.replay(change)
        return
      default:
        this.#replayAccess(change)
    }
  }

  #replayBroker(nodeId: number, value: BrokerImage | null): void {
    this.brokersRevision++
    if (value) this.#registrations.set(nodeId, value)
    else this.#registrations.delete(nodeId)
    if (value && hasRole(value, NodeRole.BROKER)) this.#brokers.set(nodeId, value)
    else this.#brokers.delete(nodeId)
    const reported = (value?.lostReplicas ?? []).map(
      one => [reportKey(one.topicId, one.partition, one), one.isVoting ? 'damaged' : 'lost'] as const,
    )
    if (reported.length > 0) this.#reported.set(nodeId, new Map(reported))
    else this.#reported.delete(nodeId)
    this.onBrokerChange.notify(nodeId)
  }

  #replayAccess(change: AccessChange): void {
    switch (change.type) {
      case 'scramCredential':
        this.credentials.replay(change.user, change.mechanism, change.value)
        return
      case 'acl':
        this.acls.replay(change.acl, change.isRemoved)
        return
      case 'delegationToken':
        this.tokens.replay(change.tokenId, change.value)
        return
      case 'accessKey':
        if (change.value) this.accessKeys.set(change.accessKeyId, change.value)
        else this.accessKeys.delete(change.accessKeyId)
        return
      case 'loginKeys':
        this.logins.replayKeys(change.nodeId, change.value)
        return
      case 'logouts':
        this.logins.replayLogouts(change.account, change.value)
        return
      case 'revocations':
        this.credentials.replayRevocations(change.user, change.value)
        return
      case 'certificate':
        if (change.value) this.certificates.set(change.name, change.value)
        else this.certificates.delete(change.name)
        this.onCertificateChange.notify()
        return
      case 'storeRole':
        this.storeAccess.replayRole(change.name, change.value)
        return
      case 'storeUser':
        this.storeAccess.replayUser(change.name, change.value)
        return
      case 'storeLogin':
        this.storeAccess.replaySwitch(change.isEnabled)
    }
  }

  /**
   * Applies adjacent changes of one topic's partitions, beginning at `from`, and returns their number. The
   * list of partitions is copied only once, because a new topic may have thousands of them.
   */
  #replayPartitions(topicId: string, changes: readonly MetadataChange[], from: number): number {
    const topic = this.#byId.get(topicId)
    const partitions = [...(topic?.partitions ?? [])]
    let end = from
    for (; end < changes.length; end++) {
      const change = changes[end]!
      if (change.type !== 'partition' || change.topicId !== topicId) break
      if (topic && change.value)
        partitions[change.index] = this.#change(topicId, change.index, partitions[change.index], change.value)
      if (topicId === QUORUM_ID) this.quorum = change.value ?? undefined
    }
    // If the topic is unknown, it was deleted.
    if (topic) this.#store({ ...topic, partitions })
    return end - from
  }

  #replayTopic(topicId: string, value: Extract<MetadataChange, { type: 'topic' }>['value']): void {
    const before = this.#byId.get(topicId)
    if (before) {
      for (const [index, image] of before.partitions.entries()) this.#count(topicId, index, image, undefined)
      if (this.#byName.delete(before.name)) this.#names.splice(this.#rankOf(before.name), 1)
      this.#byMetricName.delete(metricNameOf(before.name))
      this.onTopicChange.notify(before.name)
    }
    this.topicOwners.assign(topicId, value?.owner)
    if (!value) {
      this.#byId.delete(topicId)
      return
    }
    const { name, partitions: images = [] } = value
    if (!this.#byName.has(name)) this.#names.splice(this.#rankOf(name), 0, name)
    const partitions = images.map((image, index) => this.#change(topicId, index, undefined, image))
    this.#store({ name, topicId, partitions })
  }

  /** Counts the new state of a partition, and returns it in the form in which it is kept. */
  #change(topicId: string, index: number, before: PartitionImage | undefined, after: PartitionImage) {
    const shared = this.#images.intern(after)
    this.#count(topicId, index, before, shared)
    return shared
  }

  #count(topicId: string, index: number, before?: PartitionImage, after?: PartitionImage): void {
    if (before) this.counts.count(topicId, index, before, -1)
    if (after) this.counts.count(topicId, index, after, 1)
    if (before) this.topicOwners.count(topicId, before, -1)
    if (after) this.topicOwners.count(topicId, after, 1)
    this.onPartitionChange.notify(topicId, index, before, after)
  }

  #store(topic: TopicImage): void {
    this.#byId.set(topic.topicId, topic)
    this.#byName.set(topic.name, topic)
    this.#byMetricName.set(metricNameOf(topic.name), topic)
    this.onTopicChange.notify(topic.name)
  }
}

function reportKey(topicId: string, index: number, { joinedVersion }: { joinedVersion: number }): string {
  return `${topicId} ${index} ${joinedVersion}`
}

function metricNameOf(name: string): string {
  return name.replaceAll('.', '_')
}
