/**
 * Shares the event loop between reads, and with everything else that the broker does.
 *
 * Many reads can become possible at the same moment, because they wait for the same answer of the leader. If
 * each of them had a large answer, all of them together would block the broker for seconds. So each turn of
 * the event loop has a budget, from which reads, their entries and answers are paid. What finds nothing left
 * waits for a later turn.
 */
import { FifoQueue } from '../../base/fifo-queue.ts'

/** Bytes of answers that are encoded in one turn. The last of them may exceed the budget. */
const TURN_BYTES = 1 << 20
/** Lowest price of a read, in bytes. So at most 32 reads begin in one turn. */
const READ_PRICE_MIN = TURN_BYTES / 32
/** The share of a turn that new reads get in any case. With more, they would begin faster than they end. */
const NEW_READS_BYTES = TURN_BYTES / 4
/** Small reads report no answer, so each read that had to wait lowers the expected size by this factor. */
const EXPECTATION_DECAY = 0.9
/** Price of an entry that a read has visited. */
const ENTRY_PRICE = TURN_BYTES / 2_048

interface Waiting {
  readonly price: number
  readonly resolve: () => void
}

export class ReadScheduler {
  readonly #pause: () => Promise<void>
  /** Reads that wait to begin. */
  readonly #new = new FifoQueue<Waiting>()
  /** Reads that have begun, and wait to go on. */
  readonly #begun = new FifoQueue<Waiting>()
  #spent = 0
  /** What the next new read has saved up for going first. */
  #credit = 0
  /** Expected size of the next answer. */
  #expectedBytes = 0
  #isRunning = false

  /** `pause` resolves in the next turn of the event loop. */
  constructor(pause: () => Promise<void>) {
    this.#pause = pause
  }

  /** Returns undefined if a read may begin now. Otherwise returns a promise that resolves when it may. */
  begin(): Promise<void> | undefined {
    return this.#pay(this.#beginPrice, this.#new)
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

  get #beginPrice(): number {
    return Math.max(READ_PRICE_MIN, this.#expectedBytes)
  }

  #pay(price: number, queue: FifoQueue<Waiting>): Promise<void> | undefined {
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
      this.#credit = Math.min(TURN_BYTES, this.#credit + NEW_READS_BYTES)
      if (this.#new.length > 0 && this.#credit >= this.#beginPrice) this.#serveNew()
      while (this.#spent < TURN_BYTES && this.#begun.length > 0) this.#serve(this.#begun.shift()!)
      while (this.#spent < TURN_BYTES && this.#new.length > 0) this.#serveNew()
    } while (this.#spent > 0)
    this.#isRunning = false
  }

  /** The answers may have grown since the read has arrived, so it pays the present price. */
  #serveNew(): void {
    this.#credit = 0
    this.#serve({ ...this.#new.shift()!, price: this.#beginPrice })
    this.#expectedBytes *= EXPECTATION_DECAY
  }

  #serve(next: Waiting): void {
    this.#spent += next.price
    next.resolve()
  }
}
