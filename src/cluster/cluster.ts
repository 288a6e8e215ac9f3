/**
 * One node of a cluster: its log directories, the metadata, and the partitions that it holds.
 *
 * `startup` opens the node. Every later change has three steps: the `Controller` decides it for `admin`, the
 * metadata log stores it, and then this class applies it to the partitions. The first step takes place on one
 * node, the others on all.
 *
 * A node with others has a `Quorum`, which connects them. A node alone has none, and needs no messages.
 */

import { Subscribers } from '../base/subscribers.ts'
import { DataFolderError } from '../storage/directory/data-folder.ts'
import type { LogDirectory } from '../storage/directory/log-directory.ts'
import type { PartitionLog } from '../storage/log/partition-log.ts'
import type { OffsetAndEpoch } from '../storage/log/replica-checkpoint.ts'
import { ClusterAdmin } from './admin.ts'
import { Controller, type Placement } from './controller/controller.ts'
import { peerLevelsOf, requireSupportedLevel } from './controller/level-change.ts'
import { directoriesOf } from './controller/placement.ts'
import { LeaderRouter } from './leader-router.ts'
import type { DiskHealthMonitor } from './leadership/disk-health-monitor.ts'
import { findLeadership, type PartitionLeadership } from './leadership/find-leadership.ts'
import { FirstLeaders } from './leadership/first-leaders.ts'
import type { LeaderCounts } from './leadership/leader-counts.ts'
import type { PreferredLeaders } from './leadership/preferred-leaders.ts'
import { ReplicaAssignments } from './leadership/replica-assignments.ts'
import { type PeerMetadata, Peers } from './links/peers.ts'
import { BrokerRegistrar, type OwnRegistration } from './membership/broker-registrar.ts'
import { canServe } from './membership/cluster-object-store.ts'
import type { MetadataReplica, Quorum } from './membership/quorum.ts'
import { type LevelRange, OWN_LEVELS } from './metadata/feature-level.ts'
import {
  ConfigResourceCode,
  drainedOf,
  isRemoved,
  type MetadataImage,
  type TopicImage,
} from './metadata/metadata-image.ts'
import type { MetadataLog } from './metadata/metadata-log.ts'
import { type BrokerImage, hasRole, type MetadataChange, NodeRole } from './metadata/metadata-records.ts'
import { openMetadataReadIndex } from './metadata-read-index.ts'
import type { OpenClusterOptions } from './open-cluster-options.ts'
import { GapRecorder } from './partitions/gap-recorder.ts'
import { MoveRecorder } from './partitions/move-recorder.ts'
import { logIdentityOf, Partitions } from './partitions/partitions.ts'
import { ProducerIds } from './partitions/producer-ids.ts'
import { ReplicaMoves } from './partitions/replica-moves.ts'
import { TierRecords } from './partitions/tier-records.ts'
import type * as QuorumParts from './quorum-parts.ts'
import { describeCopyMethod, describeOwnCopy } from './repair/best-copy.ts'
import { copiedFolderWarning } from './repair/copied-cluster.ts'
import type { LostReplicas } from './repair/lost-replicas.ts'
import type { MetadataRepair } from './repair/metadata-repair.ts'
import type { OpenMetadata } from './repair/metadata-start.ts'
import { startNode } from './startup.ts'

type SharedPart = 'metadata' | 'directories' | 'clock' | 'tasks' | 'random' | 'logger'

