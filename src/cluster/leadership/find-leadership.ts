/** Tells who leads a partition, as far as this node knows it, and how its replicas are. */

import type { Quorum } from '../membership/quorum.ts'
import { type Metadata, nodesOf, type TopicImage } from '../metadata/metadata.ts'
import { identityOf, type Partitions } from '../partitions/partitions.ts'

/** The leader of a partition, and the state of its replicas. */
export interface Leadership {
  /** Id of the node that leads; −1 if there is none at the moment. */
  readonly leaderId: number
  readonly leaderEpoch: number
  readonly inSync: readonly number[]
  /** The replicas that cannot serve all records. One with damaged segments may still be in sync, or lead. */
  readonly offline: readonly number[]
}

/** The parts of a node that know the leaders. */
interface Knowing {
  readonly metadata: Metadata
  readonly nodeId: number
  readonly partitions: Partitions
  readonly quorum: Quorum | undefined
}

/** Returns the leadership of any partition, even if this node does not have it. */
export function findLeadership(
  { metadata, partitions, quorum, nodeId }: Knowing,
  topic: TopicImage,
  index: number,
): Leadership {
  const image = topic.partitions[index]!
  const replicas = nodesOf(image)
  const own = partitions.findById(topic.topicId, index)
  const hasDamagedSegments = own?.log.damagedSegments.isEmpty === false
  if (!quorum) {
    if (!own) return { leaderId: -1, leaderEpoch: 0, inSync: replicas, offline: replicas }
    const inSync = own.log.damage ? [] : replicas
    const offline = own.log.damage || hasDamagedSegments ? replicas : []
    return { leaderId: nodeId, leaderEpoch: own.leaderEpoch, inSync, offline }
  }
  const identity = identityOf(topic, index)
  const damaged = quorum.patchPeers.damagedIn(identity)
  const claim = quorum.replicas.leaders.find(identity)
  const isOffline = (id: number) => {
    if (!quorum.isAlive(id) || (id === nodeId && own?.log.damage)) return true
    // A replica with damaged segments votes. Without a leader, it must not look like a lost one.
    if (claim && (id === nodeId ? hasDamagedSegments : damaged.includes(id))) return true
    const voter = image.voters.find(one => one.nodeId === id)
    // Without a leader, nobody fills a replica that does not vote yet, and it helps to elect none.
    return voter ? metadata.isLost(voter, topic.topicId, index) : !claim
  }
  const offline = replicas.filter(isOffline)
  if (!claim) return { leaderId: -1, leaderEpoch: own?.leaderEpoch ?? 0, inSync: [], offline }
  return { leaderId: claim.nodeId, leaderEpoch: claim.term, inSync: claim.inSync, offline }
}
