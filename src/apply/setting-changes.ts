/** Compares declared settings with those of a broker, and recognizes changes that can lose records. Pure. */
import { didYouMean } from '../base/did-you-mean.ts'
import { BROKER_RETENTION, FINISHED_RETENTION } from '../protocol/queue-topics.ts'
import { findGroupSetting, groupSettings } from '../settings/group-settings.ts'
import { splitCommaList } from '../settings/setting.ts'
import { findTopicSetting, topicSettings } from '../settings/topic-settings.ts'

export type ConfigurableKind = 'topic' | 'group'

/** Returns the value of a setting that is in effect, if it is known. */
type ReadSetting = (name: string) => string | undefined

/** Returns whether two texts are the same value: `0.50` and `0.5`, or a list in another order. */
export function isSameValue(kind: ConfigurableKind, name: string, a: string, b: string): boolean {
  const setting = kind === 'topic' ? findTopicSetting(name)?.setting : findGroupSetting(name)
  const canonical = (text: string) => {
    const parsed = setting?.parse(text)
    if (!parsed) return canonicalOfUnknown(text)
    if (Array.isArray(parsed.value)) return [...new Set(parsed.value)].sort().join(',')
    // The value of a large number is rounded, but its text is exact.
    return typeof parsed.value === 'number' ? parsed.text : String(parsed.value)
  }
  return canonical(a) === canonical(b)
}

/** Other brokers have settings of their own, whose type only shows in their values. */
function canonicalOfUnknown(text: string): string {
  const value = splitCommaList(text).join(',')
  if (/^(?:true|false)$/i.test(value)) return value.toLowerCase()
  if (/^-?\d+$/.test(value)) return String(BigInt(value))
  return /^-?\d*\.\d+$/.test(value) ? String(Number(value)) : value
}

/** Adds similar names to a broker's message about an unknown setting. */
export function withSettingAdvice(message: string): string {
  const [, kind, name] = /Unknown (topic|group) config name: ([\w.]+)/.exec(message) ?? []
  return (
    message + (name ? didYouMean(name, Object.keys(kind === 'topic' ? topicSettings : groupSettings)) : '')
  )
}

const DELETES = 'records beyond the new limit are deleted'
const DELETES_LOCALLY = "records beyond the new limit are deleted from the brokers' disks"
const COMPACTS = 'older values of a key are removed sooner'

/** The limits of a topic that must not become lower without consent, and what would follow. */
const LIMITS: Readonly<Record<string, string>> = {
  'retention.ms': DELETES,
  'retention.bytes': DELETES,
  [FINISHED_RETENTION]: 'finished jobs beyond the new limit are deleted',
  'local.retention.ms': DELETES_LOCALLY,
  'local.retention.bytes': DELETES_LOCALLY,
  'delete.retention.ms': 'tombstones are removed sooner, so slow consumers can miss deletions',
  'min.compaction.lag.ms': COMPACTS,
  'max.compaction.lag.ms': COMPACTS,
}

/** The switches of a topic that must not get a certain value without consent. */
const SWITCHES: Readonly<Record<string, readonly [value: string, consequence: string]>> = {
  'remote.storage.enable': ['false', 'the records in the object store are deleted'],
  'unclean.leader.election.enable': ['true', 'an out-of-sync replica can become the leader'],
}

/** Returns what can be lost if a setting of a topic changes, or undefined if the change is harmless. */
export function findRisk(name: string, before: ReadSetting, after: ReadSetting): string | undefined {
  const [from, to] = [before(name), after(name)!]
  if (from !== undefined && isSameValue('topic', name, from, to)) return undefined
  if (name === 'cleanup.policy') return 'the new cleanup policy can delete records that the old one keeps'
  if (Object.hasOwn(SWITCHES, name)) {
    const [value, consequence] = SWITCHES[name]!
    return isSameValue('topic', name, to, value) ? consequence : undefined
  }
  // The brokers' retention may be lower than any other limit.
  if (name === FINISHED_RETENTION && Number(to) === BROKER_RETENTION) return LIMITS[name]
  return Object.hasOwn(LIMITS, name) && limitOf(name, after) < limitOf(name, before)
    ? LIMITS[name]
    : undefined
}

/** −1 means no limit. A local retention of −2 means the topic's total retention. */
function limitOf(name: string, read: ReadSetting): number {
  const limit = Number(read(name) ?? -1)
  if (limit === -2 && name.startsWith('local.')) return limitOf(name.slice('local.'.length), read)
  return limit < 0 ? Infinity : limit
}
