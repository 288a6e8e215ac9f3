/**
 * Keeps a turn of the event loop short, however many requests arrive together. A request starts at once while
 * the turn has time left. Otherwise it waits in its flow, and the flows take turns. So a flood of expensive
 * requests delays the other flows by one request, and not by the whole flood.
 *
 * Hot path: a turn is observed only every few milliseconds, so most requests allocate nothing here.
 */
import type { Clock } from '../../base/clock.ts'
import { FairQueue } from '../../base/collections/fair-queue.ts'

/** Time of a turn for new requests, and again for those that have waited. */
const SHARE_MS = 8
/** Time for which a flow goes on. With one request each, a hundred cheap ones would wait a hundred rounds. */
const QUANTUM_MS = 4
/** Time of a turn after which large frames are no longer read either. */
const OVERRUN_MS = 20
/**
 * After this time for new requests, those that wait leave out one turn, so that two long steps do not add up.
 */
const SKIP_MS = 40
const TASKS_MAX = 256

/** Returns the flow of a request. A client's floods of one API do not delay its own heartbeats. */
export function flowOf(api: string, client: { readonly user: string; readonly clientHost: string }): string {
  return `${api} ${client.clientHost} ${client.user}`
}

export class RequestScheduler {
  readonly #clock: Clock
  readonly #waiting = new FairQueue<() => void>()
  #beganMs: number
  /** Whether the event loop is known to be in the same turn as at `#beganMs`. */
  #isSameTurn = false
  #isScheduled = false
  #hasSkipped = false

  constructor(clock: Clock) {
    this.#clock = clock
    this.#beganMs = clock.mono()
  }

  /** Returns whether more work may begin in this turn. */
  hasTime(nowMs: number): boolean {
    if (nowMs - this.#beganMs < SHARE_MS) return true
    if (this.#isSameTurn) return false
    this.#beginShare(nowMs)
    this.#clock.soon(this.#endShare)
    return true
  }

  isOverrun(nowMs: number): boolean {
    return !this.hasTime(nowMs) && nowMs - this.#beganMs > OVERRUN_MS
  }

  /** Resolves in a later turn, when the flow is next. */
  nextTurn(flow: string): Promise<void> {
    return new Promise(resolve => {
      this.#waiting.push(flow, resolve)
      if (this.#isScheduled) return
      this.#isScheduled = true
      // A task that is added while sockets are read still runs in the same turn.
      this.#clock.soon(() => this.#schedule())
    })
  }

  #beginShare(nowMs: number): void {
    this.#beganMs = nowMs
    this.#isSameTurn = true
  }

  readonly #endShare = () => {
    this.#isSameTurn = false
  }

  /** Each waiter continues in a task of its own, so that the clock includes the promises of those before. */
  #schedule(): void {
    const clock = this.#clock
    this.#isScheduled = this.#waiting.length > 0
    if (!this.#isScheduled) return
    const scheduledMs = clock.mono()
    let flow: string | undefined
    let quantumEndMs = 0
    const beginQuantum = () => {
      flow = this.#waiting.nextFlow
      quantumEndMs = clock.mono() + QUANTUM_MS
      this.#waiting.shift()!()
    }
    const resume = () => {
      if (this.#hasSkipped) return
      const nowMs = clock.mono()
      const next = nowMs < quantumEndMs && this.#waiting.shift(flow)
      if (next) next()
      else if (nowMs - this.#beganMs < SHARE_MS) beginQuantum()
    }
    clock.soon(() => {
      this.#hasSkipped = !this.#hasSkipped && clock.mono() - scheduledMs > SKIP_MS
      if (this.#hasSkipped) return
      this.#beginShare(clock.mono())
      beginQuantum()
    })
    for (let count = Math.min(this.#waiting.length, TASKS_MAX); count > 1; count--) clock.soon(resume)
    clock.soon(() => {
      this.#endShare()
      this.#schedule()
    })
  }
}
