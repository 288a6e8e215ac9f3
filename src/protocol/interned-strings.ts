/**
 * Reuses JavaScript strings for short texts that occur in many messages.
 *
 * Hot path: the same topic names and client ids occur in every request. A reused string needs no allocation.
 * It also has a cached hash, which makes a search in a `Map` fast. The table of strings has a fixed size. If
 * two strings belong to the same place in the table, the newer one replaces the older one.
 */

const slots = 1024
const lengthMax = 64
const table: string[] = new Array(slots).fill('')

/**
 * Returns the text in these bytes as a string. Returns undefined if the text has more than 64 bytes or is not
 * ASCII.
 */
export function internedAscii(bytes: Buffer, start: number, length: number): string | undefined {
  return length > lengthMax ? undefined : interned(bytes, start, length, 0x7f)
}

/** Returns a few bytes as a string with one character for each byte, for use as the key of a map. */
export function internedKey(bytes: Buffer, start: number, length: number): string {
  return interned(bytes, start, length, 0xff)!
}

function interned(bytes: Buffer, start: number, length: number, byteMax: number): string | undefined {
  let hash = length
  let union = 0
  for (let i = start; i < start + length; i++) {
    const byte = bytes[i]!
    union |= byte
    hash = (Math.imul(hash, 31) + byte) | 0
  }
  if (union > byteMax) return undefined
  const slot = (hash ^ (hash >>> 10) ^ (hash >>> 20)) & (slots - 1)
  const known = table[slot]!
  if (known.length === length && equals(known, bytes, start)) return known
  const made = bytes.toString('latin1', start, start + length)
  table[slot] = made
  return made
}

function equals(text: string, bytes: Uint8Array, start: number): boolean {
  for (let i = 0; i < text.length; i++) if (text.charCodeAt(i) !== bytes[start + i]) return false
  return true
}
