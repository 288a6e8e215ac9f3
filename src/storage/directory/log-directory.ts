/**
 * One log directory: its partition logs, their journal, their checkpoint, and the catalogue of its replicas.
 *
 * A directory starts in three steps:
 *
 * 1. `open` reads the checkpoint and the journal.
 * 2. `openLog` recovers one log at a time. The metadata log comes first, because it says which other logs
 *    exist.
 * 3. `start` makes the recovered state durable. Only then are new entries written to the journal.
 *
 * Between 1 and 2, `settle` decides what becomes of each replica in the catalogue. A replica is removed only
 * if the metadata has recorded that it no longer belongs here: its topic was deleted, or it has moved to
 * another directory. A replica that the metadata does not know is kept, but nobody can use it. If a new topic
 * gets the same name, the folder of the unknown replica is renamed.
 */
import { alignedDelay, type Timer } from '../../base/clock.ts'
import type { CorruptionError, Disk } from '../../base/disk.ts'
import { RetentionClock } from '../../base/retention-clock.ts'
import { forEachConcurrently, Semaphore } from '../../base/semaphore.ts'
import type { DecompressionLimits } from '../../protocol/compression.ts'
import { Decompressor } from '../../protocol/decompressor.ts'
import { FileHandles } from '../file-handles.ts'
import { Journal } from '../journal/journal.ts'
import { identityKey, type JournalEntry, type LogIdentity } from '../journal/journal-entry.ts'
import { JOURNAL_FOLDER, JournalFiles } from '../journal/journal-files.ts'
import { readLogStarts } from '../log/checkpoint-file.ts'
import type { LogEnvironment } from '../log/log-environment.ts'
import { KEEP_EVERYTHING, type LogSettings } from '../log/log-settings.ts'
import { PartitionLog } from '../log/partition-log.ts'
import { ReadAhead } from '../log/read-ahead.ts'
import { recoverLog } from '../log/recovery/recovery.ts'
import {
  guardedOf,
  newReplica,
  type OffsetAndEpoch,
  type ReplicaCheckpoint,
  type ReplicaHardState,
  type ReplicaLoss,
  replicaCountOf,
} from '../log/replica-checkpoint.ts'
import { folderName } from '../log/segment-names.ts'
import { LogSweep } from '../log/tail/log-sweep.ts'
import { SlabAllocator } from '../log/tail/slab-allocator.ts'
import { BackgroundWork } from './background-work.ts'
import type { BrokerRun, RollbackState } from './checkpoint.ts'
import { CheckpointWriter } from './checkpoint-writer.ts'
import { closeCleanly } from './clean-close.ts'
import {
  type DirectoryState,
  findKeptJournal,
  keepDamagedJournal,
  readDirectoryState,
} from './directory-state.ts'
import type { FolderIdentity } from './folder-identity.ts'
import { JournalEraser } from './journal-eraser.ts'
import { takeOffline, takeSharedOffline } from './offline-log.ts'
import { type KeptStage, PartitionFolders } from './partition-folders.ts'
import { releaseLog } from './release-log.ts'
import { ReplicaCatalogue } from './replica-catalogue.ts'
import { ReplicaCopy } from './replica-copy.ts'

export interface LogDirectoryOptions
  extends Pick<LogEnvironment, 'disk' | 'clock' | 'logger' | 'pool' | 'cache' | 'producers' | 'root'> {
  /** The broker's retention clock. Checkpoints store its time. Defaults to a new clock. */
  time?: RetentionClock
  /** 16 random bytes that identify the directory. */
  directoryId: Buffer
  /**
   * Returns the directory's present identity. The checkpoint stores a copy, from which a lost
   * `meta.properties` can be restored.
   */
  identity?: () => FolderIdentity
  /** True if the directory had its id before this start. Without a checkpoint, it has then lost its votes. */
  wasUsed?: boolean
  /** True in a cluster. A damaged journal then makes all replicas count as lost, instead of being refused. */
  toleratesDamage?: boolean
  journalBytes: number
  openFilesMax?: number
  decompressionLimits?: DecompressionLimits
  /**
   * If at least this many bytes of a log are waiting to be written, they are written directly to its segment
   * instead of the journal.
   */
  directBytes?: number
  /** Called once if writing to the directory fails. All logs of the directory are then offline. */
  onOffline: (error: Error) => void
}

