/**
 * Samples the traffic of topics and the lag of groups, so that the console's charts are filled when a page
 * opens. The history is only in memory. docs/decisions/services.md has the reasons.
 *
 * Invariant: a round of lags may wait for other brokers, but it never delays a sample of the traffic.
 */
import type { BrokerContext } from '../dispatch/broker-context.ts'
import { LagHistory } from './lag-history.ts'
import { SLOT_MS } from './sample-table.ts'
import { TrafficHistory } from './traffic-history.ts'

/** A timer may fire a moment early, which must not leave it in the previous slot. */
const MARGIN_MS = 20

export class RecentHistory {
  readonly traffic: TrafficHistory
  readonly lags: LagHistory
  readonly #context: BrokerContext
  #stopping: AbortController | undefined

  constructor(context: BrokerContext) {
    this.#context = context
    this.traffic = new TrafficHistory(context)
    this.lags = new LagHistory(context)
  }

  /** Begins to sample. A broker that no console can reach need not call this. */
  start(): void {
    const { tasks, clock, groups, config } = this.#context
    // A node that is only a controller has neither topics nor groups.
    if (this.#stopping || config.listeners.length === 0) return
    this.#stopping = new AbortController()
    const { signal } = this.#stopping
    groups.onGroupDeleted.subscribe(groupId => this.lags.forget(groupId))
    const everyMs = () => SLOT_MS - (clock.wall() % SLOT_MS) + MARGIN_MS
    tasks.start('traffic-history', { everyMs, signal }, () => this.traffic.sample())
    tasks.start('lag-history', { everyMs, signal }, () => this.lags.sample())
  }

  clear(): void {
    this.traffic.clear()
    this.lags.clear()
  }

  close(): void {
    this.#stopping?.abort()
  }
}
