/**
 * Checks the requests of streams concurrently. With regions, the check of a renewal asks other brokers, and
 * a client renews all its leases in one stream. One round trip after another would outlast them.
 *
 * Invariants:
 * - A request is passed on only after its own check, and in the order of arrival.
 * - A stream reads ahead only after a check has passed, and never waits for the checks of another.
 */

/** Number of checks that run ahead in all streams together. */
const RUNNING_MAX = 4_096

export class CheckPipeline {
  readonly #aheadMax: number
  #running = 0

  /** `aheadMax` is the number of requests by which one stream may read ahead. */
  constructor(aheadMax: number) {
    this.#aheadMax = aheadMax
  }

  /** Yields what `check` returns for each request. Throws the first error, in its place. */
  async *run<Request, Checked>(
    requests: AsyncIterable<Request>,
    check: (request: Request) => Promise<Checked>,
  ): AsyncIterable<Checked> {
    const iterator = requests[Symbol.asyncIterator]()
    const checks: Promise<Checked>[] = []
    let next: Promise<IteratorResult<Request>> | undefined
    for (let hasPassed = false; ; hasPassed = true) {
      if (checks.length === 0) {
        const { done, value } = await (next ?? iterator.next())
        if (done) return
        next = undefined
        checks.push(check(value))
      }
      const first = checks[0]!.then(ignore, ignore)
      while (hasPassed && checks.length <= this.#aheadMax && this.#running < RUNNING_MAX) {
        next ??= iterator.next()
        const arrived = await Promise.race([first, next]).catch(ignore)
        if (!arrived || arrived.done) break
        next = undefined
        checks.push(this.#count(check(arrived.value)))
      }
      yield await checks.shift()!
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
