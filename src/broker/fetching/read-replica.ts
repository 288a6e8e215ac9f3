/**
 * Decides which replica of a partition a consumer reads from (KIP-392).
 *
 * A consumer that names its rack (`client.rack`) asks the leader first. With the rack-aware selector, the
 * leader names a follower in this rack. That follower serves the consumer from its own copy, as far as it
 * knows what is committed. When it is no longer in sync, it names the leader, and the consumer goes back.
 *
 * A follower serves only consumers of its own rack. All others come to it by mistake, and are told who leads.
 */

import type { Partition } from '../../cluster/partitions/partition.ts'
import { RACK_AWARE_SELECTOR } from '../../settings/broker-settings.ts'
import type { BrokerCore } from '../requests/request-context.ts'

type Broker = Pick<BrokerCore, 'cluster' | 'config'>

/**
 * Time after which a request that waits on a follower looks again whether the follower still has its leader.
 */
export const FOLLOWER_WAIT_MS = 1_000

/** Returns whether this broker may answer a consumer of a rack although it does not lead the partition. */
export function isClosestFollower({ replica }: Partition, rackId: string, broker: Broker): boolean {
  if (replica.isLeader || replica.leaderId === -1) return false
  return rackId === broker.config.value('broker.rack')
}

/** Returns the id of the broker from which the consumer should read instead; undefined if it is this one. */
export function findPreferredReplica(
  { replica, logStartOffset }: Partition,
  offset: number,
  rackId: string,
  broker: Broker,
): number | undefined {
  const { cluster, config } = broker
  if (!replica.isLeader)
    return cluster.quorum!.replicas.followerReads.isInSync(replica) ? undefined : replica.leaderId
  const isRackAware = config.value('replica.selector.class') === RACK_AWARE_SELECTOR
  if (!isRackAware || rackId === config.value('broker.rack')) return undefined
  if (offset < logStartOffset) return undefined
  return replica.followers
    ?.inSyncAt(offset)
    .find(nodeId => cluster.metadata.findBroker(nodeId)?.rack === rackId)
}

/**
 * Prepares to wait for new records. If this broker only follows some of the partitions, their leaders will
 * report each commit at once. Returns whether there are such partitions.
 */
export function awaitCommits(partitions: Iterable<Partition>, { cluster }: Broker): boolean {
  const followers = Array.from(partitions, ({ replica }) => replica).filter(replica => !replica.isLeader)
  if (followers.length > 0) cluster.quorum!.replicas.followerReads.awaitCommits(followers)
  return followers.length > 0
}
