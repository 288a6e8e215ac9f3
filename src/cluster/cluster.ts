/**
 * One node of a cluster: its log directories, the metadata, and the partitions that it holds.
 *
 * When a node starts, it replays the metadata log and opens the partitions that the log lists. Every later
 * change has three steps: the `Controller` decides it, the metadata log stores it, and then this class
 * applies it to the partitions. The first step takes place on one node, the others on all.
 *
 * A node with others has a `Quorum`, which connects them. A node alone has none, and needs no messages.
 *
 * This file is long because all requests that change the cluster go through it.
 */
import { Subscribers } from '../base/subscribers.ts'
import { KafkaError } from '../protocol/errors.ts'
import { DataFolderError, requireSingle } from '../storage/directory/data-folder.ts'
import type { LogDirectory } from '../storage/directory/log-directory.ts'
import type { PartitionLog } from '../storage/log/partition-log.ts'
import type { OffsetAndEpoch } from '../storage/log/replica-checkpoint.ts'
import type { ClusterOptions } from './cluster-options.ts'
import {
  type AlteredQuota,
  alterClientQuotas,
  type QuotaAlteration,
} from './controller/client-quota-alteration.ts'
import {
  type Charge,
  Controller,
  type NewTopic,
  type Placement,
  type ReplicaPlace,
} from './controller/controller.ts'
import { peerLevelsOf, raiseLevel, requireFit } from './controller/level-change.ts'
import { directoriesOf } from './controller/placement.ts'
import { Assignments } from './leadership/assignments.ts'
import { CopyThrottle } from './leadership/copy-throttle.ts'
import { findLeadership, type Leadership } from './leadership/find-leadership.ts'
import { FirstLeaders } from './leadership/first-leaders.ts'
import { PreferredLeaders } from './leadership/preferred-leaders.ts'
import { groupKey } from './links/peer-frame.ts'
import { PeerMethod } from './links/peer-methods.ts'
import { type PeerMetadata, Peers } from './links/peers.ts'
import { followUuid, prepareIdentity, uuidChanges } from './membership/cluster-uuid.ts'
import { type MetadataReplica, Quorum } from './membership/quorum.ts'
import { type OwnRegistration, Registration } from './membership/registration.ts'
import type { AccessChange } from './metadata/access-records.ts'
import { FeatureLevel, type LevelRange, OWN_LEVELS } from './metadata/feature-level.ts'
import { ConfigResource, type Metadata, type TopicImage } from './metadata/metadata.ts'
import { findMetadataDirectory, startAll } from './metadata/metadata-folder.ts'
import { METADATA_LOG, type MetadataLog } from './metadata/metadata-log.ts'
import type { BrokerImage, MetadataChange } from './metadata/metadata-records.ts'
import { MoveRecorder } from './partitions/move-recorder.ts'
import { identityOf, Partitions } from './partitions/partitions.ts'
import { ProducerIds } from './partitions/producer-ids.ts'
import { ReplicaMoves } from './partitions/replica-moves.ts'
import { describeOwnCopy } from './repair/best-copy.ts'
import { forgiveLosses, isLostIn, LostReplicas } from './repair/lost-replicas.ts'
import type { MetadataRepair } from './repair/metadata-repair.ts'
import { openMetadata } from './repair/metadata-start.ts'
import { fateOf, fateOfUnknown } from './repair/replica-fate.ts'
import type { Replica } from './replica/replica.ts'

/** Allows every operation. Used if no quota applies. */
const FREE: Charge = () => {}

