/**
 * Group commit for all partitions of a log directory: one synced write makes the appends of many partitions
 * durable.
 *
 * A round collects all waiting appends, writes them as one frame, and then acknowledges them. Appends that
 * arrive in the meantime wait for the next round:
 *
 *     partitions ─ enlist ─► gather ─► frame ─► one write ─► landed (each partition) ─► acknowledgements
 *
 * Some appends do not go through the journal:
 *
 * - A partition with many waiting bytes writes directly to its segment. A large write is efficient by itself.
 * - If only a few partitions have appends, and these need no sync, each partition writes to its own segment.
 *   A second copy in the journal would only cost time.
 *
 * Invariants:
 * - Only one round is written at a time. The next round begins only after the write, and if necessary the
 *   sync, of the previous round has ended.
 * - The journal treats record batches as plain bytes.
 * - A failed write or sync is final. Every waiting and later append gets KAFKA_STORAGE_ERROR, and the log
 *   directory is offline until the broker is restarted.
 * - A full disk is not a failure. The appends of the round are rejected, but later rounds may succeed.
 */

import { joinInto } from '../../base/buffer-pool.ts'
import type { Clock, Timer } from '../../base/clock.ts'
import { hasCode } from '../../base/disk.ts'
import { Histogram, SECONDS_BOUNDS } from '../../base/metrics.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { FRAME_HEADER_BYTES, sealFrame } from '../frame.ts'
import type { Flight } from './flight.ts'
import type { FramePlace } from './frame-buffer.ts'
import {
  ENTRY_HEADER_BYTES,
  type JournalEntryFields,
  JournalEntryKind,
  type LogIdentity,
  paddedFrameBytes,
  writeEntryHeader,
} from './journal-entry.ts'
import type { JournalFiles } from './journal-files.ts'
import { failEntries, type JournalNote, type JournalRound, waitingNotes } from './journal-round.ts'
import type { JournalSource } from './journal-source.ts'
import { witnessOf } from './journal-trailer.ts'

/**
 * If the waiting appends exceed this size in bytes, the journal writes only a part of them at first. The
 * remaining partitions wait for the next write.
 */
const ROUND_BYTES_MAX = 4 << 20
/**
 * If the disk has no room for some notes (such as a vote), the journal tries to write them again after this
 * many milliseconds.
 */
const RETRY_MS = 200
/**
 * If at most this many partitions have waiting appends, each partition writes them to its own segment, unless
 * they need a sync. With more partitions, one write to the journal is cheaper, although all bytes are written
 * twice.
 */
const WRITE_NOW_SOURCES_MAX = 8
/**
 * A frame of at most this many bytes that needs no sync is written synchronously, because the thread pool
 * would take longer.
 */
const WRITE_NOW_BYTES = 64 << 10
/** Longest time for which `reserve` holds a round back. Votes wait with it, so it is below every timeout. */
const PAUSE_MS_MAX = 200
const NO_BYTES: Buffer = Buffer.alloc(0)

export interface JournalOptions {
  files: JournalFiles
  clock: Clock
  /**
   * First 8 bytes of the log directory's id. Each frame has this tag, and frames with another tag are
   * ignored.
   */
  directoryTag: Buffer
  nextSequence: number
  /** Called once, when the journal has failed. */
  onFailure: (error: Error) => void
  /** Called if a checkpoint is needed soon: half of the files are full, or the disk is full. */
  onPressure: () => void
}

