/**
 * Decides who votes on a log that all brokers need, such as the metadata, and who only observes it. Pure.
 *
 * Each voter makes a commit slower and dearer, and more than five add no safety that anybody needs. So three
 * nodes vote, or five if the settings list as many, or from seven hosts on. The others get the same log as
 * learners that stay learners.
 *
 * Invariants:
 * - Voters change only for a reason: their number is wrong, one is dead or drained, or another node spreads
 *   them better over hosts or racks.
 * - Drained nodes are about to stop, so the other voters are a majority without them.
 * - A node gets a vote only while it can be reached, and a dead voter goes only if there is a successor.
 * - A majority of the chosen voters can be reached. Otherwise the voters stay as they are.
 */
import { replicasOf, targetNodesOf } from '../metadata/metadata-image.ts'
import type { PartitionImage, ReplicaImage } from '../metadata/metadata-records.ts'
import { type ReassignmentProgress, reassign } from './reassignment.ts'

/** A node that may vote. */
export interface VoterCandidate {
  readonly nodeId: number
  /** Empty if the node has not said it. It then counts as a host of its own. */
  readonly host: string
  readonly rack: string | null
  /** A node that cannot be reached is `away` at first, and `dead` after some minutes. */
  readonly state: 'alive' | 'away' | 'dead'
  /** Whether the node is only a controller. */
  readonly isDedicated: boolean
  readonly isDrained: boolean
}

/** The facts on which the choice of voters depends. */
export interface VoterSelection {
  readonly candidates: readonly VoterCandidate[]
  /** The leader stays if that is as good as any other choice. */
  readonly leaderId: number
  /** The voters that an operator has chosen. Empty if the choice is automatic. */
  readonly chosen: readonly number[]
  /** The greatest number of voters that the settings of any node list. */
  readonly listed?: number
}

const HOSTS_FOR_FIVE = 7

/** Returns the ids of the nodes that shall vote. Those that vote already come first, in their order. */
export function chooseVoters(
  image: PartitionImage,
  { candidates, leaderId, chosen, listed = 0 }: VoterSelection,
): readonly number[] {
  const goal = targetNodesOf(image)
  const present = presentVoters(image, aliveAmong(candidates))
  const pool = candidates.filter(({ nodeId, state }) => state === 'alive' || present.includes(nodeId))
  const named = pool.filter(({ nodeId }) => chosen.includes(nodeId))
  const hosts = new Set(candidates.map(hostOf)).size
  // An operator who lists five voters, or has had five, counts on surviving two failures.
  const count = pool.length >= 5 && (hosts >= HOSTS_FOR_FIVE || Math.max(listed, goal.length) >= 5) ? 5 : 3
  const best = named.length > 0 ? named : spread(pool, count, goal, leaderId)
  const staying = best.filter(({ isDrained }) => !isDrained)
  const voters = staying.length * 2 > best.length ? best : staying
  const ids = voters.map(({ nodeId }) => nodeId)
  // Otherwise the one node of an operator's list that runs would get the only vote.
  const meant = named.length > 0 ? candidates.filter(({ nodeId }) => chosen.includes(nodeId)) : voters
  if (voters.filter(({ state }) => state === 'alive').length * 2 <= meant.length) return goal
  return [...goal.filter(id => ids.includes(id)), ...ids.filter(id => !goal.includes(id))]
}

/**
 * Returns the voters of a log that follows the `chosen` voters of another log. While one of those can get no
 * vote, the present voters stay. Otherwise a voter would go without a successor.
 */
export function followVoters(image: PartitionImage, election: VoterSelection): readonly number[] {
  const alive = aliveAmong(election.candidates)
  const present = presentVoters(image, alive)
  const canFollow = election.chosen.every(id => present.includes(id) || alive.includes(id))
  const kept = [...image.voters.map(({ nodeId }) => nodeId), ...present]
  return chooseVoters(image, canFollow ? election : { ...election, chosen: kept })
}

