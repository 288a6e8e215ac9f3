/**
 * Reads small pieces of files in random order.
 *
 * A read in the thread pool takes about ten times as much CPU time as a synchronous read from the page cache
 * of the operating system. But a synchronous read that misses the page cache blocks the event loop until the
 * disk has answered, and Node cannot tell in advance whether a read will miss.
 *
 * So a file is divided into extents, which the thread pool loads into the page cache. Reads in a loaded
 * extent are synchronous. Any other read fetches only its own piece in the thread pool, and may start a load
 * in the background. That loads the piece's extent, and then the rest of its section in order, because a disk
 * is twice as fast if the operating system reads ahead:
 *
 * ```txt
 *  section │                       0                       │           1
 *  extent  ├─ 0 ─┼─ 1 ─┼─ 2 ─┼─ 3 ─┼─ 4 ─┼─ 5 ─┼─ 6 ─┼─ 7 ─┼─ 8 ─┼─ 9 ─┼─ …
 *  loaded    4th   5th   6th   7th   8th   1st   2nd   3rd
 *                                           ▲
 *                                           └ a read waits for its piece
 * ```
 *
 * Invariants:
 * - A read is synchronous only if its extents were loaded less than `TRUST_MS` ago.
 * - The operating system may evict an extent earlier. Then synchronous reads can be slow. They block the
 *   event loop for at most about one percent of the time, plus the time that quick reads have saved it. After
 *   that, no extent is trusted until it is loaded again.
 * - Apart from a first credit, loads take no more time than synchronous reads have saved, and a small part of
 *   the time that other reads have waited.
 *
 * `docs/decisions/engines.md` has the reasons.
 */
import type { Clock } from '../base/clock.ts'
import type { File } from '../base/disk.ts'

const EXTENT_BYTES = 2 << 20
const SECTION_EXTENTS = 8
/** Two loads keep the disk busy, and leave two of Node's four threads to other work. */
const CONCURRENT_LOADS = 2
/** Larger pieces are read in the thread pool, because copying them takes longer than waking up a thread. */
const PIECE_BYTES_MAX = 64 << 10
const TRUST_MS = 60_000

/** A read that takes longer was probably not served from the page cache. */
const QUICK_MS = 0.2
/** The inverse of the part of the time in which slow reads may block the event loop. */
const REST_FACTOR = 100
/** Time that slow reads may block the event loop at once. The next slow read ends the trust. */
const SLOW_MS_MAX = 5
/**
 * The time of the event loop that a quick read saves, and that slow reads may take instead. A busy processor
 * also makes some reads slow, but only a few among thousands.
 */
const SLOW_MS_FOR_QUICK = 0.01

/**
 * The time that loads may take before they have paid. It is a time, so that a slow disk loads less than a
 * fast one. With its credit, an SSD loads all of a small store. In a large store, few reads would find the
 * loaded part.
 */
const CREDIT_MS = { smallStore: 500, largeStore: 30 }
const SMALL_STORE_BYTES_MAX = 512 << 20
/** The time that a synchronous read saves, because it wakes up no thread. */
const REPAID_MS_BY_QUICK = 0.08
/** Because of this, loads go on slowly even if the earlier ones have not paid yet. */
const REPAID_MS_BY_WAITING = 0.04
/** The most that one load costs. A longer one has rather waited for a busy event loop or a stalled disk. */
const LOAD_MS_MAX = 20

export interface ReadAroundOptions {
  clock: Pick<Clock, 'mono'>
  /** Returns the present size of all files that are read in pieces. */
  storeBytes(): number
}

/** Decides when reads may be synchronous, and when extents are loaded. An engine's files share one object. */
export class ReadAround {
  readonly clock: Pick<Clock, 'mono'>
  /** Extents that were loaded before this time are not trusted. The time can be in the future. */
  trustedFrom = Number.NEGATIVE_INFINITY
  /** The number of loads in progress. */
  loads = 0
  readonly #storeBytes: () => number
  /** The time that loads have taken, and reads have not repaid yet. */
  #debtMs = 0
  /** The time at which the part of the time that slow reads have blocked will be small enough again. */
  #restedAt = Number.NEGATIVE_INFINITY

  constructor(options: ReadAroundOptions) {
    this.clock = options.clock
    this.#storeBytes = options.storeBytes
  }

  open(file: File): PieceReader {
    return new PieceReader(this, file)
  }

  /** Whether there is credit for a load, and its extent would be trusted. */
  get pays(): boolean {
    if (this.clock.mono() < this.trustedFrom) return false
    const isSmall = this.#storeBytes() <= SMALL_STORE_BYTES_MAX
    return this.#debtMs < (isSmall ? CREDIT_MS.smallStore : CREDIT_MS.largeStore)
  }

