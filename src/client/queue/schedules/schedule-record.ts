/**
 * The records of a schedule topic. docs/decisions/kafka-protocol.md has the reasons.
 *
 *     key                   written by   contains
 *     job:VERSION:ID        add          the job, and its timing in the first header
 *     cancel:VERSION:ID     cancel       nothing
 *     next:VERSION:ID       a worker     the time of the next run of a repeating job
 *
 * Each call of `add` and `cancel` has a random version, and so a key of its own. A worker marks a version as
 * done with a tombstone for that key. So compaction cannot erase a newer version that the worker has not
 * seen.
 */
import type { Random } from '../../../base/random.ts'
import { type BatchRecord, payloadBytesOf } from '../../../protocol/record.ts'
import type { OutgoingRecord } from '../../producer.ts'
import { SCHEDULE_HEADER } from '../job.ts'
import type { DueTime } from './timing.ts'

export type JobContent = Omit<OutgoingRecord, 'timestamp'>

/** Names one call of `add` or `cancel`. */
export interface VersionName {
  readonly id: string
  readonly version: string
}

/** What a record says, without the job's content. */
export type ScheduleEvent = VersionName &
  (
    | { readonly kind: 'job'; readonly due: DueTime; readonly bytes: number }
    | { readonly kind: 'cancel' | 'removed' }
    | { readonly kind: 'next'; readonly at: number }
  )

type KeyKind = 'job' | 'cancel' | 'next'

/** The first header of a job, as JSON. */
interface Envelope {
  readonly format: number
  readonly at: number
  readonly cron?: string | undefined
  readonly timeZone?: string | undefined
  /** The job's key, in base64. */
  readonly key?: string | undefined
  readonly partition?: number | undefined
  /** Set if the job has no value. A record without a value would be a tombstone. */
  readonly isNull?: true | undefined
}

const FORMAT = 1
const KEY = /^(job|cancel|next):([^:]+):(.+)$/s
const EMPTY = Buffer.alloc(0)

export function newVersion(random: Random): string {
  return random.bytes(9).toString('base64url')
}

export function jobRecord(name: VersionName, due: DueTime, job: JobContent, timestamp: number) {
  const envelope: Envelope = {
    format: FORMAT,
    at: due.at,
    ...due.repetition,
    key: job.key?.toString('base64'),
    partition: job.partition,
    isNull: job.value === null || undefined,
  }
  const headers = [{ key: SCHEDULE_HEADER, value: JSON.stringify(envelope) }, ...job.headers]
  return { key: keyOf('job', name), value: job.value ?? EMPTY, headers, timestamp } satisfies OutgoingRecord
}

export function cancelRecord(name: VersionName, timestamp: number): OutgoingRecord {
  return { key: keyOf('cancel', name), value: EMPTY, headers: [], timestamp }
}

export function nextRunRecord(name: VersionName, at: number, timestamp: number): OutgoingRecord {
  return { key: keyOf('next', name), value: Buffer.from(String(at)), headers: [], timestamp }
}

export function tombstone(kind: KeyKind, name: VersionName, timestamp: number): OutgoingRecord {
  return { key: keyOf(kind, name), value: null, headers: [], timestamp }
}

/**
 * Returns undefined for the tombstone of a next run, which only accompanies that of its job. Throws if the
 * record has another format.
 */
export function parseScheduleEvent(record: BatchRecord): ScheduleEvent | undefined {
  const [, kind, version, id] = KEY.exec(String(record.key)) ?? []
  if (version === undefined || id === undefined) throw new Error('its key is not a schedule key')
  if (record.value === null) return kind === 'next' ? undefined : { kind: 'removed', id, version }
  if (kind === 'cancel') return { kind, id, version }
  if (kind === 'next') return { kind, id, version, at: requireMs(Number(String(record.value))) }
  const { at, cron, timeZone = 'UTC' } = envelopeOf(record)
  const due = { at: requireMs(at), repetition: cron === undefined ? undefined : { cron, timeZone } }
  return { kind: 'job', id, version, due, bytes: payloadBytesOf(record) }
}

/** Returns the job in a record that `jobRecord` has made. */
export function contentOf(record: BatchRecord) {
  const { key, partition, isNull } = envelopeOf(record)
  return {
    key: key === undefined ? null : Buffer.from(key, 'base64'),
    value: isNull ? null : record.value,
    headers: record.headers.slice(1),
    partition,
  } satisfies JobContent
}

function envelopeOf({ headers: [first] }: BatchRecord): Envelope {
  if (String(first?.key) !== SCHEDULE_HEADER) throw new Error(`the ${SCHEDULE_HEADER} header is missing`)
  const envelope: Envelope = JSON.parse(String(first?.value))
  if (envelope.format !== FORMAT) throw new Error(`it uses format ${envelope.format}: upgrade loggerhead`)
  if (envelope.key !== undefined && typeof envelope.key !== 'string')
    throw new Error('the job key is not a string')
  return envelope
}

function requireMs(ms: number): number {
  if (!Number.isSafeInteger(ms)) throw new Error('its time is not an integer')
  return ms
}

function keyOf(kind: KeyKind, { id, version }: VersionName): Buffer {
  return Buffer.from(`${kind}:${version}:${id}`)
}
