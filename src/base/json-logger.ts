/**
 * Writes log lines, either as JSON or as plain text for people. A line has the format of pino, and pino's
 * library converts bigints and cycles. pino itself would add 2 MB to each process
 * (docs/decisions/0005-log-library-on-demand.md).
 */
import { configure } from 'safe-stable-stringify'
import { list, refuse } from './arguments.ts'
import { isError } from './built-ins.ts'
import type { LogFields, Logger, LogLevel } from './logger.ts'
import { nodeClock } from './node/node-clock.ts'

export interface LoggerOptions {
  level: LogLevel
  pretty: boolean
  /** Receives each line. By default, lines are written to standard output. */
  write?: (line: string) => void
}

const LIMIT_MS = 10_000
const CAUSES_MAX = 1_000
const RANKS: Record<LogLevel, number> = { trace: 0, debug: 1, info: 2, warn: 3, error: 4, silent: 5 }

/** An error may refer to a socket, and so to much of the process. The depth keeps its line short. */
const stringify = configure({ deterministic: false, maximumDepth: 8 })

export function createLogger({ level, pretty, write = writeToStdout }: LoggerOptions): Logger {
  if (!Object.hasOwn(RANKS, level)) refuse('logLevel', level, list(Object.keys(RANKS)))
  return new JsonLogger(level, pretty ? line => write(prettyLine(line)) : write)
}

class JsonLogger implements Logger {
  level: LogLevel
  readonly #write: (line: string) => void
  readonly #causes = new Map<string, { at: number; skipped: number }>()

  constructor(level: LogLevel, write: (line: string) => void) {
    this.level = level
    this.#write = write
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
    if (RANKS[level] < RANKS[this.level]) return
    this.#write(`${jsonLine(level, fields, text)}\n`)
  }
}

function jsonLine(level: LogLevel, fields: LogFields, text: string): string {
  const time = nodeClock.wall()
  try {
    const line: Record<string, unknown> = { level, time, ...fields, text }
    for (const [name, value] of Object.entries(fields)) if (isError(value)) line[name] = describeError(value)
    return stringify(line)
  } catch {
    // A getter has thrown. Many callers are handling a failure, and expect no other.
    return JSON.stringify({ level, time, event: fields.event, text })
  }
}

/** Returns an error as a plain object. Its message and its stack go on with those of its causes. */
function describeError(error: Error): object {
  // A set also ends the walk if causes form a cycle.
  const chain = new Set([error])
  for (const { cause } of chain) if (isError(cause)) chain.add(cause)
  return {
    ...error,
    type: error.constructor.name,
    message: Array.from(chain, one => one.message).join(': '),
    stack: Array.from(chain, one => one.stack).join('\ncaused by: '),
    aggregateErrors: (error as Partial<AggregateError>).errors?.map?.(String),
  }
}

function writeToStdout(line: string): void {
  process.stdout.write(line)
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
