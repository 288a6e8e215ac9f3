/**
 * Builds the codecs that turn a change of the metadata into the bytes of a record, and back. The key begins
 * with the record's type, and the value with its version.
 */
import { decode } from '../../protocol/codec.ts'
import { encodeWithPrefix } from '../../protocol/internal/prefixed-message.ts'
import type { RecordSchema } from '../../protocol/internal/record-schema.ts'
import type { Decoded, Encodable, Fields } from '../../protocol/schema.ts'

export interface KeyedBytes {
  key: Buffer
  value: Buffer | null
}

export interface MetadataCodec<Written, Read = Written> {
  readonly number: number
  readonly newestVersion: number
  readonly encode: (change: Written) => KeyedBytes
  readonly decode: (record: KeyedBytes, version: number) => Read
}

interface Mapping<Key extends Fields, Value extends Fields, Written, Read> {
  write(change: Written): { key: Encodable<Key>; value: Encodable<Value> | null; version?: number }
  read(key: Decoded<Key>, value: Decoded<Value> | null, version: number): Read
}

const PREFIX_BYTES = 2

/** Returns the codec of a change that has another shape than its record. */
export function mappedCodec<Key extends Fields, Value extends Fields, Written, Read>(
  schema: RecordSchema<Key, Value>,
  { write, read }: Mapping<NoInfer<Key>, NoInfer<Value>, Written, Read>,
): MetadataCodec<Written, Read> {
  return {
    number: schema.number,
    newestVersion: schema.value.versions[1],
    encode(change) {
      const { key, value, version = 0 } = write(change)
      return {
        key: encodeWithPrefix(schema.number, schema.key, 0, key),
        value: value && encodeWithPrefix(version, schema.value, version, value),
      }
    },
    decode(record, version) {
      const key = decode(schema.key, 0, record.key.subarray(PREFIX_BYTES))
      const value = record.value && decode(schema.value, version, record.value.subarray(PREFIX_BYTES))
      return read(key, value, version)
    },
  }
}

/** Returns the codec of a change that has the fields of its record's key, and the record's `value`. */
export function plainCodec<Key extends Fields, Value extends Fields>(schema: RecordSchema<Key, Value>) {
  return mappedCodec(schema, {
    write: (change: Encodable<Key> & { value: Encodable<Value> | null }) => ({
      key: change,
      value: change.value,
    }),
    read: (key, value) => ({ ...key, value }),
  })
}

/** Returns the codec of a change that has all fields of its record. It refuses a record without a value. */
export function flatCodec<Key extends Fields, Value extends Fields>(schema: RecordSchema<Key, Value>) {
  return mappedCodec(schema, {
    write: (change: Encodable<Key> & Encodable<Value>) => ({ key: change, value: change }),
    read: (key, value) => ({ ...key, ...(value ?? decode(schema.value, 0, Buffer.alloc(0))) }),
  })
}
