/**
 * Serves the produce requests of v3. The body is a stream of JSON objects, each one record. The response has
 * one line for each, in the same order, and begins before the body ends.
 *
 * Invariants:
 * - The next part of the body is read only when the records of the last one are committed. So a stream holds
 *   at most one part and one unfinished record.
 * - All streams share a limited memory for these. A stream ends if it needs more than would stay free.
 */

import type { HttpResponse, WritePart } from '../../../base/http/http.ts'
import { isJsonArray, type Json, printJson } from '../../../base/json/json-parser.ts'
import { SMALL_MESSAGE_BYTES } from '../../../base/rpc.ts'
import type { OutgoingRecord } from '../../../client/producer.ts'
import type { RecordPart } from '../../../schemas/wire-format.ts'
import { apiError } from '../../api/failure.ts'
import { type ProxyCall, proxyError, proxyErrorOf, V3 } from './call.ts'
import { fieldBytesOf, integerOf, invalid, JSON_BYTES_MAX, objectOf, parserOf, textOf } from './fields.ts'
import { requirePathCluster } from './metadata.ts'
import { produceToTopic } from './produce.ts'
import { ProduceMemory, RECORD_BYTES } from './produce-memory.ts'
import { encodeAll, type FoundSchema, findSchema, PROXY_SCHEMA_TYPES } from './schemas.ts'

const FIELDS = ['partition_id', 'headers', 'key', 'value', 'timestamp']
const PART_FIELDS = [
  'type',
  'data',
  'schema',
  'schema_id',
  'schema_version',
  'subject',
  'subject_name_strategy',
]
const LOGIN_CHECK_MS = 10_000
const HEADER_BYTES = 256
const TIME_MAX = Date.UTC(10_000, 0) - 1
const [QUOTE, BACKSLASH, OPEN, CLOSE, SPACE] = Buffer.from('"\\{} ')

/** The schemas that the records of one part of the body have named, by how they name them. */
type Schemas = Map<string, Promise<FoundSchema>>

export async function produceStream(call: ProxyCall): Promise<HttpResponse> {
  const { request, bus } = call
  requirePathCluster(call)
  if (!/^application\/json *(?:;|$)/i.test(request.header('content-type') ?? ''))
    throw proxyError('UNSUPPORTED_MEDIA_TYPE', `send the header Content-Type: ${V3}`)
  // This invites a client with `Expect: 100-continue`, which must happen before the response begins.
  const parts = request.body[Symbol.asyncIterator]()
  const body = async (write: WritePart) => {
    const splitter = new ObjectSplitter()
    const hold = bus.part(ProduceMemory).open(call.principal)
    let checkedMs = bus.host.clock.mono()
    try {
      for await (const part of { [Symbol.asyncIterator]: () => parts }) {
        if (bus.host.clock.mono() - checkedMs > LOGIN_CHECK_MS) {
          await bus.host.auth.authenticate(request)
          checkedMs = bus.host.clock.mono()
        }
        let bytes = splitter.unfinishedBytes + part.length
        const objects = splitter.split(part)
        const grow = (more: number) => {
          bytes += more
          hold(bytes)
        }
        grow(RECORD_BYTES * objects.length)
        // An idle stream must not keep its last records.
        if (objects.length > 0) await write(await produceAll(call, objects.splice(0), grow))
        hold(splitter.unfinishedBytes)
        await bus.host.backgroundWork.pause()
        if (splitter.failure) throw splitter.failure
      }
      if (splitter.isInObject) throw proxyError('INVALID_REQUEST', 'the body ends in the middle of a record')
    } catch (error) {
      if (!request.signal.aborted) await write(lineOf(proxyErrorOf(error, bus.host).body))
    } finally {
      hold(0)
    }
  }
  return { status: 200, headers: { 'content-type': V3 }, body }
}

