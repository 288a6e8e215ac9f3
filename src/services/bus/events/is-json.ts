/**
 * Checks the syntax of JSON without building its values. `JSON.parse` needs up to 30 times the size of a
 * hostile text in memory.
 *
 * Each `skip` function takes the position at which something begins, and returns the one after it, or
 * `INVALID`.
 */

import { isUtf8 } from 'node:buffer'
import type { TurnBudget } from '../../../base/clock.ts'

const DEPTH_MAX = 1_000
const STEP_BYTES = 256 << 10
/** No byte is at this position, so whatever is expected there is missing too. */
const INVALID = -1
const [QUOTE, BACKSLASH, COMMA, COLON, MINUS, PLUS, DOT, ZERO, NINE] = Buffer.from('"\\,:-+.09')
const [OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT, SMALL_E, CAPITAL_E, SMALL_U] =
  Buffer.from('[]{}eEu')
const ESCAPES = tableOf('"\\/bfnrt')
const HEX_DIGITS = tableOf('0123456789abcdefABCDEF')
const WORDS = ['true', 'false', 'null'].map(word => Buffer.from(word))

/** Returns whether the bytes are one JSON value in UTF-8, nested at most 1,000 deep. */
export function isJson(bytes: Buffer): boolean {
  return new JsonChecker(bytes).advance(Infinity)!
}

/** Does the same as `isJson`, with pauses between values. */
export async function isJsonInSteps(bytes: Buffer, budget: Pick<TurnBudget, 'pause'>): Promise<boolean> {
  for (const checker = new JsonChecker(bytes); ; ) {
    await budget.pause()
    const verdict = checker.advance(STEP_BYTES)
    if (verdict !== undefined) return verdict
  }
}

class JsonChecker {
  readonly #bytes: Buffer
  /** The closing bracket of each open container. */
  readonly #closings: number[] = []
  /** The start of the next element or member. */
  #at = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  /** Checks about `stepBytes` more. Returns undefined if there is no verdict yet. */
  advance(stepBytes: number): boolean | undefined {
    const bytes = this.#bytes
    const closings = this.#closings
    let at = this.#at
    for (const end = at + stepBytes; at < end; ) {
      at = skipSpace(bytes, at)
      if (closings.at(-1) === CLOSE_OBJECT) at = skipName(bytes, at)
      const first = bytes[at]
      if (first === OPEN_ARRAY || first === OPEN_OBJECT) {
        const closing = first === OPEN_ARRAY ? CLOSE_ARRAY! : CLOSE_OBJECT!
        if (closings.push(closing) > DEPTH_MAX) return false
        at = skipSpace(bytes, at + 1)
        if (bytes[at] !== closing) continue
      } else at = skipSpace(bytes, skipScalar(bytes, at))
      while (closings.length > 0 && bytes[at] === closings.at(-1)) {
        closings.pop()
        at = skipSpace(bytes, at + 1)
      }
      if (closings.length === 0) return at === bytes.length && isUtf8(bytes)
      if (bytes[at++] !== COMMA) return false
    }
    this.#at = at
    return undefined
  }
}

function tableOf(characters: string): Uint8Array {
  const table = new Uint8Array(256)
  for (const byte of Buffer.from(characters)) table[byte] = 1
  return table
}

function skipName(bytes: Buffer, start: number): number {
  const at = skipSpace(bytes, skipString(bytes, start))
  return bytes[at] === COLON ? skipSpace(bytes, at + 1) : INVALID
}

function skipScalar(bytes: Buffer, at: number): number {
  const first = bytes[at]
  if (first === QUOTE) return skipString(bytes, at)
  if (first === MINUS || isDigit(first)) return skipNumber(bytes, at)
  const word = WORDS.find(letters => letters[0] === first)
  return word?.every((letter, index) => bytes[at + index] === letter) ? at + word.length : INVALID
}

function skipString(bytes: Buffer, start: number): number {
  if (bytes[start] !== QUOTE) return INVALID
  for (let at = start + 1; at < bytes.length && bytes[at]! >= 0x20; at++) {
    if (bytes[at] === QUOTE) return at + 1
    if (bytes[at] !== BACKSLASH || ESCAPES[bytes[++at]!]) continue
    if (bytes[at] !== SMALL_U) return INVALID
    for (let digit = 0; digit < 4; digit++) if (!HEX_DIGITS[bytes[++at]!]) return INVALID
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
