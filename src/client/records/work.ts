/**
 * Implements the tasks on records. The output of each is bounded, because the event loop must copy it. A task
 * that reads batches says at which offset the next one must go on.
 */
import type { BatchRecord } from '../../protocol/record.ts'
import type { SchemaType } from '../../schemas/format.ts'
import { type RecordPart, type TaggedRecord, writePrefix } from '../../schemas/wire-format.ts'
import {
  type Decoding,
  type DecodingJob,
  RecordCodec,
  RecordError,
  type RecordTaskOutcome,
} from './record-codec.ts'
import { csvLine, type ImportedRecord, parseRecordLine } from './record-files.ts'
import { recordJson } from './record-json.ts'
import {
  loadCel,
  RecordScan,
  SCAN_HEADERS_MAX,
  type ScanChunk,
  type ScanFilter,
  type ScanHit,
} from './record-scan.ts'
import { type DisplayFormat, type ShownRecord, showRecord } from './shown-record.ts'

export { skipRecords } from './record-skip.ts'

type Job = ScanChunk & ScanFilter

/** The number of records and headers in one import. The event loop must copy and send each of them. */
const IMPORTED_MAX = 5_000
/** The steps after which no further record is decoded. They allow about two megabytes of JSON. */
const DECODING_STEPS_MAX = 1 << 18
/** After this work for one filter of events, the others get their turn in the thread. */
const MATCH_STEPS_MAX = 100_000
const EVENT_VARIABLES = new Map([
  ['data', 'value'],
  ['attributes', 'headers'],
])

export async function withCodec<Output>(
  job: DecodingJob,
  work: (codec: RecordCodec) => Output | Promise<Output>,
): Promise<RecordTaskOutcome<Output>> {
  const codec = await RecordCodec.open(job)
  try {
    return { output: await work(codec), missing: [...codec.missing.values()] }
  } catch (error) {
    if (!(error instanceof RecordError)) throw error
    return { fault: error.message, missing: [...codec.missing.values()] }
  }
}

/** Returns the places of the first or the last `limit` records that a search selects. */
export async function findRecords(job: Job & { limit: number; keeps: 'first' | 'last' }, codec: RecordCodec) {
  const scan = await RecordScan.open(job, codec)
  let hits: ScanHit[] = []
  for (const hit of scan.hits()) {
    if (hits.push(hit) === job.limit && job.keeps === 'first') break
    if (hits.length > 2 * job.limit) hits = hits.slice(-job.limit)
  }
  const { nextOffset, firstTimestamp, lastTimestamp, failures } = scan
  return { hits: hits.slice(-job.limit), nextOffset, firstTimestamp, lastTimestamp, failures }
}

export async function showRecords(
  job: Job & { formats: Record<RecordPart, DisplayFormat> },
  codec: RecordCodec,
) {
  const scan = await RecordScan.open(job, codec)
  const records: ShownRecord[] = []
  for (const hit of scan.hits()) {
    const shown = showRecord({ ...scan.recordOf(hit), partition: job.partition }, job.formats, codec)
    codec.steps +=
      (shown.key?.text.length ?? 0) + (shown.value?.text.length ?? 0) + 500 * shown.headers.length
    records.push(shown)
  }
  return { records, nextOffset: scan.nextOffset }
}

/** Returns whole records. A part with JSON in `edits` is encoded again, with the schema that it names. */
export async function copyRecords(
  job: Job & { edits?: Partial<Record<RecordPart, string | undefined>> },
  codec: RecordCodec,
) {
  const scan = await RecordScan.open(job, codec)
  const records: BatchRecord[] = []
  for (const hit of scan.hits()) {
    const record = requireHeaders(scan.recordOf(hit))
    const bytesOf = (part: RecordPart) => {
      const json = job.edits?.[part]
      codec.steps += record[part]?.length ?? 0
      return json === undefined ? record[part] : codec.encodeLike(record, part, json)
    }
    codec.steps += 500 * record.headers.length
    records.push({ ...record, key: bytesOf('key'), value: bytesOf('value') })
  }
  return { records, nextOffset: scan.nextOffset }
}

