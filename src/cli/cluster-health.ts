/**
 * Checks the health of a cluster. A cluster is healthy if it has a controller, every node can be reached,
 * also by the others, no disk is full, and every partition has a leader and all its replicas in sync and
 * undamaged. No other cluster may run under its id.
 *
 * A partition below min.insync.replicas refuses producers with acks=all. A follower lags if its broker can be
 * reached, but it has not caught up with the leader for some time.
 */

import { pause } from '../base/clock.ts'
import { addToList } from '../base/collections/maps.ts'
import { readTopicSetting } from '../client/admin/configs.ts'
import { sizesOn } from '../client/admin/log-dirs.ts'
import { listReassignments } from '../client/admin/reassignments.ts'
import {
  type ClusterMemberView,
  readClusterIdConflicts,
  readClusterMembers,
} from '../client/cluster-members.ts'
import {
  type ClusterNode,
  hidesTopics,
  listNodes,
  nodesSeenBy,
  problemsOn,
  type QuorumView,
  readQuorum,
} from '../client/cluster-nodes.ts'
import { type KnownPartition, type KnownTopic, partitionsOf } from '../client/cluster-view.ts'
import { ConnectionError } from '../client/connection-error.ts'
import type { KafkaClient } from '../client/kafka-client.ts'
import { topicPartitionKey } from '../client/topic-partition.ts'
import type { ConflictingNode } from '../cluster/links/peer-admission.ts'
import { KafkaError } from '../protocol/errors.ts'
import { type NodeProblems, REPLICATION_CHECK } from '../protocol/messages/describe-health.ts'
import { locateBrokers } from './balance/brokers.ts'
import { type FailureTolerance, failureToleranceOf } from './failure-tolerance.ts'
import { partitionName } from './output/table.ts'
import { replicaWarnings, voterWarnings } from './replica-warnings.ts'
import { HIDDEN_TOPICS } from './topic-names.ts'

/** The result of a health check. Partitions have the form `orders-0`. */
export interface ClusterHealthReport {
  readonly healthy: boolean
  readonly controller: number
  readonly brokers: readonly number[]
  /** How many more nodes may fail. Null if the cluster does not tell this client who votes. */
  readonly survives: FailureTolerance | null
  /** Risks that do not make the cluster unhealthy, each with its remedy. */
  readonly warnings: readonly string[]
  /**
   * Registered nodes that the cluster has lost, and brokers that do not answer at their advertised address.
   */
  readonly unreachable: readonly number[]
  /** The brokers that can be reached, but not by each other. */
  readonly brokenLinks: readonly { readonly from: number; readonly to: number }[]
  readonly leaderless: readonly string[]
  /** The partitions without a leader that have too few voters left to elect one. */
  readonly withoutMajority: readonly string[]
  /** Those of them that have no voter left at all. */
  readonly withoutVoters: readonly string[]
  /** The partitions with a replica that is not in sync. */
  readonly underReplicated: readonly string[]
  /** Whether partitions wait for more replicas, because the cluster has grown. */
  readonly isGrowing: boolean
  /** The partitions with fewer replicas in sync than `min.insync.replicas`. */
  readonly underMinInSync: readonly string[]
  /** The followers that are not in sync, although their brokers can be reached. */
  readonly lagging: readonly LaggingReplica[]
  /** The replicas that are in sync, but have damaged segments that are not repaired yet. */
  readonly damaged: readonly { readonly broker: number; readonly partition: string }[]
  /** The log directories that refuse producers for lack of space. */
  readonly fullDisks: readonly { readonly broker: number; readonly directory: string }[]
  /** The nodes of other clusters that have the same cluster id. */
  readonly twins: readonly ConflictingNode[]
}

export interface LaggingReplica {
  readonly broker: number
  readonly partition: string
  /** How much smaller the replica is than that of the leader. Null if this is not known. */
  readonly missingBytes: number | null
  /** Time since the replica was complete. Null if this is not known. Only the metadata says it. */
  readonly lateMs: number | null
}

