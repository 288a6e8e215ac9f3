/**
 * Rewrites a type as Confluent's registry does for `normalize=true`. The result is JSON for the parser.
 *
 * Properties and aliases are sorted, and defaults are converted to their types. Two faults of that registry
 * are kept, because its ids depend on them. A default is dropped unless it fits the first branch of its
 * union. And a type of the null namespace moves into the namespace that encloses it.
 */
import {
  isJsonArray,
  isJsonObject,
  type Json,
  JsonNumber,
  type JsonObject,
} from '../../base/json/json-parser.ts'
import { cite, SchemaError } from '../format.ts'
import { logicalKeys } from './logical.ts'
import { type AvroField, type AvroNamedType, type AvroType, ELEMENT_KEYS, isNamedType } from './model.ts'
import { doubleOf, hasHugeInteger, isInteger, javaDouble, shortestFloat } from './numbers.ts'
import { sortKeys } from './print.ts'

type Attributes = (readonly [key: string, value: Json | undefined])[]

/** Returns the normal form of a type. Throws a `SchemaError` where Confluent's registry fails too. */
export function normalizeAvro(root: AvroType, imported: Iterable<string>): Json {
  const defined = new Set(imported)
  const typeOf = (type: AvroType): Json => {
    if (type.kind === 'union') return type.branches.map(typeOf)
    const attributes: Attributes = [['type', type.kind]]
    if (isNamedType(type)) {
      if (defined.has(type.name.full)) return type.name.full
      defined.add(type.name.full)
      attributes.push(...namedAttributes(type))
    }
    if (type.kind === 'record') attributes.push(['fields', type.fields.map(fieldOf)])
    if (type.kind === 'array' || type.kind === 'map')
      attributes.push([ELEMENT_KEYS[type.kind], typeOf(type.element)])
    for (const key of logicalKeys(type)) attributes.push([key, type.properties.get(key)])
    return objectOf(attributes, type.properties)
  }
  const fieldOf = (field: AvroField): Json => {
    if (field.type.kind === 'union' && field.type.branches.length === 0)
      throw new SchemaError(`the field ${cite(field.name)} cannot be normalized: add a branch to its union`)
    const attributes: Attributes = [
      ['name', field.name],
      ['type', typeOf(field.type)],
      ['doc', field.doc],
      ['default', field.default === undefined ? undefined : convert(field.default, field.type, field)],
      ['order', field.order],
      ['aliases', field.aliases.toSorted()],
    ]
    return objectOf(attributes, field.properties)
  }
  return typeOf(root)
}

function objectOf(attributes: Attributes, properties: JsonObject): JsonObject {
  if (hasHugeInteger(properties))
    throw new SchemaError('a property with an integer of more than 64 bits cannot be normalized')
  const object = new Map<string, Json>()
  for (const [key, value] of [...attributes, ...sortKeys(properties)])
    if (value !== undefined) object.set(key, value)
  return object
}

function namedAttributes(type: AvroNamedType): Attributes {
  const aliases = type.aliases.map(({ namespace, full }) =>
    type.name.namespace && !namespace ? `.${full}` : full,
  )
  const attributes: Attributes = [
    ['name', type.name.full],
    ['doc', type.doc || undefined],
    ['aliases', aliases.sort()],
  ]
  if (type.kind === 'enum') attributes.push(['symbols', type.symbols], ['default', type.default])
  if (type.kind === 'fixed') attributes.push(['size', new JsonNumber(String(type.size))])
  return attributes
}

/** Returns a default as a value of `declared`, or undefined if it is none. Without a type, it stays. */
function convert(value: Json, declared: AvroType | undefined, field: AvroField): Json | undefined {
  const type = declared?.kind === 'union' ? declared.branches[0] : declared
  const fail = (): never => {
    const remedy = 'make it match the first branch of each union, and remove unknown fields'
    throw new SchemaError(`the default of the field ${cite(field.name)} cannot be normalized: ${remedy}`)
  }
  const inner = (member: Json, type: AvroType | undefined) => {
    const converted = convert(member, type, field)
    return converted === undefined ? fail() : converted
  }
  if (isJsonArray(value))
    return value.map(item => inner(item, type && (type.kind === 'array' ? type.element : fail())))
  if (isJsonObject(value)) {
    const typeAt = (key: string) => {
      if (type?.kind === 'record') return (type.fieldsByName.get(key) ?? fail()).type
      return type?.kind === 'map' ? type.element : undefined
    }
    return new Map([...value.keys()].sort().map(key => [key, inner(value.get(key)!, typeAt(key))]))
  }
  if (value === null || typeof value === 'boolean') return value
  if (typeof value === 'string') {
    if (type?.kind === 'bytes' || type?.kind === 'fixed') return value.replace(/[^\0-\xff]/gu, '?')
    return !type || type.kind === 'string' || type.kind === 'enum' ? value : undefined
  }
  if (hasHugeInteger(value)) return undefined
  if (type?.kind === 'double' || type?.kind === 'float') {
    const number = type.kind === 'float' ? shortestFloat(doubleOf(value)) : doubleOf(value)
    return Number.isFinite(number) ? javaDouble(number) : String(number)
  }
  return !type || (isInteger(value) && (type.kind === 'int' || type.kind === 'long')) ? value : undefined
}
