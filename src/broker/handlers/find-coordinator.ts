/**
 * FindCoordinator: returns the node that coordinates a group or a transactional id. From v4, a request can
 * name several of them. The first request creates the topic `__consumer_offsets` or `__transaction_state`.
 *
 * Coordinators of share groups (type 2) are not supported. Such requests get INVALID_REQUEST. Clients do not
 * retry after this error, so they fail instead of waiting forever.
 */

import { FeatureLevel } from '../../cluster/metadata/feature-level.ts'
import type { TopicImage } from '../../cluster/metadata/metadata.ts'
import { coordinatorPartition } from '../../coordinator/group-coordinator.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { type Coordinator, FindCoordinator } from '../../protocol/messages/find-coordinator.ts'
import { Operation, ResourceType } from '../../security/acl.ts'
import type { RequestContext } from '../context.ts'
import { offsetsTopic, transactionsTopic } from '../internal-topics/broker-topics.ts'
import { isGranted } from '../requests/access.ts'
import { brokerAddress } from '../requests/broker-addresses.ts'
import { handler } from '../requests/handler.ts'
import { requireTransactionRight } from '../requests/transaction-access.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

/** The types of coordinators. */
const GROUP = 0
const TRANSACTION = 1

export const findCoordinator = handler(FindCoordinator, {
  versions: [0, 6],
  notes: 'For groups and transactional ids. Share groups get INVALID_REQUEST, which clients do not retry.',
  async handle(request, context) {
    const keys = context.version >= 4 ? request.coordinatorKeys : [request.key]
    const coordinators = await Promise.all(keys.map(key => find(key, request.keyType, context)))
    if (context.version >= 4) return { coordinators }
    const found = coordinators[0]!
    // Up to v3, Kafka's message for success is the name of the code. From v4 on, it is empty.
    return found.errorCode === 0 ? { ...found, errorMessage: 'NONE' } : { ...found }
  },
})

async function find(key: string, keyType: number, context: RequestContext): Promise<Coordinator> {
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
async function requireTopic(key: string, keyType: number, context: RequestContext): Promise<TopicImage> {
  const { internalTopics, cluster } = context.broker
  if (keyType === TRANSACTION) {
    requireTransactionRight(context, Operation.DESCRIBE, key)
    cluster.metadata.requireLevel(FeatureLevel.TRANSACTIONS)
    return internalTopics.require(transactionsTopic)
  }
  if (keyType !== GROUP)
    throw new KafkaError('INVALID_REQUEST', `this broker does not serve coordinators of type ${keyType} yet`)
  if (!isGranted(context, Operation.DESCRIBE, ResourceType.GROUP, key))
    throw new KafkaError('GROUP_AUTHORIZATION_FAILED')
  return internalTopics.require(offsetsTopic)
}
