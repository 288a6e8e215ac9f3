/**
 * Decides which brokers have which partitions, after a partition was created. Pure.
 *
 * Like `Controller`, each method returns the changes to append to the metadata log, or throws the error for
 * the client.
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { Growth } from '../balance/growth.ts'
import type { Placement } from '../controller/controller.ts'
import { placerOf, requireKnownNodes } from '../controller/placement.ts'
import { abandonLost, nextReassignmentStep, reassign, replaceLostIfAny } from '../controller/reassignment.ts'
import { losesObjectStore } from '../membership/cluster-object-store.ts'
import {
  drainedOf,
  isReassigning,
  listOnlyIn,
  type MetadataImage,
  nodesOf,
  REMOVED_BROKERS,
  type TopicImage,
  targetNodesOf,
} from '../metadata/metadata-image.ts'
import { FactorBy, type MetadataChange, PlacedBy, type ReplicaImage } from '../metadata/metadata-records.ts'
import { followsCluster } from '../metadata/partition-image.ts'
import { FORCED_STEP } from '../raft/voters.ts'
import type { ReadyPartition } from './reassignments.ts'

/** A request to move a partition to other brokers, or to cancel that if `nodes` is null. */
export interface ReassignmentRequest {
  readonly topic: string
  readonly partitionIndex: number
  readonly nodes: readonly number[] | null
  /** Whether a person has asked for this number of replicas, although a planner has chosen the brokers. */
  readonly isFactorChosen?: boolean
}

/** The rules of a request to move partitions. */
export interface ReassignmentRules {
  readonly allowsOtherFactor: boolean
  /** Whether a person has chosen the brokers. Otherwise, the balancer may move the partitions again. */
  readonly isByPerson: boolean
}

type IsAlive = (nodeId: number) => boolean

/** The facts on which a forced recovery depends. */
interface Recovery {
  readonly best: ReplicaImage | undefined
  readonly mayBeEmpty: boolean
  readonly isAlive: IsAlive
  readonly place: Placement
}

export class ReplicaController {
  readonly #metadata: MetadataImage
  readonly #everywhere: readonly string[]

  /** `everywhere` names the topics whose partitions all brokers have. */
  constructor(metadata: MetadataImage, everywhere: readonly string[]) {
    this.#metadata = metadata
    this.#everywhere = everywhere
  }

