/**
 * The partitions that this node holds, by topic name and by topic id.
 *
 * This class only carries out what the metadata says: `open` and `remove` are called after a change was
 * committed. The only choice that this class makes is in `place`: a new replica goes to the log directory
 * with the fewest logs.
 *
 * A topic appears in the metadata before its partitions are open. Operations on topics with the same name
 * therefore run one after another. This ensures that no partition is opened twice, and that a topic is never
 * served if it is deleted while it is being opened. The operations are queued by topic name and not by topic
 * id, because a deleted topic and a new topic with the same name use the same folders.
 */
import { ownCopyOf } from '../../base/buffer-pool.ts'
import type { Clock } from '../../base/clock.ts'
import { isSystemError } from '../../base/disk.ts'
import { forEachConcurrently } from '../../base/semaphore.ts'
import { Subscribers } from '../../base/subscribers.ts'
import { DECOMPRESSION_LIMITS } from '../../protocol/compression.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal/topic-names.ts'
import { checkBatch } from '../../protocol/record-batch-check.ts'
import { ZERO_UUID } from '../../protocol/schema.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import { takeAbsentOffline } from '../../storage/directory/offline-log.ts'
import type { KeptStage } from '../../storage/directory/partition-folders.ts'
import type { LogIdentity } from '../../storage/journal/journal-entry.ts'
import type { LogSettings } from '../../storage/log/log-settings.ts'
import type { ReplicaCheckpoint, ReplicaHardState } from '../../storage/log/replica-checkpoint.ts'
import { type MetadataImage, replicasOf, type TopicImage } from '../metadata/metadata-image.ts'
import type { PartitionImage, ReplicaImage } from '../metadata/metadata-records.ts'
import { isForcedBetween, type Voters } from '../raft/voters.ts'
import { Replica } from '../replica/replica.ts'
import { joinedVersionOf, replicaIdOf } from '../replica/replica-id.ts'
import type { Replicas } from '../replica/replicas.ts'
import { BatchValidator } from './batch-validator.ts'
import type { GapRecorder } from './gap-recorder.ts'
import { trySkippingLostOffsets } from './offset-jump.ts'
import { Partition, type PartitionRules } from './partition.ts'
import { PartitionTier } from './partition-tier.ts'
import { PostponedBatches } from './postponed-batches.ts'
import type { TierRecords } from './tier-records.ts'
import { TopicTraffic } from './topic-traffic.ts'

/** Settings of a topic. `log` applies to its logs, and `rules` applies to its partitions. */
export interface PartitionConfig {
  log: LogSettings
  rules: PartitionRules
  /** Whether leaders may answer some reads by a lease; see `ReadLeases`. */
  readonly hasReadLeases?: boolean
}

/** Decides which replicas may take part in their groups; see `LostReplicas`. */
export interface ReplicaFilter {
  /** Returns whether a replica that was just opened may take part. If not, `admit` can let it later. */
  admits(partition: Partition): boolean
  /** Called when the metadata no longer lists a replica. Returns a suffix if its folder must be kept. */
  release(partition: Partition): KeptStage | undefined
}

/** Maximum number of logs that are recovered at the same time. */
const CONCURRENT_OPENS = 16

