/**
 * Moves partitions between the log directories of this node, one at a time, while clients use them.
 *
 * Most of the partition's folder is copied while clients continue to append. Then appends are paused. During
 * the pause, the rest is copied, the other directory opens the copy, and a record in the metadata log names
 * the new directory.
 *
 * The move is complete when that record is durable. If the broker restarts earlier, it deletes the copy. If
 * it restarts later, it deletes the old folder. In a cluster, only the other nodes may know which is
 * the case, so a node that finds a copy with `isMoving` starts late (`startup.ts`). See
 * docs/decisions/durability.md.
 *
 * Invariant: while the metadata may name either directory, both copies have `isMoving` on disk.
 */
import type { Logger } from '../../base/logger.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import { CopyStoppedError, type ReplicaCopy } from '../../storage/directory/replica-copy.ts'
import type { LogIdentity } from '../../storage/journal/journal-entry.ts'
import type { OffsetAndEpoch } from '../../storage/log/replica-checkpoint.ts'
import type { Partition } from './partition.ts'

/** The move of a partition to another log directory. The move is queued or in progress. */
export interface ReplicaMove {
  readonly partition: Partition
  /** Directory to which the partition moves. */
  readonly directory: LogDirectory
  readonly sizeBytes: number
  /** Number of offsets that still have to be copied. */
  readonly offsetLag: number
}

export interface ReplicaMovesOptions {
  directories: readonly LogDirectory[]
  logger: Logger
  /** Returns the place of the newest record in the metadata log. */
  newestRecord: () => OffsetAndEpoch | undefined
  /**
   * Records in the metadata log that the partition has moved from one directory to another. Rejects with
   * `UnknownOutcomeError` if it is unknown whether this record was stored.
   */
  commit: (partition: Partition, from: LogDirectory, to: LogDirectory) => Promise<void>
  /** Called when the partition has switched to the log in the other directory. */
  onMoved: (partition: Partition) => void
}

/**
 * Thrown if writing to the metadata log has failed, and it is unknown whether the log names the new
 * directory. Only the next start can tell.
 */
export class UnknownOutcomeError extends Error {
  override name = 'UnknownOutcomeError'
}

/** Appends are paused for the rest of the copy when at most this many bytes are left to copy. */
const FINAL_BYTES = 1 << 20

interface Move {
  readonly partition: Partition
  readonly directory: LogDirectory
  copy: ReplicaCopy | undefined
  isStopped: boolean
}

/** The queue of partitions that are to be moved to another log directory. */
export class ReplicaMoves {
  readonly #options: ReplicaMovesOptions
  /** The moves in order of execution. The first of them is in progress. */
  readonly #moves = new Map<Partition, Move>()
  #running: Promise<void> | undefined
  #isClosed = false

  constructor(options: ReplicaMovesOptions) {
    this.#options = options
  }

  /** Number of moves in progress or queued. */
  get count(): number {
    return this.#moves.size
  }

  /** Yields the move in progress and the queued moves. */
  *[Symbol.iterator](): Iterator<ReplicaMove> {
    for (const { partition, directory, copy, isStopped } of this.#moves.values()) {
      const { log } = partition
      if (isStopped || log.isClosed || log.root === directory.root) continue
      const offsetLag = Math.max(0, log.endOffset - (copy?.endOffset ?? log.startOffset))
      yield { partition, directory, sizeBytes: copy?.sizeBytes ?? 0, offsetLag }
    }
  }

