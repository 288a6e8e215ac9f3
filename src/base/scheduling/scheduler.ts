/**
 * Divides an event loop between Kafka's clients and everything else (docs/decisions/0121-scheduler.md).
 *
 * Raft never waits here, and neither does the rest of a Kafka request after a read or a sync. But a produce
 * request needs about three turns of the loop, so its latency follows their length. While Kafka's clients are
 * active, background work therefore runs in short slices.
 */
import { ClientActivity } from './client-activity.ts'
import { type EventLoop, RunQueue, TURN_MS_MAX } from './run-queue.ts'

export class Scheduler {
  /** The starts of Kafka requests, with one flow for each API and client. */
  readonly requests: RunQueue
  /** Long work for which a Kafka client waits. */
  readonly foreground: RunQueue
  /** Services, tiering and maintenance. */
  readonly background: RunQueue
  readonly clients: ClientActivity

  constructor(loop: EventLoop, clients = new ClientActivity()) {
    this.requests = new RunQueue(loop, { shareMs: 8, turnMs: Infinity, skipAfterMs: 40 })
    this.foreground = new RunQueue(loop, { shareMs: 4, turnMs: TURN_MS_MAX })
    this.background = new RunQueue(loop, { shareMs: 4, turnMs: TURN_MS_MAX, givesWayTo: clients })
    this.clients = clients
  }
}