export class Journal {
  readonly #options: JournalOptions
  readonly #files: JournalFiles
  /** Partitions whose appends are part of the next round, which is the next write of the journal. */
  #sources: JournalSource[] = []
  #notes: JournalNote[] = []
  /**
   * True if the next round (the contents of the next write) is already scheduled. The round begins when all
   * input that has already arrived is processed.
   */
  #isScheduled = false
  /** True while a round (the contents of one write) is written, or waits until a file has room for it. */
  #isRunning = false
  /** The round (the contents of one write) that waits until a file has room for it. */
  #waitingRound: JournalRound | undefined
  #reservedBytes = 0
  /** Set while the next round waits, because it would use reserved bytes. */
  #pause: Timer | undefined
  #isClosed = false
  #failure: Error | undefined
  #nextSequence: number
  #writtenSequence: number
  #durableSequence: number
  /** The value of `durableSequence` in the newest witness. */
  #witnessedSequence: number
  #witnessing: Promise<void> | undefined
  /** Sequence number of the last frame with a note of `writeUnsynced`. */
  #notedSequence = 0
  /** When the write under way has begun, on the monotonic clock; Infinity if there is none. */
  #writingSince = Infinity
  #idleWaiters: (() => void)[] = []
  /**
   * Called just before the waiting appends are passed to the disk. Other brokers can then write them at the
   * same time. They get them first, because their way to the commit is longer.
   */
  onRound: () => void = () => {}
  /** Called once when the journal has failed, after `onFailure` of the options. */
  onFailed: () => void = () => {}
  /** Totals since startup, for metrics. */
  readonly counters = { rounds: 0, syncedRounds: 0, bytes: 0, flights: 0, directFlights: 0 }
  /** The times that the synced rounds took. */
  readonly syncSeconds = new Histogram(SECONDS_BOUNDS)
  /** The same for the last few of them, in milliseconds, and in no order. */
  readonly recentSyncMs = [0, 0, 0, 0, 0]

  constructor(options: JournalOptions) {
    this.#options = options
    this.#files = options.files
    this.#nextSequence = options.nextSequence
    this.#writtenSequence = options.nextSequence - 1
    this.#durableSequence = options.nextSequence - 1
    this.#witnessedSequence = options.nextSequence - 1
  }

  /** Sequence number of the last frame that was written. */
  get writtenSequence(): number {
    return this.#writtenSequence
  }

  /** Sequence number of the last frame that survives a power cut. It never goes back, not even at a start. */
  get durableSequence(): number {
    return this.#durableSequence
  }

  /** Writes a frame that says nothing, so that `durableSequence` grows. Resolves when it is durable. */
  advance(): Promise<void> {
    const nobody = { topicId: Buffer.alloc(16), partition: 0, incarnation: 0 }
    const fields = { kind: JournalEntryKind.MARK, segment: 0, position: 0, offset: 0, epoch: 0 }
    return this.write(nobody, fields, NO_BYTES, false)
  }

