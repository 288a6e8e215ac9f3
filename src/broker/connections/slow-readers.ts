/**
 * Closes connections whose unread responses keep the response memory overdrawn, because other clients wait
 * for that memory. A client that reads each response within seconds stays, however many such clients there
 * are.
 */
import type { Clock, Timer } from '../../base/clock.ts'
import type { ResponseMemory } from '../requests/response-memory.ts'
import type { MonitoredConnection } from './connection-monitor.ts'

/** While the memory is overdrawn, a client must read something in this time, */
const STALLED_MS = 2_000
/** and a whole response in this time. */
const TRICKLE_MS = 10_000

type Reader = Pick<MonitoredConnection, 'pendingBytes' | 'sendProgress' | 'measureUnread' | 'closeFor'> & {
  /** `bytesOut` grows with each response. While the memory is full, a client must read the last one first. */
  readonly usage: { readonly bytesOut: number }
}

export class SlowReaderEvictor {
  readonly #clock: Clock
  readonly #memory: ResponseMemory
  readonly #connections: ReadonlySet<Reader>
  #timer: Timer | undefined
  /** The readers' responses at a time since which the memory has been overdrawn without a break. */
  #period: { timesOverdrawn: number; sinceMs: number; bytesOut: Map<Reader, number> } | undefined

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
    const unread = this.#unread()
    const progress = new Map(unread.map(reader => [reader, reader.sendProgress]))
    if (this.#period?.timesOverdrawn !== timesOverdrawn) {
      const bytesOut = new Map(unread.map(reader => [reader, reader.usage.bytesOut]))
      this.#period = { timesOverdrawn, sinceMs: this.#clock.mono(), bytesOut }
    }
    const check = () => {
      for (const reader of this.#connections) reader.measureUnread()
      if (memory.isOverdrawn) {
        this.#closeLargest(reader => progress.get(reader) === reader.sendProgress)
        this.#endPeriodIfDue()
      }
      this.#timer = undefined
      if (memory.isOverdrawn) this.#watch()
      else this.#period = undefined
    }
    this.#timer = this.#clock.after(STALLED_MS, check, 'slow-readers')
  }

  #endPeriodIfDue(): void {
    const memory = this.#memory
    const { timesOverdrawn, sinceMs, bytesOut } = this.#period!
    if (timesOverdrawn !== memory.timesOverdrawn || this.#clock.mono() - sinceMs < TRICKLE_MS) return
    this.#period = undefined
    memory.drain()
    this.#closeLargest(reader => memory.isOverdrawn && bytesOut.get(reader) === reader.usage.bytesOut)
  }

  #closeLargest(mustClose: (reader: Reader) => boolean): void {
    for (const reader of this.#unread()) if (mustClose(reader)) reader.closeFor('stalled')
  }

  /** Returns the connections with unread responses, the largest first. */
  #unread(): Reader[] {
    return [...this.#connections]
      .filter(({ pendingBytes }) => pendingBytes > 0)
      .sort((a, b) => b.pendingBytes - a.pendingBytes)
  }
}