/**
 * Returns the nodes of the goal that vote, or will again when their lost copies are replaced. The voters that
 * are about to go count only if a successor has failed, because an operator may have removed them.
 */
function presentVoters(image: PartitionImage, alive: readonly number[]): number[] {
  const goal = targetNodesOf(image)
  const voters = image.voters.map(({ nodeId }) => nodeId)
  const staying = goal.filter(id => voters.includes(id) || image.previous.includes(id))
  const hasFailedSuccessor = goal.some(id => !staying.includes(id) && !alive.includes(id))
  return hasFailedSuccessor ? [...new Set([...voters, ...staying])] : staying
}

function aliveAmong(candidates: readonly VoterCandidate[]): number[] {
  return candidates.filter(({ state }) => state === 'alive').map(({ nodeId }) => nodeId)
}

/** Takes the best candidate, again and again. */
function spread(
  pool: readonly VoterCandidate[],
  count: number,
  goal: readonly number[],
  leaderId: number,
): VoterCandidate[] {
  const voters: VoterCandidate[] = []
  // What speaks against a candidate, the gravest first.
  const penalties: readonly ((one: VoterCandidate) => number)[] = [
    ({ state }) => Number(state === 'dead'),
    ({ isDrained }) => Number(isDrained),
    ({ isDedicated }) => Number(!isDedicated),
    one => voters.filter(other => hostOf(other) === hostOf(one)).length,
    ({ rack }) => voters.filter(other => other.rack === rack).length,
    ({ nodeId }) => Number(!goal.includes(nodeId)),
    ({ nodeId }) => Number(nodeId !== leaderId),
    ({ state }) => Number(state !== 'alive'),
    ({ nodeId }) => nodeId,
  ]
  while (voters.length < Math.min(count, pool.length)) {
    let best = pool.filter(one => !voters.includes(one))
    for (const penaltyOf of penalties) {
      const least = Math.min(...best.map(penaltyOf))
      best = best.filter(one => penaltyOf(one) === least)
    }
    voters.push(best[0]!)
  }
  return voters
}

function hostOf({ host, nodeId }: VoterCandidate): string | number {
  return host || nodeId
}

/** The replicas that a log shall have. */
export interface ReplicaMembership extends Pick<ReassignmentProgress, 'directoryOn'> {
  readonly voters: readonly number[]
  /** Ids of all nodes that need a copy. */
  readonly nodes: readonly number[]
  /** Returns whether a node that has no copy can get one now. */
  readonly canJoin: (nodeId: number) => boolean
  /** Returns whether an observer needs a new copy. */
  readonly isHurt: (observer: ReplicaImage) => boolean
}

/**
 * Begins to change the voters, and adds an observer on all other nodes. Returns the same object if nothing
 * has to change. `nextReassignmentStep` of `reassignment` goes on from there.
 */
export function followMembers(image: PartitionImage, members: ReplicaMembership): PartitionImage {
  const { voters, nodes, canJoin, isHurt, directoryOn } = members
  // A learner that is no longer chosen keeps its copy. Otherwise its node would believe that it was removed.
  const observers = [...image.observers, ...image.learners.filter(({ nodeId }) => !voters.includes(nodeId))]
  const isSameGoal = voters.join() === targetNodesOf(image).join()
  const next = isSameGoal ? image : reassign({ ...image, observers }, voters, directoryOn)
  const needed = new Set(nodes)
  const kept = next.observers.filter(one => needed.has(one.nodeId) && !isHurt(one))
  const present = new Set(replicasOf({ ...next, observers: kept }).map(({ nodeId }) => nodeId))
  const missing = nodes.filter(id => !present.has(id) && !voters.includes(id) && canJoin(id))
  if (missing.length === 0 && kept.length === next.observers.length) return next
  const votersVersion = next.votersVersion + 1
  const added = missing.map(nodeId => ({
    nodeId,
    directoryId: directoryOn(nodeId),
    joinedVersion: votersVersion,
  }))
  return { ...next, votersVersion, observers: [...kept, ...added] }
}
