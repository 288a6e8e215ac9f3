/**
 * The topic settings that decide which records of a bucket are deleted. Each manifest has the values in
 * force, because a restored cluster may have older settings, or brokers with other defaults. Pure.
 */
import { LONG_MAX, type LogSettings } from '../../storage/log/log-settings.ts'

/** Values by the names of Kafka's topic settings. */
export type RetentionConfigs = Readonly<Record<string, string>>

export const KEEP_ALL: RetentionConfigs = {
  'cleanup.policy': 'delete',
  'retention.ms': '-1',
  'retention.bytes': '-1',
}

/** The limits that belong to each cleanup policy. A higher one keeps more. */
const LIMITS = {
  delete: ['retention.ms', 'retention.bytes'],
  compact: ['delete.retention.ms', 'min.compaction.lag.ms'],
}

export function retentionConfigsOf(settings: LogSettings): RetentionConfigs {
  const text = (limit: number) => (Number.isSafeInteger(limit) ? String(limit) : LONG_MAX)
  return {
    'cleanup.policy': [settings.isCompacted && 'compact', settings.isDeleted && 'delete']
      .filter(Boolean)
      .join(),
    'retention.ms': text(settings.retentionMs),
    'retention.bytes': text(settings.retentionBytes),
    'delete.retention.ms': text(settings.deleteRetentionMs),
    'min.compaction.lag.ms': text(settings.minCompactionLagMs),
  }
}

export function valuesByName(
  configs: readonly { name: string; value: string | null }[],
): Record<string, string> {
  return Object.fromEntries(configs.map(({ name, value }) => [name, value ?? '']))
}

/**
 * Returns the settings that `own` must take from `original` to delete nothing that `original` keeps. Both
 * have all values of `retentionConfigsOf`.
 */
export function changesToKeep(own: RetentionConfigs, original: RetentionConfigs) {
  const expires = has(own, 'delete') && LIMITS.delete.some(name => limitOf(own, name) < Infinity)
  const takesPolicy =
    (expires && !has(original, 'delete')) || (has(own, 'compact') && !has(original, 'compact'))
  const lower = Object.entries(LIMITS)
    .flatMap(([policy, names]) => (has(takesPolicy ? original : own, policy) ? names : []))
    .filter(name => limitOf(own, name) < limitOf(original, name))
  return [...(takesPolicy ? ['cleanup.policy'] : []), ...lower].map(name => ({
    name,
    value: original[name]!,
  }))
}

/** Returns whether both compact, or both apply retention. Otherwise each may delete what the other keeps. */
export function sharesPolicy(a: RetentionConfigs, b: RetentionConfigs): boolean {
  return Object.keys(LIMITS).some(policy => has(a, policy) && has(b, policy))
}

function has(configs: RetentionConfigs, policy: string): boolean {
  return configs['cleanup.policy']!.includes(policy)
}

function limitOf(configs: RetentionConfigs, name: string): number {
  const limit = Number(configs[name])
  return limit >= 0 && Number.isSafeInteger(limit) ? limit : Infinity
}
