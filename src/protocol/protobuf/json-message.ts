/**
 * Reads and writes messages of Protocol Buffers as JSON, by the rules of its specification
 * (https://protobuf.dev/programming-guides/json).
 *
 * - Fields have their names of the `.proto` file. Those in camelCase are accepted, too.
 * - Bytes are base64. Integers of 64 bits are strings, and may come as numbers. Enums have names, and may
 *   come as numbers.
 * - Defaults are not written. Unknown fields and unknown names of enums are ignored.
 */
import { isJsonArray, isJsonObject, type Json, JsonError, JsonNumber } from '../../base/json/json-parser.ts'
import {
  completeMessage,
  type DecodedMessage,
  decodeStored,
  type EncodableMessage,
  encodeMessage,
  type ProtobufField,
  type ProtobufFields,
} from './protobuf-message.ts'

interface Names {
  /** Name in the `.proto` file. */
  readonly name: string
  readonly camelCase: string
}
const known = new WeakMap<ProtobufFields, ReadonlyMap<string, Names>>()

/** Returns the name of a field in the `.proto` file. */
export function fieldNameOf(property: string, { json }: ProtobufField): string {
  return json?.name ?? property.replace(/[A-Z]/g, letter => `_${letter.toLowerCase()}`)
}

function namesOf(fields: ProtobufFields): ReadonlyMap<string, Names> {
  const found = known.get(fields)
  if (found) return found
  const names = new Map(
    Object.entries(fields).map(([property, field]) => {
      const name = fieldNameOf(property, field)
      return [property, { name, camelCase: name.replace(/_([a-z])/g, (_, letter) => letter.toUpperCase()) }]
    }),
  )
  known.set(fields, names)
  return names
}

/** Returns a message as `decodeMessage` does. Throws `JsonError` if a value has the wrong type. */
export function protobufFromJson<F extends ProtobufFields>(fields: F, json: Json): DecodedMessage<F> {
  return completeMessage(fields, readMembers(fields, json) as Partial<DecodedMessage<F>>)
}

function readMembers(fields: ProtobufFields, json: Json): Record<string, unknown> {
  if (!isJsonObject(json)) throw new JsonError(`unexpected token ${show(json)}`)
  const message: Record<string, unknown> = {}
  for (const [property, { name, camelCase }] of namesOf(fields)) {
    const value = json.get(name) ?? json.get(camelCase)
    if (value === undefined || value === null) continue
    if (name !== camelCase && json.has(name) && json.has(camelCase))
      throw new JsonError(`duplicate field "${name}"`)
    const field = fields[property]!
    const read = readField(field, value, name)
    if (read !== undefined) message[property] = read
  }
  return message
}

function readField(field: ProtobufField, json: Json, name: string): unknown {
  if (!field.isRepeated) return readValue(field, json, name)
  if (!isJsonArray(json)) throw new JsonError(`unexpected token ${show(json)}`)
  return json.map(one => readValue(field, one, name)).filter(one => one !== undefined)
}

/** Returns a value, or undefined if it is to be ignored. */
function readValue({ kind, fields, json: options }: ProtobufField, json: Json, name: string): unknown {
  const refuse = () => new JsonError(`invalid value for field ${name}: ${show(json)}`)
  switch (kind) {
    case 'int64': {
      if (options?.values && typeof json === 'string') return options.values[json]
      const value = integerOf(json)
      if (value === undefined || BigInt.asIntN(options?.values ? 32 : 64, value) !== value) throw refuse()
      return Number(value)
    }
    case 'id64':
    case 'unsignedId64': {
      const value = integerOf(json)
      const fit = kind === 'id64' ? BigInt.asIntN : BigInt.asUintN
      if (value === undefined || fit(64, value) !== value) throw refuse()
      return value
    }
    case 'bool':
      if (typeof json !== 'boolean') throw refuse()
      return json
    case 'string':
      if (typeof json !== 'string') throw refuse()
      return json
    case 'bytes':
      if (typeof json !== 'string' || !isBase64(json)) throw refuse()
      return Buffer.from(json, 'base64')
    case 'message':
      return protobufFromJson(fields!, json)
    case 'encoded': {
      const inner = withoutEncodedFields(innerOf(options?.fields))
      return encodeMessage(inner, protobufFromJson(inner, json))
    }
  }
}

