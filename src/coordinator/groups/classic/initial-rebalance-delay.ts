/**
 * Delays the start of a group's first generation, so that consumers which start together join the same
 * generation.
 *
 * The first generation starts after `group.initial.rebalance.delay.ms`. If new members arrive during this
 * delay, another delay follows, up to the rebalance timeout in total (KIP-134). If the setting is 0,
 * `groupStragglerDelayMs` may add a few milliseconds after each arrival.
 */
import { type GroupSettings, STRAGGLER_WAIT_MS_MAX } from '../group-settings.ts'

/** The delay before the first generation of one group. */
export class InitialRebalanceDelay {
  deadline: number
  readonly #delayMs: number
  readonly #stragglerDelayMs: number
  readonly #startedAt: number
  #sliceMs: number
  #remainingMs: number
  #grew = false

  constructor(settings: GroupSettings, rebalanceTimeoutMs: number, now: number) {
    this.#delayMs = settings.groupInitialRebalanceDelayMs
    this.#stragglerDelayMs = this.#delayMs > 0 ? 0 : settings.groupStragglerDelayMs
    this.#startedAt = now
    this.#sliceMs = this.#delayMs
    this.#remainingMs = Math.max(rebalanceTimeoutMs - this.#delayMs, 0)
    this.deadline = now + this.#delayMs
    this.#waitForStragglers(now)
  }

  onMemberJoined(now: number): void {
    this.#grew = true
    this.#waitForStragglers(now)
  }

  /**
   * Extends the delay for a client that has received a member id, because the client will join with this id.
   */
  onMemberIdAssigned(now: number): void {
    this.#waitForStragglers(now)
  }

  /**
   * Returns whether the generation should start now. Must be called at `deadline`. If the result is false,
   * `deadline` is later now, and this method must be called again at that time.
   */
  isOver(now: number, pendingMembers: number): boolean {
    if (this.#grew && this.#delayMs > 0 && this.#remainingMs > 0) {
      this.#grew = false
      const slice = Math.min(this.#delayMs, this.#remainingMs)
      this.#remainingMs = Math.max(this.#remainingMs - this.#sliceMs, 0)
      this.#sliceMs = slice
      this.deadline = now + slice
      return false
    }
    if (pendingMembers > 0) this.#waitForStragglers(now)
    return this.deadline <= now
  }

  #waitForStragglers(now: number): void {
    if (this.#stragglerDelayMs === 0) return
    this.deadline = Math.min(now + this.#stragglerDelayMs, this.#startedAt + STRAGGLER_WAIT_MS_MAX)
  }
}
