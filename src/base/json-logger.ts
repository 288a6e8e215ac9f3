/**
 * Writes log lines with pino, either as JSON or as plain text for people. Lines are written synchronously,
 * without a transport. A broker that logs nothing does not load this file.
 */
import pino, { type Logger as Pino } from 'pino'
import { formatChoices, rejectArgument } from './arguments.ts'
import type { LogFields, Logger, LogLevel } from './logger.ts'
import { logToStream } from './node/log-output.ts'
import { nodeClock } from './node/node-clock.ts'

export interface LoggerOptions {
  level: LogLevel
  pretty: boolean
  /** Receives each line. By default, lines are written to standard output. */
  write?: (line: string) => void
}

const LIMIT_MS = 10_000
const CAUSES_MAX = 1_000
const LEVELS: LogLevel[] = ['trace', 'debug', 'info', 'warn', 'error', 'silent']

export function createLogger({ level, pretty, write = logToStream(process.stdout) }: LoggerOptions): Logger {
  if (!LEVELS.includes(level)) rejectArgument('logLevel', level, formatChoices(LEVELS))
  return new JsonLogger(level, pretty ? line => write(prettyLine(line)) : write)
}

class JsonLogger implements Logger {
  readonly #pino: Pino
  readonly #causes = new Map<string, { at: number; skipped: number }>()

  constructor(level: LogLevel, write: (line: string) => void) {
    this.#pino = pino(
      {
        level,
        base: null,
        messageKey: 'text',
        // pino's own timestamp would follow the fake clock of a test.
        timestamp: () => `,"time":${nodeClock.wall()}`,
        formatters: { level: label => ({ level: label }) },
        serializers: { error: pino.stdSerializers.err },
      },
      { write },
    )
  }

  get level(): LogLevel {
    return this.#pino.level as LogLevel
  }

  set level(level) {
    this.#pino.level = level
  }

  debug(fields: LogFields, text: string): void {
    this.#log('debug', fields, text)
  }

  info(fields: LogFields, text: string): void {
    this.#log('info', fields, text)
  }

  warn(fields: LogFields, text: string): void {
    this.#log('warn', fields, text)
  }

  error(fields: LogFields, text: string): void {
    this.#log('error', fields, text)
  }

  limited(cause: string, fields: LogFields, text: string, level: 'info' | 'warn' | 'error' = 'warn'): void {
    const now = nodeClock.mono()
    const last = this.#causes.get(cause)
    if (last && now - last.at < LIMIT_MS) {
      last.skipped++
      return
    }
    if (this.#causes.size >= CAUSES_MAX) this.#causes.clear()
    this.#causes.set(cause, { at: now, skipped: 0 })
    this.#log(level, last?.skipped ? { ...fields, skipped: last.skipped } : fields, text)
  }

  #log(level: LogLevel, fields: LogFields, text: string): void {
    try {
      this.#pino[level](fields, text)
    } catch {
      // A getter has thrown. Many callers are handling a failure, and expect no other.
      this.#pino[level]({ event: fields.event }, text)
    }
  }
}

/**
 * Converts a line from JSON to plain text, such as `12:00:01.123 INFO  ready on port 9092`. Adds all other
 * fields at the end of the line.
 */
export function prettyLine(line: string): string {
  const { level, time, text, event, ...rest } = JSON.parse(line) as Record<string, unknown>
  const clock = new Date(Number(time)).toISOString().slice(11, 23)
  const words = String(text || event).replaceAll(/[\r\n]+/g, ' ')
  const fields = Object.entries(rest).map(([name, value]) => `${name}=${JSON.stringify(value)}`)
  return `${[clock, String(level).toUpperCase().padEnd(5), words, ...fields].join(' ')}\n`
}
