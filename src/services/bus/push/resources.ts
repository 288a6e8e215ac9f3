/**
 * Holds what the subscriptions on one broker share: memory, connections, the thread of their filters, and a
 * warning.
 */
import type { Thread } from '../../../base/thread.ts'
import type { HealthCheck } from '../../../broker/metrics/health.ts'
import type { Bus, Host } from '../core/context.ts'

const CONNECTIONS_MAX = 'loggerhead.events.push.connections.max'
const WINDOW_BYTES = { ofAll: 64 << 20, min: 128 << 10, max: 4 << 20 }
/** The time for which health reports a loss. */
const WARNING_MS = 3_600_000

export class PushResources {
  readonly thread: Thread
  /** The number of subscriptions that run on this broker. */
  running = 0
  /** The connections to their sinks. Each takes a file descriptor, which the logs may need. */
  connections = 0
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

  /**
   * Returns how many requests a subscription with some connections may have in flight. It gets at most half
   * of what the others leave, but always one. So sinks that never respond stop no other subscription.
   */
  requestsMaxFor(own: number): number {
    const left = this.#host.settings.value(CONNECTIONS_MAX) - (this.connections - own)
    if (left < 4) this.#host.noteLimit(CONNECTIONS_MAX)
    return Math.max(1, Math.floor(left / 2))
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
