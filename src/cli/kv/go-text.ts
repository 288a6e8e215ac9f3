/**
 * Reads and writes texts as programs in Go do: quoted strings, integers, durations and JSON. `loggerhead kv`
 * has the output of etcdctl, which is such a program.
 *
 * A text from a command line can contain any bytes. Functions that read such texts use strings with one
 * character for each byte (`latin1`).
 */

/** The characters that have an escape of one letter, by letter. */
const LETTERS: Readonly<Record<string, string>> = {
  a: '\x07',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
  '\\': '\\',
  '"': '"',
}
const ESCAPES = new Map(Object.entries(LETTERS).map(([letter, character]) => [character, `\\${letter}`]))
const PRINTABLE = /^[\p{L}\p{M}\p{N}\p{P}\p{S} ]$/u

/** Returns a text in quotes, with escapes for bytes that cannot be printed. */
export function goQuote(value: string | Uint8Array): string {
  const bytes = Buffer.from(value)
  let text = ''
  for (let at = 0; at < bytes.length;) {
    const character = characterAt(bytes, at)
    text += character === undefined ? `\\x${hex(bytes[at]!, 2)}` : escaped(character)
    at += character === undefined ? 1 : Buffer.byteLength(character)
  }
  return `"${text}"`
}

/** Returns the character that begins at a byte, or undefined if there is no valid one. */
function characterAt(bytes: Buffer, at: number): string | undefined {
  const first = bytes[at]!
  const length = first < 0x80 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4
  const encoded = bytes.subarray(at, at + length)
  const text = encoded.toString()
  return Buffer.from(text).equals(encoded) ? text : undefined
}

function escaped(character: string): string {
  const known = ESCAPES.get(character)
  if (known !== undefined) return known
  if (PRINTABLE.test(character)) return character
  const code = character.codePointAt(0)!
  if (code < 0x80) return `\\x${hex(code, 2)}`
  return code < 0x10000 ? `\\u${hex(code, 4)}` : `\\U${hex(code, 8)}`
}

function hex(value: number, digits: number): string {
  return value.toString(16).padStart(digits, '0')
}

/** Matches a text in double quotes. */
export const QUOTED = /"(?:[^"\\]|\\.)*"/

/** Returns the contents of a text in double quotes, or undefined if it has an invalid escape. */
export function goUnquote(text: string): string | undefined {
  let isValid = true
  const contents = text
    .slice(1, -1)
    .replaceAll(
      /\\(?:x([\da-f]{2})|([0-3][0-7]{2})|u([\da-f]{4})|U([\da-f]{8})|(.))/gi,
      (_, byte?: string, octal?: string, short?: string, long?: string, letter?: string) => {
        if (byte !== undefined) return String.fromCharCode(Number.parseInt(byte, 16))
        if (octal !== undefined) return String.fromCharCode(Number.parseInt(octal, 8))
        const code = short ?? long
        if (code !== undefined) return toLatin1(String.fromCodePoint(Number.parseInt(code, 16)))
        const character = LETTERS[letter!]
        isValid &&= character !== undefined
        return character ?? ''
      },
    )
  return isValid ? contents : undefined
}

/** Returns a string that has one character for each byte of the text. */
function toLatin1(text: string): string {
  return Buffer.from(text).toString('latin1')
}

/** Returns the text whose bytes are the characters of `latin1`. */
export function fromLatin1(latin1: string): string {
  return Buffer.from(latin1, 'latin1').toString()
}

/** Parses an integer of 64 bits. Throws an error with Go's text if it is none. */
export function parseInteger(text: string, radix: 10 | 16 = 10): bigint {
  const [, sign, digits] = (radix === 16 ? /^([+-]?)([\da-f]+)$/i : /^([+-]?)(\d+)$/).exec(text) ?? []
  const refuse = (reason: string) => new Error(`strconv.ParseInt: parsing ${goQuote(text)}: ${reason}`)
  if (digits === undefined) throw refuse('invalid syntax')
  const size = BigInt(radix === 16 ? `0x${digits}` : digits)
  const value = sign === '-' ? -size : size
  if (BigInt.asIntN(64, value) !== value) throw refuse('value out of range')
  return value
}

/** Returns a duration as `12.893824ms` or `1m2.5s`. */
export function goDurationText(ms: number): string {
  if (ms < 1) return `${trimmed(ms * 1000, 3)}µs`
  if (ms < 1000) return `${trimmed(ms, 6)}ms`
  const minutes = Math.floor(ms / 60_000)
  const seconds = `${trimmed((ms - minutes * 60_000) / 1000, 9)}s`
  if (minutes === 0) return seconds
  return minutes < 60 ? `${minutes}m${seconds}` : `${Math.floor(minutes / 60)}h${minutes % 60}m${seconds}`
}

function trimmed(value: number, digits: number): string {
  return value.toFixed(digits).replace(/\.?0+$/, '')
}

/**
 * Returns a value as JSON. Integers of 64 bits are numbers, fields that are undefined are left out, and the
 * characters with a meaning in HTML are escaped.
 */
export function jsonText(value: unknown): string {
  if (typeof value === 'bigint') return String(value)
  if (Array.isArray(value)) return `[${value.map(jsonText).join(',')}]`
  if (typeof value !== 'object' || value === null) {
    return JSON.stringify(value).replaceAll(
      /[<>&\u2028\u2029]/g,
      character => `\\u${hex(character.charCodeAt(0), 4)}`,
    )
  }
  const fields = Object.entries(value).filter(([, field]) => field !== undefined)
  return `{${fields.map(([name, field]) => `${JSON.stringify(name)}:${jsonText(field)}`).join(',')}}`
}
