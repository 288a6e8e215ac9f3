/**
 * Replaces the replicas of a partition, one voter at a time. Pure.
 *
 *     brokers 1 2 3 have a partition, 4 2 3 are wanted
 *
 *     4 copies the log             voters 1 2 3     learners 4
 *     4 has caught up, and votes   voters 1 2 3 4
 *     1 no longer votes            voters 2 3 4                    leaving 1
 *     the others have everything   voters 4 2 3
 *
 * The controller makes each step, after the partition's leader has said that the voters are ready for it
 * (`Group.isReadyForNextVoters`).
 *
 * Invariants:
 * - Neighbouring versions differ by at most one voter.
 * - New replicas vote before old ones leave, so the partition never has fewer copies than before or after.
 *   Only a replica that is lost or damaged leaves first. Its broker can then get a new one.
 * - A damaged replica leaves only while a majority of the others is in sync, they have all that is intact in
 *   it, and no other one is being filled.
 * - An unwanted voter stays until the leader knows that another copy is intact, even if it is late, damaged
 *   or down. Only one that is lost leaves before.
 * - A replica that no longer votes keeps its copy until the voters have everything. In a log that all
 *   brokers need, it stays as an observer.
 * - An observer that is wanted becomes a learner with the copy that it has.
 */
import { isReassigning, type MetadataImage, nodesOf } from '../metadata/metadata-image.ts'
import {
  NO_IDS,
  NO_REPLICAS,
  type PartitionImage,
  PlacedBy,
  type ReplicaImage,
} from '../metadata/metadata-records.ts'
import { FORCED_STEP } from '../raft/voters.ts'

/** The facts on which the next step depends. */
export interface ReassignmentProgress {
  /** Id of the broker that leads the partition. */
  readonly leaderId: number
  /** Ids of the brokers whose replicas have caught up, learners and voters. */
  readonly caughtUp: readonly number[]
  /** Whether a voter that has to leave may have the only intact copy of some batch. */
  readonly isUnverified?: boolean
  /** Ids of the brokers whose damaged replicas the present voters can refill. The default is all. */
  readonly dispensable?: readonly number[]
  /**
   * Returns whether a replica no longer takes part, because its disk is lost or it has forgotten something.
   */
  readonly isLost: (replica: ReplicaImage) => boolean
  /** Returns whether a replica still takes part, but needs a new copy. */
  readonly isDamaged?: (replica: ReplicaImage) => boolean
  /** Whether a voter that is not wanted any more becomes an observer. */
  readonly keepsObservers?: boolean
  /** Chooses a log directory on a broker, and returns its id. */
  readonly directoryOn: (nodeId: number) => string
}

/** Returns the brokers that a reassignment adds, and those that it removes. */
export function replicaChangesOf({ wanted, previous }: PartitionImage): {
  adding: number[]
  removing: number[]
} {
  return {
    adding: wanted.filter(id => !previous.includes(id)),
    removing: previous.filter(id => !wanted.includes(id)),
  }
}

/** Begins to move a partition to these brokers, or changes the goal of a move that is in progress. */
export function reassign(
  image: PartitionImage,
  wanted: readonly number[],
  directoryOn: ReassignmentProgress['directoryOn'],
): PartitionImage {
  const previous = isReassigning(image) ? image.previous : nodesOf(image)
  const learners = image.learners.filter(({ nodeId }) => wanted.includes(nodeId))
  const next = addLearners({ ...image, wanted, previous, learners }, directoryOn)
  const isDone =
    next.learners.length === 0 && next.leaving.length === 0 && !next.voters.some(isUnwantedIn(next))
  return isDone ? end(next) : next
}

/** Begins to replace the replicas of a partition that are lost or damaged, on the same brokers. */
export function replaceLost(image: PartitionImage): PartitionImage {
  return isReassigning(image) ? image : { ...image, wanted: nodesOf(image), previous: nodesOf(image) }
}

/**
 * Works like `replaceLost` if any voter is lost or damaged, and another one can refill it. A move that is
 * cancelled needs this too: no broker reports its replica a second time.
 */
export function replaceLostIfAny(
  metadata: Pick<MetadataImage, 'needsRebuild'>,
  { topicId, index }: { topicId: string; index: number },
  image: PartitionImage,
): PartitionImage {
  const isDue = image.voters.some(one => metadata.needsRebuild(one, topicId, index))
  return isDue && image.voters.length > 1 ? replaceLost(image) : image
}

/**
 * Returns the partition after the next step. Returns null if there is none at the moment, because learners
 * have to catch up, the log has to be verified, or only the leader has to leave, which hands over first.
 */
