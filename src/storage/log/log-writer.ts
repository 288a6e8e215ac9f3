/**
 * Writes the appends of one log to the disk: from the moment when they have their offsets, until they land.
 *
 * An append has landed when it is as safe as the flush policy requires: written, and also synced if the
 * policy says so. At the beginning of each round of the journal (one write for all partitions), the writer
 * chooses one of three ways for the waiting appends:
 *
 *     small                  through the journal; `writeOut` copies them to the segment's file later
 *     large                  directly to the segment, in the background
 *     few and unsynced       directly to the segment, synchronously
 *
 * Appends are grouped into flights. The appends of a flight are written together, and their producers wait
 * for the same promise.
 *
 * Large appends pass two stages, which work at the same time:
 *
 *     write    │ 1 │ 2 │ 3 │ 4 │ 5 │
 *     sync         │   1   │  2 3  │  4 5  │
 *
 * Invariants:
 * - Appends land in the order of their offsets.
 * - Landed batches are in the segment's file, or in the tail cache (the newest batches in memory).
 * - If a write fails, its appends and all later ones fail. An append that has landed is never rolled back.
 */
import { type BufferRef, joinInto } from '../../base/buffer-pool.ts'
import { hasCode } from '../../base/disk.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { recordCountOf } from '../../protocol/record-batch.ts'
import type { Flight } from '../journal/flight.ts'
import { JournalEntryKind, type LogIdentity } from '../journal/journal-entry.ts'
import type { JournalSource } from '../journal/journal-source.ts'
import { FlightQueue } from './flight-queue.ts'
import { flightEndOf } from './landed-flights.ts'
import type { LogEnvironment } from './log-environment.ts'
import type { LogSegment } from './log-segment.ts'
import type { LogSettings } from './log-settings.ts'
import { LogTail } from './tail/log-tail.ts'
import { UnsyncedWrites } from './unsynced-writes.ts'

/** The part of a `PartitionLog` that its writer needs. */
export interface WrittenLog {
  readonly identity: LogIdentity
  readonly settings: LogSettings
  readonly isClosed: boolean
  readonly hasFolder: boolean
  /** Epoch of the newest records. */
  readonly term: number
  /** Creates the partition's folder if it is missing. */
  makeFolder(): Promise<void>
  /** Returns the segment that begins at this offset. Undefined if it was removed or replaced. */
  findSegment(baseOffset: number): LogSegment | undefined
  /** Registers work on the log's files. */
  usingFiles<T>(work: Promise<T>): Promise<T>
  /** Called when a flight (a group of appends) has landed. */
  land(flight: Flight): void
  /**
   * Removes the appends of a flight, and all later ones, from the log. `wasWritten` is false if no file has
   * them.
   */
  rollBack(first: Flight, wasWritten: boolean): Promise<void>
}

/** The writer asks for `writeOut` when this many bytes are only in the journal. */
const WRITE_OUT_BYTES = 512 << 10
const NO_FLIGHTS: readonly Flight[] = []

export class LogWriter implements JournalSource {
  readonly #environment: LogEnvironment
  readonly #log: WrittenLog
  readonly #flights = new FlightQueue()
  readonly #unsynced: UnsyncedWrites
  /** The newest batches of the log, in memory. */
  readonly tail: LogTail
  /** True from the time at which the journal knows of waiting appends until it takes them. */
  #isEnlisted = false
  /** Work for which new appends wait: a direct write, a rollback, or a truncation. */
  #holding: Promise<void> | undefined
  /** Flights that were written directly, and wait for a sync or for earlier flights. Oldest first. */
  readonly #written: Flight[] = []
  /** Resolves when all of `#written` have ended. */
  #landing: Promise<void> | undefined
  #writingOut: Promise<void> | undefined
  #isWriteOutRequested = false

  constructor(environment: LogEnvironment, log: WrittenLog) {
    this.#environment = environment
    this.#log = log
    this.#unsynced = new UnsyncedWrites(environment.clock)
    this.tail = new LogTail(environment, this)
  }

  get identity(): LogIdentity {
    return this.#log.identity
  }

