/** Encodes the keys and values of internal records, which begin with an int16: their type or version. */
import { encoderOf } from '../codec.ts'
import type { Encodable, Fields, Message } from '../schema.ts'
import { Writer } from '../writer.ts'

/** Like that of `encode`, the result may share its memory with other messages. */
export function encodeWithPrefix<F extends Fields>(
  prefix: number,
  message: Message<F>,
  version: number,
  value: Encodable<F>,
): Buffer {
  const writer = new Writer()
  writer.int16(prefix)
  encoderOf(message, version)(writer, value)
  const parts = writer.finish()
  return parts.length === 1 ? parts[0]! : Buffer.concat(parts)
}
