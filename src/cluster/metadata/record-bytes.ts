/** The bytes of a metadata record. The key begins with the record's type, and the value with its version. */
import { encode } from '../../protocol/codec.ts'
import type { Encodable, Fields, Message } from '../../protocol/schema.ts'

export interface KeyedBytes {
  key: Buffer
  value: Buffer | null
}

export function encodeMetadataKey<F extends Fields>(
  type: number,
  message: Message<F>,
  key: Encodable<F>,
): Buffer {
  return withNumberPrefix(type, encode(message, 0, key))
}

export function encodeMetadataValue<F extends Fields>(
  message: Message<F>,
  value: Encodable<F>,
  version = 0,
): Buffer {
  return withNumberPrefix(version, encode(message, version, value))
}

function withNumberPrefix(number: number, body: Buffer): Buffer {
  const bytes = Buffer.allocUnsafe(2 + body.length)
  bytes.writeInt16BE(number, 0)
  body.copy(bytes, 2)
  return bytes
}
