/**
 * Logs who has deleted what, or has changed a setting by which data is deleted. All ports of a broker report
 * here, after the request has had its effect.
 *
 * Invariants:
 * - The lines of one minute are bounded. The requests beyond the bound are counted, and summed up at its end.
 * - Each client has its own bound for each action. So deleting many objects hides neither the deletion of a
 *   topic, nor what another client does.
 */
import type { Clock, Timer } from '../base/clock.ts'
import type { Logger } from '../base/logger.ts'

/** One effect of a request. */
export interface AuditEntry {
  /** The name of the request in its protocol. It must not come from the client. */
  readonly action: string
  readonly target: string
  readonly detail?: string | undefined
  /** Whether it can empty a whole topic, group or bucket. Scripts do many at once, so they get more lines. */
  readonly isWhole?: boolean
}

/** A client. It has no user if it has not logged in. */
export interface AuditActor {
  readonly user: string | undefined
  readonly host: string
}

interface Tally {
  lines: number
  skipped: number
  last: readonly [AuditActor, AuditEntry]
}

const WINDOW_MS = 60_000
const LINES_MAX = 100
const WHOLE_LINES_MAX = 2_000
/** Further clients of an action share one tally, so that many addresses cannot multiply the bound. */
const CLIENTS_MAX = 32
const TEXT_LENGTH_MAX = 500

export class AuditLog {
  readonly #logger: Pick<Logger, 'info'>
  readonly #clock: Clock
  /** By action and client. */
  readonly #tallies = new Map<string, Map<string, Tally>>()
  #timer: Timer | undefined
  #isClosed = false

  constructor(logger: Pick<Logger, 'info'>, clock: Clock) {
    this.#logger = logger
    this.#clock = clock
  }

  record(actor: AuditActor, entry: AuditEntry): void {
    if (!this.#isClosed) this.#timer ??= this.#clock.after(WINDOW_MS, () => this.#endWindow(), 'audit')
    const clients = this.#tallies.get(entry.action) ?? new Map<string, Tally>()
    const own = `${actor.host} ${actor.user}`
    const key = clients.has(own) || clients.size < CLIENTS_MAX ? own : ''
    const tally = { lines: 0, skipped: 0, ...clients.get(key), last: [actor, entry] as const }
    this.#tallies.set(entry.action, clients.set(key, tally))
    if (tally.lines++ < (entry.isWhole ? WHOLE_LINES_MAX : LINES_MAX)) this.#write(actor, entry)
    else tally.skipped++
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
    this.#endWindow()
  }

  #endWindow(): void {
    for (const clients of this.#tallies.values())
      for (const { skipped, last } of clients.values()) if (skipped > 0) this.#write(...last, skipped - 1)
    this.#tallies.clear()
    this.#timer = undefined
  }

  #write(
    { user = 'ANONYMOUS', host }: AuditActor,
    { action, target, detail }: AuditEntry,
    skipped = 0,
  ): void {
    const who = { user: shorten(user), client: host.replace(/^\//, '') }
    const what = { action, target: shorten(target), ...(detail && { detail: shorten(detail) }) }
    const text = `${action} of ${JSON.stringify(what.target)} by ${JSON.stringify(who.user)}`
    this.#logger.info({ event: 'audit', ...what, ...who, ...(skipped > 0 && { skipped }) }, text)
  }
}

function shorten(text: string): string {
  return text.length > TEXT_LENGTH_MAX ? `${text.slice(0, TEXT_LENGTH_MAX)}…` : text
}