/** A running node. Each method that changes the cluster resolves when the change is durable and applied. */
export class Cluster {
  readonly nodeId: number
  /** The feature levels that this build supports. */
  readonly levels: LevelRange
  readonly metadata: Metadata
  readonly partitions: Partitions
  /** The calls between brokers. A node that is alone can call itself. */
  readonly peers: Peers
  readonly moves: ReplicaMoves
  readonly assignments: Assignments
  /** Undefined if this node is alone. */
  readonly lostReplicas: LostReplicas | undefined
  /** Undefined if this node is alone. */
  metadataRepair: MetadataRepair | undefined
  readonly isCordoned: (directory: LogDirectory) => boolean
  readonly #options: ClusterOptions
  readonly #controller: Controller
  #metadataLog: MetadataLog | undefined
  #metadataDirectory: LogDirectory | undefined
  readonly #quorum: Quorum | undefined
  readonly #preferredLeaders: PreferredLeaders | undefined
  readonly #firstLeaders: FirstLeaders
  readonly #registration: Registration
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

  private constructor(options: ClusterOptions) {
    this.#options = options
    this.isCordoned = options.isCordoned ?? (() => false)
    this.metadata = options.metadata
    this.nodeId = options.controller.nodeId
    const { quorum, clock, random, logger } = options
    this.levels = options.levels ?? OWN_LEVELS
    const onBroken = (error: Error) => options.onFailure?.(error)
    const shared = { clusterId: options.clusterId, nodeId: this.nodeId, clock, random, logger, onBroken }
    const levels = () => peerLevelsOf(this.levels, this.metadata)
    const onMisfit = (reason: string) => onBroken(new DataFolderError(`this broker cannot join: ${reason}`))
    const throttle = new CopyThrottle({ ...shared, metadata: this.metadata })
    const { directories, metadata } = options
    const peerMetadata: PeerMetadata = {
      requireLevel: level => metadata.requireLevel(level),
      controllerId: () => this.controllerId,
      replayedEnd: () => this.#log.replayedEnd,
      whenReplayed: end => this.#log.whenReplayed(end),
    }
    const isLost = isLostIn(metadata)
    this.#quorum =
      quorum &&
      new Quorum({ ...quorum, ...shared, directories, peerMetadata, isLost, levels, onMisfit, throttle })
    this.peers = this.#quorum?.peers ?? new Peers(this.nodeId, peerMetadata)
    this.peers.handle(PeerMethod.DESCRIBE_COPY, ({ body }) =>
      describeOwnCopy(this.partitions, directories, body),
    )
    this.#preferredLeaders =
      this.#quorum && new PreferredLeaders({ ...options, ...shared, replicas: this.#quorum.replicas })
    if (quorum && quorum.returnsMs !== null) this.#preferredLeaders?.start(quorum.returnsMs)
    this.#firstLeaders = new FirstLeaders(clock, () => this.#quorum?.replicas.roundTripMs ?? 0)
    this.#registration = new Registration({
      ...options,
      nodeId: this.nodeId,
      levels: this.levels,
      isCordoned: this.isCordoned,
      quorum: this.#quorum,
      lostReplicas: () => this.lostReplicas?.report ?? [],
      change: decide => this.#log.change(() => ({ changes: decide(), result: undefined })),
      followBrokers: () => this.assignments.followBrokers(),
    })
    const ignoresCase = () => options.directories.some(directory => directory.ignoresCase)
    this.#controller = new Controller(this.metadata, options.controller, options.random, ignoresCase)
    this.partitions = new Partitions(
      options.directories,
      topic => options.settingsOf(topic, this.metadata.configsOf(ConfigResource.TOPIC, topic)),
      this.metadata,
      this.nodeId,
      options.clock,
      this.#quorum?.replicas,
    )
    this.lostReplicas =
      this.#quorum &&
      new LostReplicas({
        ...options,
        partitions: this.partitions,
        quorum: this.#quorum,
        register: () => this.#registration.renew(),
        metadataRepair: () => this.metadataRepair!,
      })
    this.#producerIds = new ProducerIds(this.partitions, this.#controller, () => this.#log, clock)
    this.assignments = new Assignments({
      ...options,
      nodeId: this.nodeId,
      partitions: this.partitions,
      quorum: this.#quorum,
      firstLeaders: this.#firstLeaders,
      placement: () => this.#placement(),
      change: decide => this.#change(decide),
      changeInBackground: decide => this.#log.change(decide),
    })
    const recorder = new MoveRecorder({
      ...options,
      nodeId: this.nodeId,
      controller: this.#controller,
      log: () => this.#log,
      metadataDirectory: () => this.#metadataDirectory!,
      reportAssignment: options.reportAssignment,
    })
    this.moves = new ReplicaMoves({
      directories: options.directories,
      logger: options.logger,
      newestRecord: () => this.metadata.place,
      commit: (partition, from, to) => recorder.record(partition, from, to),
      onMoved: ({ topic }) => this.partitions.reconfigure(topic),
    })
  }

  static async open(options: ClusterOptions): Promise<Cluster> {
    const cluster = new Cluster(options)
    await cluster.#start()
    return cluster
  }

  /** The id of the cluster. It can change until this node has joined. */
  get clusterId(): string {
    return this.#options.clusterId.value
  }

  /** The metadata log, for metrics and DescribeQuorum. */
  get metadataLog(): MetadataLog {
    return this.#log
  }

  /** Creates topics, and returns one result for each. With `validateOnly`, the requests are only checked. */
  async createTopics(
    topics: readonly NewTopic[],
    validateOnly: boolean,
    charge: Charge = FREE,
  ): Promise<(TopicImage | KafkaError)[]> {
    return Promise.all(
      topics.map(topic =>
        this.#createTopic(topic, validateOnly, charge).catch(error => this.#refusal(topic.name, error)),
      ),
    )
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

  async deleteTopic({ topicId }: TopicImage): Promise<void> {
    await this.#change(() => {
      const present = this.metadata.findTopicById(topicId)
      if (present === undefined) throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION')
      return { changes: this.#controller.deleteTopic(present), result: undefined }
    })
  }

  async createPartitions(
    name: string,
    count: number,
    assignments: readonly (readonly number[])[] | null,
    validateOnly: boolean,
    charge: Charge = FREE,
  ): Promise<void> {
    await this.#change(() => {
      const topic = this.metadata.findTopic(name)
      if (!topic) throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION')
      const changes = this.#controller.createPartitions(topic, count, assignments, this.#placement())
      charge(count - topic.partitions.length)
      return { changes: validateOnly ? [] : changes, result: undefined }
    })
  }

  /**
   * Sets and removes client quotas, and returns one result for each entity. With `validateOnly`, the changes
   * are only checked.
   */
  alterClientQuotas(alterations: readonly QuotaAlteration[], validateOnly: boolean): Promise<AlteredQuota[]> {
    return this.#change(() => {
      const { changes, results } = alterClientQuotas(this.metadata.clientQuotas, alterations)
      return { changes: validateOnly ? [] : changes, result: results }
    })
  }

  /**
   * Changes who may do what: users, access rules and tokens. Rejects with UNSUPPORTED_VERSION if the feature
   * level of the cluster is too low.
   */
  changeAccess<T>(decide: () => { changes: readonly AccessChange[]; result: T }): Promise<T> {
    return this.#change(() => {
      this.metadata.requireLevel(FeatureLevel.ACCESS_RULES)
      return decide()
    })
  }

  /** Whether other nodes belong to the cluster. */
  get hasOthers(): boolean {
    return this.#quorum !== undefined
  }

  /** The connections with the other nodes, for metrics and health checks. Undefined if there are none. */
  get quorum(): Quorum | undefined {
    return this.#quorum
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
    return this.#quorum ? this.#quorum.controllerId : this.nodeId
  }

  /** The nodes that are registered and can be reached. Empty if this node is alone. */
  get nodes(): { readonly nodeId: number; readonly image: BrokerImage }[] {
    const quorum = this.#quorum
    if (!quorum) return []
    return [...this.metadata.brokers]
      .filter(([nodeId]) => quorum.isAlive(nodeId))
      .map(([nodeId, image]) => ({ nodeId, image }))
  }

  /** The replicas of the metadata log, as far as this node knows them. */
  get metadataReplicas(): readonly MetadataReplica[] {
    if (this.#quorum) return this.#quorum.metadataReplicas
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
    const leaders = this.#quorum?.replicas.leaders
    const claims = Array.from(partitions, ([topic, index]) => leaders?.find(identityOf(topic, index)) ?? [])
    await this.#preferredLeaders?.restore(claims.flat())
  }

  /** Returns who leads a partition, and the state of its replicas. */
  leadershipOf(topic: TopicImage, index: number): Leadership {
    return findLeadership(this, topic, index)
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

  /** Records that the replica of a node is in another log directory. */
  async assignReplica(replica: ReplicaPlace, directoryId: string): Promise<void> {
    await this.#change(() => ({
      changes: this.#controller.moveReplica(replica, directoryId),
      result: undefined,
    }))
  }

  /** Changes how this node registers itself, for example because its ports are known now. */
  reregister(registration: OwnRegistration): Promise<void> {
    return this.#registration.renew(registration)
  }

  /** Tells the controller which log directories of this node can get new replicas. */
  announceDirectories(): void {
    if (this.#quorum) this.#registration.announce()
  }

  /** Hands over everything that this node leads, before it stops. */
  async transferLeadership(): Promise<void> {
    await this.#quorum?.transferLeadership()
  }

  async close(): Promise<void> {
    this.#preferredLeaders?.close()
    this.assignments.close()
    this.lostReplicas?.close()
    this.metadataRepair?.close()
    await this.#quorum?.close()
  }

  /** Id of the log directory that holds the metadata log. */
  get metadataDirectoryId(): string {
    return this.#metadataDirectory!.directoryId
  }

  /**
   * Changes the settings of a resource. `decide` receives the current settings, and returns the new settings
   * or throws. With `validateOnly`, the new settings are checked but not stored.
   */
  async alterConfigs(
    resourceType: number,
    resourceName: string,
    decide: (present: ReadonlyMap<string, string>) => ReadonlyMap<string, string>,
    validateOnly: boolean,
  ): Promise<void> {
    await this.#change(() => {
      const value = decide(this.metadata.configsOf(resourceType, resourceName))
      const changes = this.#controller.alterConfigs(resourceType, resourceName, value)
      return { changes: validateOnly ? [] : changes, result: undefined }
    })
  }

  /** Raises the feature level. With `validateOnly`, only checks whether that is possible. */
  async raiseLevel(level: number, validateOnly: boolean): Promise<void> {
    await this.#change(() => {
      const uuid = uuidChanges(this.#options, level, this.#quorum?.admission.knownUuid)
      const changes = [...raiseLevel(this.metadata, level), ...uuid]
      return { changes: validateOnly ? [] : changes, result: undefined }
    })
  }

  /** Returns a producer id that was never used in this cluster. */
  takeProducerId(): Promise<number> {
    return this.#producerIds.take()
  }

  /**
   * Changes the metadata. Resolves when the change has taken effect on all nodes that can be reached, so that
   * a client may ask any of them next.
   */
  async #change<T>(decide: () => { changes: readonly MetadataChange[]; result: T }): Promise<T> {
    const result = await this.#log.change(decide)
    await this.#quorum?.replicas.readIndex.tellAll(this.#log.replica)
    return result
  }

  get #log(): MetadataLog {
    return this.#metadataLog!
  }

  async #start(): Promise<void> {
    const { directories } = this.#options
    const holder = await findMetadataDirectory(directories, METADATA_LOG, this.#quorum !== undefined)
    this.#metadataDirectory = holder
    const isNew = !holder.holds(METADATA_LOG)
    const { log, repair, knownTopics } = await openMetadata({
      ...this.#options,
      nodeId: this.nodeId,
      holder,
      quorum: this.#quorum,
      replay: (changes, place) => this.#replay(changes, place),
      onReplaced: next => this.#watchMetadata(next),
    })
    this.#metadataLog = log
    this.metadataRepair = repair
    const { replica } = log
    const isLate = !knownTopics
    requireFit(this.levels, this.metadata)
    // After a forced recovery, this node votes alone, but others still belong to its partitions.
    if (!this.#quorum && this.metadata.isReplicated) requireSingle(holder.root, this.metadata.brokers.size)
    await prepareIdentity(
      this.#options,
      replica.voters.version > holder.hardStateOf(METADATA_LOG).voters.version,
    )
    for (const directory of directories) {
      directory.followsOthers = this.#quorum !== undefined
      if (this.#quorum) directory.journal.onRound = () => this.#quorum!.replicas.replicate()
      directory.journal.onFailed = () => this.announceDirectories()
      if (!isLate) directory.metadataIn = this.metadataDirectoryId
      await directory.settle(one => (isLate ? 'wait' : fateOf(this, one, directory, knownTopics)))
    }
    if (!isNew) this.#quorum?.awaitWitnesses()
    const leading = Promise.all([
      this.#quorum ? undefined : replica.lead(),
      // The metadata may be older than the partitions, or have only a part of what the others have sent.
      ...(isLate ? [] : await this.partitions.openAll()),
    ])
    if (!this.#quorum) forgiveLosses(directories)
    leading.catch(() => {}) // if a directory cannot be started, that error is reported instead
    await startAll(holder, directories, isNew)
    await leading
    if (!isLate) this.#begin()
    if (!this.#quorum) await this.#producerIds.skipLost()
    await (this.#quorum ? this.#join(this.#quorum, replica) : this.#registration.registerAlone())
    if (isLate) await this.#openLate()
    await this.lostReplicas?.start()
  }

  #watchMetadata(replica: Replica): void {
    replica.onServing = isServing => {
      if (!isServing) return
      this.#quorum!.events.leads()
      this.#producerIds.skipLost().catch(() => {}) // the next reservation tries again
      this.#registration.registerAll()
    }
    this.assignments.join(replica)
    this.metadataRepair!.watch(replica)
  }

  /** Follows each change of the metadata from now on. */
  #begin(): void {
    this.#isOpen = true
    this.assignments.start()
  }

  /**
   * Opens the partitions of a broker that had lost its metadata, and has got it again from the others. Until
   * now, it has only read the metadata. Old records would have told it to remove replicas that it got again
   * later.
   */
  async #openLate(): Promise<void> {
    requireFit(this.levels, this.metadata)
    this.#begin()
    await Promise.all(Array.from(this.metadata.topics, topic => this.partitions.open(topic)))
    for (const directory of this.#options.directories) {
      directory.metadataIn = this.metadataDirectoryId
      await directory.checkpoint()
    }
  }

  /**
   * Connects to the other nodes, and registers this one. Resolves when this node has replayed its own
   * registration, and with it everything that was committed before.
   */
  async #join(quorum: Quorum, replica: Replica): Promise<void> {
    const { leaders } = quorum.replicas
    leaders.onChange.subscribe(key => {
      if (leaders.has(key)) this.#firstLeaders.found(key)
    })
    quorum.events.isListed = ({ topicId, partition }) =>
      this.metadata.findTopicById(topicId.toString('base64url'))?.partitions[partition] !== undefined
    quorum.onIntroduced.subscribe(() => this.#registration.registerAll())
    this.#watchMetadata(replica)
    await quorum.rollbacks.open(this.#metadataDirectory!)
    await quorum.open(replica, this.#registration.image, !this.#isOpen)
    await this.#registration.done
    quorum.isStarting = false
    await followUuid(this.#options)
    for (const directory of this.#options.directories)
      await directory.settleUnknown(one => fateOfUnknown(this, one, directory))
  }

  /** Applies the changes of one batch of the metadata log. */
  #replay(changes: readonly MetadataChange[], place: OffsetAndEpoch): Promise<void> | undefined {
    const deleted = changes.flatMap(change =>
      change.type === 'topic' && !change.value ? (this.metadata.findTopicById(change.topicId) ?? []) : [],
    )
    this.metadata.replayAll(changes)
    this.metadata.place = place
    if (!this.#isOpen) return this.#followAsStranger(changes)
    const work = deleted.map(topic => {
      this.onTopicDeleted.notify(topic)
      return this.partitions.remove(topic)
    })
    const grown = new Set<string>()
    for (const change of changes) {
      if (change.type === 'partition' && change.value) grown.add(change.topicId)
      else if (change.type === 'config') this.#applyConfigs(change.resourceType, change.resourceName)
      else if (change.type === 'featureLevel') requireFit(this.levels, this.metadata)
      else if (change.type === 'clusterUuid') work.push(followUuid(this.#options))
      else if (change.type === 'broker') this.#registration.replayed(change.value)
    }
    work.push(...this.assignments.follow(changes))
    this.lostReplicas?.replayed(changes)
    for (const topicId of grown) {
      const opening = this.#openNew(this.metadata.findTopicById(topicId))
      if (opening) work.push(opening)
    }
    return work.length === 0 ? undefined : Promise.all(work).then(() => {})
  }

  /** Joins the cluster before the partitions are open; see `#openLate`. */
  #followAsStranger(changes: readonly MetadataChange[]): undefined {
    for (const change of changes) if (change.type === 'broker') this.#registration.replayed(change.value)
    this.assignments.follow([])
  }

  #applyConfigs(resourceType: number, resourceName: string): void {
    if (resourceType === ConfigResource.TOPIC) this.partitions.reconfigure(resourceName)
    this.onConfigsChanged.notify(resourceType, resourceName)
  }

  /** Opens the new partitions of a topic. In a cluster, also waits until they have leaders. */
  #openNew(topic: TopicImage | undefined): Promise<void> | undefined {
    const opening = topic && this.partitions.whenOpen(topic)
    if (!opening || !this.#quorum) return opening
    const { leaders } = this.#quorum.replicas
    const keys = topic.partitions.map((_, index) => groupKey(identityOf(topic, index)))
    const led = this.#firstLeaders.wait(topic.topicId, new Set(keys.filter(key => !leaders.has(key))))
    return opening.then(
      () => led,
      error => {
        const fields = { event: 'partition-not-opened', topic: topic.name, error: String(error) }
        this.#options.logger.error(fields, `a partition of ${topic.name} cannot be opened: ${error}`)
        throw error
      },
    )
  }

  /** Returns the nodes that can get replicas, and chooses their log directories. */
  #placement(): Placement {
    const quorum = this.#quorum
    const own = { nodeId: this.nodeId, rack: this.#registration.rack, isAlive: true }
    const others = Array.from(quorum ? this.metadata.brokers : [], ([nodeId, { rack }]) => {
      return { nodeId, rack, isAlive: quorum!.isAlive(nodeId) }
    }).filter(({ nodeId }) => nodeId !== this.nodeId)
    const elsewhere = directoriesOf(this.metadata)
    return {
      brokers: [own, ...others],
      directoryOn: nodeId =>
        nodeId === this.nodeId ? this.partitions.place(this.isCordoned) : elsewhere(nodeId),
    }
  }

  async #createTopic(topic: NewTopic, validateOnly: boolean, charge: Charge): Promise<TopicImage> {
    const { topicId, image } = await this.#change(() => {
      const { topicId, changes } = this.#controller.createTopic(topic, this.#placement())
      const partitions = changes.flatMap(change =>
        change.type === 'partition' && change.value ? [change.value] : [],
      )
      charge(partitions.length)
      const image: TopicImage = { name: topic.name, topicId, partitions }
      return { changes: validateOnly ? [] : changes, result: { topicId, image } }
    })
    return this.metadata.findTopicById(topicId) ?? image
  }

  /**
   * Returns the error for a topic that could not be created. If the topic already exists, first waits until
   * it is usable, because the client will use it next.
   */
  async #refusal(name: string, error: unknown): Promise<KafkaError> {
    if (!(error instanceof KafkaError)) throw error
    await this.whenUsable(this.metadata.findTopic(name))
    return error
  }
}
