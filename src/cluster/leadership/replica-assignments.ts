/**
 * Changes which brokers have which partitions, and which of them vote on the metadata.
 *
 * The `ReplicaController` and the `Balancer` decide, `Reassignments` and `MetadataVoters` carry out what
 * takes time, and `follow` adapts the replicas of this broker. A broker without others has nothing to change.
 */
import { nextTurn } from '../../base/clock.ts'
import type { Logger } from '../../base/logger.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import { Balancer } from '../balance/balancer.ts'
import type { BalanceSettings } from '../balance/goal.ts'
import { Growth, type WantedFactors } from '../balance/growth.ts'
import type { NewTopicSpec, Placement } from '../controller/controller.ts'
import { MemberChanges } from '../membership/member-changes.ts'
import { MetadataVoters, type MetadataVotersOptions } from '../membership/metadata-voters.ts'
import type { Quorum } from '../membership/quorum.ts'
import { VoterChanges } from '../membership/voter-changes.ts'
import {
  DRAINED_BROKERS,
  listOnlyIn,
  type MetadataImage,
  type TopicImage,
} from '../metadata/metadata-image.ts'
import type { MetadataChange, ReplicaImage } from '../metadata/metadata-records.ts'
import { logIdentityOf, type Partitions } from '../partitions/partitions.ts'
import { findBestCopy } from '../repair/best-copy.ts'
import type { Replica } from '../replica/replica.ts'
import type { FirstLeaders } from './first-leaders.ts'
import { Reassignments } from './reassignments.ts'
import { type ReassignmentRequest, type ReassignmentRules, ReplicaController } from './replica-controller.ts'

/** Appends the changes that `decide` returns to the metadata log. */
export type ChangeMetadata = <T>(
  decide: () => { changes: readonly MetadataChange[]; result: T },
) => Promise<T>

export interface ReplicaAssignmentsOptions
  extends Omit<MetadataVotersOptions, 'replica' | 'quorum' | 'change'> {
  directories: readonly LogDirectory[]
  partitions: Partitions
  /** Undefined if this broker is alone. */
  quorum: Quorum | undefined
  firstLeaders: FirstLeaders
  wantedFactors: (metadata: MetadataImage, hasFiveVoters: boolean) => WantedFactors
  balance: () => BalanceSettings
  logger: Logger
  /** Returns the brokers that can get replicas. */
  placement: () => Placement
  /** Resolves when all brokers know the change. */
  change: ChangeMetadata
  /** Resolves when this broker knows the change. */
  changeInBackground: ChangeMetadata
}

const PARTITIONS_PER_TURN = 1_000
const DISMISSAL_MS = 5_000

export class ReplicaAssignments {
  /** Undefined if this broker is alone. */
  readonly balancer: Balancer | undefined
  readonly #options: ReplicaAssignmentsOptions
  readonly #controller: ReplicaController
  readonly #reassignments: Reassignments | undefined
  readonly voterChanges: VoterChanges
  /** Undefined if this broker is alone. */
  readonly memberChanges: MemberChanges | undefined
  #voters: MetadataVoters | undefined
  #isClosed = false
  /** Number of partitions that this broker, as the controller, has let go on without a majority. */
  recoveredCount = 0