/** All partitions of this node. */
export class Partitions {
  readonly #directories: readonly LogDirectory[]
  readonly #settingsOf: (topic: string) => PartitionConfig
  readonly #metadata: MetadataImage
  readonly #nodeId: number
  /** The voters of a partition without other replicas. */
  readonly #alone: Voters
  readonly #clock: Clock
  /** Connects the replicas with those of other brokers. Undefined if there are no others. */
  readonly #replicas: Replicas | undefined
  readonly validator: BatchValidator
  readonly postponed: PostponedBatches
  /**
   * Number of new replicas that were placed in a directory but are not open yet. `place` counts them too, so
   * that the partitions of a new topic are spread over all directories.
   */
  readonly #placed = new Map<LogDirectory, number>()
  /** The partitions of each topic, by index. Undefined for a partition that only other brokers have. */
  readonly #byName = new Map<string, readonly (Partition | undefined)[]>()
  readonly #byId = new Map<string, readonly (Partition | undefined)[]>()
  /** The replicas of this node, by the name of their topic. No list is empty. */
  readonly #own = new Map<string, readonly Partition[]>()
  readonly #traffic = new Map<string, TopicTraffic>()
  /**
   * The last pending operation for each topic name. The names are in lower case, because a file system may
   * ignore case.
   */
  readonly #turns = new Map<string, Promise<void>>()
  /**
   * Called when this broker begins to lead a partition. If the partition is new, requests find it only after
   * the promises of all subscribers have resolved.
   */
  readonly onLead = new Subscribers<[partition: Partition], Promise<void>>()
  /** Called when this broker has a replica of a partition, but does not lead it, or no longer leads it. */
  readonly onFollow = new Subscribers<[partition: Partition]>()
  /** Called when this broker no longer has a replica of a partition, although the topic still exists. */
  readonly onLeave = new Subscribers<[partition: Partition]>()
  /** Must be set if there are other brokers. */
  filter: ReplicaFilter | undefined
  /** Must be set if topics can be tiered. */
  tierRecords: TierRecords | undefined
  gapRecorder: GapRecorder | undefined
  /** Counters for topics that were deleted, and for requests that name an unknown topic. */
  readonly unknownTopicTraffic = new TopicTraffic()

  constructor(
    directories: readonly LogDirectory[],
    settingsOf: (topic: string) => PartitionConfig,
    metadata: MetadataImage,
    nodeId: number,
    clock: Clock,
    replicas?: Replicas,
  ) {
    this.#directories = directories
    this.#settingsOf = settingsOf
    this.#metadata = metadata
    this.#nodeId = nodeId
    this.#replicas = replicas
    this.#alone = { version: 0, members: [replicaIdOf({ nodeId, joinedVersion: 0 })], learners: [] }
    this.#clock = clock
    this.validator = new BatchValidator(clock)
    this.postponed = new PostponedBatches(clock)
  }

  *[Symbol.iterator](): Iterator<Partition> {
    for (const partitions of this.#own.values()) yield* partitions
  }

  /** The replicas of this node, by the name of their topic. Topics without any are left out. */
  get byTopic(): ReadonlyMap<string, readonly Partition[]> {
    return this.#own
  }

  /** The counters of the topics of which this node has a replica, or has had one. */
  get traffic(): ReadonlyMap<string, TopicTraffic> {
    return this.#traffic
  }

  find(topic: string, index: number): Partition | undefined {
    return this.#byName.get(topic)?.[index]
  }

  findById(topicId: string, index: number): Partition | undefined {
    return this.#byId.get(topicId)?.[index]
  }

  /** Returns the counters that all partitions of a topic share. */
  #trafficOf(topic: string): TopicTraffic {
    return this.#traffic.getOrInsertComputed(topic, () => new TopicTraffic())
  }

