/** Recognizes bytes that were never written, or that were erased. */

/** Compares the bytes with themselves, shifted by one, which is much faster than a loop. */
export function isAllZeros(bytes: Buffer): boolean {
  return !bytes[0] && bytes.subarray(1).equals(bytes.subarray(0, -1))
}
