/**
 * Reads the texts of JSON Schemas and payloads, and prints schemas as Confluent's registry stores them.
 *
 * A stored text has no white space, and its keys keep their order. Numbers and control characters are spelled
 * as in Java. A printed text is never much longer than the text that was read.
 */
import {
  isJsonArray,
  type Json,
  JsonError,
  JsonNumber,
  JsonParser,
  parseLosslessJson,
} from '../../base/json/json-parser.ts'
import { type SchemaBudget, SchemaError } from '../format.ts'

/** Characters that are read or printed in the time of one step. */
export const CHARACTERS_PER_STEP = 16

/** Returns the first value of a schema's text. Confluent ignores what follows it. */
export function readSchema(text: string, budget: SchemaBudget): Json {
  // A level of a schema takes two levels of JSON: the keyword `properties`, and the name of the property.
  const json = within(text, budget, 2, options => new JsonParser(text, options).next())
  if (json === undefined) throw new SchemaError('it is empty')
  return json
}

export function readJsonPayload(text: string, budget: SchemaBudget): Json {
  return within(text, budget, 1, options => parseLosslessJson(text, options))
}

function within<T>(text: string, budget: SchemaBudget, levels: number, parse: (options: object) => T): T {
  const { depthMax, stepsMax } = budget.limits
  budget.spend(Math.ceil(text.length / CHARACTERS_PER_STEP))
  try {
    return parse({ depthMax: levels * depthMax, valuesMax: stepsMax, allowsDuplicates: true })
  } catch (error) {
    if (!(error instanceof JsonError)) throw error
    if (error.message === 'exceeded max depth') budget.requireDepth(Infinity)
    if (error.message.startsWith('there are more than')) budget.spend(stepsMax)
    throw new SchemaError(`it is not JSON: ${error.message}`, { cause: error })
  }
}

/** Returns the stored text of a value. With sorted keys, equal values have the same text. */
export function printJsonSchema(json: Json, keys: 'as sent' | 'sorted'): string {
  if (typeof json === 'string') return quote(json)
  if (json === null || typeof json === 'boolean') return String(json)
  if (json instanceof JsonNumber) return spell(json)
  // `join` would copy the text again at each level.
  let text = ''
  if (isJsonArray(json)) {
    for (const element of json) text += `${text && ','}${printJsonSchema(element, keys)}`
    return `[${text}]`
  }
  for (const name of keys === 'sorted' ? [...json.keys()].sort() : json.keys())
    text += `${text && ','}${quote(name)}:${printJsonSchema(json.get(name)!, keys)}`
  return `{${text}}`
}

function quote(text: string): string {
  const quoted = JSON.stringify(text)
  if (!quoted.includes('\\u')) return quoted
  return quoted.replaceAll(/\\(?:u(....)|.)/g, (all, code) => (code ? `\\u${code.toUpperCase()}` : all))
}

/**
 * Spells a number as Java's `BigDecimal` does: `0.10` remains, `1e2` becomes `1E+2`, and `-0` becomes `0`.
 */
function spell({ text }: JsonNumber): string {
  if (/^-?[1-9]\d*$/.test(text)) return text
  const [, minus, whole, fraction = '', exponent = '0'] = /^(-?)(\d+)(?:\.(\d+))?(?:e(.+))?$/i.exec(text)!
  const digits = (whole + fraction).replace(/^0+(?!$)/, '')
  const sign = digits === '0' ? '' : minus
  const scale = fraction.length - Number(exponent)
  const magnitude = digits.length - 1 - scale
  if (scale === 0) return sign + digits
  if (scale < 0 || magnitude < -6) {
    const mantissa = digits.length > 1 ? `${digits[0]}.${digits.slice(1)}` : digits
    return `${sign}${mantissa}E${magnitude < 0 ? '' : '+'}${magnitude}`
  }
  const padded = digits.padStart(scale + 1, '0')
  return `${sign}${padded.slice(0, -scale)}.${padded.slice(-scale)}`
}
