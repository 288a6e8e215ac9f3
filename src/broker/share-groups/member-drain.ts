/**
 * Frees a member of a share group for suspects (`SharePartition`), if none becomes free by itself.
 *
 * A member that is drained gets no new records. Nobody knows for how long its present ones will run, so a
 * drain ends after a time. The next one begins when the suspects have waited twice as long, and lasts twice
 * as long: from second 4 to 5, from 8 to 10, from 16 to 20, and so on.
 *
 * Invariants:
 * - A broker drains one member of a group at a time, for a quarter of the time.
 * - Some drain outlasts any job, so each suspect runs in the end.
 */
const FIRST_AFTER_MS = 4_000
const TIME_SHARE = 1 / 4
/** Short suspects run in a row for this long, because each turn may need a drain. */
const TURN_MS = 4_000

export class MemberDrain {
  #memberId = ''
  #until = Number.NEGATIVE_INFINITY

  /** Returns whether a member is drained now. Its queues have had suspects from the time `since` on. */
  claim(memberId: string, since: number, now: number): boolean {
    if (now >= this.#until && now - since >= FIRST_AFTER_MS) {
      const afterMs = FIRST_AFTER_MS * 2 ** Math.floor(Math.log2((now - since) / FIRST_AFTER_MS))
      this.#memberId = memberId
      this.#until = since + afterMs * (1 + TIME_SHARE)
    }
    return now < this.#until && memberId === this.#memberId
  }

  /** Called for a member whose queues have no suspects. Those of another member may still have some. */
  release(memberId: string): void {
    if (memberId === this.#memberId) this.#until = Number.NEGATIVE_INFINITY
  }
}

/** Divides the time of one member: after a long row of suspects, other records come first for as long. */
export class SuspectTurn {
  /** The time from which suspects come first again. */
  nextAt = Number.NEGATIVE_INFINITY
  #since = Infinity

  recordLock(isSuspect: boolean, now: number): void {
    this.#since = isSuspect ? Math.min(this.#since, now) : Infinity
  }

  /** Called while the member holds no suspect. */
  endIfLong(now: number): void {
    if (now - this.#since < TURN_MS) return
    this.nextAt = now + (now - this.#since)
    this.#since = Infinity
  }
}
