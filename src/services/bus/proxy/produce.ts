/**
 * Serves the produce requests of v2.
 *
 * Invariant: the whole body is checked before a record is written. From then on, each record has its own
 * result.
 */

import type { HttpResponse } from '../../../base/http/http.ts'
import type { Json, JsonParser } from '../../../base/json/json-parser.ts'
import { isJsonArray, isJsonObject } from '../../../base/json/json-parser.ts'
import type { OutgoingRecord } from '../../../client/producer.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import type { RecordPart } from '../../../schemas/wire-format.ts'
import { apiError, apiFailureOf } from '../../api/failure.ts'
import type { BusHost } from '../core/context.ts'
import { type ProduceOutcome, SharedProducer } from '../core/shared-producer.ts'
import {
  type EmbeddedFormat,
  formatOf,
  type ProxyCall,
  ProxyTotals,
  proxyError,
  respond,
  V2,
} from './call.ts'
import { fieldBytesOf, integerOf, JSON_BYTES_MAX, objectOf, parserOf, textOf } from './fields.ts'
import { type HoldBytes, ProduceMemory, RECORD_BYTES } from './produce-memory.ts'
import { encodeAll, findSchema, PROXY_SCHEMA_TYPES } from './schemas.ts'

const RECORDS_MAX = 10_000
/** The number of records that are handed to the producer in one turn of the event loop. */
const SLICE_RECORDS = 1_000
const FIELDS = ['records', 'key_schema', 'key_schema_id', 'value_schema', 'value_schema_id']
const RECORD_FIELDS = ['key', 'value', 'partition']
const NO_HEADERS: OutgoingRecord['headers'] = []

type Draft = { -readonly [Field in keyof OutgoingRecord]: OutgoingRecord[Field] }

export function produceV2(call: ProxyCall): Promise<HttpResponse> {
  const hold = call.bus.part(ProduceMemory).open(call.principal)
  return readAndStore(call, hold).finally(() => hold(0))
}

async function readAndStore(call: ProxyCall, hold: HoldBytes): Promise<HttpResponse> {
  const { bus, request, parameters } = call
  const type = request.header('content-type')
  const format = formatOf(type)
  if (!format || type!.includes(V2)) {
    const message = 'the Content-Type must specify the format, as in application/vnd.kafka.json.v2+json'
    throw proxyError('UNSUPPORTED_MEDIA_TYPE', message)
  }
  if (!/^\d{1,9}$/.test(parameters.partition ?? '0'))
    throw apiError(404, 'NOT_FOUND', 'the partition must be a number')
  const { fields, records } = await readRecords(
    call,
    parserOf(await request.body.read(JSON_BYTES_MAX)),
    format,
    hold,
  )
  const hasSchemas = format !== 'binary' && format !== 'json'
  const keyId = hasSchemas ? await encodePart(call, format, 'key', fields, records) : null
  const valueId = hasSchemas ? await encodePart(call, format, 'value', fields, records) : null
  const results = await produceToTopic(call, records)
  const failures = new Map<unknown, ReturnType<typeof failedEntry>>()
  const offsets = results.map(result => {
    if ('offset' in result)
      return { partition: result.partition, offset: result.offset, error_code: null, error: null }
    if (!failures.has(result.error)) failures.set(result.error, failedEntry(result.error, bus.host))
    return failures.get(result.error)!
  })
  const status = offsets.some(one => one.error_code === 40301) ? 403 : 200
  return respond({ offsets, key_schema_id: keyId, value_schema_id: valueId }, V2, status)
}

/** Writes records to the topic in the path. Never rejects. */
export async function produceToTopic(
  { bus, principal, parameters }: ProxyCall,
  records: readonly OutgoingRecord[],
) {
  const results: ProduceOutcome[] = []
  for (let at = 0; at < records.length; at += SLICE_RECORDS) {
    const slice = records.slice(at, at + SLICE_RECORDS)
    const sending = bus.part(SharedProducer).send(principal, parameters.topic!, slice)
    results.push(...(await sending.catch(error => slice.map(() => ({ error })))))
  }
  const totals = bus.part(ProxyTotals)
  for (const result of results) if ('offset' in result) totals.produced++
  return results
}

