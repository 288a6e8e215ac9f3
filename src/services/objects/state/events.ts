/**
 * The events of a bucket. An event is in the batch of its change, so it exists if and only if that does. It
 * waits under `e` until the relay has delivered it, to the topics of the rules that the bucket has then.
 */
import type { Transaction, View } from '../../../blob-log/blob-log.ts'
import { parseJson, putJson, rangeOf, readJson } from '../../../blob-log/records.ts'
import { configurationOf } from './configuration.ts'
import { s3Error } from './errors.ts'
import { eventKey, nameKey, sequenceOf } from './keys.ts'
import { type Cause, type NotificationRule, type Version, versionIdOf } from './model.ts'

/** Number of undelivered events at which a change that would add one is refused. */
const WAITING_MAX = 100_000
const BACKLOG_KEY = nameKey('s', 'backlog')

export interface Change {
  /** Amazon's name without `s3:`, such as `ObjectCreated:Put`. */
  readonly name: string
  readonly key: string
  readonly version: Version
  readonly cause: Cause
}

export interface BucketEvent extends Omit<Change, 'version'> {
  readonly atMs: number
  readonly size?: number | undefined
  readonly eTag?: string | undefined
  readonly versionId?: string | undefined
}

/** The number of events that wait, and the sequence of the last one that was recorded. */
interface Backlog {
  readonly count: number
  readonly last: number
}

export function matches(rule: NotificationRule, { name, key }: Pick<Change, 'name' | 'key'>): boolean {
  const isNamed = rule.events.some(one =>
    one.endsWith('*') ? name.startsWith(one.slice(0, -1)) : one === name,
  )
  return isNamed && key.startsWith(rule.prefix ?? '') && key.endsWith(rule.suffix ?? '')
}

export async function recordEvent(transaction: Transaction, { version, ...change }: Change): Promise<void> {
  const notifications = await configurationOf(transaction, 'notifications')
  if (!notifications?.rules.some(rule => matches(rule, change))) return
  const { count, last } = await backlogOf(transaction)
  if (count >= WAITING_MAX)
    throw s3Error('SlowDown', `${count} notifications of this bucket wait. The log of its leader says why.`)
  // Offsets jump after a loss of records. A counter would go back, and the relay would skip new events.
  const sequence = Math.max(transaction.offset, last + 1)
  const content =
    change.name.endsWith(':Delete') && !change.name.includes('Tagging') ? undefined : version.content
  const object = {
    size: content?.size,
    eTag: content?.etag,
    versionId: version.hasId && versionIdOf(version),
  }
  putJson(transaction, eventKey(sequence), { ...change, ...object, atMs: transaction.nowMs })
  putJson(transaction, BACKLOG_KEY, { count: count + 1, last: sequence })
}

/** Returns the oldest events that wait. */
export async function listEvents(view: View, { max }: { max: number }) {
  const backlog = await backlogOf(view)
  const entries = backlog.count > 0 ? await view.scan(rangeOf('e'), max) : []
  return {
    ...backlog,
    events: entries.map(({ key, value }) => ({
      ...parseJson<BucketEvent>(value),
      sequence: sequenceOf(key),
    })),
    notifications: await configurationOf(view, 'notifications'),
    owner: (await configurationOf(view, 'created'))?.owner,
  }
}

/** Deletes the oldest events up to a sequence, at most `max`. */
export async function forgetEvents(transaction: Transaction, { upTo, max }: { upTo: number; max: number }) {
  const entries = await transaction.scan({ ...rangeOf('e'), to: eventKey(upTo + 1) }, max)
  if (entries.length === 0) return
  for (const { key } of entries) transaction.delete(key)
  const { count, last } = await backlogOf(transaction)
  putJson(transaction, BACKLOG_KEY, { count: count - entries.length, last })
}

async function backlogOf(view: View): Promise<Backlog> {
  return (await readJson<Backlog>(view, BACKLOG_KEY)) ?? { count: 0, last: 0 }
}
