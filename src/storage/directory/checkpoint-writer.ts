/**
 * Writes checkpoints of a log directory while appends continue.
 *
 * A checkpoint takes these steps:
 *
 * 1. Note the newest sequence number of the journal.
 * 2. For each changed log, note the end of the last acknowledged append, and sync the log's files up to
 *    there.
 * 3. Replace the checkpoint file.
 * 4. Free the journal's frames up to the noted sequence number.
 *
 * Only one checkpoint is written at a time. Requests that arrive in the meantime share the next checkpoint.
 */
import { type Disk, replaceFile } from '../../base/disk.ts'
import type { Logger } from '../../base/logger.ts'
import { forEachConcurrently, Semaphore } from '../../base/semaphore.ts'
import type { Journal } from '../journal/journal.ts'
import { formatOffsetCheckpoint } from '../log/checkpoint-file.ts'
import type { LogSegment } from '../log/log-segment.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import {
  beginningAt,
  guardedOf,
  inlineSnapshotOf,
  type ReplicaCheckpoint,
} from '../log/replica-checkpoint.ts'
import { segmentName } from '../log/segment-names.ts'
import { type DirectoryCheckpoint, writeCheckpoint } from './checkpoint.ts'
import type { ReplicaCatalogue } from './replica-catalogue.ts'

const LOGS_AT_ONCE = 4
/**
 * Fewer logs are synced at once if they have more than this, because the journal's write waits behind them.
 */
const SYNCING_BYTES_MAX = 1 << 20
/**
 * Number of logs that an urgent checkpoint processes at the same time. A checkpoint is urgent if the
 * directory is being opened or closed, if `DIRECT_BYTES_BETWEEN` bytes were written directly to segments, or
 * if it has `URGENT_LOGS_MIN` logs. It becomes urgent when appends fill the journal faster than it advances.
 *
 * Each log takes about a dozen small steps, and each step waits for the large writes that are in progress.
 * With only 4 logs at the same time, a checkpoint of 100 logs took longer than writing the data itself. Each
 * step also takes a turn of the event loop, and turns are long during a flood.
 */
const LOGS_AT_ONCE_URGENT = 32
/** Each log opens several files beside the cached ones, so a low `ulimit -n` allows fewer logs at once. */
const OPEN_FILES_PER_LOG = 8
const URGENT_LOGS_MIN = 1_000
/** A checkpoint of fewer logs is too short, and has too few steps, to set the pace of appends. */
const PACED_LOGS_MIN = 64
/**
 * The indexes of a segment that has grown by less than its share of `total` are not written, because that
 * would take two of a log's three syncs. After a crash, the start reads these bytes instead. A clean stop
 * writes all indexes.
 */
const UNINDEXED_BYTES = { total: 256 << 20, min: 64 << 10, max: 8 << 20 }
/**
 * A producer snapshot within its share goes into the checkpoint file. A file of its own would take ten calls
 * and two syncs, for each log with an idempotent producer. A clean stop writes the files, which Kafka reads.
 */
const INLINE_SNAPSHOT_BYTES = { total: 2 << 20, min: 0, max: 16 << 10 }
/**
 * A checkpoint is due after this many bytes were written directly to segments, without the journal. After a
 * crash, the next start must read all such bytes that no checkpoint covers. The limit keeps this start short.
 */
const DIRECT_BYTES_BETWEEN = 1 << 30

/** The facts about the directory itself that a checkpoint contains. */
type DirectoryFacts = Pick<
  DirectoryCheckpoint,
  | 'timeMs'
  | 'clockHistory'
  | 'identity'
  | 'followedTo'
  | 'metadataIn'
  | 'metadataTerm'
  | 'rollback'
  | 'runs'
  | 'journalFiles'
>

/** The part of a catalogue entry that describes the files of a log. */
type LogFiles = Required<
  Pick<
    ReplicaCheckpoint,
    'segment' | 'position' | 'endOffset' | 'startOffset' | 'hasFolder' | 'snapshotOffset' | 'cleanedTo'
  >
> &
  Pick<
    ReplicaCheckpoint,
    | 'maxTimestamp'
    | 'known'
    | 'isUnread'
    | 'restart'
    | 'aborted'
    | 'guarded'
    | 'inlineSnapshot'
    | 'earlierBatches'
  >

/** A producer snapshot that the next checkpoint does not need. */
interface Snapshot {
  readonly log: PartitionLog
  readonly offset: number
}

