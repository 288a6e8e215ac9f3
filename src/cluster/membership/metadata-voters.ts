/**
 * Keeps the replicas of the logs that all brokers need in step with the nodes of the cluster. These are the
 * metadata log, and topics such as that of the key-value store.
 *
 * A node first receives a log. If it is to vote (`observers`), it does so when it has caught up. A node that
 * comes back with an empty disk gets another name, so its old vote ends before the new one begins. The steps
 * are those of `reassignment`. The voters are themselves a record of the metadata log, and change when that
 * is committed.
 *
 * Only the controller does this. It judges nodes by its own links, and never by gossip.
 */
import type { BackgroundTask, BackgroundTasks } from '../../base/background-tasks.ts'
import type { Clock } from '../../base/clock.ts'
import type { Placement } from '../controller/controller.ts'
import { chooseVoters, followMembers, followVoters, type VoterCandidate } from '../controller/observers.ts'
import { mustTransferLeadership, nextReassignmentStep, replaceLost } from '../controller/reassignment.ts'
import {
  drainedOf,
  isReassigning,
  isRemoved,
  type MetadataImage,
  nodesOf,
  type TopicImage,
  targetNodesOf,
} from '../metadata/metadata-image.ts'
import { METADATA_LOG, METADATA_TOPIC_ID } from '../metadata/metadata-log.ts'
import {
  type BrokerImage,
  hasRole,
  type MetadataChange,
  NodeRole,
  newPartition,
  type PartitionImage,
  type ReplicaImage,
} from '../metadata/metadata-records.ts'
import { FORCED_STEP, type ReplicaId, type Voters } from '../raft/voters.ts'
import type { Replica } from '../replica/replica.ts'
import { directoryOf, metadataReplicaId, nodeOf } from '../replica/replica-id.ts'
import type { Quorum } from './quorum.ts'

export interface MetadataVotersOptions {
  nodeId: number
  metadata: MetadataImage
  /** This broker's replica of the metadata log. */
  replica: Replica
  quorum: Quorum
  /** The names of the topics that all brokers need. */
  everywhereTopics: readonly string[]
  /** Returns the value of `loggerhead.metadata.voters`. */
  chosenVoters: () => readonly string[]
  /** Returns the value of `loggerhead.balance.rebuild.delay.ms`. */
  balance: () => { readonly rebuildMs: number }
  placement: () => Placement
  clock: Clock
  tasks: BackgroundTasks
  /** Appends a change to the metadata log. Rejects if this broker is not the controller. */
  change: (decide: () => readonly MetadataChange[]) => Promise<void>
}

const TOPIC_ID = METADATA_TOPIC_ID.toString('base64url')
const INTERVAL_MS = 100
/**
 * Time for which the controller must have missed a voter before another node replaces it. If the balancer
 * gives up a broker sooner, so does this.
 */
const DEAD_AFTER_MS = 5 * 60_000

export class MetadataVoters {
  readonly #options: MetadataVotersOptions
  /** Since when this controller has missed each node. */
  readonly #awaySince = new Map<number, number>()
  readonly #task: BackgroundTask

  constructor(options: MetadataVotersOptions) {
    this.#options = options
    this.#task = options.tasks.create('metadata-voters', { everyMs: INTERVAL_MS }, () => this.#check())
    this.#task.schedule(0)
  }

  /** The replicas of the metadata log. */
  get image(): PartitionImage {
    const { metadata, replica } = this.#options
    const recorded = metadata.quorum
    // No record has the first voters, nor those after a forced recovery.
    const isRecorded = recorded && recorded.votersVersion >= replica.voters.version
    return isRecorded ? recorded : imageOf(replica.voters)
  }

  /** The ids of the nodes that an operator wants to vote. Empty if the choice is the controller's. */
  get chosen(): readonly number[] {
    const { metadata, chosenVoters } = this.#options
    const chosen = chosenVoters()
    const ids = [...new Set([...targetNodesOf(this.image), ...metadata.registrations.keys()])]
    return chosen.includes('all') ? ids : ids.filter(id => chosen.includes(String(id)))
  }

  /** The ids of the nodes that vote, or will when they run and have caught up. */
  get wanted(): readonly number[] {
    const { chosen } = this
    return chosen.length > 0 ? chosen : targetNodesOf(this.image)
  }

