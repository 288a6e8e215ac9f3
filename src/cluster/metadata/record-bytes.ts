/** The bytes of a metadata record. The key begins with the record's type, and the value with its version. */

export interface KeyedBytes {
  key: Buffer
  value: Buffer | null
}

/** Returns a key or value with the number that it begins with. */
export function withNumberPrefix(number: number, body: Buffer): Buffer {
  const bytes = Buffer.allocUnsafe(2 + body.length)
  bytes.writeInt16BE(number, 0)
  body.copy(bytes, 2)
  return bytes
}
