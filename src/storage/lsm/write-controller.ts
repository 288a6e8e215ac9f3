/**
 * Holds writers back if flushes and compactions do not keep up with them. Otherwise memtables would fill the
 * memory, and reads would have to search more and more tables of level 0.
 *
 * Without a log, a write waits for nothing else. So the gate also keeps a loop of writes from holding up the
 * event loop.
 *
 * Waiting writers continue in the order in which they arrived.
 */
import { type Clock, nextTurn } from '../../base/clock.ts'
import type { LsmMaintenance } from './lsm-maintenance.ts'
import { SLOW_FACTOR, STOP_FACTOR } from './lsm-options.ts'
import type { Memtables } from './memtables.ts'
import type { VersionSet } from './version-set.ts'

/** Maximum number of full memtables that wait for their flush. If there are more, writers must wait. */
const FULL_MEMTABLES_MAX = 2
/** Number of operations after which writers wait for the next turn. They take a few milliseconds. */
const OPERATIONS_PER_TURN = 1_024

export interface WriteControllerOptions {
  clock: Clock
  memtables: Memtables
  levels: VersionSet
  maintenance: LsmMaintenance
  /** A compaction begins if level 0 has at least this many tables. */
  level0Tables: number
}

export class WriteController {
  readonly #options: WriteControllerOptions
  /** Number of writers that wait in `enter`. */
  #inLine = 0
  /** Resolves when the writer that called `enter` last has left it. The next writer waits for this. */
  #last: Promise<void> = Promise.resolve()
  /** Number of operations since a turn of the event loop was last seen to end. */
  #operations = 0
  /** Resolves in the next turn. Undefined while there are too few operations to watch for it. */
  #nextTurn: Promise<void> | undefined

  constructor(options: WriteControllerOptions) {
    this.#options = options
  }

  /** True if a writer can write without calling `enter`. */
  get isOpen(): boolean {
    return this.#inLine === 0 && !this.#mustStop() && !this.#isBehind()
  }

  /**
   * Calls `write` when the caller may write, and after all earlier callers. Rejects if a flush or compaction
   * fails, including when the disk is full.
   */
  async enter<T>(write: () => Promise<T>): Promise<T> {
    const { clock, maintenance } = this.#options
    const previous = this.#last
    const { promise, resolve: letNextEnter } = Promise.withResolvers<void>()
    this.#last = promise
    this.#inLine++
    await previous
    try {
      while (this.#mustStop()) await maintenance.nextProgress()
      // As long as writers must slow down, only one batch is written in each turn of the event loop.
      // Compactions get the rest of the time.
      if (this.#isBehind()) await nextTurn(clock)
      // The write begins before the gate opens for others, which could otherwise overtake it.
      return write()
    } finally {
      this.#inLine--
      letNextEnter()
    }
  }

  /** Must be called after each batch. Returns a promise if the writer must wait for the next turn. */
  leave(operations: number): Promise<void> | undefined {
    this.#operations += operations
    if (this.#operations < OPERATIONS_PER_TURN / 2) return undefined
    if (this.#nextTurn) return this.#operations >= OPERATIONS_PER_TURN ? this.#nextTurn : undefined
    this.#nextTurn = new Promise(resolve =>
      this.#options.clock.soon(() => {
        this.#operations = 0
        this.#nextTurn = undefined
        resolve()
      }),
    )
    return undefined
  }

  /** True if writers must wait, because too many memtables are full or level 0 has far too many tables. */
  #mustStop(): boolean {
    const { memtables, levels, level0Tables } = this.#options
    return memtables.fullCount > FULL_MEMTABLES_MAX || levels.level0Tables >= level0Tables * STOP_FACTOR
  }

  /** True if writers must slow down, because level 0 has too many tables. */
  #isBehind(): boolean {
    const { levels, level0Tables } = this.#options
    return levels.level0Tables >= level0Tables * SLOW_FACTOR
  }
}
