/**
 * Tells who leads a partition, as far as this node knows it, and how its replicas are.
 *
 * Invariant: everything that `findLeadership` reads is in the stamp of `leadershipStamps`. Metadata responses
 * are reused while that stamp is the same.
 */
import type { LeaderTable } from '../links/leader-table.ts'
import type { Quorum } from '../membership/quorum.ts'
import { type MetadataImage, nodesOf, type TopicImage } from '../metadata/metadata-image.ts'
import { logIdentityOf, type Partitions } from '../partitions/partitions.ts'

/** The leader of a partition, and the state of its replicas. */
export interface PartitionLeadership {
  /** Id of the node that leads; −1 if there is none at the moment. */
  readonly leaderId: number
  readonly leaderEpoch: number
  readonly inSync: readonly number[]
  /** The replicas that cannot serve all records. One with damaged segments may still be in sync, or lead. */
  readonly offline: readonly number[]
}

/** The parts of a node that know the leaders. */
interface Knowing {
  readonly metadata: MetadataImage
  readonly nodeId: number
  readonly partitions: Partitions
  readonly quorum: Quorum | undefined
}

/** Returns the leadership of any partition, even if this node does not have it. */
export function findLeadership(
  { metadata, partitions, quorum, nodeId }: Knowing,
  topic: TopicImage,
  index: number,
  leaders: Pick<LeaderTable, 'of'> | undefined,
): PartitionLeadership {
  const image = topic.partitions[index]!
  const replicas = nodesOf(image)
  const own = partitions.findById(topic.topicId, index)
  const isDamaged = own?.log.damagedSegments.isEmpty === false || own?.loss !== undefined
  if (!quorum) {
    if (!own) return { leaderId: -1, leaderEpoch: 0, inSync: replicas, offline: replicas }
    const inSync = own.log.damage ? [] : replicas
    const offline = own.log.damage || isDamaged ? replicas : []
    return { leaderId: nodeId, leaderEpoch: own.leaderEpoch, inSync, offline }
  }
  const damaged = quorum.patchPeers.knowsDamage
    ? quorum.patchPeers.damagedIn(logIdentityOf(topic, index))
    : []
  const leader = leaders?.of(topic.topicId, index)
  const claim = leader?.incarnation === image.incarnation ? leader : undefined
  const isOffline = (id: number) => {
    if (!quorum.gossip.isUp(id) || (id === nodeId && own?.log.damage)) return true
    // A replica with damaged segments votes. Without a leader, it must not look like a lost one.
    if (claim && (id === nodeId ? isDamaged : damaged.includes(id))) return true
    const voter = image.voters.find(one => one.nodeId === id)
    // Without a leader, nobody fills a replica that does not vote yet, and it helps to elect none.
    return voter ? metadata.isLost(voter, topic.topicId, index) : !claim
  }
  const offline = replicas.filter(isOffline)
  if (!claim) return { leaderId: -1, leaderEpoch: own?.leaderEpoch ?? 0, inSync: [], offline }
  return { leaderId: claim.nodeId, leaderEpoch: claim.term, inSync: claim.inSync, offline }
}

/**
 * Returns a function that stamps the leadership of a topic's partitions. If two stamps of one `TopicImage`
 * are equal, `findLeadership` says the same. A topic has no stamp while that depends on this node's own logs.
 * The function is valid until the end of this turn.
 */
export function leadershipStamps(knowing: Knowing): (topic: TopicImage) => string | undefined {
  const { metadata, partitions, quorum } = knowing
  if (!quorum) return () => undefined
  const { leaders } = quorum.replicas
  const brokers = `${metadata.brokersRevision} ${quorum.patchPeers.revision} ${livenessStamp(knowing)}`
  return ({ name, topicId }) => {
    for (const { log, index, loss } of partitions.ofTopic(name)) {
      const isLed = leaders.of(topicId, index)?.incarnation === log.identity.incarnation
      if (!isLed || loss || log.damage || !log.damagedSegments.isEmpty) return undefined
    }
    return `${leaders.revisionOf(topicId)} ${quorum.gossip.hints.revisionOf(topicId)} ${brokers}`
  }
}

/** Returns a text that changes when a broker with replicas is lost, or is back. */
export function livenessStamp({ metadata, quorum }: Knowing): string {
  return [...metadata.counts.byBroker.keys()].filter(nodeId => quorum && !quorum.gossip.isUp(nodeId)).join()
}