/** A node, and whether this machine can reach it. */
export interface ProbedNode extends ClusterNode {
  readonly isReached: boolean
  /** The other nodes that this machine can reach, but this node cannot. */
  readonly misses: readonly number[]
}

type NamedPartition = KnownPartition & { readonly topic: string; readonly name: string }

/** A node may lack metadata for this time, in milliseconds, before it counts as lagging. */
const METADATA_LAG_MS = 10_000
const SECOND_LOOK_MS = 500

/** Checks the cluster once: reads its metadata, and connects to every broker. */
export async function readHealth(client: KafkaClient): Promise<ClusterHealthReport> {
  const topics = await client.refresh(null)
  const [nodes, quorum] = await Promise.all([probeNodes(client, topics), readQuorum(client)])
  const partitions = partitionsOf(topics).map(view => ({ ...view, name: partitionName(view) }))
  const unreachable = [
    ...nodes.filter(({ isReached }) => !isReached).map(({ nodeId }) => nodeId),
    ...(await readControllers(client, nodes)).flatMap(({ id, link }) => (link === 'down' ? id : [])),
  ]
  const short = partitions.filter(isUnderReplicated)
  const minInSyncOf = await readMinInSync(client, topics)
  // As in Kafka, a partition never needs more replicas in sync than it has.
  const underMinInSync = short.filter(({ topic, inSync }) => inSync.length < minInSyncOf(topic))
  const isReached = (broker: number) => !unreachable.includes(broker)
  const lagging = [
    ...(await findLate(client, quorum)).filter(({ broker }) => isReached(broker)),
    ...(await findLagging(client, short, isReached)),
  ]
  const brokenLinks = nodes.flatMap(({ nodeId: from, misses }) => misses.map(to => ({ from, to })))
  const leaderless = partitions.filter(({ leader }) => leader < 0)
  const damaged = partitions.flatMap(({ name: partition, offline, inSync }) =>
    offline.filter(id => inSync.includes(id) && isReached(id)).map(broker => ({ broker, partition })),
  )
  const controller = quorum?.leader ?? client.view.controllerId
  const { fullDisks, nodeWarnings, twins, isGrowing } = await readProblems(client, nodes)
  const problems = [unreachable, brokenLinks, leaderless, short, lagging, damaged, fullDisks, twins].flat()
  // A hidden partition may have no leader.
  const isPartial = await hidesTopics(client).catch(orElse(false))
  if (isPartial) nodeWarnings.push(`the check is incomplete, because ${HIDDEN_TOPICS}`)
  const hosts = await readHosts(client, nodes)
  const voters = quorum?.nodes.flatMap(({ id, role }) => (role === 'observer' ? [] : id)) ?? []
  const isWorking = (id: number) => isReached(id) && !fullDisks.some(({ broker }) => broker === id)
  const needsMajority = (await readClusterMembers(await client.toAny())).length > 0
  const moving = quorum && short.length > 0 ? await listReassignments(client).catch(orElse([])) : []
  const survives = failureToleranceOf({ voters, topics, moving, isWorking, minInSyncOf, needsMajority })
  return {
    healthy: controller >= 0 && problems.length === 0 && !isPartial && !isGrowing,
    controller,
    brokers: nodes.map(({ nodeId }) => nodeId),
    survives: quorum || controller < 0 ? survives : null,
    warnings: [...nodeWarnings, ...voterWarnings(voters, hosts), ...replicaWarnings(topics, hosts)],
    unreachable,
    brokenLinks,
    leaderless: leaderless.map(({ name }) => name),
    withoutMajority: leaderless.filter(one => lacksMajority(one, isReached)).map(({ name }) => name),
    withoutVoters: leaderless.filter(one => votersLeft(one, isReached).length === 0).map(({ name }) => name),
    underReplicated: short.map(({ name }) => name),
    isGrowing,
    underMinInSync: underMinInSync.map(({ name }) => name),
    lagging,
    damaged,
    fullDisks,
    twins,
  }
}

