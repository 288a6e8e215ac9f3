/**
 * Asks a broker what it knows of all brokers through its links and gossip. Apache Kafka does not tell that.
 */
import { KafkaError } from '../protocol/errors.ts'
import { DescribeCluster, type DescribeClusterMember } from '../protocol/messages/describe-cluster.ts'
import type { BrokerConnection } from './broker-connection.ts'
import { requireSuccess } from './error-response.ts'
import type { KafkaClient } from './kafka-client.ts'

export interface ClusterMemberView extends Omit<DescribeClusterMember, 'brokerId'> {
  readonly id: number
}

/**
 * Returns the members as one broker sees them, sorted by id. Throws UNSUPPORTED_VERSION if that broker does
 * not tell them.
 *
 * @example
 * const { members } = await describeMembers(client, 2) // [{ id: 1, status: 'alive', link: 'partner', load },
 * …]
 */
export async function describeMembers(
  client: KafkaClient,
  nodeId?: number,
): Promise<{ readonly seenBy: number; readonly members: readonly ClusterMemberView[] }> {
  const members = await readClusterMembers(
    await (nodeId === undefined ? client.toAny() : client.toBroker(nodeId)),
  )
  const self = members.find(({ link }) => link === 'self')
  if (self) return { seenBy: self.id, members }
  const text = 'this broker does not support gossip: it is Apache Kafka or an older version of Loggerhead'
  throw new KafkaError('UNSUPPORTED_VERSION', `${text}. Run: loggerhead cluster info`)
}

/** Returns the members that a broker knows, or none if it does not tell them. */
export async function readClusterMembers(connection: BrokerConnection): Promise<ClusterMemberView[]> {
  const { members } = await describe(connection)
  return members.map(({ brokerId: id, ...member }) => ({ id, ...member }))
}

/** Returns the nodes of other clusters with the same cluster id that a broker has just met. */
export async function readClusterIdConflicts(connection: BrokerConnection) {
  return (await describe(connection)).twins
}

/** Returns the version of Loggerhead that a broker runs, such as `1.0.0`. Null for Apache Kafka. */
export async function readBrokerVersion(connection: BrokerConnection): Promise<string | null> {
  return (await describe(connection)).brokerVersion || null
}

async function describe(connection: BrokerConnection) {
  if (!connection.supports(DescribeCluster)) return { members: [], twins: [], brokerVersion: '' }
  const request = { includeClusterAuthorizedOperations: false, includeMembers: true }
  const answer = await connection.request(DescribeCluster, request)
  requireSuccess(answer.errorCode, answer.errorMessage)
  return answer
}