  /**
   * Takes over a batch that has its offsets. Returns the flight (the group of appends) to which the batch
   * belongs. If the batch is in pooled memory, `ref` is the reference on this memory.
   */
  add(
    segment: LogSegment,
    batch: Buffer,
    baseOffset: number,
    endOffset: number,
    epoch: number,
    ref: BufferRef | null,
  ): Flight {
    const flight = this.#flights.open(segment, segment.sizeBytes, baseOffset)
    flight.parts.push(batch)
    if (ref) {
      ref.retain()
      flight.refs.push(ref)
    }
    flight.bytes += batch.length
    flight.endOffset = endOffset
    flight.epoch = epoch
    this.#unsynced.applyPolicy(flight, recordCountOf(batch, 0), this.#log.settings)
    this.#flights.waitingBytes += batch.length
    this.#enlist()
    return flight
  }

  /** Returns the unlanded flight that contains the record before `endOffset`, or undefined. */
  findFlight(endOffset: number): Flight | undefined {
    return this.#flights.find(endOffset)
  }

  /** Returns the batches from `offset` on that have not landed yet; see `FlightQueue.batchesFrom`. */
  unlandedFrom(offset: number): { parts: Buffer[]; refs: BufferRef[] } {
    return this.#flights.batchesFrom(offset)
  }

  /** Rejects all appends that have not landed. They may still be written. */
  refuse(error: Error): void {
    this.#flights.refuse(error)
  }

  /** Returns true if some bytes have been unsynced for `flush.ms` or longer. */
  isSyncDue(nowMono: number, hasUnlanded: boolean): boolean {
    return this.#unsynced.isDue(nowMono, this.#log.settings, hasUnlanded)
  }