/**
 * Returns the records and the other fields. In a format with schemas, the keys and values of the records
 * are still JSON.
 */
async function readRecords(
  { bus, parameters }: ProxyCall,
  parser: JsonParser,
  format: EmbeddedFormat,
  hold: HoldBytes,
) {
  const { host } = bus
  const records: Draft[] = []
  const fields = new Map<string, Json>()
  const timestamp = host.clock.wall()
  const ofPath = parameters.partition === undefined ? undefined : Number(parameters.partition)
  const plain = format === 'binary' ? format : 'json'
  const draftOf = (): Draft => {
    const field = `records.${records.length}`
    const given = objectOf(parser.value(), field, RECORD_FIELDS, 'INVALID_FIELD')
    const key = fieldBytesOf(given.get('key'), plain, `${field}.key`)
    const value = fieldBytesOf(given.get('value'), plain, `${field}.value`)
    const partition = integerOf(given.get('partition'), `${field}.partition`) ?? ofPath
    return { key, value, headers: NO_HEADERS, timestamp, partition }
  }
  for (const name of parser.members()) {
    if (!FIELDS.includes(name) || fields.has(name))
      throw proxyError('INVALID_FIELD', `${name.slice(0, 100)}: unknown or duplicate field`)
    fields.set(name, name === 'records' ? null : readScalar(parser))
    if (name !== 'records') continue
    for (const record of parser.elements(draftOf)) {
      if (records.length === RECORDS_MAX)
        throw apiError(413, 'REQUEST_TOO_LARGE', `records: a request may have at most ${RECORDS_MAX}`)
      records.push(record)
      hold(records.length * RECORD_BYTES)
      const pausing = host.backgroundWork.pause()
      if (pausing) await pausing
    }
  }
  parser.end()
  if (records.length === 0) throw proxyError('INVALID_FIELD', 'records: at least one is required')
  return { fields, records }
}

/** An array or an object is wrong here whatever it contains, so its contents need no memory. */
function readScalar(parser: JsonParser): Json {
  const json = parser.value()
  return isJsonArray(json) || isJsonObject(json) ? [] : json
}

/** Replaces the JSON in the keys or in the values by its encoding, and returns the id of the schema. */
async function encodePart(
  call: ProxyCall,
  format: EmbeddedFormat,
  part: RecordPart,
  fields: ReadonlyMap<string, Json>,
  records: readonly Draft[],
): Promise<number | null> {
  const text = textOf(fields.get(`${part}_schema`), `${part}_schema`)
  const id = integerOf(fields.get(`${part}_schema_id`), `${part}_schema_id`)
  if (text === undefined && id === undefined) {
    if (records.every(record => record[part] === null)) return null
    const message = `a record has a ${part}, so the request requires ${part}_schema or ${part}_schema_id`
    throw proxyError(part === 'key' ? 'KEY_SCHEMA_MISSING' : 'VALUE_SCHEMA_MISSING', message)
  }
  const schema = await findSchema(call, part, {
    type: PROXY_SCHEMA_TYPES.get(format.toUpperCase()),
    text,
    id,
  })
  const encoded = await encodeAll(
    call,
    part,
    schema,
    records.map(record => String(record[part])),
  )
  for (const [index, record] of records.entries()) record[part] = encoded[index]!
  return schema.id
}

function failedEntry(error: unknown, host: BusHost) {
  const { status, message } = apiFailureOf(error, host)
  const mayRetry = error instanceof KafkaError ? error.isRetriable : status === 503
  return {
    partition: null,
    offset: null,
    error_code: status === 403 ? 40301 : mayRetry ? 50003 : 50002,
    error: message,
  }
}
