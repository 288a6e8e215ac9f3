/** Runs asynchronous work with limited concurrency. */
import { FifoQueue } from './fifo-queue.ts'

/**
 * Calls `run` for each item. At most `concurrency` calls run at the same time. If a call fails, no further
 * calls are started. The returned promise then rejects after the calls that are still running have finished.
 */
export async function forEachConcurrently<T>(
  concurrency: number,
  items: Iterable<T>,
  run: (item: T) => Promise<void>,
): Promise<void> {
  const iterator = [...items][Symbol.iterator]()
  const failures: unknown[] = []
  const worker = async () => {
    for (let next = iterator.next(); !next.done && failures.length === 0; next = iterator.next()) {
      try {
        await run(next.value)
      } catch (error) {
        failures.push(error)
      }
    }
  }
  await Promise.all(Array.from({ length: concurrency }, worker))
  if (failures.length > 0) throw failures[0]
}

/**
 * Limits the number of tasks that run at the same time. Further tasks wait in order of arrival.
 * A task may take several permits, for example one for each byte.
 */
export class Semaphore {
  readonly #count: number
  #taken = 0
  readonly #waiting = new FifoQueue<{ readonly permits: number; readonly resolve: () => void }>()

  constructor(permits: number) {
    this.#count = permits
  }

  get isBusy(): boolean {
    return this.#taken > 0
  }

  async run<T>(work: () => Promise<T>, permits = 1): Promise<T> {
    const waiting = this.acquire(permits)
    if (waiting) await waiting
    try {
      return await work()
    } finally {
      this.release(permits)
    }
  }

  /** Takes permits. Returns a promise if they are not free yet. The caller must call `release` afterwards. */
  acquire(permits = 1): Promise<void> | undefined {
    return this.tryAcquire(permits)
      ? undefined
      : new Promise(resolve => this.#waiting.push({ permits, resolve }))
  }

  /** Takes permits if they are free now, and returns whether they were. */
  tryAcquire(permits = 1): boolean {
    if (this.#waiting.length > 0 || !this.#hasRoomFor(permits)) return false
    this.#taken += permits
    return true
  }

  release(permits = 1): void {
    this.#taken -= permits
    while (this.#waiting.length > 0 && this.#hasRoomFor(this.#waiting.peek()!.permits)) {
      const next = this.#waiting.shift()!
      this.#taken += next.permits
      next.resolve()
    }
  }

  /** A task that needs more permits than there are runs alone. */
  #hasRoomFor(permits: number): boolean {
    return this.#taken === 0 || this.#taken + permits <= this.#count
  }
}

/** One `Semaphore` for each key. A key takes memory only while it has tasks. */
export class KeyedSemaphore<Key> {
  readonly #permitsPerKey: number
  readonly #semaphores = new Map<Key, Semaphore>()

  constructor(permitsPerKey: number) {
    this.#permitsPerKey = permitsPerKey
  }

  async run<T>(key: Key, work: () => Promise<T>, permits = 1): Promise<T> {
    const waiting = this.acquire(key, permits)
    if (waiting) await waiting
    try {
      return await work()
    } finally {
      this.release(key, permits)
    }
  }

  /** See `Semaphore.acquire`. A task takes at least one permit, which keeps its key from being forgotten. */
  acquire(key: Key, permits: number): Promise<void> | undefined {
    const semaphore = this.#semaphores.get(key) ?? new Semaphore(this.#permitsPerKey)
    this.#semaphores.set(key, semaphore)
    return semaphore.acquire(Math.max(1, permits))
  }

  release(key: Key, permits: number): void {
    const semaphore = this.#semaphores.get(key)!
    semaphore.release(Math.max(1, permits))
    if (!semaphore.isBusy) this.#semaphores.delete(key)
  }
}
