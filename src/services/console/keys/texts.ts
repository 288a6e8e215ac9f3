/**
 * Turns keys and values, which may be any bytes, into texts of a limited size for the API.
 *
 * Invariant: `parseKey(formatKey(key))` is the key. So the text of a key is also its address.
 */
import { isUtf8 } from 'node:buffer'
import * as v from 'valibot'

/** A key is part of the address of a page, and a browser sends only some kilobytes of an address. */
export const KEY_BYTES_SHOWN = 1_024

/** Matches, in Latin-1, what may be a character of UTF-8, and each other byte that is not plain ASCII. */
const NOT_PLAIN = /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[^ -[\]-~]/g
const INVISIBLE = /[\p{C}\p{Zl}\p{Zp}]/u
/** The control characters that a text field would lose or hide. */
const CONTROL = /[^\P{Cc}\t\n]/u

/** The input for a key, or for its beginning. */
export const keyInput = v.pipe(
  v.string(),
  v.maxLength(4 * KEY_BYTES_SHOWN),
  v.check(
    text => parseKey(text).length <= KEY_BYTES_SHOWN,
    `the console supports keys of up to ${KEY_BYTES_SHOWN} bytes`,
  ),
  v.description('UTF-8, with \\xNN for arbitrary bytes.'),
)

/** Returns a key in UTF-8. A backslash, and each byte that is not part of a visible character, is `\xNN`. */
export function formatKey(key: Buffer): string {
  return key.toString('latin1').replace(NOT_PLAIN, match => {
    const bytes = Buffer.from(match, 'latin1')
    const isVisible = bytes.length > 1 && isUtf8(bytes) && !INVISIBLE.test(bytes.toString())
    return isVisible ? bytes.toString() : bytes.toString('hex').replace(/../g, '\\x$&')
  })
}

export function parseKey(text: string): Buffer {
  const parts = text.split(/\\x([\da-f]{2})/i)
  return Buffer.concat(parts.map((part, at) => Buffer.from(part, at % 2 === 0 ? 'utf8' : 'hex')))
}

/** Returns a key for a list. One that is cut cannot be opened. */
export function describeKey(key: Buffer): { key: string; isCut: boolean } {
  return { key: formatKey(key.subarray(0, KEY_BYTES_SHOWN)), isCut: key.length > KEY_BYTES_SHOWN }
}

/** Returns the beginning of a value: as it is if it is a text, and otherwise in hexadecimal digits. */
export function describeValue(value: Buffer, bytesMax = 120) {
  let end = Math.min(value.length, bytesMax)
  // The cut must not divide a character.
  for (let steps = 0; steps < 3 && end < value.length && value[end]! >> 6 === 2; steps++) end--
  const shown = value.subarray(0, end)
  const encoding = isUtf8(shown) && !CONTROL.test(shown.toString()) ? ('utf8' as const) : ('hex' as const)
  return { text: shown.toString(encoding), encoding, bytes: value.length, isCut: end < value.length }
}

/** Returns the id of a lease as etcdctl prints it. As a number in JSON, it would lose digits. */
export function formatLease(id: bigint): string {
  return id < 0n ? `-${(-id).toString(16)}` : id.toString(16).padStart(16, '0')
}
