/**
 * Counts memory that all connections share. It is exhausted above its limit, and has room again when usage
 * has fallen to three quarters of it. The callers decide what stops meanwhile.
 */

/** The broker reads from the connections again when usage has fallen to this fraction of the limit. */
const RESUME_RATIO = 0.75

export class MemoryBudget {
  readonly bytesMax: number
  #bytes = 0
  #isExhausted = false
  /** The number of times that the limit was exceeded. */
  timesExhausted = 0
  #waiters = new Set<() => void>()

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax
  }

  get bytes(): number {
    return this.#bytes
  }

  get isExhausted(): boolean {
    return this.#isExhausted
  }

  take(bytes: number): void {
    if (bytes < 0) {
      this.give(-bytes)
      return
    }
    this.#bytes += bytes
    if (this.#bytes <= this.bytesMax || this.#isExhausted) return
    this.#isExhausted = true
    this.timesExhausted++
  }

  give(bytes: number): void {
    this.#bytes -= bytes
    if (!this.#isExhausted || this.#bytes > this.bytesMax * RESUME_RATIO) return
    this.#isExhausted = false
    this.#wake()
  }

  /**
   * Calls `resume` once, as soon as the memory might have room again. Does nothing if the memory has room
   * now.
   */
  whenRoom(resume: () => void): void {
    if (this.#isExhausted) this.#waiters.add(resume)
  }

  forget(resume: () => void): void {
    this.#waiters.delete(resume)
  }

  #wake(): void {
    const waiters = this.#waiters
    this.#waiters = new Set()
    for (const resume of waiters) resume()
  }
}
