/** Writes quantities for people. The page is in English, so its numbers are too. */

const DASH = '–'
type Quantity = number | null | undefined

const withDigits = (value: number) =>
  value.toLocaleString('en-US', value >= 100 ? { maximumFractionDigits: 0 } : { maximumSignificantDigits: 3 })

/** Returns `1,234,567`, with all digits. */
export function formatCount(value: Quantity): string {
  return value == null ? DASH : value.toLocaleString('en-US')
}

/** Returns `1.23M`. */
export function formatCompact(value: Quantity): string {
  const digits =
    value != null && value < 1_000 ? { maximumFractionDigits: 1 } : { maximumSignificantDigits: 3 }
  return value == null ? DASH : value.toLocaleString('en-US', { notation: 'compact', ...digits })
}

/** Returns `1.5 MiB`. */
export function formatBytes(value: Quantity): string {
  if (value == null) return DASH
  const power = Math.min(5, Math.floor(Math.log2(Math.max(1, value)) / 10))
  const unit = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'][power]
  return `${withDigits(power === 0 ? Math.round(value) : value / 1024 ** power)} ${unit}`
}

const DURATIONS = [
  [86_400_000, 'd'],
  [3_600_000, 'h'],
  [60_000, 'min'],
  [1_000, 's'],
] as const

/** Returns `2.5 s` or `7 d`. */
export function formatDuration(ms: Quantity): string {
  if (ms == null) return DASH
  const [size, unit] = DURATIONS.find(([size]) => ms >= size) ?? [1, 'ms']
  return `${(ms / size).toLocaleString('en-US', { maximumFractionDigits: ms / size < 10 ? 1 : 0 })} ${unit}`
}

/** Returns `14:03:07` for today, and otherwise `2026-03-01 14:03:07`, in the browser's time zone. */
export function formatTime(ms: Quantity, { withMs = false } = {}): string {
  if (ms == null || ms < 0) return DASH
  const date = new Date(ms)
  if (Number.isNaN(date.getTime())) return String(ms)
  const day = date.toDateString() === new Date().toDateString() ? '' : `${date.toLocaleDateString('sv-SE')} `
  const fraction = withMs ? `.${String(date.getMilliseconds()).padStart(3, '0')}` : ''
  return `${day}${date.toLocaleTimeString('en-GB')}${fraction}`
}

/** Returns `1 topic` or `1,200 topics`. */
export function plural(count: number, one: string, many = `${one}s`): string {
  return `${formatCount(count)} ${count === 1 ? one : many}`
}

const INVISIBLE = /[\x00-\x08\x0b-\x1f\x7f-\x9f\u061c\u200b\u200e\u200f\u2028-\u202e\u2066-\u2069\ufeff]/g

/**
 * Returns a text in which control characters and those that change the direction of writing are escapes. With
 * them, a client could make one name look like another. Tabs and line feeds stay.
 */
export function visible(text: string): string {
  return text.replace(INVISIBLE, char => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`)
}

/** Formats a sum of which parts may be unknown. In an outage, a plain 0 would look like a loss. */
export function formatPartial(value: Quantity, isPartial: boolean | undefined, format = formatCount): string {
  if (!isPartial) return format(value)
  return value ? `≥ ${format(value)}` : DASH
}
