/** When a scheduled job is due: the options of `add`, and the times of a cron pattern. */
import { Cron } from 'croner'
import { rejectArgument } from '../../../base/arguments.ts'
import { errorMessageOf } from '../../../base/built-ins.ts'

/** Runs a job once, after a delay. */
export interface DelayedTiming {
  /** The delay in milliseconds, measured from the call to `add`. */
  delayMs: number
  /** The ID for `cancel` and `promote`. Replaces any scheduled job with this ID. The default is random. */
  id?: string | undefined
}

/** Runs a job once, at a given time. */
export interface FixedTiming {
  /** A `Date`, or milliseconds since the Unix epoch. A time in the past is due immediately. */
  at: Date | number
  /** The ID for `cancel` and `promote`. Replaces any scheduled job with this ID. The default is random. */
  id?: string | undefined
}

/** Runs a job repeatedly until it is cancelled. */
export interface RepeatingTiming {
  /** The ID for `cancel` and `promote`. Adding the same ID again replaces the job. */
  id: string
  /** A cron pattern such as `'0 9 * * MON'`. If it has six fields, the first is the seconds. */
  cron: string
  /** The IANA time zone of the pattern, such as `'Europe/Berlin'`. The default is `'UTC'`. */
  timeZone?: string | undefined
}

/** The options of `add` that schedule a job. */
export type Timing = DelayedTiming | FixedTiming | RepeatingTiming
export type TimingOptions = Partial<DelayedTiming & FixedTiming & Omit<RepeatingTiming, 'id'>>
export const TIMING_OPTIONS = ['id', 'delayMs', 'at', 'cron', 'timeZone'] as const

export interface Repetition {
  readonly cron: string
  readonly timeZone: string
}

export interface DueTime {
  /** The time of the next run, in milliseconds since 1970. */
  readonly at: number
  readonly repetition: Repetition | undefined
}

/** The last time that a `Date` can represent. */
const TIME_MAX = 8.64e15
const ID_LENGTH_MAX = 1_000

/** Returns undefined if the options schedule nothing. Throws a `TypeError` if they are invalid. */
export function dueTimeOf(options: TimingOptions, nowMs: number): DueTime | undefined {
  const { id, delayMs, at, cron, timeZone } = options
  const given = (['delayMs', 'at', 'cron'] as const).filter(name => options[name] !== undefined)
  if (given.length > 1)
    throw new TypeError(`a job has ${given.join(' and ')}, but only one of them is allowed`)
  if (timeZone !== undefined && cron === undefined) throw new TypeError('timeZone requires cron')
  if (id !== undefined) requireId(id)
  if (cron !== undefined) {
    if (id === undefined) throw new TypeError('cron requires an id, or each call would add another schedule')
    return firstRunOf({ cron, timeZone: timeZone ?? 'UTC' }, nowMs)
  }
  if (at !== undefined) return { at: requireTime('at', at), repetition: undefined }
  if (delayMs !== undefined) {
    if (!(typeof delayMs === 'number' && delayMs >= 0 && nowMs + delayMs <= TIME_MAX))
      rejectArgument('delayMs', delayMs, `a number of milliseconds from 0 to ${TIME_MAX - nowMs}`)
    return { at: Math.ceil(nowMs + delayMs), repetition: undefined }
  }
  if (id !== undefined) throw new TypeError('id requires delayMs, at or cron: only scheduled jobs have an id')
  return undefined
}

export function requireId(id: string): void {
  // UTF-8 would turn ids with different lone surrogates into the same one.
  if (typeof id !== 'string' || id === '' || id.length > ID_LENGTH_MAX || !id.isWellFormed())
    rejectArgument('id', id, `well-formed text with 1 to ${ID_LENGTH_MAX} characters`)
}

/** Returns a time in whole milliseconds since 1970. */
export function requireTime(name: string, time: Date | number): number {
  // A test runner such as jest has a class `Date` of its own.
  const ms: unknown = typeof time === 'object' ? time?.getTime?.() : time
  if (typeof ms === 'number' && ms >= 0 && ms <= TIME_MAX) return Math.ceil(ms)
  return rejectArgument(name, time, 'a valid Date, or milliseconds since 1970')
}

/** Returns the first time of a pattern after `afterMs`, or undefined if it has no more. */
export function findNextRun({ cron, timeZone }: Repetition, afterMs: number): number | undefined {
  // Without a function to call, croner starts no timer.
  return new Cron(cron, { timezone: timeZone }).nextRun(new Date(afterMs))?.getTime()
}

function firstRunOf(repetition: Repetition, nowMs: number): DueTime {
  const { cron, timeZone } = repetition
  const pattern = "a cron pattern such as '0 9 * * MON'"
  // croner would take a text with a colon for a date.
  if (typeof cron !== 'string' || cron.includes(':')) rejectArgument('cron', cron, pattern)
  requireTimeZone(timeZone)
  let at: number | undefined
  try {
    at = findNextRun(repetition, nowMs)
  } catch (error) {
    rejectArgument('cron', cron, `${pattern}: ${errorMessageOf(error).replace(/^\w+: /, '')}`)
  }
  return { at: at ?? rejectArgument('cron', cron, 'a pattern that matches a time in the future'), repetition }
}

function requireTimeZone(timeZone: string): void {
  try {
    if (typeof timeZone === 'string' && new Date(0).toLocaleString('en-US', { timeZone })) return
  } catch {
    // The message below says more than that of `Intl`.
  }
  rejectArgument('timeZone', timeZone, "an IANA time zone such as 'Europe/Berlin'")
}