export function nextReassignmentStep(
  image: PartitionImage,
  progress: ReassignmentProgress,
): PartitionImage | null {
  const { voters, learners, leaving } = image
  if (!isReassigning(image)) return null
  const healthy = learners.filter(one => !progress.isLost(one) && !progress.isDamaged?.(one))
  if (healthy.length < learners.length)
    return addLearners({ ...image, learners: healthy }, progress.directoryOn)
  const lost = voters.length > 1 ? voters.find(progress.isLost) : undefined
  if (lost) return addLearners(withoutVoter(image, lost, []), progress.directoryOn)
  const next = learners.find(({ nodeId }) => progress.caughtUp.includes(nodeId))
  if (next) {
    const rest = learners.filter(one => one !== next)
    return { ...image, votersVersion: image.votersVersion + 1, voters: [...voters, next], learners: rest }
  }
  if (learners.length > 0) return null
  const damaged = voters.filter(one => progress.isDamaged?.(one))
  const isUnwanted = isUnwantedIn(image)
  const mayGo = (one: ReplicaImage) => !isUnwanted(one) || !progress.isUnverified
  const spare = damaged.find(one => isSpare(image, one, progress) && mayGo(one))
  if (spare) return addLearners(withoutVoter(image, spare, []), progress.directoryOn)
  const superfluous = voters.filter(one => isUnwanted(one) && one.nodeId !== progress.leaderId && mayGo(one))
  // A replica that is late or away leaves first. Otherwise, the rest might lack a majority.
  const old = superfluous.find(({ nodeId }) => !progress.caughtUp.includes(nodeId)) ?? superfluous[0]
  if (old && progress.keepsObservers)
    return { ...withoutVoter(image, old, leaving), observers: [...image.observers, old] }
  if (old) return withoutVoter(image, old, [...leaving, old])
  if (voters.some(isUnwanted)) return null
  const missing = addLearners(image, progress.directoryOn)
  if (missing !== image) return missing
  return damaged.length > 0 && voters.length > 1 ? null : end(image)
}

/**
 * Returns whether the leader must verify its whole log now, because another voter is about to leave. Unless
 * some replica is known to be corrupt, a new one is proof enough, provided that it is not the only one left.
 */
export function mustVerifyLog(image: PartitionImage, leaderId: number, isCorrupt: boolean): boolean {
  const { voters, learners, wanted } = image
  const removesFollower = voters.some(({ nodeId }) => nodeId !== leaderId && !wanted.includes(nodeId))
  const hasFreshSpare = wanted.length > 1 && replicaChangesOf(image).adding.length > 0
  return learners.length === 0 && removesFollower && (isCorrupt || !hasFreshSpare)
}

/** Returns whether the other voters can go on without one, and can fill a new replica. */
function isSpare(
  { voters }: PartitionImage,
  one: ReplicaImage,
  { leaderId, caughtUp, dispensable }: ReassignmentProgress,
): boolean {
  const others = voters.filter(other => other !== one)
  return (
    one.nodeId !== leaderId &&
    (dispensable?.includes(one.nodeId) ?? true) &&
    others.filter(({ nodeId }) => caughtUp.includes(nodeId)).length * 2 > others.length
  )
}

/**
 * Lets one replica go on without the others, after a majority was lost for good. Records that only the others
 * have are gone, and their brokers set their copies aside. Those in `refilled` then get new ones.
 *
 * This is the only step to which the voters have not agreed. The version grows by more than any number of
 * steps that the lost brokers may have recorded.
 */
export function abandonLost(
  image: PartitionImage,
  survivor: ReplicaImage,
  refilled: readonly number[],
): PartitionImage {
  const votersVersion = image.votersVersion + FORCED_STEP
  const alone = {
    ...end({ ...image, voters: [survivor], wanted: [survivor.nodeId] }),
    votersVersion,
    observers: NO_REPLICAS,
  }
  const wanted = refilled.includes(survivor.nodeId) ? refilled : [survivor.nodeId, ...refilled]
  return wanted.length === 1 ? alone : { ...alone, wanted, previous: [survivor.nodeId] }
}

/**
 * Returns whether the leader is the only replica that still has to leave. It can do so only after another one
 * leads.
 */
export function mustTransferLeadership(
  { voters, learners, wanted }: PartitionImage,
  leaderId: number,
): boolean {
  const isWantedWithout = voters.every(({ nodeId }) => nodeId === leaderId || wanted.includes(nodeId))
  return learners.length === 0 && !wanted.includes(leaderId) && isWantedWithout
}

/** Ends a reassignment whose voters are the wanted ones. */
function end(image: PartitionImage): PartitionImage {
  const voters = image.wanted.map(id => image.voters.find(({ nodeId }) => nodeId === id)!)
  const votersVersion = image.votersVersion + 1
  return {
    ...image,
    votersVersion,
    voters,
    learners: NO_REPLICAS,
    leaving: NO_REPLICAS,
    wanted: NO_IDS,
    previous: NO_IDS,
    placedBy: image.placedBy === PlacedBy.BALANCER ? PlacedBy.CLUSTER : image.placedBy,
  }
}

function isUnwantedIn({ wanted }: PartitionImage) {
  return ({ nodeId }: ReplicaImage) => !wanted.includes(nodeId)
}

function withoutVoter(
  image: PartitionImage,
  gone: ReplicaImage,
  leaving: readonly ReplicaImage[],
): PartitionImage {
  const voters = image.voters.filter(one => one !== gone)
  return { ...image, votersVersion: image.votersVersion + 1, voters, leaving }
}

/** Adds a learner for each wanted broker that has no replica. Returns the same object if there is none. */
function addLearners(
  image: PartitionImage,
  directoryOn: ReassignmentProgress['directoryOn'],
): PartitionImage {
  const { voters, learners, leaving, observers, wanted } = image
  const present = new Set([...voters, ...learners].map(({ nodeId }) => nodeId))
  const missing = wanted.filter(id => !present.has(id))
  if (missing.length === 0) return image
  const joinedVersion = image.votersVersion + 1
  const create = (nodeId: number) => ({ nodeId, directoryId: directoryOn(nodeId), joinedVersion })
  const added = missing.map(id => observers.find(({ nodeId }) => nodeId === id) ?? create(id))
  return {
    ...image,
    votersVersion: joinedVersion,
    learners: [...learners, ...added],
    leaving: leaving.filter(({ nodeId }) => !missing.includes(nodeId)),
    observers: observers.filter(({ nodeId }) => !missing.includes(nodeId)),
  }
}