/**
 * The decision about a replica at startup. `serve`: the metadata lists it here. `remove`: the metadata has
 * recorded that it no longer belongs here. `keep`: the metadata is too old to know. `wait`: the
 * broker has yet to get the metadata from the others. `stray`: it no longer belongs here, but may have
 * records that no other replica has.
 */
export type ReplicaDisposition = 'serve' | 'keep' | 'remove' | 'wait' | 'stray'

const JOURNAL_FILES_MAX = 8
const SWEEP_MS = 500
/** Maximum number of unknown logs that are recovered at the same time. */
const CONCURRENT_OPENS = 16
/**
 * Default of `directBytes`. Appends of about this size or more are faster if they are written directly to
 * their segment. Smaller appends are faster through the journal, where all partitions share one sync.
 */
const DIRECT_BYTES = 128 << 10

/** Manages the logs of one directory: opens, adds and removes logs, and writes checkpoints. */
export class LogDirectory {
  readonly root: string
  /** The directory's id as the metadata writes it, in base64url. */
  readonly directoryId: string
  readonly #options: LogDirectoryOptions
  readonly #environment: LogEnvironment
  readonly #logs = new Map<string, PartitionLog>()
  readonly #sweep: LogSweep
  readonly #catalogue: ReplicaCatalogue
  readonly #entries: Map<string, JournalEntry[]>
  readonly #isClean: boolean
  /** True if the directory was in use before this start. */
  readonly #hadCheckpoint: boolean
  readonly #isRestored: boolean
  readonly #files: JournalFiles
  readonly journal: Journal
  readonly #eraser: JournalEraser
  readonly #checkpoints: CheckpointWriter
  readonly #folders: PartitionFolders
  readonly #background: BackgroundWork
  /**
   * Pending removals and moves of partition folders, by folder name in lower case. When a promise has
   * settled, its folder name can be used again.
   */
  readonly #busyFolders = new Map<string, Promise<void>>()
  /** Replicas that the metadata does not know, by folder name. */
  readonly #unknown = new Map<string, ReplicaCheckpoint>()
  /**
   * Id of the log directory that contains the metadata log. It is stored in the checkpoint, so that the next
   * start notices if that directory is missing. Undefined in a new directory.
   */
  metadataIn: string | undefined
  /**
   * Newest term of the metadata log that this directory knows; −1 if there is none. If the metadata log is
   * restored from an old copy, it continues in a newer term than this.
   */
  metadataTerm: number
  /** Stored in the checkpoint. */
  readonly rollback: RollbackState
  /** Stored in the checkpoint. */
  runs: readonly BrokerRun[] | undefined
  /** True if the checkpoint or frames of the journal were missing. Each replica then counts as lost. */
  readonly #hasForgotten: boolean
  /** The damage that this start has found in the journal. */
  readonly #journalDamage: CorruptionError | undefined
  /** Path of a damaged journal that the operator has not deleted yet. */
  #keptJournal: string | undefined
  /** True if the newest records of the metadata log may still have to arrive from other brokers. */
  followsOthers = false
  /**
   * Start offsets from Kafka's checkpoint file, by folder name. The file is read only if a log is opened that
   * is missing in Loggerhead's own checkpoint.
   */
  #logStarts: Promise<ReadonlyMap<string, number>> | undefined
  #sweepTimer: Timer | undefined
  #isStarted = false