/** Returns the nodes that are only controllers, as one broker sees them. Clients cannot reach them. */
export async function readControllers(
  client: KafkaClient,
  brokers: readonly ClusterNode[],
): Promise<ClusterMemberView[]> {
  const members = await readClusterMembers(await client.toAny())
  return members.filter(({ id }) => !brokers.some(({ nodeId }) => nodeId === id))
}

/** Returns the full disks, the twins and the warnings of all nodes. Equal warnings share a line. */
async function readProblems(client: KafkaClient, nodes: readonly ProbedNode[]) {
  const brokers = nodes.flatMap(({ nodeId, isReached }) => (isReached ? nodeId : []))
  const answers = await Promise.all(brokers.map(nodeId => askForProblems(client, nodeId)))
  const all = onceEach(answers.flat())
  const found = all.flatMap(({ nodeId, warnings }) =>
    warnings.map(warning => ({
      ...warning,
      nodeId,
      role: brokers.includes(nodeId) ? 'broker' : 'controller',
    })),
  )
  const nodeWarnings = Array.from(
    Map.groupBy(found, ({ name, role, reason }) => `${name} ${role} ${reason}`).values(),
    same =>
      `${same[0]!.name} on ${same[0]!.role} ${same.map(one => one.nodeId).join(', ')}: ${same[0]!.reason}`,
  )
  return {
    nodeWarnings,
    isGrowing: found.some(({ name }) => name === REPLICATION_CHECK),
    fullDisks: all.flatMap(({ nodeId: broker, full }) => full.map(directory => ({ broker, directory }))),
    twins: onceEach([...(await findTwins(client, brokers)), ...all.flatMap(({ twins }) => twins)]),
  }
}

/** A broker that does not tell its problems must not look as if it had none. */
async function askForProblems(client: KafkaClient, nodeId: number): Promise<NodeProblems[]> {
  try {
    return await problemsOn(client, nodeId)
  } catch (error) {
    if (!(error instanceof KafkaError || error instanceof ConnectionError)) throw error
    const isRefused = error instanceof KafkaError && error.error === 'CLUSTER_AUTHORIZATION_FAILED'
    const cause = isRefused ? 'authenticate as a user with DESCRIBE permission on the cluster' : error.message
    const warnings = [{ name: 'checks', reason: `warnings and full disks are not shown: ${cause}` }]
    return [{ nodeId, warnings, full: [], twins: [] }]
  }
}

/** Asks every broker, because perhaps only one has an address of the other cluster in its settings. */
async function findTwins(client: KafkaClient, brokers: readonly number[]): Promise<ConflictingNode[]> {
  const asked = brokers.map(nodeId => client.toBroker(nodeId).then(readClusterIdConflicts).catch(orElse([])))
  return (await Promise.all(asked)).flat()
}

function onceEach<Node extends { readonly nodeId: number }>(nodes: readonly Node[]): Node[] {
  return [...new Map(nodes.map(node => [node.nodeId, node])).values()]
}

/** Returns the host of each node, or an empty text if it does not tell. */
async function readHosts(client: KafkaClient, nodes: readonly ProbedNode[]): Promise<Map<number, string>> {
  const reached = nodes.filter(({ isReached }) => isReached)
  const located = await locateBrokers(client, reached).catch(orElse([]))
  const hosts = new Map(located.map(({ id, host }) => [id, host]))
  return new Map(nodes.map(({ nodeId }) => [nodeId, hosts.get(nodeId) ?? '']))
}

/**
 * Returns the replicas that lack metadata records. Looks twice, because after a quiet hour a node may seem to
 * be an hour late while the next record is on its way.
 */
