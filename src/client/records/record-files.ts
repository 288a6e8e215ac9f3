/** Writes records as lines of CSV, and reads them from the lines that `record-json` writes. */
import {
  isJsonArray,
  isJsonObject,
  type Json,
  JsonError,
  JsonNumber,
  type JsonObject,
  parseLosslessJson,
  printJson,
} from '../../base/json/json-parser.ts'
import type { BatchRecord } from '../../protocol/record.ts'
import { type RecordPart, writePrefix } from '../../schemas/wire-format.ts'
import { type RecordCodec, RecordError } from './record-codec.ts'
import { type ConsumedRecord, recordJson } from './record-json.ts'
import { showPart } from './shown-record.ts'

export interface ImportedRecord extends Pick<BatchRecord, 'key' | 'value' | 'headers'> {
  readonly partition: number | undefined
  readonly timestamp: number | undefined
}

/** Returns a line in which null is an empty cell, and an empty text has quotes. */
export function csvLine(record: BatchRecord & ConsumedRecord, codec: RecordCodec): string {
  const [key, value] = (['key', 'value'] as const).map(part => {
    const shown = showPart(record, part, 'auto', codec, Infinity)
    return shown && (shown.format === 'hex' ? `0x${shown.text}` : shown.text)
  })
  const headers = JSON.stringify(recordJson({ ...record, key: null, value: null }).headers)
  const time = record.timestamp < 0 ? null : new Date(record.timestamp).toJSON()
  return `${record.partition},${record.offset},${[time, key, value, headers].map(csvCell).join(',')}\r\n`
}

/** A spreadsheet runs a cell that begins like a formula, unless an apostrophe precedes it. */
function csvCell(text: string | null | undefined): string {
  return text == null
    ? ''
    : `"${/^(?:[\t\r]|\s*[=+\-@])/.test(text) ? "'" : ''}${text.replaceAll('"', '""')}"`
}

/** Returns the record in a line. Throws a `RecordError` if it has none. */
export function parseRecordLine(line: string, codec: RecordCodec): ImportedRecord {
  const fields = objectOf(parseLine(line), 'a record')
  if (!fields.has('value') && !fields.has('valueBase64'))
    throw new RecordError('the value field is missing: write a record as {"key":"…","value":"…"}')
  const list = fields.get('headers') ?? []
  if (!isJsonArray(list)) throw new RecordError('headers must be an array')
  const headers = list.map(item => {
    const header = objectOf(item, 'a header')
    return { key: bytesIn(header, 'key') ?? Buffer.alloc(0), value: bytesIn(header, 'value') }
  })
  const contentsOf = (part: RecordPart) => {
    const schema = fields.get(`${part}Schema`)
    if (schema === undefined) return bytesIn(fields, part)
    // A GUID is in a header, which counts before a prefix.
    const id = typeof schema === 'string' ? -1 : integerIn(fields, `${part}Schema`, 0, 2 ** 31 - 1)!
    const prefix = writePrefix(id, 'PROTOBUF', [])
    return codec.encodeLike(
      { key: prefix, value: prefix, headers },
      part,
      printJson(fields.get(part) ?? null),
    )
  }
  return {
    key: contentsOf('key'),
    value: contentsOf('value'),
    headers,
    partition: integerIn(fields, 'partition', 0, 2 ** 31 - 1),
    timestamp: integerIn(fields, 'timestamp', -1, Number.MAX_SAFE_INTEGER),
  }
}

function parseLine(line: string): Json {
  try {
    return parseLosslessJson(line, { allowsDuplicates: true })
  } catch (error) {
    throw error instanceof JsonError ? new RecordError(`invalid JSON: ${error.message}`) : error
  }
}

function objectOf(json: Json, what: string): JsonObject {
  if (!isJsonObject(json)) throw new RecordError(`${what} must be an object`)
  return json
}

/** Returns the bytes of a text, of base64, or of any other JSON with its digits. */
function bytesIn(fields: JsonObject, name: string): Buffer | null {
  const base64 = fields.get(`${name}Base64`)
  if (base64 !== undefined) {
    if (typeof base64 === 'string' && /^[\w+/-]*={0,2}$/.test(base64)) return Buffer.from(base64, 'base64')
    throw new RecordError(`${name}Base64 is not base64`)
  }
  const json = fields.get(name) ?? null
  return json === null ? null : Buffer.from(typeof json === 'string' ? json : printJson(json))
}

function integerIn(fields: JsonObject, name: string, min: number, max: number): number | undefined {
  const json = fields.get(name)
  if (json === undefined) return undefined
  const number = json instanceof JsonNumber ? Number(json.text) : Number.NaN
  if (Number.isInteger(number) && number >= min && number <= max) return number
  throw new RecordError(`${name} must be an integer from ${min} to ${max}`)
}