  /**
   * Returns the change that begins to move a partition. If `nodes` is null, the partition returns to the
   * brokers that had it before.
   */
  reassign(
    { topic: name, partitionIndex, nodes, isFactorChosen = false }: ReassignmentRequest,
    { allowsOtherFactor, isByPerson, ...place }: Placement & ReassignmentRules,
    growth: Growth,
  ): MetadataChange[] {
    const topic = this.#metadata.findTopic(name)
    if (!topic) throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', `Unable to find a topic named ${name}.`)
    const image = topic.partitions[partitionIndex]
    if (!image)
      throw new KafkaError(
        'UNKNOWN_TOPIC_OR_PARTITION',
        `Unable to find partition ${name}:${partitionIndex}.`,
      )
    if (nodes === null && !isReassigning(image)) throw new KafkaError('NO_REASSIGNMENT_IN_PROGRESS')
    const wanted = nodes ?? image.previous
    requireKnownNodes(wanted, place) // a broker that had the partition before may have been removed
    const goal = targetNodesOf(image)
    if (
      this.#everywhere.includes(name) &&
      (wanted.length !== goal.length || wanted.some(id => !goal.includes(id)))
    )
      throw new KafkaError(
        'INVALID_REPLICA_ASSIGNMENT',
        `Every broker must have a replica of ${name}, and the controller chooses which of them vote.`,
      )
    const factor = (isReassigning(image) ? image.previous : nodesOf(image)).length
    if (!allowsOtherFactor && wanted.length !== factor)
      throw new KafkaError(
        'INVALID_REPLICATION_FACTOR',
        `The replication factor is changed from ${factor} to ${wanted.length}`,
      )
    const alive = goal.filter(id => place.brokers.some(one => one.nodeId === id && one.isAlive))
    if (nodes && losesObjectStore(this.#metadata, name, alive, nodes))
      throw new KafkaError(
        'INVALID_REPLICA_ASSIGNMENT',
        `Broker ${nodes.join(', ')} could not read the tiered history of ${name}. Configure the same object store on all brokers first; see loggerhead cluster health.`,
      )
    const follows = followsCluster(image, growth.isInternal(name))
    const stillFollows = follows && !isFactorChosen && !(isByPerson && wanted.length !== goal.length)
    if (stillFollows && wanted.length < Math.min(goal.length, growth.factorOf(name)))
      throw new KafkaError(
        'INVALID_REPLICA_ASSIGNMENT',
        `The partition has grown with the cluster to ${goal.length} replicas. Run the command again, or ask for fewer with --replicas.`,
      )
    const isPresent = wanted.join() === goal.join()
    // A request that only confirms the number does not undo a manual placement.
    const staysPinned = isPresent && isFactorChosen && image.placedBy === PlacedBy.PERSON
    const placedBy = placerOf(isByPerson || staysPinned)
    if (isPresent && placedBy === image.placedBy && stillFollows === follows) return []
    const placed = { ...image, placedBy, factorBy: stillFollows ? FactorBy.CLUSTER : FactorBy.PERSON }
    const moved = isPresent ? placed : reassign(placed, wanted, nodeId => place.directoryOn(nodeId))
    const address = { topicId: topic.topicId, index: partitionIndex }
    return [{ type: 'partition', ...address, value: replaceLostIfAny(this.#metadata, address, moved) }]
  }

  /** Returns the next steps of reassignments. `ready` is what the leader of the partitions says of them. */
  advance(leaderId: number, ready: readonly ReadyPartition[], place: Placement): MetadataChange[] {
    return ready.flatMap(({ topicId, partition: index, votersVersion, wanted, ...progress }) => {
      const topic = this.#metadata.findTopicById(topicId)
      const image = topic?.partitions[index]
      // The report is repeated until its leader has heard of the next version. A new goal may keep the
      // version, but need a verification that the old one did not.
      if (image?.votersVersion !== votersVersion || image.wanted.join() !== wanted.join()) return []
      const value = nextReassignmentStep(image, {
        leaderId,
        ...progress,
        isLost: replica => this.#metadata.isLost(replica, topicId, index),
        isDamaged: replica => this.#metadata.isDamaged(replica, topicId, index),
        keepsObservers: this.#everywhere.includes(topic!.name),
        directoryOn: nodeId => place.directoryOn(nodeId),
      })
      return value ? { type: 'partition' as const, topicId, index, value } : []
    })
  }

  /**
   * Begins to replace the replicas of some topics that are lost or damaged. A partition without another
   * replica stays as it is: nobody has its records.
   */
  replaceLost(topicIds: readonly string[]): MetadataChange[] {
    const topics = topicIds.flatMap(topicId => this.#metadata.findTopicById(topicId) ?? [])
    return topics.flatMap(({ topicId, partitions }) =>
      partitions.flatMap((image, index) => {
        const value = replaceLostIfAny(this.#metadata, { topicId, index }, image)
        return value === image ? [] : { type: 'partition' as const, topicId, index, value }
      }),
    )
  }

  /** Returns the voters of a partition that can be reached, and still vote. */
  votersLeft({ topicId, partitions }: TopicImage, index: number, isAlive: IsAlive): ReplicaImage[] {
    const isLeft = (one: ReplicaImage) => isAlive(one.nodeId) && !this.#metadata.isLost(one, topicId, index)
    return partitions[index]!.voters.filter(isLeft)
  }

  /**
   * Lets one copy of a partition go on alone, if too few voters are left to elect a leader. `topic` is the
   * state in which the copy was chosen. If there is no copy, the partition begins again without records, but
   * only if `mayBeEmpty`.
   */
  recover(
    topic: TopicImage,
    index: number,
    { best, mayBeEmpty, isAlive, place }: Recovery,
  ): MetadataChange[] {
    const { topicId, name } = topic
    const image = this.#metadata.findTopicById(topicId)?.partitions[index]
    if (!image) throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION')
    if (image.votersVersion !== topic.partitions[index]!.votersVersion) return []
    if (this.votersLeft(topic, index, isAlive).length * 2 > image.voters.length) return []
    if (!best && !mayBeEmpty)
      throw new KafkaError(
        'ELIGIBLE_LEADERS_NOT_AVAILABLE',
        `No reachable broker has a replica of ${name}-${index}`,
      )
    const refilled = targetNodesOf(image).filter(isAlive)
    const emptyReplica = () => {
      const alive = place.brokers.filter(one => one.isAlive)
      const nodeId = refilled[0] ?? alive[index % alive.length]!.nodeId
      return {
        nodeId,
        directoryId: place.directoryOn(nodeId),
        joinedVersion: image.votersVersion + FORCED_STEP,
      }
    }
    return [
      { type: 'partition', topicId, index, value: abandonLost(image, best ?? emptyReplica(), refilled) },
    ]
  }

  /** Returns the changes that remove a broker. Throws if it has replicas, or runs and is not drained. */
  unregister(nodeId: number, isAlive: (nodeId: number) => boolean): MetadataChange[] {
    if (!this.#metadata.findBroker(nodeId))
      throw new KafkaError('BROKER_ID_NOT_REGISTERED', `Broker ID ${nodeId} is not currently registered`)
    if (isAlive(nodeId) && !drainedOf(this.#metadata).includes(nodeId))
      throw new KafkaError('INVALID_REQUEST', `broker ${nodeId} is running: drain it or stop it first`)
    let count = this.#metadata.counts.byBroker.get(nodeId) ?? 0
    for (const { partitions } of this.#topicsEverywhere())
      count -= partitions.filter(image => nodesOf(image).includes(nodeId)).length
    if (count === 0)
      return [{ type: 'broker', nodeId, value: null }, ...listOnlyIn(this.#metadata, nodeId, REMOVED_BROKERS)]
    const text = `broker ${nodeId} still has replicas of ${count} partitions. Move them to other brokers first.`
    throw new KafkaError('INVALID_REQUEST', text)
  }

  /** Returns whether a node votes on a topic that all brokers have. */
  votesEverywhere(nodeId: number): boolean {
    const images = this.#topicsEverywhere().flatMap(({ partitions }) => partitions)
    return images.some(({ voters }) => voters.some(one => one.nodeId === nodeId))
  }

  #topicsEverywhere(): TopicImage[] {
    return this.#everywhere.flatMap(name => this.#metadata.findTopic(name) ?? [])
  }
}
