/**
 * Limits the rounds that a broker runs at a time, and lets their proposals share a call to the controller.
 *
 *     upload, 4 at a time ─► wait for the rounds in the queue ─► propose together ─► finish, 4 at a time
 *
 * A round holds a piece in memory while it uploads, and afterwards only its manifest. If it kept its slot
 * until the controller has responded, a batch of the metadata log could have at most four tier records.
 */
import type { Clock, Timer } from '../../base/clock.ts'
import { Semaphore } from '../../base/semaphore.ts'

const CONCURRENT_STEPS = 4
const ROUNDS_MAX = 256
const LINGER_MS = 250

/** Sends the proposal of a round that has uploaded everything. */
export type BatchProposal = (propose: () => Promise<void>) => Promise<void>

export class RoundSlots {
  readonly #clock: Clock
  readonly #rounds = new Semaphore(ROUNDS_MAX)
  readonly #uploading = new Semaphore(CONCURRENT_STEPS)
  readonly #finishing = new Semaphore(CONCURRENT_STEPS)
  /** Number of rounds that wait for a slot to upload. */
  #queued = 0
  #isClosed = false
  #lingering: (PromiseWithResolvers<void> & { timer: Timer }) | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Runs a round when a slot is free. The round calls `together` at most once. */
  run(round: (together: BatchProposal) => Promise<void>): Promise<void> {
    return this.#rounds.run(async () => {
      this.#queued++
      await this.#uploading.acquire()
      this.#queued--
      let slots: Semaphore | undefined = this.#uploading
      try {
        await round(async propose => {
          slots = undefined
          this.#uploading.release()
          await this.#linger()
          await propose()
          await this.#finishing.acquire()
          slots = this.#finishing
        })
      } finally {
        slots?.release()
      }
    })
  }

  close(): void {
    this.#isClosed = true
    this.#flush()
  }

  #flush(): void {
    this.#lingering?.timer.cancel()
    this.#lingering?.resolve()
    this.#lingering = undefined
  }

  #linger(): Promise<void> | undefined {
    if (this.#queued === 0 || this.#isClosed) return void this.#flush()
    this.#lingering ??= {
      ...Promise.withResolvers<void>(),
      timer: this.#clock.after(LINGER_MS, () => this.#flush(), 'tier-proposals'),
    }
    return this.#lingering.promise
  }
}
