/**
 * Decides what happens to restored records that retention would delete at once. Retention counts from the
 * records' timestamps, so a backup from last month would be emptied within minutes. Pure.
 *
 * Neither outcome is a safe default: keeping them overrides a retention, which may be a legal duty, and lets
 * the disk fill. So the user must choose, before anything is changed.
 */
import type { RetentionConfigs } from '../tiering/format/retention-configs.ts'

export const EXPIRY_CHOICES = ['keep', 'delete'] as const
export type ExpiryChoice = (typeof EXPIRY_CHOICES)[number]

/** The topic settings that `findExpiring` reads. */
export const EXPIRY_SETTINGS = ['cleanup.policy', 'retention.ms', 'retention.bytes'] as const

/** The part of a partition that retention deletes first, such as its oldest segment. */
export interface OldestPart {
  /** The timestamp from which its age counts. */
  readonly retainedFromMs: number
  /** The size of the partition without it. Undefined if the size is not to be checked. */
  readonly remainingBytes?: number
}

export interface ExpiringTopic {
  readonly name: string
  /** The settings that would delete records, with their values. */
  readonly limits: readonly (readonly [name: string, value: string])[]
}

/** Thrown if records would expire, and the user has not chosen. */
export class ExpiredRecordsError extends Error {
  override name = 'ExpiredRecordsError'
}

const NAMED_TOPICS_MAX = 10

/** Returns the topic if its settings would delete one of the parts now. */
export function findExpiring(
  name: string,
  configs: RetentionConfigs,
  parts: readonly OldestPart[],
  nowMs: number,
): ExpiringTopic | undefined {
  if (!configs['cleanup.policy']?.includes('delete')) return undefined
  const exceeds = {
    'retention.ms': (limit: number) => parts.some(one => nowMs - one.retainedFromMs > limit),
    'retention.bytes': (limit: number) => parts.some(one => (one.remainingBytes ?? -1) >= limit),
  }
  const limits = Object.entries(exceeds).flatMap(([setting, isExceeded]) => {
    const value = configs[setting] ?? '-1'
    return Number(value) >= 0 && isExceeded(Number(value)) ? [[setting, value] as const] : []
  })
  return limits.length > 0 ? { name, limits } : undefined
}

/**
 * Returns the settings that each topic must get for the user's choice, and throws if there is none. A limit
 * that is `given` on the command line is a choice too.
 */
export function settleExpiry(
  topics: readonly ExpiringTopic[],
  choice: ExpiryChoice | undefined,
  given: ReadonlyMap<string, string> = new Map(),
): Map<string, RetentionConfigs> {
  const open = topics
    .map(({ name, limits }) => ({ name, limits: limits.filter(([key, value]) => given.get(key) !== value) }))
    .filter(({ limits }) => limits.length > 0 && choice !== 'delete')
  if (open.length > 0 && choice === undefined)
    throw new ExpiredRecordsError(`nothing was changed, because ${expiryText(open)}`)
  return new Map(
    open.map(({ name, limits }) => [name, Object.fromEntries(limits.map(([key]) => [key, '-1']))]),
  )
}

/** Says what would expire, and which choices there are. */
export function expiryText(topics: readonly ExpiringTopic[]): string {
  const names = topics.map(({ name, limits }) => `${name} (${limits.map(one => one.join('=')).join(', ')})`)
  const more = names.length > NAMED_TOPICS_MAX ? ` and ${names.length - NAMED_TOPICS_MAX} more topics` : ''
  return (
    `retention would immediately delete records of ${names.slice(0, NAMED_TOPICS_MAX).join(', ')}${more}: ` +
    'add --expired keep to remove these limits, or --expired delete to accept that'
  )
}

/** Returns a line for each topic whose limits were removed. */
export function keptLines(kept: ReadonlyMap<string, RetentionConfigs>): string[] {
  return Array.from(kept, ([name, configs]) => {
    const values = Object.entries(configs).map(one => one.join('='))
    return `${name} gets ${values.join(' and ')}, and grows until you set a limit with loggerhead topic alter`
  })
}
