/** Parses options that may be repeated, and options of the form `name=value`. */
import { toPlainNumber } from '../protocol/setting-units.ts'
import { UsageError } from './failure.ts'

export function collectRepeated(text: string, earlier: readonly string[]): string[] {
  return [...earlier, text]
}

/**
 * Splits `name=value` at the first equals sign. The value may be empty, and may contain other equals signs.
 */
export function parsePair(text: string, what: string): [string, string] {
  const at = text.indexOf('=')
  if (at < 1) throw new UsageError(`${what} ${text}: must be name=value`)
  return [text.slice(0, at).trim(), text.slice(at + 1)]
}

/** Like `parsePair`, for a setting that is sent to a broker. A value such as `7d` becomes a plain number. */
export function parseSettingPair(text: string, what: string): [string, string] {
  const [name, value] = parsePair(text, what)
  return [name, toPlainNumber(name, value)]
}
