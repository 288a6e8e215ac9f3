/**
 * Tells handlers what the client of a request may do. Without an authorizer, it may do everything,
 * except with the logs of state machines and services.
 *
 * So may the internal principal, with which a broker asks on its own behalf (`request-sender`).
 */

import { canonicalIp, isLoopbackIp } from '../../base/ip-address.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal/topic-names.ts'
import { AclOperation, CLUSTER_NAME, ResourceType } from '../../security/acl.ts'
import type { Authorizer, Principal } from '../../security/authorizer.ts'
import type { InternalTopics } from '../../state-machines/internal-topics.ts'

/** The part of a request's context that tells who wants something. */
export interface AccessContext {
  readonly broker: {
    readonly authorizer: Authorizer | undefined
    readonly cluster: Cluster
    readonly internalTopics: Pick<InternalTopics, 'find'>
  }
  readonly session: { readonly user: string; readonly clientHost: string; readonly isInternal: boolean }
}

/** Returns the caller of a service, who has no connection to a Kafka listener. */
export function accessContextOf(
  broker: AccessContext['broker'],
  { user, host: clientHost }: Principal,
): AccessContext {
  return { broker, session: { user, clientHost, isInternal: false } }
}

/** All operations, as a field of bits. The code of an operation is the position of its bit. */
const ALL_OPERATIONS = -1
/** The operations with which nobody learns or changes what a topic has, as a field of bits. */
const HARMLESS = (1 << AclOperation.DESCRIBE) | (1 << AclOperation.DESCRIBE_CONFIGS)
const ON_RECORDS = (1 << AclOperation.READ) | (1 << AclOperation.WRITE) | (1 << AclOperation.CREATE)
const ONLY_LOCAL = (1 << AclOperation.READ) | (1 << AclOperation.DELETE) | (1 << AclOperation.ALTER_CONFIGS)

/** Returns whether there is anything that some clients may not do. */
export function hasRules({ authorizer, cluster }: AccessContext['broker']): boolean {
  return authorizer !== undefined || cluster.metadata.storeAccess.isEnabled
}

const clientOf = ({ session }: AccessContext) => ({ user: session.user, host: session.clientHost })

export function isAllowed(
  asking: AccessContext,
  operation: number,
  resourceType: number,
  name: string,
): boolean {
  return (operationsOn(asking, resourceType, name) & (1 << operation)) !== 0
}

/** Returns the operations that the client may carry out on a resource, as a field of bits. */
export function operationsOn(asking: AccessContext, resourceType: number, name: string): number {
  const { broker, session } = asking
  if (session.isInternal) return ALL_OPERATIONS
  const operations = broker.authorizer?.operationsOn(clientOf(asking), resourceType, name) ?? ALL_OPERATIONS
  if (isBlobLog(broker, name)) return operationsOnBlobLog(asking, resourceType, name, operations)
  if (resourceType !== ResourceType.TOPIC || !holdsBrokerState(asking, name)) return operations
  if (isGuarded(asking, name)) return (operations & HARMLESS) | guardedOperationsOf(asking, name)
  // A rule for all topics gives no right to the groups, transactions or schemas that would go with this one.
  return mayAlterCluster(asking) ? operations : operations & ~(1 << AclOperation.DELETE)
}

function holdsBrokerState({ broker }: Pick<AccessContext, 'broker'>, topic: string): boolean {
  return topic === SCHEMAS_TOPIC || broker.internalTopics.find(topic) !== undefined
}

/** Returns whether a name is that of a blob log's topic. */
export function isBlobLog({ internalTopics }: AccessContext['broker'], name: string): boolean {
  return internalTopics.find(name)?.isBlobLog === true
}

/** Returns the topic in the name of a group or transactional id such as `__bucket.photos:events`. */
export function blobLogOf(name: string): string {
  return name.split(':', 1)[0]!
}

/**
 * Nobody reads, writes or creates the topic of a blob log. The groups and the transactional ids with its name
 * have the positions of its notifications, so they belong to those who may configure these.
 */
function operationsOnBlobLog(
  asking: AccessContext,
  resourceType: number,
  name: string,
  byRules: number,
): number {
  const { TOPIC, GROUP, TRANSACTIONAL_ID } = ResourceType
  const mayConfigure = isGrantedByRules(asking, AclOperation.ALTER_CONFIGS, blobLogOf(name), true)
  if (resourceType === GROUP || resourceType === TRANSACTIONAL_ID)
    return mayConfigure ? ALL_OPERATIONS : byRules & HARMLESS
  if (resourceType !== TOPIC) return byRules
  const seen = (byRules & HARMLESS) | (mayConfigure ? 1 << AclOperation.DESCRIBE : 0)
  return seen | (guardedOperationsOf(asking, name) & ~ON_RECORDS)
}

/**
 * Returns what the access rules alone say about the topic of a blob log. That is what its service allows, and
 * more than a client of Kafka may do with the topic.
 */
export function isGrantedByRules(
  asking: AccessContext,
  operation: number,
  topic: string,
  isQuiet: boolean,
): boolean {
  const { authorizer } = asking.broker
  if (!authorizer || authorizer.allows(clientOf(asking), operation, ResourceType.TOPIC, topic)) return true
  if (!isQuiet) authorizer.recordDenial(clientOf(asking), operation, ResourceType.TOPIC, topic, true)
  return false
}

/** Returns whether an operation needs an administrator, whatever the rules for its resource say. */
export function isForAdministrators(
  asking: Pick<AccessContext, 'broker'>,
  operation: number,
  resourceType: number,
  name: string,
): boolean {
  if (resourceType !== ResourceType.TOPIC) return false
  if (operation === AclOperation.DELETE) return holdsBrokerState(asking, name)
  return (HARMLESS & (1 << operation)) === 0 && isGuarded(asking, name)
}

