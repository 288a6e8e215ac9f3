/**
 * The log of one partition: record batches in segments.
 *
 * A log has one start and three ends. All ends are exclusive:
 *
 *     startOffset ≤ committedEnd ≤ durableEnd ≤ endOffset
 *
 * - `endOffset`: every appended batch has its offsets.
 * - `durableEnd`: the batches below it have landed. They are written, and also synced if the flush policy
 *   requires this.
 * - `committedEnd`: the batches below it are on a majority of the partition's replicas. They can no longer be
 *   lost or replaced. Clients, retention, compaction and checkpoints use only these batches.
 *
 * Invariants:
 * - Batches land and are committed in the order of their offsets.
 * - Only appends that have not landed are rolled back, and only uncommitted batches are truncated.
 * - Only this class changes the state of a log. The folders `compaction` and `producers`, and the files that
 *   work on whole directories, ask it to.
 *
 * `LogWriter` writes the appends, and `truncation` removes them. The owner of the log decides what is
 * committed. For a log without other replicas, that is everything that has landed.
 */
import { invariant } from '../../base/assert.ts'
import type { BufferRef } from '../../base/buffer-pool.ts'
import type { Decompressor } from '../../protocol/decompressor.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { baseOffsetOf, lastOffsetDeltaOf, leaderEpochOf, stampBatch } from '../../protocol/record-batch.ts'
import { type Flight, recoveredFlight } from '../journal/flight.ts'
import { JournalEntryKind, type LogIdentity } from '../journal/journal-entry.ts'
import type { AbortedIndex } from './aborted-index.ts'
import type { LogBase } from './base-file.ts'
import { DamagedSegments } from './damaged-segments.ts'
import { EpochsFile } from './epochs-file.ts'
import { flightEndOf, LandedFlights } from './landed-flights.ts'
import { LEADER_EPOCH_FILE, type LeaderEpochs } from './leader-epochs.ts'
import type { LogEnvironment } from './log-environment.ts'
import { type LogSlice, type ReadableLog, readLog } from './log-reader.ts'
import { LogSegment, needsRoll, type UnsealedSegment } from './log-segment.ts'
import type { LogSettings } from './log-settings.ts'
import { LogWriter, type WrittenLog } from './log-writer.ts'
import { makePartitionFolder } from './partition-metadata.ts'
import type { ProducerState } from './producers/producer-state.ts'
import type { ReadAhead } from './read-ahead.ts'
import type { LogPosition } from './recovery/known-position.ts'
import type { LogState } from './recovery/recovery.ts'
import { type LogRestartState, type RestartedLog, restartLog } from './restart.ts'
import type { TailEntry } from './tail-cache.ts'
import { removeFromDisk, type TruncatedLog, truncateLog } from './truncation.ts'

export interface LogAppendResult {
  baseOffset: number
  flight: Flight
}

const ignore = () => {}

