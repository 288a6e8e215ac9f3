/**
 * Erases the deleted and overwritten entries of a store without being asked: in the background, and for a
 * small store also when it opens and closes.
 *
 * An LSM tree cannot tell whether a put overwrites a value without reading, which would slow every write. So
 * the keys are counted when an erasure is due. If there is one more for each operation since the last
 * erasure, all operations were puts of new keys, and nothing is rewritten.
 */
import { type Clock, nextTurn, type Timer } from '../base/clock.ts'
import type { Disk } from '../base/disk.ts'
import { ERASURE_ROUND_MS, ErasurePacer, erasureRestMs } from '../storage/engine/erasure-pacer.ts'
import type { EngineScan, KeyValueEngine } from '../storage/engine.ts'
import { type ErasureNote, leaveErasureNote, takeErasureNote } from './erasure-note.ts'
import type { WriteQueue } from './write-queue.ts'

/** Erasing a store of this size takes a fraction of a second. */
const SMALL_BYTES = 4 << 20
/** A program that always closes a large store within seconds would otherwise never complete an erasure. */
const INTERRUPTIONS_MAX = 3
const COUNTED_PER_TURN = 1_024

export interface StoreEraserOptions {
  readonly disk: Disk
  readonly clock: Clock
  readonly folder: string
  readonly engine: KeyValueEngine
  readonly writes: WriteQueue
}

export class StoreEraser {
  readonly #options: StoreEraserOptions
  readonly #pacer: ErasurePacer
  /** The number of keys minus that of this run's operations, if all were puts of new keys. */
  #keysBefore: number | undefined
  /** Number of reasons for an erasure other than this run's operations. */
  #requests: number
  /** True if the next erasure was asked for, and so does not rely on the number of keys. */
  #isForced = false
  #interruptions: number
  #timer: Timer | undefined
  #scan: EngineScan | undefined
  #noting: Promise<void> = Promise.resolve()
  #isClosed = false

  private constructor(options: StoreEraserOptions, note: ErasureNote) {
    const { clock, engine, writes } = options
    this.#options = options
    this.#keysBefore = note.keys
    this.#requests = note.isClean ? 0 : 1
    this.#interruptions = note.interruptions ?? 0
    this.#pacer = new ErasurePacer({
      clock,
      changes: () => writes.operations + this.#requests,
      erase: () => this.#erase(),
      // The limit matters if the clock was ahead in the last run.
      restMs: Math.min((note.restsUntil ?? Infinity) - clock.wall(), erasureRestMs(engine.stats().diskBytes)),
    })
  }

  static async open(options: StoreEraserOptions, isNew: boolean): Promise<StoreEraser> {
    const note = isNew ? { keys: 0, isClean: true } : await takeErasureNote(options)
    const eraser = new StoreEraser(options, note)
    // The last run may have ended without closing the store, and so may this one.
    if (eraser.#isSmall) await eraser.#tryToErase(true)
    else await eraser.#leaveNote()
    eraser.#runRound()
    return eraser
  }

  eraseNow(): Promise<void> {
    this.#requests++
    this.#isForced = true
    return this.#pacer.run(true)
  }

  /** Must be called after the last write has ended, and before the engine is closed. */
  async close(): Promise<void> {
    this.#timer?.cancel()
    if (this.#isSmall || this.#interruptions >= INTERRUPTIONS_MAX) await this.#tryToErase(true)
    else if (this.#pacer.isRunning) this.#interruptions++
    this.#isClosed = true
    this.#scan?.close()
    const { operations } = this.#options.writes
    const keys = this.#keysBefore === undefined ? undefined : this.#keysBefore + operations
    await this.#leaveNote({ keys, isClean: !this.#pacer.isStale })
  }

  get #isSmall(): boolean {
    return this.#options.engine.stats().diskBytes <= SMALL_BYTES
  }

  #runRound(): void {
    this.#timer = this.#options.clock.after(ERASURE_ROUND_MS, () => this.#runRound(), 'store-erasure')
    if (!this.#pacer.isRunning) void this.#tryToErase(false)
  }

  /** After a failure, the store stays stale. If the engine has failed, the next write reports that. */
  #tryToErase(isUrgent: boolean): Promise<void> {
    return this.#pacer.run(isUrgent).catch(() => {})
  }

  async #erase(): Promise<number> {
    const { clock, engine, writes } = this.#options
    const { operations, scan } = await writes.between(() => {
      this.#requireOpen()
      this.#scan = engine.scan({}, { keysOnly: true, fillsCache: false })
      return { operations: writes.operations, scan: this.#scan }
    })
    const keysBefore = (await this.#count(scan).finally(() => scan.close())) - operations
    const bytes = engine.stats().diskBytes
    if (this.#isForced) this.#keysBefore = undefined
    this.#isForced = false
    if (keysBefore !== this.#keysBefore) await engine.erase()
    this.#requireOpen()
    this.#keysBefore = keysBefore
    this.#interruptions = 0
    // Otherwise a program that keeps crashing would rewrite the store at each start.
    if (!this.#isSmall) await this.#leaveNote({ restsUntil: clock.wall() + erasureRestMs(bytes) })
    return bytes
  }

  async #count(scan: EngineScan): Promise<number> {
    for (let count = 0; ;) {
      const visited = await scan.visit(COUNTED_PER_TURN, () => {})
      if (visited === COUNTED_PER_TURN) await nextTurn(this.#options.clock)
      this.#requireOpen()
      if (visited === 0) return count
      count += visited
    }
  }

  #leaveNote(more?: ErasureNote): Promise<void> {
    const restsUntil = this.#options.clock.wall() + this.#pacer.restMs
    const note = { restsUntil, interruptions: this.#interruptions, ...more }
    this.#noting = this.#noting.then(() => leaveErasureNote(this.#options, note))
    return this.#noting
  }

  #requireOpen(): void {
    if (this.#isClosed) throw new Error('the store was closed before the erasure was complete')
  }
}
