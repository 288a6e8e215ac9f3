/**
 * Parses `--offset`, which selects the records to read. The option has the same forms as in Redpanda's `rpk`:
 *
 *     start            all records
 *     end              only new records
 *     47, 47:          from offset 47
 *     +10              from 10 offsets after the start
 *     -10              from 10 offsets before the end
 *     :end, :90        from the start to the current end, or to offset 90
 *     47:90, 47:end    from offset 47 to offset 90, or to the current end
 *     @TIME            from a time
 *     @T1:T2           from one time to another
 *     @:TIME           from the start to a time
 *
 * The end of a range is exclusive. kcat's `beginning` is accepted as well.
 */
import type { SeekTarget } from '../../client/offsets.ts'
import { UsageError } from '../failure.ts'
import { parseTime, TIME_EXAMPLES } from './time-text.ts'

/** A range of records. If `until` is missing, the range has no end. */
export interface ConsumeRange {
  readonly from: SeekTarget
  readonly until?: SeekTarget
}

export const START: SeekTarget = { at: 'start', shift: 0 }
export const END: SeekTarget = { at: 'end', shift: 0 }

/** Parses a range. `nowMs` is the time to which relative times refer. */
export function parseOffsetRange(text: string, nowMs: number): ConsumeRange {
  const range = text.startsWith('@') ? parseTimes(text.slice(1), nowMs) : parseOffsets(text)
  if (range) return range
  throw new UsageError(
    `--offset ${text}: must be start, end, 47, +10, -10, :end, 47:90, @TIME or @TIME:TIME; a time is ${TIME_EXAMPLES}`,
  )
}

function parseOffsets(text: string): ConsumeRange | undefined {
  const colon = text.indexOf(':')
  if (colon < 0) {
    const from = parseFrom(text)
    return from && { from }
  }
  const [first, last] = [text.slice(0, colon), text.slice(colon + 1)]
  const from = first === '' ? START : parseFrom(first)
  if (!from || (first === '' && last === '')) return undefined
  if (last === '') return { from }
  const until = last === 'end' ? END : parseExact(last)
  return until && { from, until }
}

function parseFrom(text: string): SeekTarget | undefined {
  if (text === 'start' || text === 'beginning' || text === 'earliest') return START
  if (text === 'end' || text === 'latest') return END
  const shift = /^(start|end)?([+-])(\d{1,15})$/.exec(text)
  if (!shift) return parseExact(text)
  const [, word, sign, digits] = shift
  const isFromEnd = sign === '-'
  // Positions such as start-5 and end+5 are refused, because they are outside of the partition.
  if ((word === 'start' && isFromEnd) || (word === 'end' && !isFromEnd)) return undefined
  return isFromEnd ? { at: 'end', shift: -Number(digits) } : { at: 'start', shift: Number(digits) }
}

function parseExact(text: string): SeekTarget | undefined {
  return /^\d{1,15}$/.test(text) ? { at: 'offset', offset: Number(text) } : undefined
}

/**
 * Parses one time, or two times with a colon between them. Times also contain colons themselves, so the
 * function looks for a colon that has a valid time on both sides.
 */
function parseTimes(text: string, nowMs: number): ConsumeRange | undefined {
  const whole = parsePlace(text, nowMs)
  if (whole) return { from: whole }
  for (let colon = text.indexOf(':'); colon >= 0; colon = text.indexOf(':', colon + 1)) {
    const [first, last] = [text.slice(0, colon), text.slice(colon + 1)]
    const from = first === '' ? START : parsePlace(first, nowMs)
    if (!from || (first === '' && last === '')) continue
    if (last === '') return { from }
    const until = last === 'end' ? END : parsePlace(last, nowMs)
    if (until) return { from, until }
  }
  return undefined
}

function parsePlace(text: string, nowMs: number): SeekTarget | undefined {
  const timeMs = parseTime(text, nowMs)
  return timeMs === undefined ? undefined : { at: 'time', timeMs }
}
