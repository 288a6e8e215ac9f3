/** Describes the brokers of a cluster as clients of etcd see them: as members with ids, names and URLs. */

import { memberIdOf, nodeIdOf } from '../../kv/member-id.ts'
import type { KvReplica } from '../../kv/node/kv-node.ts'
import { formatEndpoint } from '../endpoints.ts'
import type { ServiceHost, ServiceMembership } from '../service.ts'
import type { KvMember, KvServingNode, NodeIdentity } from './grpc/kv-serving-node.ts'
import type { EtcdSettings } from './settings.ts'

type Host = Pick<ServiceHost<EtcdSettings>, 'membership' | 'settings' | 'unchecked'>

/** Returns the numbers by which etcd's clients know this broker and its cluster. */
export function nodeIdentityOf({ clusterId, nodeId }: ServiceMembership): NodeIdentity {
  const bits = Buffer.from(clusterId.padEnd(12, '_'), 'base64url').readBigUInt64BE()
  return { clusterId: bits >> 1n, memberId: BigInt(memberIdOf(nodeId)) }
}

/** Returns this broker as the services of etcd's API see it. */
export function kvServingNodeOf(replica: KvReplica, host: Host): KvServingNode {
  return {
    ...nodeIdentityOf(host.membership),
    store: replica.store,
    readiness: host.membership.readiness,
    get term() {
      return replica.term + 1 // terms of etcd begin at 1
    },
    get leaderId() {
      const { leaderId } = replica
      return leaderId < 0 ? 0 : memberIdOf(leaderId)
    },
    transferLeadership: successor => replica.transferLeadership(nodeIdOf(successor)),
    members: () => membersOf(host),
    changeMember: host.settings.value('loggerhead.kv.member.changes')
      ? host.unchecked.changeMember
      : undefined,
  }
}

function membersOf({ membership, settings }: Host): KvMember[] {
  const names = settings.value('loggerhead.kv.member.names')
  return membership.members().map(({ nodeId, name, hasStarted, isObserver, endpoints, peerEndpoints }) => ({
    id: memberIdOf(nodeId),
    // etcdctl recognizes a member that has not started by its empty name.
    name: hasStarted ? name || (names[nodeId - 1] ?? `broker-${nodeId}`) : '',
    isLearner: isObserver,
    peerUrls: peerEndpoints?.map(formatEndpoint) ?? settings.value('loggerhead.kv.member.peer.urls'),
    clientUrls: endpoints.map(formatEndpoint),
  }))
}
