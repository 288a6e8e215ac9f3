/**
 * Decodes the keys and values of records with the schemas that they name. Its caller says how schemas are
 * found, so the command line and the embedded broker share it.
 *
 * Invariant: a schema is looked up and parsed once while it is in use, and so is an id without a schema.
 */
import { LRUCache } from 'lru-cache'
import {
  DEFAULT_SCHEMA_LIMITS,
  type JsonStyle,
  type Schema,
  SchemaBudget,
  SchemaError,
  type SchemaSource,
  type SchemaType,
} from './format.ts'
import { loadFormat } from './formats.ts'
import { findSchemaTag, type RecordPart, readIndexes, type TaggedRecord } from './wire-format.ts'

/** Returns the schema with an id or a GUID, if there is one. The subject decides between contexts. */
export type FindSchema = (id: number | string, subject: string) => Promise<SchemaSource | undefined>

/** A key or a value, with the id or the GUID of its schema. */
export interface DecodedPayload<Value> {
  readonly id: number | string
  readonly value: Value
}

const SCHEMAS_MAX = 1_000
const STEPS_PER_BYTE = 32

/** Parses a schema that a registry has stored. */
export async function parseStored(source: SchemaSource): Promise<Schema> {
  return (await loadFormat(source.type)).parse(source, new SchemaBudget(), 'stored')
}

/** Returns a budget that grows with a payload, so that only a hostile one exceeds it. */
export function budgetFor({ length }: { length: number }, limits = DEFAULT_SCHEMA_LIMITS): SchemaBudget {
  return new SchemaBudget({ ...limits, stepsMax: limits.stepsMax + STEPS_PER_BYTE * length })
}

/** A key or a value with the schema that it names, and with the header if that has the name. */
export interface TaggedPayload {
  readonly id: number | string
  readonly header: Buffer | null
  readonly bytes: Buffer
}

/** Returns a payload as the method `as` of its schema makes it. Throws a `SchemaError` if it does not fit. */
export function decodeTagged<As extends 'decode' | 'toJson'>(
  { type, schema }: { type: SchemaType; schema: Schema },
  { id, header, bytes }: TaggedPayload,
  as: As,
  budget = budgetFor(bytes),
  style?: JsonStyle,
): ReturnType<Schema[As]> {
  let fault: string | undefined
  // The serializer of kafkajs writes Protobuf without indexes.
  for (const hasIndexes of type === 'PROTOBUF' ? [true, false] : [false]) {
    try {
      const prefix = readIndexes(header ?? bytes, hasIndexes)
      if (!prefix) throw new SchemaError('its message indexes are malformed')
      const payload = header ? bytes : bytes.subarray(prefix.end)
      return schema[as](payload, prefix.indexes, budget, style) as ReturnType<Schema[As]>
    } catch (error) {
      if (!(error instanceof SchemaError)) throw error
      fault ??= error.message
    }
  }
  throw new SchemaError(`does not match its schema ${id}: ${fault}`)
}

export class SchemaRecordDecoder {
  readonly #find: FindSchema
  readonly #schemas = new LRUCache<string, Promise<{ type: SchemaType; schema: Schema } | undefined>>({
    max: SCHEMAS_MAX,
  })

  constructor(find: FindSchema) {
    this.#find = find
  }

  /**
   * Returns a key or a value as the method `as` of its schema makes it. Throws a `SchemaError` if it names no
   * registered schema, or does not fit it. Its message is the end of a sentence: "has no schema id".
   */
  async decode<As extends 'decode' | 'toJson'>(
    topic: string,
    record: TaggedRecord,
    part: RecordPart,
    as: As,
  ): Promise<DecodedPayload<ReturnType<Schema[As]>>> {
    const tag = findSchemaTag(record, part)
    if (!tag) throw new SchemaError('has no schema id')
    const { id } = tag
    const found = await this.#open(id, `${topic}-${part}`)
    if (!found) throw new SchemaError(`has the schema ${id}, which is not registered`)
    return { id, value: decodeTagged(found, { ...tag, bytes: record[part]! }, as) }
  }

  #open(id: number | string, subject: string) {
    const key = `${id} ${subject}`
    const load = async () => {
      try {
        const source = await this.#find(id, subject)
        return source && { type: source.type, schema: await parseStored(source) }
      } catch (error) {
        if (!(error instanceof SchemaError)) throw error
        throw new SchemaError(`has the schema ${id}, which cannot be used: ${error.message}`)
      }
    }
    if (!this.#schemas.has(key)) this.#schemas.set(key, load())
    return this.#schemas.get(key)!
  }
}