export async function exportRecords(job: Job & { topic: string; form: 'jsonl' | 'csv' }, codec: RecordCodec) {
  const scan = await RecordScan.open(job, codec)
  const lines: string[] = []
  for (const hit of scan.hits()) {
    const record = { ...requireHeaders(scan.recordOf(hit)), topic: job.topic, partition: job.partition }
    lines.push(job.form === 'csv' ? csvLine(record, codec) : `${JSON.stringify(recordJson(record))}\n`)
    codec.steps += lines.at(-1)!.length / 4
  }
  // A file must not seem whole if it is not.
  if (scan.damage) throw new RecordError(scan.damage)
  return { lines: Buffer.from(lines.join('')), nextOffset: scan.nextOffset }
}

/** Returns the records of JSON lines. `firstLine` is the number of the first one in its file. */
export function importRecords(
  { lines, firstLine }: { lines: string; firstLine: number },
  codec: RecordCodec,
) {
  const records: ImportedRecord[] = []
  let count = 0
  for (const [index, line] of lines.split('\n').entries()) {
    if (line.trim() === '') continue
    try {
      records.push(parseRecordLine(line, codec))
    } catch (error) {
      throw error instanceof RecordError
        ? new RecordError(`line ${firstLine + index}: ${error.message}`)
        : error
    }
    count += 1 + records.at(-1)!.headers.length
    if (count > IMPORTED_MAX)
      throw new RecordError(
        `the lines contain more than ${IMPORTED_MAX} records and headers: send them in parts`,
      )
  }
  return records
}

/** Returns the result of each CEL expression for at least the first event. An error is undefined. */
export async function matchEvents(
  job: {
    expressions: readonly string[]
    events: readonly { attributes: ReadonlyMap<string, string>; data: Buffer | null }[]
  },
  codec: RecordCodec,
) {
  const { CelFilter } = await loadCel()
  const filters = job.expressions.map(expression => new CelFilter(expression, codec, EVENT_VARIABLES))
  const results: (boolean | undefined)[][] = []
  for (const { attributes, data } of job.events) {
    const headers = [...attributes].map(([key, value]) => ({
      key: Buffer.from(key),
      value: Buffer.from(value),
    }))
    const record = { key: null, value: data, headers, offset: 0, timestamp: 0 }
    results.push(
      filters.map(filter => filter.test(record, 0)).map(one => (typeof one === 'boolean' ? one : undefined)),
    )
    if (codec.steps > MATCH_STEPS_MAX) break
  }
  return results
}

/** Returns the keys and values of the first records as standard JSON, by the schemas that they name. */
export function decodeRecords({ records }: { records: readonly TaggedRecord[] }, codec: RecordCodec) {
  const decoded: Record<RecordPart, Decoding>[] = []
  for (const record of records) {
    const decode = (part: RecordPart) =>
      codec.decode(record, part, 'standard') ?? { fault: 'has no schema id' }
    decoded.push({ key: decode('key'), value: decode('value') })
    if (codec.steps > DECODING_STEPS_MAX) break
  }
  return decoded
}

/** Encodes texts in JSON by one schema. Returns the keys or values one after another, and where each ends. */
export function encodePayloads(
  { part, id, type, texts }: { part: RecordPart; id: number; type: SchemaType; texts: readonly string[] },
  codec: RecordCodec,
) {
  const model = { key: null, value: null, headers: [], [part]: writePrefix(id, type, []) }
  const payloads = texts.map((json, index) => {
    try {
      return codec.encodeLike(model, part, json)
    } catch (error) {
      const isAmbiguous = error instanceof RecordError && texts.length > 1
      throw isAmbiguous ? new RecordError(`record ${index}: ${error.message}`) : error
    }
  })
  let end = 0
  return { bytes: Buffer.concat(payloads), ends: payloads.map(({ length }) => (end += length)) }
}

function requireHeaders({ headerCount, ...record }: BatchRecord & { headerCount: number }): BatchRecord {
  if (headerCount <= SCAN_HEADERS_MAX) return record
  const remedy = 'read it with loggerhead consume'
  throw new RecordError(
    `the record at offset ${record.offset} has more than ${SCAN_HEADERS_MAX} headers: ${remedy}`,
  )
}