/** `grow` counts the bytes of each record. With the defaults of its schema, it may be far above its JSON. */
async function produceAll(call: ProxyCall, objects: readonly Buffer[], grow: (bytes: number) => void) {
  const { host } = call.bus
  const schemas: Schemas = new Map()
  const drafts = []
  for (const bytes of objects) {
    call.request.signal.throwIfAborted()
    const draft = await readRecord(call, bytes, schemas).catch(error => ({ error }))
    if ('record' in draft) {
      const { key, value, headers } = draft.record
      grow((key?.length ?? 0) + (value?.length ?? 0) + HEADER_BYTES * headers.length)
    }
    drafts.push(draft)
    await host.backgroundWork.pause()
  }
  const results = (
    await produceToTopic(
      call,
      drafts.flatMap(draft => ('error' in draft ? [] : [draft.record])),
    )
  ).values()
  let lines = ''
  for (const draft of drafts) {
    const outcome = 'error' in draft ? draft : { ...draft, ...results.next().value! }
    lines += lineOf(
      'error' in outcome
        ? failureLineOf(proxyErrorOf(outcome.error, host))
        : {
            error_code: 200,
            cluster_id: host.membership.clusterId,
            topic_name: call.parameters.topic,
            partition_id: outcome.partition,
            offset: outcome.offset,
            timestamp: new Date(outcome.record.timestamp).toISOString().replace('.000Z', 'Z'),
            key: outcome.key,
            value: outcome.value,
          },
    )
    await host.backgroundWork.pause()
  }
  return lines
}

/** v3 has other codes than v2 for schemas, and for a partition that does not exist. */
function failureLineOf({ status, body }: ReturnType<typeof proxyErrorOf>) {
  const code = body.error_code
  return { ...body, error_code: status === 422 ? status : code === 40403 ? 40401 : code }
}

function lineOf(json: object): string {
  return `${JSON.stringify(json)}\r\n`
}

/** Returns a record, and what the response says about its key and its value. */
async function readRecord(call: ProxyCall, bytes: Buffer, schemas: Schemas) {
  if (bytes.length > SMALL_MESSAGE_BYTES) await call.bus.host.backgroundWork.yield()
  const parsed = parseRecord(call, bytes)
  const key = await encodePart(call, 'key', parsed.key, schemas)
  const value = await encodePart(call, 'value', parsed.value, schemas)
  const record: OutgoingRecord = { ...parsed, key: key.bytes, value: value.bytes }
  return { record, key: key.report, value: value.report }
}

/** The result has no tree of JSON, which takes far more memory than the streams count. */
function parseRecord(call: ProxyCall, bytes: Buffer) {
  const fields = objectOf(parserOf(bytes).value(), 'a record', FIELDS)
  const headers = fields.get('headers') ?? []
  if (!isJsonArray(headers)) throw invalid('headers', 'an array')
  const partition = integerOf(fields.get('partition_id'), 'partition_id', -(2 ** 31))
  if (partition !== undefined && partition < 0)
    throw proxyError('PARTITION_NOT_FOUND', 'partition_id is negative')
  const timestamp = timestampOf(fields.get('timestamp')) ?? call.bus.host.clock.wall()
  const key = parsePart('key', fields.get('key'))
  const value = parsePart('value', fields.get('value'))
  return { key, value, headers: headers.map(headerOf), timestamp, partition }
}

/** A key or a value: its bytes, or JSON that a schema has yet to encode. */
type ParsedPart =
  { bytes: Buffer | null; report?: object } | { json: Buffer; choice: Parameters<typeof findSchema>[2] }

function parsePart(part: RecordPart, json: Json | undefined): ParsedPart {
  if (json === undefined || json === null) return { bytes: null }
  const fields = objectOf(json, part, PART_FIELDS)
  const text = (name: string) => textOf(fields.get(name), `${part}.${name}`)
  const integer = (name: string) => integerOf(fields.get(name), `${part}.${name}`)
  const type = text('type')?.toUpperCase()
  const choice = {
    type: PROXY_SCHEMA_TYPES.get(type ?? ''),
    text: text('schema'),
    id: integer('schema_id'),
    version: integer('schema_version'),
    subject: text('subject'),
    strategy: text('subject_name_strategy'),
  }
  if (type === 'BINARY' || type === 'JSON' || type === 'STRING') {
    if (Object.values(choice).some(one => one !== undefined))
      throw invalid(part, `without a schema in ${type}`)
    const bytes = fieldBytesOf(
      fields.get('data'),
      type.toLowerCase() as Lowercase<typeof type>,
      `${part}.data`,
    )
    return { bytes, report: { type, size: bytes?.length ?? -1 } }
  }
  if (choice.text === undefined ? type !== undefined : !choice.type)
    throw invalid(
      `${part}.type`,
      'BINARY, JSON or STRING, or else AVRO, JSONSCHEMA or PROTOBUF with a schema',
    )
  return { json: Buffer.from(printJson(fields.get('data') ?? null)), choice }
}

