/**
 * Defines what a setting is: its type, default, allowed values and description. A setting is always written
 * and reported as text, whether in a file, the environment, an option or a request. The broker reads the
 * parsed value.
 *
 * If the value of a LONG is outside ±(2^53−1), it is parsed as ±Infinity, because a JavaScript number cannot
 * be that precise. The text remains exact. This loses nothing: Kafka uses 2^63−1 for "no limit", and real
 * sizes and times are far below 2^53.
 */

/** Kafka's types of settings. */
export type SettingType = keyof typeof typeCodes

/** The codes of the types in DescribeConfigs. */
export const typeCodes = {
  BOOLEAN: 1,
  STRING: 2,
  INT: 3,
  SHORT: 4,
  LONG: 5,
  DOUBLE: 6,
  LIST: 7,
  CLASS: 8,
  PASSWORD: 9,
} as const

export interface ParsedSetting<T> {
  value: T
  /** The value in Kafka's spelling: `007` becomes `7`, and `compact , delete` becomes `compact,delete`. */
  text: string
}

/** A setting before it is checked, with the text from its source. */
export interface WrittenSetting {
  name: string
  raw: string
  /** The source as it appears in messages: `server.properties:12`, `KAFKA_LOG_DIRS`, `--port`. */
  origin: string
  /** Whether it is a default that differs from the usual one. */
  isDefault?: boolean
  isOneItem?: boolean
  /** The text that the user wrote, if `raw` has values from `config.providers`. Those may be secrets. */
  withPlaceholders?: string
  /** Why the placeholders in `raw`, or the providers that it declares, cannot be used. */
  problem?: string
}

export interface Setting<T = unknown> {
  readonly type: SettingType
  readonly default: string | null
  /** Kafka's default. The field is missing if Loggerhead has the same default. */
  readonly kafkaDefault?: string | null
  /** The default in a container, if it is another one. */
  readonly containerDefault?: string
  /** The defaults in development mode, if they are other ones. */
  readonly devDefault?: { readonly plain: string; readonly inContainer: string }
  /** Only for the addresses of a port that can have TLS: the scheme that turns it on, such as `https`. */
  readonly tlsScheme?: string
  /** Only for the addresses of a port: where it listens if it is switched on without them. */
  readonly usualAddress?: Setting['devDefault']
  /** Only for the switch of a port: the setting with its addresses, and what it gets without any. */
  readonly switches?: { readonly setting: string; readonly on?: Setting['devDefault'] }
  /**
   * Whether the setting is only for Loggerhead's own commands and tests. As in Kafka, such a setting is not
   * documented, and is reported only if it is set.
   */
  readonly internal: boolean
  /** Whether Kafka allows this setting to be changed while the broker runs. */
  readonly dynamic: boolean
  /** Whether all brokers of a cluster need the same value; see `agreement`. */
  readonly mustAgree: boolean
  /** A description of the allowed values, which completes a sentence that ends in "must be". */
  readonly allowed: string
  /**
   * One or two sentences for docs/reference/configuration.md and DescribeConfigs. Null if the setting has no
   * effect.
   */
  readonly doc: string | null
  /** Returns the parsed value, or undefined if the text is not allowed. */
  parse(text: string): ParsedSetting<T> | undefined
}

/** Returns the error message for a client that has sent a value that is not allowed. */
export function invalidValueText(name: string, text: string, { type, allowed }: Setting): string {
  const shown = type === 'PASSWORD' ? '[hidden]' : text
  return `Invalid value ${shown} for configuration ${name}: must be ${allowed}`
}

/** Reports a problem with `setting`. The name of the setting and the message together form a sentence. */
export class SettingError extends Error {
  override name = 'SettingError'
  readonly setting: string
  constructor(setting: string, problem: string) {
    super(problem)
    this.setting = setting
  }
}

/** More than any machine has, and small enough for exact sums. */
const BUDGET_BYTES_MAX = 2 ** 50

