/**
 * Limits the bytes a second that all partitions of this broker upload together. A piece goes at full speed,
 * and the next ones wait until it is paid for, in order of arrival.
 */
import { type Clock, waitAtMost } from '../../base/clock.ts'
import { Semaphore } from '../../base/semaphore.ts'
import { TokenBucket } from '../../base/token-bucket.ts'

/** Time for which unused bytes are saved. */
const BURST_MS = 1_000
/** The longest time until a change of the rate has an effect. */
const CHECK_MS = 1_000

export class UploadQuota {
  readonly #clock: Clock
  readonly #bytesPerSecond: () => number
  readonly #bucket = new TokenBucket(BURST_MS)
  readonly #turns = new Semaphore(1)
  #wake: (() => void) | undefined
  #isClosed = false

  constructor(clock: Clock, bytesPerSecond: () => number) {
    this.#clock = clock
    this.#bytesPerSecond = bytesPerSecond
  }

  /** Resolves when the next piece may go, or when the quota is closed. */
  whenAllowed(): Promise<void> {
    return this.#turns.run(async () => {
      while (!this.#isClosed) {
        const delayMs = this.#bucket.delayMs(this.#rate, this.#clock.mono())
        if (delayMs === 0) return
        const woken = new Promise<void>(resolve => (this.#wake = resolve))
        await waitAtMost(this.#clock, Math.min(delayMs, CHECK_MS), woken, 'upload-quota')
      }
    })
  }

  record(bytes: number): void {
    this.#bucket.record(bytes, this.#rate, this.#clock.mono())
  }

  close(): void {
    this.#isClosed = true
    this.#wake?.()
  }

  /** The token bucket cannot count with an infinite rate. */
  get #rate(): number {
    return Math.min(this.#bytesPerSecond(), Number.MAX_SAFE_INTEGER)
  }
}
