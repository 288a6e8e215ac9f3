/**
 * Prints the records of the coordinators' topics as JSON. The folder of a log tells its topic.
 */
import { basename, dirname, resolve } from 'node:path'
import { coordinatorRecordJson, RECORD_TYPES_BY_TOPIC } from '../../protocol/internal/coordinator-json.ts'
import type { RecordTypes } from '../../protocol/internal/coordinator-records.ts'

/** Returns the types of the records in a log, or undefined if it is not the log of a coordinator. */
export function recordTypesOf(path: string): RecordTypes | undefined {
  const folder = basename(dirname(resolve(path)))
  return RECORD_TYPES_BY_TOPIC.get(folder.replace(/-\d+(?:\.[\w-]+-(?:delete|future|stray))?$/, ''))
}

/** Returns the type, key and value of a record as text, or undefined if this version cannot decode them. */
export function coordinatorRecordText(
  types: RecordTypes,
  key: Buffer | null,
  value: Buffer | null,
): string | undefined {
  const json = coordinatorRecordJson(types, key, value)
  return json && `${json.type} key ${JSON.stringify(json.key)} value ${JSON.stringify(json.value)}`
}