const expandedSchemas = new WeakMap<ProtobufFields, ProtobufFields>()

/**
 * Returns a schema with the same encoding, whose `encoded` fields are ordinary messages. With it, a deep
 * message is encoded once, and not copied at each of its levels.
 */
function withoutEncodedFields(fields: ProtobufFields): ProtobufFields {
  const found = expandedSchemas.get(fields)
  if (found) return found
  const expanded: Record<string, ProtobufField> = {}
  expandedSchemas.set(fields, expanded)
  for (const [name, field] of Object.entries(fields)) {
    const inner = field.fields ?? field.json?.fields?.()
    expanded[name] = inner ? { ...field, kind: 'message', fields: withoutEncodedFields(inner) } : field
  }
  return expanded
}

/** Returns an integer with all its digits, or undefined. It may be a string, and may have an exponent. */
function integerOf(json: Json): bigint | undefined {
  const text = json instanceof JsonNumber ? json.text : json
  if (typeof text !== 'string' || text.length > 40) return undefined
  const [, whole, fraction = '', exponent = 0] =
    /^(-?\d+)(?:\.(\d+))?(?:[eE]([+-]?\d{1,2}))?$/.exec(text) ?? []
  if (whole === undefined) return undefined
  const digits = BigInt(whole + fraction)
  const shift = BigInt(Number(exponent) - fraction.length)
  if (shift >= 0n) return digits * 10n ** shift
  return digits % 10n ** -shift === 0n ? digits / 10n ** -shift : undefined
}

/** Returns whether a text is base64 with one of both alphabets. The padding may be missing. */
function isBase64(text: string): boolean {
  const length = text.replace(/={1,2}$/, '').length
  return (
    /^[\w+/-]*={0,2}$/.test(text) && length % 4 !== 1 && (length === text.length || text.length % 4 === 0)
  )
}

/** Returns a message as an object for `JSON.stringify`. */
export function protobufToJson<F extends ProtobufFields>(
  fields: F,
  message: EncodableMessage<F>,
): Record<string, unknown> {
  const json: Record<string, unknown> = {}
  for (const [property, { name }] of namesOf(fields)) {
    const value = (message as Readonly<Record<string, unknown>>)[property]
    if (value === undefined) continue
    const field = fields[property]!
    if (!field.isRepeated) {
      if (!isDefault(field, value)) json[name] = writeValue(field, value)
    } else if ((value as readonly unknown[]).length > 0)
      json[name] = (value as readonly unknown[]).map(one => writeValue(field, one))
  }
  return json
}

function isDefault({ kind }: ProtobufField, value: unknown): boolean {
  return !value || (kind === 'bytes' && (value as Uint8Array).length === 0)
}

function writeValue({ kind, fields, json: options }: ProtobufField, value: unknown): unknown {
  switch (kind) {
    case 'int64':
      if (options?.values) return nameOf(options.values, value as number)
      return options?.isUint32 ? value : String(value)
    case 'id64':
    case 'unsignedId64':
      return String(value)
    case 'bool':
    case 'string':
      return value
    case 'bytes':
      return Buffer.from(value as Uint8Array).toString('base64')
    case 'message':
      return protobufToJson(fields!, value as EncodableMessage<ProtobufFields>)
    case 'encoded': {
      const inner = innerOf(options?.fields)
      return protobufToJson(inner, decodeStored(inner, Buffer.from(value as Uint8Array)))
    }
  }
}

function nameOf(values: Readonly<Record<string, number>>, value: number): string | number {
  return Object.keys(values).find(name => values[name] === value) ?? value
}

function innerOf(fields: (() => ProtobufFields) | undefined): ProtobufFields {
  if (!fields) throw new Error('the schema does not say what an encoded field contains')
  return fields()
}

/** Returns the beginning of a value, for an error message. */
function show(json: Json): string {
  if (isJsonObject(json)) return '{'
  if (isJsonArray(json)) return '['
  return json instanceof JsonNumber ? json.text.slice(0, 100) : JSON.stringify(json).slice(0, 100)
}
