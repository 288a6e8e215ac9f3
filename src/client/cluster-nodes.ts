/**
 * Lists the nodes of a cluster, also those that cannot be reached, reads how far each follows the
 * metadata, and unregisters nodes.
 *
 * Metadata responses name only the brokers that work. DescribeCluster names the others too, since Kafka 4.0.
 * In older clusters they are known only from the replicas that they have.
 */

import { KafkaError } from '../protocol/errors.ts'
import { METADATA_TOPIC } from '../protocol/internal/topic-names.ts'
import { DescribeCluster } from '../protocol/messages/describe-cluster.ts'
import { DescribeHealth, type NodeProblems } from '../protocol/messages/describe-health.ts'
import { DescribeQuorum } from '../protocol/messages/describe-quorum.ts'
import { Metadata } from '../protocol/messages/metadata.ts'
import { UnregisterBroker } from '../protocol/messages/unregister-broker.ts'
import { readClusterMembers } from './cluster-members.ts'
import type { KnownTopic } from './cluster-view.ts'
import { ConnectionError } from './connection-error.ts'
import { errorOf, requireSuccess } from './error-response.ts'
import type { KafkaClient } from './kafka-client.ts'

export interface ClusterNode {
  readonly nodeId: number
  /** The address for clients. Null if it is not known. */
  readonly host: string | null
  readonly port: number | null
  readonly rack: string | null
  /** Whether the cluster says that the node works. */
  readonly isUp: boolean
}

const FENCED_SINCE = 2

/** Returns all nodes, sorted by id. `topics` are all topics of the latest Metadata response. */
export async function listNodes(client: KafkaClient, topics: readonly KnownTopic[]): Promise<ClusterNode[]> {
  const nodes = new Map<number, ClusterNode>()
  for (const topic of topics)
    for (const nodeId of topic.partitions.flatMap(({ replicas }) => replicas))
      nodes.set(nodeId, { nodeId, host: null, port: null, rack: null, isUp: false })
  for (const node of await fencedNodes(client)) nodes.set(node.nodeId, node)
  for (const node of client.view.brokers.values()) nodes.set(node.nodeId, { ...node, isUp: true })
  return [...nodes.values()].sort((a, b) => a.nodeId - b.nodeId)
}

async function fencedNodes(client: KafkaClient): Promise<ClusterNode[]> {
  const connection = await client.toAny()
  if (!connection.supports(DescribeCluster) || connection.versionFor(DescribeCluster) < FENCED_SINCE)
    return []
  const answer = await connection.request(DescribeCluster, {
    includeClusterAuthorizedOperations: false,
    includeFencedBrokers: true,
  })
  requireSuccess(answer.errorCode, answer.errorMessage)
  return answer.brokers
    .filter(({ isFenced }) => isFenced)
    .map(({ brokerId: nodeId, host, port, rack }) => ({ nodeId, host, port, rack, isUp: false }))
}

/**
 * Returns the nodes that a node can reach, itself included. Returns undefined if the client does not reach
 * the node. The nodes of Apache Kafka all name those that have a connection with the controller.
 */
export async function nodesSeenBy(
  client: KafkaClient,
  nodeId: number,
): Promise<ReadonlySet<number> | undefined> {
  try {
    const connection = await client.toBroker(nodeId)
    // With gossip, Metadata also names the nodes that only others reach.
    const members = await readClusterMembers(connection)
    if (members.length > 0) return new Set(members.flatMap(({ id, link }) => (link === 'down' ? [] : id)))
    const { brokers } = await connection.request(Metadata, { topics: [], allowAutoTopicCreation: false })
    return new Set(brokers.map(broker => broker.nodeId))
  } catch (error) {
    if (error instanceof ConnectionError) return undefined
    throw error
  }
}

/**
 * Returns the problems of a broker, followed by those of the controllers for which it reports. Apache Kafka
 * reports none. Throws CLUSTER_AUTHORIZATION_FAILED without the right to describe the cluster.
 */
export async function problemsOn(client: KafkaClient, nodeId: number): Promise<NodeProblems[]> {
  const connection = await client.toBroker(nodeId)
  if (!connection.supports(DescribeHealth)) return []
  const { errorCode, nodes } = await connection.request(DescribeHealth, {})
  requireSuccess(errorCode)
  return [...nodes]
}

/**
 * Returns whether ACLs hide some topics from this client. Only Loggerhead tells, and only to a user who may
 * describe the cluster.
 */
export function hidesTopics(client: KafkaClient): Promise<boolean> {
  return client.retry(async () => {
    const connection = await client.toAny()
    return connection.supports(DescribeHealth) && (await connection.request(DescribeHealth, {})).hidesTopics
  })
}

/** Lets the cluster forget a broker. Returns the error, if any. */
export async function unregisterNode(client: KafkaClient, brokerId: number): Promise<KafkaError | undefined> {
  const controller = await client.toController()
  const { errorCode, errorMessage } = await controller.request(UnregisterBroker, { brokerId })
  return errorOf(errorCode, errorMessage)
}

/** The nodes that replicate the metadata. */
export interface QuorumView {
  /** Id of the controller, which leads the metadata log. */
  readonly leader: number
  readonly leaderEpoch: number
  readonly highWatermark: number
  /** The nodes, sorted by id. */
  readonly nodes: readonly {
    readonly id: number
    readonly role: 'leader' | 'follower' | 'observer'
    /** The end of the node's log, or null if the controller has not heard from the node. */
    readonly endOffset: number | null
    /** Since when its log has lacked records, in milliseconds; 0 if it lacks none, or if that is unknown. */
    readonly lagMs: number
  }[]
}

/** Returns undefined if the cluster does not say it, because it has no controller or is too old. */
export async function readQuorum(client: KafkaClient): Promise<QuorumView | undefined> {
  if (client.view.controllerId < 0) return undefined
  if (!(await client.toAny()).supports(DescribeQuorum)) return undefined
  try {
    return await describeQuorum(client)
  } catch (error) {
    if (error instanceof KafkaError) return undefined
    throw error
  }
}

/** Like `readQuorum`, but throws the error of the cluster. */
export async function describeQuorum(client: KafkaClient): Promise<QuorumView> {
  const connection = await client.toAny()
  const answer = await connection.request(DescribeQuorum, {
    topics: [{ topicName: METADATA_TOPIC, partitions: [{ partitionIndex: 0 }] }],
  })
  requireSuccess(answer.errorCode, answer.errorMessage)
  const quorum = answer.topics[0]!.partitions[0]!
  requireSuccess(quorum.errorCode, quorum.errorMessage)
  const { leaderId: leader, leaderEpoch, highWatermark, currentVoters, observers } = quorum
  const replicas = [...currentVoters, ...observers].sort((a, b) => a.replicaId - b.replicaId)
  const now = replicas.find(({ replicaId }) => replicaId === leader)?.lastCaughtUpTimestamp ?? -1
  const nodes = replicas.map((replica): QuorumView['nodes'][number] => {
    const { replicaId: id, logEndOffset, lastCaughtUpTimestamp: caughtUpAt } = replica
    const isLate = logEndOffset < highWatermark && caughtUpAt >= 0 && now >= 0
    return {
      id,
      role: id === leader ? 'leader' : observers.includes(replica) ? 'observer' : 'follower',
      endOffset: logEndOffset < 0 ? null : logEndOffset,
      lagMs: isLate ? Math.max(0, now - caughtUpAt) : 0,
    }
  })
  return { leader, leaderEpoch, highWatermark, nodes }
}
