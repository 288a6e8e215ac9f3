/**
 * Decides when engines are erased without being asked: only after a change, and at about 1 GiB per hour.
 *
 * Invariant: the engines count as stale until an erasure that began after their last change has succeeded.
 */
import type { Clock } from '../../base/clock.ts'
import { Semaphore } from '../../base/semaphore.ts'

/** The interval at which the owner of a pacer calls `run`. A failed erasure is tried again this soon. */
export const ERASURE_ROUND_MS = 5 * 60_000

/**
 * Returns the time after a copy of a store during which no other is made only to erase values. Kubernetes
 * compacts every five minutes, and its store must not be rewritten as often.
 */
export function erasureRestMs(copiedBytes: number): number {
  return 3_600_000 * (1 + copiedBytes / 2 ** 30)
}

export interface ErasurePacerOptions {
  readonly clock: Clock
  /** Returns a number that begins at 0, and grows whenever there may be something new to erase. */
  readonly changes: () => number
  /** Erases the engines, and returns their size in bytes. */
  readonly erase: () => Promise<number>
  /** What is left of the rest after an erasure before a restart. */
  readonly restMs?: number
}

export class ErasurePacer {
  readonly #options: ErasurePacerOptions
  readonly #runs = new Semaphore(1)
  #erasedChanges = 0
  #restsUntil: number

  constructor(options: ErasurePacerOptions) {
    this.#options = options
    this.#restsUntil = options.clock.mono() + (options.restMs ?? 0)
  }

  get isStale(): boolean {
    return this.#options.changes() > this.#erasedChanges
  }

  get isRunning(): boolean {
    return this.#runs.isBusy
  }

  /** The time until the next erasure may begin. */
  get restMs(): number {
    return Math.max(0, this.#restsUntil - this.#options.clock.mono())
  }

  /** Erases the engines if they are stale. Unless that is urgent, does nothing during a rest. */
  run(isUrgent: boolean): Promise<void> {
    return this.#runs.run(async () => {
      if (!this.isStale || (!isUrgent && this.restMs > 0)) return
      const { clock, changes, erase } = this.#options
      const erased = changes()
      const bytes = await erase()
      this.#erasedChanges = erased
      this.#restsUntil = clock.mono() + erasureRestMs(bytes)
    })
  }
}