  private constructor(
    options: LogDirectoryOptions,
    time: RetentionClock,
    { checkpoint, contents, lacksFrames }: DirectoryState,
  ) {
    const { disk, clock, logger, pool, cache, producers, root } = options
    this.root = root
    this.directoryId = options.directoryId.toString('base64url')
    this.#options = options
    this.#background = new BackgroundWork(logger, () => this.isOffline || this.#environment.isClosing)
    this.#folders = new PartitionFolders(disk, root, logger)
    this.#isClean = checkpoint?.isClean ?? false
    if (checkpoint && !checkpoint.isClean) {
      const text = `${root} was not shut down cleanly. No synced record is lost, unless the disk also corrupted its last writes`
      logger.info({ event: 'unclean-shutdown', directory: root }, text)
    }
    this.#hadCheckpoint = checkpoint !== undefined
    this.#isRestored = checkpoint?.isRestored ?? false
    this.metadataIn = checkpoint?.metadataIn
    this.metadataTerm = checkpoint?.metadataTerm ?? -1
    this.#hasForgotten = lacksFrames || (!checkpoint && options.wasUsed === true)
    this.rollback = { ...checkpoint?.rollback, ...(this.#hasForgotten && { isPending: true }) }
    this.#journalDamage = contents.damage
    this.runs = checkpoint?.runs
    this.#entries = contents.entries
    this.#catalogue = new ReplicaCatalogue(checkpoint, this.#entries)
    this.#files = new JournalFiles(disk, `${root}/${JOURNAL_FOLDER}`, {
      fileBytes: Math.ceil(options.journalBytes / JOURNAL_FILES_MAX),
      filesMax: JOURNAL_FILES_MAX,
      intact: contents.damage ? {} : contents.intact,
      used: contents.used,
      storeSizes: () => this.#checkpoints.storeJournalFiles(),
    })
    this.journal = new Journal({
      files: this.#files,
      clock,
      directoryTag: options.directoryId,
      nextSequence: contents.highestSequence + 1,
      onFailure: error => {
        for (const log of this.#logs.values()) log.dropTail()
        options.onOffline(error)
      },
      onPressure: () => this.#background.add(this.#checkpoints.request()),
    })
    this.#catalogue.writeTo(this.journal)
    this.#eraser = new JournalEraser(this.journal, this.#files, () => this.checkpoint())
    this.#environment = {
      disk,
      clock,
      logger,
      pool,
      cache,
      slabs: new SlabAllocator(pool),
      readAhead: new ReadAhead(),
      producers,
      decompressor: new Decompressor(options.clock, options.decompressionLimits),
      root,
      journal: this.journal,
      handles: new FileHandles(disk, options.openFilesMax),
      indexIntervalBytes: 4096,
      writeOuts: new Semaphore(1),
      directBytes: options.directBytes ?? DIRECT_BYTES,
      full: undefined,
      isClosing: false,
      fail: error => this.journal.fail(error),
      hasPeers: identity => replicaCountOf(this.hardStateOf(identity)) > 1,
      recordDirectBytes: bytes => {
        if (this.#checkpoints.recordDirectBytes(bytes)) this.#background.add(this.#checkpoints.request())
      },
    }
    this.#sweep = new LogSweep(this.#logs, cache)
    this.#checkpoints = new CheckpointWriter(
      disk,
      logger,
      root,
      () => ({
        ...time.save(),
        identity: options.identity?.(),
        followedTo: this.#catalogue.followedTo,
        metadataIn: this.metadataIn,
        metadataTerm: this.metadataTerm,
        rollback: { ...this.rollback },
        journalFiles: this.#files.sizes,
        runs: this.runs,
      }),
      this.journal,
      () => this.#logs.values(),
      this.#catalogue,
      this.#environment.handles.max,
    )
  }

  /** Reads the checkpoint and the journal. Throws CorruptionError as `readDirectoryState` does. */
  static async open(options: LogDirectoryOptions): Promise<LogDirectory> {
    const { disk, root, directoryId, toleratesDamage } = options
    const state = await readDirectoryState(disk, root, directoryId, toleratesDamage)
    const { time = new RetentionClock(options.clock) } = options
    if (state.checkpoint?.timeMs !== undefined)
      time.resumeFrom(state.checkpoint.timeMs, state.checkpoint.clockHistory)
    const directory = new LogDirectory(options, time, state)
    await directory.#folders.detectCaseFolding(JOURNAL_FOLDER)
    await directory.#folders.findStrays()
    return directory
  }

  get logs(): Iterable<PartitionLog> {
    return this.#logs.values()
  }

  get logCount(): number {
    return this.#logs.size
  }

  get environment(): LogEnvironment {
    return this.#environment
  }

