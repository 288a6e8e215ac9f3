/**
 * Recognizes messages that are not record batches of magic 2, and tells the operator what to do about them.
 *
 * A Kafka cluster that was upgraded can keep messages of magic 0 and 1 for years. A magic above 2 comes from
 * a newer program. Recovery, check and repair must not truncate such messages.
 *
 * If a batch has a valid checksum but a wrong magic, only the magic is damaged, because the checksum does not
 * cover this byte. Recovery does not truncate such a batch either, but the operator can do so with `repair`.
 */
import { CorruptionError } from '../../../base/disk.ts'
import { findOtherMagic } from '../../../protocol/other-formats.ts'
import {
  BATCH_HEADER_BYTES,
  BATCH_MAGIC,
  batchBytesOf,
  computeCrc,
  crcOf,
} from '../../../protocol/record-batch.ts'
import { LogRefusedError } from './log-refused-error.ts'

/** A message that is not a record batch of magic 2, or a record batch whose magic byte is damaged. */
export interface UnsupportedFormat {
  readonly reason: string
  /** True if this is a record batch of magic 2, and only its magic byte is damaged. */
  readonly isDamage: boolean
}

/**
 * Recognizes a message at position `at` that is not a record batch of magic 2. Returns undefined if there is
 * no such message. `due` is the lowest offset that the message can have.
 */
export function findUnsupportedFormat(
  buffer: Buffer,
  at: number,
  end: number,
  due: number,
): UnsupportedFormat | undefined {
  const magic = findOtherMagic(buffer, at, end, due)
  if (magic === undefined) return undefined
  if (isWholeBatch(buffer, at, end))
    return { reason: `magic ${magic} instead of ${BATCH_MAGIC}`, isDamage: true }
  return { reason: describe(magic), isDamage: false }
}

/**
 * Returns the error to throw for a message in another format. This is a CorruptionError if only the magic of
 * a batch is damaged, otherwise a LogRefusedError.
 */
export function unsupportedFormatError(
  file: string,
  position: number,
  format: UnsupportedFormat,
): CorruptionError {
  const { reason, isDamage } = format
  return isDamage ? new CorruptionError(file, position, reason) : new LogRefusedError(file, position, reason)
}

function isWholeBatch(buffer: Buffer, at: number, end: number): boolean {
  if (at + BATCH_HEADER_BYTES > end) return false
  const bytes = batchBytesOf(buffer, at)
  return bytes >= BATCH_HEADER_BYTES && at + bytes <= end && computeCrc(buffer, at) === crcOf(buffer, at)
}

/** Returns an explanation for the operator: which format the messages have, and how to read them. */
function describe(magic: number): string {
  return magic < BATCH_MAGIC
    ? `messages in format v${magic} start here, which only Apache Kafka can read. They are kept. To use ` +
        'the topic here, start Apache Kafka on its directory, and copy the topic to this broker with a ' +
        'consumer and a producer'
    : `messages in format v${magic} start here, which this version does not support. They are kept. Start the version that wrote them`
}
