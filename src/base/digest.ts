/**
 * Gathers events that must all be logged, but may come too fast for a line each. The first is reported at
 * once, and those that follow once a second. Unlike with `Logger.limited`, the last ones are reported too.
 */
import type { Clock, Timer } from './clock.ts'

const INTERVAL_MS = 1_000
const NAMES_MAX = 100

/** `names` lists the first hundred entries, and `count` covers all of them. */
type Report<Kind> = (kind: Kind, count: number, names: string) => void

export class Digest<Kind> {
  readonly #clock: Clock
  readonly #report: Report<Kind>
  readonly #pending = new Map<Kind, { count: number; names: string[] }>()
  #timer: Timer | undefined

  constructor(clock: Clock, report: Report<Kind>) {
    this.#clock = clock
    this.#report = report
  }

  /** Adds an entry that stands for `count` events. Each kind has reports of its own. */
  add(kind: Kind, name: string, count = 1): void {
    const pending = this.#pending.get(kind) ?? { count: 0, names: [] }
    this.#pending.set(kind, pending)
    pending.count += count
    if (pending.names.length <= NAMES_MAX) pending.names.push(pending.names.length < NAMES_MAX ? name : '…')
    if (!this.#timer) this.#tick()
  }

  /** Reports what is pending, and leaves no timer. */
  flush(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    for (const [kind, { count, names }] of this.#pending) this.#report(kind, count, names.join(', '))
    this.#pending.clear()
  }

  #tick(): void {
    const isQuiet = this.#pending.size === 0
    this.flush()
    if (!isQuiet) this.#timer = this.#clock.after(INTERVAL_MS, () => this.#tick(), 'digest')
  }
}
