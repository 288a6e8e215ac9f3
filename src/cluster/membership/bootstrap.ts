/**
 * Decides who votes on the metadata when a cluster starts for the first time. Pure.
 *
 * A cluster is founded once: by the first voter of the settings, and only after all other voters have said
 * that they know no metadata. Otherwise two brokers that have lost their folders would found the cluster
 * again, and the third would have to give up its data. A broker that the settings do not list never founds
 * one, and no founder counts it. But if it has metadata, the founders wait. A sole founder has nobody to ask,
 * so it first waits a moment for such brokers to connect (`quorum`).
 *
 * The names of the voters contain the ids of their log directories. So a broker that has lost its folder is a
 * stranger, and its vote does not count until the cluster has added it (`metadata-voters`).
 *
 * A broker that has lost only the log directory with the metadata knows that there was a cluster. It prevents
 * that the others found a new one, which would not know its topics.
 *
 * The founder also decides the feature level with which the cluster begins. Only the founder has certainly
 * heard of all brokers.
 *
 * The founder draws the UUID of the cluster. Each broker stores it before it takes over the voters, and
 * without voters it stores no record. Until then, the UUID binds nobody: if the founding is interrupted, the
 * next one replaces it. A broker joins only a cluster whose voters name it. So it may meet brokers of other
 * clusters while it waits.
 */
import type { ClusterIdentity } from '../../base/cluster-identity.ts'
import type { PeerLinksOptions } from '../links/peer-links.ts'
import { nodeAt, type Seed } from '../links/seeds.ts'
import { IMPLICIT_LEVEL } from '../metadata/feature-level.ts'
import type { ReplicaId, Voters } from '../raft/voters.ts'

/** How a broker takes part in the metadata quorum. */
export interface BootstrapMember {
  /** The name under which it votes. */
  readonly replica: ReplicaId
  /**
   * The voters that it knows, or null if it does not know of any cluster. Nobody is a member if it only knows
   * that there was a cluster.
   */
  readonly voters: Voters | null
  /** The newest feature level that its build supports. */
  readonly newestLevel: number
  readonly cluster: ClusterIdentity
}

export type BootstrapDecision =
  /** Store the identity of the cluster, and then use these voters. */
  { type: 'join'; cluster: ClusterIdentity; voters: Voters } | { type: 'wait'; reason: string }

/** A broker without metadata. */
export interface JoiningNode {
  readonly nodeId: number
  readonly replica: ReplicaId
  readonly newestLevel: number
  /** The identity that the cluster gets if this broker founds it. */
  readonly cluster: ClusterIdentity
  /** Whether it belonged to a cluster before; see `hasLostMetadata`. */
  readonly hasLostMetadata?: boolean
  /** Ids of the nodes that the settings list as the first voters. */
  readonly founders: readonly number[]
}

/**
 * Decides how a broker without metadata continues. `others` has the brokers that can be reached, by id, and
 * `missing` names those that have not answered yet.
 */
export function decideBootstrap(
  own: JoiningNode,
  others: ReadonlyMap<number, BootstrapMember>,
  missing: readonly string[],
): BootstrapDecision {
  for (const { voters, cluster } of others.values()) {
    const isNamed = voters && [...voters.members, ...voters.learners].includes(own.replica)
    if (isNamed) return { type: 'join', cluster, voters }
  }
  if ([...others.values()].some(({ voters }) => voters !== null && voters.members.length > 0))
    return { type: 'wait', reason: 'waiting to be added to the cluster' }
  if (own.hasLostMetadata || [...others.values()].some(({ voters }) => voters !== null))
    return { type: 'wait', reason: 'waiting for a node that has the cluster metadata' }
  if (missing.length > 0) return { type: 'wait', reason: `waiting for ${missing.join(' and ')}` }
  if (!own.founders.includes(own.nodeId))
    return { type: 'wait', reason: 'waiting for the initial voters to create the cluster' }
  const founder = Math.min(...own.founders)
  if (founder !== own.nodeId)
    return { type: 'wait', reason: `waiting for node ${founder} to create the cluster` }
  const all = own.founders.toSorted((a, b) => a - b).map(id => (id === own.nodeId ? own : others.get(id)!))
  const members = all.map(({ replica }) => replica)
  const clusterLevel = Math.min(...all.map(({ newestLevel }) => newestLevel))
  const voters = { version: versionOf(clusterLevel), members, learners: [] }
  return { type: 'join', cluster: own.cluster, voters }
}

/**
 * Returns the ids of the first voters. `servers` are the entries of the settings. Seeds name the first voters
 * only if each of them leads to one node. A single seed may be a name of a whole cluster, of which only
 * this node is running, so all its addresses must have answered.
 */
export function initialVoterIdsOf(servers: PeerLinksOptions['servers'], seeds: readonly Seed[]): number[] {
  const isCertain = (seed: Seed) => servers.length > 1 || seed.isComplete
  const ids = servers.map(
    ({ nodeId }, at) => nodeId ?? (isCertain(seeds[at]!) ? nodeAt(seeds[at]!) : undefined),
  )
  return ids.every(id => id !== undefined) ? [...new Set(ids)] : []
}

/**
 * Returns the version of the first voters of a cluster that begins with this feature level. So the level is
 * stored with the voters, and is known even if all brokers end before the metadata has its first record.
 */
function versionOf(firstLevel: number): number {
  return firstLevel - IMPLICIT_LEVEL
}

/** Returns the feature level with which a cluster begins. It counts until the metadata has records. */
export function firstLevelOf({ version, members }: Voters): number {
  return members.length === 0 ? IMPLICIT_LEVEL : IMPLICIT_LEVEL + version
}
