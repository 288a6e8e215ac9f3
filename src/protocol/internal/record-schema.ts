/** Defines a type of record in an internal topic. */
import { type Fields, type Message, message } from '../schema.ts'

/** A type of record, with the number at the start of its keys, and the schemas of its keys and values. */
export interface RecordSchema<Key extends Fields = Fields, Value extends Fields = Fields> {
  readonly number: number
  readonly key: Message<Key>
  readonly value: Message<Value>
}

/**
 * `versions` and `flexibleSince` are those of the value, which by default has a single, flexible version. A
 * key has no version and no tagged fields, because compaction compares its bytes.
 */
export function recordType<Key extends Fields, Value extends Fields>(
  number: number,
  name: string,
  spec: { key: Key; value: Value; versions?: readonly [number, number]; flexibleSince?: number },
): RecordSchema<Key, Value> {
  const { key, value, versions = [0, 0], flexibleSince = 0 } = spec
  return {
    number,
    key: message(`${name}Key`, { versions: [0, 0], fields: key }),
    value: message(`${name}Value`, { versions, flexibleSince, fields: value }),
  }
}