  /** The ids of the nodes that the next check will choose. A new cluster may have more founders than that. */
  get planned(): readonly number[] {
    return targetNodesOf(this.#plan(this.image))
  }

  /** Takes over the voters from the metadata. */
  replayed(): void {
    const { metadata, replica } = this.#options
    if (metadata.quorum) replica.changeVoters(votersOf(metadata.quorum))
  }

  /** Returns the name under which a node votes or observes now. Undefined if it cannot be reached. */
  nameOf(nodeId: number): ReplicaId | undefined {
    const { nodeId: own, replica, quorum } = this.#options
    return nodeId === own ? replica.id : quorum.introduced.get(nodeId)?.replica
  }

  /** Returns whether a node is away, and has had no replica of the metadata log since a forced recovery. */
  isLeftOut(nodeId: number): boolean {
    const { version, members, learners } = this.#options.replica.voters
    if (version < FORCED_STEP || this.nameOf(nodeId) !== undefined) return false
    return ![...members, ...learners].some(id => nodeOf(id) === nodeId)
  }

  /** Returns whether the replica of a node could vote now. Only the controller knows that. */
  hasCaughtUp(nodeId: number): boolean {
    const { replica, clock } = this.#options
    return replica.followers?.caughtUp(clock.mono()).includes(nodeId) ?? false
  }

  /** Returns the id under which a node that can be reached keeps the metadata log. */
  directoryOn(nodeId: number): string {
    return directoryOf(this.nameOf(nodeId)!)
  }

  close(): void {
    this.#task.stop()
  }

  async #check(): Promise<void> {
    const { replica, change } = this.#options
    if (!replica.isServing) this.#awaySince.clear()
    else this.#handOver()
    // If this broker is no longer the controller, the next one continues.
    if (replica.isServing && this.#changes().length > 0) await change(() => this.#changes())
  }

  /** Lets another voter lead if the controller is the last one that has to leave. */
  #handOver(): void {
    const { nodeId, replica, quorum } = this.#options
    const { image } = this
    if (!isReassigning(image) || !mustTransferLeadership(image, nodeId)) return
    const successor = image.wanted.find(id => replica.inSync.includes(id))
    const claim = quorum.replicas.leaders.find(METADATA_LOG)
    if (successor !== undefined && claim) quorum.replicas.transfers.ask([claim], successor)
  }

  /** Returns the next changes of the metadata, if there are any at the moment. */
  #changes(): readonly MetadataChange[] {
    const { metadata, everywhereTopics } = this.#options
    // The first records of a new cluster are its level and its registrations.
    if (metadata.place === undefined) return []
    const next = this.#next()
    if (next) return [quorumChange(next)]
    const topics = everywhereTopics.flatMap(name => metadata.findTopic(name) ?? [])
    return topics.flatMap(topic => topic.partitions.flatMap((_, index) => this.#follow(topic, index)))
  }

  /** Returns the replicas of the metadata log after the next step, or null if there is none at the moment. */
  #next(): PartitionImage | null {
    const { nodeId, replica, clock } = this.#options
    const present = this.image
    if (!replica.isReadyForNextVoters || present.votersVersion !== replica.voters.version) return null
    const planned = this.#plan(present)
    if (planned !== present) return planned
    const isLost = (voter: ReplicaImage) => this.#isLost(voter)
    if (!isReassigning(present) && !present.voters.some(isLost)) return null
    return nextReassignmentStep(replaceLost(present), {
      leaderId: nodeId,
      caughtUp: replica.followers?.caughtUp(clock.mono()) ?? [],
      isLost,
      keepsObservers: true,
      directoryOn: id => this.directoryOn(id),
    })
  }

