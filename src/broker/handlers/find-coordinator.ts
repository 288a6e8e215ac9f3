/**
 * FindCoordinator: returns the node that coordinates a group, a transactional id or a share partition. From
 * v4, a request can name several of them. The first request for a type creates the topic of its coordinators.
 */

import type { TopicImage } from '../../cluster/metadata/metadata-image.ts'
import { coordinatorPartition } from '../../coordinator/group-coordinator.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { type Coordinator, FindCoordinator } from '../../protocol/messages/find-coordinator.ts'
import { AclOperation } from '../../security/acl.ts'
import { offsetsTopic, shareStateTopic, transactionsTopic } from '../../state-machines/broker-topics.ts'
import type { HandlerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'
import { requireClusterRight, requireGroupRight, requireTransactionRight } from '../requests/access.ts'
import { brokerAddress } from '../requests/broker-addresses.ts'
import { budgetOf } from '../requests/metered-request.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

/** The types of coordinators. */
const GROUP = 0
const TRANSACTION = 1
const SHARE = 2
/** The key of a share partition: a group id, a topic id and a partition. */
const SHARE_KEY = /^.+:[\w-]{22}:\d+$/s

export const findCoordinator = handler(FindCoordinator, {
  versions: [0, 6],
  kind: 'query',
  async handle(request, context) {
    const keys = context.version >= 4 ? request.coordinatorKeys : [request.key]
    const coordinators = await budgetOf(context).startEach(keys, key => find(key, request.keyType, context))
    if (context.version >= 4) return { coordinators }
    const found = coordinators[0]!
    // Up to v3, Kafka's message for success is the name of the code. From v4 on, it is empty.
    return found.errorCode === 0 ? { ...found, errorMessage: 'NONE' } : { ...found }
  },
})

async function find(key: string, keyType: number, context: HandlerContext): Promise<Coordinator> {
  const { broker } = context
  try {
    const topic = await requireTopic(key, keyType, context)
    const index = coordinatorPartition(key, topic.partitions.length)
    const address = brokerAddress(broker.cluster.leadershipForClients(topic, index).leaderId, context)
    if (!address) throw new KafkaError('COORDINATOR_NOT_AVAILABLE')
    const { nodeId, host, port } = address
    return { key, nodeId, host, port, errorCode: 0, errorMessage: '' }
  } catch (error) {
    return { key, nodeId: -1, host: '', port: -1, ...wireErrorOf(error, broker) }
  }
}

/** Returns the topic in which coordinators of a type store their state. */
async function requireTopic(key: string, keyType: number, context: HandlerContext): Promise<TopicImage> {
  const { internalTopics } = context.broker
  if (keyType === TRANSACTION) {
    requireTransactionRight(context, AclOperation.DESCRIBE, key)
    return internalTopics.require(transactionsTopic)
  }
  if (keyType === SHARE && context.version >= 6) {
    requireClusterRight(context, AclOperation.CLUSTER_ACTION)
    if (!SHARE_KEY.test(key))
      throw new KafkaError('INVALID_REQUEST', 'the key must be GROUP:TOPIC_ID:PARTITION')
    return internalTopics.require(shareStateTopic)
  }
  if (keyType !== GROUP)
    throw new KafkaError(
      'INVALID_REQUEST',
      `this request version does not support coordinator type ${keyType}`,
    )
  requireGroupRight(context, AclOperation.DESCRIBE, key)
  return internalTopics.require(offsetsTopic)
}
