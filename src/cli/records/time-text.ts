/**
 * Parses times that people type: milliseconds (13 digits) or seconds (9 or 10 digits) since 1970,
 * `2026-03-01`, `2026-03-01T12:00:00Z`, or a time before now: `-90s`, `-15m`, `-2h`, `-1d`.
 */
const unitsMs: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 }

/** Returns the time in milliseconds since 1970, or undefined if the text is not a time. */
export function parseTime(text: string, nowMs: number): number | undefined {
  if (/^\d{13}$/.test(text)) return Number(text)
  if (/^\d{9,10}$/.test(text)) return Number(text) * 1000
  const agoMs = text.startsWith('-') ? parseDuration(text.slice(1)) : undefined
  if (agoMs !== undefined) return nowMs - agoMs
  if (!/^\d{4}-\d{2}-\d{2}(?:[T ]\d{2}:\d{2}(?::\d{2}(?:\.\d{1,9})?)?(?:Z|[+-]\d{2}:?\d{2})?)?$/.test(text))
    return undefined
  const ms = Date.parse(text)
  return Number.isNaN(ms) ? undefined : ms
}

/** Returns a duration such as `90s` or `1.5h` in milliseconds, or undefined if the text is not one. */
export function parseDuration(text: string): number | undefined {
  const match = /^(\d{1,9}(?:\.\d{1,3})?)(ms|s|m|h|d)$/.exec(text)
  return match ? Math.round(Number(match[1]) * unitsMs[match[2]!]!) : undefined
}

export const TIME_EXAMPLES = '1772323200000, 2026-03-01, 2026-03-01T12:00:00Z or -2h'