export class CheckpointWriter {
  readonly #disk: Disk
  readonly #logger: Logger
  readonly #root: string
  readonly #facts: () => DirectoryFacts
  readonly #journal: Journal
  readonly #logs: () => Iterable<PartitionLog>
  readonly #catalogue: ReplicaCatalogue
  readonly #logsAtOnceMax: number
  /** `segment.ms` can finish a segment of every log at the same moment, and sealing one opens files. */
  readonly #seals: Semaphore
  #running: Promise<void> | undefined
  #next: Promise<void> | undefined
  /** Held while the checkpoint file is replaced. */
  readonly #file = new Semaphore(1)
  /** The checkpoint that was stored last, or whose write has failed. Its logs are synced in both cases. */
  #newest: DirectoryCheckpoint | undefined
  #isClosed = false
  #directBytes = 0
  /** Number of logs when the last checkpoint began. */
  #logCount = 0
  readonly #turns = new WeakMap<PartitionLog, Promise<void>>()
  /** The logs for which `seal` is running. */
  readonly #sealing = new WeakSet<PartitionLog>()
  /** The logs of which a checkpoint has left the indexes or the snapshot's file unwritten. */
  readonly #behind = new WeakSet<PartitionLog>()
  /** The content that was last written to each of Kafka's checkpoint files, by file name. */
  readonly #kafkaFiles = new Map<string, Buffer>()

  constructor(
    disk: Disk,
    logger: Logger,
    root: string,
    facts: () => DirectoryFacts,
    journal: Journal,
    logs: () => Iterable<PartitionLog>,
    catalogue: ReplicaCatalogue,
    openFilesMax: number,
  ) {
    this.#disk = disk
    this.#logger = logger
    this.#root = root
    this.#facts = facts
    this.#journal = journal
    this.#logs = logs
    this.#catalogue = catalogue
    const affordable = Math.floor(openFilesMax / OPEN_FILES_PER_LOG)
    this.#logsAtOnceMax = Math.max(LOGS_AT_ONCE, Math.min(LOGS_AT_ONCE_URGENT, affordable))
    this.#seals = new Semaphore(this.#logsAtOnceMax)
  }

  /**
   * Counts bytes that were written directly to segments, without the journal. Returns whether a checkpoint is
   * due.
   */
  recordDirectBytes(bytes: number): boolean {
    this.#directBytes += bytes
    return this.#directBytes >= DIRECT_BYTES_BETWEEN
  }