  constructor(options: ReplicaAssignmentsOptions) {
    this.#options = options
    const { quorum, metadata, placement, everywhereTopics } = options
    const isEverywhere = (topic: string) => everywhereTopics.includes(topic)
    this.voterChanges = new VoterChanges({
      ...options,
      voters: () => this.#requireVoters(),
      isClosed: () => this.#isClosed,
      change: decide => options.change(() => ({ changes: decide(), result: undefined })),
    })
    this.memberChanges =
      quorum &&
      new MemberChanges({
        ...options,
        peers: quorum.peers,
        voters: () => this.#requireVoters(),
        voterChanges: this.voterChanges,
        unregister: nodeId => this.#dismiss(nodeId),
      })
    this.#controller = new ReplicaController(metadata, everywhereTopics)
    this.#reassignments =
      quorum &&
      new Reassignments({
        ...options,
        quorum,
        advance: (leaderId, ready) =>
          this.#changeInBackground(() => this.#controller.advance(leaderId, ready, placement())),
      })
    this.balancer =
      quorum &&
      new Balancer({
        ...options,
        isEverywhere,
        growth: () => this.growth,
        settings: options.balance,
        isController: () => quorum.controllerId === options.nodeId,
        isUp: nodeId => quorum.gossip.isUp(nodeId),
        diskShareOf: nodeId => {
          const load = quorum.gossip.loadOf(nodeId)
          return load?.totalBytes ? 1 - load.freeBytes / load.totalBytes : undefined
        },
        inSyncOf: (topic, index) => quorum.replicas.leaders.of(topic.topicId, index)?.inSync ?? [],
        isCorrupt: (topic, index) => quorum.patchPeers.allDamagedIn(logIdentityOf(topic, index)).length > 0,
        change: decide => this.#changeInBackground(decide),
      })
    quorum?.onVotersReady.subscribe((nodeId, frame) => this.#reassignments!.receive(nodeId, frame))
  }

  /** Number of partitions that this broker leads, and that are moving to other brokers. */
  get movingCount(): number {
    return this.#reassignments?.ledCount ?? 0
  }

  /** The ids of the nodes that vote on the metadata, or will when they run and have caught up. */
  get wantedVoters(): readonly number[] {
    return this.#voters?.wanted ?? [this.#options.nodeId]
  }

  /** Number of replicas with which a topic begins that all brokers need. The others get theirs afterwards. */
  get everywhereFactor(): number {
    const { metadata } = this.#options
    const voters = this.#voters?.planned ?? []
    const areBrokers = voters.every(id => metadata.brokers.has(id) || !metadata.findBroker(id))
    return Math.max(1, areBrokers ? voters.length : Math.min(3, metadata.brokers.size))
  }

  /** The numbers of replicas that partitions need now. */
  get growth(): Growth {
    const { metadata, wantedFactors, placement } = this.#options
    const brokers = placement().brokers.filter(one => !one.isDrained).length
    return new Growth(wantedFactors(metadata, this.wantedVoters.length >= 5 && brokers >= 5), brokers)
  }

  /**
   * Returns the brokers on which a new topic may begin. A topic that all brokers need begins on the voters of
   * the metadata. Otherwise it would move to them at once, and its first clients would lose their leader.
   */
  placementOf({ name, replicationFactor }: NewTopicSpec): Placement {
    const place = this.#options.placement()
    if (!this.#options.everywhereTopics.includes(name)) return place
    const voters = this.#voters?.planned ?? []
    const brokers = place.brokers.filter(({ nodeId }) => voters.includes(nodeId))
    const canBegin = brokers.length === replicationFactor && brokers.some(({ isAlive }) => isAlive)
    return canBegin ? { ...place, brokers } : place
  }

  /** Returns whether a forced recovery has left a broker out, and it has not come back. */
  isLeftOut(nodeId: number): boolean {
    return this.#voters?.isLeftOut(nodeId) ?? false
  }

  /** Continues the moves that were in progress when this broker started. */
  start(): void {
    this.#reassignments?.watch()
    this.balancer?.start()
  }

  /** Begins to keep the voters on the metadata up to date. `replica` is this broker's own one. */
  join(replica: Replica): void {
    const quorum = this.#options.quorum!
    const change = (decide: () => readonly MetadataChange[]) => this.#changeInBackground(decide)
    this.#voters?.close()
    this.#voters = new MetadataVoters({ ...this.#options, replica, quorum, change })
    this.#voters.replayed()
  }

  close(): void {
    this.balancer?.close()
    this.#isClosed = true
    this.#reassignments?.close()
    this.#voters?.close()
  }

  /**
   * Begins to move partitions to other brokers, and returns the error for each one that cannot move. Resolves
   * when the moves are recorded. They go on in the background.
   */
  reassign(moves: readonly ReassignmentRequest[], rules: ReassignmentRules): Promise<unknown[]> {
    return this.#options.change(() => {
      this.balancer?.postpone()
      const place = { ...this.#options.placement(), ...rules }
      const changes: MetadataChange[] = []
      const { growth } = this
      const result = moves.map(move => {
        try {
          changes.push(...this.#controller.reassign(move, place, growth))
          return undefined
        } catch (error) {
          return error
        }
      })
      return { changes, result }
    })
  }

  /**
   * Lets the best copy of a partition go on alone, after a majority was lost for good. Records that only the
   * others have are gone. With `mayBeEmpty`, a partition without any copy begins again. Resolves when the
   * partition has a leader, or after some time. Has no effect on a partition whose majority can be reached.
   */
  async recover(topic: TopicImage, index: number, mayBeEmpty = false): Promise<void> {
    const { change, quorum, firstLeaders, everywhereTopics, placement } = this.#options
    const isAlive = (nodeId: number) => this.#isAlive(nodeId)
    const best = await this.#findBest(topic, index)
    const isForced = await change(() => {
      const changes = this.#controller.recover(topic, index, {
        best,
        mayBeEmpty,
        isAlive,
        place: placement(),
      })
      return { changes, result: changes.length > 0 }
    })
    if (isForced) this.recoveredCount++
    if (quorum && !quorum.replicas.leaders.of(topic.topicId, index))
      await firstLeaders.wait(topic.topicId, new Set([index]))
    // The brokers that were left out may be running again, with empty folders.
    if (isForced && everywhereTopics.includes(topic.name)) await this.replaceLost()
  }

