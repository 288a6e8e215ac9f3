/** The rights that members of consumer groups and streams groups need, beyond those on the group itself. */
import { FeatureLevel } from '../../cluster/metadata/feature-level.ts'
import type { Viewer } from '../../coordinator/groups/consumer/regex-subscription.ts'
import type { InternalTopic } from '../../coordinator/groups/streams/topology.ts'
import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import { Operation } from '../../security/acl.ts'
import type { BrokerContext, RequestContext } from '../context.ts'
import { hasRules, isAllowedOnTopic, isGrantedOnTopic, mayCreateTopic } from '../requests/access.ts'
import { groupOperations } from '../requests/authorized-operations.ts'

type Protocol = 'consumer' | 'streams'

/** Returns whether the broker offers a protocol to clients. */
export function offersProtocol({ cluster, config }: BrokerContext, protocol: Protocol): boolean {
  const isEnabled = config.value('group.coordinator.rebalance.protocols').includes(protocol)
  return isEnabled && cluster.metadata.featureLevel >= FeatureLevel.GROUP_PROTOCOLS
}

/** Throws unless the broker offers a protocol, and the client may describe all topics of its heartbeat. */
export function requireHeartbeatRights(
  context: RequestContext,
  protocol: Protocol,
  topics: Iterable<string>,
) {
  const { broker } = context
  broker.cluster.metadata.requireLevel(FeatureLevel.GROUP_PROTOCOLS)
  if (!offersProtocol(broker, protocol))
    throw new KafkaError('UNSUPPORTED_VERSION', `Add ${protocol} to group.coordinator.rebalance.protocols.`)
  for (const topic of hasRules(broker) ? topics : []) {
    if (!isGrantedOnTopic(context, Operation.DESCRIBE, topic))
      throw new KafkaError('TOPIC_AUTHORIZATION_FAILED', `The client may not describe the topic ${topic}.`)
  }
}

/** Returns the rights of a client, in a form that does not keep its connection in memory. */
export function viewerOf({ broker, session: { user, clientHost, isInternal } }: RequestContext): Viewer {
  const asking = { broker, session: { user, clientHost, isInternal } }
  return {
    name: broker.authorizer ? JSON.stringify(asking.session) : '',
    maySee: topic => isAllowedOnTopic(asking, Operation.DESCRIBE, topic),
  }
}

/**
 * Creates the internal topics of a streams group with the rights of a member. Returns why that has failed.
 */
export async function createInternalTopics(context: RequestContext, topics: readonly InternalTopic[]) {
  const refused = topics.find(({ name }) => !mayCreateTopic(context, name))
  if (refused) return `The client may not create the topic ${refused.name}.`
  for (const { name, partitions, replicationFactor, topicConfigs } of topics) {
    const configs = topicConfigs.map(({ key, value }) => ({ name: key, value }))
    try {
      await context.broker.topicCreation.createOnUse(name, {
        partitions,
        replicationFactor: replicationFactor || -1,
        configs,
      })
    } catch (error) {
      return `The topic ${name} cannot be created: ${(error as Error).message}`
    }
  }
  return undefined
}

/**
 * Completes the description of a group with the client's rights on it. If the client may not describe all of
 * `topics`, returns the error with the fields of `blank` instead.
 */
export function describedFor<Group extends { errorCode: number; groupId: string }, Blank>(
  context: RequestContext,
  { includeAuthorizedOperations }: { includeAuthorizedOperations: boolean },
  group: Group,
  hidden: { readonly topics: readonly string[]; readonly blank: Blank },
) {
  const { groupId } = group
  if (group.errorCode !== ErrorCode.NONE) return group
  if (
    hasRules(context.broker) &&
    !hidden.topics.every(name => isAllowedOnTopic(context, Operation.DESCRIBE, name))
  ) {
    const errorMessage = 'The group uses topics that the client may not describe.'
    return { ...hidden.blank, groupId, errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED, errorMessage }
  }
  return includeAuthorizedOperations
    ? { ...group, authorizedOperations: groupOperations(context, groupId) }
    : group
}
