/**
 * Describes a record for people. Its contents are texts, so that no reader rounds their numbers. Whatever the
 * record is, each of its key, its value and its headers is cut after 64 KiB.
 */
import { isJsonObject, type Json, JsonError, parseLosslessJson } from '../../base/json/json-parser.ts'
import type { BatchRecord } from '../../protocol/record.ts'
import type { SchemaType } from '../../schemas/format.ts'
import type { RecordPart } from '../../schemas/wire-format.ts'
import { type DeadLetter, parseDeadLetter } from './dead-letter.ts'
import type { RecordCodec } from './record-codec.ts'
import { utf8Of } from './record-json.ts'

/** `schema` is like `auto`, but says why a key or a value was not decoded. */
export type DisplayFormat = 'auto' | 'text' | 'json' | 'hex' | 'schema'

export interface ShownBytes {
  readonly format: 'text' | 'json' | 'hex'
  readonly text: string
  /** The size in the record. */
  readonly bytes: number
  readonly isCut: boolean
  readonly schema?: { readonly type: SchemaType; readonly id: number | string } | undefined
  /** A sentence that says why the bytes are not shown as they seem to be meant. */
  readonly problem?: string
}

export interface ShownRecord {
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
  readonly isAborted?: boolean
  readonly key: ShownBytes | null
  readonly value: ShownBytes | null
  /** The first of the `headerCount` headers. */
  readonly headers: readonly { readonly key: ShownBytes; readonly value: ShownBytes | null }[]
  readonly headerCount: number
  /** The attributes of a CloudEvent, in binary or in structured mode. */
  readonly event: Partial<Record<(typeof ATTRIBUTES)[number], string>> | undefined
  readonly letter:
    | Pick<DeadLetter, 'writer' | 'topic' | 'topicId' | 'partition' | 'offset' | 'reason'>
    | undefined
}

const LENGTH_MAX = 64 << 10
const HEADERS_MAX = 100
const FIELD_LENGTH_MAX = 500
const ATTRIBUTES = ['specversion', 'type', 'source', 'id', 'subject', 'time'] as const
/** Control characters that no text has. The colours of a log line begin with an escape. */
const BINARY = /[\0-\x08\x0e-\x1a\x1c-\x1f]/

export function showRecord(
  record: BatchRecord & { partition: number; headerCount: number },
  formats: Record<RecordPart, DisplayFormat>,
  codec: RecordCodec,
): ShownRecord {
  const { partition, offset, timestamp, headerCount } = record
  const key = showPart(record, 'key', formats.key, codec)
  const value = showPart(record, 'value', formats.value, codec)
  const headers = showHeaders(record)
  const letter = parseDeadLetter(record)
  const shown = { partition, offset, timestamp, key, value, headers, headerCount }
  return {
    ...shown,
    event: eventOf(shown),
    letter: letter && {
      writer: letter.writer,
      topic: letter.topic.slice(0, FIELD_LENGTH_MAX),
      topicId: letter.topicId?.slice(0, FIELD_LENGTH_MAX),
      partition: letter.partition,
      offset: letter.offset,
      reason: letter.reason?.slice(0, FIELD_LENGTH_MAX),
    },
  }
}

/** Returns a key or a value in a format. Without a limit, nothing is cut. */
export function showPart(
  record: BatchRecord,
  part: RecordPart,
  format: DisplayFormat,
  codec: RecordCodec,
  lengthMax = LENGTH_MAX,
): ShownBytes | null {
  const bytes = record[part]
  if (bytes === null) return null
  if (format !== 'auto' && format !== 'schema') return showBytes(bytes, lengthMax, format)
  const decoded =
    codec.decode(record, part) ?? (format === 'schema' ? { fault: 'has no schema id' } : undefined)
  if (!decoded) return showBytes(bytes, lengthMax)
  if ('fault' in decoded)
    return {
      ...showBytes(bytes, lengthMax),
      problem: `the ${part} ${decoded.fault.slice(0, FIELD_LENGTH_MAX)}`,
    }
  const { json, schema } = decoded
  return {
    format: 'json',
    text: json.slice(0, lengthMax),
    bytes: bytes.length,
    isCut: json.length > lengthMax,
    schema,
  }
}

function showBytes(bytes: Buffer, lengthMax: number, demanded?: ShownBytes['format']): ShownBytes {
  const start = bytes.subarray(0, lengthMax)
  const isCut = bytes.length > lengthMax
  const text = start.toString()
  const isBinary = () => BINARY.test(text) || utf8Of(bytes) === undefined
  const isJson = () => /^\s*[{[]/.test(text) && (isCut || jsonOf(text) !== undefined)
  const format = demanded ?? (isBinary() ? 'hex' : isJson() ? 'json' : 'text')
  return { format, text: format === 'hex' ? start.toString('hex') : text, bytes: bytes.length, isCut }
}

function showHeaders({ headers }: BatchRecord): ShownRecord['headers'] {
  const shown = headers.slice(0, HEADERS_MAX)
  const sizes = shown.flatMap(({ key, value }) => [key.length, value?.length ?? 0])
  const fit = sizes.reduce((sum, size) => sum + size, 0) <= LENGTH_MAX
  const lengthMax = fit ? LENGTH_MAX : Math.floor(LENGTH_MAX / sizes.length)
  return shown.map(({ key, value }) => ({
    key: showBytes(key, lengthMax),
    value: value && showBytes(value, lengthMax),
  }))
}

function eventOf({ headers, value }: Pick<ShownRecord, 'headers' | 'value'>): ShownRecord['event'] {
  const envelope =
    value?.format === 'json' && value.text.includes('"specversion"') ? jsonOf(value.text) : undefined
  const attributes = ATTRIBUTES.flatMap(name => {
    const header = headers.findLast(({ key }) => key.text === `ce_${name}`)
    const found = header?.value?.text ?? (isJsonObject(envelope) ? envelope.get(name) : undefined)
    return typeof found === 'string' ? [[name, found.slice(0, FIELD_LENGTH_MAX)]] : []
  })
  const event: ShownRecord['event'] = Object.fromEntries(attributes)
  return event?.specversion && event.type ? event : undefined
}

function jsonOf(text: string): Json | undefined {
  try {
    return parseLosslessJson(text, { allowsDuplicates: true })
  } catch (error) {
    if (error instanceof JsonError) return undefined
    throw error
  }
}
