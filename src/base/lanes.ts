/** Runs asynchronous work with limited concurrency. */
import { Queue } from './queue.ts'

/**
 * Calls `run` for each item. At most `lanes` calls run at the same time. If a call fails, no further calls
 * are started. The returned promise then rejects after the calls that are still running have finished.
 */
export async function inLanes<T>(
  lanes: number,
  items: Iterable<T>,
  run: (item: T) => Promise<void>,
): Promise<void> {
  const iterator = [...items][Symbol.iterator]()
  const failures: unknown[] = []
  const lane = async () => {
    for (let next = iterator.next(); !next.done && failures.length === 0; next = iterator.next()) {
      try {
        await run(next.value)
      } catch (error) {
        failures.push(error)
      }
    }
  }
  await Promise.all(Array.from({ length: lanes }, lane))
  if (failures.length > 0) throw failures[0]
}

/**
 * A semaphore: limits the number of tasks that run at the same time. Further tasks wait in order of arrival.
 * A task may take several lanes, for example one for each byte.
 */
export class Lanes {
  readonly #count: number
  #taken = 0
  readonly #waiting = new Queue<{ readonly lanes: number; readonly resolve: () => void }>()

  constructor(lanes: number) {
    this.#count = lanes
  }

  get isBusy(): boolean {
    return this.#taken > 0
  }

  async run<T>(work: () => Promise<T>): Promise<T> {
    const waiting = this.enter()
    if (waiting) await waiting
    try {
      return await work()
    } finally {
      this.leave()
    }
  }

  /** Takes lanes. Returns a promise if they are not free yet. The caller must call `leave` afterwards. */
  enter(lanes = 1): Promise<void> | undefined {
    return this.tryEnter(lanes) ? undefined : new Promise(resolve => this.#waiting.push({ lanes, resolve }))
  }

  /** Takes lanes if they are free now, and returns whether they were. */
  tryEnter(lanes = 1): boolean {
    if (this.#waiting.length > 0 || !this.#hasRoomFor(lanes)) return false
    this.#taken += lanes
    return true
  }

  leave(lanes = 1): void {
    this.#taken -= lanes
    while (this.#waiting.length > 0 && this.#hasRoomFor(this.#waiting.peek()!.lanes)) {
      const next = this.#waiting.shift()!
      this.#taken += next.lanes
      next.resolve()
    }
  }

  /** A task that needs more lanes than there are runs alone. */
  #hasRoomFor(lanes: number): boolean {
    return this.#taken === 0 || this.#taken + lanes <= this.#count
  }
}
