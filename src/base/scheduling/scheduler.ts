/**
 * Divides an event loop between Kafka's clients and everything else (docs/decisions/0121-scheduler.md).
 *
 * Raft never waits here, and neither does the rest of a Kafka request after a read or a sync. But a produce
 * request needs about three turns of the loop, so its latency follows their length. While Kafka's clients are
 * active, background work therefore runs in short slices.
 */
import { AcceptBacklog } from './accept-backlog.ts'
import { ClientActivity } from './client-activity.ts'
import type { EventLoop } from './event-loop.ts'
import { RunQueue, TURN_MS_MAX } from './run-queue.ts'

export class Scheduler {
  /** The starts of Kafka requests, with one flow for each API and client. */
  readonly requests: RunQueue
  /** Long work for which a Kafka client waits. */
  readonly foreground: RunQueue
  /** Services, tiering and maintenance. */
  readonly background: RunQueue
  readonly clients: ClientActivity
  readonly accepts: AcceptBacklog
  readonly #loop: EventLoop

  /** A scheduler that shares its event loop with a `parent` sees the same clients and listeners. */
  constructor(loop: EventLoop, parent?: Scheduler) {
    const clients = parent?.clients ?? new ClientActivity()
    const accepts = parent?.accepts ?? new AcceptBacklog(loop)
    this.requests = new RunQueue(loop, accepts, { shareMs: 8, turnMs: Infinity, skipAfterMs: 40 })
    this.foreground = new RunQueue(loop, accepts, { shareMs: 4, turnMs: TURN_MS_MAX })
    this.background = new RunQueue(loop, accepts, { shareMs: 4, turnMs: TURN_MS_MAX, givesWayTo: clients })
    this.accepts = accepts
    this.clients = clients
    this.#loop = loop
  }

  /**
   * Resolves when the requests for services that have reached this process have begun. It takes the same way
   * as they do: a connection is accepted, its bytes are read, and a request starts, urgent or not.
   */
  async afterBacklog(): Promise<void> {
    await this.accepts.afterWaiters()?.then(() => new Promise<void>(resolve => this.#loop.soon(resolve)))
    for (const queue of [this.background, this.foreground, this.background]) await queue.afterWaiters()
  }
}