/** A running node: its parts, and what it knows of its cluster. */
export class Cluster {
  readonly nodeId: number
  /** The feature levels that this build supports. */
  readonly levels: LevelRange
  readonly metadata: MetadataImage
  readonly partitions: Partitions
  /** The calls between brokers. A node that is alone can call itself. */
  readonly peers: Peers
  /** The calls to whichever broker leads a partition, or is the controller. */
  readonly leaders: LeaderRouter
  /**
   * Resolves when this node has replayed every change of the metadata that had taken effect anywhere before
   * the call. Waits up to `searchMs` for a controller, by default not at all, and then rejects.
   */
  readonly metadataReadIndex: (searchMs?: number) => Promise<void>
  /** The requests that change the metadata. */
  readonly admin: ClusterAdmin
  readonly tierRecords: TierRecords
  readonly gapRecorder: GapRecorder
  /** A warning for the health checks, if the data folder may have gone back in time. */
  folderDoubt: string | undefined
  readonly moves: ReplicaMoves
  readonly assignments: ReplicaAssignments
  /** Undefined if this node is alone. */
  readonly lostReplicas: LostReplicas | undefined
  /** Undefined if this node is alone. */
  readonly leaderCounts: LeaderCounts | undefined
  /** Undefined if this node is alone. */
  readonly diskMonitor: DiskHealthMonitor | undefined
  readonly isCordoned: (directory: LogDirectory) => boolean
  /** The connections with the other nodes. Undefined if this node is alone. */
  readonly quorum: Quorum | undefined
  readonly #options: OpenClusterOptions
  /** The options that most parts of the node have in common. */
  readonly #shared: Pick<OpenClusterOptions, SharedPart> & { nodeId: number }
  /** Undefined until the start has replayed the metadata log. */
  #opened: Omit<OpenMetadata, 'knownTopics'> | undefined
  readonly #preferredLeaders: PreferredLeaders | undefined
  readonly #firstLeaders: FirstLeaders
  readonly #registration: BrokerRegistrar
  /** False while the partitions that the metadata lists at the start are being opened. */
  #isOpen = false
  readonly #producerIds: ProducerIds
  /**
   * Called after a topic was deleted, so that other components can discard what they have stored about the
   * topic.
   */
  readonly onTopicDeleted = new Subscribers<[topic: TopicImage]>()
  /** Called after the settings of a resource have changed and were applied to the partitions. */
  readonly onConfigsChanged = new Subscribers<[resourceType: number, resourceName: string]>()

