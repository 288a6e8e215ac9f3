/**
 * The events of a bucket. An event is in the batch of its change, so it exists if and only if that does. It
 * waits under `e` until the relay has delivered it, to the topics of the rules that the bucket has then.
 */
import type { BlobTransaction, BlobView } from '../../../blob-log/blob-log.ts'
import { letterRange, parseJsonValue, putJson, readJson } from '../../../blob-log/records.ts'
import { configurationOf } from './configuration.ts'
import { s3Error } from './errors.ts'
import { bucketEventKey, nameKey, sequenceOf } from './keys.ts'
import { type EventCause, type NotificationRule, type VersionEntry, versionIdOf } from './model.ts'

/** Number of undelivered events at which a change that would add one is refused. */
const WAITING_MAX = 100_000
/** Number of events that the relay reads and settles at a time. */
export const EVENTS_PAGE = 500
export const BACKLOG_KEY = nameKey('s', 'backlog')

export interface ObjectChange {
  /** Amazon's name without `s3:`, such as `ObjectCreated:Put`. */
  readonly name: string
  readonly key: string
  readonly version: VersionEntry
  readonly cause: EventCause
}

export interface BucketEvent extends Omit<ObjectChange, 'version'> {
  readonly atMs: number
  readonly size?: number | undefined
  readonly eTag?: string | undefined
  readonly versionId?: string | undefined
  /** The topics that have the event already. */
  readonly sentTo?: readonly string[]
}

/** The number of events that wait, and the sequence of the last one that was recorded. */
interface Backlog {
  readonly count: number
  readonly last: number
}

export function matches(rule: NotificationRule, { name, key }: Pick<ObjectChange, 'name' | 'key'>): boolean {
  const isNamed = rule.events.some(one =>
    one.endsWith('*') ? name.startsWith(one.slice(0, -1)) : one === name,
  )
  return isNamed && key.startsWith(rule.prefix ?? '') && key.endsWith(rule.suffix ?? '')
}

/** Returns whether the topic of a rule still waits for an event. */
export function awaits(rule: NotificationRule, event: BucketEvent): boolean {
  return matches(rule, event) && !event.sentTo?.includes(rule.topic)
}

export async function recordEvent(
  transaction: BlobTransaction,
  { version, ...change }: ObjectChange,
): Promise<void> {
  const notifications = await configurationOf(transaction, 'notifications')
  if (!notifications?.rules.some(rule => matches(rule, change))) return
  const { count, last } = await backlogOf(transaction)
  if (count >= WAITING_MAX)
    throw s3Error(
      'SlowDown',
      `${count} notifications of this bucket are pending. See the log of its leader for the cause.`,
    )
  // Offsets jump after a loss of records. A counter would go back, and the relay would skip new events.
  const sequence = Math.max(transaction.offset, last + 1)
  const content =
    change.name.endsWith(':Delete') && !change.name.includes('Tagging') ? undefined : version.content
  const object = {
    size: content?.size,
    eTag: content?.etag,
    versionId: version.hasId && versionIdOf(version),
  }
  putJson(transaction, bucketEventKey(sequence), { ...change, ...object, atMs: transaction.nowMs })
  putJson(transaction, BACKLOG_KEY, { count: count + 1, last: sequence })
}

/** Returns the oldest events that wait, after a sequence. */
export async function listEvents(view: BlobView, { max, after = 0 }: { max: number; after?: number }) {
  const backlog = await backlogOf(view)
  const entries =
    backlog.count > 0 ? await view.scan({ ...letterRange('e'), from: bucketEventKey(after + 1) }, max) : []
  return {
    ...backlog,
    events: entries.map(({ key, value }) => ({
      ...parseJsonValue<BucketEvent>(value),
      sequence: sequenceOf(key),
    })),
    notifications: await configurationOf(view, 'notifications'),
    owner: (await configurationOf(view, 'created'))?.owner,
  }
}

/** Notes that a topic has some events, if one is given. Deletes those of them for which no topic waits. */
export async function settleEvents(
  transaction: BlobTransaction,
  input: { sequences: number[]; topic?: string },
) {
  const { rules = [] } = (await configurationOf(transaction, 'notifications')) ?? {}
  const settled: Buffer[] = []
  for (const key of input.sequences.map(bucketEventKey)) {
    const stored = await readJson<BucketEvent>(transaction, key)
    if (!stored) continue
    const event = { ...stored, sentTo: [...new Set((stored.sentTo ?? []).concat(input.topic ?? []))] }
    if (rules.some(rule => awaits(rule, event))) putJson(transaction, key, event)
    else settled.push(key)
  }
  await deleteEvents(transaction, settled)
}

export async function deleteEvents(transaction: BlobTransaction, keys: readonly Buffer[]): Promise<void> {
  if (keys.length === 0) return
  for (const key of keys) transaction.delete(key)
  const { count, last } = await backlogOf(transaction)
  putJson(transaction, BACKLOG_KEY, { count: count - keys.length, last })
}

async function backlogOf(view: BlobView): Promise<Backlog> {
  return (await readJson<Backlog>(view, BACKLOG_KEY)) ?? { count: 0, last: 0 }
}
