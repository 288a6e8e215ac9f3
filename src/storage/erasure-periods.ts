/**
 * Paces the erasure of names and of the broker's own state. These change with nearly every request, so their
 * logs and engines are rewritten only once in a period of hours.
 */

const PERIOD_MS = 6 * 3_600_000
/** A broker that never runs for a whole period must make progress too. */
const FIRST_PERIOD_MS = 3_600_000

export class ErasurePeriods {
  #nextAt: number

  constructor(nowMono: number) {
    this.#nextAt = nowMono + FIRST_PERIOD_MS
  }

  /** Returns true once in each period. */
  beginIfDue(nowMono: number): boolean {
    if (nowMono < this.#nextAt) return false
    this.#nextAt = nowMono + PERIOD_MS
    return true
  }
}
