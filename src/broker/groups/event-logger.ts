/** Adapts the broker's logger for the coordinators, which know no events. */
import type { Logger } from '../../base/logger.ts'
import type { CoordinatorLogger } from '../../coordinator/coordinator-logger.ts'

/** Returns a logger for coordinators, whose messages belong to an event. */
export function withEvent(logger: Logger, event: string): CoordinatorLogger {
  return {
    info: (fields, text) => logger.info({ event, ...fields }, text),
    warn: (fields, text) => logger.warn({ event, ...fields }, text),
    limited: (cause, fields, text) => logger.limited(cause, { event, ...fields }, text),
  }
}
