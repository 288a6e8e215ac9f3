/**
 * Encodes and decodes the records in the internal topics of the coordinators.
 *
 * A key begins with the number of its record type (int16), and a value begins with the version of its schema
 * (int16). After that, both contain an encoded message. Each topic has its own numbers. For example, the
 * number 0 means an offset in an old format in `__consumer_offsets`, a transaction in `__transaction_state`,
 * and a snapshot in `__share_group_state`.
 */

import { ownCopyOf } from '../../base/buffer-pool.ts'
import { decodeFrom } from '../codec.ts'
import { DecodeError, Reader } from '../reader.ts'
import type { Decoded, Encodable, Fields } from '../schema.ts'
import * as classic from './classic-group-records.ts'
import * as consumer from './consumer-group-records.ts'
import * as offset from './offset-records.ts'
import { encodeWithPrefix } from './prefixed-message.ts'
import type { RecordSchema } from './record-schema.ts'
import * as share from './share-group-records.ts'
import { shareSnapshot, shareUpdate } from './share-state-records.ts'
import * as streams from './streams-group-records.ts'
import { transactionLog } from './transaction-records.ts'

// biome-ignore lint/suspicious/noExplicitAny: accepts all types of records
type AnyRecordType = RecordSchema<any, any>
export type CoordinatorRecordTypes = Readonly<Record<string, AnyRecordType>>

/** The types of records in `__consumer_offsets`. */
export const groupRecords = {
  ...offset,
  ...classic,
  ...consumer,
  ...share,
  ...streams,
} satisfies CoordinatorRecordTypes

/** The types of records in `__transaction_state`. */
export const transactionRecords = { transactionLog }

/** The types of records in `__share_group_state`. */
export const shareStateRecords = { shareSnapshot, shareUpdate }

/** A decoded key, with the name of its record type, such as `offsetCommit`. */
export type CoordinatorRecordKey<T extends CoordinatorRecordTypes> = {
  [Name in keyof T & string]: { type: Name; key: Decoded<T[Name]['key']['fields']> }
}[keyof T & string]

/** Decodes a key. Returns null if `types` does not contain the type of the record. */
export function readRecordKey<T extends CoordinatorRecordTypes>(
  types: T,
  bytes: Buffer,
): CoordinatorRecordKey<T> | null {
  const reader = new Reader(bytes)
  const number = reader.int16('record key type')
  for (const [name, type] of Object.entries(types)) {
    if (type.number === number)
      return { type: name, key: decodeFrom(reader, type.key, 0) } as CoordinatorRecordKey<T>
  }
  return null
}

/**
 * Returns a reader without the limits for requests. A coordinator must be able to read all that it has
 * written, or its whole partition would never load again.
 */
function recordReader(bytes: Buffer): Reader {
  return new Reader(bytes, 0, bytes.length, { elementsMax: Infinity, heapRatio: Infinity })
}

/** Decodes a value. Throws a `DecodeError` if its version is not supported. */
export function readRecordValue<Key extends Fields, Value extends Fields>(
  type: RecordSchema<Key, Value>,
  bytes: Buffer,
): Decoded<Value> {
  const reader = recordReader(bytes)
  const version = reader.int16('record value version')
  const [first, last] = type.value.versions
  if (version < first || version > last) {
    throw new DecodeError(type.value.name, `unknown version ${version}, expected ${first} to ${last}`, 0)
  }
  return decodeFrom(reader, type.value, version)
}

/** Encodes a key. The result has its own memory, so the caller may keep it. */
export function encodeRecordKey<Key extends Fields, Value extends Fields>(
  type: RecordSchema<Key, Value>,
  key: Encodable<Key>,
): Buffer {
  return ownCopyOf(encodeWithPrefix(type.number, type.key, 0, key))
}

/**
 * Encodes a value, by default in the newest version. The result has its own memory, so the caller may keep
 * it.
 */
export function encodeRecordValue<Key extends Fields, Value extends Fields>(
  type: RecordSchema<Key, Value>,
  value: Encodable<Value>,
  version: number = type.value.versions[1],
): Buffer {
  return ownCopyOf(encodeWithPrefix(version, type.value, version, value))
}
