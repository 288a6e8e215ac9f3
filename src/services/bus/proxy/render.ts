/**
 * Writes the response of a poll. Stored JSON goes out as it is, so its numbers keep their digits.
 *
 * Invariant: no record is skipped. A response ends before a record that does not have the instance's format,
 * and the next poll fails at it.
 */

import { isUtf8 } from 'node:buffer'
import type { SchedulingGroup } from '../../../base/scheduling/scheduling-group.ts'
import type { Decoding } from '../../../client/records/record-codec.ts'
import { PIECE_BYTES, slicesOf } from '../events/cloud-event.ts'
import { isJson, isJsonInSteps } from '../events/is-json.ts'
import { type EmbeddedFormat, type ProxyCall, proxyError } from './call.ts'
import type { BufferedRecord } from './consumer-prefetcher.ts'
import { decodeWithSchemas } from './schemas.ts'

/** The JSON of a key or a value, which is in pieces if it is large. */
type Field = Decoding | { readonly json: readonly Buffer[] }

const QUOTE = Buffer.from('"')
const NULL = { json: 'null' }
/** Asking the clock for each small record would cost more than writing it. */
const SLICE_CHARACTERS = 64 << 10

export async function renderRecords(
  call: Pick<ProxyCall, 'bus' | 'principal'>,
  format: EmbeddedFormat,
  records: readonly BufferedRecord[],
): Promise<{ payload: Buffer; count: number }> {
  const decode = format === 'binary' ? base64Of : format === 'json' ? jsonOf : undefined
  const decoded = decode || records.length === 0 ? undefined : await decodeWithSchemas(call, records)
  const slices: Buffer[] = []
  let text = '['
  let count = 0
  const { backgroundWork } = call.bus.host
  const append = (name: string, json: string | readonly Buffer[]) => {
    text += `,"${name}":`
    if (typeof json === 'string') text += json
    else {
      slices.push(Buffer.from(text), ...json)
      text = ''
    }
  }
  const fieldOf = (bytes: Buffer | null, part: 'key' | 'value'): Field | Promise<Field> => {
    if (bytes === null) return NULL
    if (!decode) return decoded![count]![part]
    return bytes.length > PIECE_BYTES ? largeFieldOf(bytes, format, backgroundWork) : decode(bytes)
  }
  for (const { cursor, record } of decoded ? records.slice(0, decoded.length) : records) {
    const { topic, partition } = cursor
    const key = await fieldOf(record.key, 'key')
    const value = await fieldOf(record.value, 'value')
    if ('fault' in key || 'fault' in value) {
      if (count > 0) break
      const fault = 'fault' in key ? `key ${key.fault}` : `value ${'fault' in value && value.fault}`
      const place = `at offset ${record.offset} of ${topic}-${partition}`
      throw proxyError('UNREADABLE_RECORD', `${place}, the ${fault}: seek past it, or use the binary format`)
    }
    // The name of a topic needs no escapes.
    text += `${count++ > 0 ? ',' : ''}{"topic":"${topic}"`
    append('key', key.json)
    append('value', value.json)
    text += `,"partition":${partition},"offset":${record.offset}}`
    if (text.length < SLICE_CHARACTERS) continue
    slices.push(Buffer.from(text))
    text = ''
    await backgroundWork.pause()
  }
  if (slices.length > 0) await backgroundWork.pause()
  return { payload: Buffer.concat([...slices, Buffer.from(`${text}]`)]), count }
}

async function largeFieldOf(bytes: Buffer, format: EmbeddedFormat, budget: SchedulingGroup): Promise<Field> {
  if (format === 'json') return (await isJsonInSteps(bytes, budget)) ? { json: [bytes] } : faultOf(bytes)
  const json = [QUOTE]
  for (const slice of slicesOf(bytes)) {
    await budget.pause()
    json.push(Buffer.from(slice.toString('base64'), 'latin1'))
  }
  return { json: [...json, QUOTE] }
}

function base64Of(bytes: Buffer): Decoding {
  return { json: `"${bytes.toString('base64')}"` }
}

function jsonOf(bytes: Buffer): Decoding {
  if (bytes.length === 0) return NULL
  // Without this check, a producer could forge further records in the response.
  return isJson(bytes) ? { json: String(bytes) } : faultOf(bytes)
}

function faultOf(bytes: Buffer): Decoding {
  return { fault: isUtf8(bytes) ? 'is not JSON' : 'is not UTF-8' }
}
