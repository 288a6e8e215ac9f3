/**
 * Prints records according to a format such as `%t %p %o %k=%v\n`.
 *
 *     %t topic          %p partition       %o offset          %d timestamp       %e leader epoch
 *     %k key            %v value           %h{%k=%v } headers
 *     %T %K %V          lengths of topic, key and value       %H number of headers
 *     %i count from 1   %a attributes      %x %y producer id and epoch
 *     %[ log start      %| last stable offset                 %] high watermark
 *     %c delivery count in a share group
 *
 * A modifier in braces sets the encoding. Text can be encoded as `%v{hex}` or `%v{base64}`. Numbers can have
 * any encoding in number-encoding.ts, such as `%o{big32}`. Timestamps can also be printed as `%d{iso}`. A
 * null key or value is printed as empty text.
 */
import type { HeaderInput } from '../../protocol/record-writer.ts'
import { UsageError } from '../failure.ts'
import { type FormatPart, parseFormat, unknownVerb } from './format-text.ts'
import { findNumberEncoding, NUMBER_ENCODINGS } from './number-encoding.ts'

/** The fields of a record that a format can print. A missing number is printed as −1. */
export interface PrintableRecord {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly HeaderInput[]
  readonly leaderEpoch?: number
  readonly attributes?: number
  readonly producerId?: number
  readonly producerEpoch?: number
  readonly logStartOffset?: number
  readonly lastStableOffset?: number
  readonly highWatermark?: number
  readonly deliveryCount?: number
}

/** Formats one record. `count` is the number of the record, starting at 1. */
export type RecordFormatter = (record: PrintableRecord, count: number) => Buffer

const NOTHING = Buffer.alloc(0)

const texts: Readonly<Record<string, (record: PrintableRecord) => Buffer | string | null>> = {
  t: ({ topic }) => topic,
  k: ({ key }) => key,
  v: ({ value }) => value,
}

const numbers: Readonly<Record<string, (record: PrintableRecord, count: number) => number>> = {
  p: ({ partition }) => partition,
  o: ({ offset }) => offset,
  d: ({ timestamp }) => timestamp,
  e: ({ leaderEpoch = -1 }) => leaderEpoch,
  T: ({ topic }) => Buffer.byteLength(topic),
  K: ({ key }) => key?.length ?? 0,
  V: ({ value }) => value?.length ?? 0,
  H: ({ headers }) => headers.length,
  i: (_, count) => count,
  c: ({ deliveryCount = -1 }) => deliveryCount,
  a: ({ attributes = -1 }) => attributes,
  x: ({ producerId = -1 }) => producerId,
  y: ({ producerEpoch = -1 }) => producerEpoch,
  '[': ({ logStartOffset = -1 }) => logStartOffset,
  '|': ({ lastStableOffset = -1 }) => lastStableOffset,
  ']': ({ highWatermark = -1 }) => highWatermark,
}

const VERBS = [...Object.keys(texts), 'h', ...Object.keys(numbers)].map(verb => `%${verb}`).join(' ')

/** Compiles a format, or throws a `UsageError` that says what is wrong with it. */
export function compileFormat(format: string): RecordFormatter {
  const writers = parseFormat(format).map(writerOf)
  return (record, count) => Buffer.concat(writers.map(write => write(record, count)))
}

function writerOf(part: FormatPart): RecordFormatter {
  if ('text' in part) return () => part.text
  const { verb, modifier } = part
  if (verb === 'h') return headersWriter(modifier)
  const text = texts[verb]
  if (text) {
    const encode = textEncoder(verb, modifier)
    return record => encode(text(record))
  }
  const number = numbers[verb]
  if (!number) throw unknownVerb(verb, VERBS)
  if (verb === 'd' && modifier === 'iso') return record => Buffer.from(isoTimeText(record.timestamp))
  const encoding = findNumberEncoding(modifier ?? 'ascii')
  if (!encoding) {
    const also = verb === 'd' ? ', iso' : ''
    throw new UsageError(`format: %${verb}{${modifier}} is unknown; use ${NUMBER_ENCODINGS}${also}`)
  }
  return (record, count) => encoding.write(number(record, count))
}

function textEncoder(verb: string, modifier: string | undefined): (text: Buffer | string | null) => Buffer {
  switch (modifier) {
    case undefined:
      return text => (text === null ? NOTHING : textAsBuffer(text))
    case 'hex':
    case 'base64':
      return text => (text === null ? NOTHING : Buffer.from(textAsBuffer(text).toString(modifier)))
    default:
      throw new UsageError(`format: %${verb}{${modifier}} is unknown; use hex or base64`)
  }
}

/**
 * Returns a function that prints every header of a record. `modifier` is the text in the braces of `%h{…}`,
 * and is itself a format. In this format, `%k` and `%v` are the key and value of the header.
 */
function headersWriter(modifier: string | undefined): RecordFormatter {
  if (modifier === undefined)
    throw new UsageError('format: %h requires a format of its own, such as %h{%k=%v }')
  const writers = parseFormat(modifier).map(part => {
    if ('verb' in part && !'kvKV'.includes(part.verb)) throw unknownVerb(part.verb, '%k %v %K %V in %h{…}')
    return writerOf(part)
  })
  return (record, count) =>
    Buffer.concat(
      record.headers.flatMap(header => {
        const value = header.value === null ? null : textAsBuffer(header.value)
        const shown = { ...record, key: textAsBuffer(header.key), value }
        return writers.map(write => write(shown, count))
      }),
    )
}

export function textAsBuffer(text: Buffer | string): Buffer {
  return typeof text === 'string' ? Buffer.from(text) : text
}

/** Formats the timestamp of a record. One that is no date stays a number. */
export function isoTimeText(timestamp: number): string {
  const date = new Date(timestamp)
  return Number.isNaN(date.getTime()) || timestamp < 0 ? String(timestamp) : date.toISOString()
}
