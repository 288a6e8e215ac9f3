/** A logger that keeps its lines, so that a test can compare them. Debug messages are left out. */
import type { LogFields, Logger } from '../../../src/base/logger.ts'
import { silentLogger } from '../../../src/base/logger.ts'

/** Returns a logger, and the list of its lines in the form `warn EVENT: TEXT`. */
export function loggedLines(): { lines: string[]; logger: Logger } {
  const lines: string[] = []
  const at =
    (level: string) =>
    ({ event }: LogFields, text: string) =>
      void lines.push(`${level} ${event}: ${text}`)
  const logger = { ...silentLogger, info: at('info'), warn: at('warn'), error: at('error') }
  return { lines, logger }
}
