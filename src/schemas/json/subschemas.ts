/**
 * Checks a JSON Schema, and turns it into a graph of subschemas whose keywords have types.
 *
 * It refuses what Confluent refuses, which is not quite what the meta-schemas refuse: a negative `minLength`
 * passes, and so does anything in a definition that no `$ref` uses. Keywords that the draft lacks are left
 * out. References are followed from a queue, so a long chain of them needs no deep stack.
 */
import { isJsonArray, isJsonObject, type Json, JsonNumber } from '../../base/json/json-parser.ts'
import { cite, type SchemaBudget, type SchemaDependency, SchemaError, SchemaLimitError } from '../format.ts'
import { printJsonSchema } from './json-text.ts'
import { validatePattern } from './patterns.ts'
import { failAt, type JsonSchemaDraft, SchemaDocuments, type SchemaLocation } from './references.ts'

export interface Subschema {
  readonly place: SchemaLocation
  /** The schemas `true` and `false` have none. */
  readonly keywords: Keywords
}

type Bound = `${'min' | 'max'}${'Length' | 'Items' | 'Properties' | 'Contains' | 'imum'}`
type ExclusiveBound = 'exclusiveMinimum' | 'exclusiveMaximum'
export type LimitKeyword = Bound | ExclusiveBound

/**
 * The keywords of all drafts. A list in `items` becomes `prefixItems`, and `dependencies` is split in two.
 */
export type Keywords = Partial<
  Record<Bound | 'multipleOf', JsonNumber> &
    Record<ExclusiveBound, JsonNumber | boolean> &
    Record<'allOf' | 'anyOf' | 'oneOf' | 'prefixItems', Subschema[]> &
    Record<'properties' | 'patternProperties' | 'dependentSchemas', Map<string, Subschema>> &
    Record<'$ref' | 'not' | 'if' | 'then' | 'else' | 'items' | 'contains' | 'propertyNames', Subschema> &
    Record<`${'additional' | 'unevaluated'}${'Items' | 'Properties'}`, Subschema> &
    Record<'uniqueItems' | 'readOnly' | 'writeOnly', boolean> &
    Record<'pattern' | 'format', string> & {
      type: string | string[]
      enum: readonly Json[]
      const: Json
      required: Set<string>
      dependentRequired: Map<string, Set<string>>
    }
>

const TYPES = ['null', 'boolean', 'integer', 'number', 'string', 'array', 'object']

type Syntax =
  | 'any'
  | 'boolean'
  | 'string'
  | 'number'
  | 'count'
  | 'list'
  | 'names'
  | 'type'
  | 'pattern'
  | 'reference'
  | 'schema'
  | 'schemas'
  | 'schemas by name'
  | 'names by name'
  | 'definitions'
  | 'dependencies'

/** The keywords, with the syntax of their values, and the first and last draft that has them. */
const VOCABULARY: readonly [
  keywords: string,
  syntax: Syntax,
  first?: JsonSchemaDraft,
  last?: JsonSchemaDraft,
][] = [
  ['title description format', 'string'],
  ['default', 'any'],
  ['type', 'type'],
  ['enum', 'list'],
  ['pattern', 'pattern'],
  ['uniqueItems', 'boolean'],
  ['required', 'names'],
  ['minimum maximum multipleOf', 'number'],
  ['minLength maxLength minItems maxItems minProperties maxProperties', 'count'],
  ['not items additionalProperties', 'schema'],
  ['allOf anyOf oneOf', 'schemas'],
  ['properties patternProperties', 'schemas by name'],
  ['$ref', 'reference'],
  ['id', 'string', 4, 4],
  ['exclusiveMinimum exclusiveMaximum', 'boolean', 4, 4],
  ['additionalItems', 'schema', 4, 7],
  ['dependencies', 'dependencies', 4, 7],
  ['$id', 'string', 6, 7],
  ['const', 'any', 6],
  ['exclusiveMinimum exclusiveMaximum', 'number', 6],
  ['contains propertyNames', 'schema', 6],
  ['if then else', 'schema', 7],
  ['readOnly writeOnly', 'boolean', 7],
  ['$id $schema $anchor $vocabulary', 'any', 2020],
  ['$dynamicAnchor', 'string', 2020],
  ['$dynamicRef', 'reference', 2020],
  ['$recursiveRef', 'any', 2020],
  ['$defs', 'definitions', 2020],
  ['deprecated', 'boolean', 2020],
  ['minContains maxContains', 'count', 2020],
  ['prefixItems', 'schemas', 2020],
  ['unevaluatedItems unevaluatedProperties', 'schema', 2020],
  ['dependentRequired', 'names by name', 2020],
  ['dependentSchemas', 'schemas by name', 2020],
]