export class PartitionLog implements ReadableLog, RestartedLog, TruncatedLog, WrittenLog {
  readonly topic: string
  readonly folder: string
  readonly identity: LogIdentity
  readonly epochs: LeaderEpochs
  readonly epochsFile: EpochsFile
  readonly producers: ProducerState
  readonly aborted: AbortedIndex
  readonly damagedSegments: DamagedSegments
  /**
   * Called after batches have landed. The owner of the log then decides what is committed. Without an owner,
   * it is everything that has landed.
   */
  onLanded: (() => void) | undefined
  /** Called after batches were committed, or the log start has moved. */
  onAdvance: () => void = ignore
  /**
   * Called when a segment that gets no more appends is entirely committed. Its index files can then be
   * written.
   */
  onSealable: () => void = ignore
  /**
   * Called before appends are rolled back because the disk is full. Their offsets will be used again. The
   * owner of the log must give up its leadership first, because followers may already have these records.
   */
  onRollBack: () => void = ignore
  /** Called when a move of the log start is durable. */
  onStartMoved: () => void = ignore
  /** True if another replica leads. Its decisions about old records arrive with its appends. */
  isFollowing = false
  /** True while `truncateTo` runs. */
  isTruncating = false
  /** True during a compaction, which goes on if the log is pinned meanwhile. */
  isCleaning = false
  /** Bytes that may still be appended to a full disk, because they help to free space, as deletions do. */
  spareBytes = 0
  readonly #environment: LogEnvironment
  readonly #writer: LogWriter
  readonly #segments: LogSegment[]
  #settings: LogSettings
  #startOffset: number
  #durableStart: number
  #endOffset: number
  /** End of what has landed, with its position in the segment's file. */
  #durable: LogPosition
  /** End of what is committed, with its position in the segment's file. */
  #committed: LogPosition
  /** Flights (groups of appends) that have landed but are not committed, oldest first. */
  readonly #uncommitted = new LandedFlights()
  #unsealed: UnsealedSegment[] = []
  #cleanedTo: number
  /** Number of times that compaction has replaced segments since the log was opened. */
  replacements = 0
  #damage: Error | undefined
  #isClosed = false
  #isDirty = false
  #pins = 0
  #unpinned: PromiseWithResolvers<void> | undefined
  #restart: string | undefined
  #rewinds = 0
  #hasFolder: boolean
  #making: Promise<void> | undefined
  #replacing: Promise<void> | undefined
  /** Ends when all queued work of retention and compaction on the log's files has ended; see `takeTurn`. */
  #filesTurn: Promise<unknown> = Promise.resolve()
  /** Work in progress on the log's files. The folder is removed only after this work has ended. */
  readonly #fileWork = new Set<Promise<unknown>>()