  /** Chooses the voters and the observers of the metadata log. */
  #plan(image: PartitionImage): PartitionImage {
    const { nodeId, metadata, quorum } = this.#options
    const { registrations } = metadata
    // A founder votes before it has registered.
    const ids = new Set([...registrations.keys(), ...targetNodesOf(image)])
    const candidates = [...ids].flatMap(id => {
      const registration = registrations.get(id)
      return registration && !hasRole(registration, NodeRole.CONTROLLER)
        ? []
        : this.#candidateOf(id, registration)
    })
    // A removed node observes while it is connected. So it learns of its removal, and of the end of it.
    const isGuest = (id: number) => !ids.has(id) && (isObserving(image, id) || isRemoved(metadata, id))
    const listed = Math.max(0, ...Array.from(registrations.values(), one => one.listedVoters))
    return followMembers(image, {
      voters: chooseVoters(image, { candidates, leaderId: nodeId, chosen: this.chosen, listed }),
      nodes: [...ids, ...[...quorum.introduced.keys()].filter(isGuest)],
      canJoin: id => this.nameOf(id) !== undefined,
      isHurt: one => this.#isLost(one),
      directoryOn: id => this.directoryOn(id),
    })
  }

  /** Chooses the voters and the observers of a partition that all brokers need. */
  #follow(topic: TopicImage, index: number): MetadataChange[] {
    const { metadata, quorum, placement } = this.#options
    const { topicId } = topic
    const image = topic.partitions[index]!
    const leaderId = quorum.replicas.leaders.of(topicId, index)?.nodeId
    // Without a leader, any copy may be the one from which an operator has to recover.
    if (leaderId === undefined) return []
    const canJoin = (id: number) =>
      this.nameOf(id) !== undefined && metadata.findBroker(id)!.directories.length > 0
    const hasCopy = (id: number) => nodesOf(image).includes(id) || isObserving(image, id)
    const brokers = [...metadata.brokers].filter(([id]) => canJoin(id) || hasCopy(id))
    const candidates = brokers.map(([id, registration]) => this.#candidateOf(id, registration))
    // The clients of etcd see one list of members, so the same nodes vote on both logs if they can.
    const voters = targetNodesOf(this.image)
    const chosen = voters.every(id => metadata.brokers.has(id)) ? voters : []
    const value = followMembers(image, {
      voters: followVoters(image, { candidates, leaderId, chosen, listed: voters.length }),
      nodes: brokers.map(([id]) => id),
      canJoin,
      isHurt: one => canJoin(one.nodeId) && metadata.needsRebuild(one, topicId, index),
      directoryOn: id => placement().directoryOn(id),
    })
    return value === image ? [] : [{ type: 'partition', topicId, index, value }]
  }

  #candidateOf(nodeId: number, registration: BrokerImage | undefined): VoterCandidate {
    const now = this.#options.clock.mono()
    const isAlive = this.nameOf(nodeId) !== undefined
    if (isAlive) this.#awaySince.delete(nodeId)
    else if (!this.#awaySince.has(nodeId)) this.#awaySince.set(nodeId, now)
    const deadAfterMs = Math.min(DEAD_AFTER_MS, this.#options.balance().rebuildMs)
    const state = isAlive ? 'alive' : now - this.#awaySince.get(nodeId)! < deadAfterMs ? 'away' : 'dead'
    const isDedicated = registration !== undefined && !hasRole(registration, NodeRole.BROKER)
    const { host = '', rack = null } = registration ?? {}
    const isDrained = drainedOf(this.#options.metadata).includes(nodeId)
    return { nodeId, host, rack, state, isDedicated, isDrained }
  }

  #isLost({ nodeId, directoryId }: ReplicaImage): boolean {
    const name = this.nameOf(nodeId)
    return name !== undefined && name !== metadataReplicaId(nodeId, directoryId)
  }
}

function isObserving({ observers }: PartitionImage, nodeId: number): boolean {
  return observers.some(one => one.nodeId === nodeId)
}

/** Returns the record that describes the replicas of the metadata log. */
export function quorumChange(value: PartitionImage): MetadataChange {
  return { type: 'partition', topicId: TOPIC_ID, index: 0, value }
}

/** Returns whether a replica of the metadata log votes, or is meant only to observe. */
export function hasIntendedRole(
  { id, voters }: Pick<Replica, 'id' | 'voters'>,
  { quorum }: MetadataImage,
): boolean {
  return voters.members.includes(id) || (quorum?.observers.some(one => nameOf(one) === id) ?? false)
}

/**
 * Returns the voters with which a broker starts as a node of a cluster. `members` are those that its folder
 * names. The broker asks the others if the result names nobody.
 */
export function firstVoters(own: ReplicaId, members: readonly ReplicaId[], hasMetadata: boolean): Voters {
  // A single broker votes under another name. It may change the name, because nobody else votes. The other
  // brokers are added when they introduce themselves.
  const wasAlone = hasMetadata && members.length < 2 && !members.includes(own)
  return { version: wasAlone ? 1 : -1, members: wasAlone ? [own] : [], learners: [] }
}

function nameOf({ nodeId, directoryId }: ReplicaImage): ReplicaId {
  return metadataReplicaId(nodeId, directoryId)
}

function votersOf({ votersVersion: version, voters, learners, observers }: PartitionImage): Voters {
  return { version, members: voters.map(nameOf), learners: [...learners, ...observers].map(nameOf) }
}

/** Returns the first voters, which no record describes, in the form of a record. */
function imageOf({ version, members }: Voters): PartitionImage {
  const replicas = members.map(id => ({ nodeId: nodeOf(id), directoryId: directoryOf(id) }))
  return { ...newPartition(replicas), votersVersion: version }
}
