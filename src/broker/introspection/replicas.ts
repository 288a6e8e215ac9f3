/**
 * The views of Raft: which partitions there are, and the state of this broker's replicas. The metadata log
 * counts as a partition. They read only what is in memory.
 */
import type { Cluster } from '../../cluster/cluster.ts'
import { groupKey } from '../../cluster/links/peer-frame.ts'
import { nodesOf, type TopicImage } from '../../cluster/metadata/metadata-image.ts'
import type { Replica } from '../../cluster/replica/replica.ts'
import { nodeOf } from '../../cluster/replica/replica-id.ts'
import { METADATA_TOPIC } from '../../protocol/internal/topic-names.ts'
import { AclOperation } from '../../security/acl.ts'
import type { Principal } from '../../security/authorizer.ts'
import { accessContextOf, isAllowedOnCluster, isAllowedOnTopic } from '../requests/access.ts'
import type { ViewContext } from './introspection-view.ts'

export interface PartitionName {
  readonly topic: string
  readonly partition: number
}

/** A partition, as any broker knows it from the metadata and from the claims of the leaders. */
export interface PartitionSummary extends PartitionName {
  /** −1 if none is known. */
  readonly leaderId: number
  readonly voters: readonly number[]
  /** The replicas that receive the log, but do not vote. */
  readonly learners: readonly number[]
  readonly inSync: readonly number[]
}

const TERMS_MAX = 8
const ELECTIONS_MAX = 20

/** Returns a partition, or null if there is no such partition. */
export function partition(
  { context: { cluster } }: ViewContext,
  name: PartitionName,
): PartitionSummary | null {
  if (name.topic === METADATA_TOPIC) return name.partition === 0 ? summarizeMetadata(cluster) : null
  const topic = cluster.metadata.findTopic(name.topic)
  return topic?.partitions[name.partition] ? summarize(cluster, topic, name.partition) : null
}

/**
 * Returns one page of the partitions that a user may describe. Those without a leader come first, then those
 * with voters out of sync. Among equals, the topics of clients come before the broker's own.
 */
export async function partitions(
  { context }: ViewContext,
  { principal, filter, skip, limit }: { principal: Principal; filter: string; skip: number; limit: number },
) {
  const { cluster, backgroundWork } = context
  const asking = accessContextOf(context, principal)
  const isWanted = (name: string) => name.toLowerCase().includes(filter.toLowerCase())
  const counts = { total: 0, leaderless: 0, underReplicated: 0 }
  const ranks: PartitionSummary[][] = [[], [], [], [], [], []]
  const add = (summary: PartitionSummary) => {
    const health = summary.leaderId === -1 ? 0 : summary.inSync.length < summary.voters.length ? 1 : 2
    counts.total++
    if (health < 2) counts[health === 0 ? 'leaderless' : 'underReplicated']++
    const rank = ranks[2 * health + Number(summary.topic.startsWith('_'))]!
    if (rank.length < skip + limit) rank.push(summary)
  }
  if (isWanted(METADATA_TOPIC) && isAllowedOnCluster(asking, AclOperation.DESCRIBE))
    add(summarizeMetadata(cluster))
  for (const name of [...cluster.metadata.topicNamesFrom('')]) {
    const topic = cluster.metadata.findTopic(name)
    const isShown = topic && isWanted(name) && isAllowedOnTopic(asking, AclOperation.DESCRIBE, name)
    for (let index = 0; isShown && index < topic.partitions.length; index++) {
      add(summarize(cluster, topic, index))
      if (index % 256 === 255) await backgroundWork.pause()
    }
    await backgroundWork.pause()
  }
  return { ...counts, rows: ranks.flat().slice(skip, skip + limit) }
}

/** Returns the state of this broker's replica of each partition, or null where it has none. */
export function replicas({ context: { cluster } }: ViewContext, names: readonly PartitionName[]) {
  return names.map(name => {
    const replica = findReplica(cluster, name)
    const { tier } = cluster.partitions.find(name.topic, name.partition) ?? {}
    const remote = tier && { tier: { startOffset: tier.startOffset, bytes: tier.record.bytes } }
    return replica ? { ...stateOf(cluster, replica), ...remote } : null
  })
}

/** Returns this broker's replica of a partition with its recent elections, or null if it has none. */
export function raft({ context: { cluster } }: ViewContext, name: PartitionName) {
  const replica = findReplica(cluster, name)
  if (!replica) return null
  const history = cluster.quorum?.replicas.history
  const key = groupKey(replica.identity)
  const elections = history?.past.newestFirst().filter(({ group }) => group === key) ?? []
  return {
    ...stateOf(cluster, replica),
    vacancy: history?.vacancyOf(replica) ?? null,
    /** Where the newest terms begin in the log. */
    terms: replica.log.epochs.entries.slice(-TERMS_MAX),
    elections: elections.slice(0, ELECTIONS_MAX).map(({ group: _, ...election }) => election),
    /** Null for a broker that runs alone, and holds no elections. */
    electionsSince: elections[ELECTIONS_MAX]?.at ?? history?.past.since ?? null,
  }
}

export function findReplica(cluster: Cluster, { topic, partition }: PartitionName): Replica | undefined {
  if (topic === METADATA_TOPIC) return cluster.metadataLog.replica
  return cluster.partitions.find(topic, partition)?.replica
}

function stateOf({ nodeId, hasOthers }: Cluster, replica: Replica) {
  const { log, term, isLeader, isCandidate } = replica
  return {
    role: isLeader ? ('leader' as const) : isCandidate ? ('candidate' as const) : ('follower' as const),
    term,
    leaderId: isLeader ? nodeId : replica.leaderId,
    // A broker that runs alone keeps its name as a voter when its `node.id` changes.
    votedFor: hasOthers ? replica.votedFor : nodeId,
    startOffset: log.startOffset,
    appendedEnd: log.endOffset,
    syncedEnd: log.durableEnd,
    committedEnd: log.committedEnd,
    sizeBytes: log.sizeBytes,
    segmentCount: log.segments.length,
    isUsable: log.isUsable,
  }
}

function summarize(cluster: Cluster, topic: TopicImage, partition: number): PartitionSummary {
  const image = topic.partitions[partition]!
  const { leaderId, inSync } = cluster.leadershipForClients(topic, partition)
  if (!cluster.hasOthers) return alone(cluster, topic.name, partition, leaderId)
  const voters = image.voters.map(({ nodeId }) => nodeId)
  const nodes = nodesOf(image).concat(image.observers.map(({ nodeId }) => nodeId))
  const learners = nodes.filter((id, index) => !voters.includes(id) && nodes.indexOf(id) === index)
  return { topic: topic.name, partition, leaderId, inSync, voters, learners }
}

function summarizeMetadata(cluster: Cluster): PartitionSummary {
  if (!cluster.quorum) return alone(cluster, METADATA_TOPIC, 0, cluster.nodeId)
  const { identity, voters } = cluster.metadataLog.replica
  const claim = cluster.quorum.replicas.leaders.find(identity)
  const members = { voters: voters.members.map(nodeOf), learners: voters.learners.map(nodeOf) }
  return {
    topic: METADATA_TOPIC,
    partition: 0,
    ...members,
    leaderId: claim?.nodeId ?? -1,
    inSync: claim?.inSync ?? [],
  }
}

function alone({ nodeId }: Cluster, topic: string, partition: number, leaderId: number): PartitionSummary {
  return { topic, partition, leaderId, inSync: [nodeId], voters: [nodeId], learners: [] }
}