  /**
   * Returns for how many milliseconds the disk has not finished a write; 0 if none is under way. A disk that
   * hangs reports no error.
   */
  get stalledMs(): number {
    return Math.max(0, this.#options.clock.mono() - this.#writingSince)
  }

  /** The time that a synced write takes at present: the median of the last few. */
  get syncMs(): number {
    const sorted = this.recentSyncMs.toSorted((a, b) => a - b)
    return sorted[sorted.length >> 1]!
  }

  get failure(): Error | undefined {
    return this.#failure
  }

  /** Total size of the journal's files in bytes. */
  get bytes(): number {
    return this.#files.bytes
  }

  get capacityBytes(): number {
    return this.#files.capacityBytes
  }

  get freeBytes(): number {
    return this.#files.freeBytes
  }

  /**
   * Adds a partition with waiting appends to the next round, which is the next write of the journal. Must not
   * be called again for this partition before the journal has called its `takeFlights`.
   */
  enlist(source: JournalSource): void {
    if (this.#failure) {
      source.abandon(offlineError(this.#failure))
      return
    }
    this.#sources.push(source)
    this.#schedule()
  }

  /**
   * Writes a note about a replica, such as its vote. Resolves when the note is durable. If the disk is full,
   * the note waits for free space. If `waitsForRoom` is false, the note is rejected instead.
   */
  write(
    identity: LogIdentity,
    fields: JournalEntryFields,
    bytes = NO_BYTES,
    waitsForRoom = true,
  ): Promise<void> {
    if (this.#failure) return Promise.reject(offlineError(this.#failure))
    return new Promise((resolve, reject) => {
      this.#notes.push({ identity, fields, bytes, waitsForRoom, done: { resolve, reject } })
      this.#schedule()
    })
  }

  /** Writes a note about a replica together with the next appends. The note alone does not cause a write. */
  attach(identity: LogIdentity, fields: JournalEntryFields, bytes: Buffer = NO_BYTES): void {
    this.#notes.push({ identity, fields, bytes, waitsForRoom: true })
  }

  /**
   * Writes a note without a sync. Resolves when it survives the end of the process; `witness` makes it
   * durable. Never rejects: if the disk is full, the note is attached to the next appends instead.
   */
  async writeUnsynced(identity: LogIdentity, fields: JournalEntryFields): Promise<void> {
    if (this.#failure || this.#isClosed) return
    const done = Promise.withResolvers<void>()
    this.#notes.push({ identity, fields, bytes: NO_BYTES, waitsForRoom: false, isUnsynced: true, done })
    this.#schedule()
    await done.promise.catch(() => this.attach(identity, fields))
    this.#notedSequence = this.#writtenSequence
  }

  /**
   * Records in the trailer of the current file which frames are durable. Damage to them then no longer looks
   * like a torn write. Called regularly; an idle journal writes nothing.
   */
  witness(): Promise<void> {
    this.#witnessing ??= this.#writeWitness()
      .catch(error => (hasCode(error, 'ENOSPC') ? undefined : this.fail(error)))
      .finally(() => {
        this.#witnessing = undefined
      })
    return this.#witnessing
  }

  async #writeWitness(): Promise<void> {
    if (this.#failure) return
    if (this.#notedSequence > this.#durableSequence) await this.sync()
    const [durable, position] = [this.#durableSequence, this.#files.witnessPosition]
    if (durable === this.#witnessedSequence || position === undefined) return
    await this.#files.writeWitness(witnessOf(durable, this.#options.directoryTag, position))
    this.#witnessedSequence = durable
  }

  /** Makes all frames durable that were written before this call. */
  async sync(): Promise<void> {
    const sequence = this.#writtenSequence
    if (sequence <= this.#durableSequence) return
    try {
      await this.#files.syncUnsynced()
      this.#durableSequence = Math.max(this.#durableSequence, sequence)
    } catch (error) {
      this.fail(error as Error)
      throw error
    }
  }

  /** Marks the journal as failed, and rejects all waiting appends and notes. */
  fail(error: Error): void {
    if (this.#failure) return
    this.#failure = error
    const sources = this.#sources
    this.#sources = []
    const answer = offlineError(error)
    for (const source of sources) source.abandon(answer)
    for (const note of this.#notes) note.done?.reject(answer)
    this.#notes = []
    if (this.#waitingRound) failEntries(this.#waitingRound, answer)
    this.#waitingRound = undefined
    this.#files.fail(error)
    this.#wakeIdle()
    this.#options.onFailure(error)
    this.onFailed()
  }

  /**
   * Frees the journal files that a checkpoint has made unnecessary. These are the files whose frames all have
   * sequence numbers up to `sequence`.
   */
  release(sequence: number): void {
    this.#files.release(sequence)
  }

  /** Has the copies of a log's records below an offset erased, because some or all of them were deleted. */
  markDeleted(identity: LogIdentity, endOffset = Infinity): void {
    this.#files.markDeleted(identity, endOffset)
  }

  /**
   * Holds rounds back while fewer than `bytes` are free. A checkpoint lowers this number as it advances. No
   * round waits longer than `PAUSE_MS_MAX`, so the checkpoint itself may wait for one.
   */
  reserve(bytes: number): void {
    this.#reservedBytes = bytes
    if (!this.#pause || this.#files.freeBytes < bytes) return
    this.#pause.cancel()
    this.#pause = undefined
    this.#options.clock.soon(this.#startScheduled)
  }

  /** Resolves when no append is waiting or being written. */
  async drain(): Promise<void> {
    while (!this.#failure && (this.#isRunning || this.#isScheduled || this.#sources.length > 0)) {
      await new Promise<void>(resolve => this.#idleWaiters.push(resolve))
    }
  }

  async close(): Promise<void> {
    await this.drain()
    this.#isClosed = true
    if (!this.#failure) await this.#files.eraseAtEnd().catch(() => {}) // the next run erases what is left
    await this.#files.close()
  }

  #schedule(): void {
    if (this.#isScheduled || this.#isRunning || this.#failure || this.#isClosed) return
    this.#isScheduled = true
    const { clock } = this.#options
    if (this.#files.freeBytes >= this.#reservedBytes) clock.soon(this.#startScheduled)
    else this.#pause = clock.after(PAUSE_MS_MAX, this.#startScheduled, 'journal-pause')
  }

  readonly #startScheduled = (): void => {
    this.#pause = undefined
    if (!this.#failure && !this.#isClosed) this.onRound()
    this.#isScheduled = false
    this.#startRound()
  }

  #startRound(): void {
    if (this.#failure || this.#isClosed) return
    const round = this.#gather()
    const frameBytes = paddedFrameBytes(round.payloadBytes)
    if (round.flights.length === 0 && round.notes.length === 0) this.#wakeIdle()
    else if (this.#files.hasRoom(frameBytes)) this.#writeRound(round, frameBytes)
    else this.#waitForFile(round, frameBytes)
  }

  /** Writes a round (the contents of one write) as soon as a journal file has room for it. */
  #waitForFile(round: JournalRound, frameBytes: number): void {
    this.#isRunning = true
    this.#waitingRound = round
    this.#files.advance(frameBytes).then(
      () => {
        if (this.#endWait()) this.#writeRound(round, frameBytes)
      },
      error => {
        if (!this.#endWait()) return
        if (hasCode(error, 'ENOSPC')) this.#refuseRound(round, error)
        else this.#failRound(round, error)
      },
    )
    if (this.#files.isUnderPressure) this.#options.onPressure()
  }

  /**
   * Called when the wait for a file has ended. Returns true if the caller must now write or reject the round.
   * Returns false if the journal failed during the wait, because `fail` has then already rejected the round.
   */
  #endWait(): boolean {
    this.#waitingRound = undefined
    if (this.#failure) this.#isRunning = false
    return this.#failure === undefined
  }

  /**
   * Rejects the appends of a round, because all files are full and the disk has no room for another file.
   * Then requests a checkpoint, which may free a file.
   */
  #refuseRound(round: JournalRound, error: Error): void {
    this.#isRunning = false
    this.#notes = waitingNotes(round, error).concat(this.#notes)
    const bySource = new Map<JournalSource, Flight[]>()
    for (const { source, flight } of round.flights) {
      const flights = bySource.get(source)
      if (flights) flights.push(flight)
      else bySource.set(source, [flight])
    }
    // A partition whose appends are rejected also rolls back its newer appends. The partition then has
    // nothing to write in the next round, and is removed from that round.
    this.#sources = this.#sources.filter(source => !bySource.has(source))
    for (const [source, flights] of bySource) source.refused(flights, error)
    this.#options.onPressure()
    if (this.#sources.length > 0) this.#schedule()
    else this.#wakeIdle()
    if (this.#notes.some(note => note.done))
      this.#options.clock.after(RETRY_MS, () => this.#schedule(), 'journal-retry')
  }

  /**
   * Collects the appends and notes of the next round. Some partitions write their appends to their own
   * segments instead.
   */
  #gather(): JournalRound {
    const round: JournalRound = { flights: [], notes: this.#notes, payloadBytes: 0, sync: false }
    this.#notes = []
    for (const note of round.notes) {
      round.payloadBytes += ENTRY_HEADER_BYTES + note.bytes.length
      if (note.done && !note.isUnsynced) round.sync = true
    }
    const sources = this.#sources
    this.#sources = []
    const mayWriteNow = sources.length <= WRITE_NOW_SOURCES_MAX && this.#files.mayWriteNow
    for (let i = 0; i < sources.length; i++) {
      const source = sources[i]!
      if (round.payloadBytes > ROUND_BYTES_MAX) {
        this.#sources = sources.slice(i).concat(this.#sources)
        break
      }
      for (const flight of source.takeFlights(mayWriteNow)) {
        round.flights.push({ source, flight })
        round.payloadBytes += ENTRY_HEADER_BYTES + flight.bytes
        if (flight.sync) round.sync = true
      }
    }
    return round
  }

  #writeRound(round: JournalRound, frameBytes: number): void {
    const sequence = this.#nextSequence++
    const place = this.#files.take(frameBytes, sequence)
    this.#fill(round, place, sequence)
    this.counters.rounds++
    this.counters.bytes += frameBytes
    const finish = () => this.#finishRound(round, sequence)
    // A frame that contains only marks follows a sync, so it is not worth the risk of a disk that hangs.
    if (!round.sync && round.flights.length > 0 && frameBytes <= WRITE_NOW_BYTES && this.#files.mayWriteNow) {
      try {
        this.#files.writeUnsyncedNow(place)
      } catch (error) {
        this.#failRound(round, error as Error)
        return
      }
      finish()
      return
    }
    this.#isRunning = true
    this.#writingSince = this.#options.clock.mono()
    this.#writeFrame(place, sequence, round.sync).then(finish, error => this.#failRound(round, error))
  }

  #writeFrame(place: FramePlace, sequence: number, sync: boolean): Promise<void> {
    if (!sync) return this.#files.writeUnsynced(place)
    this.counters.syncedRounds++
    const hasUnsynced = this.#durableSequence < sequence - 1
    // A synced write makes only its own bytes durable. If older frames are not durable yet, all
    // files must be synced.
    return hasUnsynced
      ? this.#files.writeUnsynced(place).then(() => this.#files.syncUnsynced())
      : this.#files.writeSynced(place)
  }

  /** Encodes a round as one frame. Notes come first, because they describe the state before the batches. */
  #fill(round: JournalRound, { frame, position }: FramePlace, sequence: number): void {
    let at = FRAME_HEADER_BYTES
    for (const note of round.notes) {
      at = writeEntryHeader(frame, at, note.identity, note.fields, note.bytes.length)
      frame.set(note.bytes, at)
      at += note.bytes.length
    }
    for (const { source, flight } of round.flights) {
      const fields = {
        kind: JournalEntryKind.BATCHES,
        segment: flight.segment,
        position: flight.position,
        offset: flight.endOffset,
        epoch: flight.epoch,
      }
      at = writeEntryHeader(frame, at, source.identity, fields, flight.bytes)
      at = joinInto(frame, flight.parts, at)
      this.#files.recordBatches(source.identity, flight.baseOffset)
    }
    const header = {
      payloadBytes: round.payloadBytes,
      entries: round.flights.length + round.notes.length,
      sequence,
      durable: this.#durableSequence,
    }
    sealFrame(frame, header, this.#options.directoryTag, position)
  }

  #finishRound(round: JournalRound, sequence: number): void {
    if (round.sync) {
      const { stalledMs, recentSyncMs } = this
      this.syncSeconds.observe(stalledMs / 1_000)
      recentSyncMs[this.counters.syncedRounds % recentSyncMs.length] = stalledMs
    }
    this.#isRunning = false
    this.#writingSince = Infinity
    this.#writtenSequence = sequence
    if (round.sync) this.#durableSequence = sequence
    this.counters.flights += round.flights.length
    for (const { source, flight } of round.flights) source.landed(flight)
    for (const note of round.notes) note.done?.resolve()
    if (this.#sources.length > 0 || this.#notes.some(note => note.done)) this.#schedule()
    else this.#wakeIdle()
  }

  #failRound(round: JournalRound, error: Error): void {
    this.#isRunning = false
    this.#writingSince = Infinity
    failEntries(round, offlineError(error))
    this.fail(error)
  }

  #wakeIdle(): void {
    const waiters = this.#idleWaiters
    this.#idleWaiters = []
    for (const wake of waiters) wake()
  }
}

function offlineError(error: Error): KafkaError {
  return new KafkaError('KAFKA_STORAGE_ERROR', `the log directory is offline: ${error.message}`)
}
