/**
 * Decides how the data folders of an Apache Kafka broker become data folders of Loggerhead.
 *
 * - Topics keep their ids, partitions and settings.
 * - If a partition is missing from all folders, it stays in its topic and is offline. The other partitions
 *   therefore keep their numbers.
 * - A missing partition of an internal topic is created empty. Otherwise, the groups that belong to a missing
 *   partition of `__consumer_offsets` could not work at all.
 * - An unknown setting never causes records to be deleted. If only Kafka's `server.properties` defines the
 *   retention time of a topic, and that file was not given, the topic keeps its records.
 * - No topic stays tiered. What Kafka has uploaded is in the format of its plugin, and stays where it is.
 */

import { LEVEL_FEATURE, NEWEST_LEVEL } from '../../cluster/metadata/feature-level.ts'
import { ConfigResourceCode } from '../../cluster/metadata/metadata-image.ts'
import { type MetadataChange, newPartition } from '../../cluster/metadata/metadata-records.ts'
import { GROUP_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_TOPIC } from '../../protocol/internal/topic-names.ts'
import { LOST_DIRECTORY } from '../../storage/directory/folder-identity.ts'
import type { KafkaMetadata } from './kafka-metadata.ts'

/** A partition folder that was found on the disk. */
export interface FoundPartition {
  topic: string
  index: number
  /** Path of the folder. */
  path: string
  directoryId: string
  /**
   * Topic id in the folder. Undefined if the folder has no valid id, for instance because an old version of
   * Kafka wrote it.
   */
  topicId: string | undefined
}

export interface ImportPlanInput {
  /** Kafka's metadata. Undefined if Kafka's metadata log is missing. */
  metadata: KafkaMetadata | undefined
  found: readonly FoundPartition[]
  nodeId: number
  /** True if the broker will be started with Kafka's own `server.properties`. */
  hasServerProperties: boolean
  nowMs: number
  newTopicId: () => string
}

export interface ImportPlan {
  changes: MetadataChange[]
  /** Folders without a topic id, and the ids that must be written into them. */
  missingIds: { path: string; topicId: string }[]
  topics: number
  partitions: number
  /** Topics that were found on the disk, but are not in Kafka's metadata. */
  unlisted: string[]
  /** Topics that get unlimited retention, because their retention time in Kafka is unknown. */
  keeping: string[]
  /** Topics that were tiered in Kafka. They have only the records that are in the folders. */
  untiered: string[]
  /** Topics that also had replicas on other brokers, which may have newer records. */
  replicated: string[]
  /** Partitions that are in none of the folders, such as `greetings-1`. */
  missing: string[]
  /** Missing partitions of internal topics. They are created empty. */
  emptied: string[]
  /** Topics without any partition in the folders. They are not imported. */
  elsewhere: string[]
  /** Folders of deleted topics whose names are used again by other topics. */
  strays: string[]
}

interface Topic {
  name: string
  topicId: string
  count: number
  configs: ReadonlyMap<string, string>
}

/** The topics of Kafka's coordinators. */
const INTERNAL_TOPICS = [GROUP_TOPIC, TRANSACTION_TOPIC, SHARE_STATE_TOPIC]

/** Returns the metadata records for the import, and everything that the user should know about the import. */
export function planImport(input: ImportPlanInput): ImportPlan {
  const { metadata, nowMs } = input
  const plan: ImportPlan = {
    changes: [],
    missingIds: [],
    topics: 0,
    partitions: 0,
    unlisted: [],
    keeping: [],
    untiered: [],
    replicated: [],
    missing: [],
    emptied: [],
    elsewhere: [],
    strays: [],
  }
  plan.changes.push({ type: 'featureLevel', name: LEVEL_FEATURE, level: NEWEST_LEVEL })
  const byTopic = Map.groupBy(input.found, ({ topic }) => topic)
  for (const { name, topicId, partitions } of metadata?.topics.values() ?? []) {
    if (partitions.size === 0) continue
    const found = byTopic.get(name) ?? []
    byTopic.delete(name)
    if (found.some(({ index }) => partitions.get(index)?.some(id => id !== input.nodeId)))
      plan.replicated.push(name)
    const configs = withoutTiering(keepRecords(input, name, plan), name, plan)
    addTopic(plan, input, { name, topicId, count: Math.max(...partitions.keys()) + 1, configs }, found)
  }
  for (const [name, found] of byTopic) {
    const topicId = found.find(one => one.topicId)?.topicId ?? input.newTopicId()
    const count = Math.max(...found.map(({ index }) => index)) + 1
    plan.unlisted.push(name)
    addTopic(plan, input, { name, topicId, count, configs: configsOfUnlisted(name) }, found)
  }
  plan.changes.push(...settingsOf(metadata), {
    type: 'producerIds',
    // Producer ids must stay unique even if the data returns to Kafka, which then continues its own
    // numbering. Loggerhead's ids therefore start far above Kafka's: at the current time in milliseconds,
    // multiplied by 1,000.
    nextProducerId: Math.max(nowMs * 1_000, metadata?.image.nextProducerId ?? 0),
  })
  return plan
}

