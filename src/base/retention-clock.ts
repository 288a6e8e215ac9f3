/**
 * Provides the time by which a broker deletes old data. Every deletion by a stored timestamp uses the one
 * retention clock of its broker.
 *
 * The wall clock may be wrong. Somebody may have set it incorrectly, or the machine may start in 1970 because
 * its clock battery is empty. Data that is deleted because of a wrong clock is lost forever. These rules
 * prevent that:
 *
 * - If the wall clock jumps ahead of the monotonic clock, the new time is not trusted at first. The retention
 *   clock continues from the last trusted time, at the speed of the monotonic clock. It accepts the new time
 *   after two more readings have confirmed it. These readings must be at least five minutes apart.
 * - If the wall clock goes back, the new time is trusted immediately, because an earlier time deletes
 *   nothing.
 * - The monotonic clock does not know how long the broker was stopped. So each checkpoint stores the trusted
 *   time. If the wall clock is ahead of the stored time at startup, this counts as a jump and must be
 *   confirmed in the same way. The jump may be correct, because the broker may have been stopped for months.
 * - The time is never ahead of the clock of another node. So data expires only if it has expired for all.
 * - Timestamps from a clock that was behind look older than they are. So their age is measured on the
 *   monotonic clock: an offset that was committed in "1970", ten minutes before the clock was corrected, is
 *   ten minutes old. Checkpoints store these eras. The monotonic clock does not advance while the broker is
 *   stopped or its machine sleeps, so such data may be kept longer than configured.
 *
 * Two errors look exactly like a long stop, so no rule can prevent them:
 *
 * - The clocks of all nodes are ahead for more than ten minutes.
 * - They showed a plausible but early time ever since the first start, and were corrected during a stop.
 */
import type { Clock } from './clock.ts'
import type { Logger } from './logger.ts'

/**
 * Largest tolerated difference in milliseconds between the time that has passed on the wall clock and the
 * time that has passed on the monotonic clock. A larger difference counts as a jump.
 */
const TOLERANCE_MS = 60_000
/** Smaller jumps of the wall clock are not logged, because each stop of the broker looks like a jump. */
const REPORTED_MS = 86_400_000
const CONFIRMATIONS = 2
const CONFIRMATION_APART_MS = 300_000
/**
 * Largest number of earlier eras to remember. An era is a period in which the wall clock did not jump. If a
 * timestamp is from a forgotten era, its age is computed from the wall clock, and may be too high.
 */
const ERAS_MAX = 16
/** A clock that shows an earlier time is certainly behind. */
const EARLIEST_MS = Date.UTC(2020, 0, 1)
/** An era that goes on is stored with this much of its future, because the broker may crash in it. */
const STORED_AHEAD_MS = 86_400_000
/** The clock of a node no longer counts if only other nodes were heard for this time. */
const SILENT_MS = 600_000

/** Returns the age of a timestamp in milliseconds. */
export type AgeOf = (timestampMs: number) => number

interface Reading {
  wall: number
  mono: number
}

/** A period in which the wall clock did not jump. `wall` and `mono` are the readings at its beginning. */
interface Era extends Reading {
  /** The wall clock's time at the end of the period. */
  endWall: number
  /** The time on the monotonic clock at its end. */
  endMono: number
}

/** What a checkpoint keeps of the clocks that were behind. */
export interface ClockHistory {
  /** Grows with each checkpoint of any log directory. */
  readonly revision: number
  /** The highest time that was ever trusted. */
  readonly highestMs: number
  /** `mono` and `endMono` are relative to the moment of the checkpoint. */
  readonly eras: readonly Era[]
}

/**
 * Provides the time by which old data is deleted, and the age of timestamps. If the wall clock jumps ahead,
 * the new time is ignored until later readings have confirmed it.
 */