function isGuarded({ broker }: Pick<AccessContext, 'broker'>, topic: string): boolean {
  return broker.internalTopics.find(topic)?.clients === 'administrators'
}

/**
 * Returns what the client may do with the log of a state machine, such as the key-value store. With it, one
 * could get around the rights that the machine checks. So it is for those who can change every password.
 * Without access rules, the address of a service's port may be its only protection.
 */
function guardedOperationsOf(asking: AccessContext, topic: string): number {
  const { authorizer, cluster } = asking.broker
  if (cluster.metadata.storeAccess.isEnabled && !isBlobLog(asking.broker, topic))
    return isExplicitlyAllowedOnCluster(asking, AclOperation.ALTER) ? ~HARMLESS : 0
  if (authorizer) return isAllowedOnCluster(asking, AclOperation.ALTER) ? ~HARMLESS : 0
  const host = asking.session.clientHost.replace(/^\//, '')
  return isLoopbackIp(canonicalIp(host) ?? host) ? ~HARMLESS : ~HARMLESS & ~ONLY_LOCAL
}

/**
 * Like `isAllowed`, but logs and counts a refusal. Used for every resource that a request names. What a
 * client may not see in a list is no refusal. A request may name a topic by its id, so by default a topic's
 * name counts as unknown to the client.
 */
export function isGranted(
  asking: AccessContext,
  operation: number,
  resourceType: number,
  name: string,
  isNamed = resourceType !== ResourceType.TOPIC,
): boolean {
  if (isAllowed(asking, operation, resourceType, name)) return true
  asking.broker.authorizer?.recordDenial(clientOf(asking), operation, resourceType, name, isNamed)
  return false
}

export function isGrantedOnCluster(asking: AccessContext, operation: number): boolean {
  return isGranted(asking, operation, ResourceType.CLUSTER, CLUSTER_NAME)
}

export function isGrantedOnTopic(asking: AccessContext, operation: number, topic: string): boolean {
  return isGranted(asking, operation, ResourceType.TOPIC, topic)
}

/** Like `isGrantedOnTopic`, for a name that the client has sent. The client may see it in a refusal. */
export function isGrantedOnNamedTopic(asking: AccessContext, operation: number, topic: string): boolean {
  return isGranted(asking, operation, ResourceType.TOPIC, topic, true)
}

export function isAllowedOnCluster(asking: AccessContext, operation: number): boolean {
  return isAllowed(asking, operation, ResourceType.CLUSTER, CLUSTER_NAME)
}

/** Returns whether an ACL or `super.users` allows an operation, and not merely the lack of any rule. */
export function isExplicitlyAllowedOnCluster(asking: AccessContext, operation: number): boolean {
  const attempt = { ...clientOf(asking), operation, resourceType: ResourceType.CLUSTER, name: CLUSTER_NAME }
  const reason = asking.broker.authorizer?.explain(attempt).reason
  return reason === 'allow' || reason === 'super-user'
}

/**
 * Returns whether the client may change the cluster. A request that needs this goes to the controller only
 * then, because a dedicated controller may have been started without the authorizer of the brokers.
 */
export function mayAlterCluster(asking: AccessContext): boolean {
  return isAllowedOnCluster(asking, AclOperation.ALTER)
}

export function isAllowedOnTopic(asking: AccessContext, operation: number, topic: string): boolean {
  return isAllowed(asking, operation, ResourceType.TOPIC, topic)
}

/** Returns whether the client may do something with any resource of a type. */
export function isAllowedSomewhere(asking: AccessContext, operation: number, resourceType: number): boolean {
  if (asking.session.isInternal) return true
  return asking.broker.authorizer?.allowsAny(clientOf(asking), operation, resourceType) ?? true
}

/** Throws if the client may not do something with the cluster. */
export function requireClusterRight(asking: AccessContext, operation: number): void {
  if (!isGrantedOnCluster(asking, operation)) throw new KafkaError('CLUSTER_AUTHORIZATION_FAILED')
}

/** Throws if the client may not do something with a topic, even if there is no such topic. */
export function requireTopicRight(asking: AccessContext, operation: number, topic: string): void {
  if (!isGrantedOnTopic(asking, operation, topic)) throw new KafkaError('TOPIC_AUTHORIZATION_FAILED')
}

export function requireGroupRight(asking: AccessContext, operation: number, groupId: string): void {
  if (!isGranted(asking, operation, ResourceType.GROUP, groupId))
    throw new KafkaError('GROUP_AUTHORIZATION_FAILED')
}

export function requireTransactionRight(asking: AccessContext, operation: number, id: string): void {
  if (!isGranted(asking, operation, ResourceType.TRANSACTIONAL_ID, id))
    throw new KafkaError('TRANSACTIONAL_ID_AUTHORIZATION_FAILED')
}

/** Like `requireTopicRight`, but for the id of a topic. Does nothing if there is no such topic. */
export function requireTopicIdRight(
  { broker, session }: AccessContext,
  operation: number,
  topicId: string,
): void {
  const topic = broker.cluster.metadata.findTopicById(topicId)
  if (topic && (hasRules(broker) || isGuarded({ broker }, topic.name)))
    requireTopicRight({ broker, session }, operation, topic.name)
}

/** Returns whether the client may create a topic. For the log of a state machine, CREATE is not enough. */
export function mayCreateTopic(asking: AccessContext, topic: string): boolean {
  const { CREATE } = AclOperation
  const isOwn = isGuarded(asking, topic)
  return (!isOwn && isAllowedOnCluster(asking, CREATE)) || isGrantedOnNamedTopic(asking, CREATE, topic)
}
