/**
 * Prints the records of the coordinators' topics as JSON. The folder of a log tells its topic.
 */
import { basename, dirname, resolve } from 'node:path'
import {
  groupRecords,
  type RecordTypes,
  readRecordKey,
  readRecordValue,
  shareStateRecords,
  transactionRecords,
} from '../../protocol/internal/coordinator-records.ts'
import { messageToJson } from '../../protocol/json.ts'
import { DecodeError } from '../../protocol/reader.ts'

const typesByTopic = new Map<string, RecordTypes>([
  ['__consumer_offsets', groupRecords],
  ['__transaction_state', transactionRecords],
  ['__share_group_state', shareStateRecords],
])

/** Returns the types of the records in a log, or undefined if it is not the log of a coordinator. */
export function recordTypesOf(path: string): RecordTypes | undefined {
  const folder = basename(dirname(resolve(path)))
  return typesByTopic.get(folder.replace(/-\d+(?:\.[\w-]+-(?:delete|future|stray))?$/, ''))
}

/** Returns the type, key and value of a record as text, or undefined if this version cannot decode them. */
export function coordinatorRecordText(
  types: RecordTypes,
  key: Buffer | null,
  value: Buffer | null,
): string | undefined {
  try {
    const read = key && readRecordKey(types, key)
    if (!read) return undefined
    const type = types[read.type]!
    const decoded = value && readRecordValue(type, value)
    const keyJson = messageToJson(type.key, 0, read.key)
    const valueJson = decoded && messageToJson(type.value, value.readInt16BE(0), decoded)
    return `${read.type} key ${JSON.stringify(keyJson)} value ${JSON.stringify(valueJson)}`
  } catch (error) {
    if (error instanceof DecodeError) return undefined
    throw error
  }
}
