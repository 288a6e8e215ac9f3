/**
 * Writes the response of a poll. Stored JSON goes out as it is, so its numbers keep their digits.
 *
 * Invariant: no record is skipped. A response ends before a record that does not have the instance's format,
 * and the next poll fails at it.
 */
import { isUtf8 } from 'node:buffer'
import type { Decoding } from '../../../client/records/record-codec.ts'
import { isJson } from '../events/is-json.ts'
import { type Call, type Format, proxyError } from './call.ts'
import type { BufferedRecord } from './read-ahead.ts'
import { decodeRecords } from './schemas.ts'

const NULL = { json: 'null' }
/** Asking the clock for each small record would cost more than writing it. */
const SLICE_CHARACTERS = 64 << 10

export async function renderRecords(
  call: Pick<Call, 'bus' | 'principal'>,
  format: Format,
  records: readonly BufferedRecord[],
): Promise<{ payload: Buffer; count: number }> {
  const decode = format === 'binary' ? base64Of : format === 'json' ? jsonOf : undefined
  const decoded = decode || records.length === 0 ? undefined : await decodeRecords(call, records)
  const slices: Buffer[] = []
  let text = '['
  let count = 0
  for (const { cursor, record } of decoded ? records.slice(0, decoded.length) : records) {
    const { topic, partition } = cursor
    const key = record.key === null ? NULL : (decode?.(record.key) ?? decoded![count]!.key)
    const value = record.value === null ? NULL : (decode?.(record.value) ?? decoded![count]!.value)
    if ('fault' in key || 'fault' in value) {
      if (count > 0) break
      const fault = 'fault' in key ? `key ${key.fault}` : `value ${'fault' in value && value.fault}`
      const place = `at offset ${record.offset} of ${topic}-${partition}`
      throw proxyError('UNREADABLE_RECORD', `${place}, the ${fault}: seek past it, or use the format binary`)
    }
    // The name of a topic needs no escapes.
    text += `${count++ > 0 ? ',' : ''}{"topic":"${topic}","key":${key.json},"value":${value.json},"partition":${partition},"offset":${record.offset}}`
    if (text.length < SLICE_CHARACTERS) continue
    slices.push(Buffer.from(text))
    text = ''
    await call.bus.host.turnBudget.pause()
  }
  return { payload: Buffer.concat([...slices, Buffer.from(`${text}]`)]), count }
}

function base64Of(bytes: Buffer): Decoding {
  return { json: `"${bytes.toString('base64')}"` }
}

function jsonOf(bytes: Buffer): Decoding {
  if (bytes.length === 0) return NULL
  // Without this check, a producer could forge further records in the response.
  if (isJson(bytes)) return { json: String(bytes) }
  return { fault: isUtf8(bytes) ? 'is not JSON' : 'is not UTF-8' }
}
