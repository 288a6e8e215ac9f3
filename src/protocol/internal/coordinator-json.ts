/** Converts the records of the coordinators' topics to JSON that people can read. */
import { type MessageJson, messageToJson } from '../json.ts'
import { DecodeError } from '../reader.ts'
import {
  type CoordinatorRecordTypes,
  groupRecords,
  readRecordKey,
  readRecordValue,
  shareStateRecords,
  transactionRecords,
} from './coordinator-records.ts'
import { GROUP_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_TOPIC } from './topic-names.ts'

export const RECORD_TYPES_BY_TOPIC: ReadonlyMap<string, CoordinatorRecordTypes> = new Map<
  string,
  CoordinatorRecordTypes
>([
  [GROUP_TOPIC, groupRecords],
  [TRANSACTION_TOPIC, transactionRecords],
  [SHARE_STATE_TOPIC, shareStateRecords],
])

/** Returns the type, key and value of a record, or undefined if this version cannot decode them. */
export function coordinatorRecordJson(
  types: CoordinatorRecordTypes,
  key: Buffer | null,
  value: Buffer | null,
): { type: string; key: MessageJson; value: MessageJson } | undefined {
  try {
    const read = key && readRecordKey(types, key)
    if (!read) return undefined
    const type = types[read.type]!
    const decoded = value && readRecordValue(type, value)
    return {
      type: read.type,
      key: messageToJson(type.key, 0, read.key),
      value: decoded && messageToJson(type.value, value.readInt16BE(0), decoded),
    }
  } catch (error) {
    if (error instanceof DecodeError) return undefined
    throw error
  }
}
