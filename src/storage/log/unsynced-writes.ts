/**
 * Tracks the unsynced writes of one log, and decides when `flush.messages` and `flush.ms` require a sync.
 *
 * Appends are written either directly to a segment's file, or to the journal. The journal writes in rounds,
 * and some rounds end without a sync. If a later round is synced, the earlier rounds are durable too. Direct
 * writes are durable only after a sync of the segment's file.
 */
import type { Clock } from '../../base/clock.ts'
import type { Flight } from '../journal/flight.ts'
import type { LogSegment } from './log-segment.ts'
import type { LogSettings } from './log-settings.ts'

/** The unsynced writes of one log. */
export class UnsyncedWrites {
  readonly #clock: Clock
  readonly #segments = new Set<LogSegment>()
  #syncing = Promise.resolve()
  #records = 0
  /** Time of the oldest unsynced write on the monotonic clock, or −1 if there is none. */
  #since = -1
  /**
   * End offset of the writes that went directly to a segment and may not be durable yet, or −1 if there are
   * none.
   */
  #directEnd = -1
  /**
   * End offset of the writes that went to the journal and may not be durable yet, or −1 if there are none.
   */
  #journalEnd = -1

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get hasDirect(): boolean {
    return this.#directEnd >= 0
  }

  get hasJournaled(): boolean {
    return this.#journalEnd >= 0
  }

  /**
   * Returns true if some bytes have been unsynced for `flush.ms` or longer. The caller must then sync the
   * log.
   */
  isDue(nowMono: number, settings: LogSettings, hasFlights: boolean): boolean {
    if (this.#since < 0 || nowMono - this.#since < settings.syncEveryMs) return false
    this.#since = hasFlights ? nowMono : -1 // the sync does not cover appends in progress
    return true
  }

  /**
   * Decides whether an append must wait for a sync. If `flush.messages` is N, the append with the N-th
   * unsynced record must wait. The sync also covers all earlier appends.
   */
  applyPolicy(flight: Flight, records: number, settings: LogSettings): void {
    const every = settings.syncEveryRecords
    if (every === 1) {
      flight.sync = true
      return
    }
    if (this.#since < 0) this.#since = this.#clock.mono()
    this.#records += records
    if (this.#records < every) return
    flight.sync = true
    this.#records = 0
    this.#since = -1
  }

  /** Makes the next append wait for a sync. Called after appends that required a sync were rolled back. */
  missedSync(): void {
    this.#records = Number.MAX_SAFE_INTEGER
  }

  wroteOut(segment: LogSegment): void {
    this.#segments.add(segment)
  }

  wroteDirectly(segment: LogSegment, flight: Flight): void {
    this.#segments.add(segment)
    this.#directEnd = flight.endOffset
  }

  wroteToJournal(flight: Flight): void {
    // If this write to the journal was synced, all earlier writes to the journal are durable too.
    this.#journalEnd = flight.sync ? -1 : flight.endOffset
  }

  /** Forgets all writes. Called when the log has forgotten its records. */
  clear(): void {
    this.#segments.clear()
    this.#records = 0
    this.#since = this.#directEnd = this.#journalEnd = -1
  }

  /**
   * Syncs the segments' files. Also waits for syncs that are already in progress, because they may include
   * some of these files. Returns true if the journal does not prove yet that everything below `endOffset` is
   * durable. The caller must then add this proof to the journal.
   */
  async sync(endOffset: number, syncOne = (segment: LogSegment) => segment.sync()): Promise<boolean> {
    const segments = [...this.#segments].filter(segment => !segment.isDeleted)
    const isNews = this.hasDirect || this.hasJournaled
    this.#segments.clear()
    // The result is dropped, because it would contain the results of all earlier syncs.
    this.#syncing = Promise.all([this.#syncing, ...segments.map(syncOne)]).then(() => {})
    await this.#syncing
    if (!isNews) return false
    if (this.#directEnd <= endOffset) this.#directEnd = -1
    if (this.#journalEnd <= endOffset) this.#journalEnd = -1
    return true
  }
}
