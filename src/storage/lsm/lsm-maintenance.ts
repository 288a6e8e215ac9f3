/**
 * Runs flushes and compactions in the background. At most one flush and one compaction run at the same time.
 *
 * If the disk is full, flushes and compactions stop, and no data is lost. They are tried again every second,
 * when another memtable is full, and when a writer waits for them. After any other error the engine accepts
 * no more writes.
 */
import { invariant } from '../../base/assert.ts'
import type { Timer } from '../../base/clock.ts'
import { hasCode } from '../../base/disk.ts'
import { EngineFailedError } from '../engine.ts'
import type { BatchLog } from '../wal/batch-log.ts'
import { Compactor, type PickedCompaction } from './compaction.ts'
import type { LevelLimits } from './compaction-picker.ts'
import { flushMemtable, type TableWork } from './flush.ts'
import type { Memtables } from './memtables.ts'

/** The disk is full, or the process has too many open files. Both can pass. */
const TEMPORARY = ['ENOSPC', 'EMFILE', 'ENFILE']
const RETRY_MS = 1_000
/**
 * Delay in milliseconds between startup and the first compactions. They begin earlier if a memtable is
 * flushed. Clients read a lot after startup, and compactions would slow these reads down.
 */
const REST_MS = 10_000

export interface LsmMaintenanceOptions extends Omit<TableWork, 'signal'> {
  limits: LevelLimits
  memtables: Memtables
  log: BatchLog
}

interface Erasure extends PromiseWithResolvers<void> {
  /** The erasure begins when every open snapshot sees this operation. */
  readonly sequence: number
  readonly compactions: Iterator<PickedCompaction, undefined>
}

export class LsmMaintenance {
  readonly #options: LsmMaintenanceOptions
  readonly #work: TableWork
  readonly #compactor: Compactor
  readonly #closing = new AbortController()
  #isFlushing = false
  #isCompacting = false
  #flushing: Promise<void> = Promise.resolve()
  #compacting: Promise<void> = Promise.resolve()
  #retry: Timer
  #failure: EngineFailedError | undefined
  #waiters: PromiseWithResolvers<void>[] = []
  #erasures: Erasure[] = []
  #isErasuresTurn = false

  constructor(options: LsmMaintenanceOptions) {
    this.#options = options
    this.#work = { ...options, signal: this.#closing.signal }
    this.#compactor = new Compactor(this.#work, options.limits)
    options.snapshots.onClosed = () => {
      if (this.#erasures.length > 0 && !this.#isCompacting) this.start()
    }
    this.#retry = options.clock.after(REST_MS, () => this.start(), 'lsm-retry')
  }

  /** The error that made the engine read-only. Undefined if there was no such error. */
  get failure(): EngineFailedError | undefined {
    return this.#failure
  }

  describeLevels(): ReturnType<Compactor['describeLevels']> {
    return this.#compactor.describeLevels()
  }

  /** Starts the flushes and compactions that are due, unless they are already running. */
  start(): void {
    if (!this.#mayWork) return
    if (!this.#isFlushing) this.#flushing = this.#flushAll()
    if (!this.#isCompacting) this.#compacting = this.#compactAll()
  }

  /**
   * Resolves when the next flush or compaction has succeeded. Rejects if it fails, including when the disk is
   * full.
   */
  nextProgress(): Promise<void> {
    invariant(!this.#closing.signal.aborted, 'a closed engine is not used')
    if (this.#failure) return Promise.reject(this.#failure)
    const waiter = Promise.withResolvers<void>()
    this.#waiters.push(waiter)
    this.start()
    return waiter.promise
  }

  /** Removes what the operations up to `sequence` have deleted or replaced. They must be in tables. */
  erase(sequence: number): Promise<void> {
    if (!this.#mayWork) return Promise.reject(this.#failure ?? this.#closing.signal.reason)
    const erasure = { ...Promise.withResolvers<void>(), sequence, compactions: this.#compactor.pickErasing() }
    this.#erasures.push(erasure)
    this.start()
    return erasure.promise
  }

  /** Ends an erasure. Its errors count like those of a compaction. */
  async forgetReplaced(): Promise<void> {
    try {
      await this.#options.levels.forgetReplaced()
    } catch (error) {
      this.#recordFailure(error as Error)
      throw this.#failure ?? error
    }
  }

  async close(): Promise<void> {
    this.#closing.abort()
    for (const erasure of this.#erasures.splice(0)) erasure.reject(this.#closing.signal.reason)
    this.#retry.cancel()
    this.#recordProgress()
    await this.#flushing
    await this.#compacting
  }

  get #mayWork(): boolean {
    return !this.#closing.signal.aborted && !this.#failure
  }

  async #flushAll(): Promise<void> {
    const { memtables, log } = this.#options
    this.#isFlushing = true
    try {
      for (let full = memtables.oldestFull; full && this.#mayWork; full = memtables.oldestFull) {
        const { walEnd } = full
        await flushMemtable(full, this.#work)
        memtables.dropOldest()
        this.#compactor.adaptPace()
        this.#recordProgress()
        this.start()
        // If a segment of the log cannot be removed now, a later flush or the next start removes it.
        await log.release(walEnd).catch(() => {})
      }
    } catch (error) {
      this.#recordFailure(error as Error)
    } finally {
      this.#isFlushing = false
    }
  }

  async #compactAll(): Promise<void> {
    this.#isCompacting = true
    try {
      for (let next = this.#pick(); next && this.#mayWork; next = this.#pick()) {
        await this.#compactor.run(next)
        this.#recordProgress()
      }
    } catch (error) {
      this.#recordFailure(error as Error)
    } finally {
      this.#isCompacting = false
    }
  }

  /** An erasure takes turns with the other compactions, so that neither it nor the writers starve. */
  #pick(): PickedCompaction | undefined {
    this.#isErasuresTurn = !this.#isErasuresTurn
    if (this.#isErasuresTurn) return this.#pickErasing() ?? this.#compactor.pick()
    return this.#compactor.pick() ?? this.#pickErasing()
  }

  #pickErasing(): PickedCompaction | undefined {
    for (let erasure = this.#erasures[0]; erasure; erasure = this.#erasures[0]) {
      if (this.#options.snapshots.hasBefore(erasure.sequence)) break
      const { value } = erasure.compactions.next()
      if (value) return value
      this.#erasures.shift()
      erasure.resolve()
    }
    return undefined
  }

  #recordProgress(): void {
    for (const waiter of this.#waiters.splice(0)) waiter.resolve()
  }

  #recordFailure(error: Error): void {
    if (!this.#mayWork) return
    if (TEMPORARY.some(code => hasCode(error, code))) {
      this.#retry.cancel()
      this.#retry = this.#options.clock.after(RETRY_MS, () => this.start(), 'lsm-retry')
    } else this.#failure = new EngineFailedError(error)
    const reason = this.#failure ?? error
    for (const waiter of [...this.#waiters.splice(0), ...this.#erasures.splice(0)]) waiter.reject(reason)
  }
}
