/**
 * Checks the arguments of programs that use the package, because TypeScript does not check all of them. An
 * error names the argument, and says what it must be.
 */
import { didYouMean } from './did-you-mean.ts'

/** A string, which is encoded as UTF-8, or raw bytes. */
export type Bytes = string | Uint8Array

/** Throws an error about an argument. `expected` follows the words "must be". */
export function rejectArgument(name: string, value: unknown, expected: string): never {
  throw new TypeError(`${name} is ${shown(value)}, but must be ${expected}`)
}

function shown(value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(value.slice(0, 100))
  if (typeof value === 'function') return 'a function'
  if (Array.isArray(value)) return 'an array'
  if (typeof value !== 'object' || value === null) return String(value)
  if (tagOf(value) !== 'Date') return 'an object'
  return Number.isNaN(Number(value)) ? 'an invalid Date' : 'a Date'
}

/** Unlike `instanceof`, this also knows the objects of another realm, such as jest's. */
function tagOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1)
}

export function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/** Returns text or bytes as a buffer, which shares the memory of the bytes. */
export function requireBytes(bytes: Bytes, name: string, expected = 'a string or a Uint8Array'): Buffer {
  if (typeof bytes === 'string') return Buffer.from(bytes)
  // A test runner such as jest may have a class `Uint8Array` of its own.
  if ((bytes as Uint8Array | null | undefined)?.[Symbol.toStringTag] !== 'Uint8Array')
    rejectArgument(name, bytes, expected)
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
}

export function requireInteger(name: string, value: number, min = 0, max = Number.MAX_SAFE_INTEGER): void {
  if (Number.isInteger(value) && value >= min && value <= max) return
  rejectArgument(
    name,
    value,
    `a whole number from ${min}${max < Number.MAX_SAFE_INTEGER ? ` to ${max}` : ''}`,
  )
}

/** Throws if `options` is no object, or has an option that `caller` does not know. */
export function requireOptions<T extends object>(
  options: T,
  known: readonly (keyof T & string)[],
  caller: string,
): void {
  // A Date or a Map has no keys, and would pass for an empty object.
  if (!isObject(options) || /^(Date|Map|Set|Promise)$/.test(tagOf(options)))
    rejectArgument(`the last argument of ${caller}`, options, `an object with ${formatChoices(known)}`)
  for (const name of Object.keys(options)) {
    if (known.some(one => one === name)) continue
    throw new TypeError(`${name} is not an option of ${caller}${didYouMean(name, known)}`)
  }
}

/** Returns names as they are written in a sentence: `a`, `a or b`, `a, b or c`. */
export function formatChoices(names: readonly string[]): string {
  return [names.slice(0, -1).join(', '), ...names.slice(-1)].filter(part => part !== '').join(' or ')
}