  async #findBest(topic: TopicImage, index: number): Promise<ReplicaImage | undefined> {
    const { quorum } = this.#options
    const isAlive = (nodeId: number) => this.#isAlive(nodeId)
    const left = this.#controller.votersLeft(topic, index, isAlive)
    if (!quorum || left.length * 2 > topic.partitions[index]!.voters.length) return left[0]
    return findBestCopy(topic, index, isAlive, quorum.peers)
  }

  /**
   * Begins to replace the replicas that brokers have reported as lost. Looks at the partitions only if there
   * are any, and then at a few of them in each turn.
   */
  async replaceLost(): Promise<void> {
    const { metadata, clock, changeInBackground } = this.#options
    // In the controller's turn, the metadata includes all earlier changes.
    const isDue = await changeInBackground(() => {
      return { changes: [], result: metadata.hasLostReplicas || metadata.hasLostDirectories }
    })
    const topics = isDue ? [...metadata.topics] : []
    for (let at = 0; at < topics.length;) {
      if (at > 0) await nextTurn(clock)
      const topicIds: string[] = []
      for (let count = 0; count < PARTITIONS_PER_TURN && at < topics.length; at++) {
        topicIds.push(topics[at]!.topicId)
        count += topics[at]!.partitions.length
      }
      await this.#changeInBackground(() => this.#controller.replaceLost(topicIds))
    }
  }

  /** Removes a broker that is drained, or gone for good. It must have no replicas any more. */
  async unregister(nodeId: number): Promise<void> {
    await this.#options.change(() => {
      const forgotten = this.#controller.unregister(nodeId, id => this.#isAlive(id))
      const withdrawn = this.#voters ? this.voterChanges.withdraw(nodeId) : []
      return { changes: [...forgotten, ...withdrawn], result: undefined }
    })
  }

  /** Adapts the replicas of this broker to changes of the metadata. Returns the work that takes time. */
  follow(changes: readonly MetadataChange[]): Promise<void>[] {
    const { metadata, partitions } = this.#options
    this.#voters?.replayed()
    if (changes.length > 0) this.#reassignments?.watch()
    return changes.flatMap(change => {
      const topic = change.type === 'partition' ? metadata.findTopicById(change.topicId) : undefined
      if (change.type !== 'partition' || !topic?.partitions[change.index]) return []
      return partitions.follow(topic, change.index) ?? []
    })
  }

  /** Removes a node without partitions, even if it runs. */
  async #dismiss(nodeId: number): Promise<void> {
    const { metadata, change } = this.#options
    await change(() => ({ changes: listOnlyIn(metadata, nodeId, DRAINED_BROKERS), result: undefined }))
    await this.unregister(nodeId)
    // The operator stops the node next.
    const hasVote = () => this.voterChanges.votes(nodeId) || this.#controller.votesEverywhere(nodeId)
    await this.voterChanges.until(() => !hasVote(), DISMISSAL_MS, `node ${nodeId} is still a voter`)
  }

  #requireVoters(): MetadataVoters {
    if (this.#voters) return this.#voters
    throw new KafkaError(
      'VOTER_NOT_FOUND',
      'this is a single broker. To let other brokers join it, see docs/guides/cluster.md',
    )
  }

  /** Gossip can only add brokers. So it may prevent a recovery or a removal, but never cause one. */
  #isAlive(nodeId: number): boolean {
    const { quorum, nodeId: own } = this.#options
    return quorum ? quorum.gossip.isUp(nodeId) : nodeId === own
  }

  #changeInBackground(decide: () => readonly MetadataChange[]): Promise<void> {
    return this.#options.changeInBackground(() => ({ changes: decide(), result: undefined }))
  }
}
