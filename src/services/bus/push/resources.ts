/** Holds what subscriptions on one broker share: memory, connections, and the thread of their filters. */
import type { Thread } from '../../../base/thread.ts'
import type { Bus, BusHost } from '../core/context.ts'

const CONNECTIONS_MAX = 'loggerhead.events.push.connections.max'
const WINDOW_BYTES = { ofAll: 64 << 20, min: 128 << 10, max: 4 << 20 }

export class PushResources {
  readonly thread: Thread
  /** The number of subscriptions that run on this broker. */
  running = 0
  /** The connections to their sinks. Each takes a file descriptor, which the logs may need. */
  connections = 0
  readonly #host: BusHost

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
    if (left < 4) this.#host.recordLimitHit(CONNECTIONS_MAX)
    return Math.max(1, Math.floor(left / 2))
  }

  close(): void {
    this.thread.close()
  }
}
