/**
 * Decides how many replicas a new topic gets if its creator states no number.
 *
 * Invariant: unless a setting asks for fewer, a topic never has fewer replicas because it was created while a
 * broker was down, or before all brokers of a new cluster had joined.
 */
import { isRemoved, type MetadataImage, targetNodesOf } from '../cluster/metadata/metadata-image.ts'
import { KafkaError } from '../protocol/errors.ts'
import { GROUP_TOPIC } from '../protocol/internal/topic-names.ts'
import type { Config } from './load.ts'

export const DEFAULT_FACTOR = 'default.replication.factor'
/** The fewest replicas of which a majority survives the loss of one. */
const SAFE_FACTOR = 3

/** Returns the value of `default.replication.factor` that is in effect. */
export function defaultFactorOf(config: Config, metadata: MetadataImage): number {
  return (
    findGivenFactor(config, metadata) ??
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

/** Returns whether no setting states the factor, and brokers that it counts on have not joined yet. */
export function awaitsBrokers(config: Config, metadata: MetadataImage): boolean {
  return (
    config.quorum !== null &&
    metadata.brokers.size < expectedBrokersOf(config, metadata) &&
    findGivenFactor(config, metadata) === undefined
  )
}

/** Returns the number of machines that have brokers. The workers of one machine fail together. */
export function hostCountOf({ quorum }: Config, { brokers }: MetadataImage): number {
  return quorum ? new Set(Array.from(brokers, ([nodeId, { host }]) => host || nodeId)).size : 1
}

/** Returns the number of brokers, or the number that will have joined soon, if that is larger. */
export function brokerCountOf(config: Config, metadata: MetadataImage): number {
  if (!config.quorum) return 1
  const awaited = Math.min(expectedBrokersOf(config, metadata), findGivenFactor(config, metadata) ?? Infinity)
  return Math.max(metadata.brokers.size, awaited)
}

/** The controller decides, but Kafka's files often have the setting only on the nodes that are brokers. */
function findGivenFactor(config: Config, { brokers }: MetadataImage): number | undefined {
  if (config.isGiven(DEFAULT_FACTOR)) return config.value(DEFAULT_FACTOR)
  // A broker without others may still have the registration of its former `node.id`.
  const others = config.quorum ? [...brokers].filter(([nodeId]) => nodeId !== config.nodeId) : []
  const values = others.flatMap(([, { settings }]) =>
    (settings ?? []).filter(({ name }) => name === DEFAULT_FACTOR).map(({ value }) => Number(value)),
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
