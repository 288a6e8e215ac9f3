/**
 * The work that a group asks of its caller after an event. The caller carries it out in the order of the
 * fields, before the next step.
 */
import type { RaftMessage, TermStart } from './raft-message.ts'
import type { ReplicaId, Voters } from './voters.ts'

/**
 * State that must be durable before any message that follows from it leaves (Raft figure 2, "persistent
 * state").
 */
export interface HardState {
  readonly term: number
  /** Replica that got this one's vote in the term. */
  readonly vote: ReplicaId | null
  readonly voters: Voters
}

export interface RaftOutput {
  /**
   * The replica no longer leads: refuse all appends that wait for their commit, before anything is truncated.
   */
  hasResigned: boolean
  /** Remove the records from this offset on. */
  truncateTo: number | null
  /**
   * Begin a new log at this offset with the state that came with the append; `term` is that of the record
   * below.
   */
  resetTo: TermStart | null
  /** Append the records of the received message from this offset on. */
  appendFrom: number | null
  /** Add this line to the epoch list. */
  termStart: TermStart | null
  /**
   * Number of this change of the term start or hard state; null when neither changes. The caller passes it to
   * `persisted` when the change, and all earlier ones, are durable.
   */
  change: number | null
  messages: RaftMessage[]
  /**
   * Delete the records below this offset. All of them are committed, and messages above may still contain
   * them.
   */
  deleteBelow: number | null
  /**
   * Followers that lack records older than the newest append. The caller reads these, and calls `appendTo`.
   */
  lagging: ReplicaId[]
}

export function emptyOutput(): RaftOutput {
  return {
    hasResigned: false,
    truncateTo: null,
    resetTo: null,
    appendFrom: null,
    termStart: null,
    change: null,
    messages: [],
    deleteBelow: null,
    lagging: [],
  }
}