function addTopic(
  plan: ImportPlan,
  input: ImportPlanInput,
  topic: Topic,
  found: readonly FoundPartition[],
): void {
  const { name, topicId, count, configs } = topic
  const own = new Map<number, FoundPartition>()
  for (const one of found) {
    if ((one.topicId ?? topicId) === topicId && one.index < count) own.set(one.index, one)
    else plan.strays.push(one.path)
  }
  if (own.size === 0) {
    plan.elsewhere.push(name)
    return
  }
  const isInternal = INTERNAL_TOPICS.includes(name)
  const otherwise = isInternal ? found[0]!.directoryId : LOST_DIRECTORY
  const partitions = Array.from({ length: count }, (_, index) => {
    if (!own.has(index)) plan[isInternal ? 'emptied' : 'missing'].push(`${name}-${index}`)
    const directoryId = own.get(index)?.directoryId ?? otherwise
    return newPartition([{ nodeId: input.nodeId, directoryId }])
  })
  for (const one of own.values()) if (!one.topicId) plan.missingIds.push({ path: one.path, topicId })
  plan.topics++
  plan.partitions += own.size
  plan.changes.push({ type: 'topic', topicId, value: { name } })
  for (const [index, value] of partitions.entries())
    plan.changes.push({ type: 'partition', topicId, index, value })
  if (configs.size === 0) return
  plan.changes.push({
    type: 'config',
    resourceType: ConfigResourceCode.TOPIC,
    resourceName: name,
    value: configs,
  })
}

/**
 * Returns the settings of a topic. If its retention time is defined only in `server.properties`, and that
 * file was not given, the topic gets unlimited retention.
 */
function keepRecords(
  { metadata, hasServerProperties }: ImportPlanInput,
  name: string,
  plan: ImportPlan,
): ReadonlyMap<string, string> {
  const configs = metadata!.image.configsOf(ConfigResourceCode.TOPIC, name)
  const isDeleted = (configs.get('cleanup.policy') ?? 'delete').includes('delete')
  const isKnown =
    hasServerProperties ||
    configs.has('retention.ms') ||
    metadata!.image.configsOf(ConfigResourceCode.BROKER, '').has('log.retention.ms')
  if (!isDeleted || isKnown) return configs
  plan.keeping.push(name)
  return new Map([...configs, ['retention.ms', '-1']])
}

function withoutTiering(
  configs: ReadonlyMap<string, string>,
  name: string,
  plan: ImportPlan,
): ReadonlyMap<string, string> {
  const setting = 'remote.storage.enable'
  if (configs.get(setting)?.trim().toLowerCase() !== 'true') return configs
  plan.untiered.push(name)
  return new Map([...configs].filter(([key]) => key !== setting))
}

function configsOfUnlisted(name: string): ReadonlyMap<string, string> {
  // Compaction would destroy the states of share groups, whose updates have equal keys.
  if (INTERNAL_TOPICS.includes(name) && name !== SHARE_STATE_TOPIC)
    return new Map([['cleanup.policy', 'compact']])
  return new Map([
    ['retention.ms', '-1'],
    ['retention.bytes', '-1'],
  ])
}

/**
 * Yields everything that does not belong to topics: the settings of brokers, groups and client metrics, the
 * quotas, the passwords of users, the access rules and the delegation tokens.
 */
function* settingsOf(metadata: KafkaMetadata | undefined): Iterable<MetadataChange> {
  if (!metadata) return
  const { image } = metadata
  for (const resourceType of [
    ConfigResourceCode.BROKER,
    ConfigResourceCode.CLIENT_METRICS,
    ConfigResourceCode.GROUP,
  ]) {
    for (const resourceName of image.resourcesOf(resourceType)) {
      const value = image.configsOf(resourceType, resourceName)
      yield { type: 'config', resourceType, resourceName, value }
    }
  }
  for (const { entity, values } of image.clientQuotas.all)
    yield { type: 'clientQuota', entity, value: values }
  for (const user of image.credentials.users)
    for (const [mechanism, value] of image.credentials.credentialsOf(user) ?? [])
      yield { type: 'scramCredential', user, mechanism, value }
  for (const acl of image.acls.all) yield { type: 'acl', acl, isRemoved: false }
  for (const [tokenId, value] of image.tokens.all) yield { type: 'delegationToken', tokenId, value }
}
