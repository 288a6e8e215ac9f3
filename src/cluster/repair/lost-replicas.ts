/**
 * Keeps the replicas of this broker out of their groups if they may have forgotten something, and has them
 * replaced.
 *
 * Raft relies on each voter to keep what it has confirmed. A voter that has forgotten records can help to
 * elect a leader that lacks them ("Protocol-Aware Recovery", Alagappan et al., FAST 2018). So a replica that
 * was cut, cannot be opened, is missing or has gone back takes the same way as one whose disk is lost:
 *
 *     held back ─► the metadata is current ─► reported in the registration ─► removed from the voters
 *               ─► a learner with a new name and an empty log ─► a voter
 *
 * The broker waits for current metadata, because an old folder knows neither all its replicas nor their
 * names.
 *
 * Invariants:
 * - A lost replica sends nothing to its group.
 * - Its log stays until the metadata has replaced it. A majority of the others then has all committed
 *   records.
 * - A replica that is the only copy of its partition goes on, since nobody knows more. `cluster recover`
 *   turns the best copy of a partition into the only one.
 */
import { type Clock, nextTurn, pause } from '../../base/clock.ts'
import type { Logger } from '../../base/logger.ts'
import { METADATA_TOPIC } from '../../protocol/internal/topic-names.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import { isDamaged } from '../../storage/directory/offline-log.ts'
import type { KeptStage } from '../../storage/directory/partition-folders.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import type { Quorum, QuorumOptions } from '../membership/quorum.ts'
import { isReassigning, type MetadataImage, replicasOf } from '../metadata/metadata-image.ts'
import type { BrokerImage, MetadataChange, PartitionImage } from '../metadata/metadata-records.ts'
import type { Partition } from '../partitions/partition.ts'
import type { Partitions, ReplicaFilter } from '../partitions/partitions.ts'
import type { Replica } from '../replica/replica.ts'
import { joinedVersionOf, replicaIdOf } from '../replica/replica-id.ts'
import type { MetadataRepair } from './metadata-repair.ts'

export interface LostReplicasOptions {
  directories: readonly LogDirectory[]
  metadata: MetadataImage
  partitions: Partitions
  quorum: Quorum
  clock: Clock
  logger: Logger
  /** Registers this broker again, with `report`. Resolves when the metadata has it. */
  register: () => Promise<void>
  metadataRepair: () => MetadataRepair
}

const RETRY_MS = 1_000
const DIVERGED =
  'has metadata that differs from the controller\'s. If the voters were restored from older copies, first read "Voters restored from snapshots" in docs/guides/disaster-recovery.md'

export class LostReplicas implements ReplicaFilter {
  readonly #options: LostReplicasOptions
  /** The replicas that are held back until `settle` decides about them. */
  readonly #held = new Set<Partition>()
  /** The replicas that the registration names, and whether each one still votes. */
  readonly #reported = new Map<Partition, { isVoting: boolean; keepsFolder?: boolean }>()
  /** Undefined until the broker has joined its cluster. */
  #settling: Promise<void> | undefined
  #isDue = false
  #isCleaning = false
  #isClosed = false

