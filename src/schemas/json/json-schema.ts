/**
 * The format JSON Schema, in the drafts 4, 6, 7, 2019-09 and 2020-12. A schema without `$schema` has draft 7.
 *
 * A payload is one JSON value in UTF-8. Its numbers keep all their digits when it is printed or encoded, but
 * they are checked as doubles.
 */
import { isJsonArray, isJsonObject, type Json, JsonNumber, printJson } from '../../base/json/json-parser.ts'
import {
  type MessageIndexes,
  type Schema,
  type SchemaBudget,
  SchemaError,
  type SchemaFormat,
} from '../format.ts'
import { describeFinding } from './advice.ts'
import { JsonSchemaComparison } from './comparison.ts'
import { CHARACTERS_PER_STEP, printJsonSchema, readJsonPayload, readSchema } from './json-text.ts'

import { readSubschemas, type Subschema } from './subschemas.ts'
import { JsonSchemaValidator } from './validator.ts'

class JsonSchema implements Schema {
  readonly root: Subschema
  readonly #json: Json
  #validator: JsonSchemaValidator | undefined

  constructor(json: Json, root: Subschema) {
    this.#json = json
    this.root = root
  }

  canonical(): string {
    return printJsonSchema(this.#json, 'as sent')
  }

  normalized(): string {
    return printJsonSchema(this.#json, 'sorted')
  }

  identity(): string {
    return this.canonical()
  }

  formatted(): undefined {
    return undefined
  }

  recordName(): string | undefined {
    const title = isJsonObject(this.#json) ? this.#json.get('title') : undefined
    return typeof title === 'string' ? title : undefined
  }

  check(payload: Buffer, _: MessageIndexes, budget: SchemaBudget): void {
    this.#validate(textOf(payload), budget)
  }

  decode(payload: Buffer, _: MessageIndexes, budget: SchemaBudget): unknown {
    return plain(this.#read(textOf(payload), budget), budget)
  }

  toJson(payload: Buffer, _: MessageIndexes, budget: SchemaBudget): string {
    return printJson(this.#read(textOf(payload), budget))
  }

  encode(json: string, _: MessageIndexes, budget: SchemaBudget): Buffer {
    return Buffer.from(printJson(this.#read(json, budget)))
  }

  #read(text: string, budget: SchemaBudget): Json {
    const json = readJsonPayload(text, budget)
    this.#validate(text, budget)
    return json
  }

  #validate(text: string, budget: SchemaBudget): void {
    budget.spend(Math.ceil(text.length / CHARACTERS_PER_STEP))
    let value: unknown
    try {
      value = JSON.parse(text)
    } catch (error) {
      throw new SchemaError(`it is not JSON: ${(error as Error).message}`, { cause: error })
    }
    this.#validator ??= new JsonSchemaValidator(this.root)
    withinStack(budget, () => this.#validator!.check(value, budget))
  }
}

const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

function textOf(payload: Buffer): string {
  try {
    return decoder.decode(payload)
  } catch (error) {
    throw new SchemaError('it is not JSON: its bytes are not UTF-8', { cause: error })
  }
}

/** Returns what `JSON.parse` would, but with a bigint for an integer that a number cannot hold. */
function plain(json: Json, budget: SchemaBudget): unknown {
  if (isJsonArray(json)) return json.map(element => plain(element, budget))
  if (isJsonObject(json))
    return Object.fromEntries(Array.from(json, ([name, member]) => [name, plain(member, budget)]))
  if (!(json instanceof JsonNumber)) return json
  const value = Number(json.text)
  if (Number.isSafeInteger(value) || !/^-?\d+$/.test(json.text)) return value
  // The conversion takes more than linear time.
  budget.spend(Math.floor(json.text.length ** 1.5 / 1_000))
  return BigInt(json.text)
}

/** Reports a full stack as too much depth. With a high `depthMax`, chains of references can fill it first. */
function withinStack<T>(budget: SchemaBudget, action: () => T): T {
  try {
    return action()
  } catch (error) {
    if (Error.isError(error) && error.name === 'RangeError') budget.requireDepth(Infinity)
    throw error
  }
}

export const jsonSchema: SchemaFormat<JsonSchema> = {
  parse({ text, dependencies }, budget, checks) {
    const json = readSchema(text, budget)
    return new JsonSchema(json, readSubschemas(json, dependencies, budget, checks === 'stored'))
  },

  differences(reader, writer, newer, budget, isLenient = false) {
    const findings = withinStack(budget, () =>
      new JsonSchemaComparison(budget, isLenient).compare(reader.root, writer.root),
    )
    return findings.map(finding => describeFinding(finding, newer))
  },
}
