/**
 * Encodes and decodes the records in the internal topics of the coordinators.
 *
 * A key begins with the number of its record type (int16), and a value begins with the version of its schema
 * (int16). After that, both contain an encoded message. Each topic has its own numbers. For example, the
 * number 0 means an offset in an old format in `__consumer_offsets`, a transaction in `__transaction_state`,
 * and a snapshot in `__share_group_state`.
 */
import { decodeFrom, encoderOf } from '../codec.ts'
import { DecodeError, Reader } from '../reader.ts'
import type { Decoded, Encodable, Fields, Message } from '../schema.ts'
import { Writer } from '../writer.ts'
import * as classic from './classic-group-records.ts'
import * as consumer from './consumer-group-records.ts'
import * as offset from './offset-records.ts'
import * as share from './share-group-records.ts'
import * as shareState from './share-state-records.ts'
import * as streams from './streams-group-records.ts'
import * as transaction from './transaction-records.ts'

/** A type of record, with the number at the start of its keys, and the schemas of its keys and values. */
export interface CoordinatorRecordType<Key extends Fields = Fields, Value extends Fields = Fields> {
  readonly number: number
  readonly key: Message<Key>
  readonly value: Message<Value>
}

// biome-ignore lint/suspicious/noExplicitAny: accepts all types of records
type AnyRecordType = CoordinatorRecordType<any, any>
export type CoordinatorRecordTypes = Readonly<Record<string, AnyRecordType>>

function recordType<Key extends Fields, Value extends Fields>(
  number: number,
  key: Message<Key>,
  value: Message<Value>,
): CoordinatorRecordType<Key, Value> {
  return { number, key, value }
}

/** The types of records in `__consumer_offsets`. */
export const groupRecords = {
  legacyOffsetCommit: recordType(0, offset.LegacyOffsetCommitKey, offset.LegacyOffsetCommitValue),
  offsetCommit: recordType(1, offset.OffsetCommitKey, offset.OffsetCommitValue),
  groupMetadata: recordType(2, classic.GroupMetadataKey, classic.GroupMetadataValue),
  consumerGroupMetadata: recordType(
    3,
    consumer.ConsumerGroupMetadataKey,
    consumer.ConsumerGroupMetadataValue,
  ),
  consumerGroupPartitionMetadata: recordType(
    4,
    consumer.ConsumerGroupPartitionMetadataKey,
    consumer.ConsumerGroupPartitionMetadataValue,
  ),
  consumerGroupMemberMetadata: recordType(
    5,
    consumer.ConsumerGroupMemberMetadataKey,
    consumer.ConsumerGroupMemberMetadataValue,
  ),
  consumerGroupTargetAssignmentMetadata: recordType(
    6,
    consumer.ConsumerGroupTargetAssignmentMetadataKey,
    consumer.ConsumerGroupTargetAssignmentMetadataValue,
  ),
  consumerGroupTargetAssignmentMember: recordType(
    7,
    consumer.ConsumerGroupTargetAssignmentMemberKey,
    consumer.ConsumerGroupTargetAssignmentMemberValue,
  ),
  consumerGroupCurrentMemberAssignment: recordType(
    8,
    consumer.ConsumerGroupCurrentMemberAssignmentKey,
    consumer.ConsumerGroupCurrentMemberAssignmentValue,
  ),
  shareGroupMemberMetadata: recordType(
    10,
    share.ShareGroupMemberMetadataKey,
    share.ShareGroupMemberMetadataValue,
  ),
  shareGroupMetadata: recordType(11, share.ShareGroupMetadataKey, share.ShareGroupMetadataValue),
  shareGroupTargetAssignmentMetadata: recordType(
    12,
    share.ShareGroupTargetAssignmentMetadataKey,
    share.ShareGroupTargetAssignmentMetadataValue,
  ),
  shareGroupTargetAssignmentMember: recordType(
    13,
    share.ShareGroupTargetAssignmentMemberKey,
    share.ShareGroupTargetAssignmentMemberValue,
  ),
  shareGroupCurrentMemberAssignment: recordType(
    14,
    share.ShareGroupCurrentMemberAssignmentKey,
    share.ShareGroupCurrentMemberAssignmentValue,
  ),
  shareGroupStatePartitionMetadata: recordType(
    15,
    share.ShareGroupStatePartitionMetadataKey,
    share.ShareGroupStatePartitionMetadataValue,
  ),
  consumerGroupRegularExpression: recordType(
    16,
    consumer.ConsumerGroupRegularExpressionKey,
    consumer.ConsumerGroupRegularExpressionValue,
  ),
  streamsGroupMetadata: recordType(17, streams.StreamsGroupMetadataKey, streams.StreamsGroupMetadataValue),
  streamsGroupMemberMetadata: recordType(
    19,
    streams.StreamsGroupMemberMetadataKey,
    streams.StreamsGroupMemberMetadataValue,
  ),
  streamsGroupTargetAssignmentMetadata: recordType(
    20,
    streams.StreamsGroupTargetAssignmentMetadataKey,
    streams.StreamsGroupTargetAssignmentMetadataValue,
  ),
  streamsGroupTargetAssignmentMember: recordType(
    21,
    streams.StreamsGroupTargetAssignmentMemberKey,
    streams.StreamsGroupTargetAssignmentMemberValue,
  ),
  streamsGroupCurrentMemberAssignment: recordType(
    22,
    streams.StreamsGroupCurrentMemberAssignmentKey,
    streams.StreamsGroupCurrentMemberAssignmentValue,
  ),
  streamsGroupTopology: recordType(23, streams.StreamsGroupTopologyKey, streams.StreamsGroupTopologyValue),
} as const satisfies CoordinatorRecordTypes

