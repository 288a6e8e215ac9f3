/**
 * Checks the fields of records to produce. They come from the exact parser, because `JSON.parse` would round
 * the numbers in keys and values. Each error names its field.
 */
import { isUtf8 } from 'node:buffer'
import {
  isJsonObject,
  type Json,
  JsonNumber,
  type JsonObject,
  JsonParser,
  printJson,
} from '../../../base/json/json-parser.ts'
import { proxyError } from './call.ts'

/** The size of a body in v2, and of a record in v3. */
export const JSON_BYTES_MAX = 8 << 20

const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/
const INT32_MAX = 2 ** 31 - 1

export function parserOf(bytes: Buffer): JsonParser {
  if (!isUtf8(bytes)) throw invalid('the body', 'UTF-8')
  return new JsonParser(String(bytes), { allowsDuplicates: true })
}

/** Returns an object that has only known fields. v2 and v3 have different errors for other fields. */
export function objectOf(
  json: Json | undefined,
  field: string,
  known: readonly string[],
  error: 'INVALID_FIELD' | 'INVALID_REQUEST' = 'INVALID_REQUEST',
): JsonObject {
  if (!isJsonObject(json)) throw invalid(field, 'an object')
  for (const name of json.keys())
    if (!known.includes(name))
      throw proxyError(error, `${field} must not contain the field ${name.slice(0, 100)}`)
  return json
}

export function textOf(json: Json | undefined, field: string): string | undefined {
  if (json === undefined || json === null || typeof json === 'string') return json ?? undefined
  throw invalid(field, 'a string')
}

export function integerOf(
  json: Json | undefined,
  field: string,
  min = 0,
  max = INT32_MAX,
): number | undefined {
  if (json === undefined || json === null) return undefined
  const text = json instanceof JsonNumber ? json.text : json
  const number = typeof text === 'string' && /^-?\d{1,16}$/.test(text) ? Number(text) : Number.NaN
  if (number >= min && number <= max) return number
  throw invalid(field, `an integer from ${min} to ${max}`)
}

/** Returns a key or a value in a format without a schema. */
export function fieldBytesOf(
  json: Json | undefined,
  format: 'binary' | 'json' | 'string',
  field: string,
): Buffer | null {
  if (json === undefined || json === null) return null
  if (format === 'json') return Buffer.from(printJson(json))
  const text = textOf(json, field)!
  if (format === 'string') return Buffer.from(text)
  const bytes = Buffer.from(text, 'base64')
  // Node skips what is not base64. Encoding again finds that far sooner than the pattern, which is only
  // needed for a text without padding.
  if (bytes.toString('base64') === text) return bytes
  const unpadded = text.length - (text.endsWith('==') ? 2 : text.endsWith('=') ? 1 : 0)
  if (!BASE64.test(text) || unpadded % 4 === 1) throw invalid(field, 'base64-encoded')
  return bytes
}

export function invalid(field: string, expected: string) {
  return proxyError('INVALID_REQUEST', `${field} must be ${expected}`)
}
