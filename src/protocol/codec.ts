/**
 * Compiles the schema of a message for one version. The result is one function that decodes the message and
 * one that encodes it.
 *
 * Hot path: the compiled JavaScript is like code that was written by hand for this version. To see it, call
 * `decoderSource`. Everything that depends on the version, such as whether a field may be null, is decided
 * when the schema is compiled. The result is two to four times faster than functions that interpret the
 * schema, because each struct becomes one object literal with a fixed shape.
 *
 * `new Function` receives only text that is generated from our schemas, never input from clients. The schema
 * of a message is compiled when it is first needed, and the compiled functions are stored in the schema.
 */
import { decoderSource } from './decoder-source.ts'
import { encoderSource } from './encoder-source.ts'
import { KafkaError } from './errors.ts'
import { Reader } from './reader.ts'
import type { AnyMessage, Decoded, Encodable, Fields, Message } from './schema.ts'
import { Writer } from './writer.ts'

export type MessageDecoder<F extends Fields> = (reader: Reader) => Decoded<F>
export type MessageEncoder<F extends Fields> = (writer: Writer, message: Encodable<F>) => void

export function decoderOf<F extends Fields>(message: Message<F>, version: number): MessageDecoder<F> {
  return message.decoders[version] ?? compileDecoder(message, version)
}

export function encoderOf<F extends Fields>(message: Message<F>, version: number): MessageEncoder<F> {
  return message.encoders[version] ?? compileEncoder(message, version)
}

/**
 * Decodes a message, and ignores any bytes after it, as Kafka does with requests. This is necessary because
 * some clients send extra bytes. For example, librdkafka adds three bytes to a Metadata request for all
 * topics, from version 9 on (confluentinc/librdkafka#5049).
 */
export function decodeLeading<F extends Fields>(
  reader: Reader,
  message: Message<F>,
  version: number,
): Decoded<F> {
  return decoderOf(message, version)(reader)
}

/** Decodes a message from a buffer. Throws if there are more bytes after the message. */
export function decode<F extends Fields>(message: Message<F>, version: number, bytes: Buffer): Decoded<F> {
  return decodeFrom(new Reader(bytes), message, version)
}

/**
 * Decodes a message that begins at the reader's position, such as the body after a header. Throws if there
 * are more bytes after the message.
 */
export function decodeFrom<F extends Fields>(
  reader: Reader,
  message: Message<F>,
  version: number,
): Decoded<F> {
  const decoded = decoderOf(message, version)(reader)
  reader.requireEnd(message.name)
  return decoded
}

/**
 * Encodes a message into one buffer. A caller that keeps the buffer for a long time must copy it. The buffer
 * may be a small slice of a larger block, and would keep the whole block in memory.
 */
export function encode<F extends Fields>(message: Message<F>, version: number, value: Encodable<F>): Buffer {
  const writer = new Writer()
  encoderOf(message, version)(writer, value)
  const parts = writer.finish()
  return parts.length === 1 ? parts[0]! : Buffer.concat(parts)
}

function compileDecoder<F extends Fields>(message: Message<F>, version: number): MessageDecoder<F> {
  requireVersion(message, version)
  const { source, constants } = decoderSource(message, version)
  const decoder = new Function('constants', source)(constants) as MessageDecoder<F>
  message.decoders[version] = decoder
  return decoder
}

function compileEncoder<F extends Fields>(message: Message<F>, version: number): MessageEncoder<F> {
  requireVersion(message, version)
  const encoder = new Function(encoderSource(message, version))() as MessageEncoder<F>
  message.encoders[version] = encoder
  return encoder
}

function requireVersion(message: AnyMessage, version: number): void {
  const [first, last] = message.versions
  if (!Number.isInteger(version) || version < first || version > last) {
    const range = first === last ? `${first}` : `${first} to ${last}`
    throw new KafkaError(
      'UNSUPPORTED_VERSION',
      `${message.name} does not support version ${version}, only ${range}`,
    )
  }
}