  /** Counts a read that waits for the thread pool. */
  countWait(): void {
    this.#repay(REPAID_MS_BY_WAITING)
  }

  countLoad(ms: number): void {
    this.#debtMs += Math.min(ms, LOAD_MS_MAX)
  }

  /** Counts a synchronous read that has just ended. */
  countRead(began: number, now: number): void {
    const ms = now - began
    if (ms <= QUICK_MS) {
      this.#repay(REPAID_MS_BY_QUICK)
      this.#restedAt -= SLOW_MS_FOR_QUICK * REST_FACTOR
      return
    }
    const isTooMuch = this.#restedAt - began > SLOW_MS_MAX * REST_FACTOR
    this.#restedAt = Math.max(this.#restedAt, now) + ms * REST_FACTOR
    if (isTooMuch) this.trustedFrom = this.#restedAt
  }

  #repay(ms: number): void {
    this.#debtMs = Math.max(this.#debtMs - ms, 0)
  }
}

/** Reads pieces of one file. Does not close the file. */
export class PieceReader {
  readonly #around: ReadAround
  readonly #file: File
  /** The time at which each extent was last loaded, by the number of the extent. */
  readonly #loadedAt = new Map<number, number>()
  /** The extents that are being loaded. */
  readonly #preloads = new Map<number, Promise<unknown>>()
  /** The sections in which a load is in progress. */
  readonly #busySections = new Set<number>()

  constructor(around: ReadAround, file: File) {
    this.#around = around
    this.#file = file
  }

  /**
   * Reads a piece synchronously, and returns the number of bytes read. Returns undefined if the disk may have
   * to be read, or if the read has failed. The caller then calls `read`.
   */
  readNow(position: number, into: Uint8Array): number | undefined {
    const around = this.#around
    const began = around.clock.mono()
    const isQuick =
      into.length <= PIECE_BYTES_MAX &&
      this.#isTrusted(extentOf(position), began) &&
      this.#isTrusted(extentOf(position + into.length - 1), began)
    if (!isQuick) return undefined
    let length: number
    try {
      length = this.#file.readNow(position, into)
    } catch {
      return undefined // `read` rejects with the reason
    }
    around.countRead(began, around.clock.mono())
    return length
  }

  /** Reads a piece. Returns the number of bytes read, which is smaller only at the end of the file. */
  async read(position: number, into: Uint8Array): Promise<number> {
    if (into.length > PIECE_BYTES_MAX) return this.#file.read(position, into)
    const extent = extentOf(position)
    // The operating system would make the piece wait for this load anyway.
    const preload = this.#preloads.get(extent)
    if (preload) await preload.catch(() => {})
    const length = this.readNow(position, into)
    if (length !== undefined) return length
    // The piece is requested first, so that the disk reads it before the load.
    const reading = this.#file.read(position, into)
    this.#around.countWait()
    // A load only saves time. If the piece itself cannot be read, `reading` rejects with the reason.
    this.#loadSection(extent).catch(() => {})
    return reading
  }

  #isTrusted(extent: number, now: number): boolean {
    const loadedAt = this.#loadedAt.get(extent)
    return loadedAt !== undefined && loadedAt >= this.#around.trustedFrom && now - loadedAt < TRUST_MS
  }

  /** Loads an extent and then the rest of its section, as long as this pays. */
  async #loadSection(first: number): Promise<void> {
    const around = this.#around
    const section = Math.floor(first / SECTION_EXTENTS)
    if (around.loads >= CONCURRENT_LOADS || this.#busySections.has(section) || !around.pays) return
    around.loads++
    this.#busySections.add(section)
    try {
      const start = section * SECTION_EXTENTS
      await this.#loadExtents(first, start + SECTION_EXTENTS)
      await this.#loadExtents(start, first)
    } finally {
      this.#busySections.delete(section)
      around.loads--
    }
  }

  /** Loads extents one after another, until the file or the credit ends. `end` is excluded. */
  async #loadExtents(first: number, end: number): Promise<void> {
    for (let extent = first; extent < end && this.#around.pays; extent++) {
      if (this.#isTrusted(extent, this.#around.clock.mono())) continue
      if ((await this.#load(extent)) < EXTENT_BYTES) return
    }
  }

  /** Loads an extent, and returns its number of bytes. */
  async #load(extent: number): Promise<number> {
    const { clock } = this.#around
    const began = clock.mono()
    const preload = this.#file.preload(extent * EXTENT_BYTES, EXTENT_BYTES)
    this.#preloads.set(extent, preload)
    try {
      const length = await preload
      this.#loadedAt.set(extent, began)
      return length
    } finally {
      this.#preloads.delete(extent)
      this.#around.countLoad(clock.mono() - began)
    }
  }
}

function extentOf(position: number): number {
  return Math.floor(position / EXTENT_BYTES)
}
