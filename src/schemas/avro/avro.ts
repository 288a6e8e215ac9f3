/**
 * The format Avro (specification 1.12), as Confluent's registry understands it.
 *
 * A parsed schema can be printed in every form within the limits with which it was parsed.
 */
import { type Json, JsonError, JsonParser, printJson } from '../../base/json/json-parser.ts'
import {
  cite,
  type JsonStyle,
  type MessageIndexes,
  type Schema,
  SchemaBudget,
  SchemaError,
  type SchemaFormat,
  SchemaLimitError,
  type SchemaLimits,
  type SchemaSource,
  type SchemaStrictness,
} from '../format.ts'
import { AvroDecoder } from './decode.ts'
import { encodeAvro } from './encode.ts'
import { type AvroType, isNamedType, labelOf } from './model.ts'
import { normalizeAvro } from './normalize.ts'
import { AvroParser } from './parse.ts'
import { printAvro } from './print.ts'
import { compareAvro } from './resolution.ts'

type Source = Omit<SchemaSource, 'type'>

export const avro: SchemaFormat<AvroSchema> = {
  parse: (source, budget, checks = 'new') => new AvroSchema(source, budget, checks),
  differences: (reader, writer, newer, budget) => compareAvro(reader.root, writer.root, newer, budget),
}

class AvroSchema implements Schema {
  readonly root: AvroType
  /** The names of the dependencies' outermost types. A stored text repeats the types inside those. */
  readonly #imported: readonly string[]
  readonly #source: Source
  readonly #checks: SchemaStrictness
  readonly #limits: SchemaLimits

  /** Parses the text of `source`, or `json` in its place. */
  constructor(
    source: Source,
    budget: SchemaBudget,
    checks: SchemaStrictness,
    json = readJson(source.text, budget),
  ) {
    const parser = new AvroParser(budget, checks !== 'new')
    this.#imported = source.dependencies.map(({ name, text }) => {
      try {
        return labelOf(parser.parse(readJson(text, budget)))
      } catch (error) {
        if (!(error instanceof SchemaError) || error instanceof SchemaLimitError) throw error
        throw new SchemaError(`the reference ${cite(name)} is invalid: ${error.message}`)
      }
    })
    this.root = parser.parse(json)
    this.#source = source
    this.#checks = checks
    this.#limits = budget.limits
    requirePrintable(this.root, new Set(), 0, budget)
    if (this.#imported.length > 0) requirePrintable(this.root, new Set(this.#imported), 0, budget)
  }

  canonical(): string {
    return printAvro(this.root, 'stored', this.#imported)
  }

  normalized(): string {
    const json = normalizeAvro(this.root, this.#imported)
    return new AvroSchema(this.#source, new SchemaBudget(this.#limits), this.#checks, json).canonical()
  }

  /** Includes the referenced types, so a client that sends them inline finds the schema with references. */
  identity(): string {
    return printAvro(this.root, 'identity')
  }

  formatted(format: string): string | undefined {
    return format === 'resolved' ? printAvro(this.root, 'stored') : undefined
  }

  recordName(_: MessageIndexes): string | undefined {
    return this.root.kind === 'record' ? this.root.name.full : undefined
  }

  check(payload: Buffer, _: MessageIndexes, budget: SchemaBudget): void {
    this.#read(payload, budget, 'check')
  }

  decode(payload: Buffer, _: MessageIndexes, budget: SchemaBudget): unknown {
    return this.#read(payload, budget, 'value')
  }

  toJson(payload: Buffer, _: MessageIndexes, budget: SchemaBudget, style?: JsonStyle): string {
    return printJson(this.#read(payload, budget, 'json', style) as Json)
  }

  encode(json: string, _: MessageIndexes, budget: SchemaBudget): Buffer {
    return encodeAvro(this.root, readJson(json, budget), budget)
  }

  #read(payload: Buffer, budget: SchemaBudget, walk: 'check' | 'value' | 'json', style?: JsonStyle): unknown {
    const decoder = new AvroDecoder(payload, budget, style)
    const result = decoder[walk](this.root, 0)
    decoder.requireEnd()
    return result
  }
}

function readJson(text: string, budget: SchemaBudget): Json {
  budget.spend(text.length >> 2)
  const valuesMax = budget.limits.stepsMax
  const parser = new JsonParser(text, { valuesMax, allowsComments: true, allowsDuplicates: true })
  try {
    const json = parser.next()
    if (json === undefined) throw new JsonError('it is empty')
    // Java refuses even a comment there.
    if (/[^\0- ]/.test(parser.rest)) throw new JsonError('it has trailing data after its value')
    return json
  } catch (error) {
    throw error instanceof JsonError ? new SchemaError(`its JSON cannot be parsed: ${error.message}`) : error
  }
}

/** Walks the types like the printer, which defines each at its first use. So a flat text may become deep. */
function requirePrintable(type: AvroType, defined: Set<string>, depth: number, budget: SchemaBudget): void {
  budget.requireDepth(depth)
  if (isNamedType(type)) {
    if (defined.has(type.name.full)) return
    defined.add(type.name.full)
  }
  if (type.kind === 'union')
    for (const branch of type.branches) requirePrintable(branch, defined, depth, budget)
  if (type.kind === 'array' || type.kind === 'map') requirePrintable(type.element, defined, depth + 1, budget)
  if (type.kind === 'record')
    for (const field of type.fields) requirePrintable(field.type, defined, depth + 1, budget)
}
