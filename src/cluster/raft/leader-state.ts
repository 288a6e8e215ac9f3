/**
 * Tracks how far each follower is while a replica leads, and what follows from that.
 *
 * It is created with the term and dropped with it, so nothing learned in one term can count in another.
 */
import { FollowerProgress } from './follower-progress.ts'
import { isMajority, majorityValue, type ReplicaId, type Voters } from './voters.ts'

/** The leader's own log, as far as it is durable. */
export interface OwnLog {
  /** -1 until the term's line in the epoch list is durable. */
  readonly durableEnd: number
  readonly durableStart: number
  readonly startOffset: number
}

/** Shared by all groups with one replica, because there can be very many of them. */
export const NO_FOLLOWERS: ReadonlyMap<ReplicaId, FollowerProgress> = new Map()

export class LeaderState {
  /** End of the log when the term began. */
  readonly termStart: number
  /** Number of the change that makes the term's line durable. */
  readonly change: number
  followers = NO_FOLLOWERS
  /**
   * True once a majority holds the term's line. The leader then knows all that earlier terms committed, and
   * may answer reads and writes.
   */
  isServing = false
  /** Follower that takes over as soon as it holds the whole log. */
  successor: ReplicaId | null = null
  /**
   * End of the log at the last call of `appended`. A follower that was sent everything up to here is in step.
   */
  sentEnd: number
  readonly #id: ReplicaId

  constructor(id: ReplicaId, voters: Voters, termStart: number, change: number) {
    this.#id = id
    this.termStart = termStart
    this.sentEnd = termStart
    this.change = change
    this.follow(voters, termStart)
  }

  /** Adds new voters and learners, and forgets those that are neither any more. */
  follow({ members, learners }: Voters, endOffset: number): void {
    const others = [...members, ...learners].filter(id => id !== this.#id)
    if (others.length === 0) this.followers = NO_FOLLOWERS
    else
      this.followers = new Map(
        others.map(id => [id, this.followers.get(id) ?? new FollowerProgress(endOffset)]),
      )
  }

  /** Returns the end that is durable on a majority of the voters; -1 when no majority has answered yet. */
  majorityEnd(voters: Voters, own: OwnLog): number {
    return majorityValue(voters, id =>
      id === this.#id ? own.durableEnd : (this.followers.get(id)?.matchEnd ?? -1),
    )
  }

  /** Returns the end that is durable on all voters and learners; 0 until each has answered in this term. */
  heldByAllEnd(own: OwnLog): number {
    let end = own.durableEnd
    for (const { matchEnd } of this.followers.values()) end = Math.min(end, matchEnd)
    return Math.max(0, end)
  }

  /** Returns the first offset that a majority of the voters has durably made the start of its log. */
  majorityStart(voters: Voters, ownStart: number): number {
    return majorityValue(voters, id =>
      id === this.#id ? ownStart : (this.followers.get(id)?.startOffset ?? 0),
    )
  }

  /** Returns the newest heartbeat round that a majority has answered; -1 when there is none. */
  majorityRound(voters: Voters): number {
    return majorityValue(voters, id =>
      id === this.#id ? Number.POSITIVE_INFINITY : (this.followers.get(id)?.heardRound ?? -1),
    )
  }

  /**
   * Tells whether the group is ready for the next version of its voters. A majority must have answered with
   * the present version, and hold the term's line, everything committed, and the log start. Otherwise a
   * majority of the next version might know less than a majority of this one.
   */
  isReadyForNextVoters(voters: Voters, own: OwnLog, committedEnd: number): boolean {
    const neededEnd = Math.max(this.termStart, committedEnd)
    const passes = (test: (progress: FollowerProgress) => boolean, isOwnPassing: boolean) =>
      isMajority(voters, id => {
        const progress = this.followers.get(id)
        return id === this.#id ? isOwnPassing : progress !== undefined && test(progress)
      })
    return (
      this.isServing &&
      passes(({ votersVersion }) => votersVersion >= voters.version, true) &&
      passes(({ matchEnd }) => matchEnd >= neededEnd, own.durableEnd >= neededEnd) &&
      passes(({ startOffset }) => startOffset >= own.startOffset, own.durableStart >= own.startOffset)
    )
  }
}
