/**
 * Finds requests whose strings would cost far more than their bytes. No handler needs to guard against them.
 *
 * - Handlers join a name with each entry below it, as in a key for a topic and a partition. A name of 32 kB
 *   above 30,000 partitions would become a gigabyte.
 * - V8 hashes a very long string by its length alone, so a set of them takes quadratic time.
 * - Byte strings other than records are copied, hashed and forwarded whole, each in one turn.
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { Reader } from '../../protocol/reader.ts'

/** Enough for a group id and a topic name of 250 characters each above 30,000 partitions. */
const JOINED_LENGTH_MAX = 16 << 20
/** V8's limit is 16,383 characters, and a key may have a prefix. */
const LONG_LENGTH = 16_000
const LONG_STRINGS_MAX = 64
/** The strings at the top of a request that become a part of each entry's key. */
const OWNERS = ['groupId', 'transactionalId']
/** The strings in entries that are never keys, and that clients may have a reason to make long. */
const PAYLOADS = ['committedMetadata', 'value']

/**
 * Returns the length of a decoded request's strings, with each name counted once for every entry below it. It
 * is 0 if that hardly matters, and an error if the request must be refused.
 */
export function measureStrings(request: object, reader: Reader): number | KafkaError {
  if (reader.isOversized)
    return new KafkaError('INVALID_REQUEST', 'The binary fields of the request are too large.')
  if (reader.elements <= LONG_STRINGS_MAX || reader.textBytes < 500) return 0
  let [joinedLength, longStrings] = [0, 0]
  const count = (length: number) => {
    joinedLength += length
    if (length > LONG_LENGTH) longStrings++
  }
  const visit = (part: unknown, outerLength: number): void => {
    if (Array.isArray(part)) {
      for (const element of part) visit(element, outerLength)
    } else if (typeof part !== 'object' || part === null) {
      count(outerLength + (typeof part === 'string' ? part.length : 0))
    } else if (!ArrayBuffer.isView(part)) {
      const struct = part as Record<string, unknown>
      let length = outerLength
      for (const name in struct)
        if (
          typeof struct[name] === 'string' &&
          (part === request ? OWNERS.includes(name) : !PAYLOADS.includes(name))
        )
          length += struct[name].length
      count(length)
      for (const name in struct)
        if (typeof struct[name] === 'object' && struct[name]) visit(struct[name], length)
    }
  }
  visit(request, 0)
  if (joinedLength <= JOINED_LENGTH_MAX && longStrings <= LONG_STRINGS_MAX) return joinedLength
  return new KafkaError('INVALID_REQUEST', 'The request has too many entries for the length of its strings.')
}
