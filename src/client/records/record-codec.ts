/**
 * Converts the keys and values of one topic to JSON and back: by schemas, or as a coordinator's records.
 *
 * A thread cannot ask the registry. So the codec notes the schemas that it lacks, and the caller looks them
 * up with the rights of its user, and runs the task again.
 */
import { coordinatorRecordJson, RECORD_TYPES_BY_TOPIC } from '../../protocol/internal/coordinator-json.ts'
import {
  DEFAULT_SCHEMA_LIMITS,
  type JsonStyle,
  type Schema,
  SchemaError,
  type SchemaType,
} from '../../schemas/format.ts'
import { budgetFor, decodeTagged } from '../../schemas/schema-record-decoder.ts'
import { parseCached, type SchemaLookup } from '../../schemas/tasks.ts'
import { findSchemaTag, type RecordPart, readIndexes, type TaggedRecord } from '../../schemas/wire-format.ts'

/** The id or the GUID of a schema, with the part of a record that names it. */
export interface SchemaName {
  readonly part: RecordPart
  readonly id: number | string
}

export interface DecodingJob {
  readonly topic: string
  readonly schemas: readonly (SchemaName & { readonly found: SchemaLookup })[]
}

/** The output of a task, or a sentence about a fault in its input. Both may be due to missing schemas. */
export type RecordTaskOutcome<Output> = { readonly missing: SchemaName[] } & (
  | { output: Output }
  | { fault: string }
)

/** The user has asked for something that cannot be done. */
export class RecordError extends Error {
  override name = 'RecordError'
}

export type Decoding =
  | { readonly json: string; readonly schema?: { type: SchemaType; id: number | string } }
  | { readonly fault: string }

type Parsed = { type: SchemaType; schema: Schema } | { fault: string }

/** Random bytes name another schema in every 256th record. */
const MISSING_MAX = 50
/** The bytes by which the payloads of one task may outgrow their JSON. Avro copies a default into each. */
const GROWTH_BYTES_MAX = 32 << 20
/** The steps of each payload that are free. So many small ones may have a schema with many defaults. */
const FREE_STEPS = 1_000

export class RecordCodec {
  readonly missing = new Map<string, SchemaName>()
  /** The work of the task so far, in steps as those of a `Budget`. */
  steps = 0
  /** All payloads share one reserve of steps and of bytes, or a small request could take it 10,000 times. */
  readonly #reserve = { steps: DEFAULT_SCHEMA_LIMITS.stepsMax, bytes: GROWTH_BYTES_MAX }
  readonly #topic: string
  readonly #schemas = new Map<string, Parsed>()

  private constructor(topic: string) {
    this.#topic = topic
  }

  static async open({ topic, schemas }: DecodingJob): Promise<RecordCodec> {
    const codec = new RecordCodec(topic)
    for (const { part, id, found } of schemas) codec.#schemas.set(`${part} ${id}`, await parsed(id, found))
    return codec
  }

  /** Returns undefined if the part is in no format that needs decoding. */
  decode(record: TaggedRecord, part: RecordPart, style?: JsonStyle): Decoding | undefined {
    if (RECORD_TYPES_BY_TOPIC.has(this.#topic)) return this.#decodeInternal(record, part)
    const tag = findSchemaTag(record, part)
    if (!tag) return undefined
    const found = this.#find({ part, id: tag.id })
    if ('fault' in found) return found
    const bytes = record[part]!
    const budget = budgetFor(bytes)
    try {
      const json = decodeTagged(found, { ...tag, bytes }, 'toJson', budget, style)
      this.steps += json.length >> 3
      return { json, schema: { type: found.type, id: tag.id } }
    } catch (error) {
      if (!(error instanceof SchemaError)) throw error
      return { fault: error.message }
    } finally {
      this.steps += budget.steps
    }
  }

  /** Returns the bytes for JSON, with the schema that this part of another record names, and in its way. */
  encodeLike(model: TaggedRecord, part: RecordPart, json: string): Buffer {
    const tag = findSchemaTag(model, part)
    const found = tag ? this.#find({ part, id: tag.id }) : { fault: 'has no schema id' }
    if ('fault' in found) throw new RecordError(`the ${part} ${found.fault}`)
    const { header, id } = tag!
    const prefix = readIndexes(header ?? model[part]!, found.type === 'PROTOBUF')
    try {
      if (!prefix) throw new SchemaError('its message indexes are malformed')
      const reserve = this.#reserve
      const budget = budgetFor(json, { ...DEFAULT_SCHEMA_LIMITS, stepsMax: reserve.steps + FREE_STEPS })
      const payload = found.schema.encode(json, prefix.indexes, budget)
      reserve.steps = Math.min(reserve.steps, budget.limits.stepsMax - budget.steps)
      reserve.bytes -= payload.length - json.length
      if (reserve.bytes < 0)
        throw new RecordError(
          `the encoded ${part}s are over ${GROWTH_BYTES_MAX} bytes larger than their JSON`,
        )
      return header ? payload : Buffer.concat([model[part]!.subarray(0, prefix.end), payload])
    } catch (error) {
      if (!(error instanceof SchemaError)) throw error
      throw new RecordError(`the ${part} does not match schema ${id}: ${error.message}`)
    }
  }

  #find(name: SchemaName): Parsed {
    const key = `${name.part} ${name.id}`
    const found = this.#schemas.get(key)
    if (found) return found
    if (this.missing.size < MISSING_MAX) this.missing.set(key, name)
    return { fault: `uses schema ${name.id}, but earlier records already use too many other schemas` }
  }

  #decodeInternal({ key, value }: TaggedRecord, part: RecordPart): Decoding | undefined {
    const read = coordinatorRecordJson(RECORD_TYPES_BY_TOPIC.get(this.#topic)!, key, value)
    if (!read) return undefined
    // A message has no integer beyond 2^53, and no name that is a number.
    const json = JSON.stringify(part === 'key' ? { type: read.type, ...(read.key as object) } : read.value)
    this.steps += json.length >> 3
    return { json }
  }
}

async function parsed(id: number | string, found: SchemaLookup): Promise<Parsed> {
  if ('fault' in found) return found
  try {
    return { type: found.type, schema: await parseCached(found, { limits: DEFAULT_SCHEMA_LIMITS }) }
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error
    return { fault: `uses schema ${id}, which cannot be used: ${error.message}` }
  }
}
