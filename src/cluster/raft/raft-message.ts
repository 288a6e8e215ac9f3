/**
 * The messages between the replicas of one group.
 *
 * They hold numbers, not records. An append says which offsets it covers and in which terms these were
 * written. The record batches travel beside it, and the caller reads and writes them.
 */
import type { ReplicaId, Voters } from './voters.ts'

/** A line of the epoch list: the term in which the records from this offset on were written. */
export interface TermStart {
  readonly term: number
  readonly offset: number
}

interface Envelope {
  readonly from: ReplicaId
  readonly to: ReplicaId
  /**
   * Term of the sender. In a pre-vote, and in a granted answer to it, the term that the candidate would
   * begin.
   */
  readonly term: number
  /** Voters that the sender knows. A receiver with an older version adopts them. */
  readonly voters: Voters
}

/** Asks for a vote (Raft §5.2). */
export interface VoteRequest extends Envelope {
  readonly type: 'vote request'
  /**
   * True to ask whether the candidate would win, before it disturbs anybody with a new term (dissertation
   * §9.6).
   */
  readonly isPreVote: boolean
  /** True when the leader has asked the candidate to take over. Voters then do not protect their leader. */
  readonly isTransfer: boolean
  /** Newest term in the candidate's epoch list. */
  readonly newestTerm: number
  readonly endOffset: number
}

export interface VoteResponse extends Envelope {
  readonly type: 'vote response'
  readonly isPreVote: boolean
  readonly isGranted: boolean
  /** First offset of the voter's log. The winner deletes at least what any of its voters has deleted. */
  readonly startOffset: number
}

/** Compares the logs at one offset, and appends what follows (Raft §5.3). */
export interface AppendRequest extends Envelope {
  readonly type: 'append request'
  /** First offset of the records in this message. The logs are compared just below it. */
  readonly previousOffset: number
  /** Term of the record below `previousOffset`; -1 when there was none. */
  readonly previousTerm: number
  /** End of the records in this message, exclusive. */
  readonly endOffset: number
  /** Terms of the records in this message, by first offset. Empty when it has no records. */
  readonly terms: readonly TermStart[]
  /** End of the leader's log when its term began. */
  readonly termStart: number
  /** End of what is committed and durable on the leader. */
  readonly committedEnd: number
  /** End up to which all voters and learners durably hold the log, as far as the leader knows. */
  readonly heldByAllEnd: number
  /** First offset of the leader's log. */
  readonly startOffset: number
  /**
   * True when the leader has deleted what the follower lacks. A follower whose log does not match then begins
   * a new one at `previousOffset`, with the state that the leader sends along.
   */
  readonly isBase: boolean
}

export interface AppendResponse extends Envelope {
  readonly type: 'append response'
  readonly isMatch: boolean
  /**
   * When the logs match: end of what is durable and matches. Otherwise: where the leader should compare next.
   */
  readonly endOffset: number
  /** First offset of the follower's log. */
  readonly startOffset: number
}

/** Asks a follower that holds everything to become leader at once (dissertation §3.10). */
export interface TimeoutNow extends Envelope {
  readonly type: 'timeout now'
}

export type RaftMessage = VoteRequest | VoteResponse | AppendRequest | AppendResponse | TimeoutNow