  private constructor(options: OpenClusterOptions, parts: typeof QuorumParts | undefined) {
    const { metadata, directories, clock, tasks, random, logger } = options
    const { nodeId } = options.controller
    this.#options = options
    this.#shared = { nodeId, metadata, directories, clock, tasks, random, logger }
    this.nodeId = nodeId
    this.metadata = metadata
    this.levels = options.levels ?? OWN_LEVELS
    this.isCordoned = options.isCordoned ?? (() => false)
    const peerMetadata = this.#peerMetadata()
    const quorum = parts && this.#createQuorum(parts, peerMetadata)
    const replicas = quorum?.replicas
    this.quorum = quorum
    this.peers = quorum?.peers ?? new Peers(nodeId, peerMetadata)
    this.leaderCounts = quorum && new parts.LeaderCounts(metadata, quorum.gossip.hints)
    const returnMs = () => options.balance().returnMs
    const disks = quorum && new parts.DiskHealthMonitor({ ...this.#shared, quorum })
    this.diskMonitor = disks
    this.#preferredLeaders =
      replicas &&
      disks &&
      new parts.PreferredLeaders({
        ...this.#shared,
        replicas,
        disks,
        patchPeers: quorum.patchPeers,
        returnMs,
      })
    this.#firstLeaders = new FirstLeaders(clock, () => replicas?.roundTripMs ?? 0)
    this.#registration = this.#createRegistration()
    const ignoresCase = () => directories.some(directory => directory.ignoresCase)
    const settings = { ...options.controller, reservedTopics: options.reservedTopics }
    const controller = new Controller(metadata, settings, random, ignoresCase)
    const settingsOf = (topic: string) =>
      options.settingsOf(topic, metadata.configsOf(ConfigResourceCode.TOPIC, topic))
    const partitions = new Partitions(directories, settingsOf, metadata, nodeId, clock, replicas)
    this.partitions = partitions
    this.tierRecords = new TierRecords({ metadata, peers: this.peers, clock, log: () => this.#log })
    partitions.tierRecords = this.tierRecords
    this.gapRecorder = new GapRecorder(metadata, this.tierRecords, tasks, logger)
    partitions.gapRecorder = this.gapRecorder
    this.peers.handle(describeCopyMethod, copy => describeOwnCopy(partitions, directories, copy))
    this.leaders = new LeaderRouter({
      ...this.#shared,
      peers: this.peers,
      partitions,
      claims: replicas?.leaders,
      isController: () => this.#opened !== undefined && this.isController,
    })
    this.metadataReadIndex = openMetadataReadIndex(this, clock)
    this.lostReplicas =
      quorum &&
      new parts.LostReplicas({
        ...this.#shared,
        partitions,
        quorum,
        register: () => this.#registration.renew(),
        metadataRepair: () => this.metadataRepair!,
      })
    this.#producerIds = new ProducerIds(partitions, controller, () => this.#log, clock)
    this.assignments = this.#createAssignments()
    this.moves = this.#createMoves(controller)
    this.admin = new ClusterAdmin({
      metadata,
      controller,
      producerIds: this.#producerIds,
      random: options.random.fork('users'),
      change: decide => this.#change(decide),
      placement: () => this.#placement(),
      placementOf: topic => this.assignments.placementOf(topic),
      whenUsable: topic => this.whenUsable(topic),
    })
  }

  /** Starts a node; see `startNode`. */
  static async open(options: OpenClusterOptions): Promise<Cluster> {
    const cluster = new Cluster(options, options.quorum && (await import('./quorum-parts.ts')))
    await startNode({
      options,
      levels: cluster.levels,
      quorum: cluster.quorum,
      lostReplicas: cluster.lostReplicas,
      partitions: cluster.partitions,
      assignments: cluster.assignments,
      registration: cluster.#registration,
      producerIds: cluster.#producerIds,
      firstLeaders: cluster.#firstLeaders,
      replay: (changes, place) => cluster.#replay(changes, place),
      onMetadataOpen: ({ log, holder, repair }) => {
        cluster.#opened = { log, holder, repair }
        cluster.folderDoubt = copiedFolderWarning({ log, holder })
        const events = cluster.quorum?.events
        if (events) options.onJoining?.(() => events.obstacle)
      },
      onFollowing: () => {
        cluster.#isOpen = true
      },
      onDirectoryFailed: () => cluster.announceDirectories(),
    })
    cluster.gapRecorder.start()
    return cluster
  }

  /** The id of the cluster. It can change until this node has joined. */
  get clusterId(): string {
    return this.#options.clusterId.value
  }

  /** Tells clusters with the same id apart. Undefined until this node has joined. */
  get clusterUuid(): string | undefined {
    return this.#options.clusterId.uuid
  }

  /** The metadata log, for metrics and DescribeQuorum. */
  get metadataLog(): MetadataLog {
    return this.#log
  }

  /**
   * Waits until the partitions of a topic are open, which is a little later than the topic appears in the
   * metadata. Resolves with the topic, or with undefined if the topic was deleted in the meantime.
   */
  async whenUsable(topic: TopicImage | undefined): Promise<TopicImage | undefined> {
    const opening = topic && (this.partitions.whenOpen(topic) ?? this.#firstLeaders.of(topic.topicId))
    if (!opening) return topic
    await opening.catch(() => {}) // the client that creates the topic gets this error
    await this.#firstLeaders.of(topic.topicId)
    return this.metadata.findTopicById(topic.topicId) && topic
  }

  /** Undefined if this node is alone. */
  get metadataRepair(): MetadataRepair | undefined {
    return this.#opened?.repair
  }

  /** Whether other nodes belong to the cluster. */
  get hasOthers(): boolean {
    return this.quorum !== undefined
  }

  /** Whether the metadata has the present registration of this node. */
  get isRegistered(): boolean {
    return this.#registration.isDone
  }

  /** Whether this node decides changes of the metadata. */
  get isController(): boolean {
    return this.#log.replica.isServing
  }

  /** Id of the node that decides changes of the metadata; −1 if there is none at the moment. */
  get controllerId(): number {
    return this.quorum ? this.quorum.controllerId : this.nodeId
  }

  /**
   * The controller for clients. They cannot reach a node that is only a controller, so this one answers.
   */
  get controllerIdForClients(): number {
    const { controllerId, metadata } = this
    const image = metadata.findBroker(controllerId)
    return image && !hasRole(image, NodeRole.BROKER) ? this.nodeId : controllerId
  }

  /**
   * The brokers that are registered, and that this node or any other reaches. Empty if this node is alone.
   */
  get nodes(): { readonly nodeId: number; readonly image: BrokerImage }[] {
    const quorum = this.quorum
    if (!quorum) return []
    return [...this.metadata.brokers]
      .filter(([nodeId]) => quorum.gossip.isUp(nodeId))
      .map(([nodeId, image]) => ({ nodeId, image }))
  }

  /** The replicas of the metadata log, as far as this node knows them. */
  get metadataReplicas(): readonly MetadataReplica[] {
    if (this.quorum) return this.quorum.metadataReplicas
    const now = this.#options.clock.wall()
    const { nodeId, metadataDirectoryId: directoryId } = this
    const { endOffset } = this.#log
    const times = { heardAt: now, caughtUpAt: now }
    return [{ nodeId, directoryId, isVoter: true, endOffset, ...times, address: undefined }]
  }

  /**
   * Lets the preferred leaders of some partitions take over. Resolves when they lead, or after some time. Has
   * no effect on a partition whose preferred leader is not in sync.
   */
  async restoreLeaders(partitions: Iterable<readonly [TopicImage, number]>): Promise<void> {
    const leaders = this.quorum?.replicas.leaders
    const claims = Array.from(
      partitions,
      ([topic, index]) => leaders?.find(logIdentityOf(topic, index)) ?? [],
    )
    await this.#preferredLeaders?.restore(claims.flat())
  }

  /**
   * Returns who leads a partition, and the state of its replicas. It names only a leader that can be reached.
   */
  leadershipOf(topic: TopicImage, index: number): PartitionLeadership {
    return findLeadership(this, topic, index, this.quorum?.replicas.leaders)
  }

  /** Like `leadershipOf`, but also names a leader that only others reach. No decision may depend on it. */
  leadershipForClients(topic: TopicImage, index: number): PartitionLeadership {
    return findLeadership(this, topic, index, this.quorum?.gossip.hints)
  }

  /**
   * Returns the end up to which all replicas of a log durably have it, as far as this node knows. 0 if this
   * node has no replica that uses the log.
   */
  heldByAllEnd(log: PartitionLog): number {
    const { replica } = this.metadataLog
    if (log === replica.log) return replica.heldByAllEnd
    const { topicId, partition } = log.identity
    return this.partitions.findById(topicId.toString('base64url'), partition)?.replica.heldByAllEnd ?? 0
  }

  /** Resolves when this node has been the controller after the call. Rejects if it no longer is. */
  async confirmController(): Promise<void> {
    await this.#log.replica.confirm()
  }

  /** Changes how this node registers itself, for example because its ports are known now. */
  reregister(registration: OwnRegistration): Promise<void> {
    return this.#registration.renew(registration)
  }

  /** Tells the controller which log directories of this node can get new replicas. */
  announceDirectories(): void {
    if (this.quorum) this.#registration.announce()
  }

  /** Hands over everything that this node leads, before it stops. */
  async transferLeadership(): Promise<void> {
    await this.quorum?.transferLeadership()
  }

  async close(): Promise<void> {
    this.leaders.close()
    this.#preferredLeaders?.close()
    this.assignments.close()
    this.gapRecorder.close()
    this.lostReplicas?.close()
    this.metadataRepair?.close()
    await this.quorum?.close()
  }

  /** Id of the log directory that holds the metadata log. */
  get metadataDirectoryId(): string {
    return this.#opened!.holder.directoryId
  }

  /**
   * Changes the metadata. Resolves when the change has taken effect on all nodes that can be reached, so that
   * a client may ask any of them next.
   */
  async #change<T>(decide: () => { changes: readonly MetadataChange[]; result: T }): Promise<T> {
    const result = await this.#log.change(decide)
    await this.quorum?.replicas.readIndex.tellAll(this.#log.replica)
    return result
  }

  get #log(): MetadataLog {
    return this.#opened!.log
  }

  /** Applies the changes of one batch of the metadata log. */
  #replay(changes: readonly MetadataChange[], place: OffsetAndEpoch): Promise<void> | undefined {
    const deleted = changes.flatMap(change =>
      change.type === 'topic' && !change.value ? (this.metadata.findTopicById(change.topicId) ?? []) : [],
    )
    this.metadata.replayAll(changes)
    this.metadata.place = place
    this.quorum?.events.findRemoval()
    if (!this.#isOpen) return this.#followAsStranger(changes)
    const work = deleted.map(topic => {
      this.onTopicDeleted.notify(topic)
      return this.partitions.remove(topic)
    })
    const grown = new Set<string>()
    for (const change of changes) {
      if (change.type === 'partition' && change.value) grown.add(change.topicId)
      else if (change.type === 'config') this.#applyConfigs(change.resourceType, change.resourceName)
      else if (change.type === 'featureLevel') requireSupportedLevel(this.levels, this.metadata)
      else if (change.type === 'broker') this.#registration.replayed(change.nodeId, change.value)
    }
    work.push(...this.assignments.follow(changes))
    this.lostReplicas?.replayed(changes)
    for (const topicId of grown) {
      const opening = this.#openNew(this.metadata.findTopicById(topicId))
      if (opening) work.push(opening)
    }
    return work.length === 0 ? undefined : Promise.all(work).then(() => {})
  }

  /** Joins the cluster before the partitions are open; see `openLate` in `startup`. */
  #followAsStranger(changes: readonly MetadataChange[]): undefined {
    for (const change of changes)
      if (change.type === 'broker') this.#registration.replayed(change.nodeId, change.value)
    this.assignments.follow([])
  }

  #applyConfigs(resourceType: number, resourceName: string): void {
    if (resourceType === ConfigResourceCode.TOPIC) this.partitions.reconfigure(resourceName)
    this.onConfigsChanged.notify(resourceType, resourceName)
  }

  /** Opens the new partitions of a topic. In a cluster, also waits until they have leaders. */
  #openNew(topic: TopicImage | undefined): Promise<void> | undefined {
    const opening = topic && this.partitions.whenOpen(topic)
    if (!opening || !this.quorum) return opening
    const { leaders } = this.quorum.replicas
    const leaderless = [...topic.partitions.keys()].filter(index => !leaders.of(topic.topicId, index))
    const led = this.#firstLeaders.wait(topic.topicId, new Set(leaderless))
    return opening.then(
      () => led,
      error => {
        const fields = { event: 'partition-not-opened', topic: topic.name, error: String(error) }
        this.#options.logger.error(fields, `cannot open a partition of ${topic.name}: ${error}`)
        throw error
      },
    )
  }

  /** Returns the nodes that can get replicas, and chooses their log directories. */
  #placement(): Placement {
    const quorum = this.quorum
    const own = { nodeId: this.nodeId, ...this.#registration.location, isAlive: true }
    const others = Array.from(quorum ? this.metadata.brokers : [], ([nodeId, { host, rack }]) => {
      return { nodeId, host, rack, isAlive: quorum!.isAlive(nodeId) }
    }).filter(({ nodeId }) => nodeId !== this.nodeId)
    const drained = drainedOf(this.metadata)
    // A controller that has removed itself stays in office until another one has taken over.
    const isBroker =
      hasRole(this.#options.registration, NodeRole.BROKER) && !isRemoved(this.metadata, this.nodeId)
    const elsewhere = directoriesOf(this.metadata)
    return {
      brokers: (isBroker ? [own, ...others] : others).map(one => ({
        ...one,
        isDrained: drained.includes(one.nodeId),
      })),
      isLeftOut: nodeId => this.assignments.isLeftOut(nodeId),
      directoryOn: nodeId =>
        nodeId === this.nodeId ? this.partitions.place(this.isCordoned) : elsewhere(nodeId),
    }
  }

  #peerMetadata(): PeerMetadata {
    return {
      controllerId: () => this.controllerId,
      replayedEnd: () => this.#opened?.log.replayedEnd ?? -1,
      whenReplayed: end => this.#log.whenReplayed(end),
    }
  }

  #createQuorum(parts: typeof QuorumParts, peerMetadata: PeerMetadata): Quorum | undefined {
    const { quorum, clusterId, onFailure, balance } = this.#options
    if (!quorum) return undefined
    const { metadata } = this
    return new parts.Quorum({
      ...quorum,
      ...this.#shared,
      clusterId,
      peerMetadata,
      isLost: parts.isLostIn(metadata),
      isRemoved: id => isRemoved(metadata, id),
      canServe: (group, id) => canServe(metadata, group, id),
      registrations: () => metadata.registrations,
      levels: () => peerLevelsOf(this.levels, metadata),
      throttle: new parts.ReplicationThrottle({
        ...this.#shared,
        balancerRate: () => balance().bytesPerSecond,
      }),
      onBroken: error => onFailure?.(error),
      onMisfit: reason => onFailure?.(new DataFolderError(`this broker cannot join: ${reason}`)),
    })
  }

