/**
 * Limits the topics and settings of a cluster, and the partitions of each broker. Pure.
 *
 * Only additions are refused. A move or a repair may take a broker above its limit, because
 * refusing it could cost data.
 */

import { isFairShare, type QuotaOwner } from '../../base/owner-quota.ts'
import { KafkaError, LimitError } from '../../protocol/errors.ts'
import { ConfigResourceCode, type MetadataImage } from '../metadata/metadata-image.ts'
import { configBytesOf, type ResourceConfigChange, type StoredConfigs } from '../metadata/resource-configs.ts'

/** The usual number of replicas. A cluster of this size has all topics on each broker. */
const BROKERS_PER_SHARE = 3

/** Returns how many topics a cluster may have, if `loggerhead.topics.max` has this value. */
export function topicsMaxOf(setting: number, { brokers }: MetadataImage): number {
  return Math.floor(setting * Math.max(1, brokers.size / BROKERS_PER_SHARE))
}

/** Returns the number of partitions that count towards `loggerhead.partitions.max` of a broker. */
export function partitionsOn(nodeId: number, { counts, brokers }: MetadataImage): number {
  // If `node.id` has changed, the replicas still have the old one. Their directory shows where they are.
  const directories = brokers.get(nodeId)?.presentDirectories ?? []
  let count = counts.byBroker.get(nodeId) ?? 0
  for (const other of counts.byBroker.keys())
    if (other !== nodeId) for (const id of directories) count += counts.byDirectoryOf(other).get(id) ?? 0
  return count
}

/** Throws if the cluster may not have another topic. */
export function requireRoomForTopic(setting: number, metadata: MetadataImage): void {
  const max = topicsMaxOf(setting, metadata)
  if (metadata.topicCount < max) return
  const rule = max === setting ? '' : ` is ${setting} for every three brokers`
  const text = `the limit of ${max} topics has been reached (loggerhead.topics.max${rule})`
  throw new LimitError('loggerhead.topics.max', 'POLICY_VIOLATION', text)
}

/** Throws if a topic may not have this many partitions. Every broker handles a topic in one turn. */
export function requireSmallTopic(count: number, max: number): void {
  if (count <= max) return
  const text = `a topic can have at most ${max} partitions (loggerhead.partitions.max)`
  throw new LimitError('loggerhead.partitions.max', 'POLICY_VIOLATION', text)
}

/** Throws if new partitions with these brokers would give one of them more than `max`. */
export function requireRoomForReplicas(
  assignments: readonly (readonly number[])[],
  max: number,
  metadata: MetadataImage,
): void {
  for (const [nodeId, { length }] of Map.groupBy(assignments.flat(), nodeId => nodeId)) {
    const present = partitionsOn(nodeId, metadata)
    if (present + length <= max) continue
    const text = `a broker can hold at most ${max} partitions (loggerhead.partitions.max), and broker ${nodeId} would get ${length} in addition to its ${present}`
    throw new LimitError('loggerhead.partitions.max', 'POLICY_VIOLATION', text)
  }
}

const SHARE_REMEDY = 'delete unused topics, or ask a super user'

/** Throws if another topic would exceed a user's share of the topics. */
export function requireShareOfTopics(owner: QuotaOwner, setting: number, metadata: MetadataImage): void {
  const held = metadata.topicOwners.topicsOf(owner)
  if (isFairShare(held + 1, topicsMaxOf(setting, metadata) - metadata.topicCount - 1)) return
  const text = `${owner} has ${held} topics, which is the per-user share of loggerhead.topics.max=${setting}: ${SHARE_REMEDY}`
  throw new LimitError('loggerhead.topics.max', 'POLICY_VIOLATION', text)
}

/**
 * Throws if new partitions would exceed their owner's share of a broker. Topics without an owner have one
 * share.
 */
export function requireShareOfReplicas(
  owner: QuotaOwner,
  assignments: readonly (readonly number[])[],
  max: number,
  metadata: MetadataImage,
): void {
  for (const [nodeId, { length }] of Map.groupBy(assignments.flat(), nodeId => nodeId)) {
    const held = metadata.topicOwners.replicasOf(owner, nodeId) + length
    if (isFairShare(held, max - partitionsOn(nodeId, metadata) - length)) continue
    const text = `the topic's creator would have ${held} partitions on broker ${nodeId}, which exceeds the per-user share of loggerhead.partitions.max=${max}: ${SHARE_REMEDY}`
    throw new LimitError('loggerhead.partitions.max', 'POLICY_VIOLATION', text)
  }
}

/** Maximum number of resources with settings, for each type except topics, which have their own limit. */
const CONFIG_RESOURCES_MAX = 10_000
/** Maximum length of all settings of one resource, in characters. They are stored as one record. */
const CONFIGS_LENGTH_MAX = 256 << 10
/**
 * Memory for the settings of all resources. Each topic adds to it, because large clusters have more topics.
 */
const CONFIGS_BYTES = 32 << 20
/** The size up to which the settings of a topic are always accepted. The number of topics bounds them. */
const ORDINARY_CONFIG_BYTES = 2 << 10

/** Throws if the settings of a resource would grow beyond a limit, or beyond their owner's share of it. */
export function requireRoomForConfigs(
  change: ResourceConfigChange & StoredConfigs,
  { configs, topicCount }: MetadataImage,
): void {
  const { resourceType, resourceName, value, owner } = change
  const before = configs.of(resourceType, resourceName)
  const bytes = configBytesOf(resourceName, value)
  const growth = bytes - configBytesOf(resourceName, before.value)
  const isTopic = resourceType === ConfigResourceCode.TOPIC
  if (growth <= 0 || (isTopic && bytes <= ORDINARY_CONFIG_BYTES)) return
  let length = 0
  for (const [name, text] of value) length += name.length + text.length
  if (length > CONFIGS_LENGTH_MAX)
    refuse(`the settings of one resource are limited to ${CONFIGS_LENGTH_MAX} characters in total`)
  // There are few brokers, and their settings may be the remedy for a full cluster.
  if (resourceType === ConfigResourceCode.BROKER && /^(|0|[1-9]\d*)$/.test(resourceName)) return
  if (!configs.quota.allows(owner, growth, CONFIGS_BYTES + ORDINARY_CONFIG_BYTES * topicCount))
    refuse(
      `the settings of all resources take up ${configs.quota.used} bytes, and this user's share is used up: delete unused settings`,
    )
  if (isTopic || before.value.size > 0) return
  const counts = configs.countsOf(resourceType)
  if (!counts.allows(owner, 1, CONFIG_RESOURCES_MAX))
    refuse(`${counts.used} resources of this type already have settings, which is the limit for this user`)
}

function refuse(problem: string): never {
  throw new KafkaError('POLICY_VIOLATION', problem)
}
