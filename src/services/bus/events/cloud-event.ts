/**
 * Converts between records and CloudEvents 1.0: its JSON format, and its bindings for Kafka and HTTP.
 *
 *                     binary mode                               structured mode
 *     Kafka           headers ce_id…, content-type; the data    content-type: application/cloudevents+json,
 *     HTTP            headers ce-id…, percent-encoded           and one JSON object with attributes and data
 *
 * Invariants:
 * - Every record is a valid event. What it lacks, or has in an invalid form, follows from its place.
 * - Data stays bytes, so 2⁶³−1 and 0.10 keep their digits.
 * - An event that may have lost attributes to a limit says so, and so does the log.
 */
import { isUtf8 } from 'node:buffer'
import type { Logger } from '../../../base/logger.ts'
import type { BatchRecord } from '../../../protocol/record.ts'
import type { HeaderInput } from '../../../protocol/record-writer.ts'
import { isJson, JsonChecker } from './is-json.ts'

/** The bus reads only the last headers of a record. A small compressed batch can have millions. */
export const EVENT_HEADERS_MAX = 1_000
/** Larger data is sent in base64, because escapes can make a text six times as large. */
const TEXT_BYTES_MAX = 8 << 20
/**
 * The most that is parsed for attributes, without a pause: of a key, of all headers, or in structured mode.
 */
const PARSED_BYTES_MAX = 2 << 20
/** The input for one piece of JSON. It is a multiple of three, so that pieces of base64 can be joined. */
export const PIECE_BYTES = 96 << 10

export interface CloudEvent {
  /** Always has `specversion`, `id`, `source` and `type`. Numbers and booleans are in their text form. */
  readonly attributes: ReadonlyMap<string, string>
  readonly data: Buffer | null
}

export interface EventOrigin {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
}

/** Says why the input of a client is no CloudEvent. The message names the attribute. */
export class InvalidEvent extends Error {
  override name = 'InvalidEvent'
}

/** The input may be a CloudEvent, but exceeds a limit of the bus. */
class OversizedEvent extends InvalidEvent {}

export const STRUCTURED_TYPE = 'application/cloudevents+json'
export const BATCH_TYPE = 'application/cloudevents-batch+json'

