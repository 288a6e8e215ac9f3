/**
 * The work that the registry does on schemas, as tasks for a worker thread. The event loop of a broker parses
 * no schema, because even a small one may take long, and so does loading a format.
 *
 * Invariants:
 * - The output of a task depends only on its input. The cache of parsed schemas only saves time.
 * - A task returns an invalid schema or payload as a `SchemaFailure`. Whatever it throws is a bug.
 */
import { LRUCache } from 'lru-cache'
import { JsonError, parseLosslessJson } from '../base/json/json-parser.ts'
import type { ThreadTask } from '../base/thread.ts'
import {
  type MessageIndexes,
  type Schema,
  SchemaBudget,
  type SchemaDifference,
  SchemaError,
  SchemaLimitError,
  type SchemaLimits,
  type SchemaSource,
  type SchemaStrictness,
} from './format.ts'
import { loadFormat } from './formats.ts'
import { budgetFor } from './schema-record-decoder.ts'
import { writePrefix } from './wire-format.ts'

/** A `SchemaError` as plain data. */
export interface SchemaFailure {
  readonly fault: string
  readonly limit: keyof SchemaLimits | undefined
}

/** The input of every task on schemas. */
export interface SchemaTaskInput {
  readonly limits: SchemaLimits
}

/** A schema with a short text that no other schema has, so that the cache need not compare long ones. */
export interface KeyedSource extends SchemaSource {
  readonly key: string
}

/** A schema, or the end of a sentence about a record that names it: "has the schema 7, which is…". */
export type SchemaLookup = KeyedSource | { readonly fault: string }

/** The parsed schemas. What they compile on first use has its own limit, in `compiled-cache.ts`. */
const cache = new LRUCache<string, Schema>({
  maxSize: 128 << 20,
  // Otherwise, schemas that were refused or deleted would fill the cache of a thread that is never idle.
  ttl: 600_000,
  updateAgeOnGet: true,
  ttlResolution: 0, // needs no timer
})
const MISSES_PER_PURGE = 256
let misses = 0

/** Returns a parsed schema, from the cache of this thread if it is there. */
export async function parseCached(
  source: KeyedSource,
  { limits }: SchemaTaskInput,
  checks: SchemaStrictness = 'stored',
): Promise<Schema> {
  const key = `${source.key} ${checks} ${limits.depthMax} ${limits.stepsMax}`
  const known = cache.get(key)
  if (known) return known
  if (++misses % MISSES_PER_PURGE === 0) cache.purgeStale()
  const budget = new SchemaBudget(limits)
  const schema = (await loadFormat(source.type)).parse(source, budget, checks)
  cache.set(key, schema, { size: bytesOf(source, budget.steps) })
  return schema
}

/**
 * Estimates the memory of a parsed schema. A pair of braces becomes several objects. And a short name in the
 * text may mean a long one, which only the steps of the parser show.
 */
function bytesOf(source: SchemaSource, steps: number): number {
  const braces = [source, ...source.dependencies].reduce((sum, { text }) => sum + text.split('{').length, 0)
  return 4_096 + 30 * lengthOf(source) + 512 * braces + 16 * steps
}

/** Returns the number of characters in a schema and in all that it needs. */
export function lengthOf({ text, dependencies }: SchemaSource): number {
  return dependencies.reduce((sum, one) => sum + one.name.length + one.text.length, text.length)
}

function schemaFailureOf(error: unknown): SchemaFailure {
  if (!(error instanceof SchemaError)) throw error
  return { fault: error.message, limit: error instanceof SchemaLimitError ? error.limit : undefined }
}

function task<Input, Output>(
  name: string,
  run: (input: Input) => Promise<Output>,
): ThreadTask<Input, Output | SchemaFailure> {
  return { name, run: input => run(input).catch(schemaFailureOf) }
}

/** Checks a schema. Returns the text to store, and what `Schema.identity` says of that text. */
export const prepareSchema = task(
  'prepare-schema',
  async (job: SchemaTaskInput & { source: KeyedSource; checks: SchemaStrictness; normalizes: boolean }) => {
    const { source, checks, normalizes } = job
    const schema = await parseCached(source, job, checks)
    if (!normalizes) return { text: schema.canonical(), identity: schema.identity() }
    const text = schema.normalized()
    const normalized = await parseCached({ ...source, text, key: `${source.key} normalized` }, job)
    return { text, identity: normalized.identity() }
  },
)

export const formatSchema = task(
  'format-schema',
  async (job: SchemaTaskInput & { source: KeyedSource; format: string }) => ({
    text: (await parseCached(job.source, job)).formatted(job.format),
  }),
)

export const nameRecord = task(
  'name-record',
  async (job: SchemaTaskInput & { source: KeyedSource; indexes: MessageIndexes }) => ({
    name: (await parseCached(job.source, job)).recordName(job.indexes),
  }),
)

