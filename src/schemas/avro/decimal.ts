/**
 * Converts between the bytes of a `decimal` and a number in JSON, without rounding.
 *
 * The bytes are the digits as an integer in two's complement. A value with more digits than its type allows
 * stays bytes, and so does every value of a type with more than `PRECISION_MAX` digits.
 *
 * Avro's JSON encoding has the bytes as a string, so `"12"` is 125.94 at a scale of 2, although its author
 * probably means 12. Such a string is refused. Bytes that spell a number are shown with a leading zero byte,
 * which changes the value for no reader, and which the encoder takes off again.
 */
import { type Json, JsonNumber } from '../../base/json/json-parser.ts'
import { logicalKeys } from './logical.ts'
import type { AvroType } from './model.ts'
import { doubleOf } from './numbers.ts'

/** The time to convert an integer grows faster than its length. */
const PRECISION_MAX = 100
const NUMERAL = /^[-+]?(\d+([.,]\d+)?|\.\d+)(e[-+]?\d+)?$/i

/** Returns undefined if the bytes are no value of a decimal type. */
export function decimalJson(type: AvroType, bytes: Buffer): JsonNumber | undefined {
  const digitsOfType = digitsOf(type)
  if (!digitsOfType || bytes.length === 0 || bytes.length > PRECISION_MAX) return undefined
  const { precision, scale } = digitsOfType
  const integer = BigInt.asIntN(8 * bytes.length, BigInt(`0x${bytes.toString('hex')}`))
  const digits = String(integer < 0n ? -integer : integer)
  if (digits.length > precision) return undefined
  const unsigned =
    scale === 0 ? digits : `${digits.slice(0, -scale) || 0}.${digits.padStart(scale, '0').slice(-scale)}`
  return new JsonNumber(integer < 0n ? `-${unsigned}` : unsigned)
}

/** Returns the bytes as characters, or undefined unless a decimal type holds the value exactly. */
export function decimalBytes(type: AvroType, value: Json): string | undefined {
  const digitsOfType = value instanceof JsonNumber && value.text.length <= 2 * PRECISION_MAX && digitsOf(type)
  if (!digitsOfType) return undefined
  const { precision, scale } = digitsOfType
  const [, sign, whole, fraction = ''] = /^(-?)(\d+)(?:\.(\d+))?$/.exec(value.text) ?? []
  if (whole === undefined || /[^0]/.test(fraction.slice(scale))) return undefined
  const magnitude = BigInt(whole + fraction.slice(0, scale).padEnd(scale, '0'))
  if (String(magnitude).length > precision) return undefined
  const integer = sign ? -magnitude : magnitude
  const size =
    type.kind === 'fixed' ? type.size : ((integer < 0n ? ~integer : integer).toString(2).length >> 3) + 1
  const hex = BigInt.asUintN(8 * size, integer).toString(16)
  return Buffer.from(hex.padStart(2 * size, '0'), 'hex').toString('latin1')
}

/**
 * Returns whether a string for a decimal type is most likely not meant as bytes, which is how Avro's JSON
 * encoding reads it: `"12.50"` would become 2112952865.76.
 */
export function isMistakenForBytes(type: AvroType, text: string): boolean {
  if (type.kind !== 'bytes' && type.kind !== 'fixed') return false
  const logicalType = type.properties.get('logicalType')
  if (logicalType !== 'decimal' && logicalType !== 'big-decimal') return false
  // Without padding, a digit is the only way to write some common values as bytes.
  if ((text.length > 1 || allowsPadding(type)) && NUMERAL.test(text)) return true
  return digitsOf(type) !== undefined && decimalJson(type, Buffer.from(text, 'latin1')) === undefined
}

/** Returns the string in JSON for some bytes of any type. */
export function padNumeral(type: AvroType, bytes: string): string {
  return spellsNumeral(type, bytes) ? `\0${bytes}` : bytes
}

/** The reverse of `padNumeral`. */
export function unpadNumeral(type: AvroType, text: string): string {
  return text.startsWith('\0') && spellsNumeral(type, text) ? text.slice(1) : text
}

function spellsNumeral(type: AvroType, text: string): boolean {
  return allowsPadding(type) && NUMERAL.test(text.replace(/^\0+/, ''))
}

function allowsPadding(type: AvroType): boolean {
  return (
    type.kind === 'bytes' && type.properties.get('logicalType') === 'decimal' && logicalKeys(type).length > 0
  )
}

export function digitsOf(type: AvroType): { precision: number; scale: number } | undefined {
  if (type.kind === 'union' || type.properties.get('logicalType') !== 'decimal') return undefined
  if (logicalKeys(type).length === 0 || (type.kind === 'fixed' && type.size > PRECISION_MAX)) return undefined
  const numberOf = (key: string) =>
    type.properties.has(key) ? doubleOf(type.properties.get(key) as JsonNumber) : 0
  const [precision, scale] = [numberOf('precision'), numberOf('scale')]
  return precision <= PRECISION_MAX ? { precision, scale } : undefined
}
