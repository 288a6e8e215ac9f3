/**
 * Remembers the recent elections of this broker's replicas, with their causes, for the console. No decision
 * depends on it.
 *
 * Each replica that has voted for the winner records the election. So it is still known when the winner's
 * broker has stopped.
 */
import type { Clock } from '../../base/clock.ts'
import { EventRing } from '../../base/collections/event-ring.ts'
import { groupKey } from '../links/peer-frame.ts'
import type { RaftMessage } from '../raft/raft-message.ts'
import type { Replica } from './replica.ts'

/** The reason why a replica has no leader. */
export interface ElectionCause {
  /**
   * - `created`: the replica is new.
   * - `started`: its broker has started.
   * - `lost`: the leader's broker cannot be reached.
   * - `isolated`: it has led, and cannot reach a majority.
   * - `resigned`: the leader has given up, for example because its disk hangs.
   * - `transfer`: the leader has asked a follower to take over.
   * - `outvoted`: another replica has begun a newer term.
   */
  readonly cause: 'created' | 'started' | 'lost' | 'isolated' | 'resigned' | 'transfer' | 'outvoted'
  /** Id of the broker that has led before; −1 if the replica knows none. */
  readonly formerLeaderId: number
}

export interface PastElection extends ElectionCause {
  /** The result of `groupKey`. */
  readonly group: string
  readonly term: number
  readonly leaderId: number
  /** Time from the vacancy until the winner has served clients, or until a follower has heard of it. */
  readonly durationMs: number
}

const ELECTIONS_MAX = 1_000

export class ElectionHistory {
  readonly past: EventRing<PastElection>
  readonly #clock: Clock
  readonly #vacancies = new WeakMap<Replica, ElectionCause & { beganAt: number; lastTerm: number }>()

  constructor(clock: Clock) {
    this.#clock = clock
    this.past = new EventRing(ELECTIONS_MAX, clock)
  }

  /** Returns why a replica waits for a leader, or undefined if it does not. */
  vacancyOf(replica: Replica): ElectionCause | undefined {
    const vacancy = this.#vacancies.get(replica)
    return vacancy && { cause: vacancy.cause, formerLeaderId: vacancy.formerLeaderId }
  }

  /** Notes that a replica has no leader since this moment. `lastTerm` is the term that it had before. */
  begin(replica: Replica, cause: ElectionCause['cause'], formerLeaderId = -1, lastTerm = replica.term): void {
    this.#vacancies.set(replica, { cause, formerLeaderId, lastTerm, beganAt: this.#clock.mono() })
  }

  /** Notes that a message has changed the leader of a replica. The last two arguments are from before it. */
  follow(replica: Replica, message: RaftMessage, formerLeaderId: number, lastTerm: number): void {
    if (replica.leaderId === -1)
      this.begin(replica, isTransfer(message) ? 'transfer' : 'outvoted', formerLeaderId, lastTerm)
    else if (!replica.isLeader) this.#end(replica)
  }

  /** Notes that a replica of the broker `nodeId` may have begun or ceased to lead. */
  changed(replica: Replica, nodeId: number): void {
    if (replica.isServing) this.#end(replica)
    else if (replica.leaderId === -1 && !this.#vacancies.has(replica)) this.begin(replica, 'resigned', nodeId)
  }

  #end(replica: Replica): void {
    const vacancy = this.#vacancies.get(replica)
    if (!vacancy) return
    this.#vacancies.delete(replica)
    const { beganAt, lastTerm, ...reason } = vacancy
    const { term, leaderId, votedFor, identity } = replica
    // Otherwise it has only found a leader that the others have elected, perhaps long ago.
    if (term <= lastTerm || votedFor !== leaderId) return
    const durationMs = Math.round(this.#clock.mono() - beganAt)
    this.past.add({ ...reason, group: groupKey(identity), term, leaderId, durationMs })
  }
}

function isTransfer(message: RaftMessage): boolean {
  return message.type === 'timeout now' || (message.type === 'vote request' && message.isTransfer)
}
