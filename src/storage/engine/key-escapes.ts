/**
 * Escapes the zeros in one part of a composite key, as 00 FF. A zero with a lower byte after it can then end
 * the part, and keys keep the order of their parts. Stored keys depend on this.
 */

/** Returns the part itself if it has no zero. */
export function escapeZeros<Part extends Uint8Array>(part: Part): Part | Buffer {
  if (!part.includes(0)) return part
  const escaped = Buffer.allocUnsafe(2 * part.length)
  let length = 0
  for (let at = 0; at < part.length; at++) {
    escaped[length++] = part[at]!
    if (part[at] === 0) escaped[length++] = 0xff
  }
  return escaped.subarray(0, length)
}

export function unescapeZeros(escaped: Buffer): Buffer {
  if (!escaped.includes(0)) return escaped
  const part = Buffer.allocUnsafe(escaped.length)
  let length = 0
  for (let at = 0; at < escaped.length; at++) {
    part[length++] = escaped[at]!
    if (escaped[at] === 0) at++ // the FF that follows
  }
  return part.subarray(0, length)
}