/** The directions in which a new schema must fit the old ones. */
export interface CompatibilityDirections {
  /** Whether it must read what they write. */
  readonly isBackward: boolean
  /** Whether they must read what it writes. */
  readonly isForward: boolean
  readonly isLenient: boolean
}

/**
 * Compares a new schema with old ones of its format, until one does not fit. Returns how many have fitted. It
 * ends early after the steps of one whole comparison, so that other tasks get their turn.
 */
export const compareSchemas = task(
  'compare-schemas',
  async (
    job: SchemaTaskInput & CompatibilityDirections & { newer: KeyedSource; olders: readonly KeyedSource[] },
  ) => {
    const { isBackward, isForward, isLenient, limits } = job
    const format = await loadFormat(job.newer.type)
    const newer = await parseCached(job.newer, job)
    let [fitting, steps] = [0, 0]
    const compare = (reader: Schema, writer: Schema) => {
      const budget = new SchemaBudget(limits)
      const found = format.differences(
        reader,
        writer,
        reader === newer ? 'reader' : 'writer',
        budget,
        isLenient,
      )
      steps += budget.steps
      return found
    }
    for (; fitting < job.olders.length && steps < limits.stepsMax; fitting++) {
      const older = await parseCached(job.olders[fitting]!, job)
      const differences: SchemaDifference[] = [
        ...(isBackward ? compare(newer, older) : []),
        ...(isForward ? compare(older, newer) : []),
      ]
      if (differences.length > 0) return { fitting, differences }
    }
    return { fitting, differences: [] }
  },
)

/** Number of invalid payloads after which the others are not looked at. */
const FAULTS_MAX = 100

/**
 * Checks payloads. `spans` has three numbers for each: the place of its schema in `messages`, and its start
 * and end in `bytes`. Returns the invalid ones, by their place among the payloads. One that has reached a
 * limit ends the work, and comes last.
 */
export const checkPayloads = task(
  'check-payloads',
  async (
    job: SchemaTaskInput & {
      messages: readonly { source: KeyedSource; indexes: MessageIndexes }[]
      bytes: Buffer
      spans: Int32Array
      /** The budget of all payloads together. */
      stepsMax: number
    },
  ) => {
    const { messages, bytes, spans, limits, stepsMax } = job
    const budget = new SchemaBudget({ ...limits, stepsMax })
    const faults: (SchemaFailure & { payload: number })[] = []
    const isOver = () => faults.length === FAULTS_MAX || faults.at(-1)?.limit !== undefined
    const messageOf = (payload: number) => messages[spans[3 * payload]!]!
    const payloads = Array.from({ length: spans.length / 3 }, (_, payload) => payload)
    // The schemas take turns, because together they may be larger than the caches.
    for (const group of Map.groupBy(payloads, payload => messageOf(payload).source.key).values()) {
      if (isOver()) break
      const schema = await parseCached(messageOf(group[0]!).source, job).catch(schemaFailureOf)
      for (const payload of group) {
        if (isOver()) break
        const value = bytes.subarray(spans[3 * payload + 1], spans[3 * payload + 2])
        try {
          if ('fault' in schema) faults.push({ ...schema, payload })
          else schema.check(value, messageOf(payload).indexes, budget)
        } catch (error) {
          faults.push({ ...schemaFailureOf(error), payload })
        }
      }
    }
    return { faults: faults.sort((a, b) => Number(!!a.limit) - Number(!!b.limit) || a.payload - b.payload) }
  },
)

/** Returns the key or the value for a text in JSON, with the id of its schema in front. */
export const encodePayload = task(
  'encode-payload',
  async (
    job: SchemaTaskInput & { id: number; source: KeyedSource; json: string; message: string | undefined },
  ) => {
    const { id, source, json, message, limits } = job
    const schema = await parseCached(source, job)
    const indexes =
      message === undefined || source.type !== 'PROTOBUF'
        ? []
        : (await import('./protobuf/protobuf.ts')).messageIndexesOf(source.text, message)
    if (!indexes) throw new SchemaError(`the schema has no message ${message}`)
    const payload = schema.encode(json, indexes, budgetFor(json, limits))
    return { bytes: Buffer.concat([writePrefix(id, source.type, indexes), payload]) }
  },
)

/** Parses a large body of a request. Only a value with few parts may go back to the event loop. */
export const parseBody = task('parse-body', async (body: Buffer) => {
  const text = body.toString()
  try {
    parseLosslessJson(text, { valuesMax: 10_000, depthMax: 20, allowsDuplicates: true })
  } catch (error) {
    throw error instanceof JsonError ? new SchemaError(error.message) : error
  }
  return { value: JSON.parse(text) as unknown }
})

export const SCHEMA_TASKS: readonly ThreadTask<never, unknown>[] = [
  prepareSchema,
  formatSchema,
  nameRecord,
  compareSchemas,
  checkPayloads,
  encodePayload,
  parseBody,
]
