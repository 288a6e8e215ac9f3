/**
 * Encodings, which translate keys and values between JavaScript and bytes.
 *
 * A store sorts its entries by the bytes of their keys. So the encoding of the keys determines the order:
 * `text` sorts by code points, `number` by size, and `tuple` by the first part, then by the second, and so
 * on.
 *
 * ```txt
 *  tuple(text, number)   ['ab', 1]   61 62  00 01  bf f0 00 00 00 00 00 00
 *                                    text   end    number
 * ```
 */
import { rejectArgument } from '../base/arguments.ts'
import { escapeZeros, unescapeZeros } from '../storage/engine/key-escapes.ts'

/**
 * Converts values of one type to and from bytes.
 *
 * @example
 * ```ts
 * import { type Encoding, number } from 'loggerhead/store'
 *
 * const date: Encoding<Date> = {
 *   byteLength: 8,
 *   encode: value => number.encode(value.getTime()),
 *   decode: bytes => new Date(number.decode(bytes)),
 * }
 * ```
 */
export interface Encoding<T> {
  encode(value: T): Uint8Array
  /** The buffer is not reused, so the result can keep a reference to it. */
  decode(bytes: Buffer): T
  /** The length of every encoded value in bytes, or undefined if it varies. */
  readonly byteLength?: number
  /** Returns the bytes that all keys with this prefix start with. The default is `encode`. */
  encodePrefix?(prefix: PrefixOf<T>): Uint8Array
}

/** The type of a key prefix: the leading parts of a tuple, or otherwise a value of the key's own type. */
export type PrefixOf<K> = K extends readonly unknown[] ? FirstParts<K> : K

type FirstParts<K extends readonly unknown[]> = K extends readonly [infer First, ...infer Rest]
  ? readonly [] | readonly [First, ...FirstParts<Rest>]
  : readonly []

/** The name under which a store records an encoding. That of a tuple is the list of its parts. */
export type EncodingName = 'text' | 'bytes' | 'number' | 'json' | 'custom' | readonly EncodingName[]

/** Encodes strings as UTF-8. */
export const text: Encoding<string> = {
  encode(value) {
    if (typeof value !== 'string')
      rejectArgument('the key or value', value, 'a string, unless the store uses another encoding')
    // Different strings with unpaired surrogates would get the same bytes.
    if (!value.isWellFormed())
      throw new TypeError('the text has an unpaired surrogate, which UTF-8 cannot encode')
    return Buffer.from(value)
  },
  decode(encoded) {
    const decoded = encoded.toString()
    // Bytes that are not UTF-8 become the replacement character.
    if (decoded.includes('\ufffd') && !encoded.equals(Buffer.from(decoded))) refuseBytes(encoded)
    return decoded
  },
}

/** Stores buffers unchanged. */
export const bytes: Encoding<Buffer> = {
  encode(value) {
    if (!ArrayBuffer.isView(value)) rejectArgument('the key or value', value, 'a Buffer')
    return value
  },
  decode: value => value,
}

/**
 * Returns an encoding that stores values as JSON. Avoid it for keys, because JSON does not sort usefully.
 *
 * @example
 * ```ts
 * import { json, openStore } from 'loggerhead/store'
 *
 * await using users = await openStore('data/users', { values: json<{ name: string }>() })
 * await users.put('u-1', { name: 'Ann' })
 * ```
 */
export function json<T = unknown>(): Encoding<T> {
  return named<T>('json', {
    encode(value) {
      const encoded = JSON.stringify(value)
      if (encoded === undefined) throw new TypeError(`JSON cannot represent ${String(value)}`)
      return Buffer.from(encoded)
    },
    decode: value => JSON.parse(value.toString()) as T,
  })
}

/** Encodes numbers, including fractions and negative numbers, so that they sort numerically. */
export const number: Encoding<number> = {
  byteLength: 8,
  encode(value) {
    if (typeof value !== 'number' || Number.isNaN(value))
      throw new TypeError(`${String(value)} is not a number`)
    const encoded = Buffer.allocUnsafe(8)
    encoded.writeDoubleBE(value + 0) // −0 becomes 0
    // The bytes of positive numbers are already in order, but come after the sign. Those of negative numbers
    // are in reverse order.
    if (encoded[0]! < 0x80) encoded[0]! |= 0x80
    else for (let i = 0; i < 8; i++) encoded[i]! ^= 0xff
    return encoded
  },
  decode(encoded) {
    if (encoded.length !== 8) refuseBytes(encoded)
    const plain = Buffer.from(encoded)
    if (plain[0]! >= 0x80) plain[0]! &= 0x7f
    else for (let i = 0; i < 8; i++) plain[i]! ^= 0xff
    return plain.readDoubleBE()
  },
}

