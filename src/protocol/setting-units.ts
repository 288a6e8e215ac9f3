/**
 * Converts a value with a unit, such as `4GiB` or `7d`, to the plain number that a setting has in Kafka.
 *
 * The name of a setting tells its unit, so this also works for settings that only Apache Kafka knows. Values
 * are converted where people enter them. Requests and the metadata only contain plain numbers, because
 * Kafka's clients parse them.
 */
import { parseDuration, parseSize } from '../base/quantities.ts'

/** What the number of a setting counts. */
export type SettingUnit = 'bytes' | 'bytes per second' | keyof typeof TIME_UNITS_MS

const TIME_UNITS_MS = { milliseconds: 1, seconds: 1e3, minutes: 6e4, hours: 36e5 }

/** A few of Kafka's names do not end in their unit. Quotas have underscores. */
const UNITS: readonly (readonly [RegExp, SettingUnit])[] = [
  [/\.bytes\.per\.second$|\.throttled\.rate$|_byte_rate$/, 'bytes per second'],
  [/\.(?:bytes|buffer\.size|receive\.size|bytes\.between\.snapshots)$/, 'bytes'],
  [/\.(?:ms|time\.before\.relogin)$/, 'milliseconds'],
  [/\.sec(?:ond)?s$/, 'seconds'],
  [/\.minutes$/, 'minutes'],
  [/\.hours$/, 'hours'],
]

/** Thrown if a value has a unit that does not fit its setting. The message names both. */
export class UnitError extends Error {
  override name = 'UnitError'
  /** The end of the message, which begins with "must be". */
  readonly problem: string
  constructor(setting: string, text: string, problem: string) {
    super(`${setting}=${text}: ${problem}`)
    this.problem = problem
  }
}

/** Returns the unit of a setting of a broker, a topic or a group, or of a quota, if it has one. */
export function findUnit(name: string): SettingUnit | undefined {
  return UNITS.find(([pattern]) => pattern.test(name))?.[1]
}

/**
 * Returns the value of a setting as a plain number in the setting's own unit. Any text that is not a number
 * with a unit is returned as it is, and the range is not checked. Throws a `UnitError` if the unit does not
 * fit, or if the result is not a whole number.
 *
 * @example
 * toPlainNumber('log.retention.hours', '7d') // '168'
 * toPlainNumber('segment.bytes', '1GiB') // '1073741824'
 * toPlainNumber('cleanup.policy', 'compact') // 'compact'
 */
export function toPlainNumber(name: string, text: string): string {
  const unit = findUnit(name)
  const value = text.trim()
  if (unit === undefined || !/^[+-]?[\d.]+ ?[a-z]/i.test(value) || !Number.isNaN(Number(value))) return text
  const amount = amountOf(value, unit)
  if (amount === undefined) throw new UnitError(name, text, `must be ${unit}, or ${unitExamplesOf(unit)}`)
  if (amount > Number.MAX_SAFE_INTEGER) throw new UnitError(name, text, `must be less than 2^53 ${unit}`)
  if (!Number.isInteger(amount)) throw new UnitError(name, text, `must be a whole number of ${unit}`)
  return String(amount)
}

function amountOf(text: string, unit: SettingUnit): number | undefined {
  if (unit === 'bytes') return parseSize(text)
  if (unit === 'bytes per second') return parseSize(text.replace(/\/s$/, ''))
  const ms = parseDuration(text)
  return ms === undefined ? undefined : ms / TIME_UNITS_MS[unit]
}

/** Returns the words that describe the other way to write a value: "a size in KiB, …". */
function unitExamplesOf(unit: SettingUnit): string {
  return unit.startsWith('bytes')
    ? 'a size in KiB, MiB, GiB or TiB, such as 512MiB'
    : 'a duration in ms, s, m, h or d, such as 7d'
}
