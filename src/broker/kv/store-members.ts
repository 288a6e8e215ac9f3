/**
 * Describes the brokers of a cluster as clients of etcd see them: as members with ids, names and URLs.
 *
 * The id of a member is that of its node, unless this is 0, which means "nobody" in etcd.
 */
import { type Address, formatAddress } from '../../base/network.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import { identityOf } from '../../cluster/partitions/partitions.ts'
import type { NodeIdentity, NodeReadiness, StoreMember, StoreNode } from '../../kv/etcd/store-node.ts'
import type { KvStore } from '../../kv/server/kv-store.ts'
import { KV_LISTENER } from '../cluster-options.ts'
import type { Config } from '../settings/load.ts'
import { announcedStore, type Endpoint } from '../settings/store-listeners.ts'

export interface MemberOptions {
  readonly config: Config
  readonly cluster: Cluster
  readonly readiness: NodeReadiness
  /** The addresses at which clients of etcd connect to this broker. */
  readonly storeListeners: readonly Endpoint[]
}

/** The brokers that have registered, by their ids. */
type Brokers = ReadonlyMap<number, { readonly listeners: readonly RegisteredListener[] }>

interface RegisteredListener extends Address {
  readonly name: string
  readonly securityProtocol?: string
}

/** The first number that is too large for the id of a node. */
const MEMBER_OF_NODE_0 = 2 ** 31

export function memberIdOf(nodeId: number): number {
  return nodeId === 0 ? MEMBER_OF_NODE_0 : nodeId
}

/** Returns the numbers by which etcd's clients know this broker and its cluster. */
export function identityOfMember({ clusterId, nodeId }: Cluster): NodeIdentity {
  const bits = Buffer.from(clusterId.padEnd(12, '_'), 'base64url').readBigUInt64BE()
  return { clusterId: bits >> 1n, memberId: BigInt(memberIdOf(nodeId)) }
}

/** Returns this broker as the services of etcd's API see it. `partition` is the log of the store. */
export function storeNodeOf(store: KvStore, partition: Partition, options: MemberOptions): StoreNode {
  const { cluster, config, readiness, storeListeners } = options
  const clientUrls = announcedStore(config, storeListeners).map(
    one => `${one.scheme}://${formatAddress(one)}`,
  )
  const findTopic = () => cluster.metadata.findTopicById(partition.topicId)
  return {
    ...identityOfMember(cluster),
    store,
    readiness,
    get term() {
      return partition.leaderEpoch + 1 // terms of etcd begin at 1
    },
    get leaderId() {
      const topic = findTopic()
      const nodeId = topic ? cluster.leadershipOf(topic, 0).leaderId : -1
      return nodeId < 0 ? 0 : memberIdOf(nodeId)
    },
    transferLeadership: successor => {
      const topic = findTopic()
      const { leaders, transfers } = cluster.quorum?.replicas ?? {}
      const claim = topic && leaders?.find(identityOf(topic, 0))
      if (claim) transfers?.ask([claim], successor === MEMBER_OF_NODE_0 ? 0 : successor)
    },
    members: () =>
      membersOf(cluster.metadata.brokers, config, nodeId => cluster.quorum?.addressOf(nodeId)).map(member =>
        member.id === memberIdOf(cluster.nodeId) ? { ...member, clientUrls } : member,
      ),
  }
}

/** Returns the members in the order of their nodes. `addressOf` tells where the others reach a node. */
export function membersOf(
  brokers: Brokers,
  config: Config,
  addressOf: (nodeId: number) => Address | undefined,
): StoreMember[] {
  const names = config.value('loggerhead.kv.member.names')
  const urlOf = (address: Address, isSecure: boolean) =>
    `${isSecure ? 'https' : 'http'}://${formatAddress(address)}`
  const peerUrlsOf = (nodeId: number) => {
    if (!config.quorum) return config.value('loggerhead.kv.member.peer.urls')
    const address = addressOf(nodeId)
    return address ? [urlOf(address, config.quorum.listener.protocol === 'SSL')] : []
  }
  return [...brokers]
    .sort(([a], [b]) => a - b)
    .map(([nodeId, { listeners }]) => ({
      id: memberIdOf(nodeId),
      name: names[nodeId - 1] ?? `broker-${nodeId}`,
      peerUrls: peerUrlsOf(nodeId),
      clientUrls: listeners
        .filter(({ name }) => name === KV_LISTENER)
        .map(one => urlOf(one, one.securityProtocol === 'SSL')),
    }))
}