  constructor(options: LostReplicasOptions) {
    this.#options = options
    options.partitions.filter = this
    options.quorum.rollbacks.onRollback.subscribe(directory => this.#rollBack(directory))
    options.quorum.replicas.onDiverged.subscribe(replica => this.#diverge(replica))
  }

  /** The replicas that this broker wants to have replaced, for its registration. */
  get report(): BrokerImage['lostReplicas'] {
    return Array.from(this.#reported, ([{ topicId, index, replica }, { isVoting }]) => {
      return { topicId, partition: index, joinedVersion: joinedVersionOf(replica.id), isVoting }
    })
  }

  /** Decides about the replicas that were held back at the start. The metadata must be current. */
  start(): Promise<void> {
    const isDue = this.#held.size + this.#reported.size > 0 || this.#options.directories.some(isRolledBack)
    this.#settling = isDue ? this.#settle() : Promise.resolve()
    void this.#removeBroken()
    return this.#settling
  }

  close(): void {
    this.#isClosed = true
  }

  admits(partition: Partition): boolean {
    const { log } = partition
    const directory = this.#directoryOf(log)
    // A log that is refused, or whose directory is offline, may be whole.
    if (log.damage && !isDamaged(log)) return false
    if (!log.damage && !directory.rollback.isPending && !directory.lossOf(log.identity)) return true
    this.#holdBack(partition)
    return false
  }

  release(partition: Partition): KeptStage | undefined {
    const reported = this.#reported.get(partition)
    this.#held.delete(partition)
    this.#reported.delete(partition)
    if (reported && this.#reported.size === 0) this.#settleSoon()
    const { log } = partition
    if (this.#directoryOf(log).lossOf(log.identity)?.hasDiverged) return 'stray'
    // After a forced recovery, the folder may have records that no other replica has.
    const isPassedOver = this.#options.partitions.isPassedOver(log.identity, partition.replica.voters)
    if (isPassedOver && (isDamaged(log) || log.sizeBytes > 0)) return 'stray'
    if (!isDamaged(log) && !reported?.keepsFolder) return undefined
    void this.#removeBroken()
    return 'broken'
  }

  /** Holds back all replicas of a directory that has gone back. */
  #rollBack(directory: LogDirectory): void {
    this.#options.metadataRepair().rollBack(directory)
    for (const partition of this.#options.partitions) {
      if (partition.log.root === directory.root && !partition.log.damage) this.#holdBack(partition)
    }
    this.#settleSoon()
  }

  /**
   * Has a replica replaced whose damage cannot be patched. It has forgotten nothing, so it votes until the
   * others can do without it. Its folder stays until the new replica is in sync, unless that needs the room.
   */
  replaceDamaged(partition: Partition, { keepsFolder = true } = {}): void {
    if (this.#reported.has(partition) || this.#held.has(partition) || partition.log.isClosed) return
    this.#reported.set(partition, { isVoting: true, keepsFolder })
    this.#settleSoon()
  }

  /** Called after changes of the metadata. */
  replayed(changes: readonly MetadataChange[]): void {
    const { partitions, quorum } = this.#options
    if (changes.some(({ type }) => type === 'broker')) quorum.replicas.checkVoters()
    for (const change of this.#reported.size > 0 ? changes : []) {
      const partition = change.type === 'partition' && partitions.findById(change.topicId, change.index)
      if (partition && this.#reported.get(partition)?.isVoting === false && this.#mayGoOn(partition))
        this.#holdBack(partition)
    }
  }

  /** Gives up a replica whose committed records its leader lacks. Two histories cannot be merged. */
  #diverge(replica: Replica): void {
    const { partitions, quorum, metadataRepair, logger } = this.#options
    const { log } = replica
    const directory = this.#directoryOf(log)
    logger.error(
      { event: 'replica-diverged', partition: log.folder, committedEnd: log.committedEnd },
      `${log.path} contains committed records that its leader lacks. Another node probably voted with an outdated copy of its data directory. This replica will be replaced, and its directory renamed and kept`,
    )
    quorum.replicas.remove(replica)
    directory.markLost(log, { hasDiverged: true })
    directory.checkpoint().catch(() => {}) // otherwise, the next start finds the difference again
    const partition = partitions.find(log.topic, log.partition)
    if (log.topic === METADATA_TOPIC) metadataRepair().stop(DIVERGED)
    else if (partition?.replica === replica) this.#holdBack(partition)
  }

  #holdBack(partition: Partition): void {
    this.#options.quorum.replicas.remove(partition.replica)
    this.#held.add(partition)
    this.#settleSoon()
  }

  #settleSoon(): void {
    if (!this.#settling || this.#isDue) return
    this.#isDue = true
    const { clock } = this.#options
    const again = async () => {
      await nextTurn(clock)
      this.#isDue = false
      if (!this.#isClosed) await this.#settle()
    }
    this.#settling = this.#settling.then(again).catch(async () => {
      await pause(clock, RETRY_MS, 'lost-replicas') // perhaps the disk is full
      this.#settleSoon()
    })
  }

  /** Lets the only copies go on, and reports the others. */
  async #settle(): Promise<void> {
    const { directories, metadata, partitions, register } = this.#options
    const rolledBack = directories.filter(isRolledBack)
    // A directory that has gone back lacks the newer replicas. They are lost too, and need a log to say so.
    if (rolledBack.length > 0) await Promise.all(Array.from(metadata.topics, topic => partitions.open(topic)))
    for (const directory of rolledBack) {
      for (const log of directory.logs) if (log.topic !== METADATA_TOPIC) directory.markLost(log)
      directory.rollback.isPending = undefined
    }
    const held = [...this.#held].filter(({ log }) => !log.isClosed)
    const sole = new Set(held.filter(partition => this.#mayGoOn(partition)))
    const lost = held.filter(partition => !sole.has(partition))
    for (const { log, replica } of sole) {
      if (rolledBack.includes(this.#directoryOf(log)))
        replica.requireJump(log.endOffset, { isIncomplete: true })
      this.#directoryOf(log).forgive(log.identity)
    }
    const changed = new Set([...rolledBack, ...Array.from(sole, ({ log }) => this.#directoryOf(log))])
    await Promise.all(Array.from(changed, directory => directory.isOffline || directory.checkpoint()))
    for (const partition of held) {
      if (this.#directoryOf(partition.log).rollback.isPending || !this.#held.delete(partition)) continue
      this.#reported.delete(partition)
      if (sole.has(partition)) partitions.admit(partition)
      else this.#reported.set(partition, { isVoting: false })
    }
    for (const some of [this.#held, this.#reported])
      for (const partition of some.keys()) if (partition.log.isClosed) some.delete(partition)
    this.#announce(lost)
    await register()
  }

  #announce(lost: readonly Partition[]): void {
    if (lost.length === 0) return
    const names = lost.map(({ log }) => log.folder)
    const subject = lost.length === 1 ? names[0] : `${names[0]} and ${lost.length - 1} other partitions`
    this.#options.logger.warn(
      { event: 'replicas-lost', count: lost.length, partitions: names.slice(0, 10) },
      `this node has lost its replica of ${subject}, and will rebuild it from the other replicas. If too few of them remain, run \`loggerhead cluster health\` to see what to do`,
    )
  }

  /** Deletes each damaged folder as soon as its partition is whole again. */
  async #removeBroken(): Promise<void> {
    if (this.#isCleaning) return
    this.#isCleaning = true
    const { directories, clock } = this.#options
    const mayGo = (topicId: Buffer, index: number) => this.#isWhole(topicId.toString('base64url'), index)
    for (let isLeft = true; isLeft;) {
      await pause(clock, RETRY_MS, 'broken-folders')
      if (this.#isClosed) return
      const left = directories.map(one => one.removeBroken(mayGo).catch(() => !one.isOffline))
      isLeft = (await Promise.all(left)).includes(true) || this.#reported.size > 0
      isLeft ||= !this.#options.metadataRepair().isWhole
    }
    this.#isCleaning = false
  }

  /** Has the metadata log replaced, because a read has found damage in it. */
  replaceDamagedMetadata(): void {
    this.#options.metadataRepair().replaceDamaged()
    void this.#removeBroken()
  }

  #isWhole(topicId: string, index: number): boolean {
    const { metadata, metadataRepair } = this.#options
    const image = metadata.findTopicById(topicId)?.partitions[index]
    if (!image) return metadataRepair().isWhole // the metadata log itself, or a deleted topic
    return !isReassigning(image) && !image.voters.some(one => metadata.needsRebuild(one, topicId, index))
  }

  #mayGoOn(partition: Partition): boolean {
    const image = this.#imageOf(partition)
    return image !== undefined && replicasOf(image).length === 1 && !partition.log.damage
  }

  #imageOf({ topicId, index }: Partition): PartitionImage | undefined {
    return this.#options.metadata.findTopicById(topicId)?.partitions[index]
  }

  #directoryOf({ root }: PartitionLog): LogDirectory {
    return this.#options.directories.find(one => one.root === root)!
  }
}

function isRolledBack({ rollback }: LogDirectory): boolean {
  return rollback.isPending === true
}

/** Returns a function that tells whether the metadata lists a voter of a partition as lost. */
export function isLostIn(metadata: MetadataImage): QuorumOptions['isLost'] {
  return (group, id) => {
    if (!metadata.hasLostReplicas) return false
    const topicId = group.topicId.toString('base64url')
    const voters = metadata.findTopicById(topicId)?.partitions[group.partition]?.voters ?? []
    return voters.some(one => replicaIdOf(one) === id && metadata.isLost(one, topicId, group.partition))
  }
}
