/** The rules of a bucket's lifecycle, and the times at which they expire something. */
import type { S3Tags, VersionEntry } from './model.ts'

export const DAY_MS = 86_400_000

/** A rule applies to what meets all its conditions, from `prefix` to `sizeBelow`. */
export interface LifecycleRule {
  readonly id: string
  readonly isEnabled: boolean
  /** Set if the client has given the prefix in the old way, outside a filter. It expects it back there. */
  readonly isUnfiltered?: true | undefined
  readonly prefix?: string | undefined
  readonly tags: S3Tags
  readonly sizeAbove?: number | undefined
  readonly sizeBelow?: number | undefined
  readonly days?: number | undefined
  readonly dateMs?: number | undefined
  readonly expiresMarkers?: boolean | undefined
  readonly noncurrentDays?: number | undefined
  /** Number of noncurrent versions that stay, however old they are. */
  readonly noncurrentKept?: number | undefined
  readonly uploadDays?: number | undefined
}

export interface ObjectExpiry {
  readonly atMs: number
  readonly ruleId: string
}

export function applies(
  rule: LifecycleRule,
  key: string,
  version: Pick<VersionEntry, 'tags' | 'content'>,
): boolean {
  const { isEnabled, prefix = '', sizeAbove = -1, sizeBelow = Infinity } = rule
  const size = version.content?.size ?? 0
  if (!isEnabled || !key.startsWith(prefix) || size <= sizeAbove || size >= sizeBelow) return false
  return rule.tags.every(([name, value]) => version.tags?.some(tag => tag[0] === name && tag[1] === value))
}

/** Adds days to a time, and rounds up to midnight UTC, as Amazon does. Without days, the time never comes. */
export function afterDays(sinceMs: number, days = Infinity): number {
  return (Math.ceil(sinceMs / DAY_MS) + days) * DAY_MS
}

/** Returns when the newest version of a name expires, if it does. The earliest rule counts. */
export function expiryOf(key: string, version: VersionEntry, rules: readonly LifecycleRule[] = []) {
  let first: ObjectExpiry | undefined
  for (const rule of rules) {
    const atMs = rule.dateMs ?? afterDays(version.modifiedMs, rule.days)
    if (atMs < (first?.atMs ?? Infinity) && applies(rule, key, version)) first = { atMs, ruleId: rule.id }
  }
  return first
}
