/**
 * DescribeCluster: returns the brokers. From v1, a client can ask for controllers instead. It then gets an
 * error, because only the listener of a controller returns controllers. From v2, a client can ask for fenced
 * brokers too, which are registered, but cannot be reached. Loggerhead's own client can also ask for the
 * members: what this broker knows of each node through its links and gossip. It then also gets this broker's
 * version.
 */
import { LOGGERHEAD_VERSION } from '../../base/version.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { DescribeCluster, type DescribeClusterMember } from '../../protocol/messages/describe-cluster.ts'
import { AclOperation } from '../../security/acl.ts'
import { handler } from '../dispatch/handler.ts'
import { isAllowedOnCluster } from '../requests/access.ts'
import { clusterOperations, OPERATIONS_OMITTED } from '../requests/authorized-operations.ts'
import { brokerAddresses, fencedAddresses } from '../requests/broker-addresses.ts'

/** The endpoint type of brokers. */
const BROKERS = 1

export const describeCluster = handler(DescribeCluster, {
  versions: [0, 2],
  kind: 'query',
  handle(request, context) {
    const { cluster } = context.broker
    if (request.endpointType !== BROKERS) {
      const isKnown = request.endpointType === 2
      return {
        errorCode: isKnown ? ErrorCode.MISMATCHED_ENDPOINT_TYPE : ErrorCode.UNSUPPORTED_ENDPOINT_TYPE,
        errorMessage: 'The request was sent to an endpoint of type BROKER, but we wanted another type',
        clusterId: '',
        brokers: [],
      }
    }
    const brokers = brokerAddresses(context).map(one => ({ ...one, isFenced: false }))
    if (request.includeFencedBrokers) brokers.push(...fencedAddresses(context))
    return {
      errorCode: ErrorCode.NONE,
      clusterId: cluster.clusterId,
      controllerId: cluster.controllerIdForClients,
      brokers: brokers.map(({ nodeId, ...broker }) => ({ brokerId: nodeId, ...broker })),
      clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
        ? clusterOperations(context)
        : OPERATIONS_OMITTED,
      // DescribeLogDirs needs the same right to tell the free space.
      members: request.includeMembers
        ? membersOf(cluster, isAllowedOnCluster(context, AclOperation.DESCRIBE))
        : [],
      twins: request.includeMembers ? (cluster.quorum?.twins.all ?? []) : [],
      brokerVersion: request.includeMembers ? LOGGERHEAD_VERSION : '',
    }
  },
})

/** Returns what this broker knows of each node through its links and gossip. */
export function membersOf(cluster: Cluster, showsLoad: boolean): DescribeClusterMember[] {
  const { metadata, quorum, nodeId: own } = cluster
  if (!quorum) return [{ brokerId: own, status: 'alive', link: 'self', load: null }]
  const { gossip, replicas } = quorum
  const linkTo = (id: number) =>
    !quorum.isAlive(id) ? 'down' : replicas.partners.has(id) ? 'partner' : 'idle'
  return [...new Set([own, ...metadata.registrations.keys()])]
    .sort((a, b) => a - b)
    .map(brokerId => ({
      brokerId,
      status: gossip.statusOf(brokerId) ?? null,
      link: brokerId === own ? 'self' : linkTo(brokerId),
      load: (showsLoad && gossip.loadOf(brokerId)) || null,
    }))
}
