/**
 * Parses times that people type: milliseconds (13 digits) or seconds (9 or 10 digits) since 1970,
 * `2026-03-01`, `2026-03-01T12:00:00Z`, or a time before now: `-90s`, `-15m`, `-2h`, `-1d`.
 */
import { parseDuration } from '../../base/quantities.ts'

/** Returns the time in milliseconds since 1970, or undefined if the text is not a time. */
export function parseTime(text: string, nowMs: number): number | undefined {
  if (/^\d{13}$/.test(text)) return Number(text)
  if (/^\d{9,10}$/.test(text)) return Number(text) * 1000
  const agoMs = text.startsWith('-') ? parseDuration(text.slice(1)) : undefined
  if (agoMs !== undefined) return nowMs - Math.round(agoMs)
  if (!/^\d{4}-\d{2}-\d{2}(?:[T ]\d{2}:\d{2}(?::\d{2}(?:\.\d{1,9})?)?(?:Z|[+-]\d{2}:?\d{2})?)?$/.test(text))
    return undefined
  const ms = Date.parse(text)
  return Number.isNaN(ms) ? undefined : ms
}

export const TIME_EXAMPLES = '1772323200000, 2026-03-01, 2026-03-01T12:00:00Z or -2h'
