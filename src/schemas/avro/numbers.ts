/**
 * Reads and spells the numbers of JSON as Avro's library for Java does, because stored texts come from it.
 *
 * An integer keeps all its digits. Any other number becomes a double: `0.10` is `0.1`, and `1e7` is `1.0E7`.
 */
import { isJsonArray, isJsonObject, type Json, JsonNumber } from '../../base/json/json-parser.ts'

const INTEGER = /^-?\d+$/

export function isInteger(value: Json | undefined): value is JsonNumber {
  return value instanceof JsonNumber && INTEGER.test(value.text)
}

export function isInt(value: Json | undefined): value is JsonNumber {
  return isInteger(value) && Number(value.text) === (Number(value.text) | 0)
}

export function isLong(value: Json | undefined): value is JsonNumber {
  if (!isInteger(value) || value.text.length > 20) return false
  return value.text.length < 19 || BigInt.asIntN(64, BigInt(value.text)) === BigInt(value.text)
}

/** Returns whether a value has an integer that needs more than 64 bits. */
export function hasHugeInteger(value: Json): boolean {
  if (isJsonArray(value)) return value.some(hasHugeInteger)
  if (isJsonObject(value)) return [...value.values()].some(hasHugeInteger)
  return isInteger(value) && !isLong(value)
}

/** Returns the value of a number, also of one that `javaDouble` has put in quotes. */
export function doubleOf({ text }: JsonNumber): number {
  return Number(text[0] === '"' ? text.slice(1, -1) : text)
}

/** Returns the spelling of `Double.toString`. JSON lacks NaN and the infinities, so these are in quotes. */
export function javaDouble(value: number): JsonNumber {
  if (!Number.isFinite(value)) return new JsonNumber(`"${value}"`)
  if (Object.is(value, -0)) return new JsonNumber('-0.0')
  const withFraction = (digits: string) => (digits.includes('.') ? digits : `${digits}.0`)
  const size = Math.abs(value)
  if (size === 0 || (size >= 1e-3 && size < 1e7)) return new JsonNumber(withFraction(String(value)))
  // Java prints at least two digits, so the smallest double is 4.9E-324 there.
  const shortest = value.toExponential()
  const [digits, exponent] = (shortest.includes('.') ? shortest : value.toExponential(1)).split('e')
  return new JsonNumber(`${digits}E${Number(exponent)}`)
}

/** Returns the number with the fewest digits that is the same float as `value`: 0.1 for 0.10000000149. */
export function shortestFloat(value: number): number {
  const float = Math.fround(value)
  if (float === 0) return float
  for (let digits = 2; digits <= 9; digits++) {
    const rounded = Number(float.toPrecision(digits))
    if (Math.fround(rounded) === float) return rounded
  }
  return float
}

/** Returns a value in which all numbers have Java's spelling. */
export function withJavaNumbers(value: Json): Json {
  if (isJsonArray(value)) return value.map(withJavaNumbers)
  if (isJsonObject(value))
    return new Map(Array.from(value, ([key, member]) => [key, withJavaNumbers(member)]))
  if (!(value instanceof JsonNumber)) return value
  if (!INTEGER.test(value.text)) return javaDouble(doubleOf(value))
  return value.text === '-0' ? new JsonNumber('0') : value
}
