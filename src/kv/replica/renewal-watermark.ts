/**
 * Tracks the time up to which all brokers have served the renewals that reached them. A lease expires when
 * this watermark passes its deadline, not when the clock does. A priority alone would not be enough: nobody
 * knows that a connection carries a renewal until it is accepted and read.
 *
 * Each replica measures its own lag, and reports it to the leader only while it is large. So a healthy
 * cluster sends nothing, and the leader never waits for a broker that has failed.
 *
 * Invariant: the watermark is never ahead of the clock, and at most `LAG_MS_MAX` behind it.
 */
import type { Clock } from '../../base/clock.ts'

/** A smaller lag is normal, because it includes the interval between two measurements. */
const LAG_MS_MIN = 900
/** An endless flood must not keep the locks of dead clients forever. */
const LAG_MS_MAX = 30_000
/** A report counts for as long as its lag, up to this time. The next one may be late too. */
const REPORT_MS_MAX = 3_000

export class RenewalWatermark {
  readonly #clock: Clock
  readonly #reads = new Set<Promise<unknown>>()
  #localMs = 0
  #reports: { readonly watermarkMs: number; readonly expiresMs: number }[] = []

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** The watermark, on the monotonic clock. */
  get timeMs(): number {
    const nowMs = this.#clock.mono()
    let oldestMs = this.#localMs
    for (const { watermarkMs, expiresMs } of this.#reports)
      if (expiresMs > nowMs) oldestMs = Math.min(oldestMs, watermarkMs)
    return Math.max(oldestMs, nowMs - LAG_MS_MAX)
  }

  /** The lag of this broker, if it is worth a report. A pause of the process counts too. */
  get localLagMs(): number | undefined {
    const lagMs = this.#clock.mono() - this.#localMs
    return lagMs > LAG_MS_MIN ? Math.ceil(lagMs) : undefined
  }

  /** Begins after a time without leases, in which nothing was measured. */
  restart(): void {
    this.#localMs = this.#clock.mono()
  }

  /** Resolves when this broker has served what reached it before the call. Calls may overlap. */
  async measure(): Promise<void> {
    const beganMs = this.#clock.mono()
    await this.#clock.scheduler.afterBacklog()
    await Promise.allSettled(this.#reads)
    this.#localMs = Math.max(this.#localMs, beganMs)
  }

  /**
   * Yields the pages that a renewal needs, and counts the wait for each as backlog. Their number does not
   * count, or one user's large lease would postpone all expiries.
   */
  async *track<Page>(pages: AsyncIterable<Page>): AsyncIterable<Page> {
    const iterator = pages[Symbol.asyncIterator]()
    try {
      for (;;) {
        const read = iterator.next()
        this.#reads.add(read)
        const { done, value } = await read.finally(() => this.#reads.delete(read))
        if (done) return
        yield value
      }
    } finally {
      await iterator.return?.()
    }
  }

  /** Notes that a broker may not have served what reached it in the last `lagMs`. */
  recordLag(lagMs: number): void {
    const nowMs = this.#clock.mono()
    this.#reports = this.#reports.filter(({ expiresMs }) => expiresMs > nowMs)
    this.#reports.push({ watermarkMs: nowMs - lagMs, expiresMs: nowMs + Math.min(lagMs, REPORT_MS_MAX) })
  }
}