async function findLate(client: KafkaClient, quorum: QuorumView | undefined): Promise<LaggingReplica[]> {
  const lateIn = (view: QuorumView | undefined) =>
    (view?.nodes ?? []).flatMap(({ id, lagMs }) => (lagMs > METADATA_LAG_MS ? [[id, lagMs] as const] : []))
  const suspects = lateIn(quorum)
  if (suspects.length === 0) return []
  await pause(client.clock, SECOND_LOOK_MS)
  const late = new Map(lateIn(await readQuorum(client)))
  return suspects.flatMap(([broker]) => {
    const lateMs = late.get(broker)
    return lateMs === undefined
      ? []
      : { broker, partition: '__cluster_metadata-0', missingBytes: null, lateMs }
  })
}

/** Returns the followers that are not in sync, and how much they lack. */
async function findLagging(
  client: KafkaClient,
  partitions: readonly NamedPartition[],
  isReached: (broker: number) => boolean,
): Promise<LaggingReplica[]> {
  const led = partitions.filter(({ leader }) => leader >= 0)
  const missingOf = ({ replicas, inSync }: NamedPartition) =>
    replicas.filter(id => !inSync.includes(id) && isReached(id))
  const asked = new Map<number, NamedPartition[]>()
  for (const one of led) {
    const missing = missingOf(one)
    for (const id of missing.length > 0 ? [one.leader, ...missing] : []) addToList(asked, id, one)
  }
  const readings = Array.from(
    asked,
    async ([id, some]) => [id, await sizesOn(client, id, some).catch(orElse(undefined))] as const,
  )
  const sizes = new Map(await Promise.all(readings))
  return led.flatMap(one =>
    missingOf(one).map(broker => {
      const [whole, part] = [one.leader, broker].map(id => sizes.get(id)?.get(topicPartitionKey(one)))
      // After a compaction, the leader may have less than a follower that lacks records.
      const missingBytes = whole !== undefined && part !== undefined && whole > part ? whole - part : null
      return { broker, partition: one.name, missingBytes, lateMs: null }
    }),
  )
}

/** Returns all nodes, after connecting to those that the cluster can reach. */
export async function probeNodes(client: KafkaClient, topics: readonly KnownTopic[]): Promise<ProbedNode[]> {
  const nodes = await listNodes(client, topics)
  const views = await Promise.all(
    nodes.map(({ isUp, nodeId }) => (isUp ? nodesSeenBy(client, nodeId) : undefined)),
  )
  const reached = nodes.flatMap(({ nodeId }, index) => (views[index] ? [nodeId] : []))
  return nodes.map((node, index) => {
    const seen = views[index]
    return { ...node, isReached: seen !== undefined, misses: seen ? reached.filter(id => !seen.has(id)) : [] }
  })
}

/** Returns the brokers whose replicas can vote. One that has lost its copy can be reached, but is offline. */
export function votersLeft({ replicas, offline }: KnownPartition, isReached: (broker: number) => boolean) {
  return replicas.filter(id => isReached(id) && !offline.includes(id))
}

export function lacksMajority(partition: KnownPartition, isReached: (broker: number) => boolean): boolean {
  return partition.leader < 0 && votersLeft(partition, isReached).length * 2 <= partition.replicas.length
}

export function isUnderReplicated({ replicas, inSync }: KnownPartition): boolean {
  return inSync.length < replicas.length
}

/** Returns a function that tells the `min.insync.replicas` of a topic, or 1 if that is not known. */
async function readMinInSync(client: KafkaClient, topics: readonly KnownTopic[]) {
  const replicated = topics.filter(({ partitions }) => partitions.some(({ replicas }) => replicas.length > 1))
  const names = replicated.map(({ name }) => name)
  const values = await readTopicSetting(client, names, 'min.insync.replicas').catch(orElse(undefined))
  return (topic: string) => Number(values?.get(topic) ?? 1)
}

/** Returns an error handler for details without which the check can go on. */
function orElse<T>(fallback: T): (error: unknown) => T {
  return error => {
    if (error instanceof KafkaError || error instanceof ConnectionError) return fallback
    throw error
  }
}
