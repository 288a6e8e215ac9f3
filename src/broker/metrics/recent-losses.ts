/**
 * Remembers the events in the log that may mean lost or skipped data, so that health shows them too. Such a
 * loss is over when it is logged, and leaves no state that a check could read.
 *
 * Invariant: it keeps only the latest message for each check, and shows it for an hour.
 */
import type { Clock } from '../../base/clock.ts'
import type { LogFields, Logger } from '../../base/logger.ts'

/** The name of the health check for each event. */
const CHECKS = new Map([
  ['records-lost', 'lost records'],
  ['replica-diverged', 'diverged replicas'],
  ['metadata-outdated', 'lost metadata'],
  ['replica-unknown', 'unknown replicas'],
  ['unclean-shutdown', 'crash'],
  ['copy-found', 'live copy'],
  ['gap-unproven', 'unproven gaps'],
  ['offsets-expired', 'expired offsets'],
  ['fetch-below-start', 'consumers'],
  ['old-timestamps', 'timestamps'],
  ['hanging-transaction-aborted', 'hanging transactions'],
  ['group-unplaced', 'unplaced groups'],
  ['fetch-beyond-end', 'reused offsets'],
  ['transaction-in-doubt', 'transactions'],
  ['share-records-skipped', 'queues'],
  ['share-backlog-skipped', 'new queues'],
  ['push-events-lost', 'subscriptions'],
  ['event-truncated', 'truncated events'],
  ['mirror-copied-again', 'mirrors'],
  ['bucket-events-dropped', 'notifications'],
  ['schemas-deleted', 'deleted schemas'],
  ['proxy-records-skipped', 'consumer instances'],
  ['schema-id-reused', 'imported schemas'],
])
const WARNING_MS = 3_600_000

export class RecentLosses {
  /** The logger for all parts of the broker. It notes a loss whatever its level is. */
  readonly logger: Logger
  readonly #clock: Clock
  readonly #latest = new Map<string, { readonly reason: string; readonly untilMs: number }>()

  constructor(logger: Logger, clock: Clock) {
    this.#clock = clock
    this.logger = {
      get level() {
        return logger.level
      },
      set level(level) {
        logger.level = level
      },
      debug: (fields, text) => logger.debug(fields, text),
      info: (fields, text) => logger.info(fields, this.#record(fields, text)),
      warn: (fields, text) => logger.warn(fields, this.#record(fields, text)),
      error: (fields, text) => logger.error(fields, this.#record(fields, text)),
      limited: (cause, fields, text, level) =>
        logger.limited(cause, fields, this.#record(fields, text), level),
    }
  }

  get warnings(): [name: string, reason: string][] {
    const now = this.#clock.mono()
    return [...this.#latest].flatMap(([name, { reason, untilMs }]) => (now < untilMs ? [[name, reason]] : []))
  }

  clear(): void {
    this.#latest.clear()
  }

  #record({ event }: LogFields, reason: string): string {
    const name = CHECKS.get(event)
    if (name) this.#latest.set(name, { reason, untilMs: this.#clock.mono() + WARNING_MS })
    return reason
  }
}