  #createRegistration(): BrokerRegistrar {
    return new BrokerRegistrar({
      ...this.#shared,
      levels: this.levels,
      registration: this.#options.registration,
      isCordoned: this.isCordoned,
      quorum: this.quorum,
      lostReplicas: () => this.lostReplicas?.report ?? [],
      change: decide => this.#log.change(() => ({ changes: decide(), result: undefined })),
      replaceLost: () => this.assignments.replaceLost(),
    })
  }

  #createAssignments(): ReplicaAssignments {
    const { everywhereTopics = [], chosenVoters = () => [], balance } = this.#options
    return new ReplicaAssignments({
      ...this.#shared,
      partitions: this.partitions,
      quorum: this.quorum,
      everywhereTopics,
      wantedFactors: this.#options.wantedFactors ?? (() => ({ ofTopics: 1, ofLogs: new Map() })),
      chosenVoters,
      balance,
      firstLeaders: this.#firstLeaders,
      placement: () => this.#placement(),
      change: decide => this.#change(decide),
      changeInBackground: decide => this.#log.change(decide),
    })
  }

  #createMoves(controller: Controller): ReplicaMoves {
    const recorder = new MoveRecorder({
      ...this.#shared,
      controller,
      reportAssignment: this.#options.reportAssignment,
      log: () => this.#log,
      metadataDirectory: () => this.#opened!.holder,
    })
    return new ReplicaMoves({
      ...this.#shared,
      newestRecord: () => this.metadata.place,
      commit: (partition, from, to) => recorder.record(partition, from, to),
      onMoved: ({ topic }) => this.partitions.reconfigure(topic),
    })
  }
}
