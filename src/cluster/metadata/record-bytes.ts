/** The bytes of a metadata record. The key begins with the record's type, and the value with its version. */
import { encodeWithPrefix } from '../../protocol/internal/prefixed-message.ts'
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
  return encodeWithPrefix(type, message, 0, key)
}

export function encodeMetadataValue<F extends Fields>(
  message: Message<F>,
  value: Encodable<F>,
  version = 0,
): Buffer {
  return encodeWithPrefix(version, message, version, value)
}
