/**
 * Turns the arguments, results and errors of calls into JSON, and back. The other side may be another version
 * of Node, or Bun, so the format of V8 would not do.
 *
 * A value that JSON lacks becomes an object with the key `$`:
 *
 *     { "$": "bytes", "is": "dGVh" }     { "$": "bigint", "is": "7" }     { "$": "number", "is": "NaN" }
 *     { "$": "undefined" }               { "$": "object", "is": { … } }   for one that has a key `$` itself
 */
import { requireBytes } from '../../base/arguments.ts'
import { KvError, type KvErrorName } from '../../kv/errors.ts'
import { type ErrorName, KafkaError } from '../../protocol/errors.ts'

type Fields = Readonly<Record<string, unknown>>

/** Returns a value as JSON can hold it. As in JSON, `toJSON` is called, and functions are lost. */
export function encodeValue(value: unknown): unknown {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return value
  if (typeof value === 'number') return Number.isFinite(value) ? value : { $: 'number', is: `${value}` }
  if (typeof value === 'bigint') return { $: 'bigint', is: `${value}` }
  if (typeof value !== 'object') return { $: 'undefined' }
  if (Array.isArray(value)) return Array.from(value, encodeValue)
  if ((value as Uint8Array)[Symbol.toStringTag] === 'Uint8Array')
    return { $: 'bytes', is: requireBytes(value as Uint8Array, 'bytes').toString('base64') }
  const { toJSON } = value as Fields
  if (typeof toJSON === 'function') return encodeValue(toJSON.call(value))
  const fields = mapFields(value as Fields, encodeValue)
  return Object.hasOwn(fields, '$') ? { $: 'object', is: fields } : fields
}

export function decodeValue(encoded: unknown): unknown {
  if (typeof encoded !== 'object' || encoded === null) return encoded
  if (Array.isArray(encoded)) return encoded.map(decodeValue)
  const { $: type, is } = encoded as Fields
  switch (type) {
    case undefined:
      return mapFields(encoded as Fields, decodeValue)
    case 'object':
      return mapFields(is as Fields, decodeValue)
    case 'bytes':
      return Buffer.from(is as string, 'base64')
    case 'bigint':
      return BigInt(is as string)
    case 'number':
      return Number(is)
    default:
      return undefined
  }
}

function mapFields(fields: Fields, convert: (value: unknown) => unknown): Fields {
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, convert(value)]))
}

/** An error with its own fields, such as `code`. */
export interface EncodedError {
  readonly name: string
  readonly message: string
  readonly fields: unknown
}

export function encodeError(error: unknown): EncodedError {
  if (!Error.isError(error)) return { name: 'Error', message: String(error), fields: {} }
  return { name: error.name, message: error.message, fields: encodeValue({ ...error }) }
}

/** Returns the error with its class, if programs can name that class. Otherwise only its name is kept. */
export function decodeError({ name, message, fields: encoded }: EncodedError): Error {
  const fields = decodeValue(encoded) as Fields
  if (name === 'KafkaError') return new KafkaError(fields.error as ErrorName, message)
  if (name === 'KvError') return new KvError(fields.error as KvErrorName, fields.detail as string | undefined)
  const Class = [TypeError, RangeError, SyntaxError].find(one => one.name === name)
  return Object.assign(new (Class ?? Error)(message), fields, Class ? {} : { name })
}
