/**
 * Defines the order of keys. Keys are compared as unsigned bytes. A key comes before all longer keys that
 * begin with it.
 *
 * Hot path. The first 8 bytes of both keys decide most comparisons, and cursors keep these bytes as two
 * numbers. The remaining bytes are compared only if the first 8 are equal. A key is passed as a buffer with a
 * start and an end, because a view of each key would be a new object.
 */

/** Maximum length of keys that are compared in a loop. For longer keys, the native method is faster. */
const LOOP_BYTES_MAX = 40

/**
 * Compares the keys `a[aStart, aEnd)` and `b[bStart, bEnd)`. Returns a negative number if the first key is
 * less, 0 if both are equal, and a positive number if the first key is greater.
 */
export function compareRanges(
  a: Buffer,
  aStart: number,
  aEnd: number,
  b: Buffer,
  bStart: number,
  bEnd: number,
): number {
  const length = Math.min(aEnd - aStart, bEnd - bStart)
  if (length > LOOP_BYTES_MAX) return compareNatively(a, aStart, aEnd, b, bStart, bEnd)
  for (let i = 0; i < length; i++) {
    const difference = a[aStart + i]! - b[bStart + i]!
    if (difference !== 0) return difference
  }
  return aEnd - aStart - (bEnd - bStart)
}

export function compareKeys(a: Buffer, b: Buffer): number {
  return compareRanges(a, 0, a.length, b, 0, b.length)
}

/** Compares two keys whose first 8 bytes are known to be equal. */
export function compareAfterWords(
  a: Buffer,
  aStart: number,
  aEnd: number,
  b: Buffer,
  bStart: number,
  bEnd: number,
): number {
  const skipped = aEnd - aStart >= 8 && bEnd - bStart >= 8 ? 8 : 0
  return compareRanges(a, aStart + skipped, aEnd, b, bStart + skipped, bEnd)
}

/**
 * Returns true if two keys are equal. Compares them from the end, because neighbouring keys usually differ
 * there.
 */
export function isSameKey(
  a: Buffer,
  aStart: number,
  aEnd: number,
  b: Buffer,
  bStart: number,
  bEnd: number,
): boolean {
  const length = aEnd - aStart
  if (length !== bEnd - bStart) return false
  if (length > LOOP_BYTES_MAX && a[aEnd - 1] === b[bEnd - 1])
    return compareNatively(a, aStart, aEnd, b, bStart, bEnd) === 0
  for (let i = length - 1; i >= 0; i--) if (a[aStart + i] !== b[bStart + i]) return false
  return true
}

/** Returns the 4 bytes that begin at `at` as a number. Bytes from `end` on count as zeros. */
export function wordAt(bytes: Buffer, at: number, end: number): number {
  if (at + 4 <= end) {
    return ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0
  }
  let word = 0
  for (let i = 0; i < 4; i++) word = (word << 8) | (at + i < end ? bytes[at + i]! : 0)
  return word >>> 0
}

/**
 * Returns the length of the common prefix of `a[0, aEnd)` and `b[bStart, bEnd)`. All keys between these two
 * keys have the same prefix.
 */
export function commonPrefixLength(
  a: Buffer,
  b: Buffer,
  aEnd = a.length,
  bStart = 0,
  bEnd = b.length,
): number {
  const max = Math.min(aEnd, bEnd - bStart)
  let shared = 0
  while (shared < max && a[shared] === b[bStart + shared]) shared++
  return shared
}

/** Returns the smallest key that is greater than `key`. */
export function successorOf(key: Buffer): Buffer {
  const next = Buffer.alloc(key.length + 1)
  next.set(key)
  return next
}

/** Calls `compare` on the buffer that is long enough for both ends. Deno refuses the call otherwise. */
function compareNatively(
  a: Buffer,
  aStart: number,
  aEnd: number,
  b: Buffer,
  bStart: number,
  bEnd: number,
): number {
  return bEnd <= a.length
    ? a.compare(b, bStart, bEnd, aStart, aEnd)
    : 0 - b.compare(a, aStart, aEnd, bStart, bEnd)
}
