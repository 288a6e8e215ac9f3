/**
 * Deletes what the rules of a bucket have expired, one page of records in each batch.
 *
 * Invariant: a command decides from the rules and the versions that it finds in its own turn. So it never
 * deletes an object that a client has just overwritten, and a rule that is gone deletes nothing.
 */
import type { BlobTransaction } from '../../../blob-log/blob-log.ts'
import { parseJsonValue } from '../../../blob-log/records.ts'
import { prefixRange } from '../../../storage/engine/prefix-range.ts'
import type { EngineEntry } from '../../../storage/engine.ts'
import { configurationOf } from './configuration.ts'
import { idOfKey, nameKey, objectNameOf, wholeNameKey } from './keys.ts'
import { afterDays, applies, type LifecycleRule } from './lifecycle-rules.ts'
import { type MultipartUpload, type VersionEntry, versionIdOf } from './model.ts'
import { deleteObject } from './objects.ts'
import { abortUpload } from './uploads.ts'
import { currentOf, olderOf } from './versions.ts'

/** Largest value of `noncurrentKept`. */
export const KEPT_MAX = 100
const PAGE = 100

/** The current versions, the older versions or the uploads under a prefix. */
export interface LifecycleScope {
  readonly letter: 'c' | 'v' | 'u'
  readonly prefix: string
}

/** Gets the entries of a page in their order. Deletes one that has expired, and returns whether it has. */
type Expirer = (entry: EngineEntry) => Promise<boolean>

/** Returns the scopes in which rules can expire something. They do not overlap. */
export function scopesOf(rules: readonly LifecycleRule[]): LifecycleScope[] {
  const scopes: LifecycleScope[] = []
  const add = (letter: LifecycleScope['letter'], actionOf: (rule: LifecycleRule) => unknown) => {
    const chosen = rules.filter(rule => rule.isEnabled && actionOf(rule) !== undefined)
    for (const prefix of chosen.map(rule => rule.prefix ?? '').sort()) {
      const last = scopes.at(-1)
      if (last?.letter !== letter || !prefix.startsWith(last.prefix)) scopes.push({ letter, prefix })
    }
  }
  add('c', rule => rule.days ?? rule.dateMs)
  add('v', rule => rule.days ?? rule.dateMs ?? rule.noncurrentDays ?? rule.expiresMarkers)
  add('u', rule => rule.uploadDays)
  return scopes
}

/**
 * Handles a page of a scope. If more may follow, returns the `from` of the next page. After the last one,
 * `lagMs` says how far the trusted time was behind the wall clock.
 */
export async function expire(
  transaction: BlobTransaction,
  { letter, prefix, from }: LifecycleScope & { from?: string | undefined },
): Promise<{ next?: string | undefined; lagMs?: number }> {
  const rules = await configurationOf(transaction, 'lifecycle')
  if (!rules) return {}
  const range = { ...prefixRange(nameKey(letter, prefix)), ...(from && { from: Buffer.from(from, 'hex') }) }
  const entries = await transaction.scan(range, PAGE)
  const expirer = { c: objectExpirer, v: versionExpirer, u: uploadExpirer }[letter](transaction, rules)
  // The next page begins with the last entry that stays, because that is the successor of its second one.
  let next = range.from
  for (const entry of entries) if (!(await expirer(entry))) next = entry.key
  return entries.length === PAGE
    ? { next: next.toString('hex') }
    : { lagMs: -transaction.ageOf(transaction.nowMs) }
}

function hasExpired(
  transaction: BlobTransaction,
  version: VersionEntry,
  { dateMs, days }: LifecycleRule,
): boolean {
  return dateMs === undefined
    ? havePassed(transaction, version.modifiedMs, days)
    : transaction.ageOf(dateMs) >= 0
}

function havePassed(transaction: BlobTransaction, sinceMs: number, days: number | undefined): boolean {
  const dueMs = afterDays(sinceMs, days)
  return dueMs <= transaction.nowMs && transaction.ageOf(sinceMs) >= dueMs - sinceMs
}

function objectExpirer(transaction: BlobTransaction, rules: readonly LifecycleRule[]): Expirer {
  return async entry => {
    const key = objectNameOf(entry.key)
    const version = parseJsonValue<VersionEntry>(entry.value)
    const isDue = rules.some(rule => applies(rule, key, version) && hasExpired(transaction, version, rule))
    if (isDue) await deleteObject(transaction, { key, cause: {} })
    return isDue
  }
}

function uploadExpirer(transaction: BlobTransaction, rules: readonly LifecycleRule[]): Expirer {
  return async entry => {
    const key = objectNameOf(entry.key)
    const { initiatedMs } = parseJsonValue<MultipartUpload>(entry.value)
    const isDue = rules.some(
      rule => applies(rule, key, {}) && havePassed(transaction, initiatedMs, rule.uploadDays),
    )
    if (isDue) await abortUpload(transaction, { key, uploadId: idOfKey(entry.key) })
    return isDue
  }
}

/** A version is noncurrent since its successor was written. A marker without one goes only if it is alone. */
function versionExpirer(transaction: BlobTransaction, rules: readonly LifecycleRule[]): Expirer {
  let newer: Awaited<ReturnType<typeof newerThan>> | undefined
  return async entry => {
    const key = objectNameOf(entry.key)
    const version = parseJsonValue<VersionEntry>(entry.value)
    const { count, successorMs } = newer?.key === key ? newer : await newerThan(transaction, entry)
    newer = { key, count: count + 1, successorMs: version.modifiedMs }
    const isExpiredBy = ({ noncurrentKept = 0, ...rule }: LifecycleRule) =>
      count === 0
        ? rule.expiresMarkers || hasExpired(transaction, version, rule)
        : count > noncurrentKept && havePassed(transaction, successorMs, rule.noncurrentDays)
    if (!rules.some(rule => applies(rule, key, version) && isExpiredBy(rule))) return false
    // A scan also shows what this command has deleted. So a marker outlives its last version by one run.
    if (count === 0 && (await olderOf(transaction, key, 2)).length > 1) return false
    await deleteObject(transaction, { key, versionId: versionIdOf(version), cause: {} })
    return true
  }
}

/** Counts the versions that are newer than an entry. Of very many, the time of the last one stays unknown. */
async function newerThan(transaction: BlobTransaction, entry: EngineEntry) {
  const key = objectNameOf(entry.key)
  const current = await currentOf(transaction, key)
  const entries = await transaction.scan({ from: wholeNameKey('v', key), to: entry.key }, KEPT_MAX + 1)
  const successor = entries[0] ? parseJsonValue<VersionEntry>(entries.at(-1)!.value) : current
  const successorMs = successor && entries.length <= KEPT_MAX ? successor.modifiedMs : Infinity
  return { key, count: entries.length + (current ? 1 : 0), successorMs }
}
