/**
 * Reads and writes how a key or a value names its schema, in Confluent's two ways:
 *
 *     in a prefix   0 │ id (int32) │ indexes │ payload
 *     in a header   `__key_schema_id` or `__value_schema_id`:  1 │ GUID (16 bytes) │ indexes
 *
 * Only Protobuf has indexes: their number and each of them as a zigzag varint, or one byte 0 for the first
 * message. A header counts before a prefix, and then the whole key or value is the payload.
 */
import type { RecordHeader } from '../protocol/record-cursor.ts'
import type { MessageIndexes, SchemaType } from './format.ts'

export type RecordPart = 'key' | 'value'

export const SCHEMA_HEADERS: Readonly<Record<RecordPart, Buffer>> = {
  key: Buffer.from('__key_schema_id'),
  value: Buffer.from('__value_schema_id'),
}

/** Size of the first byte and an id. */
const ID_PREFIX_BYTES = 5
const GUID_PREFIX_BYTES = 17
/** Limits the work for a record. No schema with messages nested that deeply can be registered. */
const INDEXES_MAX = 500
const NO_INDEXES: MessageIndexes = []

/** Returns the id or the GUID at the start of a header, a key or a value. Undefined if there is none. */
export function readSchemaId(bytes: Buffer, isHeader: boolean): number | string | undefined {
  if (bytes[0] === 0 && bytes.length >= ID_PREFIX_BYTES) return bytes.readInt32BE(1)
  if (!isHeader || bytes[0] !== 1 || bytes.length < GUID_PREFIX_BYTES) return undefined
  return formatGuid(bytes.toString('hex', 1, GUID_PREFIX_BYTES))
}

/** The parts of a record that may name a schema. */
export interface TaggedRecord extends Readonly<Record<RecordPart, Buffer | null>> {
  readonly headers: readonly RecordHeader[]
}

/** Returns the id or the GUID that a key or a value names, with the header if that has it. */
export function findSchemaTag(
  record: TaggedRecord,
  part: RecordPart,
): { id: number | string; header: Buffer | null } | undefined {
  const bytes = record[part]
  if (!bytes) return undefined
  const header = record.headers.findLast(({ key }) => SCHEMA_HEADERS[part].equals(key))?.value ?? null
  const id = readSchemaId(header ?? bytes, header !== null)
  return id === undefined ? undefined : { id, header }
}

/**
 * Returns the indexes after an id or a GUID that `readSchemaId` has found, and the position at which they
 * end. Returns undefined if they are malformed. `hasIndexes` is whether the schema is one of Protobuf.
 */
export function readIndexes(
  bytes: Buffer,
  hasIndexes: boolean,
): { indexes: MessageIndexes; end: number } | undefined {
  let end = bytes[0] === 0 ? ID_PREFIX_BYTES : GUID_PREFIX_BYTES
  if (!hasIndexes) return { indexes: NO_INDEXES, end }
  const next = () => {
    for (let zigzag = 0, shift = 0; end < bytes.length && shift < 28; shift += 7) {
      const byte = bytes[end++]!
      zigzag |= (byte & 0x7f) << shift
      if (byte < 0x80) return zigzag % 2 === 0 ? zigzag / 2 : -1
    }
    return -1
  }
  const count = next()
  if (count < 0 || count > INDEXES_MAX) return undefined
  const indexes = count === 0 ? [0] : Array.from({ length: count }, next)
  return indexes.includes(-1) ? undefined : { indexes, end }
}

/** Returns the bytes that precede a payload. */
export function writePrefix(id: number, type: SchemaType, indexes: MessageIndexes): Buffer {
  const isFirst = indexes.length <= 1 && !indexes[0]
  const numbers = type !== 'PROTOBUF' ? [] : isFirst ? [0] : [indexes.length, ...indexes]
  const varint = (zigzag: number): number[] =>
    zigzag < 0x80 ? [zigzag] : [(zigzag & 0x7f) | 0x80, ...varint(zigzag >>> 7)]
  const prefix = Buffer.of(0, 0, 0, 0, 0, ...numbers.flatMap(number => varint(2 * number)))
  prefix.writeInt32BE(id, 1)
  return prefix
}

/** Returns 32 hexadecimal digits in the form of a UUID. */
export function formatGuid(hex: string): string {
  return [hex.slice(0, 8), hex.slice(8, 12), hex.slice(12, 16), hex.slice(16, 20), hex.slice(20)].join('-')
}
