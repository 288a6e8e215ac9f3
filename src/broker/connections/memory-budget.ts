/**
 * Limits the memory that requests occupy in the whole broker, including requests that have not arrived
 * completely. The broker has two such limits: one for small requests and one for large ones. When a limit is
 * exceeded, the broker stops reading from the connections that need this memory. It continues when usage has
 * fallen to three quarters of the limit.
 *
 * Unfinished requests alone could fill the memory, and then none of them could ever be completed. So one
 * connection at a time may complete its request even if the memory is full. That stops if complete requests
 * pile up, because they wait to be served. Requests of an ordinary size may go on longer than huge ones.
 *
 * A client that stalls in its turn costs the others some seconds, and hundreds of such clients would cost
 * them many minutes. So after the first stall, many requests may be completed at the same time.
 */

/** The broker reads from the connections again when usage has fallen to this fraction of the limit. */
const RESUME_RATIO = 0.75
/** Producers send at most 1 MiB by default. */
const ORDINARY_BYTES_MAX = 2 << 20
/** Ordinary requests are completed until the complete ones take this multiple of the limit. */
const OVERDRAFT = 6
/**
 * After a stall, the requests that are completed at the same time may declare this multiple of the limit.
 * Its last part is reserved for ordinary requests.
 */
const PARALLEL_OVERDRAFT = 3

/** Counts the memory of requests. There is one instance for small requests, and one for large ones. */
export class MemoryBudget {
  readonly bytesMax: number
  #bytes = 0
  /** The part of `#bytes` in requests that have arrived completely. */
  #completeBytes = 0
  #isExhausted = false
  /** The number of times that the limit was exceeded. */
  timesExhausted = 0
  #waiters = new Set<() => void>()
  /** The connection that may complete its request although the memory is full. */
  #finisher: object | undefined
  /** Whether a finisher has stalled since the memory became full. */
  #hasStalled = false
  /** The further finishers after a stall, with the sizes of their requests. */
  readonly #parallel = new Map<object, number>()
  #parallelBytes = 0

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax
  }

  get bytes(): number {
    return this.#bytes
  }

  get isExhausted(): boolean {
    return this.#isExhausted
  }

  get hasWaiters(): boolean {
    return this.#waiters.size > 0
  }

  /** Counts a complete request. `takenBytes` of it were already counted while it arrived. */
  addComplete(bytes: number, takenBytes: number): void {
    this.#completeBytes += bytes
    this.take(bytes - takenBytes)
  }

  removeComplete(bytes: number): void {
    const wasPiledUp = this.#completeBytes > this.bytesMax
    this.#completeBytes -= bytes
    this.give(bytes)
    if (wasPiledUp && (!this.#finisher || this.#hasStalled) && this.hasWaiters) this.#wake()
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
    this.#hasStalled = false
    this.#wake()
  }

  /**
   * Returns whether a connection may complete its request although the memory is full. It keeps this right
   * until `hasFinished` is called for it.
   */
  mayFinish(connection: object, requestBytes = 0): boolean {
    if (this.isFinisher(connection)) return true
    const isOrdinary = requestBytes <= ORDINARY_BYTES_MAX
    if (this.#completeBytes > this.bytesMax * (isOrdinary ? OVERDRAFT : 1)) return false
    this.#finisher ??= connection
    if (this.#finisher === connection) return true
    const parallelBytesMax = this.bytesMax * (isOrdinary ? PARALLEL_OVERDRAFT : PARALLEL_OVERDRAFT - 1)
    if (!this.#hasStalled || this.#parallelBytes + requestBytes > parallelBytesMax) return false
    this.#parallel.set(connection, requestBytes)
    this.#parallelBytes += requestBytes
    return true
  }

  isFinisher(connection: object): boolean {
    return this.#finisher === connection || (this.#parallel.size > 0 && this.#parallel.has(connection))
  }

  /** Called before a connection is closed because its request arrives too slowly. */
  onStalled(connection: object): void {
    if (this.#isExhausted && this.isFinisher(connection)) this.#hasStalled = true
  }

  /**
   * Takes back the right that a connection got from `mayFinish`, so that another connection can get it. Does
   * nothing if the connection does not have this right. Called when the connection has completed its request,
   * is throttled, or is closed.
   */
  hasFinished(connection: object): void {
    if (!this.isFinisher(connection)) return
    if (this.#finisher === connection) this.#finisher = undefined
    this.#parallelBytes -= this.#parallel.get(connection) ?? 0
    this.#parallel.delete(connection)
    if (this.#isExhausted) this.#wake()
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