const syntaxes = new Map(
  [4, 6, 7, 2020].map(draft => {
    const rows = VOCABULARY.filter(([, , first = 4, last = 2020]) => first <= draft && draft <= last)
    return [draft, new Map(rows.flatMap(([names, syntax]) => names.split(' ').map(name => [name, syntax])))]
  }),
)

/** Returns the syntax of a member of `Keywords`. */
export function syntaxOf(name: string): Syntax | undefined {
  return syntaxes.get(2020)!.get(name) ?? syntaxes.get(7)!.get(name)
}

/** Returns whether Confluent knows a keyword in the drafts after 7. */
export function isModernKeyword(name: string): boolean {
  return syntaxes.get(2020)!.has(name) && name !== '$recursiveRef'
}

/**
 * Returns the root of a schema. Throws a `SchemaError` that names the place of the first fault. With
 * `skipsFaults`, it leaves faulty keywords out instead: Confluent stores imported schemas without a check,
 * and others may have a `$ref` that it has fetched.
 */
export function readSubschemas(
  json: Json,
  dependencies: readonly SchemaDependency[],
  budget: SchemaBudget,
  skipsFaults: boolean,
): Subschema {
  try {
    return new Reader(new SchemaDocuments(json, dependencies, budget), budget, skipsFaults).read()
  } catch (error) {
    if (!skipsFaults || !isFault(error)) throw error
    return { place: new SchemaDocuments(true, [], budget).root, keywords: {} }
  }
}

function isFault(error: unknown): boolean {
  return error instanceof SchemaError && !(error instanceof SchemaLimitError)
}

class Reader {
  readonly #documents: SchemaDocuments
  readonly #budget: SchemaBudget
  readonly #skipsFaults: boolean
  /** The targets of references. Each gets its keywords after the schema that refers to it. */
  readonly #targets = new Map<Json, Subschema>()
  #depth = 0

  constructor(documents: SchemaDocuments, budget: SchemaBudget, skipsFaults: boolean) {
    this.#documents = documents
    this.#budget = budget
    this.#skipsFaults = skipsFaults
  }

  read(): Subschema {
    const place = this.#documents.root
    const root = { place, keywords: {} }
    // A target is a copy of its schema, which decides where a comparison notices a recursion. In later
    // drafts, the copy of the root shares its subschemas.
    if (place.document.draft === 2020) this.#targets.set(place.json, { ...root })
    this.#fill(root)
    for (const target of this.#targets.values()) if (target.keywords !== root.keywords) this.#fill(target)
    return root
  }

  #schema(place: SchemaLocation): Subschema {
    return this.#fill({ place, keywords: {} })
  }

  #target(place: SchemaLocation): Subschema {
    if (!isJsonObject(place.json)) return this.#schema(place)
    if (!this.#targets.has(place.json)) this.#targets.set(place.json, { place, keywords: {} })
    return this.#targets.get(place.json)!
  }

