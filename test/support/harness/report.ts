/**
 * Prints the results of a run: one line for each check, including skipped ones, and the totals at the end.
 */
const MEASURED = 'measured: '
/** The exit code of a run in which only measurements have failed. `.ci/run` repeats such a run once. */
const ONLY_MEASUREMENTS = 75

/**
 * Marks a problem as a time or a size above its limit, which other programs on the machine may have caused.
 * Never mark a wrong response, or data that are lost, duplicated or out of order.
 */
export const measured = (problem: string) => `${MEASURED}${problem}`

export class Report {
  #passed = 0
  #failed = 0
  #skipped = 0
  #hasDefect = false

  get hasFailed(): boolean {
    return this.#failed > 0
  }

  pass(what: string): void {
    this.#passed++
    console.log(`ok      ${what}`)
  }

  fail(what: string, problems: readonly string[]): void {
    this.#failed++
    this.#hasDefect ||= problems.length === 0 || problems.some(problem => !problem.startsWith(MEASURED))
    console.log(`FAILED  ${what}`)
    const shown = 10
    for (const problem of problems.slice(0, shown)) console.log(`        ${problem}`)
    if (problems.length > shown) console.log(`        and ${problems.length - shown} more`)
  }

  /** Reports a check as passed if there are no problems, and as failed otherwise. */
  judge(what: string, problems: readonly string[]): void {
    if (problems.length === 0) this.pass(what)
    else this.fail(what, problems)
  }

  skip(what: string, why: string): void {
    this.#skipped++
    console.log(`SKIPPED ${what}: NOT TESTED HERE: ${why}`)
  }

  /** Prints the totals, and returns the exit code. */
  finish(): number {
    if (this.#skipped > 0) console.log(`${this.#skipped} skipped`)
    console.log(`${this.#passed} passed, ${this.#failed} failed`)
    if (this.#failed === 0) return 0
    return this.#hasDefect ? 1 : ONLY_MEASUREMENTS
  }
}
