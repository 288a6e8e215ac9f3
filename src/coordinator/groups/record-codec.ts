/**
 * Encodes and decodes the records of `__consumer_offsets`. The encoded bytes are the same as those of Kafka
 * 4.4.
 *
 * A key begins with an int16 type, and a value with an int16 version. Groups are written in version 3, and
 * offsets in version 4. An offset with its own expiry time is written in version 1, because later versions
 * have no such field.
 */

import { decode } from '../../protocol/codec.ts'
import { groupMetadata } from '../../protocol/internal/classic-group-records.ts'
import { groupRecords, readRecordValue } from '../../protocol/internal/coordinator-records.ts'
import { legacyOffsetCommit, offsetCommit } from '../../protocol/internal/offset-records.ts'
import { encodeWithPrefix } from '../../protocol/internal/prefixed-message.ts'
import type { KeyedRecord } from '../../protocol/logged-entry.ts'
import type { GroupRecord } from './classic/group-record.ts'

const OFFSET_KEY = offsetCommit.number
/** Type of an offset's key in Kafka before 0.9. */
const OLD_OFFSET_KEY = legacyOffsetCommit.number
export const GROUP_KEY = groupMetadata.number
const GROUP_VERSION = 3
const OFFSET_VERSION = 4
const EXPIRING_OFFSET_VERSION = 1

/** The committed offset of one partition. */
export interface CommittedOffset {
  offset: number
  leaderEpoch: number
  metadata: string
  commitTimestamp: number
  /** Time at which the offset expires. −1 means that the broker's retention time for offsets applies. */
  expireTimestamp: number
  topicId: string
}

export function groupRecord(groupId: string, group: GroupRecord | null): KeyedRecord {
  return {
    key: encodeWithPrefix(GROUP_KEY, groupMetadata.key, 0, { group: groupId }),
    value: group && encodeWithPrefix(GROUP_VERSION, groupMetadata.value, GROUP_VERSION, group),
  }
}

export function offsetRecord(
  groupId: string,
  topic: string,
  partition: number,
  committed: CommittedOffset | null,
): KeyedRecord {
  return {
    key: encodeWithPrefix(OFFSET_KEY, offsetCommit.key, 0, { group: groupId, topic, partition }),
    value: committed && encodeOffset(committed),
  }
}

/** A `part` is one of the records of a group that is not classic. A later Kafka wrote an `unknown` one. */
export function groupKeyTypeOf(key: Buffer): 'group' | 'offset' | 'part' | 'unknown' {
  const apiKey = key.length < 2 ? -1 : key.readInt16BE(0)
  if (apiKey === GROUP_KEY) return 'group'
  if (apiKey === OFFSET_KEY || apiKey === OLD_OFFSET_KEY) return 'offset'
  return KNOWN_TYPES.has(apiKey) ? 'part' : 'unknown'
}

const KNOWN_TYPES = new Set(Object.values(groupRecords).map(({ number }) => number))
const LAST_TYPES = [
  groupRecords.consumerGroupMetadata,
  groupRecords.shareGroupMetadata,
  groupRecords.streamsGroupMetadata,
].map(({ number }) => number)

/** Returns whether the tombstone of this key is the last one of a group that is not classic. */
export function isLastOfGroup(key: Buffer): boolean {
  return LAST_TYPES.includes(key.readInt16BE(0))
}

export function readGroup(value: Buffer): GroupRecord {
  return readRecordValue(groupMetadata, value)
}

export function readOffset(value: Buffer): CommittedOffset {
  return decode(offsetCommit.value, value.readInt16BE(0), value.subarray(2))
}

function encodeOffset(committed: CommittedOffset): Buffer {
  const version = committed.expireTimestamp >= 0 ? EXPIRING_OFFSET_VERSION : OFFSET_VERSION
  return encodeWithPrefix(version, offsetCommit.value, version, committed)
}
