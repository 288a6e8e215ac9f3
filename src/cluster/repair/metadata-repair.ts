/**
 * Replaces this broker's copy of the metadata log if it is damaged, or may have forgotten something.
 *
 * The broker then introduces itself under a new name, as if it had a new disk. The controller removes the old
 * voter and adds a learner (`metadata-voters`). `lost-replicas` does the same for partitions.
 *
 * Compaction keeps the record of a deletion until all replicas have it. That does not protect a broker which
 * was removed meanwhile, or whose folder has gone back. It would keep deleted topics, settings and rights.
 * So such a broker goes on with its old metadata only if the controller still has every later record.
 *
 * Invariants:
 * - A lost copy is neither replayed nor used in an election.
 * - It stays until a controller and one more broker are in sync. Until then, `cluster recover --data` may
 *   need it. A damaged copy even stays until the new one votes. If the controller stays alone, as it does
 *   after a recovery, the lost copy is renamed and kept for good.
 * - The new name is durable before the old copy goes, so an empty log never votes under the old name.
 * - A damaged copy that votes is given up only with the leader's leave, which one voter has at a time.
 */
import type { BackgroundTask, BackgroundTasks } from '../../base/background-tasks.ts'
import type { Clock } from '../../base/clock.ts'
import { CorruptionError } from '../../base/disk.ts'
import type { Logger } from '../../base/logger.ts'
import type { Random } from '../../base/random.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { METADATA_TOPIC } from '../../protocol/internal/topic-names.ts'
import { peerMethod } from '../../protocol/peer-method.ts'
import { newUuid } from '../../protocol/uuid.ts'
import { DataFolderError } from '../../storage/directory/data-folder.ts'
import { LOST_DIRECTORY } from '../../storage/directory/folder-identity.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import { isDamaged } from '../../storage/directory/offline-log.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { NO_HARD_STATE } from '../../storage/log/replica-checkpoint.ts'
import { hasIntendedRole } from '../membership/metadata-voters.ts'
import type { Quorum } from '../membership/quorum.ts'
import type { MetadataImage } from '../metadata/metadata-image.ts'
import { METADATA_LOG, type MetadataLog } from '../metadata/metadata-log.ts'
import type { Replica } from '../replica/replica.ts'
import { metadataReplicaId, nodeOf } from '../replica/replica-id.ts'

export interface MetadataRepairOptions {
  nodeId: number
  /** The directory with the metadata log. */
  holder: LogDirectory
  quorum: Quorum
  metadata: MetadataImage
  clock: Clock
  tasks: BackgroundTasks
  random: Random
  logger: Logger
  /** Continues with an empty log, whose replica has the new name. */
  onNewLog: (log: PartitionLog) => void
  /** Called if the broker cannot continue. */
  onFailure: (error: Error) => void
}

const INTERVAL_MS = 100
/** Checks after which a controller without followers in sync is taken for the only voter. */
const LONE_CHECKS = 20
const ASK_TIMEOUT_MS = 5_000
/** A voter that still takes part this long after its leave has not used it. */
const LEAVE_MS = 60_000

/** Asks the leader of the metadata log whether the others can do without a voter. */
const mayLeaveMethod = peerMethod<{ id: string }, boolean>('repair.mayLeave', { idempotency: 'idempotent' })

export class MetadataRepair {
  readonly #options: MetadataRepairOptions
  #replica: Replica | undefined
  /** The id under which the next copy votes. Undefined unless the present copy is lost. */
  #nextId: string | undefined
  #isDamaged = false
  /** Whether this process has replayed a copy that has gone back. */
  #hasGoneBack = false
  readonly #task: BackgroundTask
  /** Number of checks in a row at which only the controller was in sync. */
  #loneChecks = 0
  /** On the leader: the voter that was last allowed to give up its copy. */
  #leave: { readonly id: string; readonly untilMs: number } | undefined
  /** On the leader: the time from which no leave of an earlier term can still be on its way. */
  #grantsFrom = { term: -1, atMs: 0 }