/** The types of records in `__transaction_state`. */
export const transactionRecords = {
  transactionLog: recordType(0, transaction.TransactionLogKey, transaction.TransactionLogValue),
} as const satisfies CoordinatorRecordTypes

/** The types of records in `__share_group_state`. */
export const shareStateRecords = {
  shareSnapshot: recordType(0, shareState.ShareSnapshotKey, shareState.ShareSnapshotValue),
  shareUpdate: recordType(1, shareState.ShareUpdateKey, shareState.ShareUpdateValue),
} as const satisfies CoordinatorRecordTypes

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
  type: CoordinatorRecordType<Key, Value>,
  bytes: Buffer,
): Decoded<Value> {
  const reader = recordReader(bytes)
  const version = reader.int16('record value version')
  const [first, last] = type.value.versions
  if (version < first || version > last) {
    throw new DecodeError(type.value.name, `version ${version}, known are ${first} to ${last}`, 0)
  }
  return decodeFrom(reader, type.value, version)
}

/** Encodes a key. The result has its own memory, so the caller may keep it. */
export function encodeRecordKey<Key extends Fields, Value extends Fields>(
  type: CoordinatorRecordType<Key, Value>,
  key: Encodable<Key>,
): Buffer {
  return withPrefix(type.number, type.key, 0, key)
}

/**
 * Encodes a value, by default in the newest version. The result has its own memory, so the caller may keep
 * it.
 */
export function encodeRecordValue<Key extends Fields, Value extends Fields>(
  type: CoordinatorRecordType<Key, Value>,
  value: Encodable<Value>,
  version: number = type.value.versions[1],
): Buffer {
  return withPrefix(version, type.value, version, value)
}

function withPrefix<F extends Fields>(
  prefix: number,
  message: Message<F>,
  version: number,
  value: Encodable<F>,
): Buffer {
  const writer = new Writer()
  writer.int16(prefix)
  encoderOf(message, version)(writer, value)
  const own = Buffer.allocUnsafeSlow(writer.length)
  let at = 0
  for (const part of writer.finish()) at += part.copy(own, at)
  return own
}