export class RetentionClock {
  readonly #clock: Clock
  readonly #logger: Logger | undefined
  #latest: Reading
  /** The latest trusted time of the wall clock, and the monotonic clock's time at the same moment. */
  #believed: Reading
  /** The retention clock's time at the latest reading. */
  #now: number
  /**
   * The first reading after the wall clock has jumped ahead, and the number of later readings that have
   * confirmed the new time. Undefined if the wall clock is trusted.
   */
  #doubted: (Reading & { confirmations: number; confirmedAt: number }) | undefined
  #eraStart: Reading
  /** Periods in which the clock of this node or of another one was behind. */
  #eras: Era[] = []
  #notedMs = Number.NEGATIVE_INFINITY
  #highestMs = EARLIEST_MS
  #revision = 0
  /** When the eras must be stored again, on the monotonic clock. */
  #storedUntil = Infinity
  /** The nodes whose clocks are behind. Those with the same time share an era. */
  readonly #slowPeers = new Map<number, { readonly era: Era; readonly heardAt: number }>()

  constructor(clock: Clock, logger?: Logger) {
    this.#clock = clock
    this.#logger = logger
    const start = this.#takeReading()
    this.#latest = this.#believed = this.#eraStart = start
    this.#now = start.wall
  }

  /**
   * Sets the trusted time at startup, from the time that an earlier run has stored. If the wall clock is
   * ahead of the stored time, the stored time is trusted until the wall clock is confirmed. If the wall clock
   * shows an earlier time, the wall clock is trusted. A broker with several log directories calls this
   * method for each of them, and the latest stored time counts.
   */
  resumeFrom(notedMs: number, history?: ClockHistory): void {
    this.#notedMs = Math.max(this.#notedMs, notedMs)
    const { wall, mono } = this.#latest
    this.#now = Math.min(wall, this.#notedMs)
    this.#believed = { wall: this.#now, mono }
    this.#highestMs = Math.max(this.#highestMs, notedMs, history?.highestMs ?? 0)
    if (!history || history.revision <= this.#revision) return
    this.#revision = history.revision
    this.#eras = history.eras.map(era => shifted(era, mono))
  }

  /** Returns what `resumeFrom` needs after the next start. Without eras, `timeMs` is enough. */
  save(): { timeMs: number; clockHistory: ClockHistory | undefined } {
    this.read()
    const { wall, mono } = this.#latest
    const own = this.#isBehind ? [{ ...this.#eraStart, endWall: wall, endMono: mono }] : []
    const open = new Set([...own, ...Array.from(this.#slowPeers.values(), ({ era }) => era)])
    const eras = [...new Set([...this.#eras, ...open])]
      .slice(-ERAS_MAX)
      .map(era => shifted(open.has(era) ? { ...era, endWall: era.endWall + STORED_AHEAD_MS } : era, -mono))
    this.#storedUntil = open.size > 0 ? mono + STORED_AHEAD_MS / 2 : Infinity
    const history = { revision: ++this.#revision, highestMs: this.#highestMs, eras }
    const timeMs = Math.floor(timeAt(this.#believed, mono))
    return { timeMs, clockHistory: eras.length > 0 ? history : undefined }
  }

  /** Whether a crash could make the broker forget that a clock was behind. */
  get needsSaving(): boolean {
    const until = this.#storedUntil
    return this.#latest.mono > until || (until === Infinity && this.#isBehind)
  }

  /** Takes in the wall clock of another node, as of this moment. */
  hear(nodeId: number, wall: number): void {
    const peers = this.#slowPeers
    const isSlow = this.#clock.wall() - wall > TOLERANCE_MS
    if (!isSlow && peers.size === 0) return
    const mono = this.#clock.mono()
    let same: Era | undefined
    for (const [id, { era, heardAt }] of peers) {
      extend(era, mono)
      if (Math.abs(timeAt(era, mono) - wall) <= TOLERANCE_MS) same = era
      if (id === nodeId || mono - heardAt > SILENT_MS) peers.delete(id)
    }
    if (!isSlow) return
    // That node may have stamped data before it was heard.
    const era = same ?? { wall: wall - SILENT_MS, mono: mono - SILENT_MS, endWall: wall, endMono: mono }
    if (!same) this.#remember(era)
    peers.set(nodeId, { era, heardAt: mono })
  }

  /** Says why old data is not deleted now, for the health check. */
  get problem(): string | undefined {
    const seconds = Math.round((this.#clock.wall() - this.read()) / 1_000)
    const slow = [...this.#slowPeers.keys()].sort((a, b) => a - b)
    if (slow.length > 0)
      return `the clock on node ${slow.join(', ')} is up to ${Math.round(seconds / 60)} min behind another node's. Synchronize the clocks. Until then, retention uses the slowest clock`
    return seconds * 1_000 < REPORTED_MS ? undefined : leapText(seconds)
  }

  /**
   * Reads both clocks and returns the trusted time. Call this method before each search for old data, because
   * `ageOf` uses the latest reading.
   */
  read(): number {
    const now = this.#takeReading()
    this.#followEras(now)
    this.#latest = now
    if (leapMs(this.#believed, now) <= TOLERANCE_MS || this.#isConfirmed(now)) {
      this.#believed = now
      this.#doubted = undefined
      this.#highestMs = Math.max(this.#highestMs, now.wall)
    }
    this.#now = timeAt(this.#believed, now.mono)
    for (const { era } of this.#slowPeers.values()) this.#now = Math.min(this.#now, timeAt(era, now.mono))
    return this.#now
  }

  /**
   * Returns how old a timestamp was when `read` was last called. This function is bound to the clock, so it
   * can be passed to other functions.
   */
  readonly ageOf: AgeOf = timestampMs => {
    let ageMs = this.#now - timestampMs
    for (const { wall, mono, endWall, endMono } of this.#eras) {
      if (timestampMs < wall || timestampMs > endWall) continue
      ageMs = Math.min(ageMs, this.#latest.mono - Math.min(endMono, mono + (timestampMs - wall)))
    }
    return ageMs
  }

  get #isBehind(): boolean {
    return this.#latest.wall < this.#highestMs - TOLERANCE_MS
  }

  #remember(era: Era): void {
    this.#eras = [...this.#eras, era].slice(-ERAS_MAX)
    this.#storedUntil = -Infinity
  }

  #takeReading(): Reading {
    return { wall: this.#clock.wall(), mono: this.#clock.mono() }
  }

  /** Begins a new era (a period without a jump) if the wall clock has jumped since the latest reading. */
  #followEras(now: Reading): void {
    const { wall, mono } = this.#latest
    const leap = leapMs(this.#latest, now)
    if (Math.abs(leap) <= TOLERANCE_MS) return
    const passedMs = now.mono - mono
    // After a right clock was set back, earlier timestamps look newer than they are, which deletes nothing.
    if (leap > 0 || this.#isBehind)
      this.#remember({ ...this.#eraStart, endWall: wall + passedMs, endMono: now.mono })
    this.#eraStart = { wall: now.wall - passedMs, mono }
  }

  /**
   * Checks a reading of the clocks after a jump of the wall clock. Returns whether enough readings have
   * confirmed the new time.
   */
  #isConfirmed(now: Reading): boolean {
    const doubted = this.#doubted
    if (!doubted || Math.abs(leapMs(doubted, now)) > TOLERANCE_MS) {
      this.#doubted = { ...now, confirmations: 0, confirmedAt: now.mono }
      this.#reportLeap(now)
      return false
    }
    if (now.mono - doubted.confirmedAt < CONFIRMATION_APART_MS) return false
    doubted.confirmedAt = now.mono
    return ++doubted.confirmations >= CONFIRMATIONS
  }

  #reportLeap(now: Reading): void {
    const ms = leapMs(this.#believed, now)
    if (ms < REPORTED_MS) return // the broker was stopped for a while
    const seconds = Math.round(ms / 1_000)
    this.#logger?.info({ event: 'clock-leapt', seconds }, leapText(seconds))
  }
}

/**
 * Returns by how many milliseconds the wall clock has advanced more than the monotonic clock between two
 * readings. The result is negative if the wall clock was set back.
 */
function leapMs(from: Reading, to: Reading): number {
  return to.wall - from.wall - (to.mono - from.mono)
}

/** Returns what a wall clock shows at a time of the monotonic clock, unless it has jumped since a reading. */
function timeAt(reading: Reading, mono: number): number {
  return reading.wall + (mono - reading.mono)
}

/** Lets the era of another node last until now. Its messages are late, and it may be ahead of its sharers. */
function extend(era: Era, mono: number): void {
  era.endWall = timeAt(era, mono) + TOLERANCE_MS
  era.endMono = mono
}

function shifted(era: Era, ms: number): Era {
  return { ...era, mono: era.mono + ms, endMono: era.endMono + ms }
}

function leapText(seconds: number): string {
  return `the clock is ${seconds} s ahead of the expected time; time-based deletion is paused until the clock has been steady for ten minutes`
}
