/**
 * Watches how the followers of one leader keep up.
 *
 * A follower is in sync if its broker can be reached, and if it has caught up with the leader at some time
 * within the last `replica.lag.time.max.ms`, as in Kafka. It has caught up when it holds everything that the
 * leader's log had at an earlier moment.
 */
import type { FollowerProgress } from '../raft/follower-progress.ts'
import type { ReplicaId } from '../raft/voters.ts'

interface Watched {
  /** End of the leader's log at an earlier moment, and that moment. */
  sampleEnd: number
  sampledAt: number
  caughtUpAt: number
  /** The last known match, and since when the leader has waited for it to change. */
  matchEnd: number
  movedAt: number
}

type Followers = ReadonlyMap<ReplicaId, Readonly<FollowerProgress>>

/** A follower, as far as its leader knows it. */
export interface FollowerState {
  readonly id: ReplicaId
  /** End of what is durable on the follower and matches the leader's log; −1 until it has answered. */
  readonly matchEnd: number
  /** Time, on the monotonic clock, at which it was last known to have caught up; −Infinity if unknown. */
  readonly caughtUpAt: number
}

export class FollowerMonitor {
  readonly #watched = new Map<ReplicaId, Watched>()
  /** The committed end, the log start, and the end on all replicas that each follower was told. */
  readonly #told = new Map<ReplicaId, { end: number; start: number; heldByAllEnd: number }>()

  /** Followers that have not answered since their broker has come back. */
  readonly #unheard = new Set<ReplicaId>()

  /** Takes a sample of the leader's log. Called from time to time, while something changes. */
  sample(followers: Followers, endOffset: number, now: number): void {
    for (const [id, { matchEnd }] of followers) {
      const watched = this.#watched.get(id)
      if (!watched) {
        const caughtUpAt = matchEnd >= endOffset ? now : -Infinity
        const fresh = { sampleEnd: endOffset, sampledAt: now, caughtUpAt, matchEnd, movedAt: now }
        this.#watched.set(id, fresh)
        this.#keepOnly(followers)
        continue
      }
      if (matchEnd >= watched.sampleEnd) {
        watched.caughtUpAt = watched.sampledAt
        watched.sampleEnd = endOffset
        watched.sampledAt = now
      }
      if (matchEnd >= endOffset) watched.caughtUpAt = now
      if (matchEnd !== watched.matchEnd || matchEnd >= endOffset) {
        watched.matchEnd = matchEnd
        watched.movedAt = now
      }
    }
  }

  /** Each move or wiped disk gives a replica a new id, and the old one never returns. */
  #keepOnly(followers: Followers): void {
    for (const known of [this.#watched, this.#told, this.#unheard])
      for (const id of known.keys()) if (!followers.has(id)) known.delete(id)
  }

  /**
   * Notes that a follower is being told what is committed and deleted. Returns false if it was told before.
   */
  tell(id: ReplicaId, end: number, start: number, heldByAllEnd = 0): boolean {
    const told = this.#told.get(id)
    if (told && told.end >= end && told.start >= start && told.heldByAllEnd >= heldByAllEnd) return false
    this.#told.set(id, { end, start, heldByAllEnd })
    return true
  }

  /** Called when messages to a follower may have been lost. */
  forgetTold(id: ReplicaId): void {
    this.#told.delete(id)
  }

  /**
   * Forgets a follower whose broker was away. It has to answer and to catch up before it is in sync again. A
   * broker that has lost its disk never answers.
   */
  forget(id: ReplicaId): void {
    this.#watched.delete(id)
    this.#unheard.add(id)
  }

  /** Notes that a follower has answered. */
  answered(id: ReplicaId): void {
    if (this.#unheard.size > 0) this.#unheard.delete(id)
  }

  /** Returns how far each follower is. */
  statesOf(followers: Followers): FollowerState[] {
    return Array.from(followers, ([id, { matchEnd }]) => {
      return { id, matchEnd, caughtUpAt: this.#watched.get(id)?.caughtUpAt ?? -Infinity }
    })
  }

  /** Tells whether a follower has caught up recently. */
  isCaughtUp(
    id: ReplicaId,
    { matchEnd }: Readonly<FollowerProgress>,
    endOffset: number,
    since: number,
  ): boolean {
    if (this.#unheard.has(id)) return false
    const watched = this.#watched.get(id)
    if (matchEnd >= endOffset) return true
    if (matchEnd < 0 || !watched) return false
    return watched.caughtUpAt >= since || (matchEnd >= watched.sampleEnd && watched.sampledAt >= since)
  }

  /** Notes that a follower cannot have answered yet, because something is only now being sent to it. */
  excuse(id: ReplicaId, now: number): void {
    const watched = this.#watched.get(id)
    if (watched) watched.movedAt = now
  }

  /** Tells whether a follower was excused, or has made progress, after a moment. */
  hasMovedSince(id: ReplicaId, since: number): boolean {
    return (this.#watched.get(id)?.movedAt ?? -Infinity) > since
  }

  /** Tells whether a follower that lacks records has made no progress since a moment. */
  isStuck(
    id: ReplicaId,
    { matchEnd }: Readonly<FollowerProgress>,
    endOffset: number,
    since: number,
  ): boolean {
    const watched = this.#watched.get(id)
    return matchEnd < endOffset && watched !== undefined && watched.movedAt < since
  }
}