interface Rules {
  /** Kafka's default, if Loggerhead has another one. */
  kafka?: string | number | boolean | null
  dynamic?: boolean
  mustAgree?: boolean
  internal?: boolean
  doc?: string
}

interface NumberRules extends Rules {
  min?: number
  max?: number
  /** An allowed value outside the range, such as −1. */
  or?: number
}

interface TextRules<Word extends string = string> extends Rules {
  oneOf?: readonly Word[]
  ignoreCase?: boolean
  notEmpty?: boolean
  pattern?: { test: RegExp; allowed: string }
}

/** The type of the value. It includes null if the setting has no default. */
type Value<T, D> = T | Extract<D, null>
type Maybe<T> = T | null

export function boolean<D extends Maybe<boolean>>(
  fallback: D,
  rules: Rules = {},
): Setting<Value<boolean, D>> {
  const parse = (text: string) => {
    const word = text.trim().toLowerCase()
    return word === 'true' || word === 'false' ? { value: word === 'true', text: word } : undefined
  }
  return setting('BOOLEAN', fallback, rules, 'true or false', parse)
}

export function short<D extends Maybe<number>>(fallback: D, rules: NumberRules = {}) {
  return whole('SHORT', fallback, rules, 15n)
}

export function int<D extends Maybe<number>>(fallback: D, rules: NumberRules = {}) {
  return whole('INT', fallback, rules, 31n)
}

/** Defines a LONG. The default can be a string, because a JavaScript number cannot represent 2^63−1. */
export function long<D extends Maybe<number | string>>(fallback: D, rules: NumberRules = {}) {
  return whole('LONG', fallback, rules, 63n)
}

/** Defines a LONG for a number of bytes that is divided and counted down. So its value is never Infinity. */
export function byteBudget(fallback: number, rules: NumberRules = {}): Setting<number> {
  const unbounded = long(fallback, rules)
  const parse = (text: string) => {
    const parsed = unbounded.parse(text)
    return parsed && { ...parsed, value: Math.min(parsed.value, BUDGET_BYTES_MAX) }
  }
  return { ...unbounded, parse }
}

function whole<D extends Maybe<number | string>>(
  type: SettingType,
  fallback: D,
  rules: NumberRules,
  bits: bigint,
): Setting<Value<number, D>> {
  const limit = 1n << bits
  const parse = (text: string) => {
    const digits = text.trim()
    if (!/^[+-]?\d{1,30}$/.test(digits)) return undefined
    const exact = BigInt(digits.replace('+', ''))
    if (exact < -limit || exact >= limit) return undefined
    const value = numberOf(exact)
    return isWithin(value, rules) ? { value, text: String(exact) } : undefined
  }
  return setting(type, fallback, rules, `a whole number${rangeInWords(rules, limit)}`, parse)
}

export function double<D extends Maybe<number>>(
  fallback: D,
  rules: NumberRules = {},
): Setting<Value<number, D>> {
  const parse = (text: string) => {
    const digits = text.trim()
    const value = Number(digits)
    if (digits === '' || !/^[+-]?[\d.]+(e[+-]?\d+)?$/i.test(digits) || Number.isNaN(value)) return undefined
    return isWithin(value, rules) ? { value, text: doubleAsText(value) } : undefined
  }
  const { min, max } = rules
  const range = min !== undefined && max !== undefined ? ` from ${min} to ${max}` : ''
  const shown = fallback === null ? null : doubleAsText(fallback)
  return setting('DOUBLE', shown, rules, `a number${range}`, parse)
}

export function string<D extends Maybe<string>, const Word extends string = string>(
  fallback: D,
  rules: TextRules<Word> = {},
): Setting<Value<Word, D>> {
  const parse = (text: string) => {
    const value = findWord(text.trim(), rules)
    return value === undefined ? undefined : { value, text: text.trim() }
  }
  return setting('STRING', fallback, rules, textInWords(rules, 'text', 'one of'), parse)
}

