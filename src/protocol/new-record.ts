/**
 * Checks the records that a program hands to the package, and turns their parts into bytes. This happens in
 * the caller's thread, because a copy for another thread loses the classes of the values. So each broker
 * stores the same bytes. Programs see headers by name, and records have them as a list.
 */
import { type Bytes, isObject, rejectArgument, requireBytes, requireOptions } from '../base/arguments.ts'
import type { RecordHeader } from './record-cursor.ts'
import type { HeaderInput } from './record-writer.ts'

/** A record to append. */
export interface NewRecord {
  /** The key. Records without a key are distributed across the partitions round-robin. */
  key?: Bytes | null
  /**
   * The value. Strings and bytes are stored as they are, and null is a tombstone. Objects, arrays, numbers
   * and booleans are stored as JSON.
   */
  value?: Bytes | object | number | boolean | null
  headers?: Readonly<Record<string, Bytes | readonly Bytes[]>>
  /** The timestamp, in milliseconds since the Unix epoch. The default is the current time. */
  timestamp?: number | undefined
  /** The partition to append to. By default, the key determines the partition, as in Kafka's clients. */
  partition?: number | undefined
}

/** A record whose parts are bytes. Encoding it again changes nothing. */
export interface EncodedRecord {
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: Readonly<Record<string, readonly Buffer[]>>
  readonly timestamp: number | undefined
  readonly partition: number | undefined
}

export const RECORD_FIELDS = ['key', 'value', 'headers', 'timestamp', 'partition'] as const

/** Throws a `TypeError` if a part of the record would be lost. */
export function encodeRecord(record: NewRecord): EncodedRecord {
  if (!isObject(record)) rejectArgument('a record', record, "an object such as { value: 'tea' }")
  requireOptions(record, RECORD_FIELDS, 'a record')
  const { key, value, headers = {}, timestamp, partition } = record
  const encodedHeaders = Object.entries(headers).map(([name, values]) => [
    name,
    [values].flat().map(each => requireBytes(each, `the header ${name}`)),
  ])
  return {
    key: key == null ? null : requireBytes(key, 'key'),
    value: encodeValue(value),
    headers: Object.fromEntries(encodedHeaders),
    timestamp: timestamp === undefined ? undefined : millisecondsOf(timestamp),
    partition,
  }
}

export function listHeaders(headers: EncodedRecord['headers']): HeaderInput[] {
  return Object.entries(headers).flatMap(([key, values]) => values.map(value => ({ key, value })))
}

/** Returns the values of headers by name. If several headers have the same name, they are in a list. */
export function headersByName<Text>(headers: readonly RecordHeader[], decode: (bytes: Buffer) => Text) {
  const byName = new Map<string, Text | null | (Text | null)[]>()
  for (const { key, value } of headers) {
    const name = key.toString()
    const content = value && decode(value)
    const before = byName.get(name)
    if (before === undefined) byName.set(name, content)
    else byName.set(name, Array.isArray(before) ? [...before, content] : [before, content])
  }
  return Object.fromEntries(byName)
}

/** Also accepts a `Date`, and the digits that kafkajs has in the place of a number. */
function millisecondsOf(timestamp: number): number {
  const ms = Number(timestamp)
  return Number.isSafeInteger(ms)
    ? ms
    : rejectArgument('timestamp', timestamp, 'an integer number of milliseconds since 1970')
}

function encodeValue(value: NewRecord['value']): Buffer | null {
  if (value == null) return null
  const expected = 'a string, a Uint8Array or a JSON-serializable value'
  if (typeof value === 'string' || ArrayBuffer.isView(value))
    return requireBytes(value as Bytes, 'value', expected)
  const json = typeof value === 'bigint' ? undefined : JSON.stringify(value)
  // JSON would turn a Map, an ArrayBuffer or a promise into `{}`, and NaN into `null`.
  const isLost =
    json === undefined || json === 'null' || (json === '{}' && Symbol.toStringTag in Object(value))
  return isLost ? rejectArgument('value', value, expected) : Buffer.from(json)
}