  constructor(
    environment: LogEnvironment,
    identity: LogIdentity,
    names: { topic: string; folder: string },
    settings: LogSettings,
    state: LogState,
  ) {
    this.#environment = environment
    this.identity = identity
    this.topic = names.topic
    this.folder = names.folder
    this.#settings = settings
    this.#segments = state.segments
    this.epochs = state.epochs
    this.epochsFile = new EpochsFile(environment.disk, `${this.path}/${LEADER_EPOCH_FILE}`, state.epochs)
    this.producers = state.producers
    this.aborted = state.aborted
    this.#startOffset = this.#durableStart = state.startOffset
    this.#endOffset = state.endOffset
    this.#committed = state.committed
    this.#cleanedTo = state.cleanedTo
    this.#hasFolder = state.hasFolder
    this.#durable = {
      segment: this.active?.baseOffset ?? state.endOffset, // the first append creates this segment
      position: this.active?.sizeBytes ?? 0,
      endOffset: state.endOffset,
    }
    if (this.committedEnd < this.durableEnd) this.#uncommitted.add(recoveredFlight(this.#durable))
    this.#writer = new LogWriter(environment, this)
    this.damagedSegments = new DamagedSegments(environment, this, state.damagedSegment)
  }

  get partition(): number {
    return this.identity.partition
  }

  get decompressor(): Decompressor {
    return this.#environment.decompressor
  }

  get root(): string {
    return this.#environment.root
  }

  get path(): string {
    return `${this.root}/${this.folder}`
  }

  get readAhead(): ReadAhead {
    return this.#environment.readAhead
  }

  get settings(): LogSettings {
    return this.#settings
  }

  get startOffset(): number {
    return this.#startOffset
  }

  /** The log start that the next start would find after a crash. It follows `startOffset`. */
  get durableStart(): number {
    return this.#durableStart
  }

  get endOffset(): number {
    return this.#endOffset
  }

  get durableEnd(): number {
    return this.#durable.endOffset
  }

  get committedEnd(): number {
    return this.#committed.endOffset
  }

  /** The newest leader epoch: that of the next records. −1 before the first epoch has begun. */
  get term(): number {
    return this.epochs.latestEpoch
  }

  get segments(): readonly LogSegment[] {
    return this.#segments
  }

  /** The segment that gets the next append. Undefined if the log has no segment. */
  get active(): LogSegment | undefined {
    return this.#segments[this.#segments.length - 1]
  }

  get unsealed(): readonly UnsealedSegment[] {
    return this.#unsealed
  }

  get sizeBytes(): number {
    return this.#segments.reduce((bytes, segment) => bytes + segment.sizeBytes, 0)
  }

  /** Number of bytes that are in the journal, but not yet in the segments' files. */
  get unwrittenBytes(): number {
    return this.#writer.tail.unwrittenBytes
  }

  /** False for a partition without records. */
  get hasFolder(): boolean {
    return this.#hasFolder
  }

  /** End offset of the part that compaction has processed. In that part, each key has at most one record. */
  get cleanedTo(): number {
    return this.#cleanedTo
  }

  /** Reason why the log cannot be served, such as damage in a file. Undefined for a healthy log. */
  get damage(): Error | undefined {
    return this.#damage
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** True if the log has changed since the last checkpoint. */
  get isDirty(): boolean {
    return this.#isDirty
  }

  /**
   * True while the log is being copied to another directory or to a backup. During this time, retention and
   * compaction skip the log.
   */
  get isPinned(): boolean {
    return this.#pins > 0
  }

  /**
   * Promise that resolves when segments were replaced. Undefined if no replacement is in progress. A reader
   * whose segment was replaced waits for this promise, and then reads again.
   */
  get replacing(): Promise<void> | undefined {
    return this.#replacing
  }

  /**
   * The place up to which the log must exist after a crash, once its files are synced. During a truncation,
   * the uncommitted records may or may not exist.
   */
  get durablePlace(): Readonly<LogPosition> {
    return this.isTruncating ? this.#committed : this.#durable
  }

  /**
   * The Base for the next checkpoint, while the folder may still have files from before a restart; see
   * `restart.ts`.
   */
  get restart(): string | undefined {
    return this.#restart
  }

  /** Number of times that landed records were removed. A copy of the log may still have them. */
  get rewinds(): number {
    return this.#rewinds
  }

  /** The place up to which everything is committed. */
  get committedPlace(): Readonly<LogPosition> {
    return this.#committed
  }

  /**
   * Begins a leader epoch at `startOffset`, which is the end of the log or below it. Records that are
   * appended later belong to this epoch.
   */
  beginTerm(epoch: number, startOffset = this.#endOffset): void {
    invariant(epoch > this.term, `epoch ${epoch} follows ${this.term}`)
    this.epochs.assign(epoch, startOffset)
  }

  /**
   * Appends a batch that has passed all checks, and assigns its offset, epoch and position. The returned
   * `flight` is the group of appends that are written together with this one.
   *
   * The caller must not change the batch after this call. If the batch is in pooled memory, `ref` is the
   * reference on this memory. The log retains it until the batch is written.
   */
  append(batch: Buffer, epoch: number, ref: BufferRef | null = null): LogAppendResult {
    this.requireUsable()
    const { full } = this.#environment
    if (full && this.spareBytes <= 0) throw new KafkaError('KAFKA_STORAGE_ERROR', full)
    stampBatch(batch, 0, this.#endOffset, epoch)
    return this.#add(batch, epoch, ref)
  }

  /**
   * Appends a batch that the leader has already given its offsets and its epoch. If compaction has removed
   * records before it from the leader's log, the caller fills the gap first.
   */
  appendCopy(batch: Buffer, ref: BufferRef | null): void {
    invariant(baseOffsetOf(batch, 0) === this.#endOffset, 'a copied batch continues the log')
    this.#add(batch, leaderEpochOf(batch, 0), ref)
  }

  #add(batch: Buffer, epoch: number, ref: BufferRef | null): LogAppendResult {
    const baseOffset = this.#endOffset
    const endOffset = baseOffset + lastOffsetDeltaOf(batch, 0) + 1
    const segment = this.#segmentFor(batch, endOffset - 1)
    const position = segment.sizeBytes
    const flight = this.#writer.add(segment, batch, baseOffset, endOffset, epoch, ref)
    segment.indexBatch(batch, 0, position, this.#settings.indexIntervalBytes)
    if (this.#environment.full) this.spareBytes -= batch.length
    // The oldest batches of a log from Kafka may have no epoch.
    if (epoch >= 0) this.epochs.assign(epoch, baseOffset)
    this.producers.append(batch, 0)
    this.#endOffset = endOffset
    return { baseOffset, flight }
  }

  /** Returns whole batches, beginning with the one that contains `offset`; see `readLog`. */
  read(offset: number, bytesMax: number, limit: number, needsOne: boolean): LogSlice | Promise<LogSlice> {
    if (this.#damage) throw new KafkaError('KAFKA_STORAGE_ERROR', this.#damage.message)
    this.#requireOnline()
    return readLog(this, offset, bytesMax, limit, needsOne)
  }

  /** Whether the log can be read, and can be written as soon as the disk has room. */
  get isUsable(): boolean {
    return !this.#damage && !this.#isClosed && !this.#environment.journal.failure
  }

  /** Whether the log accepts appends at the moment. */
  get isWritable(): boolean {
    return this.isUsable && (!this.#environment.full || this.spareBytes > 0)
  }

  /** For how many milliseconds the disk has not finished a write; 0 if none is under way. */
  get stalledMs(): number {
    return this.#environment.journal.stalledMs
  }

  /** The time that a synced write takes at present. */
  get syncMs(): number {
    return this.#environment.journal.syncMs
  }

  requireUsable(): void {
    if (this.#damage) throw new KafkaError('KAFKA_STORAGE_ERROR', this.#damage.message)
    if (this.#isClosed) throw new KafkaError('NOT_LEADER_OR_FOLLOWER', `${this.folder} is closed`)
    this.#requireOnline()
  }

  #requireOnline(): void {
    const { failure } = this.#environment.journal
    if (failure)
      throw new KafkaError('KAFKA_STORAGE_ERROR', `the log directory is offline: ${failure.message}`)
  }

  land(flight: Flight): void {
    this.#isDirty = true
    this.#durable = flightEndOf(flight)
    this.#uncommitted.add(flight)
    flight.land()
    if (this.onLanded) this.onLanded()
    else this.commitTo(this.durableEnd)
  }

  /**
   * Marks the flights (groups of appends) that end at `endOffset` or before as committed, as far as they have
   * landed here. Producers that wait for this get their response. A flight that ends later is committed by a
   * later call.
   */
  commitTo(endOffset: number): void {
    const place = this.#uncommitted.commitTo(endOffset)
    if (!place) return
    this.#committed = place.endOffset === this.durableEnd ? this.#durable : place
    this.aborted.addFrom(this.producers.commitTo(place.endOffset), this.#segments)
    this.#reportSealable()
    this.onAdvance()
  }

  /** Resolves when all records below `endOffset` are committed. Rejects if their append is rolled back. */
  async whenCommitted(endOffset: number): Promise<void> {
    while (this.committedEnd < endOffset) {
      const flight = this.#uncommitted.find(endOffset) ?? this.#writer.findFlight(endOffset)
      if (!flight) throw new KafkaError('KAFKA_STORAGE_ERROR', 'the append was rolled back')
      await flight.committed
    }
  }

  /** Returns the batches from `offset` on that have not landed yet; see `FlightQueue.batchesFrom`. */
  unlandedFrom(offset: number): { parts: Buffer[]; refs: BufferRef[] } {
    return this.#writer.unlandedFrom(offset)
  }

  /**
   * Rejects all appends that are not committed. Called when the replica no longer leads: another leader may
   * replace the records, and then these producers must not hear that theirs are stored.
   */
  refuseWaiters(error: Error): void {
    this.#uncommitted.refuse(error)
    this.#writer.refuse(error)
  }

  /**
   * Removes all records from `endOffset` on, which must not be committed. Resolves when this is durable. The
   * caller appends nothing until then.
   */
  async truncateTo(endOffset: number): Promise<void> {
    invariant(
      endOffset >= this.committedEnd,
      `${this.folder} is committed up to ${this.committedEnd}, and cannot end at ${endOffset}`,
    )
    this.isTruncating = true
    this.#isDirty = true // the last checkpoint may say that the log reaches further
    try {
      await this.settle()
      this.requireUsable() // the log may have been removed in the meantime
      await this.usingFiles(this.#writer.holdWhile(() => truncateLog(this, this.#environment, endOffset)))
    } finally {
      this.isTruncating = false
    }
  }

  /**
   * Ends the log at a place, in memory only. `last` is the segment in which the log then ends; it may replace
   * one that begins at the same offset.
   */
  endAt(last: LogSegment, endOffset: number): void {
    const index = this.#segments.findIndex(({ baseOffset }) => baseOffset >= last.baseOffset)
    this.#segments.splice(index, Infinity, last)
    this.#unsealed = this.#unsealed.filter(({ segment }) => segment.baseOffset < last.baseOffset)
    this.#uncommitted.cutAt(endOffset)
    this.#endOffset = endOffset
    if (this.#durable.endOffset > endOffset) {
      this.#durable = { segment: last.baseOffset, position: last.sizeBytes, endOffset }
      this.#rewinds++
    }
    // The end may be in the middle of a flight. Its first records can still be committed.
    const knownEnd = this.#uncommitted.endOffset ?? this.committedEnd
    if (knownEnd < this.durableEnd) this.#uncommitted.add(recoveredFlight(this.#durable))
    this.#isDirty = true
    this.epochs.truncateFromEnd(endOffset)
    this.producers.truncateTo(endOffset)
  }

  /**
   * Forgets all records, and begins again at `offset`, with the state of a leader's log at that place.
   * Resolves when this is durable. The caller has refused the waiting appends, and appends nothing until
   * then.
   */
  async restartAt({ offset, epochBefore, producers }: LogRestartState): Promise<void> {
    await this.settle()
    while (this.#fileWork.size > 0) await this.settle()
    this.requireUsable()
    const base = { logStart: offset, epochBefore, voters: Buffer.alloc(0), producers: [...producers] }
    const work = () => this.whileReplacing(() => restartLog(this, this.#environment, base))
    const restarted = this.usingFiles(this.#writer.holdWhile(work))
    this.#filesTurn = restarted.catch(() => {})
    await restarted
  }

  /** Empties the log, in memory only. Returns the old segments. */
  beginAgain({ logStart, epochBefore, producers }: LogBase, restart: string): LogSegment[] {
    this.#restart = restart
    this.#environment.journal.markDeleted(this.identity)
    this.#rewinds++
    const first = LogSegment.create(this.#environment, this.path, logStart)
    const old = this.#segments.splice(0, Infinity, first)
    this.#unsealed = []
    this.aborted.dropBelow(Infinity)
    this.#uncommitted.cutAt(-1)
    this.#writer.forget()
    this.#startOffset = this.#endOffset = logStart
    this.#durable = this.#committed = { segment: logStart, position: 0, endOffset: logStart }
    this.#cleanedTo = 0
    this.#isDirty = true
    this.epochs.restartAt(logStart, epochBefore)
    this.producers.load(producers, logStart)
    return old
  }

  endRestart(): void {
    this.#restart = undefined
    this.#durableStart = this.#startOffset
    // The last checkpoint may say that the restart is under way. If the next one repeated that, a start would
    // empty the log again.
    this.#isDirty = true
  }

  async rollBack(first: Flight, wasWritten: boolean): Promise<void> {
    this.onRollBack()
    const gone = this.#segments.filter(({ baseOffset }) => baseOffset > first.segment)
    const last = this.findSegment(first.segment)!
    last.truncate(first.baseOffset, first.position, first.timesBefore)
    const begunHere = this.epochs.entries.find(({ startOffset }) => startOffset === first.baseOffset)
    this.endAt(last, first.baseOffset)
    // A term that began here goes on without records. A term that began later goes too: otherwise the replica
    // would claim in an election that it has all records from before that term.
    if (begunHere) this.beginTerm(begunHere.epoch)
    await removeFromDisk(this.#environment, last, wasWritten && this.#hasFolder, gone)
  }

  /**
   * Returns entries of the tail cache (the newest batches in memory), beginning with the one that contains
   * `offset`. Returns undefined if `offset` is before the log's oldest entry.
   */
  tailFrom(offset: number): readonly TailEntry[] | undefined {
    return this.#writer.tail.from(offset)
  }

  /**
   * Returns the position at which a read of the segment's file must end. Later batches are still in memory,
   * or have not landed yet.
   */
  readableEnd(segment: LogSegment): number {
    const { first } = this.#writer.tail
    if (first?.segment === segment.baseOffset) return first.position
    if (segment.baseOffset === this.#durable.segment) return this.#durable.position
    return segment.baseOffset > this.#durable.segment ? 0 : segment.sizeBytes
  }

  /** Copies batches that are only in the journal to the segments' files. Does not sync the files. */
  writeOut(): Promise<void> {
    return this.#writer.writeOut()
  }

  /**
   * Returns true if some bytes have been unsynced for `flush.ms` or longer. The caller must then sync the
   * log.
   */
  isSyncDue(nowMono: number): boolean {
    return this.#writer.isSyncDue(nowMono, this.durableEnd < this.#endOffset)
  }

  /** Copies batches that are only in the journal to the segments' files, and syncs these files. */
  sync(): Promise<void> {
    const place = this.durablePlace
    return this.usingFiles(this.writeOut().then(() => this.#writer.syncSegments(place)))
  }

  /**
   * Moves the log start forward to `offset`, but at most to `committedEnd`. Resolves with the new log start
   * when it is durable. If the broker crashes before that, deleted records may reappear. `log-start.ts` later
   * removes the segments' files.
   */
  async moveStart(offset: number): Promise<number> {
    this.requireUsable()
    const target = Math.min(offset, this.committedEnd)
    if (target > this.#startOffset) {
      this.#startOffset = target
      this.#isDirty = true
      this.#environment.journal.markDeleted(this.identity, target)
    }
    // The log start is written even if it has not changed, because an earlier move may not be durable yet.
    const place = { segment: 0, position: 0, epoch: 0, offset: this.#startOffset }
    await this.#environment.journal.write(this.identity, { ...place, kind: JournalEntryKind.LOG_START })
    // The log may have begun again at a lower offset in the meantime.
    const before = this.#durableStart
    this.#durableStart = Math.min(Math.max(before, place.offset), this.#startOffset)
    if (this.#durableStart > before) {
      this.onStartMoved()
      this.onAdvance() // a waiting fetch may be out of range now
    }
    return place.offset // a later call may have moved the log start further, but not durably yet
  }

  /** Resolves when no append and no work on the log's files is in progress. */
  async settle(): Promise<void> {
    await this.#writer.settle()
    while (this.#fileWork.size > 0) await Promise.allSettled(this.#fileWork)
  }

  /** Registers work on the log's files. The log's folder is removed only after this work has ended. */
  usingFiles<T>(work: Promise<T>): Promise<T> {
    this.#fileWork.add(work)
    const done = () => void this.#fileWork.delete(work)
    work.then(done, done)
    return work
  }

  /** Runs work that adds or removes files of the log, after all earlier work of this kind has ended. */
  takeTurn<T>(run: () => Promise<T>): Promise<T> {
    const turn = this.usingFiles(this.#filesTurn.then(run))
    this.#filesTurn = turn.catch(() => {})
    return turn
  }

  /** Closes the log, and releases its memory. The files stay. */
  close(): void {
    this.#isClosed = true
    this.dropTail()
  }

  /**
   * Removes the log's batches from memory. If the directory is offline, they can never be written to a file,
   * and would otherwise stay in memory.
   */
  dropTail(): void {
    this.#writer.tail.clear()
  }

  /** Changes the settings. They apply from the next append on. */
  configure(settings: LogSettings): void {
    this.#settings = settings
  }

  /** Takes the log offline. */
  markDamaged(reason: Error): void {
    this.#damage = reason
  }

  /** Keeps retention and compaction away from the log's files, until `unpin` is called as often. */
  pin(): void {
    this.#pins++
  }

  unpin(): void {
    if (--this.#pins > 0) return
    this.#unpinned?.resolve()
    this.#unpinned = undefined
  }

  async whenUnpinned(): Promise<void> {
    while (this.isPinned) {
      this.#unpinned ??= Promise.withResolvers()
      await this.#unpinned.promise
    }
  }

  /** Makes the next checkpoint include this log. */
  markDirty(): void {
    this.#isDirty = true
  }

  /** Called when a checkpoint begins. Changes that follow belong to the next checkpoint. */
  markClean(): void {
    this.#isDirty = false
  }

  /** Called when compaction has processed everything below `offset`. */
  markCleaned(offset: number): void {
    this.#cleanedTo = offset
    this.#isDirty = true
  }

  /** Returns whether the first segment in `unsealed` is committed, and ends at `endOffset` or before. */
  isSealable(endOffset = Infinity): boolean {
    const oldestEnd = this.#unsealed[0]?.segment.endOffset
    return !this.isClosed && oldestEnd !== undefined && oldestEnd <= Math.min(endOffset, this.committedEnd)
  }

  /** Called when the files of the first segment in `unsealed` are complete. */
  markSealed(sealed: UnsealedSegment): void {
    if (this.#unsealed[0] === sealed) this.#unsealed.shift()
  }

  /** Creates the partition's folder if it is missing. A partition without records has no folder. */
  makeFolder(): Promise<void> {
    if (this.#hasFolder) return Promise.resolve()
    this.#making ??= this.#makeFolderOnce().finally(() => {
      this.#making = undefined
    })
    return this.#making
  }

  async #makeFolderOnce(): Promise<void> {
    const { disk, handles } = this.#environment
    await handles.writers.run(() => makePartitionFolder(disk, this.path, this.identity.topicId))
    this.#hasFolder = true
  }

  findSegment(baseOffset: number): LogSegment | undefined {
    for (let i = this.#segments.length - 1; i >= 0; i--) {
      if (this.#segments[i]!.baseOffset === baseOffset) return this.#segments[i]
    }
    return undefined
  }

  #segmentFor(batch: Buffer, lastOffset: number): LogSegment {
    const active = this.active
    if (active && !needsRoll(this, active, batch, lastOffset)) return active
    return this.roll()
  }

  /** Starts a new segment at the end of the log. */
  roll(): LogSegment {
    const sealed = this.active
    if (sealed?.sizeBytes === 0) return sealed
    const segment = LogSegment.create(this.#environment, this.path, this.#endOffset)
    this.#segments.push(segment)
    if (sealed) {
      sealed.endOffset = this.#endOffset
      this.#unsealed.push({ segment: sealed, snapshot: this.producers.snapshotAt(this.#endOffset) })
      this.#reportSealable()
    }
    return segment
  }

  #reportSealable(): void {
    if (this.isSealable()) this.onSealable()
  }

  /** Starts a new segment although the active one is not full. Retention can then remove the old segment. */
  async rollEarly(): Promise<void> {
    const { baseOffset: segment } = this.roll()
    // All records may still be in the journal, so that the folder does not exist yet.
    await this.usingFiles(this.makeFolder().then(() => this.findSegment(segment)?.sync()))
    const isAtEnd = this.committedEnd === segment && this.durableEnd === segment
    if (isAtEnd) this.#durable = this.#committed = { segment, position: 0, endOffset: segment }
  }

  /**
   * Replaces adjacent segments with others that have the same records, or fewer. `swap` replaces their files.
   * If this fails, the directory goes offline, and the next start repairs the folder.
   */
  replaceSegments(
    old: readonly LogSegment[],
    next: readonly LogSegment[],
    swap: () => Promise<void>,
  ): Promise<void> {
    return this.whileReplacing(async () => {
      await Promise.all(old.map(segment => segment.retire()))
      await swap()
      this.#writer.tail.dropBelow(old.at(-1)!.endOffset!)
      this.#segments.splice(this.#segments.indexOf(old[0]!), old.length, ...next)
      this.#environment.journal.markDeleted(this.identity, old.at(-1)!.endOffset!)
      this.replacements++
      this.#isDirty = true // the checkpoint lists the guards
    })
  }

  /** Runs work that replaces segments. Readers that lose their segment wait, and then read again. */
  async whileReplacing(work: () => Promise<void>): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#replacing = promise
    try {
      await work()
    } catch (error) {
      this.markDamaged(error as Error)
      this.#environment.fail(error as Error)
      throw error
    } finally {
      this.#replacing = undefined
      resolve()
    }
  }

  /**
   * Removes segments from the beginning of the log, in memory only, and prepares the removal of their files.
   */
  async forgetSegments(gone: readonly LogSegment[]): Promise<void> {
    invariant(gone.at(-1) === this.#segments[gone.length - 1], 'the oldest segments are removed first')
    this.#segments.splice(0, gone.length)
    this.aborted.dropBelow(this.#segments[0]!.baseOffset)
    this.#writer.tail.dropBelow(this.#segments[0]!.baseOffset)
    await Promise.all(gone.map(segment => segment.retire()))
  }
}
