/**
 * Checks the requests of streams concurrently. With regions, the check of a renewal asks other brokers, and
 * a client renews all its leases in one stream. One round trip after another would outlast them.
 *
 * Invariants:
 * - A request is passed on only after its own check, and in the order of arrival.
 * - A stream reads ahead only after a check has passed, and never waits for the checks of another.
 * - The concurrent checks of a stream have different subjects, so repeating a costly one gains nothing.
 */

/** Number of checks that run ahead: those of one stream, and those of all. */
const AHEAD_MAX = 256
const RUNNING_MAX = 16 * AHEAD_MAX

export class CheckPipeline<Request> {
  readonly #subjectOf: ((request: Request) => unknown) | undefined
  #running = 0

  /** `subjectOf` returns what a request is about. Without it, nothing is read ahead. */
  constructor(subjectOf?: (request: Request) => unknown) {
    this.#subjectOf = subjectOf
  }

  /** Yields what `check` returns for each request. Throws the first error, in its place. */
  async *run<Checked>(
    requests: AsyncIterable<Request>,
    check: (request: Request) => Promise<Checked>,
  ): AsyncIterable<Checked> {
    const iterator = requests[Symbol.asyncIterator]()
    const subjectOf = this.#subjectOf
    /** The checks in the order of their requests, by subject. */
    const checks = new Map<unknown, Promise<Checked>>()
    let next: Promise<IteratorResult<Request>> | undefined
    for (let hasPassed = false; ; hasPassed = true) {
      if (checks.size === 0) {
        const { done, value } = await (next ?? iterator.next())
        if (done) return
        next = undefined
        checks.set(subjectOf?.(value), check(value))
      }
      const [subject, checking] = checks.entries().next().value!
      const first = checking.then(ignore, ignore)
      while (subjectOf && hasPassed && checks.size <= AHEAD_MAX && this.#running < RUNNING_MAX) {
        next ??= iterator.next()
        const arrived = await Promise.race([first, next]).catch(ignore)
        if (!arrived || arrived.done || checks.has(subjectOf(arrived.value))) break
        next = undefined
        checks.set(subjectOf(arrived.value), this.#count(check(arrived.value)))
      }
      checks.delete(subject)
      yield await checking
    }
  }

  #count<Checked>(checking: Promise<Checked>): Promise<Checked> {
    const end = () => this.#running--
    this.#running++
    checking.then(end, end)
    return checking
  }
}

function ignore(): undefined {}
