/**
 * Decides how many replicas a topic gets if its creator states no number, at first and as the cluster grows.
 *
 * Invariant: unless a setting asks for fewer, a topic never has fewer replicas because it was created while a
 * broker was down, or before all brokers of a new cluster had joined.
 */
import { SAFE_FACTOR } from '../cluster/balance/growth.ts'
import { isRemoved, type MetadataImage, targetNodesOf } from '../cluster/metadata/metadata-image.ts'
import { KafkaError } from '../protocol/errors.ts'
import { GROUP_TOPIC } from '../protocol/internal/topic-names.ts'
import type { Config } from './load.ts'

export const DEFAULT_FACTOR = 'default.replication.factor'
export const FACTOR_SETTINGS = [
  DEFAULT_FACTOR,
  'offsets.topic.replication.factor',
  'transaction.state.log.replication.factor',
  'share.coordinator.state.topic.replication.factor',
] as const
export type FactorSetting = (typeof FACTOR_SETTINGS)[number]

/** Returns the first of these settings that a broker was given, or else the factor that suits the cluster. */
export function defaultFactorOf(
  config: Config,
  metadata: MetadataImage,
  settings: readonly FactorSetting[] = [DEFAULT_FACTOR],
): number {
  return (
    settings.map(name => findGivenFactor(config, metadata, name)).find(factor => factor !== undefined) ??
    Math.max(expectedBrokersOf(config, metadata), Math.min(SAFE_FACTOR, hostCountOf(config, metadata)))
  )
}

/** Like `defaultFactorOf`, but throws an error after which clients try again while `awaitsBrokers`. */
export function requireDefaultFactor(config: Config, metadata: MetadataImage): number {
  const factor = defaultFactorOf(config, metadata)
  if (!awaitsBrokers(config, metadata)) return factor
  throw new KafkaError(
    'LEADER_NOT_AVAILABLE',
    `new topics get ${factor} replicas, but only ${metadata.brokers.size} of the brokers have joined the ` +
      `cluster: start the others, or set ${DEFAULT_FACTOR} to a smaller number`,
  )
}

/** Returns whether an operator has set `default.replication.factor`, rather than `--nodes` or `--workers`. */
export function isDefaultChosen(config: Config, metadata: MetadataImage): boolean {
  return config.isGiven(DEFAULT_FACTOR)
    ? config.isChosen(DEFAULT_FACTOR)
    : findGivenFactor(config, metadata) !== undefined
}

/**
 * Returns whether this node was given a factor. The workers of one machine ask for one copy. A value that
 * only comes from the list of nodes does not count, because a cluster can outgrow that list.
 */
export function hasOwnFactor(config: Config, name: FactorSetting): boolean {
  return (
    config.isChosen(name) || (config.isGiven(name) && (name === DEFAULT_FACTOR || config.value(name) === 1))
  )
}

/** Returns whether no setting states the factor, and brokers that it counts on have not joined yet. */
export function awaitsBrokers(config: Config, metadata: MetadataImage): boolean {
  return (
    config.quorum !== null &&
    metadata.brokers.size < expectedBrokersOf(config, metadata) &&
    findGivenFactor(config, metadata) === undefined
  )
}

/** Returns the number of brokers, where those that state the same host, as workers do, count once. */
export function hostCountOf({ quorum }: Config, { brokers }: MetadataImage): number {
  const hosts = Array.from(brokers, ([nodeId, { host, isSeparate }]) => (host && !isSeparate ? host : nodeId))
  return quorum ? new Set(hosts).size : 1
}

/** Returns the number of brokers, or the number that will have joined soon, if that is larger. */
export function brokerCountOf(config: Config, metadata: MetadataImage): number {
  if (!config.quorum) return 1
  const awaited = Math.min(expectedBrokersOf(config, metadata), findGivenFactor(config, metadata) ?? Infinity)
  return Math.max(metadata.brokers.size, awaited)
}

/** The controller decides, but Kafka's files often have the setting only on the nodes that are brokers. */
function findGivenFactor(
  config: Config,
  { brokers }: MetadataImage,
  setting: FactorSetting = DEFAULT_FACTOR,
): number | undefined {
  if (hasOwnFactor(config, setting)) return config.value(setting)
  // A broker without others may still have the registration of its former `node.id`.
  const others = config.quorum ? [...brokers].filter(([nodeId]) => nodeId !== config.nodeId) : []
  const values = others.flatMap(([, { settings }]) =>
    (settings ?? []).filter(({ name }) => name === setting).map(({ value }) => Number(value)),
  )
  return values.length > 0 ? Math.max(...values) : undefined
}

/** Returns how many brokers the cluster has at least once all have joined, up to `SAFE_FACTOR`. */
function expectedBrokersOf(config: Config, metadata: MetadataImage): number {
  if (!config.quorum) return 1
  const listed = config.quorum.servers.filter(({ nodeId }) => nodeId === null || !isRemoved(metadata, nodeId))
  const roles = config.value('process.roles')
  const areBrokers =
    roles.includes('broker') &&
    roles.includes('controller') &&
    listed.every(({ nodeId: id }) => id === null || metadata.brokers.has(id) || !metadata.findBroker(id))
  if (areBrokers) return Math.max(1, Math.min(SAFE_FACTOR, listed.length))
  // A list of dedicated controllers does not tell the number of brokers, but groups need as many as this.
  const ofGroups = metadata.findTopic(GROUP_TOPIC)?.partitions[0]
  const factor = ofGroups ? targetNodesOf(ofGroups).length : config.value('offsets.topic.replication.factor')
  return Math.min(SAFE_FACTOR, factor)
}
