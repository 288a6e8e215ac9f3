/** The common parts of the handlers of consumer, share and streams groups: rights on topics, and errors. */

import type { GroupCoordinator } from '../../coordinator/group-coordinator.ts'
import type { TopicAuthorizer } from '../../coordinator/groups/consumer/regex-subscription.ts'
import type { GroupType } from '../../coordinator/groups/group.ts'
import type { StreamsInternalTopic } from '../../coordinator/groups/streams/topology.ts'
import { ErrorCode, errorName, KafkaError, truncateMessage } from '../../protocol/errors.ts'
import { AclOperation } from '../../security/acl.ts'
import { ownerOf } from '../../security/authorizer.ts'
import type { TopicCreation } from '../admin/topic-creation.ts'
import { hasRules, isAllowedOnTopic, isGrantedOnTopic, mayCreateTopic } from '../requests/access.ts'
import { groupOperations } from '../requests/authorized-operations.ts'
import type { BrokerCore, RequestContext } from '../requests/request-context.ts'
import { type WireError, wireErrorOf } from '../requests/wire-error.ts'

type GroupRequestContext = RequestContext<{
  readonly groups: GroupCoordinator
  readonly topicCreation: TopicCreation
}>

type Protocol = Exclude<GroupType, 'classic'>

/** Returns whether the broker offers a protocol to clients. */
export function offersProtocol({ config }: BrokerCore, protocol: Protocol): boolean {
  // As in Kafka, this setting has no say about share groups.
  return protocol === 'share' || config.value('group.coordinator.rebalance.protocols').includes(protocol)
}

/** Throws unless the broker offers a protocol, and the client may describe all topics of its heartbeat. */
export function requireHeartbeatRights(
  context: GroupRequestContext,
  protocol: Protocol,
  topics: Iterable<string>,
) {
  const { broker } = context
  if (!offersProtocol(broker, protocol))
    throw new KafkaError('UNSUPPORTED_VERSION', `Add ${protocol} to group.coordinator.rebalance.protocols.`)
  for (const topic of hasRules(broker) ? topics : []) {
    if (!isGrantedOnTopic(context, AclOperation.DESCRIBE, topic))
      throw new KafkaError(
        'TOPIC_AUTHORIZATION_FAILED',
        `The client is not authorized to describe topic ${topic}.`,
      )
  }
}

/**
 * The errors with which a client gives up. librdkafka does not tell its user why, so the broker logs them.
 */
const FATAL: ReadonlySet<number> = new Set([
  ErrorCode.GROUP_ID_NOT_FOUND,
  ErrorCode.GROUP_MAX_SIZE_REACHED,
  ErrorCode.INVALID_REGULAR_EXPRESSION,
  ErrorCode.UNRELEASED_INSTANCE_ID,
  ErrorCode.UNSUPPORTED_ASSIGNOR,
])

/** Returns the error of a heartbeat for its response. */
export function heartbeatErrorOf(
  error: unknown,
  { groupId, memberEpoch }: { groupId: string; memberEpoch: number },
  { broker, session, clientId }: GroupRequestContext,
): WireError {
  const refusal = wireErrorOf(error, broker)
  if (memberEpoch >= 0 && FATAL.has(refusal.errorCode)) {
    const fields = {
      event: 'member-refused',
      group: truncateMessage(groupId),
      clientId,
      error: errorName(refusal.errorCode),
    }
    // One client that tries again and again must not hide the others. The number of causes is bounded.
    const cause = `member refused ${fields.error} ${broker.groups.coordinatorPartition(groupId)}`
    broker.logger.limited(cause, fields, `rejected a group member: ${refusal.errorMessage}`)
  }
  // Other clients join again after both errors. Version 2.12 of this one goes on reading after the first.
  const isLost = refusal.errorCode === ErrorCode.UNKNOWN_MEMBER_ID && memberEpoch > 0
  return isLost && session.software.name === 'platformatic-kafka'
    ? { ...refusal, errorCode: ErrorCode.FENCED_MEMBER_EPOCH }
    : refusal
}

/** Returns the round trip of a client whose heartbeats time out after one interval, and 0 for any other. */
export function heartbeatRoundTripOf({
  session: { software, roundTripMs = 0 },
}: GroupRequestContext): number {
  return /rdkafka/.test(software.name + software.version) ? roundTripMs : 0
}

/** Returns the rights of a client, in a form that does not keep its connection in memory. */
export function viewerOf({
  broker,
  session: { user, clientHost, isInternal },
}: GroupRequestContext): TopicAuthorizer {
  const asking = { broker, session: { user, clientHost, isInternal } }
  return {
    name: broker.authorizer ? JSON.stringify(asking.session) : '',
    maySee: topic =>
      !broker.internalTopics.isServiceLog(topic) && isAllowedOnTopic(asking, AclOperation.DESCRIBE, topic),
  }
}

/**
 * Creates the internal topics of a streams group with the rights of a member. Returns why that has failed.
 */
export async function createInternalTopics(
  context: GroupRequestContext,
  topics: readonly StreamsInternalTopic[],
) {
  const refused = topics.find(({ name }) => !mayCreateTopic(context, name))
  if (refused) return `The client is not authorized to create topic ${refused.name}.`
  for (const { name, partitions, replicationFactor, topicConfigs } of topics) {
    const configs = topicConfigs.map(({ key, value }) => ({ name: key, value }))
    try {
      await context.broker.topicCreation.createOnUse(name, {
        owner: ownerOf(context.session.user),
        partitions,
        replicationFactor: replicationFactor || -1,
        configs,
      })
    } catch (error) {
      return `Cannot create topic ${name}: ${(error as Error).message}`
    }
  }
  return undefined
}

/**
 * Completes the description of a group with the client's rights on it. If the client may not describe all of
 * `topics`, returns the error with the fields of `blank` instead.
 */
export function describedFor<Group extends { errorCode: number; groupId: string }, Blank>(
  context: GroupRequestContext,
  { includeAuthorizedOperations }: { includeAuthorizedOperations: boolean },
  group: Group,
  hidden: { topics(): readonly string[]; readonly blank: Blank },
) {
  const { groupId } = group
  if (group.errorCode !== ErrorCode.NONE) return group
  if (
    hasRules(context.broker) &&
    !hidden.topics().every(name => isAllowedOnTopic(context, AclOperation.DESCRIBE, name))
  ) {
    const errorMessage = 'The group uses topics that the client is not authorized to describe.'
    return { ...hidden.blank, groupId, errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED, errorMessage }
  }
  return includeAuthorizedOperations
    ? { ...group, authorizedOperations: groupOperations(context, groupId) }
    : group
}
