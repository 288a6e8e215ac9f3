/**
 * One attempt of a replica to become leader: a pre-vote, or a vote.
 *
 * A candidate must have a log at least as new as that of each of its voters (Raft §5.4.1). Logs are compared
 * by the newest term in the epoch list, then by length. A term gets its line there when it begins, so a
 * replica that has heard of a newer leader counts as newer even without a record of that term.
 */
import type { VoteRequest } from './raft-message.ts'
import type { ReplicaId } from './voters.ts'
import { isMajority, type Voters } from './voters.ts'

/** The facts about a log that voters compare. */
type LogEnd = Pick<VoteRequest, 'newestTerm' | 'endOffset'>

export class Election {
  readonly isPreVote: boolean
  /** The log for which the candidate has asked for votes. */
  readonly log: LogEnd
  readonly #voters: Voters
  readonly #granted = new Set<ReplicaId>()
  /** Greatest log start among the replicas that granted their vote. */
  startOffset = 0

  constructor(voters: Voters, isPreVote: boolean, { newestTerm, endOffset }: LogEnd) {
    this.#voters = voters
    this.isPreVote = isPreVote
    this.log = { newestTerm, endOffset }
  }

  /** Counts a vote. A voter that answers twice counts once. */
  grant(from: ReplicaId, startOffset: number): void {
    this.#granted.add(from)
    this.startOffset = Math.max(this.startOffset, startOffset)
  }

  get isWon(): boolean {
    return isMajority(this.#voters, id => this.#granted.has(id))
  }
}

/** Tells whether the candidate's log is at least as new as the voter's. */
export function isUpToDate(candidate: LogEnd, voter: LogEnd): boolean {
  if (candidate.newestTerm !== voter.newestTerm) return candidate.newestTerm > voter.newestTerm
  return candidate.endOffset >= voter.endOffset
}
