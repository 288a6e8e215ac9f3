/**
 * Converts keys and values between JSON and Avro, JSON Schema or Protobuf. The registry finds and registers
 * schemas with the caller's rights, and a thread does all work on payloads.
 */
import { HttpError } from '../../../base/http/http.ts'
import type { Thread } from '../../../base/thread.ts'
import { decodeTask, encodeTask } from '../../../client/records/tasks.ts'
import { DEFAULT_SCHEMA_LIMITS, type SchemaType } from '../../../schemas/format.ts'
import { type KeyedSource, nameRecord } from '../../../schemas/tasks.ts'
import { findSchemaTag, type RecordPart, SCHEMA_HEADERS } from '../../../schemas/wire-format.ts'
import { apiFailureOf } from '../../api/failure.ts'
import { type SchemaAccess, SchemaRegistry } from '../../registry/contract.ts'
import type { Bus } from '../core/context.ts'
import { type ProxyCall, proxyError } from './call.ts'
import type { BufferedRecord } from './consumer-prefetcher.ts'

/** The types of the registry, by the names that the proxy has for them. */
export const PROXY_SCHEMA_TYPES: ReadonlyMap<string, SchemaType> = new Map([
  ['AVRO', 'AVRO'],
  ['JSONSCHEMA', 'JSON'],
  ['PROTOBUF', 'PROTOBUF'],
])

/** How a request names a schema. Without a text, an id and a version, it means the latest version. */
export interface SchemaChoice {
  readonly type?: SchemaType | undefined
  readonly text?: string | undefined
  readonly id?: number | undefined
  readonly version?: number | undefined
  readonly subject?: string | undefined
  readonly strategy?: string | undefined
}

export interface FoundSchema {
  readonly subject: string
  readonly id: number
  readonly version: number
  readonly source: KeyedSource
}

type Version = Omit<FoundSchema, 'source'> & { readonly ruleSet?: object }

/** One poll decodes records with at most this many schemas, because the thread gets a copy of each. */
const SCHEMAS_MAX = 16
const PARTS = ['key', 'value'] as const

class SchemaThread {
  readonly thread: Thread

  constructor({ host }: Bus) {
    this.thread = host.openThread()
  }

  close(): void {
    this.thread.close()
  }
}

/** Returns a schema with its version in the subject. A text is registered if the subject lacks it. */
export async function findSchema(
  call: ProxyCall,
  part: RecordPart,
  choice: SchemaChoice,
): Promise<FoundSchema> {
  const { bus, principal, request } = call
  if ([choice.text, choice.id, choice.version].filter(one => one !== undefined).length > 1)
    throw proxyError('INVALID_REQUEST', `${part}: a schema, its id and its version are mutually exclusive`)
  const registry = await bus.host.use(SchemaRegistry, { principal, signal: request.signal })
  try {
    const subject = choice.subject ?? (await subjectOf(call, registry, part, choice))
    const { id, version, ruleSet } = await findVersion(registry, subject, choice)
    // A rule may encrypt a field, which would otherwise be stored in plain text.
    if (ruleSet)
      throw proxyError('SERIALIZATION_FAILED', `${subject} has rules, which only a serializer can run`)
    return { subject, id, version, source: await sourceOf(registry, id, subject) }
  } catch (thrown) {
    if (!(thrown instanceof HttpError)) throw thrown
    const { status, error, message } = apiFailureOf(thrown, bus.host)
    if (status === 403 || status >= 500) throw thrown
    const isInvalid = error === 'INVALID_SCHEMA' || error === 'INVALID_REQUEST'
    throw proxyError(isInvalid ? error : 'SERIALIZATION_FAILED', `the schema of the ${part}: ${message}`)
  }
}

/** Returns the keys or values for texts in JSON. Throws if one does not fit the schema. */
export async function encodeAll(
  call: ProxyCall,
  part: RecordPart,
  schema: FoundSchema,
  texts: readonly string[],
) {
  const { id, source: found } = schema
  const job = { topic: '', schemas: [{ part, id, found }], part, id, type: found.type, texts }
  const outcome = await call.bus.part(SchemaThread).thread.run(encodeTask, job)
  if ('fault' in outcome) throw proxyError('INVALID_REQUEST', outcome.fault)
  const { bytes, ends } = outcome.output
  return Array.from(ends, (end, index) => bytes.subarray(ends[index - 1] ?? 0, end))
}

