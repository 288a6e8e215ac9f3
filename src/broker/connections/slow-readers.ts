/**
 * Closes connections whose unread responses keep the response memory overdrawn, because other clients wait
 * for that memory. While clients read, it is overdrawn only for moments, and nobody is closed.
 */
import type { Clock, Timer } from '../../base/clock.ts'
import type { WatchedConnection } from './connection-watch.ts'
import type { ResponseMemory } from './response-memory.ts'

/** Time for which the memory may stay overdrawn. */
const GRACE_MS = 2_000

type Reader = Pick<WatchedConnection, 'pendingBytes' | 'sendProgress' | 'measureUnread' | 'closeFor'>

export class SlowReaderEvictor {
  readonly #clock: Clock
  readonly #memory: ResponseMemory
  readonly #connections: ReadonlySet<Reader>
  #timer: Timer | undefined

  constructor(clock: Clock, memory: ResponseMemory, connections: ReadonlySet<Reader>) {
    this.#clock = clock
    this.#memory = memory
    this.#connections = connections
    memory.onPressure = () => {
      if (memory.isCritical) clock.soon(() => this.#closeLargest(() => memory.isCritical))
      if (!this.#timer) this.#watch()
    }
  }

  close(): void {
    this.#timer?.cancel()
  }

  #watch(): void {
    const memory = this.#memory
    const { timesOverdrawn } = memory
    const progress = new Map(this.#unread().map(reader => [reader, reader.sendProgress]))
    const check = () => {
      for (const reader of this.#connections) reader.measureUnread()
      if (memory.isOverdrawn) {
        const isStalled = (reader: Reader) => progress.get(reader) === reader.sendProgress
        const stalled = this.#unread().filter(isStalled)
        for (const reader of stalled) reader.closeFor('stalled')
        // Clients that read a few bytes now and then could hold the memory for ever.
        if (stalled.length === 0 && memory.timesOverdrawn === timesOverdrawn)
          this.#unread()[0]?.closeFor('stalled')
      }
      this.#timer = undefined
      if (memory.isOverdrawn) this.#watch()
    }
    this.#timer = this.#clock.after(GRACE_MS, check, 'slow-readers')
  }

  #closeLargest(isNeeded: () => boolean): void {
    for (const reader of this.#unread()) if (isNeeded()) reader.closeFor('stalled')
  }

  /** Returns the connections with unread responses, the largest first. */
  #unread(): Reader[] {
    return [...this.#connections]
      .filter(({ pendingBytes }) => pendingBytes > 0)
      .sort((a, b) => b.pendingBytes - a.pendingBytes)
  }
}