  /** Requests a checkpoint. Resolves when a checkpoint that began after this call is durable. */
  request(): Promise<void> {
    if (this.#isClosed) return Promise.reject(new Error(`${this.#root} is closed`))
    this.#next ??= (this.#running ?? Promise.resolve())
      .catch(() => {})
      .then(() => {
        this.#next = undefined
        return this.#run({ isClean: false })
      })
    return this.#next
  }

  /**
   * Writes the last checkpoint before the directory is closed. This checkpoint says that the directory was
   * closed cleanly.
   */
  async finish(): Promise<void> {
    await this.#whenIdle(() => this.#run({ isClean: true }))
  }

  /**
   * Waits for the checkpoints that were requested, and refuses later ones. Only then may the logs be closed.
   * A checkpoint skips closed logs, so it would free frames of the journal whose records are in no segment.
   */
  async close(): Promise<void> {
    await this.#whenIdle(async () => {
      this.#isClosed = true
    })
  }

  /**
   * Writes all acknowledged batches of one log to its own files, and syncs these files. Returns the log's
   * entry for the next checkpoint, but does not write a checkpoint.
   */
  complete(log: PartitionLog): Promise<ReplicaCheckpoint> {
    return this.#whenIdle(() => this.#complete(log))
  }

  /**
   * Stores the newest checkpoint again, with the present list of the journal's files. Waits for no log, so
   * the journal can wait for it.
   */
  storeJournalFiles(): Promise<void> {
    return this.#store(() => ({ ...this.#newest!, journalFiles: this.#facts().journalFiles }))
  }

  #store(describe: () => DirectoryCheckpoint): Promise<void> {
    return this.#file.run(() => {
      this.#newest = describe()
      return writeCheckpoint(this.#disk, this.#root, this.#newest)
    })
  }

  /** Calls `work` when no checkpoint runs or is requested, before another one can begin. */
  async #whenIdle<T>(work: () => Promise<T>): Promise<T> {
    while (this.#running ?? this.#next) await (this.#running ?? this.#next)!.catch(() => {})
    return work()
  }

  async #complete(log: PartitionLog): Promise<ReplicaCheckpoint> {
    const before = this.#catalogue.find(log.identity)
    if (!before) throw new Error(`${log.folder} is not in ${this.#root}`)
    // The old producer snapshot is not deleted, because the catalogue still refers to it.
    const completing = log.usingFiles(this.#completeLog(log, before, [], true))
    const done = () => {
      this.#running = undefined
    }
    this.#running = completing.then(done, done)
    const after = await completing
    return { ...this.#catalogue.find(log.identity)!, ...after }
  }

  #run(options: { isClean: boolean }): Promise<void> {
    const running = this.#write(options).finally(() => {
      this.#journal.reserve(0)
      this.#running = undefined
    })
    this.#running = running
    return running
  }

  async #write({ isClean }: { isClean: boolean }): Promise<void> {
    const sequence = this.#journal.writtenSequence
    const isDue = (log: PartitionLog) => log.isDirty || (isClean && this.#behind.has(log))
    const all = [...this.#logs()]
    this.#logCount = all.length
    const logs = all.filter(isDue)
    const isStartOrStop = isClean || !this.#newest
    const isUrgent =
      isStartOrStop || this.#directBytes >= DIRECT_BYTES_BETWEEN || logs.length >= URGENT_LOGS_MIN
    this.#directBytes = 0
    const obsolete: Snapshot[] = []
    await this.#forEachLog(logs, isUrgent, log => this.#checkpointLog(log, obsolete, isClean))
    await this.#store(() => ({
      sequence,
      isClean,
      ...this.#facts(),
      replicas: this.#catalogue.describe(),
    }))
    this.#journal.release(sequence)
    for (const { log, offset } of obsolete) {
      // The snapshot at the beginning of a segment is kept. The log may have begun again at this offset.
      if (log.segments.some(segment => segment.baseOffset === offset)) continue
      if (log.isClosed) continue // the folder may belong to a new topic by now
      await this.#disk.remove(`${log.path}/${segmentName(offset, '.snapshot')}`).catch(() => {})
    }
    await this.#writeKafkaCheckpoints()
  }

  /**
   * Runs `work` for all logs even if one fails. Otherwise, the other logs could still change their catalogue
   * entries while the next checkpoint is written.
   */
  async #forEachLog(
    logs: readonly PartitionLog[],
    isUrgent: boolean,
    work: (log: PartitionLog) => Promise<void>,
  ): Promise<void> {
    const slots = new Semaphore(this.#logsAtOnceMax)
    const bytesPerLog = (this.#journal.capacityBytes - this.#journal.freeBytes + 1) / (logs.length || 1)
    const atOnce = Math.min(LOGS_AT_ONCE, Math.ceil(SYNCING_BYTES_MAX / bytesPerLog))
    let withheld = isUrgent ? 0 : this.#logsAtOnceMax - atOnce
    slots.tryAcquire(withheld)
    const advance = this.#paceAppends(logs.length)
    const failures: Error[] = []
    await forEachConcurrently(this.#logsAtOnceMax, logs, async log => {
      await slots.run(() => work(log)).catch(error => void failures.push(error))
      const { isBehind } = advance()
      if (!isBehind) return
      slots.release(withheld)
      withheld = 0
    })
    if (failures[0]) throw failures[0]
  }

  /**
   * Lets appends fill the journal only as fast as this checkpoint advances. Otherwise they would fill it
   * early, and then wait for seconds. Returns a function that the checkpoint calls after each log. That
   * says whether the appends have used up their share.
   */
  #paceAppends(logCount: number): () => { isBehind: boolean } {
    const { freeBytes, capacityBytes } = this.#journal
    // This checkpoint frees only older frames. The other half is for the appends during the next one.
    const budget = Math.min(freeBytes, capacityBytes / 2)
    let done = 0
    const advance = () => {
      // An eighth is free for a burst, and another one remains while the checkpoint file is written.
      const share = 1 / 8 + (3 / 4) * (done++ / logCount)
      const reserved = done > logCount ? 0 : freeBytes - budget * share
      if (logCount >= PACED_LOGS_MIN) this.#journal.reserve(reserved)
      return { isBehind: this.#journal.freeBytes <= reserved }
    }
    advance()
    return advance
  }

  /**
   * Writes the final indexes and the producer snapshot of each finished segment whose batches are all
   * acknowledged. Returns at once if an earlier call is still at it.
   */
  async seal(log: PartitionLog): Promise<void> {
    if (!this.#sealing.has(log)) await log.usingFiles(this.#sealAll(log))
  }

  async #sealAll(log: PartitionLog): Promise<void> {
    this.#sealing.add(log)
    try {
      while (log.isSealable()) await this.#sealNext(log)
    } finally {
      this.#sealing.delete(log)
    }
  }

  /**
   * Runs `work` after all earlier work on the files of the same log. Otherwise, a checkpoint and the change
   * to a new segment could write the same snapshot or index at the same time.
   */
  #inTurn(log: PartitionLog, work: () => Promise<void>): Promise<void> {
    const before = this.#turns.get(log) ?? Promise.resolve()
    const turn = log.usingFiles(before.catch(() => {}).then(work))
    this.#turns.set(log, turn)
    return turn
  }

  /** Each segment takes a turn of its own, so that a log which keeps rolling cannot block a checkpoint. */
  #sealNext(log: PartitionLog): Promise<void> {
    const sealOldest = async () => {
      if (!log.isSealable()) return
      const next = log.unsealed[0]!
      const { segment, snapshot } = next
      if (!segment.isDeleted) {
        await log.writeOut()
        const snapshotPath = `${log.path}/${segmentName(segment.endOffset!, '.snapshot')}`
        segment.sealing = this.#sealSegment(log, segment, snapshotPath, snapshot)
        await segment.sealing
      }
      log.markSealed(next)
    }
    return this.#inTurn(log, () => this.#seals.run(sealOldest))
  }

  async #sealSegment(
    log: PartitionLog,
    segment: LogSegment,
    snapshotPath: string,
    snapshot: Buffer,
  ): Promise<void> {
    await segment.writeIndexes({ final: true })
    if (!log.isClosed) await log.aborted.write()
    if (!log.isClosed) await replaceFile(this.#disk, snapshotPath, snapshot)
  }

  async #checkpointLog(log: PartitionLog, obsolete: Snapshot[], isFinal: boolean): Promise<void> {
    const before = this.#catalogue.find(log.identity)
    if (log.damage || log.isClosed || !before) return
    log.markClean()
    try {
      const after = await log.usingFiles(this.#completeLog(log, before, obsolete, isFinal))
      // The replica may have voted in the meantime. Only the description of its files is replaced.
      const now = this.#catalogue.find(log.identity)
      if (now) this.#catalogue.set({ ...now, ...after })
    } catch (error) {
      log.markDirty()
      throw error
    }
  }

  /**
   * Writes all batches that have landed to the log's own files, and syncs these files. Returns the part of
   * the log's catalogue entry that describes its files.
   */
  async #completeLog(
    log: PartitionLog,
    before: ReplicaCheckpoint,
    obsolete: Snapshot[],
    isFinal: boolean,
  ): Promise<LogFiles> {
    const { committedPlace: place, durablePlace, startOffset, active, cleanedTo, restart } = log
    // The log is beginning again. It has no records yet, and its old files are being removed.
    if (restart) return { ...beginningAt(startOffset), hasFolder: log.hasFolder, restart }
    const coversTimes = active?.baseOffset === place.segment && active.maxTimestampOffset < place.endOffset
    const maxTimestamp = coversTimes ? active.maxTimestamp : undefined
    const snapshot = log.producers.producerCount > 0 ? log.producers.snapshotAt(place.endOffset) : undefined
    const rows = snapshot && log.producers.earlierBatchesAt(place.endOffset)
    const earlierBatches = rows?.length ? rows : undefined
    await log.sync()
    while (log.isSealable(place.endOffset)) await this.#sealNext(log)
    // A log without a folder has a segment and a producer if its first append has not landed, or was refused.
    const producers = log.hasFolder ? snapshot : undefined
    await this.#inTurn(log, async () => {
      // A start needs the indexes at the committed end, even if uncommitted records have closed that segment.
      const unsealed = log.unsealed.find(({ segment }) => segment.baseOffset === place.segment)?.segment
      for (const segment of new Set([unsealed, active]))
        if (segment) await this.#writeIndexes(log, segment, isFinal)
      await log.aborted.write()
    })
    if (log.hasFolder) await log.epochsFile.write()
    const snapshotOffset = producers ? place.endOffset : -1
    const fileOffset = inlineSnapshotOf(before) ? -1 : before.snapshotOffset
    let inlineSnapshot: LogFiles['inlineSnapshot']
    if (producers && snapshotOffset !== fileOffset) {
      inlineSnapshot = await this.#storeSnapshot(log, snapshotOffset, producers, isFinal)
      if (fileOffset >= 0) obsolete.push({ log, offset: fileOffset })
    }
    const known = durablePlace.endOffset > place.endOffset ? durablePlace : undefined
    const summaries = log.aborted.summariesAt(place)
    const aborted = summaries.length > 0 ? summaries : undefined
    const { hasFolder } = log
    const files = { ...place, maxTimestamp, known, startOffset, hasFolder, snapshotOffset, cleanedTo }
    const guarded = guardedOf({ cleanedTo, segments: log.segments })
    return {
      ...files,
      inlineSnapshot,
      earlierBatches,
      aborted,
      guarded,
      isUnread: undefined,
      restart: undefined,
    }
  }

  /** Before the last checkpoint, the files may stay behind by as much as a start can quickly read. */
  async #writeIndexes(log: PartitionLog, segment: LogSegment, isFinal: boolean): Promise<void> {
    if (!isFinal && segment.unindexedBytes < this.#shareOf(UNINDEXED_BYTES)) this.#behind.add(log)
    else if (log.hasFolder && !segment.isDeleted)
      await segment.writeIndexes({ final: true, appends: !isFinal })
  }

  /** Returns the snapshot for the log's catalogue entry, or else writes its file. */
  async #storeSnapshot(
    log: PartitionLog,
    offset: number,
    content: Buffer,
    isFinal: boolean,
  ): Promise<LogFiles['inlineSnapshot']> {
    if (!isFinal && content.length <= this.#shareOf(INLINE_SNAPSHOT_BYTES)) {
      this.#behind.add(log)
      return { offset, content: content.toString('base64') }
    }
    const path = `${log.path}/${segmentName(offset, '.snapshot')}`
    await this.#inTurn(log, () => replaceFile(this.#disk, path, content))
    return undefined
  }

  #shareOf({ total, min, max }: Record<'total' | 'min' | 'max', number>): number {
    return Math.min(Math.max(min, total / this.#logCount), max)
  }

  /**
   * Writes the checkpoint files that Kafka would write. Kafka's tools read them, and Kafka itself needs them
   * if the user returns the directory to Kafka. Loggerhead reads them only for logs that are missing in its
   * own checkpoint.
   */
  async #writeKafkaCheckpoints(): Promise<void> {
    const replicas = [...this.#catalogue.replicas].filter(replica => replica.hasFolder)
    // A directory without partition folders does not need Kafka's checkpoint files, because Kafka treats a
    // missing file as an empty one.
    if (replicas.length === 0 && this.#kafkaFiles.size === 0) return
    const files = {
      'recovery-point-offset-checkpoint': replicas.map(replica => ({
        ...replica,
        offset: replica.endOffset,
      })),
      'log-start-offset-checkpoint': replicas
        .filter(replica => replica.startOffset > 0)
        .map(replica => ({ ...replica, offset: replica.startOffset })),
      'cleaner-offset-checkpoint': replicas.flatMap(replica =>
        replica.cleanedTo ? [{ ...replica, offset: replica.cleanedTo }] : [],
      ),
      'replication-offset-checkpoint': replicas.map(replica => ({ ...replica, offset: replica.endOffset })),
    }
    await Promise.all(
      Object.entries(files).map(([name, entries]) =>
        this.#writeKafkaCheckpoint(name, formatOffsetCheckpoint(entries)),
      ),
    )
  }

  async #writeKafkaCheckpoint(name: string, bytes: Buffer): Promise<void> {
    if (this.#kafkaFiles.get(name)?.equals(bytes)) return
    this.#kafkaFiles.delete(name)
    try {
      await replaceFile(this.#disk, `${this.#root}/${name}`, bytes)
      this.#kafkaFiles.set(name, bytes)
    } catch (error) {
      const fields = { event: 'checkpoint-file', name, error: String(error) }
      this.#logger.limited(`checkpoint ${name}`, fields, 'could not write a checkpoint file')
    }
  }
}
