/**
 * Shares the event loop between reads, and with everything else that the broker does.
 *
 * Many reads can become possible at the same moment, because they wait for the same answer of the leader. If
 * each of them had a large answer, all of them together would block the broker for seconds. So each turn of
 * the event loop has a budget, from which reads, their entries and answers are paid. What finds nothing left
 * waits for a later turn.
 */
import { Queue } from '../../base/queue.ts'

/** Bytes of answers that are encoded in one turn. The last of them may exceed the budget. */
const TURN_BYTES = 1 << 20
/** Lowest price of a read, in bytes. So at most 32 reads begin in one turn. */
const READ_PRICE_MIN = TURN_BYTES / 32
/** Price of an entry that a read has visited. */
const ENTRY_PRICE = TURN_BYTES / 2_048

interface Waiting {
  readonly price: number
  readonly resolve: () => void
}

export class ReadScheduler {
  readonly #pause: () => Promise<void>
  /** Reads that wait to begin. */
  readonly #new = new Queue<Waiting>()
  /** Reads that have begun, and wait to go on. */
  readonly #begun = new Queue<Waiting>()
  #spent = 0
  /** Expected size of the next answer. */
  #expectedBytes = 0
  #isRunning = false

  /** `pause` resolves in the next turn of the event loop. */
  constructor(pause: () => Promise<void>) {
    this.#pause = pause
  }

  /** Returns undefined if a read may begin now. Otherwise returns a promise that resolves when it may. */
  begin(): Promise<void> | undefined {
    return this.#pay(Math.max(READ_PRICE_MIN, this.#expectedBytes), this.#new)
  }

  /** Like `begin`, for going on after a read has visited some entries. */
  visit(entries: number): Promise<void> | undefined {
    return this.#pay(entries * ENTRY_PRICE, this.#begun)
  }

  /** Like `begin`, for encoding an answer of some bytes. */
  encode(bytes: number): Promise<void> | undefined {
    // Large answers are often followed by others, also if there are small ones in between.
    this.#expectedBytes = Math.min(TURN_BYTES, Math.max(bytes, this.#expectedBytes / 2))
    return this.#pay(bytes, this.#begun)
  }

  #pay(price: number, queue: Queue<Waiting>): Promise<void> | undefined {
    if (!this.#isRunning) void this.#run()
    if (this.#new.length + this.#begun.length > 0 || this.#spent >= TURN_BYTES)
      return new Promise(resolve => queue.push({ price, resolve }))
    this.#spent += price
    return undefined
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    do {
      await this.#pause()
      this.#spent = 0
      // Reads that have begun hold memory, so they go first. But a long one must not hold up all others.
      this.#serve(this.#new.shift())
      while (this.#spent < TURN_BYTES && this.#begun.length > 0) this.#serve(this.#begun.shift())
      while (this.#spent < TURN_BYTES && this.#new.length > 0) this.#serve(this.#new.shift())
    } while (this.#spent > 0)
    this.#isRunning = false
  }

  #serve(next: Waiting | undefined): void {
    if (!next) return
    this.#spent += next.price
    next.resolve()
  }
}