  /**
   * Queues a move. Throws if the partition cannot be moved. Does nothing if the partition is already in that
   * directory.
   */
  begin(partition: Partition, directory: LogDirectory): void {
    partition.log.requireUsable()
    if (directory.isOffline) throw new KafkaError('KAFKA_STORAGE_ERROR', `${directory.root} is offline`)
    const present = this.#moves.get(partition)
    if (this.#isClosed || (present?.directory === directory && !present.isStopped)) return
    if (present) stop(present)
    else if (partition.log.root === directory.root) return
    // If a move to another directory is in progress, it may be too late to stop this move. A move back to the
    // present directory is therefore queued too.
    this.#moves.set(partition, { partition, directory, copy: undefined, isStopped: false })
    this.#running ??= this.#runAll()
  }

  /** Stops all moves. Resolves when no move is in progress. */
  async close(): Promise<void> {
    this.#isClosed = true
    for (const move of this.#moves.values()) stop(move)
    await this.#running
  }

  async #runAll(): Promise<void> {
    for (let [move] = this.#moves.values(); move; [move] = this.#moves.values()) {
      await this.#run(move).catch(error => this.#report(move!, error))
      if (this.#moves.get(move.partition) === move) this.#moves.delete(move.partition)
    }
    this.#running = undefined
  }

  async #run(move: Move): Promise<void> {
    const { partition, directory } = move
    const { log } = partition
    const source = this.#options.directories.find(one => one.findLog(log.identity) === log)
    if (move.isStopped || !source || source === directory) return
    log.pin()
    try {
      // Waits until a running compaction or deletion has finished its changes to the log's files.
      await log.takeTurn(async () => {})
      await this.#copy(move, source)
    } finally {
      log.unpin()
    }
    const fields = { event: 'replica-moved', partition: log.folder, from: source.root, to: directory.root }
    this.#options.logger.info(fields, `moved ${log.folder} to ${directory.root}`)
    await source
      .removeLog(log.identity, this.#options.newestRecord())
      .catch(error => this.#reportLeftover(source, log.folder, error))
  }

  async #copy(move: Move, source: LogDirectory): Promise<void> {
    const { partition, directory } = move
    const { identity } = partition.log
    const copy = await directory.beginCopy(partition.log)
    move.copy = copy
    if (move.isStopped) copy.stop()
    try {
      while ((await copy.catchUp()) > FINAL_BYTES);
      await source.catalogue.beginMove(identity)
      await partition.whileQuiet(() => this.#swap(move, copy, source))
    } catch (error) {
      // After an unknown outcome, also that of an earlier move, the log is damaged and must keep its mark.
      if (!partition.log.damage) this.#end(source, identity)
      await copy.discard().catch(() => {}) // if this fails, the next start deletes the copy
      throw error
    }
  }

  async #swap({ partition, directory }: Move, copy: ReplicaCopy, source: LogDirectory): Promise<void> {
    const { log } = partition
    // If the next start finds older metadata than this, it keeps both replicas.
    const replica = { ...(await source.completeLog(log)), addedAt: this.#options.newestRecord() }
    await copy.finish(replica)
    const moved = await directory.adoptLog(replica, copy, log.settings)
    try {
      await this.#options.commit(partition, source, directory)
    } catch (error) {
      // If it is unknown whether the metadata log names the new directory, both replicas are kept, and the
      // partition accepts no appends. The next start chooses one of the replicas.
      if (error instanceof UnknownOutcomeError) log.markDamaged(error)
      else await directory.removeLog(log.identity)
      throw error
    }
    this.#end(directory, log.identity)
    moved.configure(log.settings) // the settings may have changed during the copy
    partition.moveTo(directory, moved)
    this.#options.onMoved(partition)
  }

  /**
   * Nothing waits for this write, because the partition must use the right log before the metadata changes
   * again. If the write fails, the directory goes offline, and reports the error itself.
   */
  #end(home: LogDirectory, identity: LogIdentity): void {
    home.catalogue.endMove(identity, this.#options.newestRecord()).catch(() => {})
  }

  #reportLeftover(source: LogDirectory, name: string, error: unknown): void {
    this.#options.logger.warn(
      { event: 'replica-leftover', directory: source.root, partition: name, error: String(error) },
      `${source.root}/${name} is no longer used; it will be removed at the next startup`,
    )
  }

  #report({ partition, directory }: Move, error: unknown): void {
    if (error instanceof CopyStoppedError || partition.log.isClosed || this.#isClosed) return
    const { folder: name, root } = partition.log
    this.#options.logger.error(
      { event: 'replica-move-failed', partition: name, from: root, to: directory.root, error: String(error) },
      `could not move ${name} to ${directory.root}: ${String(error)}`,
    )
  }
}

function stop(move: Move): void {
  move.isStopped = true
  move.copy?.stop()
}
