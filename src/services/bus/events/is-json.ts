/**
 * Checks the syntax of JSON without building its values. `JSON.parse` needs up to 30 times the size of a
 * hostile text in memory.
 *
 * Each function takes the position at which something begins, and returns the one after it, or `INVALID`.
 */
import { isUtf8 } from 'node:buffer'

const DEPTH_MAX = 1_000
/** No byte is at this position, so whatever is expected there is missing too. */
const INVALID = -1
const [QUOTE, BACKSLASH, COMMA, COLON, MINUS, PLUS, DOT, ZERO, NINE] = Buffer.from('"\\,:-+.09')
const [OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT, SMALL_E, CAPITAL_E, SMALL_U] =
  Buffer.from('[]{}eEu')
const ESCAPES = new Set(Buffer.from('"\\/bfnrt'))
const HEX_DIGITS = new Set(Buffer.from('0123456789abcdefABCDEF'))
const WORDS = ['true', 'false', 'null'].map(word => Buffer.from(word))

/** Returns whether the bytes are one JSON value in UTF-8, nested at most 1,000 deep. */
export function isJson(bytes: Buffer): boolean {
  return skipSpace(bytes, skipValue(bytes, skipSpace(bytes, 0), 0)) === bytes.length && isUtf8(bytes)
}

function skipValue(bytes: Buffer, at: number, depth: number): number {
  const first = bytes[at]
  if (first === QUOTE) return skipString(bytes, at)
  if (first === OPEN_ARRAY || first === OPEN_OBJECT) return skipContainer(bytes, at, depth + 1)
  if (first === MINUS || isDigit(first)) return skipNumber(bytes, at)
  const word = WORDS.find(letters => letters[0] === first)
  return word?.every((letter, index) => bytes[at + index] === letter) ? at + word.length : INVALID
}

function skipContainer(bytes: Buffer, start: number, depth: number): number {
  if (depth > DEPTH_MAX) return INVALID
  const closing = bytes[start] === OPEN_OBJECT ? CLOSE_OBJECT : CLOSE_ARRAY
  let at = skipSpace(bytes, start + 1)
  if (bytes[at] === closing) return at + 1
  for (; ; at = skipSpace(bytes, at + 1)) {
    if (closing === CLOSE_OBJECT) {
      at = skipSpace(bytes, skipString(bytes, at))
      if (bytes[at] !== COLON) return INVALID
      at = skipSpace(bytes, at + 1)
    }
    at = skipSpace(bytes, skipValue(bytes, at, depth))
    if (bytes[at] !== COMMA) return bytes[at] === closing ? at + 1 : INVALID
  }
}

function skipString(bytes: Buffer, start: number): number {
  if (bytes[start] !== QUOTE) return INVALID
  for (let at = start + 1; at < bytes.length && bytes[at]! >= 0x20; at++) {
    if (bytes[at] === QUOTE) return at + 1
    if (bytes[at] !== BACKSLASH || ESCAPES.has(bytes[++at]!)) continue
    if (bytes[at] !== SMALL_U) return INVALID
    for (let digit = 0; digit < 4; digit++) if (!HEX_DIGITS.has(bytes[++at]!)) return INVALID
  }
  return INVALID
}

function skipNumber(bytes: Buffer, start: number): number {
  let at = bytes[start] === MINUS ? start + 1 : start
  at = bytes[at] === ZERO ? at + 1 : skipDigits(bytes, at)
  if (bytes[at] === DOT) at = skipDigits(bytes, at + 1)
  if (bytes[at] !== SMALL_E && bytes[at] !== CAPITAL_E) return at
  return skipDigits(bytes, bytes[at + 1] === PLUS || bytes[at + 1] === MINUS ? at + 2 : at + 1)
}

function skipDigits(bytes: Buffer, start: number): number {
  let at = start
  while (isDigit(bytes[at])) at++
  return at > start ? at : INVALID
}

function skipSpace(bytes: Buffer, start: number): number {
  let at = start
  while (bytes[at] === 0x20 || bytes[at] === 0x0a || bytes[at] === 0x0d || bytes[at] === 0x09) at++
  return at
}

function isDigit(byte: number | undefined): boolean {
  return byte! >= ZERO! && byte! <= NINE!
}
