/**
 * Shows the progress of long work on a terminal, and updates it at most five times per second. `show` may be
 * called often, because most calls only read the clock.
 *
 *     checking ██████░░░░░░░░░░░░░░ 31 %  1.2 of 3.9 GiB, 12 s left
 *
 * Invariant: the line is narrower than the terminal. A line that wraps could not be replaced.
 */
import type { Clock } from '../../base/clock.ts'
import type { Terminal } from '../terminal.ts'

const EVERY_MS = 200
const BAR_COLUMNS = 20
/** The remaining time is shown once a step has been watched for this long. Before, it would jump around. */
const ESTIMATE_AFTER_MS = 1_000

/** How far one step of the work has come. */
export interface ProgressStep {
  /** The name of the step, such as `copying`. The estimate begins again when the name changes. */
  readonly name: string
  readonly done: number
  /** Undefined if it is not known. The line then has no bar. */
  readonly total: number | undefined
  /** Returns an amount with its unit, such as `3 records`. */
  amountText(amount: number): string
}

/** The progress line of one command. */
export class ProgressLine {
  readonly #terminal: Terminal
  readonly #clock: Clock
  #nextAt: number
  /** The first look at the current step. */
  #first: { name: string; done: number; at: number } | undefined

  constructor(terminal: Terminal, clock: Clock) {
    this.#terminal = terminal
    this.#clock = clock
    // Progress is first shown after 200 ms, so shorter work shows none.
    this.#nextAt = clock.mono() + EVERY_MS
  }

  show(stepOf: () => ProgressStep): void {
    const now = this.#clock.mono()
    if (now < this.#nextAt) return
    this.#nextAt = now + EVERY_MS
    const columns = this.#terminal.progressColumns
    if (columns === undefined) return
    const step = stepOf()
    if (this.#first?.name !== step.name) this.#first = { name: step.name, done: step.done, at: now }
    const watchedMs = now - this.#first.at
    const perMs = watchedMs < ESTIMATE_AFTER_MS ? 0 : (step.done - this.#first.done) / watchedMs
    this.#terminal.progress(lineOf(step, perMs, columns - 1))
  }

  /** Removes the line. A later call of `show` brings it back. */
  end(): void {
    this.#terminal.progress('')
  }
}

function lineOf(
  { name, done: counted, total, amountText }: ProgressStep,
  perMs: number,
  columns: number,
): string {
  if (!total) return `${name} ${amountText(counted)}`.slice(0, columns)
  // A total may be an estimate, as for the files of a running broker.
  const done = Math.min(counted, total)
  const left = perMs > 0 && done < total ? `, ${durationText((total - done) / perMs)} left` : ''
  const figures = `${Math.floor((done / total) * 100)} %  ${shareText(amountText(done), amountText(total))}${left}`
  const filled = Math.floor((done / total) * BAR_COLUMNS)
  const line = `${name} ${'█'.repeat(filled).padEnd(BAR_COLUMNS, '░')} ${figures}`
  return line.length <= columns ? line : `${name} ${figures}`.slice(0, columns)
}

/** Names a unit only once if both amounts have the same one: `3 of 10 records`. */
function shareText(done: string, total: string): string {
  const [number, unit] = done.split(' ')
  return `${unit === total.split(' ')[1] ? number : done} of ${total}`
}

export function durationText(ms: number): string {
  const seconds = Math.ceil(ms / 1_000)
  if (seconds < 100) return `${seconds} s`
  const minutes = Math.round(seconds / 60)
  return minutes < 100 ? `${minutes} min` : `${Math.floor(minutes / 60)} h ${minutes % 60} min`
}