async function encodePart(call: ProxyCall, part: RecordPart, parsed: ParsedPart, schemas: Schemas) {
  if ('bytes' in parsed) return parsed
  const { json, choice } = parsed
  const name = JSON.stringify([part, choice])
  if (!schemas.has(name)) schemas.set(name, findSchema(call, part, choice))
  const schema = await schemas.get(name)!
  const bytes = (await encodeAll(call, part, schema, [String(json)]))[0]!
  const { subject, id, version, source } = schema
  const found = source.type === 'JSON' ? 'JSONSCHEMA' : source.type
  return {
    bytes,
    report: { type: found, subject, schema_id: id, schema_version: version, size: bytes.length },
  }
}

function headerOf(json: Json, index: number) {
  const field = `headers.${index}`
  const header = objectOf(json, field, ['name', 'value'])
  const key = fieldBytesOf(header.get('name'), 'string', `${field}.name`)
  if (!key) throw invalid(`${field}.name`, 'a string')
  return { key, value: fieldBytesOf(header.get('value'), 'binary', `${field}.value`) }
}

function timestampOf(json: Json | undefined): number | undefined {
  if (typeof json !== 'string') return integerOf(json, 'timestamp', 0, TIME_MAX)
  const timeMs = /^\d{4}-\d\d-\d\dT[\d:.]{5,18}(?:Z|[+-]\d\d:\d\d)$/.test(json) ? Date.parse(json) : -1
  if (timeMs >= 0) return timeMs
  throw invalid('timestamp', 'a time such as 2026-01-31T12:00:00Z')
}

/** Finds the ends of JSON objects that follow each other. It does not check what is in them. */
class ObjectSplitter {
  /** Why the rest of the stream cannot be split. */
  failure: Error | undefined
  unfinishedBytes = 0
  #unfinished: Buffer[] = []
  #depth = 0
  #isInString = false
  #isEscaped = false

  get isInObject(): boolean {
    return this.#depth > 0
  }

  /** Returns the objects that end in the next part of the stream. */
  split(part: Buffer): Buffer[] {
    const objects: Buffer[] = []
    let start = 0
    for (let at = 0; at < part.length && !this.failure; at++) {
      const byte = part[at]!
      if (this.#isEscaped) this.#isEscaped = false
      else if (this.#isInString) {
        this.#isEscaped = byte === BACKSLASH
        this.#isInString = byte !== QUOTE
      } else if (byte === OPEN) this.#depth++
      else if (this.#depth === 0) {
        start = at + 1
        if (byte > SPACE!) this.failure = invalid('the body', 'JSON objects, one after another')
      } else if (byte === QUOTE) this.#isInString = true
      else if (byte === CLOSE && --this.#depth === 0) {
        objects.push(Buffer.concat([...this.#unfinished, part.subarray(start, at + 1)]))
        this.#unfinished = []
        this.unfinishedBytes = 0
        start = at + 1
      }
    }
    if (this.isInObject) this.#keep(part.subarray(start))
    return objects
  }

  #keep(bytes: Buffer): void {
    this.#unfinished.push(Buffer.from(bytes))
    // A tiny part costs more memory than its bytes.
    this.unfinishedBytes += Math.max(bytes.length, 128)
    if (this.unfinishedBytes > JSON_BYTES_MAX)
      this.failure = apiError(
        413,
        'REQUEST_TOO_LARGE',
        `a record may have at most ${JSON_BYTES_MAX} bytes of JSON`,
      )
  }
}
