/**
 * The time that a suspect has to refute a suspicion. Pure.
 *
 * One accuser may itself be the slow one. So the time begins long, and shrinks with each other member that
 * confirms the suspicion (Lifeguard: Dadgar, Phillips and Currey 2018, §IV-B).
 */

/** The shortest time is this number of periods, times log₁₀ of the number of members. */
const PERIODS_MIN = 4
/** Without a confirmation, the time is longer by this factor. */
const UNCONFIRMED_FACTOR = 6
/** Number of confirmations that lead to the shortest time. */
const CONFIRMATIONS = 2

export class Suspicion {
  /** Whether a probe of this member has failed too, so that it does not only repeat what others say. */
  isOwn = false
  readonly #accusers: Set<number>
  readonly #shortestMs: number
  /** A small cluster has fewer members that could confirm. */
  readonly #expected: number
  #confirmations = 0
  #beganAt: number

  /** `members` includes the accuser and the suspect. */
  constructor(accuser: number, members: number, periodMs: number, now: number) {
    this.#accusers = new Set([accuser])
    this.#shortestMs = PERIODS_MIN * Math.max(1, Math.log10(members)) * periodMs
    this.#expected = Math.min(CONFIRMATIONS, members - 2)
    this.#beganAt = now
  }

  /** The time at which the suspect counts as dead. */
  get endsAt(): number {
    const progress = this.#isConfirmed ? 1 : Math.log1p(this.#confirmations) / Math.log1p(this.#expected)
    return this.#beganAt + this.#shortestMs * (UNCONFIRMED_FACTOR - (UNCONFIRMED_FACTOR - 1) * progress)
  }

  /** Counts an accuser. Returns whether that has shortened the time, so that others should hear of it. */
  confirm(accuser: number): boolean {
    if (this.#isConfirmed || this.#accusers.has(accuser)) return false
    this.#accusers.add(accuser)
    this.#confirmations++
    return true
  }

  /** Leaves only the shortest time. Called when another member has found the suspect dead. */
  hurry(): void {
    this.#confirmations = this.#expected
  }

  /** Does not count a time in which this member could not have read a refutation. */
  postpone(ms: number): void {
    this.#beganAt += ms
  }

  get #isConfirmed(): boolean {
    return this.#confirmations >= this.#expected
  }
}