  constructor(options: MetadataRepairOptions) {
    this.#options = options
    const backoff = { minMs: INTERVAL_MS, maxMs: INTERVAL_MS }
    this.#task = options.tasks.create('metadata-repair', { backoff }, async () => {
      // A request from the time of the last run must not replace the new log.
      if (!this.isLost && !this.#isDamaged) return undefined
      return (await this.#replace()) ? undefined : INTERVAL_MS
    })
    options.quorum.peers.handle(mayLeaveMethod, ({ id }) => this.#grantLeave(id))
    options.quorum.onIntroduced.subscribe(nodeId => this.#findRemoval(nodeId))
    options.quorum.replicas.onGap.subscribe(replica => {
      options.quorum.replicas.remove(replica)
      options.holder.markLost(replica.log)
      this.stop('has metadata that is too old to be brought up to date')
    })
  }

  get isLost(): boolean {
    return this.#nextId !== undefined
  }

  /** Whether the copy is intact, and votes or observes. */
  get isWhole(): boolean {
    const replica = this.#replica
    return (
      !this.isLost &&
      !this.#isDamaged &&
      replica !== undefined &&
      hasIntendedRole(replica, this.#options.metadata)
    )
  }

  /**
   * Finds out at the start whether the log is lost. `followedTo` is the newest record that a log directory
   * has followed, or −1.
   */
  inspect(log: PartitionLog, followedTo: number): void {
    const { holder, random } = this.#options
    const { members } = holder.hardStateOf(METADATA_LOG).voters
    const hasLostVotes = holder.rollback.isPending && members.length === 0 && log.endOffset > 0
    const hasForgotten = holder.lossOf(METADATA_LOG) || hasLostVotes || followedTo >= log.endOffset
    if (!hasForgotten && !isDamaged(log)) return
    const isEmpty = members.length === 0 && log.endOffset === 0 && !log.damage
    if (!isEmpty && !this.#isSole(members)) {
      this.#lose(log, log.damage?.message ?? 'it may be missing records or votes that it acknowledged')
      return
    }
    holder.forgive(METADATA_LOG)
    if (!isEmpty) return
    holder.rollback.voterId = newUuid(random)
    if (followedTo >= 0) holder.metadataIn = LOST_DIRECTORY
  }

  /** Replays the log as `MetadataLog.load` does. Returns undefined if the log is lost. */
  async load(metadataLog: MetadataLog, followedTo: number): Promise<ReadonlySet<string> | undefined> {
    const { replica } = metadataLog
    this.#replica = replica
    try {
      if (!this.isLost) return await metadataLog.load(followedTo)
    } catch (error) {
      const isDamage =
        error instanceof CorruptionError ||
        (error instanceof KafkaError && error.error === 'KAFKA_STORAGE_ERROR')
      if (!isDamage || this.#isSole(replica.voters.members)) throw error
      this.#isDamaged = true
      this.#lose(replica.log, error.message)
    }
    replica.isSuspended = true
    return undefined
  }

  /** Called with each replica that begins to take part, or would if it were not lost. */
  watch(replica: Replica): void {
    const { place } = this.#options.metadata
    this.#replica = replica
    if (this.#hasGoneBack && place) replica.gaplessFrom = place.offset + 1
    if (this.isLost) this.#task.schedule(INTERVAL_MS)
  }

  /** Notices if the cluster has removed this broker, according to the introduction of another one. */
  #findRemoval(nodeId: number): void {
    const replica = this.#replica!
    const { voters } = this.#options.quorum.introduced.get(nodeId)!
    if (!voters || voters.version <= replica.voters.version || replica.log.endOffset === 0) return
    if (![...voters.members, ...voters.learners].includes(replica.id))
      replica.gaplessFrom ??= replica.log.committedEnd
  }

  /** Called if a directory has gone back. */
  rollBack(directory: LogDirectory): void {
    const { holder } = this.#options
    const { log, voters } = this.#replica!
    if (this.isLost || directory !== holder) return
    holder.markLost(log)
    if (!this.#isSole(voters.members)) {
      this.#hasGoneBack = true
      this.#lose(log, 'it is an outdated copy')
      this.#task.schedule(INTERVAL_MS)
      return
    }
    // This broker has led the copy alone. With the same voters, the next start would do so again.
    this.#options.quorum.replicas.remove(this.#replica!)
    holder.changeHardState(METADATA_LOG, NO_HARD_STATE).catch(() => {}) // the checkpoint has it too
    this.stop('dates from when this node was the only one in its cluster')
  }

  /**
   * Stops a broker that has replayed records which the others do not have. The log must be marked as lost.
   */
  stop(reason: string): void {
    const { holder, onFailure } = this.#options
    const text = `${holder.root} ${reason}. Restart the node, and it will fetch the metadata from the other nodes. If the cluster then has no controller, see loggerhead cluster recover --help`
    const fail = () => onFailure(new DataFolderError(text))
    holder.checkpoint().then(fail, fail)
  }

  /** Has a log replaced in which a read has found damage. It votes until the others are a majority. */
  replaceDamaged(): void {
    this.#isDamaged = true
    this.#task.schedule(INTERVAL_MS)
  }

  close(): void {
    this.#task.stop()
  }

  #isSole(members: readonly string[]): boolean {
    return members.length === 1 && nodeOf(members[0]!) === this.#options.nodeId
  }

  #lose(log: PartitionLog, reason: string): void {
    const { nodeId, quorum, holder, random, logger } = this.#options
    this.#isDamaged ||= isDamaged(log)
    this.#nextId = newUuid(random)
    if (this.#replica) quorum.replicas.remove(this.#replica)
    quorum.introduceAs(metadataReplicaId(nodeId, this.#nextId))
    logger.warn(
      { event: 'metadata-lost', directory: holder.root, reason },
      `this node cannot use its copy of the metadata: ${reason}. It will fetch a new one as soon as the other nodes have a controller. If too few nodes have a complete copy, see loggerhead cluster recover --help`,
    )
  }

  /** Two damaged voters would otherwise each count on the other, and leave the log without a majority. */
  #grantLeave(id: string): boolean {
    if (!this.#replica?.isServing) return false
    const { voters, inSync, term } = this.#replica
    if (!voters.members.includes(id)) return true
    const [last, now] = [this.#leave, this.#options.clock.mono()]
    if (this.#grantsFrom.term !== term) this.#grantsFrom = { term, atMs: now + 2 * ASK_TIMEOUT_MS }
    if (now < this.#grantsFrom.atMs) return false
    if (last && last.id !== id && voters.members.includes(last.id) && now < last.untilMs) return false
    if (inSync.filter(nodeId => nodeId !== nodeOf(id)).length * 2 <= voters.members.length) return false
    this.#leave = { id, untilMs: now + LEAVE_MS }
    return true
  }

  /** Begins with an empty log, if the others can fill it. Returns whether it has. */
  async #replace(): Promise<boolean> {
    const { nodeId, quorum, holder, onNewLog } = this.#options
    const { id, log } = this.#replica!
    const leader = quorum.replicas.leaders.find(METADATA_LOG)
    const others = leader?.inSync.filter(one => one !== nodeId).length ?? 0
    this.#loneChecks = others === 1 ? this.#loneChecks + 1 : 0
    const isLone = this.isLost && this.#loneChecks >= LONE_CHECKS
    if (!isLone && others < 2) return false
    if (!this.isLost) {
      const asking = quorum.peers.call(leader!.nodeId, mayLeaveMethod, { id }, { timeoutMs: ASK_TIMEOUT_MS })
      if (!(await asking.catch(() => false)) || this.#task.isStopped) return false
    }
    if (!this.isLost) this.#lose(log, 'it is corrupt')
    if (!log.isClosed) holder.markLost(log)
    holder.rollback.voterId = this.#nextId
    holder.metadataIn = LOST_DIRECTORY // the next start must not act on old records; see `hasLostMetadata`
    await holder.checkpoint()
    const isStray = isLone || holder.lossOf(METADATA_LOG)?.hasDiverged
    const keepAs = isStray ? 'stray' : this.#isDamaged ? 'broken' : undefined
    await holder.removeLog(METADATA_LOG, undefined, keepAs)
    const next = await holder.openLog(METADATA_LOG, METADATA_TOPIC, log.settings)
    this.#nextId = undefined
    this.#isDamaged = false
    if (!this.#task.isStopped) onNewLog(next)
    return true
  }
}