  /**
   * True if the disk treats `Orders` and `orders` as the same name. The directory can then hold only one of
   * these two topics.
   */
  get ignoresCase(): boolean {
    return this.#folders.ignoresCase
  }

  /** A warning for the operator after the journal was damaged. Otherwise undefined. */
  get problem(): string | undefined {
    const path = this.#keptJournal
    return (
      path &&
      `${path} is a corrupt journal: partitions without other replicas may have lost their newest records. Delete it to clear this warning`
    )
  }

  get isOffline(): boolean {
    return this.journal.failure !== undefined
  }

  /** The entries of the replicas. They describe the files as of the last checkpoint. */
  get catalogue(): Pick<
    ReplicaCatalogue,
    'find' | 'set' | 'changeJump' | 'beginMove' | 'endMove' | 'skipTermsTo'
  > {
    return this.#catalogue
  }

  /** The replicas in the catalogue that are not being removed, whether or not their logs are open. */
  get replicas(): Iterable<ReplicaCheckpoint> {
    return [...this.#catalogue.replicas].filter(one => !this.#catalogue.isRemoved(one))
  }

  /** Offset of the newest metadata record that this directory has followed; see `ReplicaCatalogue`. */
  get followedTo(): number {
    return this.#catalogue.followedTo
  }

  /** Returns what a replica of this directory must remember to take part in elections. */
  hardStateOf(identity: LogIdentity): ReplicaHardState {
    return this.#catalogue.hardStateOf(identity)
  }

  /** Changes what a replica must remember. Resolves when this is durable. */
  changeHardState(identity: LogIdentity, state: ReplicaHardState): Promise<void> {
    return this.#catalogue.changeHardState(identity, state)
  }

  /**
   * Begins a leader epoch without an election. Only for directories that no broker serves, because the
   * replicas of a cluster must agree on their epochs.
   */
  async beginTerm(log: PartitionLog, increase = 1): Promise<void> {
    const state = this.hardStateOf(log.identity)
    const term = state.term + increase
    const termStart = { term, offset: log.endOffset }
    log.beginTerm(term)
    await this.changeHardState(log.identity, { ...state, term, vote: null, termStart })
  }

  /** Returns how much a replica still has, if it may have forgotten something; see `ReplicaCheckpoint`. */
  lossOf(identity: LogIdentity): ReplicaLoss | undefined {
    return this.#catalogue.find(identity)?.lost
  }

  /** Notes that a replica must not vote any more. The next checkpoint makes this durable. */
  markLost({ identity, term, endOffset }: PartitionLog, more?: Pick<ReplicaLoss, 'hasDiverged'>): void {
    this.#catalogue.setLoss(identity, { term, endOffset, ...this.lossOf(identity), ...more })
  }

  /** Undoes `markLost`. */
  forgive(identity: LogIdentity): void {
    this.#catalogue.setLoss(identity, undefined)
  }

  holds(identity: LogIdentity): boolean {
    return this.#catalogue.find(identity) !== undefined
  }

  findLog(identity: LogIdentity): PartitionLog | undefined {
    return this.#logs.get(identityKey(identity))
  }

  /**
   * Opens a log. If the directory already has the replica, its log is recovered. Otherwise the log starts
   * empty and without a folder.
   * `followed` is the newest record of the metadata log, which has decided that the replica belongs here.
   */
  async openLog(
    identity: LogIdentity,
    topic: string,
    settings: LogSettings,
    followed?: OffsetAndEpoch,
  ): Promise<PartitionLog> {
    const key = identityKey(identity)
    const folder = folderName(topic, identity.partition)
    await this.#busyFolders.get(folder.toLowerCase())?.catch(() => {})
    await this.#renameUnknown(folder, key)
    const known = this.#catalogue.find(identity)
    const isTaken = this.ignoresCase && (await this.#folders.isTaken(folder))
    if (!known?.hasFolder && !isTaken)
      await this.#freeFolder(folder, identity, { mayAdopt: known !== undefined || !this.#hadCheckpoint })
    if (!this.#isStarted && followed) await this.#folders.takeBack(folder, identity, topic)
    const replica = known ?? (await this.#findReplica(identity, topic))
    const isCatalogued = known !== undefined && !known.isUnread
    const entries = this.#entries.get(key) ?? []
    const recovered = await recoverLog(this.#environment, {
      folder,
      checkpoint: replica,
      isCatalogued,
      isClean: isCatalogued && this.#isClean && entries.length === 0 && !replica.known && !replica.restart,
      entries,
      settings,
      isTaken,
      isAlone: replicaCountOf(replica) <= 1,
    })
    const { state, damage, known: knownPlace } = recovered
    const log = new PartitionLog(this.#environment, identity, { topic, folder }, settings, state)
    // If `isDirty` is true, the next checkpoint covers the log. The journal files from which the log was
    // recovered can then be freed.
    const isUnread = state.hasFolder && !isCatalogued
    const isChanged =
      isUnread ||
      replica.restart ||
      state.endOffset !== replica.endOffset ||
      state.aborted.isDirty ||
      guardedOf(state)?.length !== replica.guarded?.length
    if (state.hasFolder && (!this.#isClean || isChanged)) log.markDirty()
    if (damage) takeOffline(log, damage, this.#options.logger)
    log.onSealable = () => this.#background.add(this.#checkpoints.seal(log))
    const term = Math.max(replica.term, state.newestEpoch)
    const { startOffset } = state
    const after: ReplicaCheckpoint = { ...replica, term, startOffset, known: damage && knownPlace }
    // At a start, the metadata lists the replica here. Metadata that ends earlier cannot know that.
    if (followed && (!known || !this.#isStarted)) after.addedAt = followed
    if (isUnread) Object.assign(after, { hasFolder: true, isUnread })
    if (this.#isStarted && !known)
      await this.#catalogue.add(after, { hasFiles: isUnread, waitsForRoom: true })
    else this.#catalogue.keep(after)
    if (this.#hasForgotten && !this.#isStarted) this.markLost(log)
    this.#logs.set(key, log)
    return log
  }

  /**
   * Describes a replica that is not in the catalogue. If its folder already has segments, the start offset
   * comes from Kafka's checkpoint file. That file has only names, so it may also mean an earlier topic.
   */
  async #findReplica(identity: LogIdentity, topic: string): Promise<ReplicaCheckpoint> {
    const replica = newReplica(identity, topic)
    const folder = folderName(topic, identity.partition)
    if (!(await this.#folders.hasSegments(folder))) return replica
    this.#logStarts ??= readLogStarts(this.#options.disk, this.root)
    return { ...replica, startOffset: (await this.#logStarts).get(folder) ?? 0 }
  }

  /** Called when the metadata turns out to list a replica that it did not know at the start. */
  claim(identity: LogIdentity): void {
    for (const [name, replica] of this.#unknown) {
      if (identityKey(replica) === identityKey(identity)) this.#unknown.delete(name)
    }
  }

  /**
   * Decides about the replicas that `settle` has kept, once the metadata is current and the logs are open.
   * `followed` is the newest record of the metadata log.
   */
  async settleUnknown(
    fateOf: (replica: ReplicaCheckpoint) => ReplicaDisposition,
    followed: () => OffsetAndEpoch | undefined,
  ): Promise<void> {
    for (const [name, replica] of [...this.#unknown]) {
      const fate = fateOf(replica)
      if (fate === 'keep') this.#folders.warnOfUnknown(replica)
      if (fate !== 'remove' && fate !== 'stray') continue
      this.#unknown.delete(name)
      await this.removeLog(replica, followed(), fate === 'stray' ? fate : undefined)
    }
  }

  /**
   * Decides what becomes of the replicas that are not open yet. Called before the replicas to serve are
   * opened.
   */
  async settle(fateOf: (replica: ReplicaCheckpoint) => ReplicaDisposition): Promise<void> {
    const unopened = [...this.#catalogue.replicas].filter(
      one => !this.findLog(one) && !this.#catalogue.isRemoved(one),
    )
    for (const one of unopened) if (fateOf(one) === 'remove') this.#catalogue.markRemoved(one)
    const isKept = (fate: ReplicaDisposition) =>
      fate === 'wait' || fate === 'stray' || (fate === 'keep' && !this.#isRestored)
    const kept = unopened.filter(one => isKept(fateOf(one)))
    await forEachConcurrently(CONCURRENT_OPENS, kept, replica => this.#keepUnknown(replica))
  }

  /** Makes the recovered state durable, and allows appends. Removes the replicas that do not belong here. */
  async start(): Promise<void> {
    try {
      await this.#settleUnopened()
      await this.#begin()
      this.#catalogue.endStart()
    } catch (error) {
      this.#catalogue.endStart(error)
      throw error
    }
  }

  async #settleUnopened(): Promise<void> {
    for (const replica of [...this.#catalogue.replicas]) {
      if (this.findLog(replica)) continue
      if (this.#catalogue.isRemoved(replica) || this.#isRestored) await this.#removeLeftover(replica)
      else await this.#keepUnknown(replica)
    }
  }

  /**
   * Opens a replica that the metadata does not know, but has not removed either. Otherwise, records that only
   * the journal has would be lost.
   */
  async #keepUnknown(replica: ReplicaCheckpoint): Promise<void> {
    const path = `${this.root}/${folderName(replica.topic, replica.partition)}`
    const hasEntries = (this.#entries.get(identityKey(replica)) ?? []).length > 0
    // A replica without records has no folder. But it may have voted.
    const mayHaveVoted = this.followsOthers && !replica.hasFolder
    if (!hasEntries && !mayHaveVoted && !(await this.#options.disk.exists(path))) {
      // A crash has interrupted `#renameUnknown`, or the operator has removed the folder.
      this.#catalogue.delete(replica)
      return
    }
    const { folder, hasFolder } = await this.openLog(replica, replica.topic, KEEP_EVERYTHING)
    if (hasFolder) this.#folders.recordName(folder)
    this.#unknown.set(this.#nameOnDisk(folder), replica)
  }

  /**
   * Renames the folder of an unknown replica, because another replica needs the name. Recovery has written
   * all records of the unknown replica to its own files, and nothing was appended since.
   */
  async #renameUnknown(folder: string, wantedBy?: string): Promise<void> {
    const name = this.#nameOnDisk(folder)
    const replica = this.#unknown.get(name)
    if (!replica || identityKey(replica) === wantedBy) return
    this.#unknown.delete(name)
    await this.#whileBusy(folder, this.#closeUnknown(replica))
  }

  /** Returns the name under which the disk finds a folder. */
  #nameOnDisk(folder: string): string {
    return this.ignoresCase ? folder.toLowerCase() : folder
  }

  async #closeUnknown(replica: ReplicaCheckpoint): Promise<void> {
    const log = this.findLog(replica)!
    this.#logs.delete(identityKey(replica))
    log.close()
    await releaseLog(log, this.#environment.handles)
    await this.#folders.keepStray(log.folder, replica)
    this.#catalogue.delete(replica)
    if (this.#isStarted) await this.checkpoint()
  }

  async #begin(): Promise<void> {
    this.#entries.clear()
    this.#catalogue.beginStart()
    await this.#checkpoints.request()
    if (this.#journalDamage) await keepDamagedJournal(this.#options, this.#journalDamage)
    this.#keptJournal = await findKeptJournal(this.#options.disk, this.root)
    await this.#files.open()
    await this.#folders.detectCaseFolding(JOURNAL_FOLDER)
    this.#folders.forgetNames()
    if (this.ignoresCase) takeSharedOffline(this.#logs.values(), this.#options.logger)
    this.#isStarted = true
    await this.#folders.removeFutures()
    await this.#folders.removeDeleted()
    this.#scheduleSweep()
  }

  /** Writes a checkpoint now. The next start then reads only what was written after the checkpoint. */
  checkpoint(): Promise<void> {
    return this.#checkpoints.request()
  }

  /**
   * Writes all acknowledged batches of a log to its own files, and syncs these files. After that, a copy of
   * the log's folder is a complete replica, which the returned checkpoint entry describes.
   */
  completeLog(log: PartitionLog): Promise<ReplicaCheckpoint> {
    return this.#checkpoints.complete(log)
  }

  /**
   * Begins to copy a log from another directory into this one. Writes a checkpoint first. Otherwise, if the
   * replica was in this directory before, the last checkpoint might still describe the old replica, and a
   * start after a crash would use this description for the new copy.
   */
  async beginCopy(log: PartitionLog): Promise<ReplicaCopy> {
    await this.checkpoint()
    return ReplicaCopy.begin(this.#options.disk, this.root, log)
  }

  /**
   * Adds a complete copy of a replica to this directory, and opens its log. If this fails, the copy is
   * removed.
   *
   * The replica belongs to this directory only after the metadata says so. If the broker restarts before
   * that, it removes the copy.
   */
  async adoptLog(
    replica: ReplicaCheckpoint,
    copy: ReplicaCopy,
    settings: LogSettings,
  ): Promise<PartitionLog> {
    const folder = folderName(replica.topic, replica.partition)
    await this.#renameUnknown(folder) // it may be another copy of the same replica
    try {
      await this.#busyFolders.get(folder.toLowerCase())?.catch(() => {})
      await this.#whileBusy(folder, this.#place(replica, copy, folder))
      const { topicId, partition, incarnation } = replica
      const log = await this.openLog({ topicId, partition, incarnation }, replica.topic, settings)
      if (!log.damage) return log
      await this.removeLog(replica)
      throw log.damage
    } catch (error) {
      // If this removal fails too, the next start removes the replica.
      if (this.holds(replica)) await this.#whileBusy(folder, this.#forget(replica)).catch(() => {})
      throw error
    }
  }

  async #place(replica: ReplicaCheckpoint, copy: ReplicaCopy, folder: string): Promise<void> {
    const isOpen = [...this.#logs.values()].some(log => log.folder === folder)
    if (isOpen || (await this.#folders.isTaken(folder)))
      throw new Error(`${this.root}/${folder} belongs to another topic`)
    await this.#freeFolder(folder, replica, { mustGo: true })
    await this.#catalogue.add(replica, { hasFiles: true, waitsForRoom: false })
    if (replica.hasFolder) await this.#folders.place(copy.folder, folder)
  }

  /**
   * Removes a replica and its folder. If the broker crashes during the removal, the next start completes it.
   * `followed` is the newest record of the metadata log, which has decided that the replica no longer belongs
   * here. With `keepAs`, the folder is renamed instead of deleted.
   */
  async removeLog(identity: LogIdentity, followed?: OffsetAndEpoch, keepAs?: KeptStage): Promise<void> {
    const key = identityKey(identity)
    const log = this.#logs.get(key)
    const replica = this.#catalogue.find(identity)
    if (!log || !replica) return
    this.#logs.delete(key)
    log.close()
    // The folder gets its new name first, because a start deletes the folder of a replica that was removed.
    const keep = async (stage: KeptStage) => {
      await releaseLog(log, this.#environment.handles)
      await this.#folders.keepDamaged(log.folder, replica, stage)
      await this.#forget(replica, undefined, followed)
    }
    await this.#whileBusy(
      log.folder,
      keepAs
        ? keep(keepAs)
        : this.#forget(replica, () => releaseLog(log, this.#environment.handles), followed),
    )
    this.journal.markDeleted(log.identity)
    this.#background.add(this.#folders.removeDeleted())
  }

  /** The folders that the last call of `removeBroken` has left. */
  get brokenPaths(): readonly string[] {
    return this.#folders.brokenPaths
  }

  /** Returns whether the folder of a log's predecessor is still kept as `broken`. */
  hasBroken({ identity, topic }: PartitionLog): Promise<boolean> {
    return this.#folders.hasBroken(identity, topic)
  }

  /**
   * Deletes the folders that `removeLog` has kept as `broken`, if they pass the test. Returns if any is left.
   */
  removeBroken(mayGo: (topicId: Buffer, partition: number) => boolean): Promise<boolean> {
    return this.#folders.removeBroken(mayGo)
  }

  async #whileBusy(folder: string, work: Promise<void>): Promise<void> {
    const key = folder.toLowerCase()
    this.#busyFolders.set(key, work)
    await work.finally(() => this.#busyFolders.delete(key))
  }

  /**
   * Removes the folder of a replica first, and its catalogue entry last. If the broker crashes in between,
   * the next start finds the entry and completes the removal.
   */
  async #forget(
    replica: ReplicaCheckpoint,
    closeFiles = async () => {},
    followed?: OffsetAndEpoch,
  ): Promise<void> {
    await this.#catalogue.beginRemoval(replica, followed)
    await closeFiles()
    await this.#folders.renameForDeletion(folderName(replica.topic, replica.partition), replica)
    this.#catalogue.delete(replica)
  }

  async close(): Promise<void> {
    if (this.#environment.isClosing) return
    this.#environment.isClosing = true
    this.#sweepTimer?.cancel()
    await this.#background.settle()
    await Promise.allSettled(this.#busyFolders.values())
    if (this.#isStarted && !this.isOffline)
      await closeCleanly(this.#environment, [...this.#logs.values()], this.#checkpoints)
    if (this.#isStarted) await this.journal.close()
    await this.#checkpoints.close()
    for (const log of this.#logs.values()) {
      log.close()
      log.producers.close()
    }
    this.#environment.readAhead.clear()
    await this.#environment.handles.closeAll()
  }

  /** Completes the removal of a replica that a crash has interrupted, so that its successor begins empty. */
  async finishRemoval(identity: LogIdentity): Promise<void> {
    const replica = this.#catalogue.find(identity)
    if (replica && !this.#isStarted && this.#catalogue.isRemoved(replica)) await this.#removeLeftover(replica)
  }

  async #removeLeftover(replica: ReplicaCheckpoint): Promise<void> {
    const folder = folderName(replica.topic, replica.partition)
    const isTaken = [...this.#logs.values()].some(log => log.folder === folder)
    // In a restored copy, the metadata may be older than the folder. The metadata then does not know the
    // topic, although nobody deleted it. The folder is therefore kept.
    if (!isTaken && this.#isRestored) await this.#folders.keepStray(folder, replica)
    else if (!isTaken) await this.#folders.renameForDeletion(folder, replica)
    this.#catalogue.delete(replica)
  }

  /**
   * Makes a folder name available for a replica. If another folder already has this name, that folder is
   * renamed or deleted.
   */
  #freeFolder(folder: string, identity: LogIdentity, may: { mayAdopt?: boolean; mustGo?: boolean }) {
    const findLeftover = (topicId: Buffer) =>
      [...this.#catalogue.replicas].find(
        one =>
          one.topicId.equals(topicId) &&
          one.partition === identity.partition &&
          !this.#logs.has(identityKey(one)) &&
          this.#catalogue.isRemoved(one),
      )
    return this.#folders.free(folder, identity, { ...may, findLeftover })
  }

  #scheduleSweep(): void {
    if (this.#environment.isClosing) return
    const sweep = () => {
      this.#background.add(this.#sweepOnce())
      this.#scheduleSweep()
    }
    const { clock } = this.#options
    this.#sweepTimer = clock.after(alignedDelay(clock, SWEEP_MS), sweep, 'log-sweep')
  }

  async #sweepOnce(): Promise<void> {
    const now = this.#options.clock.mono()
    this.#environment.readAhead.sweep()
    this.#environment.pool.trim(now)
    this.#background.add(this.#sweep.writeOut())
    this.#background.add(this.journal.witness())
    this.#background.add(this.#eraser.runIfDue(now, this.#environment.full !== undefined))
    await this.#sweep.syncDue(now, this.journal)
    // The journal requests a checkpoint when half of its files are full. If that checkpoint has failed, it is
    // repeated here.
    if (this.#files.isUnderPressure) await this.#checkpoints.request()
    if (this.#keptJournal && !(await this.#options.disk.exists(this.#keptJournal)))
      this.#keptJournal = await findKeptJournal(this.#options.disk, this.root)
    await this.#files.requirePresent().catch(error => this.#environment.isClosing || this.journal.fail(error))
  }
}

/** Returns the disk through which the files of a log directory are changed. */
export function diskOf(directories: readonly LogDirectory[], root: string): Disk {
  return directories.find(directory => directory.root === root)!.environment.disk
}
