/** Holds what the subscriptions on one broker share: memory, the thread of their filters, and a warning. */
import type { Thread } from '../../../base/threads/thread.ts'
import type { HealthCheck } from '../../../broker/metrics/health.ts'
import type { Bus, Host } from '../core/context.ts'

const WINDOW_BYTES = { ofAll: 64 << 20, min: 128 << 10, max: 4 << 20 }
/** The time for which health reports a loss. */
const WARNING_MS = 3_600_000

export class PushResources {
  readonly thread: Thread
  /** The number of subscriptions that run on this broker. */
  running = 0
  readonly #host: Host
  #loss: { readonly text: string; readonly untilMs: number } | undefined

  constructor({ host }: Bus) {
    this.#host = host
    this.thread = host.openThread()
  }

  /** The memory that one subscription has for new events. */
  get windowBytes(): number {
    return Math.max(WINDOW_BYTES.min, Math.min(WINDOW_BYTES.max, WINDOW_BYTES.ofAll / this.running))
  }

  noteLoss(text: string): void {
    this.#loss = { text, untilMs: this.#host.clock.mono() + WARNING_MS }
  }

  /** A loss leaves the broker ready, because no other broker could do better. */
  health(): HealthCheck[] {
    const loss = this.#loss
    return loss && this.#host.clock.mono() < loss.untilMs
      ? [{ name: 'subscriptions', ok: true, reason: loss.text }]
      : []
  }

  reset(): void {
    this.#loss = undefined
  }

  close(): void {
    this.thread.close()
  }
}