type ValuesOf<Parts extends readonly Encoding<unknown>[]> = {
  -readonly [Index in keyof Parts]: Parts[Index] extends Encoding<infer Part> ? Part : never
}

/**
 * Returns an encoding for keys with several parts, such as `['orders', 17]`. You can then use the leading
 * parts as the prefix of a range.
 *
 * @example
 * ```ts
 * import { number, openStore, text, tuple } from 'loggerhead/store'
 *
 * await using orders = await openStore('data/orders', { keys: tuple(text, number) })
 * await orders.put(['ann', 17], 'tea')
 * for await (const [[, id], item] of orders.entries({ prefix: ['ann'] })) console.log(id, item)
 * ```
 */
export function tuple<const Parts extends readonly Encoding<unknown>[]>(
  ...parts: Parts
): Encoding<ValuesOf<Parts>> {
  const encodings = parts as readonly Encoding<unknown>[]
  const encodeParts = (values: readonly unknown[]) =>
    Buffer.concat(values.map((value, i) => delimited(encodings[i]!, encodings[i]!.encode(value))))
  return named<ValuesOf<Parts>>(encodings.map(nameOf), {
    encode(values) {
      if (!Array.isArray(values) || values.length !== parts.length)
        throw new TypeError(`a key must be an array of ${parts.length} parts`)
      return encodeParts(values)
    },
    encodePrefix(values) {
      const given = values as readonly unknown[]
      if (!Array.isArray(given) || given.length > parts.length)
        throw new TypeError(`a prefix must be an array of at most ${parts.length} parts`)
      return encodeParts(given)
    },
    decode(encoded) {
      let at = 0
      return encodings.map(encoding => {
        const { byteLength } = encoding
        const end = byteLength === undefined ? encoded.indexOf(END, at) : at + byteLength
        if (end < at || end > encoded.length) refuseBytes(encoded)
        const part = encoded.subarray(at, end)
        at = byteLength === undefined ? end + END.length : end
        return encoding.decode(byteLength === undefined ? unescapeZeros(part) : part)
      }) as ValuesOf<Parts>
    },
  })
}

/** A property would also name a custom encoding that is made by spreading a built-in one. */
const names = new WeakMap<object, EncodingName>([
  [text, 'text'],
  [bytes, 'bytes'],
  [number, 'number'],
])

function named<T>(name: EncodingName, encoding: Encoding<T>): Encoding<T> {
  names.set(encoding, name)
  return encoding
}

export function nameOf(encoding: object): EncodingName {
  return names.get(encoding) ?? 'custom'
}

/** Returns the encoding with a name, or undefined if it or one of its parts is a custom one. */
export function findBuiltIn(name: EncodingName): Encoding<unknown> | undefined {
  if (typeof name === 'string') return { text, bytes, number, json: json(), custom: undefined }[name]
  const parts = name.map(findBuiltIn)
  return parts.every(part => part !== undefined) ? tuple(...parts) : undefined
}

/**
 * The end of a part with variable length. It comes before everything that can follow in a longer part, so
 * that `['a', …]` comes before `['ab', …]`.
 */
const END = Buffer.of(0, 1)

function delimited({ byteLength }: Encoding<unknown>, part: Uint8Array): Uint8Array {
  return byteLength === undefined ? Buffer.concat([escapeZeros(part), END]) : part
}

/** Throws an error about an encoding that another one must have written. */
function refuseBytes(encoded: Buffer): never {
  const start = encoded.toString('hex', 0, 32)
  throw new TypeError(
    `0x${start} was written with a different encoding: open the store with its original encodings`,
  )
}

export function requireEncoding(name: string, encoding: Partial<Encoding<unknown>>): void {
  const { encode, decode } = encoding ?? {}
  if (typeof encode === 'function' && typeof decode === 'function') return
  rejectArgument(name, encoding, 'an encoding, such as text or json()')
}