  #fill(schema: Subschema): Subschema {
    const { place } = schema
    const { json, document } = place
    if (typeof json === 'boolean') return schema
    if (!isJsonObject(json)) failAt(place, 'must be a schema: an object, `true` or `false`')
    this.#budget.requireDepth(++this.#depth)
    this.#budget.spend(json.size)
    const isModern = document.draft === 2020
    const keywords: Record<string, unknown> = schema.keywords
    for (const [name, value] of json) {
      const syntax = syntaxes.get(document.draft)!.get(name)
      if (!syntax) continue
      // Up to draft 7, a reference replaces all that is beside it.
      if (!isModern && json.has('$ref') && !/^(\$ref|\$?id|title|description|\w+Only)$/.test(name)) continue
      if (isModern && (name === 'then' || name === 'else') && !json.has('if')) continue
      if (name.endsWith('Contains') && !(json.has('contains') && value instanceof JsonNumber)) continue
      try {
        const member = this.#documents.child(place, name, value)
        if (syntax === 'dependencies') Object.assign(keywords, this.#dependencies(member))
        else if (name === 'items' && !isModern && isJsonArray(value))
          keywords.prefixItems = this.#value(member, 'schemas')
        else keywords[name] = this.#value(member, syntax)
      } catch (error) {
        if (!this.#skipsFaults || !isFault(error)) throw error
        this.#budget.spend(50)
      }
    }
    this.#depth--
    return schema
  }

  #value(place: SchemaLocation, syntax: Exclude<Syntax, 'dependencies'>): unknown {
    const { json, key, document } = place
    switch (syntax) {
      case 'any':
        return json
      case 'boolean':
        return typeof json === 'boolean' ? json : failAt(place, 'must be `true` or `false`')
      case 'string':
        return stringAt(place)
      case 'number':
      case 'count':
        return numberAt(place, syntax)
      case 'list':
        return isJsonArray(json) ? json : failAt(place, 'must be a list')
      case 'names':
        return this.#names(place)
      case 'type':
        return isJsonArray(json) ? this.#list(place).map(typeAt) : typeAt(place)
      case 'pattern':
        return this.#pattern(place, stringAt(place))
      case 'reference':
        stringAt(place)
        return this.#target(this.#documents.follow(place))
      case 'schema':
        if (key === 'items' && isJsonArray(json))
          failAt(place, 'must be one schema: put a list into `prefixItems`')
        if (key === 'items' && document.draft === 4 && !isJsonObject(json))
          failAt(place, 'must be an object or a list')
        return this.#schema(place)
      case 'schemas':
        return this.#list(place).map(element => this.#schema(element))
      case 'schemas by name':
        return this.#schemasByName(place)
      case 'names by name':
        return new Map(this.#members(place).map(member => [member.key, this.#names(member)]))
      case 'definitions':
        return this.#members(place).map(member => this.#target(member))
    }
  }

  #schemasByName(place: SchemaLocation): Map<string, Subschema> {
    const { draft } = place.document
    const id = draft === 2020 || place.key !== 'properties' ? undefined : draft === 4 ? 'id' : '$id'
    const schemas = new Map<string, Subschema>()
    for (const member of this.#members(place)) {
      if (place.key === 'patternProperties') this.#pattern(member, member.key)
      // Confluent takes such a property for the id of the object `properties`.
      if (member.key !== id || isJsonObject(member.json)) schemas.set(member.key, this.#schema(member))
    }
    return schemas
  }

  #dependencies(place: SchemaLocation): Keywords {
    const dependentRequired = new Map<string, Set<string>>()
    const dependentSchemas = new Map<string, Subschema>()
    for (const member of this.#members(place)) {
      if (isJsonArray(member.json) || (place.document.draft === 4 && !isJsonObject(member.json)))
        dependentRequired.set(member.key, this.#names(member))
      else dependentSchemas.set(member.key, this.#schema(member))
    }
    return { dependentRequired, dependentSchemas }
  }

  #pattern(place: SchemaLocation, pattern: string): string {
    const fault = validatePattern(pattern, this.#budget)
    return fault === undefined ? pattern : failAt(place, `is not a valid Java regular expression: ${fault}`)
  }

  #names(place: SchemaLocation): Set<string> {
    return new Set(this.#list(place).map(stringAt))
  }

  #list(place: SchemaLocation): SchemaLocation[] {
    if (!isJsonArray(place.json)) failAt(place, 'must be a list')
    return place.json.map((element, index) => this.#documents.child(place, String(index), element))
  }

  #members(place: SchemaLocation): SchemaLocation[] {
    if (!isJsonObject(place.json)) failAt(place, 'must be an object')
    return Array.from(place.json, ([name, member]) => this.#documents.child(place, name, member))
  }
}

function stringAt(place: SchemaLocation): string {
  return typeof place.json === 'string' ? place.json : failAt(place, 'must be a string')
}

function typeAt(place: SchemaLocation): string {
  const type = stringAt(place)
  return TYPES.includes(type)
    ? type
    : failAt(place, `is ${cite(type)}, but must be one of ${TYPES.join(', ')}`)
}

function numberAt(place: SchemaLocation, syntax: 'number' | 'count'): JsonNumber {
  const { json, key, document } = place
  if (!(json instanceof JsonNumber)) failAt(place, 'must be a number')
  if (document.draft === 2020) return json
  const value = Number(json.text)
  if (syntax === 'count' && printJsonSchema(json, 'as sent') !== String(value | 0))
    failAt(place, 'must be a 32-bit integer, without a fraction')
  if (key === 'multipleOf' && value === 0) failAt(place, 'must not be 0')
  return json
}
