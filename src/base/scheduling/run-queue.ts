/**
 * Limits the time that the work of one priority takes of a turn of the event loop. Work begins at once while
 * its share of the turn has time left. Otherwise it waits in its flow, and the flows take turns. So a flood
 * delays the other flows by one step, and not by the whole flood.
 *
 * Most work of a request may come later, after a read or a sync. So the share also shrinks while turns take
 * longer than their target, and grows again slowly (AIMD, as in RFC 5681).
 *
 * Invariants:
 * - The waiters of a flow resume in the order of their calls.
 * - At least one waiter resumes in every second turn, whatever else the loop has to do. Only a rest and a
 *   drain of the `AcceptBacklog` postpone that.
 * - A rest is shorter than the round before it.
 * - Up to its limit, a share is at least the time that the clients have taken in the round before it.
 *
 * Hot path: a turn is observed only once in a share, so most calls allocate nothing here.
 */

import { FairQueue } from '../collections/fair-queue.ts'
import type { AcceptBacklog } from './accept-backlog.ts'
import type { ClientActivity } from './client-activity.ts'
import type { EventLoop } from './event-loop.ts'

export interface RunQueuePolicy {
  /** The largest time of a turn for new work, and again for the work that has waited. */
  readonly shareMs: number
  /** The target for the length of a turn. */
  readonly turnMs: number
  /** After this time for others, the waiters leave out one turn, so that two long steps do not add up. */
  readonly skipAfterMs?: number
  /** While these clients are active, they set the target. If it is lower, they also get every second turn. */
  readonly givesWayTo?: ClientActivity
}

type Flow = string | object

/** No turn should take longer. */
export const TURN_MS_MAX = 20
/** Part of a long turn that the share keeps, because others may have made the turn long. */
const SHARE_RATIO_MIN = 1 / 20
/** Part of the target by which the share grows after a short turn. */
const SHARE_RATIO_STEP = 1 / 80
/** No timer is shorter than a millisecond, so a smaller excess of a round causes no rest. */
const REST_MS_MIN = 0.5
const REST_MS_MAX = 10
/** The share of new work during a drain. A client that sends little does not notice the drain. */
const DRAIN_SHARE_MS = 0.25
const TASKS_MIN = 8
const TASKS_MAX = 256

export class RunQueue {
  readonly #loop: EventLoop
  readonly #accepts: AcceptBacklog
  readonly #policy: RunQueuePolicy
  readonly #waiting = new FairQueue<() => void, Flow>()
  #shareMs: number
  #beganMs = -Infinity
  /** Whether the event loop is known to be in the same turn as at `#beganMs`. */
  #isSameTurn = false
  #isScheduled = false
  #isResting = false
  /** When the last round of waiters ended, and `ClientActivity.busyMs` at that time. */
  #roundBeganMs = 0
  #busyBeforeMs = 0

  constructor(loop: EventLoop, accepts: AcceptBacklog, policy: RunQueuePolicy) {
    this.#loop = loop
    this.#accepts = accepts
    this.#policy = policy
    this.#shareMs = policy.shareMs
  }

