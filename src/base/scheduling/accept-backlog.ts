/**
 * Lets a busy event loop catch up with the connections that wait to be accepted. Since libuv 1.45, a listener
 * accepts one connection in each turn (nodejs/node#57364). With turns of 25 ms, the last of 700 clients would
 * wait for 17 s, whether it brings a bulk upload or the renewal of a lease.
 *
 * Node does not tell how many connections wait. If two turns in a row accept one, more probably do. Then a
 * drain begins: the run queues hold their waiters back, so turns are short until one accepts nothing.
 *
 * Invariants:
 * - A drain ends with the first turn that exceeds its limit, which is in proportion to the turn before it.
 * - An ordinary turn follows each drain. So a flood of connections cannot starve the connected clients.
 */
import type { EventLoop } from './event-loop.ts'

/** Shorter turns accept connections about as fast as they can be served. */
const LONG_TURN_MS = 2
/** More than 1, because the first turns of a drain still finish the requests that began before it. */
const DRAIN_RATIO = 2
const DRAIN_MS_MAX = 50

export class AcceptBacklog {
  readonly #loop: EventLoop
  readonly #held: (() => void)[] = []
  #isAccepting = false
  #hasAccepted = false
  #hasRoom = false
  #drainEndMs: number | undefined

  constructor(loop: EventLoop) {
    this.#loop = loop
  }

  /** Whether this turn or the last one has accepted a connection. Otherwise none waits. */
  get isAccepting(): boolean {
    return this.#isAccepting
  }

  get isDraining(): boolean {
    return this.#drainEndMs !== undefined
  }

  /**
   * Notes that a listener has accepted a connection. A port without room for many more gets no drain: its
   * clients had better wait than be refused.
   */
  record(hasRoom = true): void {
    this.#hasAccepted = true
    this.#hasRoom ||= hasRoom
    if (this.#isAccepting) return
    this.#isAccepting = true
    this.#loop.soon(() => this.#endTurn())
  }

  /** Calls `resume` when this drain ends. What it schedules for the next turn precedes the next drain. */
  afterDrain(resume: () => void): void {
    this.#held.push(resume)
  }

  /** `beganMs` is undefined for the first turn, in which the loop may have slept. */
  #endTurn(beganMs?: number): void {
    const nowMs = this.#loop.mono()
    const turnMs = nowMs - (beganMs ?? nowMs)
    if (!this.#hasRoom || nowMs >= (this.#drainEndMs ?? Infinity)) {
      this.#drainEndMs = undefined
      for (const resume of this.#held.splice(0)) resume()
    } else if (turnMs >= LONG_TURN_MS)
      this.#drainEndMs ??= nowMs + Math.min(DRAIN_RATIO * turnMs, DRAIN_MS_MAX)
    this.#isAccepting = this.#hasAccepted
    this.#hasAccepted = false
    this.#hasRoom = false
    if (this.#isAccepting) this.#loop.soon(() => this.#endTurn(nowMs))
  }
}