  takeFlights(mayWriteNow: boolean): readonly Flight[] {
    this.#isEnlisted = false
    if (this.#holding) return NO_FLIGHTS // the writer calls `enlist` again when this work has ended
    // Small appends wait for the large ones before them. They can then return to the journal.
    if (this.#written.length > 0 && !this.#hasLargeAppends) return NO_FLIGHTS
    const isDirect = this.#prefersDirectWrite
    const flights = this.#flights.take()
    if (isDirect) {
      this.#environment.journal.counters.directFlights += flights.length
      this.#hold(this.#writeDirectly(flights))
      return NO_FLIGHTS
    }
    return mayWriteNow && this.#writeNow(flights) ? NO_FLIGHTS : flights
  }

  landed(flight: Flight): void {
    this.#unsynced.wroteToJournal(flight)
    this.#land(flight, false)
    if (this.tail.unwrittenBytes >= WRITE_OUT_BYTES) this.requestWriteOut()
  }

  refused(flights: readonly Flight[], error: Error): void {
    this.#hold(this.#rollBack([...flights], error, { wasWritten: false }))
  }

  abandon(error: Error): void {
    this.#isEnlisted = false
    if (this.#holding) return // the writer calls `enlist` again, and then gets here a second time
    for (const flight of this.#flights.take()) flight.fail(error)
  }

  /** Forgets all batches that have landed. The caller has called `settle` before. */
  forget(): void {
    this.tail.clear()
    this.#unsynced.clear()
  }

  /** Runs `work` while new appends wait. The caller has called `settle` before. */
  holdWhile(work: () => Promise<void>): Promise<void> {
    const done = work()
    this.#hold(done.catch(() => {}))
    return done
  }

  /** Resolves when no append is on its way to the disk. */
  async settle(): Promise<void> {
    while (!this.#environment.journal.failure) {
      const { newest } = this.#flights
      if (this.#holding) await this.#holding
      else if (newest) await newest.ended
      else break
    }
  }

  /** Copies batches that are only in the journal to the segments' files. Does not sync the files. */
  writeOut(): Promise<void> {
    if (this.tail.unwrittenBytes === 0) return this.#writingOut ?? Promise.resolve()
    this.#writingOut ??= this.#log
      .usingFiles(this.#writeOutAll())
      .catch(error => {
        if (!hasCode(error, 'ENOSPC')) this.#environment.fail(error)
        throw error
      })
      .finally(() => {
        this.#writingOut = undefined
      })
    return this.#writingOut
  }

  /** Lets `writeOut` run in the log's turn. If the disk is full, a later call tries again. */
  requestWriteOut(): void {
    if (this.#isWriteOutRequested) return
    this.#isWriteOutRequested = true
    void this.#environment.writeOuts.run(async () => {
      await this.writeOut().catch(() => {})
      this.#isWriteOutRequested = false
    })
  }

  dropped(...[entry]: Parameters<LogTail['dropped']>): void {
    this.tail.dropped(entry)
  }

  /**
   * Syncs the segments' files. If the journal does not prove yet that everything before `place` is durable,
   * adds a mark that proves it. Recovery needs this proof after a crash. With `waitsForMark`, resolves only
   * when the mark is written.
   */
  async syncSegments(
    place: { segment: number; position: number; endOffset: number },
    { waitsForMark = false } = {},
  ): Promise<void> {
    const { journal } = this.#environment
    const { segment, position, endOffset } = place
    const syncing = this.#unsynced.sync(endOffset, one => this.#byPriority(() => one.sync()))
    syncing.catch(error => this.#environment.fail(error))
    if (!(await syncing) && !waitsForMark) return
    const { identity, term } = this.#log
    const mark = { kind: JournalEntryKind.MARK, segment, position, offset: endOffset, epoch: term }
    if (waitsForMark) await journal.writeUnsynced(identity, mark)
    else journal.attach(identity, mark)
  }

  #byPriority(work: () => Promise<void>): Promise<void> {
    return this.#log.settings.isBackground ? this.#environment.handles.backgroundWriters.run(work) : work()
  }

  #enlist(): void {
    if (this.#isEnlisted || this.#holding) return
    this.#isEnlisted = true
    this.#environment.journal.enlist(this)
  }

  #hold(work: Promise<void>): void {
    const holding = work.then(() => {
      if (this.#holding === holding) this.#holding = undefined
      if (!this.#flights.isEmpty) this.#enlist()
    })
    this.#holding = holding
  }

  /**
   * True if the waiting appends should be written directly to the segment, and not to the journal. There are
   * two cases:
   * - The appends are large. With the journal, all their bytes would be written twice.
   * - The appends need a sync, and earlier direct writes to the segment are not synced yet. A sync of the
   *   journal would not make those writes durable.
   */
  get #prefersDirectWrite(): boolean {
    return this.#hasLargeAppends || (this.#unsynced.hasDirect && this.#flights.hasSync)
  }

  get #hasLargeAppends(): boolean {
    return this.#flights.waitingBytes >= this.#environment.directBytes
  }

  /**
   * Writes flights to the segment synchronously, and returns true. Returns false if this is not possible, for
   * example because a flight needs a sync.
   */
  #writeNow(flights: readonly Flight[]): boolean {
    const { handles } = this.#environment
    if (!this.#log.hasFolder) return false
    for (const flight of flights) {
      if (flight.sync) return false
      const { path } = this.#requireSegment(flight.segment)
      if (handles.findOpen(path)) continue
      // The next call finds the file open. Above the maximum, no open file could be closed in exchange.
      if (handles.open <= handles.max) handles.use(path, 'create', async () => {}).catch(() => {})
      return false
    }
    for (let i = 0; i < flights.length; i++) {
      try {
        this.#writeFlightNow(flights[i]!)
      } catch (error) {
        this.#hold(this.#rollBack(flights.slice(i), error as Error))
        break
      }
    }
    return true
  }

  #writeFlightNow(flight: Flight): void {
    const segment = this.#requireSegment(flight.segment)
    const ref = this.#environment.pool.acquire(flight.bytes)
    try {
      const bytes = ref.buffer.subarray(0, joinInto(ref.buffer, flight.parts))
      this.#environment.handles.findOpen(segment.path)!.writeNow(flight.position, bytes)
    } finally {
      ref.release()
    }
    this.#unsynced.wroteDirectly(segment, flight)
    this.#environment.recordDirectBytes(flight.bytes)
    this.#land(flight, true)
  }

  /** Writes flights to the segments, one after another. Does not wait for their sync. */
  async #writeDirectly(flights: readonly Flight[]): Promise<void> {
    let done = 0
    try {
      await this.#log.makeFolder()
      for (const flight of flights) {
        await this.#byPriority(() => this.#environment.handles.writers.run(() => this.#writeFlight(flight)))
        if (flight.sync && this.#unsynced.hasJournaled) await this.writeOut()
        done++
        if (this.#written.push(flight) === 1) this.#landing = this.#landWritten()
      }
    } catch (error) {
      await this.#landing
      await this.#rollBack(flights.slice(done), error as Error)
    }
  }

  /** Syncs and lands the flights that are written. Those that follow during a sync share the next one. */
  async #landWritten(): Promise<void> {
    const written = this.#written
    while (written.length > 0) {
      const count = written.length
      // Without the mark, a segment that loses these batches would look as if it had never had them.
      // A failed sync takes the directory offline, which the flights report below.
      if (written.some(flight => flight.sync))
        await this.syncSegments(flightEndOf(written.at(-1)!), { waitsForMark: true }).catch(() => {})
      const { failure } = this.#environment.journal
      for (const flight of written.splice(0, count)) {
        if (failure) abort(flight, new KafkaError('KAFKA_STORAGE_ERROR', failure.message))
        else this.#land(flight, true)
      }
    }
    if (!this.#flights.isEmpty) this.#enlist()
  }

  async #writeFlight(flight: Flight): Promise<void> {
    const segment = this.#requireSegment(flight.segment)
    await this.#environment.handles.use(segment.path, 'create', file =>
      file.write(flight.position, flight.parts),
    )
    this.#unsynced.wroteDirectly(segment, flight)
    this.#environment.recordDirectBytes(flight.bytes)
  }

  #land(flight: Flight, isInSegment: boolean): void {
    if (this.#log.isClosed || this.#environment.journal.failure) flight.releaseBatches()
    else this.tail.add(flight, isInSegment)
    this.tail.limit(this.#log.settings.tailBytesMax ?? Infinity)
    this.#log.land(flight)
  }

  /**
   * Rejects flights that could not be written, and all later appends. None of them has landed. If the disk is
   * full, the log is truncated, and can continue later. After any other error, the directory goes offline.
   */
  async #rollBack(flights: readonly Flight[], error: Error, { wasWritten = true } = {}): Promise<void> {
    const first = flights[0]!
    const failed = [...flights, ...this.#flights.takeBack()]
    this.#isEnlisted = false
    const isFull = hasCode(error, 'ENOSPC')
    const answer = new KafkaError('KAFKA_STORAGE_ERROR', isFull ? 'the disk is full' : error.message)
    if (isFull) {
      this.#environment.outOfSpaceAt = this.#environment.clock.mono()
      if (failed.some(flight => flight.sync)) this.#unsynced.missedSync()
      // The log is truncated before the producers get the error. Otherwise, batches that were reported as
      // failed could reappear after a restart.
      await this.#log.rollBack(first, wasWritten).catch(reason => this.#environment.fail(reason))
    } else {
      this.#environment.fail(error)
    }
    for (const flight of failed) abort(flight, answer)
  }

  /**
   * Does not wait in `#byPriority`. `requestWriteOut`, the sweep and the checkpoint have few turns for all
   * logs, and Kafka's would then wait behind the syncs of services.
   */
  async #writeOutAll(): Promise<void> {
    await this.#log.makeFolder()
    for (let run = this.tail.nextRun(); run; run = this.tail.nextRun()) {
      const { segment: base, position, parts } = run
      const segment = this.#log.findSegment(base)
      try {
        if (segment && !segment.isDeleted) {
          await this.#environment.handles.use(segment.path, 'create', file => file.write(position, parts))
          this.#unsynced.wroteOut(segment)
        }
      } finally {
        this.tail.release(run)
      }
      this.tail.wrote(run)
    }
  }

  #requireSegment(baseOffset: number): LogSegment {
    const segment = this.#log.findSegment(baseOffset)
    if (!segment) throw new Error(`segment ${baseOffset} disappeared while records were being appended`)
    return segment
  }
}

function abort(flight: Flight, error: Error): void {
  flight.releaseBatches()
  flight.fail(error)
}