/**
 * Decodes the first records, at least one. It stops at another topic, because that may have other schemas.
 */
export async function decodeWithSchemas(
  { bus, principal }: Pick<ProxyCall, 'bus' | 'principal'>,
  buffered: readonly BufferedRecord[],
) {
  const { topic } = buffered[0]!.cursor
  const ids = { key: new Set<number | string>(), value: new Set<number | string>() }
  const records = []
  for (const { cursor, record } of buffered) {
    if (cursor.topic !== topic || ids.key.size + ids.value.size >= SCHEMAS_MAX) break
    const headers = []
    for (const part of PARTS) {
      const tag = findSchemaTag(record, part)
      if (tag) ids[part].add(tag.id)
      if (tag?.header) headers.push({ key: SCHEMA_HEADERS[part], value: tag.header })
    }
    records.push({ key: record.key, value: record.value, headers })
  }
  const registry = await bus.host.use(SchemaRegistry, { principal, signal: bus.signal })
  const schemas = []
  for (const part of PARTS) {
    const found = await registry.findSources([...ids[part]], `${topic}-${part}`)
    schemas.push(...Array.from(ids[part], (id, index) => ({ part, id, found: found[index]! })))
  }
  const outcome = await bus.part(SchemaThread).thread.run(decodeTask, { topic, schemas, records })
  if ('fault' in outcome) throw proxyError('UNREADABLE_RECORD', outcome.fault)
  return outcome.output
}

async function findVersion(registry: SchemaAccess, subject: string, choice: SchemaChoice): Promise<Version> {
  const path = `/subjects/${encodeURIComponent(subject.toWellFormed())}`
  if (choice.id !== undefined) {
    const url = `/schemas/ids/${choice.id}?subject=${path.slice('/subjects/'.length)}`
    const { schema, schemaType, references, metadata, ruleSet } = await registry.request<
      Record<string, unknown>
    >('GET', url)
    return registry.request('POST', path, { schema, schemaType, references, metadata, ruleSet })
  }
  if (choice.text === undefined)
    return registry.request('GET', `${path}/versions/${choice.version ?? 'latest'}`)
  const body = { schema: choice.text, schemaType: choice.type }
  // Looking up needs fewer rights than registering, and writes nothing.
  return registry.request<Version>('POST', path, body).catch(async error => {
    if (!(error instanceof HttpError) || error.response.status !== 404) throw error
    await registry.request('POST', `${path}/versions`, body)
    return registry.request<Version>('POST', path, body)
  })
}

async function subjectOf(call: ProxyCall, registry: SchemaAccess, part: RecordPart, choice: SchemaChoice) {
  const { strategy = 'TOPIC_NAME', type, text, id } = choice
  const { topic } = call.parameters
  if (strategy === 'TOPIC_NAME') return `${topic}-${part}`
  const source =
    id !== undefined
      ? await sourceOf(registry, id, `${topic}-${part}`)
      : type && text && { key: `${type} ${text}`, type, text, dependencies: [] }
  if (!source || !['RECORD_NAME', 'TOPIC_RECORD_NAME'].includes(strategy))
    throw proxyError(
      'INVALID_REQUEST',
      'use TOPIC_NAME, or RECORD_NAME or TOPIC_RECORD_NAME with a schema or id',
    )
  const job = { source, indexes: [0], limits: DEFAULT_SCHEMA_LIMITS }
  const named = await call.bus.part(SchemaThread).thread.run(nameRecord, job)
  if ('fault' in named || !named.name)
    throw proxyError('INVALID_SCHEMA', 'fault' in named ? named.fault : 'it has no name')
  return strategy === 'RECORD_NAME' ? named.name : `${topic}-${named.name}`
}

async function sourceOf(registry: SchemaAccess, id: number, subject: string): Promise<KeyedSource> {
  const found = (await registry.findSources([id], subject))[0]!
  if ('fault' in found) throw proxyError('SERIALIZATION_FAILED', `the request ${found.fault}`)
  return found
}
