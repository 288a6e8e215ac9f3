/**
 * The interface for log messages.
 *
 * Each event is one line. The `event` name of a line stays the same in all versions, so that programs can
 * recognize the event. Secrets are never logged, and values from clients are always in quotes. `json-logger`
 * implements the interface.
 */

/** The minimum level of messages to log. `silent` disables logging. */
export type LogLevel = 'trace' | 'debug' | 'info' | 'warn' | 'error' | 'silent'

export interface LogFields {
  event: string
  /** An `Error` in this field is written with its stack and its causes. */
  error?: unknown
  // Every line has these keys already, and some log collectors refuse duplicates.
  level?: never
  time?: never
  text?: never
  [field: string]: unknown
}

export interface Logger {
  /** Lowest level of the messages that are written. It can be changed at any time. */
  level: LogLevel
  debug(fields: LogFields, text: string): void
  info(fields: LogFields, text: string): void
  warn(fields: LogFields, text: string): void
  error(fields: LogFields, text: string): void
  /**
   * Logs an event that may occur often, such as a retry or an error that a client causes. For each cause, at
   * most one line is written in ten seconds. The next line contains the number of lines that were skipped.
   */
  limited(cause: string, fields: LogFields, text: string, level?: 'info' | 'warn' | 'error'): void
}

const nothing = () => {}

/** A logger that writes nothing, for tests and silent brokers. */
export const silentLogger: Logger = {
  get level(): LogLevel {
    return 'silent'
  },
  set level(_level) {},
  debug: nothing,
  info: nothing,
  warn: nothing,
  error: nothing,
  limited: nothing,
}

/** Logs an error that no code has expected, with its stack. `culprit` is the subject of the sentence. */
export function logBug(logger: Logger, culprit: string, error: unknown): void {
  const fields = { event: 'unknown-error', stack: Error.isError(error) ? error.stack : String(error) }
  logger.limited(culprit, fields, `${culprit} failed because of a bug: ${String(error)}`, 'error')
}