  /** Returns whether more work may begin in this turn. */
  hasTime(nowMs = this.#loop.mono()): boolean {
    if (this.#isResting) return false
    if (nowMs - this.#beganMs < (this.#accepts.isDraining ? DRAIN_SHARE_MS : this.#shareMs)) return true
    if (this.#isSameTurn) return false
    // Only rounds adapt the share, and work whose steps fit into it never waits for one.
    if (!this.#isScheduled) this.#shareMs = Math.min(this.#shareMs, this.#turnTargetMs(nowMs) / 2)
    this.#beginShare(nowMs)
    this.#loop.soon(this.#endShare)
    return true
  }

  /** Returns whether this turn is already too long for anything that can wait. */
  isOverrun(nowMs: number): boolean {
    return !this.hasTime(nowMs) && nowMs - this.#beganMs > TURN_MS_MAX
  }

  get nowMs(): number {
    return this.#loop.mono()
  }

  get length(): number {
    return this.#waiting.length
  }

  hasWaiters(flow: Flow): boolean {
    return this.#waiting.has(flow)
  }

  /** Resolves in a task of its own, when the flow is next and the share of that turn has time left. */
  nextTurn(flow: Flow): Promise<void> {
    return new Promise(resolve => {
      this.#waiting.push(flow, resolve)
      if (this.#isScheduled) return
      this.#isScheduled = true
      this.#beginRound(this.#loop.mono())
      // A task that is added while sockets are read still runs in the same turn.
      this.#loop.soon(() => this.#schedule(TASKS_MAX))
    })
  }

  /** Resolves after `ms`. Returns undefined if no clients compete for the core. */
  rest(ms: number): Promise<void> | undefined {
    const { core } = this.#loop
    if (!core || ms < REST_MS_MIN || !this.#policy.givesWayTo?.isActive(this.#loop.mono())) return undefined
    return new Promise(resolve => core.rest(ms, resolve))
  }

  /** Resolves when all who wait now have had their turn. */
  async afterWaiters(): Promise<void> {
    await Promise.all(this.#waiting.flows.map(flow => this.nextTurn(flow)))
  }

  #beginShare(nowMs: number): void {
    this.#beganMs = nowMs
    this.#isSameTurn = true
  }

  readonly #endShare = () => {
    this.#isSameTurn = false
  }

  /** Each waiter continues in a task of its own, so that the clock includes the promises of those before. */
  #schedule(tasksMax: number, hasSkipped = false): void {
    const loop = this.#loop
    if (this.#accepts.isDraining) {
      this.#accepts.afterDrain(() => {
        this.#beginRound(loop.mono())
        this.#schedule(tasksMax, true)
      })
      return
    }
    const scheduledMs = loop.mono()
    let flow: Flow | undefined
    let quantumEndMs = 0
    let resumed = 0
    // A flow goes on for half a share. With one step each, a hundred cheap ones would wait a hundred rounds.
    const resume = (nowMs: number) => {
      if (resumed === 0 || nowMs >= quantumEndMs || !this.#waiting.has(flow!)) {
        if (nowMs - this.#beganMs >= this.#shareMs) return
        flow = this.#waiting.nextFlow
        quantumEndMs = nowMs + this.#shareMs / 2
      }
      resumed++
      this.#waiting.shift(flow)!()
    }
    loop.soon(() => {
      const nowMs = loop.mono()
      if (this.#accepts.isDraining) return
      if (!hasSkipped && nowMs - scheduledMs > (this.#policy.skipAfterMs ?? Infinity)) return
      this.#beginShare(nowMs)
      resume(nowMs)
    })
    const resumeNext = () => resumed > 0 && resume(loop.mono())
    for (let count = Math.min(this.#waiting.length, tasksMax); count > 1; count--) loop.soon(resumeNext)
    loop.soon(() => (resumed > 0 ? this.#endRound(resumed) : this.#schedule(tasksMax, true)))
  }

  #beginRound(nowMs: number): void {
    this.#roundBeganMs = nowMs
    this.#busyBeforeMs = this.#policy.givesWayTo?.busyMs ?? 0
  }

  #endRound(resumed: number): void {
    const nowMs = this.#loop.mono()
    const roundMs = nowMs - this.#roundBeganMs
    const clientsMs = this.#policy.givesWayTo?.costMsSince(this.#busyBeforeMs) ?? 0
    const targetMs = this.#turnTargetMs(nowMs, clientsMs)
    this.#endShare()
    this.#adaptShare(roundMs, targetMs, clientsMs)
    this.#isScheduled = this.#waiting.length > 0
    if (!this.#isScheduled) return
    this.#beginRound(nowMs)
    // Clients that fill the turns themselves gain little from a further one, and the waiters would starve.
    if (targetMs < this.#policy.turnMs) this.#giveWay(roundMs - targetMs, resumed)
    else this.#schedule(TASKS_MAX)
  }

  /**
   * Leaves the clients a turn, or the time by which the last round was too long. Often it has waited for a
   * core. A smaller share alone would not free one, because the next round would only follow sooner.
   */
  #giveWay(excessMs: number, resumed: number): void {
    const loop = this.#loop
    // Tasks that find the share used up still cost time, which matters in such short turns.
    const tasksMax = Math.min(TASKS_MAX, TASKS_MIN + 2 * resumed)
    // A thread that never sleeps keeps its core for milliseconds, even from the journal's writer.
    loop.core?.offer()
    if (!loop.core || excessMs < REST_MS_MIN) {
      loop.soon(() => this.#schedule(tasksMax))
      return
    }
    this.#isResting = true
    loop.core.rest(Math.min(excessMs, REST_MS_MAX), () => {
      this.#isResting = false
      this.#beginRound(loop.mono())
      this.#schedule(tasksMax)
    })
  }

  #turnTargetMs(nowMs: number, clientsMs = 0): number {
    const { turnMs, givesWayTo } = this.#policy
    return givesWayTo?.isActive(nowMs) ? givesWayTo.turnTargetMs(clientsMs) : turnMs
  }

  #adaptShare(turnMs: number, targetMs: number, clientsMs: number): void {
    const nextMs =
      turnMs > targetMs
        ? Math.max(this.#shareMs / 2, turnMs * SHARE_RATIO_MIN)
        : this.#shareMs + targetMs * SHARE_RATIO_STEP
    // A flood that waits for a core misses the target whatever the share is, and would starve the services.
    this.#shareMs = Math.min(this.#policy.shareMs, Math.max(nextMs, clientsMs))
  }
}
