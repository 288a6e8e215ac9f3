/**
 * Divides an event loop between Kafka's clients and everything else (docs/decisions/event-loop.md).
 *
 * Raft never waits here, and neither does the rest of a Kafka request after a read or a sync. But a produce
 * request needs about three turns of the loop, so its latency follows their length. While Kafka's clients are
 * active, background work therefore runs in short slices.
 */
import { AcceptBacklog } from './accept-backlog.ts'
import { ClientActivity } from './client-activity.ts'
import type { EventLoop } from './event-loop.ts'
import { RunQueue, TURN_MS_MAX } from './run-queue.ts'

/** A place outside the run queues in which a heartbeat may wait, such as the renewal of a lease. */
export interface HeartbeatQueue {
  /** Resolves when all that waits there now has moved on. Returns undefined if nothing waits. */
  afterWaiters(): Promise<unknown> | undefined
}

export class Scheduler {
  /** The starts of Kafka requests, with one flow for each API and client. */
  readonly requests: RunQueue
  /** Long work for which a Kafka client waits. */
  readonly foreground: RunQueue
  /** Services, tiering and maintenance. */
  readonly background: RunQueue
  readonly clients: ClientActivity
  readonly accepts: AcceptBacklog
  readonly heartbeatQueues: Set<HeartbeatQueue>

  /** A scheduler that shares its event loop with a `parent` sees the same clients and listeners. */
  constructor(loop: EventLoop, parent?: Scheduler) {
    const clients = parent?.clients ?? new ClientActivity()
    const accepts = parent?.accepts ?? new AcceptBacklog(loop)
    this.requests = new RunQueue(loop, accepts, { shareMs: 8, turnMs: Infinity, skipAfterMs: 40 })
    this.foreground = new RunQueue(loop, accepts, { shareMs: 4, turnMs: TURN_MS_MAX })
    this.background = new RunQueue(loop, accepts, { shareMs: 4, turnMs: TURN_MS_MAX, givesWayTo: clients })
    this.accepts = accepts
    this.clients = clients
    this.heartbeatQueues = parent?.heartbeatQueues ?? new Set()
  }

  /**
   * Resolves when the heartbeats that have reached this process have begun. It takes the same way as they
   * do: a connection is accepted, its bytes are read, and a request starts, urgent or not.
   */
  async afterBacklog(): Promise<void> {
    await Promise.all([...this.heartbeatQueues].flatMap(queue => queue.afterWaiters() ?? []))
    for (const queue of [this.background, this.foreground, this.background]) await queue.afterWaiters()
  }
}