const REQUIRED = ['specversion', 'id', 'source', 'type']
/** The attribute of an event whose record was not read completely. */
const TRUNCATED = 'loggerheadtruncated'
const ATTRIBUTES_MAX = 100
const MEMBERS_MAX = 1_000
const NAME = /^[a-z\d]{1,255}$/
const HEADER_KEY_BYTES_MAX = 'ce_'.length + 255
const FORBIDDEN = /[\p{Control}\p{Surrogate}\p{Noncharacter_Code_Point}]/u
const TIME =
  /^\d{4}-(0[1-9]|1[0-2])-(0[1-9]|[12]\d|3[01])T([01]\d|2[0-3]):[0-5]\d:([0-5]\d|60)(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$/i
const MEDIA_TYPE = /^[\w!#$&^.+-]+\/[\w!#$&^.+-]+( *;[ -~]*)?(?<! )$/
const JSON_TYPE = /^[^;]*[/+]json *(;|$)/i
const TEXT_TYPE = /^(text\/|[^;]*[/+](xml|x-www-form-urlencoded) *(;|$))/i
const ENVELOPE_TYPE = /^application\/cloudevents/i
const BASE64 = /^[A-Za-z\d+/]*={0,2}$/
/** The last millisecond of the year 9999, after which RFC 3339 has no time. */
const TIME_MS_MAX = 253_402_300_799_999

/** Returns the event that a record is. Never throws. */
export function cloudEventOf(
  { topic, topicId, partition }: EventOrigin,
  record: BatchRecord,
  logger: Logger,
): CloudEvent {
  const { attributes, data, isTruncated } = unwrap(record)
  const fill = (name: string, value: string) => attributes.has(name) || attributes.set(name, value)
  const { key, offset, timestamp } = record
  if (!attributes.has('id') && timestamp >= 0 && timestamp <= TIME_MS_MAX)
    fill('time', new Date(timestamp).toISOString())
  fill('specversion', '1.0')
  fill('id', `${topicId}-${partition}-${offset}`)
  fill('source', `/topics/${topic}`)
  fill('type', 'loggerhead.record')
  if (key?.length && key.length <= PARSED_BYTES_MAX) {
    const text = textOf(key)
    if (text !== undefined && !FORBIDDEN.test(text)) fill('partitionkey', text)
    else fill('partitionkeybase64', key.toString('base64'))
  }
  if (isTruncated || record.encodedHeaders || (key && key.length > PARSED_BYTES_MAX)) {
    attributes.set(TRUNCATED, 'true')
    logger.limited(
      `event-truncated ${topic}`,
      { event: 'event-truncated', topic, partition, offset },
      `the event at offset ${offset} of ${topic}-${partition} may be missing attributes, because its ` +
        'headers, key or envelope exceed the limits of the event bus. Kafka clients still receive the ' +
        'whole record',
    )
  }
  return { attributes, data }
}

/** Returns the valid attributes of a record in either mode, its data, and whether a limit was hit. */
function unwrap({ headers, value }: BatchRecord) {
  const attributes = new Map<string, string>()
  let bytesLeft = PARSED_BYTES_MAX
  let isTruncated = false
  for (const header of headers) {
    if (header.key.length > HEADER_KEY_BYTES_MAX) continue
    const key = header.key.toString('latin1')
    const isType = key.toLowerCase() === 'content-type'
    if (!isType && !key.startsWith('ce_')) continue
    const bytes = key.length + (header.value?.length ?? 0)
    const fits = bytes <= bytesLeft && (isType || attributes.size < ATTRIBUTES_MAX)
    isTruncated ||= !fits
    if (!fits) continue
    bytesLeft -= bytes
    const name = isType ? 'datacontenttype' : key.slice(3)
    const text = header.value && textOf(header.value)
    if (typeof text === 'string' && !faultOf(name, text)) attributes.set(name, text)
  }
  if (!isEnvelope(attributes.get('datacontenttype'))) return { attributes, data: value, isTruncated }
  try {
    if (value && value.length > PARSED_BYTES_MAX) isTruncated = true
    else if (value) return { ...parseStructured(value), isTruncated: false }
  } catch (error) {
    // After any other error, it only claims to be an event.
    isTruncated ||= error instanceof OversizedEvent
  }
  attributes.delete('datacontenttype')
  return { attributes, data: value, isTruncated }
}

/**
 * Returns an event as a record in binary mode. An event without data would be a tombstone there, and one
 * whose data is an event would be taken for that. These two get the structured mode.
 */
export function recordOfEvent(event: CloudEvent): {
  key: Buffer | null
  value: Buffer
  headers: HeaderInput[]
} {
  const { attributes, data } = event
  const keyText = attributes.get('partitionkey')
  const key = keyText === undefined ? null : Buffer.from(keyText)
  if (data === null || isEnvelope(attributes.get('datacontenttype'))) {
    const headers = [{ key: 'content-type', value: STRUCTURED_TYPE }]
    return { key, value: Buffer.from(structuredOf(event)), headers }
  }
  const headers = Array.from(attributes, ([name, value]) => ({
    key: name === 'datacontenttype' ? 'content-type' : `ce_${name}`,
    value,
  }))
  return { key, value: data, headers }
}

/** Returns an event in the JSON format, on one line. */
export function structuredOf(event: CloudEvent): string {
  let json = ''
  for (const piece of structuredPiecesOf(event)) json += piece
  return json
}

/** Returns whether an event should be rendered with `structuredPiecesOf`, and pauses in between. */
export function isLargeEvent({ attributes, data }: CloudEvent): boolean {
  let bytes = data?.length ?? 0
  for (const value of attributes.values()) bytes += value.length
  return bytes > PIECE_BYTES
}

/**
 * Yields the text of `structuredOf` in pieces of bounded size. Each is well-formed Unicode, and may be empty.
 */
export function* structuredPiecesOf({ attributes, data }: CloudEvent): Generator<string, void> {
  let [json, separator] = ['{', '']
  for (const [name, value] of attributes) {
    json += `${separator}"${name}":`
    separator = ','
    if (json.length + value.length <= PIECE_BYTES) json += JSON.stringify(value)
    else {
      yield `${json}"`
      // A surrogate pair that is cut becomes two escapes, which mean the same.
      for (let at = 0; at < value.length; at += PIECE_BYTES)
        yield escapeText(value.slice(at, at + PIECE_BYTES))
      json = '"'
    }
  }
  if (data === null) return yield `${json}}`
  const { opening, closing, encoding, convert } = yield* dataFormOf(data, attributes.get('datacontenttype'))
  json += separator + opening
  let start = 0
  while (data.length - start > PIECE_BYTES) {
    let end = start + PIECE_BYTES
    while (encoding === 'utf8' && isContinuationByte(data[end]!)) end--
    yield json + convert(data.toString(encoding, start, end))
    json = ''
    start = end
  }
  yield `${json}${convert(data.toString(encoding, start))}${closing}}`
}

export function* slicesOf(bytes: Buffer): Generator<Buffer, void> {
  for (let at = 0; at < bytes.length; at += PIECE_BYTES) yield bytes.subarray(at, at + PIECE_BYTES)
}

const isContinuationByte = (byte: number) => (byte & 0xc0) === 0x80
const escapeText = (text: string) => JSON.stringify(text).slice(1, -1)

/** How the data of an event appears in the JSON format. */
interface DataForm {
  readonly opening: string
  readonly closing: string
  readonly encoding: 'utf8' | 'base64'
  convert(text: string): string
}

/** In valid JSON, a line break can only be white space. */
const AS_JSON: DataForm = {
  opening: '"data":',
  closing: '',
  encoding: 'utf8',
  convert: text => text.replace(/[\r\n]+/g, ''),
}
const AS_TEXT: DataForm = { opening: '"data":"', closing: '"', encoding: 'utf8', convert: escapeText }
const AS_UNTYPED_TEXT: DataForm = { ...AS_TEXT, opening: '"datacontenttype":"text/plain","data":"' }
const AS_BASE64: DataForm = {
  opening: '"data_base64":"',
  closing: '"',
  encoding: 'base64',
  convert: text => text,
}

/** Yields an empty piece wherever the caller may pause. */
function* dataFormOf(data: Buffer, type: string | undefined): Generator<'', DataForm> {
  if (data.length > TEXT_BYTES_MAX || !isUtf8(data)) return AS_BASE64
  if (type === undefined || JSON_TYPE.test(type)) {
    const otherwise = type === undefined ? AS_UNTYPED_TEXT : AS_BASE64
    if (data.length <= PIECE_BYTES) return isJson(data) ? AS_JSON : otherwise
    const checker = new JsonChecker()
    for (const slice of slicesOf(data)) {
      yield ''
      if (!checker.accepts(slice)) return otherwise
    }
    return checker.isComplete ? AS_JSON : otherwise
  }
  return TEXT_TYPE.test(type) ? AS_TEXT : AS_BASE64
}

/** Returns the headers of an HTTP message in binary mode. Its body is the event's data. */
export function binaryHeadersOf(event: CloudEvent, type = contentTypeOf(event)): Record<string, string> {
  const headers: Record<string, string> = {}
  for (const [name, value] of event.attributes)
    if (name !== 'datacontenttype') headers[`ce-${name}`] = encodeHeader(value)
  if (type !== undefined) headers['content-type'] = type
  return headers
}

/** A long value gets more escapes than it needs, because each replacement is slow. */
function encodeHeader(value: string): string {
  return value.length > 1_000 ? encodeURI(value) : value.replace(/[^!#$&-~]+/g, encodeURIComponent)
}

/** Returns the content type of a body that is the event's data. If the event names none, the data decides. */
export function contentTypeOf({ attributes, data }: CloudEvent, hasJsonData?: boolean): string | undefined {
  const type = attributes.get('datacontenttype')
  if (type !== undefined) return isEnvelope(type) ? 'application/octet-stream' : type
  if (data === null) return undefined
  if (!isUtf8(data)) return 'application/octet-stream'
  return (hasJsonData ?? isJson(data)) ? 'application/json' : 'text/plain; charset=utf-8'
}

/** Reads an HTTP message in binary mode. Values are bytes as Latin-1. Throws `InvalidEvent`. */
export function parseBinary(headers: Iterable<readonly [string, string]>, body: Buffer): CloudEvent {
  const attributes = new Map<string, string>()
  for (const [header, value] of headers) {
    if (header === 'ce-datacontenttype') throw new InvalidEvent(`${header} must be sent as content-type`)
    if (header === 'content-type') add(attributes, 'datacontenttype', value)
    else if (header.startsWith('ce-')) add(attributes, header.slice(3), decodeHeader(header, value))
  }
  return { attributes: requireComplete(attributes), data: body.length > 0 ? body : null }
}

/**
 * Some SDKs encode nothing. So a percent sign without two hexadecimal digits stands for itself, and a value
 * without escapes may be Latin-1, which the HTTP clients of JavaScript and Python send.
 */
function decodeHeader(header: string, value: string): string {
  const unquoted = /^".*"$/.test(value) ? value.slice(1, -1).replace(/\\(.)/g, '$1') : value
  const bytes = unquoted.replace(/%([\da-f]{2})/gi, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)))
  const text = textOf(Buffer.from(bytes, 'latin1')) ?? (bytes === unquoted ? bytes : undefined)
  if (text === undefined) throw new InvalidEvent(`${header} must be percent-encoded UTF-8`)
  return text
}

/** Reads an event in the JSON format. Throws `InvalidEvent`. */
export function parseStructured(bytes: Buffer): { attributes: Map<string, string>; data: Buffer | null } {
  const text = textOf(bytes)
  if (text === undefined || !text.trimStart().startsWith('{') || !isJson(bytes))
    throw new InvalidEvent('an event must be a JSON object in UTF-8')
  const attributes = new Map<string, string>()
  const payloads = new Map<string, string>()
  const parts = splitJson(text)
  let members = 0
  for (const quoted of parts) {
    // Members that are null do not count as attributes.
    if (++members > MEMBERS_MAX) throw new OversizedEvent(`an event may have at most ${MEMBERS_MAX} members`)
    const name: string = JSON.parse(quoted)
    const json = parts.next().value!
    if (name === 'data' || (name === 'data_base64' && json !== 'null')) payloads.set(name, json)
    else if (json !== 'null') add(attributes, name, attributeOf(name, json))
  }
  return { attributes: requireComplete(attributes), data: dataOf(payloads, attributes) }
}

function attributeOf(name: string, json: string): string {
  if (json.startsWith('"')) return JSON.parse(json)
  const isCore = REQUIRED.includes(name) || name === 'subject'
  const isInteger = /^-?\d+$/.test(json) && Number(json) === (Number(json) | 0)
  if (!isCore && (isInteger || json === 'true' || json === 'false')) return json
  throw new InvalidEvent(`${shown(name)} must be a string${isCore ? '' : ', a boolean or a 32-bit integer'}`)
}

function dataOf(payloads: ReadonlyMap<string, string>, attributes: Map<string, string>): Buffer | null {
  const [json, encoded] = [payloads.get('data'), payloads.get('data_base64')]
  if (encoded !== undefined) {
    if (json !== undefined && json !== 'null')
      throw new InvalidEvent('data and data_base64 are mutually exclusive')
    const text: unknown = JSON.parse(encoded)
    if (typeof text === 'string' && text.length % 4 === 0 && BASE64.test(text))
      return Buffer.from(text, 'base64')
    throw new InvalidEvent('data_base64 must be a base64 string with padding')
  }
  if (json === undefined) return null
  // Only the JSON format implies this type, so other formats must state it.
  if (!attributes.has('datacontenttype')) attributes.set('datacontenttype', 'application/json')
  if (JSON_TYPE.test(attributes.get('datacontenttype')!)) return Buffer.from(json)
  return json === 'null' ? null : Buffer.from(json.startsWith('"') ? JSON.parse(json) : json)
}

/**
 * Returns the events of a batch. Each is read in its turn, so the caller can pause. Throws `InvalidEvent`.
 */
export function parseBatch(bytes: Buffer): Iterable<CloudEvent> {
  const text = textOf(bytes)?.trim()
  if (!text?.startsWith('[') || !text.endsWith(']'))
    throw new InvalidEvent('a batch must be a JSON array in UTF-8')
  return splitJson(text).map(element => parseStructured(Buffer.from(element)))
}

/**
 * Yields the elements of an array, or the names and values of an object, as they were written. If the text is
 * no valid JSON, then neither is one of the parts.
 */
function* splitJson(json: string): Generator<string, undefined> {
  const text = json.trim()
  const end = text.length - 1
  let [start, depth, isInString] = [1, 0, false]
  for (let at = 1; at < end; at++) {
    const character = text[at]
    if (character === '"') isInString = !isInString
    else if (isInString) at += character === '\\' ? 1 : 0
    else if (character === '{' || character === '[') depth++
    else if (character === '}' || character === ']') depth--
    else if (depth === 0 && (character === ',' || (character === ':' && text[0] === '{'))) {
      yield text.slice(start, at).trim()
      start = at + 1
    }
  }
  const last = text.slice(start, end).trim()
  if (start > 1 || last !== '') yield last
}

function add(attributes: Map<string, string>, name: string, value: string): void {
  const fault = attributes.has(name) ? 'must occur only once' : faultOf(name, value)
  if (fault) throw new InvalidEvent(`${shown(name)} ${fault}`)
  if (attributes.set(name, value).size > ATTRIBUTES_MAX)
    throw new OversizedEvent(`an event may have at most ${ATTRIBUTES_MAX} attributes`)
}

function requireComplete(attributes: Map<string, string>): Map<string, string> {
  const missing = REQUIRED.find(name => !attributes.has(name))
  if (missing) throw new InvalidEvent(`${missing} is missing: a CloudEvent requires ${REQUIRED.join(', ')}`)
  return attributes
}

/** Returns what is wrong with an attribute, if anything. */
function faultOf(name: string, value: string): string | undefined {
  if (!NAME.test(name) || name === 'data') return 'is not a valid attribute name: use a to z and 0 to 9'
  if (FORBIDDEN.test(value)) return 'must not contain control characters'
  if (name === 'specversion' && value !== '1.0') return 'must be 1.0'
  if (name === 'time' && !isTime(value)) return 'must be a time such as 2030-01-31T12:00:00Z'
  if (name === 'datacontenttype' && !MEDIA_TYPE.test(value)) return 'must be a media type such as text/plain'
  if (name === 'dataschema' && !/^[a-z][a-z\d+.-]*:/i.test(value)) return 'must be an absolute URI'
  return value === '' && (REQUIRED.includes(name) || name === 'subject') ? 'must not be empty' : undefined
}

function isTime(text: string): boolean {
  // A day that its month lacks becomes one of the next month.
  return TIME.test(text) && new Date(text.slice(0, 10)).getUTCDate() === Number(text.slice(8, 10))
}

/** Returns whether a content type announces events, and not the data of one. */
export function isEnvelope(type: string | undefined): boolean {
  return type !== undefined && ENVELOPE_TYPE.test(type)
}

function textOf(bytes: Buffer): string | undefined {
  return isUtf8(bytes) ? bytes.toString() : undefined
}

function shown(name: string): string {
  return NAME.test(name) ? name : JSON.stringify(name.slice(0, 40))
}