  /** Number of bytes of records that clients have written and read since the start. */
  get clientBytes(): number {
    let bytes = this.unknownTopicTraffic.bytesIn + this.unknownTopicTraffic.bytesOut
    for (const { bytesIn, bytesOut } of this.#traffic.values()) bytes += bytesIn + bytesOut
    return bytes
  }

  ofTopic(topic: string): readonly Partition[] {
    return this.#own.get(topic) ?? []
  }

  /**
   * Returns a partition of this node. Throws NOT_LEADER_OR_FOLLOWER if only other brokers have it, and
   * UNKNOWN_TOPIC_OR_PARTITION if it does not exist.
   */
  require(topic: string, index: number): Partition {
    const partitions = this.#byName.get(topic)
    return partitions?.[index] ?? refuse(partitions, index)
  }

  requireById(topicId: string, index: number): Partition {
    const partitions = this.#byId.get(topicId)
    if (!partitions) throw new KafkaError('UNKNOWN_TOPIC_ID')
    return partitions[index] ?? refuse(partitions, index)
  }

  /** Returns whether the metadata lists a replica in this log directory. */
  isListed(identity: LogIdentity, directory: LogDirectory): boolean {
    const topic = this.#topicOf(identity)
    return topic !== undefined && this.#homeOf(topic, identity.partition)?.directory === directory
  }

  /** Returns whether the metadata lists a replica on this node, but no usable log of it reaches an offset. */
  isMissing(identity: LogIdentity, endOffset: number): boolean {
    const topic = this.#topicOf(identity)
    if (!topic) return false
    const home = this.#homeOf(topic, identity.partition)
    if (!home)
      return replicasOf(topic.partitions[identity.partition]!).some(one => one.nodeId === this.#nodeId)
    const log = home.directory?.findLog(identity)
    return !log || log.damage !== undefined || log.endOffset < endOffset
  }

  /** Returns the topic of a replica, unless the partition was deleted or has another incarnation now. */
  #topicOf({ topicId, partition, incarnation }: LogIdentity): TopicImage | undefined {
    const topic = this.#metadata.findTopicById(topicId.toString('base64url'))
    return topic?.partitions[partition]?.incarnation === incarnation ? topic : undefined
  }

  /**
   * Returns whether a replica that the metadata lists is an old copy, without which the others have gone on.
   */
  isOutdated({ topicId, partition, voters }: ReplicaCheckpoint): boolean {
    const topic = this.#metadata.findTopicById(topicId.toString('base64url'))
    const own = topic && this.#homeOf(topic, partition)?.own
    return own !== undefined && isAbandoned(voters.version, own)
  }

  /** Returns whether a forced recovery has continued a partition from another copy than this one. */
  isPassedOver({ topicId, partition }: LogIdentity, voters: Voters): boolean {
    const image = this.#metadata.findTopicById(topicId.toString('base64url'))?.partitions[partition]
    return image !== undefined && isForcedBetween(voters.version, image.votersVersion)
  }

  /**
   * Opens every partition in the metadata. Called at startup, before any other operation. The returned
   * promises resolve when the partitions can serve clients, which is after the log directories have started.
   */
  async openAll(): Promise<Promise<void>[]> {
    const topics = [...this.#metadata.topics]
    const missing = topics.flatMap(topic =>
      topic.partitions.flatMap((_, index) => (this.#homeOf(topic, index) ? { topic, index } : [])),
    )
    const opened = new Map(
      topics.map(topic => [topic, topic.partitions.map<Partition | undefined>(() => undefined)]),
    )
    const leading: Promise<void>[] = []
    await forEachConcurrently(CONCURRENT_OPENS, missing, async ({ topic, index }) => {
      const partition = await this.#openPartition(topic, index)
      opened.get(topic)![index] = partition
      if (!partition) return
      const leads = this.#begin(partition)
      leads.catch(() => {}) // the caller sees this error, unless another error ends the start first
      leading.push(leads)
    })
    for (const [topic, partitions] of opened) this.#adopt(topic, partitions)
    return leading
  }

  /**
   * Opens the partitions of a topic that are not open yet. Resolves when all partitions are usable, or when
   * the topic was deleted.
   */
  open({ name, topicId }: TopicImage): Promise<void> {
    return this.#inTurn(name, async () => {
      const topic = this.#metadata.findTopicById(topicId)
      if (topic) await this.#openMissing(topic)
    })
  }

  /**
   * Returns undefined if all partitions of a topic are open. Otherwise, opens the missing partitions and
   * returns a promise. The promise resolves when all partitions are open, or when the topic was deleted. It
   * rejects if a partition cannot be opened.
   */
  whenOpen(topic: TopicImage): Promise<void> | undefined {
    const open = this.#byId.get(topic.topicId)?.length ?? 0
    return open >= topic.partitions.length ? undefined : this.open(topic)
  }

  /**
   * Adapts this broker's replica of a partition to the metadata, after the replicas have changed. Returns a
   * promise if the replica is opened or removed. Partitions that were never open are left to `open`.
   */
  follow(topic: TopicImage, index: number): Promise<void> | undefined {
    const open = this.#byId.get(topic.topicId)
    if (!open || index >= open.length || this.#isCurrent(topic, index)) return undefined
    return this.#inTurn(topic.name, async () => {
      const present = this.#metadata.findTopicById(topic.topicId)
      if (present && !this.#isCurrent(present, index)) await this.#replace(present, index)
    })
  }

  /** Adapts partitions whose replicas have changed while they were being opened. */
  async #followChanges(topic: TopicImage, indexes: readonly number[]): Promise<void> {
    for (const index of indexes) {
      const present = this.#metadata.findTopicById(topic.topicId)
      const hasChanged = present && present.partitions[index] !== topic.partitions[index]
      if (hasChanged && !this.#isCurrent(present, index)) await this.#replace(present, index)
    }
  }

  /** Returns whether this broker has the replica that the metadata lists, and tells it who votes. */
  #isCurrent(topic: TopicImage, index: number): boolean {
    const own = this.#homeOf(topic, index)?.own
    const replica = this.#byId.get(topic.topicId)?.[index]?.replica
    if (replica?.id !== (own && replicaIdOf(own))) return false
    replica?.changeVoters(votersOf(topic.partitions[index]!))
    return true
  }

  /**
   * Removes a replica that is no longer listed, and opens the one that is. A replica that has left and
   * returns begins with an empty log. Compaction has not waited for it in the meantime, so the others may
   * have removed tombstones and transaction markers that its old records need.
   */
  async #replace(topic: TopicImage, index: number): Promise<void> {
    const old = this.#byId.get(topic.topicId)?.[index]
    const own = this.#homeOf(topic, index)?.own
    if (old) {
      this.#adopt(topic, [undefined], index)
      this.#replicas?.remove(old.replica)
      old.log.onAdvance() // wakes consumers that wait for new records
      this.onLeave.notify(old)
      const keepAs = this.filter?.release(old)
      // If only `node.id` has changed, the replica has never left.
      const hasLeft = own?.joinedVersion !== joinedVersionOf(old.replica.id)
      if (hasLeft || keepAs) await this.#removeLog(topic, index, old, keepAs)
    }
    if (!own) return
    const partition = await this.#openPartition(topic, index)
    if (!partition || !this.#isPresent(topic)) return
    this.#adopt(topic, [partition], index)
    this.reconfigure(topic.name) // the settings may have changed while the log was being opened
    await this.#begin(partition)
    await this.#followChanges(topic, [index])
  }

  /** Stops serving a topic immediately, and then deletes its folders. */
  async remove(topic: TopicImage): Promise<void> {
    const partitions = this.#byId.get(topic.topicId) ?? []
    this.#byId.delete(topic.topicId)
    if (partitions.length > 0) for (const map of [this.#byName, this.#own]) map.delete(topic.name)
    for (const partition of partitions) {
      if (!partition) continue
      this.#replicas?.remove(partition.replica)
      partition.log.onAdvance() // wakes consumers that wait for new records
    }
    await this.#inTurn(topic.name, async () => {
      this.unknownTopicTraffic.add(this.#trafficOf(topic.name))
      this.#traffic.delete(topic.name)
      await Promise.all(topic.partitions.map((_, index) => this.#removeLog(topic, index, partitions[index])))
    })
  }

  /**
   * Rejects as an append would if a topic refuses an uncompressed batch. It needs no replica of the topic.
   */
  async check(topic: string, batch: Buffer): Promise<void> {
    const { rules } = this.#settingsOf(topic)
    checkBatch(batch, 0, batch.length, rules)
    await this.validator.validate(batch, rules, DECOMPRESSION_LIMITS, this.#clock.wall())
  }

  /** Applies the current settings of a topic to its open partitions. */
  reconfigure(topic: string): void {
    const { log, rules } = this.#settingsOf(topic)
    for (const partition of this.ofTopic(topic)) {
      partition.log.configure(log)
      partition.rules = rules
      this.#followTiering(partition)
      if (partition.replica.isServing) this.#skipLostOffsets(partition)
    }
  }

  #skipLostOffsets(partition: Partition): void {
    const { topicId, index, replica, rules } = partition
    if (rules.hasOwnCounters) return
    const afterRestore = rules.isRestoring ? 0 : (rules.nextOffset ?? 0)
    partition.offsetFloor = Math.max(afterRestore, this.#metadata.gaps.endOf(topicId, index))
    trySkippingLostOffsets(replica, partition.offsetFloor, this.#clock)
    this.gapRecorder?.track(partition)
  }

  #followTiering(partition: Partition): void {
    if (!partition.log.settings.tier) partition.tier = undefined
    else partition.tier ??= new PartitionTier(partition, this.tierRecords!, this.#clock)
  }

  /** Applies the current settings of all topics, after a default has changed. */
  reconfigureAll(): void {
    for (const topic of this.#own.keys()) this.reconfigure(topic)
  }

  /**
   * Chooses a log directory for a new replica, and returns its id. Skips offline and cordoned directories.
   */
  place(isCordoned: (directory: LogDirectory) => boolean): string {
    let chosen: LogDirectory | undefined
    let fewest = Number.POSITIVE_INFINITY
    for (const directory of this.#directories) {
      const logs = directory.logCount + (this.#placed.get(directory) ?? 0)
      if (directory.isOffline || isCordoned(directory) || logs >= fewest) continue
      chosen = directory
      fewest = logs
    }
    if (!chosen && this.#directories.some(isCordoned)) {
      throw new KafkaError(
        'INVALID_REPLICATION_FACTOR',
        'Unable to replicate the partition: all online log directories are cordoned (cordoned.log.dirs).',
      )
    }
    if (!chosen) throw new KafkaError('KAFKA_STORAGE_ERROR', 'every log directory is offline')
    this.#placed.set(chosen, (this.#placed.get(chosen) ?? 0) + 1)
    return chosen.directoryId
  }

  /** Calls `run` after all earlier operations on topics with this name have succeeded or failed. */
  #inTurn(topic: string, run: () => Promise<void>): Promise<void> {
    const name = topic.toLowerCase()
    const turn = (this.#turns.get(name) ?? Promise.resolve()).then(run)
    const settled = turn
      .catch(() => {})
      .then(() => {
        if (this.#turns.get(name) === settled) this.#turns.delete(name)
      })
    this.#turns.set(name, settled)
    return turn
  }

  async #openMissing(topic: TopicImage): Promise<void> {
    const open = this.#byId.get(topic.topicId)?.length ?? 0
    const missing = topic.partitions.slice(open).map((_, i) => open + i)
    if (missing.length === 0) return
    const opened: (Partition | undefined)[] = []
    const failures: unknown[] = []
    await forEachConcurrently(CONCURRENT_OPENS, missing, async index => {
      try {
        const partition = await this.#openPartition(topic, index)
        if (partition) await this.#begin(partition)
        opened[index - open] = partition
      } catch (error) {
        failures.push(error)
      }
    })
    // If one partition cannot be opened, none of the topic's new partitions is served. The next attempt uses
    // the logs that are already open, and opens only the other ones.
    if (failures.length > 0) {
      for (const partition of opened) if (partition) this.#replicas?.remove(partition.replica)
      throw refusalOf(topic.name, failures[0])
    }
    // If the topic was deleted in the meantime, the next operation in the queue removes it.
    if (!this.#isPresent(topic)) return
    await Promise.all(opened.map(partition => partition?.ready))
    if (!this.#isPresent(topic)) return
    this.#adopt(topic, opened)
    this.reconfigure(topic.name) // the settings may have changed in the meantime
    await this.#followChanges(topic, missing)
  }

  #isPresent({ topicId }: TopicImage): boolean {
    return this.#metadata.findTopicById(topicId) !== undefined
  }

  /**
   * Finds this node's replica of a partition, and the log directory to which it belongs. `directory` is
   * undefined if this node does not have that directory. Returns undefined if only other brokers have the
   * partition.
   *
   * Only the directory that the metadata names is used. Another directory may contain an old copy of a
   * partition that has moved, or an empty log that was created while the right directory was missing.
   */
  #homeOf(
    topic: TopicImage,
    index: number,
  ): { own: ReplicaImage; directory: LogDirectory | undefined } | undefined {
    const replicas = replicasOf(topic.partitions[index]!)
    const find = ({ directoryId }: ReplicaImage) =>
      this.#directories.find(one => one.directoryId === directoryId)
    // If `node.id` has changed, the replica still has the old one. Its directory shows that it belongs here.
    const own = replicas.find(({ nodeId }) => nodeId === this.#nodeId) ?? replicas.find(find)
    if (!own) return undefined
    if (own.directoryId !== ZERO_UUID) {
      const directory = find(own)
      // The disk with the replica was replaced. The controller replaces the replica, too.
      const isLost = !directory && this.#replicas && !this.#directories.some(({ isOffline }) => isOffline)
      return isLost ? undefined : { own, directory }
    }
    const identity = logIdentityOf(topic, index)
    return { own, directory: this.#directories.find(one => one.holds(identity)) }
  }

  /** Opens the log of a partition. Returns undefined if only other brokers have the partition. */
  async #openPartition(topic: TopicImage, index: number): Promise<Partition | undefined> {
    const home = this.#homeOf(topic, index)
    if (!home) return undefined
    const { own } = home
    const identity = logIdentityOf(topic, index)
    identity.topicId = ownCopyOf(identity.topicId) // the log keeps it for its whole life
    const directory = home.directory ?? this.#directories[0]!
    this.#placed.delete(directory)
    directory.claim(identity)
    const voters = votersOf(topic.partitions[index]!)
    const hasPredecessor = () => isPredecessor(directory.hardStateOf(identity), own, voters)
    if (hasPredecessor()) await directory.finishRemoval(identity)
    const { log: settings, rules, hasReadLeases } = this.#settingsOf(topic.name)
    // If an earlier attempt failed at another partition of the topic, this log is already open.
    const log =
      directory.findLog(identity) ??
      (await directory.openLog(identity, topic.name, settings, this.#metadata.place))
    if (!home.directory) {
      const missing = own.directoryId === ZERO_UUID ? 'unknown' : own.directoryId
      takeAbsentOffline(log, missing, directory.environment.logger)
    }
    // If the broker was down while the replica left and returned, `#replace` has not removed its old log.
    if (hasPredecessor()) directory.markLost(log)
    // All partitions that only this node has share one object, because there can be very many of them.
    const isAlone = voters.version === 0 && voters.members.join() === this.#alone.members[0]
    const replica = new Replica(
      replicaIdOf(own),
      isAlone ? this.#alone : voters,
      directory,
      log,
      this.#replicas,
    )
    // A skipped offset lets the ids of schemas jump, which clients may have from the lost time.
    replica.inheritJump(this.#metadata.place?.term ?? 0, topic.name === SCHEMAS_TOPIC ? 1 : 0)
    replica.hasReadLeases = hasReadLeases ?? false
    const names = { topic: topic.name, topicId: topic.topicId, index }
    const traffic = this.#trafficOf(topic.name)
    const partition = new Partition(
      names,
      replica,
      rules,
      this.#clock,
      traffic,
      this.validator,
      this.postponed,
    )
    this.#followTiering(partition)
    replica.onServing = isServing => {
      if (isServing) this.#skipLostOffsets(partition)
      if (isServing) partition.ready = Promise.all(this.onLead.notify(partition)).then(() => {})
      else {
        this.onFollow.notify(partition)
        partition.log.onAdvance() // clients that wait for new records hear that they must ask another broker
      }
    }
    return partition
  }

  /**
   * Lets a partition take part in elections. If no other broker has it, resolves when the partition serves
   * clients. A partition that is damaged or lost takes part in none.
   */
  async #begin(partition: Partition): Promise<void> {
    if (!this.#replicas) await partition.lead()
    else if (this.filter!.admits(partition)) this.admit(partition)
  }

  /** Lets a replica take part in its group. */
  admit(partition: Partition): void {
    if (partition.log.isClosed) return
    this.#replicas!.add(partition.replica)
    this.onFollow.notify(partition)
  }

  /** Deletes the log of a partition, even if the log was opened but never served. */
  async #removeLog(
    topic: TopicImage,
    index: number,
    partition: Partition | undefined,
    keepAs?: KeptStage,
  ): Promise<void> {
    const identity = logIdentityOf(topic, index)
    const holder = this.#directories.find(directory => {
      const log = directory.findLog(identity)
      return log !== undefined && (partition === undefined || partition.log === log)
    })
    await holder?.removeLog(identity, this.#metadata.place, keepAs)
  }

  /** Serves partitions from now on. They are new ones, unless `index` says which ones they replace. */
  #adopt(topic: TopicImage, added: readonly (Partition | undefined)[], index?: number): void {
    const open = this.#byId.get(topic.topicId) ?? []
    const partitions = open.toSpliced(index ?? open.length, index === undefined ? 0 : added.length, ...added)
    this.#byName.set(topic.name, partitions)
    this.#byId.set(topic.topicId, partitions)
    const own = partitions.filter(partition => partition !== undefined)
    if (own.length > 0) this.#own.set(topic.name, own)
    else this.#own.delete(topic.name)
  }
}

function refuse(partitions: readonly unknown[] | undefined, index: number): never {
  const isElsewhere = partitions !== undefined && index >= 0 && index < partitions.length
  if (isElsewhere)
    throw new KafkaError('NOT_LEADER_OR_FOLLOWER', 'this broker has no replica of the partition')
  throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION')
}

/**
 * Returns whether the others have gone on without a replica, before its broker got the present one. The old
 * copy may then have records that the others have lost. `version` is one in which the old replica took part.
 */
function isAbandoned(version: number, { joinedVersion }: ReplicaImage): boolean {
  return isForcedBetween(version, joinedVersion)
}

function votersOf({ votersVersion: version, voters, learners, observers }: PartitionImage): Voters {
  return { version, members: voters.map(replicaIdOf), learners: [...learners, ...observers].map(replicaIdOf) }
}

/** Returns the identity of a partition's log. */
export function logIdentityOf({ topicId, partitions }: TopicImage, index: number): LogIdentity {
  const { incarnation } = partitions[index]!
  return { topicId: Buffer.from(topicId, 'base64url'), partition: index, incarnation }
}

/** Returns whether a stored replica is an earlier one than `own`, which does not vote yet. */
function isPredecessor(
  { voters: { version } }: ReplicaHardState,
  own: ReplicaImage,
  voters: Voters,
): boolean {
  return version >= 0 && version < own.joinedVersion && !voters.members.includes(replicaIdOf(own))
}

/**
 * Converts an error of the operating system into an error for the client. The new message has only the error
 * code, without a path.
 */
function refusalOf(topic: string, error: unknown): unknown {
  if (!isSystemError(error)) return error
  return new KafkaError('KAFKA_STORAGE_ERROR', `cannot open a partition of ${topic}: ${error.code}`)
}