export function list<D extends Maybe<string>, const Word extends string = string>(
  fallback: D,
  rules: TextRules<Word> = {},
): Setting<Value<readonly Word[], D>> {
  const parse = (text: string) => {
    const items = text.trim() === '' ? [] : text.split(',').map(item => item.trim())
    const value = items.flatMap(item => (item === '' ? [] : (findWord(item, rules) ?? [])))
    return value.length === items.length ? { value, text: items.join(',') } : undefined
  }
  const allowed = textInWords(rules, 'a comma-separated list', 'a comma-separated list of')
  return setting('LIST', fallback, rules, allowed, parse)
}

/**
 * Defines a setting whose value is the name of a Java class. The name is only reported, because Loggerhead
 * does not run Java classes.
 */
export function javaClass(fallback: string | null, rules: Rules = {}): Setting<string | null> {
  const parse = (text: string) => ({ value: text.trim(), text: text.trim() })
  return setting('CLASS', fallback, rules, 'a class name', parse)
}

/** Defines a secret. Its value is never reported, logged or printed. */
export function password(rules: Omit<Rules, 'mustAgree'> = {}): Setting<string | null> {
  return setting('PASSWORD', null, rules, 'text', text => ({ value: text, text }))
}

function setting<T>(
  type: SettingType,
  fallback: unknown,
  rules: Rules,
  allowed: string,
  parse: (text: string) => ParsedSetting<T> | undefined,
): Setting<T> {
  const { dynamic = false, mustAgree = false, internal = false, doc = null, kafka } = rules
  const base = { type, default: asText(fallback), dynamic, mustAgree, internal, allowed, doc, parse }
  return kafka === undefined ? base : { ...base, kafkaDefault: asText(kafka) }
}

function asText(value: unknown): string | null {
  return value === null ? null : String(value)
}

function numberOf(exact: bigint): number {
  const value = Number(exact)
  return Number.isSafeInteger(value) ? value : value > 0 ? Infinity : -Infinity
}

function isWithin(value: number, { min, max, or }: NumberRules): boolean {
  return value === or || ((min === undefined || value >= min) && (max === undefined || value <= max))
}

function rangeInWords({ min, max, or }: NumberRules, limit: bigint): string {
  const alternative = or === undefined ? '' : `, or ${or}`
  return ` from ${min ?? -limit} to ${max ?? limit - 1n}${alternative}`
}

/**
 * Returns the text if it is allowed, and undefined otherwise. If `oneOf` is given, the text must be one of
 * its words.
 */
function findWord<Word extends string>(text: string, rules: TextRules<Word>): Word | undefined {
  const { oneOf, ignoreCase, notEmpty, pattern } = rules
  if ((pattern && !pattern.test.test(text)) || (notEmpty && text === '')) return undefined
  if (!oneOf) return text as Word
  return oneOf.find(one => one === text || (ignoreCase && one.toLowerCase() === text.toLowerCase()))
}

function textInWords({ oneOf, notEmpty, pattern }: TextRules, any: string, some: string): string {
  if (pattern) return pattern.allowed
  return oneOf ? `${some} ${oneOf.join(', ')}` : notEmpty ? `${any}, not empty` : any
}

/** Returns a number in the format in which Java prints a double: `1.0`, `0.5`, `1.0E10`. */
function doubleAsText(value: number): string {
  const size = Math.abs(value)
  if (value === 0 || (size >= 1e-3 && size < 1e7))
    return Number.isInteger(value) ? value.toFixed(1) : String(value)
  const [mantissa = '', exponent = ''] = value.toExponential().split('e')
  return `${mantissa.includes('.') ? mantissa : `${mantissa}.0`}E${exponent.replace('+', '')}`
}

/** Returns the items between the commas of a text, without the empty ones. */
export function splitCommaList(text = ''): string[] {
  return text
    .split(',')
    .map(item => item.trim())
    .filter(item => item !== '')
}
