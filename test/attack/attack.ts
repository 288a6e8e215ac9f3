/**
 * Runs attacks on a broker. An attack sends requests and checks the responses.
 *
 * Every attack must also respect three limits. After the attack, the broker uses at most 64 MiB more memory
 * than before the first attack. The event loop is never blocked for more than 200 ms. Another client, which
 * `watch-worker.ts` runs during the attack, always gets correct responses in time.
 */
import { measured, type Report } from '../support/harness/report.ts'
import type { Target } from './target.ts'
import type { Measure, Watch } from './watch.ts'

export interface Attack {
  readonly name: string
  /** Runs the attack. Returns a description of each wrong response. */
  readonly play: (target: Target) => Promise<string[]>
}

const GROWTH_BYTES_MAX = 64 << 20
const LOOP_DELAY_MS_MAX = 200
const QUESTION_MS_MAX = 500
/**
 * The maximum time to wait until memory is released. It is long enough for the broker's cleanup timers, such
 * as those that remove groups.
 */
const SETTLE_MS = 10_000
/**
 * The maximum number of attempts. An attack that exceeds a time limit is repeated, because the machine may
 * have been busy.
 */
const TRIES = 3

export class AttackRunner {
  readonly #target: Target
  readonly #watch: Watch
  readonly #report: Report
  readonly #baseBytes: number

  constructor(target: Target, watch: Watch, report: Report, baseBytes: number) {
    this.#target = target
    this.#watch = watch
    this.#report = report
    this.#baseBytes = baseBytes
  }

  async play({ name, play }: Attack): Promise<void> {
    const began = performance.now()
    for (let attempt = 1; ; attempt++) {
      await this.#watch.take()
      const problems = await play(this.#target).catch(error => [
        error instanceof Error ? (error.stack ?? error.message) : String(error),
      ])
      const measure = await this.#settled()
      const late = lateness(measure)
      problems.push(...measure.problems, ...this.#lasting(measure))
      const seconds = ((performance.now() - began) / 1_000).toFixed(1)
      const label = `${name} (${seconds} s; ${shown(measure, this.#baseBytes)})`
      if (problems.length > 0 || late.length === 0) return this.#report.judge(label, problems)
      if (attempt === TRIES) return this.#report.fail(label, late)
    }
  }

  #lasting({ rssBytes }: Measure): string[] {
    const problems: string[] = []
    if (!this.#target.broker.isRunning) problems.push('the broker has ended')
    if (rssBytes > this.#baseBytes + GROWTH_BYTES_MAX) {
      problems.push(
        measured(`the broker holds ${mebibytes(rssBytes - this.#baseBytes)} MiB more than before`),
      )
    }
    return problems
  }

  /**
   * Returns the measurements of the attack. If the broker uses too much memory after the attack, makes it
   * collect garbage and measures its memory again, for up to 10 seconds.
   */
  async #settled(): Promise<Measure> {
    const measure = await this.#watch.take()
    const deadline = performance.now() + SETTLE_MS
    while (measure.rssBytes > this.#baseBytes + GROWTH_BYTES_MAX && performance.now() < deadline) {
      if (!this.#target.broker.isRunning) break
      await this.#target.collectGarbage()
      const { rssBytes, problems } = await this.#watch.take()
      measure.rssBytes = rssBytes
      measure.problems.push(...problems)
    }
    return measure
  }
}

function lateness({ loopDelayMs, questionMsMax, starvedMs }: Measure): string[] {
  const late: string[] = []
  if (loopDelayMs > LOOP_DELAY_MS_MAX)
    late.push(measured(`the event loop was ${Math.round(loopDelayMs)} ms late, ${TRIES} times`))
  if (questionMsMax - starvedMs > QUESTION_MS_MAX) {
    late.push(measured(`the polite client waited ${Math.round(questionMsMax)} ms, ${TRIES} times`))
  }
  return late
}

export function shown(measure: Measure, baseBytes: number): string {
  const { rssBytes, rssPeakBytes, loopDelayMs, questionMsMax } = measure
  const more = (bytes: number) => `${bytes >= baseBytes ? '+' : ''}${mebibytes(bytes - baseBytes)} MiB`
  const memory = `memory ${more(rssBytes)}, at most ${more(rssPeakBytes)}`
  return `${memory}; loop ${Math.round(loopDelayMs)} ms; polite ${Math.round(questionMsMax)} ms`
}

function mebibytes(bytes: number): number {
  return Math.round(bytes / 2 ** 20)
}
