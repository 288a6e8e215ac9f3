/**
 * The records in which a group of any type but classic is stored. Each type has Kafka's own record types for
 * the same five things:
 *
 *     group             the group epoch, and a hash of the topics
 *     targetEpoch       the group epoch for which the target was computed
 *     member            for each member: its metadata
 *     target            for each member: its target assignment
 *     current           for each member: its epoch and its current assignment
 *
 * A key is the record type as an int16, the group id and, for the last three, the member id. Each id has an
 * int16 length.
 */
import { KafkaError } from '../../../protocol/errors.ts'
import {
  encodeRecordValue,
  groupRecords,
  readRecordValue,
} from '../../../protocol/internal/coordinator-records.ts'
import type { KeyedRecord } from '../../../protocol/logged-entry.ts'
import { NO_ITEMS, type TargetAssignment } from './assignment.ts'
import type { HeartbeatMember, MemberMetadata } from './members.ts'
import { type CurrentAssignment, UNASSIGNED } from './reconcile.ts'

export interface ValueCodec<T> {
  readonly type: number
  encode(value: T): Buffer
  decode(bytes: Buffer): T
}

export interface GroupRecordFormat<M> {
  readonly groupType: number
  readonly targetEpochType: number
  readonly member: ValueCodec<M>
  readonly target: ValueCodec<TargetAssignment>
  readonly current: ValueCodec<CurrentAssignment>
}

/** The last record of a key. */
export interface StoredRecord {
  readonly type: number
  /** The rest of the key after the group id: a member id, a regular expression, or nothing. */
  readonly name: string
  /** Offset of the record in the log. */
  readonly offset: number
  readonly value: Buffer
}

export function keyedRecordOf(type: number, ids: readonly string[], value: Buffer | null): KeyedRecord {
  const key = Buffer.allocUnsafe(keyBytesOf(ids))
  let position = key.writeInt16BE(type)
  for (const id of ids) {
    const length = key.write(id, position + 2)
    position = key.writeUInt16BE(length, position) + length
  }
  return { key, value }
}

function keyBytesOf(ids: readonly string[]): number {
  return ids.reduce((bytes, id) => bytes + 2 + Buffer.byteLength(id), 2)
}

/** Each record repeats the ids, and one decision can have three records for each member. */
const KEY_BYTES_MAX = 2_048

/** Throws the client's error if a record of its making cannot be stored. Call it before anything changes. */
export function requireStorable(what: string, ids: readonly string[], bytes = 0, bytesMax = 0): void {
  if (keyBytesOf(ids) > KEY_BYTES_MAX)
    throw new KafkaError('INVALID_REQUEST', `The ids of the ${what} exceed ${KEY_BYTES_MAX} bytes.`)
  if (bytes <= bytesMax) return
  const text = `The ${what} is ${bytes} bytes, but max.message.bytes for __consumer_offsets is ${bytesMax}.`
  throw new KafkaError('INVALID_REQUEST', text)
}

/** The value has the same fields for all types of groups. */
const targetEpochRecord = groupRecords.consumerGroupTargetAssignmentMetadata

export function encodeTargetEpoch(assignmentEpoch: number, assignmentTimestamp: number): Buffer {
  return encodeRecordValue(targetEpochRecord, { assignmentEpoch, assignmentTimestamp })
}

export function decodeTargetEpoch(bytes: Buffer) {
  return readRecordValue(targetEpochRecord, bytes)
}

export function newHeartbeatMember<M extends MemberMetadata>(id: string, metadata: M): HeartbeatMember<M> {
  const never = Number.POSITIVE_INFINITY
  return {
    id,
    metadata,
    current: UNASSIGNED,
    target: NO_ITEMS,
    sessionDeadline: never,
    rebalanceDeadline: never,
  }
}

/**
 * Returns the members of a group from its records, in any order. A member whose metadata is missing gets
 * `blank`. It expires like any other, and so its remaining records are deleted.
 */
export function readMemberRecords<M extends MemberMetadata>(
  format: GroupRecordFormat<M>,
  records: readonly StoredRecord[],
  blank: M,
): HeartbeatMember<M>[] {
  const members = new Map<string, HeartbeatMember<M>>()
  const memberOf = (id: string) => members.get(id) ?? members.set(id, newHeartbeatMember(id, blank)).get(id)!
  for (const { type, name, value } of records) {
    if (type === format.member.type) memberOf(name).metadata = format.member.decode(value)
    else if (type === format.target.type) memberOf(name).target = format.target.decode(value)
    else if (type === format.current.type) memberOf(name).current = format.current.decode(value)
  }
  return [...members.values()]
}
